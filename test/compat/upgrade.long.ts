import { expect } from 'chai';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rollingReleases } from '../../lab/robustness/faults/upgrade.js';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import { surfstore } from '../../lab/cluster/program.js';
import { isLastRelease, itUpgradesFrom } from './rollingUpgrade.js';

describe('a cluster of an earlier release', function () {
  this.timeout(600_000);
  afterEach(stopEverything);

  itUpgradesFrom(rollingReleases().filter(isLastRelease));

  it('has its leader named by a new follower, which cannot forward an update to that leader', async () => {
    const main = join(import.meta.dirname, '617f28c', 'surfstore.mjs');
    const { cluster, leader } = await Cluster.startWithLeader(3, { main, up: [0, 1] });
    cluster.main = undefined;
    await cluster.startServer(2);
    const headers = { 'Surfstore-Forward': '1' };
    const client = new XmlRpcClient({ host: 'localhost', port: cluster.port(2), headers, keepAlive: false });
    expect(await client.call('getfileinfomap')).to.deep.equal(new Map());
    expect(await client.call('updatefile', ['f', 1, ['h'], 'request']).catch(String)).to.include(
      `the leader is server ${leader}`,
    );
  });
});

for (const [version, commit] of [
  ['0.3', 'ff9663b'],
  ['0.4', '617f28c'],
] as const)
  describe(`release ${version}`, function () {
    this.timeout(120_000);
    after(stopEverything);

    it('refuses the directory and the backup of a cluster that this version has bootstrapped', async () => {
      const cluster = await Cluster.start(1, { durable: true });
      const backups = temporaryFolder();
      expect(await surfstore(['backup', 'save', cluster.configFile, backups]).closed).to.equal(0);
      await cluster.kill(0);
      const file = join(backups, readdirSync(backups).find((name) => name.endsWith('.jsonl')) ?? '');
      const main = join(import.meta.dirname, commit, 'surfstore.mjs');
      for (const [status, ...args] of [
        [2, 'server', cluster.configFile, '0', '--data-dir', cluster.dataDir(0)],
        [1, 'backup', 'restore', file, cluster.configFile, '0', '--data-dir', temporaryFolder()],
      ] as const) {
        const program = surfstore(args, { main });
        expect(await program.closed, program.stderr).to.equal(status);
        expect(program.stderr).to.match(/a newer version .*wrote/);
      }
    });
  });

describe('surfstore forget', function () {
  this.timeout(300_000);
  after(stopEverything);

  it('makes no folder send a deleted file again or lose one, whichever release syncs it', async () => {
    const cluster = await Cluster.start(1, { durable: true });
    const run = async (args: readonly string[], main?: string): Promise<string> => {
      const program = surfstore([...args, ...(args[0] === 'sync' ? [] : ['--timeout', '60s'])], { main });
      return `${await program.closed} ${program.stdout}${program.stderr}`;
    };
    const root = temporaryFolder();
    const sync = (folder: string, main?: string): Promise<string> =>
      run(['sync', cluster.addresses[0] ?? '', join(root, folder), '4096'], main);
    const forget = (...flags: string[]): Promise<string> => run(['forget', cluster.configFile, ...flags]);
    const released = join(import.meta.dirname, 'a12e4b1', 'surfstore.mjs');

    for (const folder of ['here', 'away']) mkdirSync(join(root, folder));
    for (const name of ['kept', 'old']) writeFileSync(join(root, 'here', name), name);
    expect(await sync('here')).to.match(/^0 /);
    expect(await sync('away', released)).to.match(/^0 /);
    rmSync(join(root, 'here', 'old'));
    expect(await sync('here')).to.match(/^0 /);

    expect(await forget('--older-than', '30')).to.match(/^2 .*with its unit, such as 90d/);
    expect(await forget('--older-than', '90d')).to.equal('0 forgot 0 deleted files\n');
    expect(await forget('--older-than', '0s')).to.equal(
      '0 forgot 1 deleted file\nsurfstore: this has also discarded the history before these deletions: 1 old version, of any file\n',
    );
    await cluster.kill(0);
    await cluster.restart(0);

    expect(await sync('away', released)).to.match(/^[1-9] .*the store has gone back in time/s);
    expect(readFileSync(join(root, 'away', 'old'), 'utf8')).to.equal('old');
    expect(await sync('away')).to.match(/^0 /);
    expect(['kept', 'old'].map((name) => existsSync(join(root, 'away', name)))).to.deep.equal([true, false]);
    expect(await sync('away', released)).to.match(/^0 /);
    expect(await cluster.version(0, 'old')).to.equal(0);
  });
});
