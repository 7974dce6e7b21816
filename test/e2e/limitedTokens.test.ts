import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { endProgramsWithTheirTest, surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { runScript, runScriptInProcess } from './shell.js';

describe('commands with a token that is limited to a prefix', () => {
  const peer = newToken();
  const laptop = newToken();
  const desktop = newToken();
  const reader = newToken();
  const reporter = newToken();
  let tokens: string;
  let cluster: Cluster;
  const as = (token: string) => ({
    env: { SURFSTORE_TOKEN: token, SURFSTORE_CLUSTER: cluster.addresses[0] ?? '' },
  });

  before(async () => {
    tokens = temporaryFile(
      'tokens',
      `peer ${peer}\nwrite:files=app-a/,write:keys=app-a/ ${laptop} laptop\nwrite:files=app-a/ ${desktop} desktop\nread:files=app-b/ ${reader}\nwrite:files=report.txt ${reporter}\n`,
    );
    cluster = await Cluster.start(1, { flags: ['--tokens', tokens], inProcess: true });
    await cluster.leader(LONG_TIMEOUT_MS);
    expect(await runScriptInProcess('echo secret | surfstore put - app-b/secret', as(peer))).to.include({
      status: 0,
    });
  });
  after(stopEverything);
  endProgramsWithTheirTest();

  it('download with a read-only token, also as the first client of a cluster', async () => {
    const { stdout, stderr } = await runScriptInProcess('surfstore sync . --prefix app-b/; cat secret', {
      ...as(reader),
      cwd: temporaryFolder(),
    });
    expect(stdout, stderr).to.match(/secret\n$/);
  });

  it('put a private file only on request if they do not cover the attributes of its folder', async () => {
    const options = { ...as(reporter), cwd: temporaryFolder() };
    const first = await runScriptInProcess(
      'umask 077; echo done >report.txt; surfstore put report.txt',
      options,
    );
    expect(first.stderr).to.include('the token does not cover the folder').and.not.include('403');
    expect((await runScriptInProcess('surfstore cat report.txt', options)).status).to.equal(1);
    const advice = /run: (.*)/.exec(first.stderr)?.[1] ?? expect.fail(first.stderr);
    const stored = await runScript(`${advice} && surfstore cat report.txt`, options);
    expect(stored.stdout, stored.stderr).to.match(/\ndone\n$/);
    const refused = await runScriptInProcess('surfstore put report.txt other.txt', options);
    expect(refused.status).to.equal(1);
    expect(refused.stderr).to.include('other.txt').and.not.include('.surfattributes');
  });

  it('delete nothing from a folder that was synced before its token was limited', async () => {
    const folder = temporaryFolder();
    expect(await runScriptInProcess(`surfstore sync ${folder} --tree`, as(peer))).to.include({ status: 0 });
    const { status, stderr } = await runScriptInProcess(`surfstore sync ${folder} --tree`, as(laptop));
    expect(status, stderr).not.to.equal(0);
    expect(readFileSync(join(folder, 'app-b/secret'), 'utf8')).to.equal('secret\n');
  });

  it('keep two folders in sync, with their attributes', async () => {
    const [one = '', other = ''] = [laptop, desktop].map((token) => {
      const folder = temporaryFolder();
      surfstore(['sync', folder, '--tree', '--watch', '--prefix', 'app-a/'], as(token));
      return folder;
    });
    for (const [from, to, name] of [
      [one, other, 'there'],
      [other, one, 'back'],
    ] as const) {
      writeFileSync(join(from, name), name, { mode: 0o750 });
      const path = join(to, name);
      await until(
        `${name} arrives`,
        () => existsSync(path) && (statSync(path).mode & 0o777) === 0o750,
        LONG_TIMEOUT_MS,
      );
      expect(readFileSync(path, 'utf8')).to.equal(name);
    }
    expect(readdirSync(one)).to.have.members(['.surfstore', 'there', 'back']);
  });

  it('lock, watch, put, cat and list inside the prefix', async () => {
    const watch = surfstore(['watch', 'app-a/', '--keys'], as(laptop));
    const { status, stdout, stderr } = await runScriptInProcess(
      'set -e; echo hello | surfstore put - app-a/f; surfstore lock app-a/lock -- "${main[@]}" cat app-a/f; surfstore kv put app-a/k v w; surfstore files',
      as(laptop),
    );
    expect(status, stderr).to.equal(0);
    expect(stdout).to.include('hello\n').and.not.include('app-b');
    await until('the watch prints the key', () => watch.stdout.includes('app-a/k'), LONG_TIMEOUT_MS);
  });

  for (const [command, permission] of [
    ['cat app-b/secret', 'read:files=app-b/'],
    ['lock app-b/lock -- true', 'keys=app-b/'],
    ['watch --keys', 'read:keys=*'],
    ['sync . --tree --prefix app-b/', 'read:files=app-b/'],
  ] as const)
    it(`name the missing permission: ${command}`, async () => {
      const { status, stderr } = await runScriptInProcess(`surfstore ${command}`, {
        ...as(laptop),
        cwd: temporaryFolder(),
      });
      expect(status).not.to.equal(0);
      expect(stderr).to.include(permission);
    });
});
