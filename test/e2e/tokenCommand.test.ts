import { copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';

async function run(args: readonly string[], token?: string, main?: string): Promise<string> {
  const program = surfstore(args, { main, env: token === undefined ? {} : { SURFSTORE_TOKEN: token } });
  return `${await program.closed} ${program.stdout}${program.stderr}`;
}

async function setUp(main?: string) {
  const folder = join(temporaryFolder(), 'cluster');
  const [port] = await freePorts(1);
  await surfstore(['setup', folder, `localhost:${port}`], { main }).output();
  const file = join(folder, 'servers', 'tokens');
  return {
    folder,
    file,
    text: () => readFileSync(file, 'utf8'),
    add: (...args: string[]) => surfstore(['token', 'add', folder, ...args]).output(),
    set: (token: string) => run(['kv', 'set', folder, 'key', '1', '--timeout', '2m'], token),
    start: async (program?: string, ...flags: string[]) => {
      const server = surfstore(['server', folder, '0', ...flags], { main: program });
      expect(await run(['health', folder, '--wait', '2m']), server.stderr).to.match(/^0 healthy/);
      return server;
    },
  };
}

describe('surfstore token', () => {
  afterEach(stopEverything);

  it("leaves no client's secret on a server's disk, and a script finds no digest in its place", async () => {
    const { folder, file, start, add, set } = await setUp();
    await start();
    const secrets = ['admin.env', 'backup.env'].map(
      (name) => /TOKEN=(\w+)/.exec(readFileSync(join(folder, name), 'utf8'))[1],
    );
    secrets.push(await add('laptop', 'write'));
    expect((await Promise.all(secrets.map(set))).map((answer) => answer[0])).to.deep.equal(['0', '1', '0']);
    for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true }))
      if (entry.isFile() && entry.parentPath !== folder)
        for (const secret of secrets)
          expect(readFileSync(join(entry.parentPath, entry.name)).includes(secret), entry.name).to.equal(
            false,
          );
    expect(await new Program(['awk', '$3 == "backup" { print $2 }', file]).output()).to.equal('');
  });

  it('carries a cluster of the last release over, after which no copy of the file brings a token back', async () => {
    const { folder, file, text, start, add, set } = await setUp(lastReleaseMain);
    const old = await start(lastReleaseMain);
    const kept = await add('kept', 'write');
    const removed = await add('removed', 'write');
    expect(text()).to.include(kept);
    expect(await run(['token', 'import', folder])).to.match(/^1 .*feature level[^]*status shows when/);
    expect(await run(['token', 'add', folder, 'nightly', 'backup'])).to.match(/^1 [^]*use operate/);
    await old.kill();
    const yesterday = join(folder, 'yesterday');
    copyFileSync(file, yesterday);

    const server = await start(undefined, '--level-after', '0');
    await until('the level has risen', async () =>
      (await run(['token', 'list', folder])).includes('LAST USED'),
    );
    expect(await run(['token', 'remove', folder, 'removed'])).to.equal('0 ');
    expect(await run(['token', 'import', folder])).to.match(/^0 4 imported/);
    expect(text().replace(/=\w{64}| \w{32}/g, '')).to.equal(
      'peer servers\noperate,sha256 admin\nmonitor,sha256 monitor\n',
    );
    await server.kill();

    copyFileSync(yesterday, file);
    await start();
    expect(await run(['token', 'import', folder])).to.match(/^0 0 imported/);
    expect(await set(kept)).to.equal('0 ');
    expect(await set(removed)).to.match(/^1 .*was revoked/);
  });

  it('uses the file for a cluster in memory, which would forget a revocation', async () => {
    const { folder, file, text, add } = await setUp();
    const servers = join(folder, 'servers');
    surfstore([
      'server',
      join(servers, 'cluster.txt'),
      '0',
      '--in-memory',
      '--tokens',
      file,
      '--tls',
      join(servers, 'tls'),
    ]);
    await run(['health', folder, '--wait', '2m']);
    await add('laptop', 'write');
    expect(text()).to.include('laptop');
  });

  it('has tokens that work after a restore on new machines', async () => {
    const before = await setUp();
    await before.start();
    const kept = await before.add('kept', 'write');
    const removed = await before.add('removed', 'write');
    await run(['token', 'remove', before.folder, 'removed']);
    const backup = join(temporaryFolder(), 'backup');
    const token = /TOKEN=(\w+)/.exec(readFileSync(join(before.folder, 'backup.env'), 'utf8'))[1];
    expect(await run(['backup', 'save', before.folder, backup], token)).to.match(/^0 /);

    const saved = join(
      backup,
      readdirSync(backup).find((name) => name.endsWith('.jsonl')),
    );
    const after = await setUp();
    const data = join(after.folder, 'servers-data', 'server0');
    const restored = await run(['backup', 'restore', saved, after.folder, '0', '--data-dir', data]);
    expect(restored, restored)
      .to.match(/^0 [^]*kept/)
      .and.not.include('removed');
    await after.start();
    expect(await after.set(kept)).to.equal('0 ');
    expect(await after.set(removed)).to.match(/^1 .*was revoked/);
  });
});
