import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { Program } from '../../lab/cluster/program.js';
import { lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { readBackup } from '../../src/backup/backupFile.js';
import { adoptNewestTokens } from '../../src/backup/restoredTokens.js';
import { LEVEL } from '../../src/protocol/levels.js';
import type { TokenRecord } from '../../src/protocol/tokens.js';
import { digestOfToken } from '../../src/util/tokenDigest.js';
import { FollowedServer } from '../backup/followedServer.js';
import { cleanUp, sealed } from '../backup/savedServer.js';
import { command, succeeds } from './followedCluster.js';

const token = (name: string): TokenRecord => ({ digest: digestOfToken(name), name, permissions: 'read' });

describe('the tokens of a backup', () => {
  let store: FollowedServer;
  let target: Cluster;

  beforeEach(async () => {
    store = await FollowedServer.start();
    target = await Cluster.prepare(1, [], { durable: true, inProcess: true });
  });
  afterEach(() => cleanUp().then(stopEverything));

  const add = (...names: readonly string[]): number =>
    store.apply({ type: 'addTokens', tokens: names.map(token) });
  const revoke = (name: string): number =>
    store.apply({ type: 'revokeTokens', digests: [digestOfToken(name)] });
  const tokensFile = (): string => join(store.directory, 'changes', 'tokens-old');
  const listedIn = (stdout: string): string[] =>
    [...stdout.matchAll(/^ {2}(\S+) {2}read$/gm)].map(([, name = '']) => name);
  const restoring = (path: string, dataDir = join(temporaryFolder(), 'data')): string[] => [
    ...['backup', 'restore', path, target.configFile, '0', '--data-dir', dataDir],
  ];

  async function restoreWithLastRelease(path: string): Promise<{ status: unknown; stderr: string }> {
    const program = new Program([process.execPath, lastReleaseMain, ...restoring(path)]);
    return { status: await program.closed, stderr: program.stderr };
  }

  /** A later backup of another cluster, with only these records. */
  function addForeignBackup(...records: readonly object[]): void {
    const header = {
      format: 'surfstore-backup',
      version: 1,
      time: '2200-01-01T00:00:00.000Z',
      cluster: 'other',
      term: 1,
      index: 1,
    };
    writeFileSync(
      join(store.directory, 'other.jsonl'),
      sealed([JSON.stringify(header), JSON.stringify(records)]),
    );
  }

  it('are in the restored cluster with the revocations, at the highest level, and after a recovery', async () => {
    add('app', 'laptop');
    store.apply({ type: 'addTokens', tokens: [{ ...token('expired'), expires_at: 1 }] });
    revoke('laptop');
    const { file } = await store.server.save(store.directory);
    const dataDir = target.dataDir(0);
    expect(listedIn((await succeeds(...restoring(file, dataDir))).stdout)).to.deep.equal(['app']);
    const { stdout } = await succeeds(
      'recover',
      target.configFile,
      '0',
      '--data-dir',
      dataDir,
      '--accept-loss',
    );
    expect(listedIn(stdout)).to.deep.equal(['app']);
    await target.startServer(0);
    const saved = await succeeds('backup', 'save', target.configFile, temporaryFolder());
    const { tokens, level } = (await readBackup(saved.stdout.split(': ')[0] ?? '')).state;
    const held = ['app', 'laptop'].map((name) => tokens.get(digestOfToken(name)));
    expect([level.current, ...held]).to.deep.equal([LEVEL, token('app'), 'revoked']);
  });

  it('are the newest ones of a continuous backup at every moment, without a new base', async () => {
    add('laptop');
    await store.follow();
    const early = store.put('k', 'early');
    add('app');
    await store.recorded();
    revoke('laptop');
    await store.recorded();
    await store.stop();
    expect(store.recording.backups).to.have.length(1);
    for (const flags of [[], ['--at', String(early)]])
      expect(listedIn((await succeeds(...restoring(store.directory), ...flags)).stdout)).to.deep.equal([
        'app',
      ]);
    expect(statSync(tokensFile()).mode & 0o777).to.equal(0o600);

    expect((await succeeds('backup', 'prune', store.directory, '--keep-last', '1')).stderr).to.equal('');
    await succeeds('backup', 'check', store.directory);
    await succeeds('backup', 'extract', store.directory, '--to', temporaryFolder());
    expect(readdirSync(join(store.directory, 'changes'))).to.include('tokens-old');
    expect((await command(...restoring(tokensFile()))).stderr).to.include('is not a backup');
  });

  it('are those of the newest intact backup beside the one that is named', async () => {
    add('laptop');
    const { file } = await store.server.save(store.directory);
    revoke('laptop');
    add('app');
    await store.server.save(store.directory);
    add('lost');
    const { file: damaged } = await store.server.save(store.directory);
    writeFileSync(damaged, readFileSync(damaged, 'utf8').replace('lost', 'LOST'));
    const { stdout, stderr } = await succeeds(...restoring(file));
    expect(listedIn(stdout)).to.deep.equal(['app']);
    expect(stderr).to.include(`revocations may be missing, because ${damaged} is damaged`);
  });

  for (const { title, records, names } of [
    {
      title: 'come from a cluster that was restored from it',
      records: [{ token: token('app') }],
      names: ['app', 'other'],
    },
    { title: 'do not come from an unrelated cluster', records: [], names: ['app'] },
  ])
    it(title, async () => {
      add('app');
      const { file } = await store.server.save(store.directory);
      addForeignBackup(...records, { token: token('other') }, { revoked: digestOfToken('of a file') });
      const backup = await store.read(undefined, file);
      const warnings: string[] = [];
      await adoptNewestTokens(backup, (warning) => warnings.push(warning));
      expect(warnings).to.have.length(names.includes('other') ? 0 : 1);
      const { tokens } = backup.state;
      expect([...tokens.values()].map(({ name }) => name)).to.deep.equal(names);
      expect(tokens.get(digestOfToken('of a file'))).to.equal('revoked');
    });

  it('fail the check if their file is damaged, until the follower starts again', async () => {
    add('app');
    await store.follow();
    await store.stop();
    writeFileSync(tokensFile(), readFileSync(tokensFile(), 'utf8').replace('"read"', '"write"'));
    const { status, stderr } = await command('backup', 'check', store.directory);
    expect([status, stderr.includes(`${tokensFile()} is damaged`)]).to.deep.equal([1, true]);
    await store.follow();
    await succeeds('backup', 'check', store.directory);
  });

  it('make release 1.0 refuse a backup that it would restore without them', async () => {
    await store.follow();
    expect(await restoreWithLastRelease(store.directory)).to.include({ status: 0 });
    add('app');
    await store.recorded();
    await store.stop();
    const followed = await restoreWithLastRelease(store.directory);
    expect(followed).to.include({ status: 1 });
    expect(followed.stderr).to.include('only a newer version');
    const single = await restoreWithLastRelease((await store.server.save(temporaryFolder())).file);
    expect(single).to.include({ status: 1 });
    expect(single.stderr).to.include('a newer version');
  });
});
