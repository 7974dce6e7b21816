import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { MetadataClient } from '../../src/client/index.js';

const saved = (text: string) => temporaryFile('settings', text);

describe('kv import and diff with settings and prefixes', () => {
  const operator = newToken();
  const limited = newToken();
  const yaml = ['--format', 'yaml', '--prefix', 'app/'];
  let cluster: Cluster;
  let client: MetadataClient;

  async function runAs(token: string, ...args: string[]) {
    const program = callSurfstore(args, {
      env: { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_TOKEN: token },
    });
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }
  const run = (...args: string[]) => runAs(operator, ...args);
  const imported = (text: string, ...flags: string[]) => run('kv', 'import', saved(text), ...flags);

  async function keys(): Promise<Record<string, unknown>> {
    const lines = (await run('kv', 'export')).stdout.trim().split('\n').slice(1, -1);
    return Object.fromEntries(
      lines.map((line) => Object.values(JSON.parse(line) as object) as [string, unknown]),
    );
  }

  before(async () => {
    const tokens = temporaryFile(
      'tokens',
      `peer ${newToken()}\noperate ${operator}\nwrite:keys=app/ ${limited} ci`,
    );
    cluster = await Cluster.start(1, {
      durable: true,
      inProcess: true,
      flags: ['--tokens', tokens],
      up: [0],
    });
    await cluster.leader(LONG_TIMEOUT_MS);
    client = cluster.connect(MetadataClient, { token: operator });
  });
  beforeEach(() => client.deletePrefix('', { all: true }));
  after(stopEverything);

  it('check, apply and undo a commit with a token that is limited to the prefix', async () => {
    await imported('app: { old: 1, db: { port: 1 } }\napple: 1', '--format', 'yaml');
    const before = await keys();
    const file = saved('db:\n  port: 05432\n  tls: false\n');
    const ci = (...args: string[]) => runAs(limited, ...args);
    expect(await ci('diff', '--file', file, ...yaml)).to.include({
      status: 1,
      stdout: 'changed app/db/port\ndeleted app/db/tls\nadded app/old\n',
    });
    const apply = () => ci('kv', 'import', file, ...yaml, '--delete-missing', 'app/', '--note', '3f2a91c');
    const { stdout, stderr } = await apply();
    expect(stderr).not.to.include('warning');
    expect(await keys()).to.deep.equal({ 'app/db/port': '05432', 'app/db/tls': 'false', apple: '1' });
    expect((await apply()).stdout).to.equal('0 added, 0 changed, 0 deleted, 2 unchanged\n');
    expect(await ci('diff', '--file', file, ...yaml)).to.include({ status: 0 });
    const to = /--to (\d+)/.exec(stdout)?.[1] ?? '';
    await ci('revert', 'app/', '--prefix', '--keys', '--delete-newer', '--to', to, '--by-note', '3f2a91c');
    expect(await keys()).to.deep.equal(before);
  });

  for (const { format, text } of [
    { format: 'yaml', text: '' },
    { format: 'yaml', text: '---\n# no overrides\n' },
    { format: 'json', text: '{}' },
    { format: 'json', text: '\n' },
    { format: 'env', text: '' },
  ])
    it(`accept ${JSON.stringify(text)} as ${format}, unless it would delete keys`, async () => {
      const flags = ['--format', format, '--prefix', 'app/'];
      const apply = () => imported(text, ...flags, '--delete-missing', 'app/');
      const compare = () => run('diff', '--file', saved(text), ...flags);
      expect(await apply()).to.include({ status: 0, stdout: '0 added, 0 changed, 0 deleted, 0 unchanged\n' });
      expect(await compare()).to.include({ status: 0 });
      await imported('a: 1', ...yaml);
      expect(await imported(text, ...flags)).to.include({ status: 0 });
      expect(await compare()).to.include({ status: 1 });
      expect(await apply()).to.include({ status: 2 });
      expect(await keys()).to.deep.equal({ 'app/a': '1' });
    });

  it('show values only with --patch, from the cluster to the file', async () => {
    await imported('a: "old\\n"\nb: "gone\\n"', ...yaml);
    const plan = (...flags: string[]) =>
      imported('a: "new\\n"', ...yaml, '--delete-missing', 'app/', ...flags);
    expect(JSON.stringify(await plan('--dry-run'))).not.to.match(/old|new|gone/);
    expect((await plan('--dry-run', '--patch')).stdout)
      .to.include('change app/a\n--- a/app/a\n+++ b/app/a\n@@ -1,1 +1,1 @@\n-old\n+new\n')
      .and.include('delete app/b\n--- a/app/b\n+++ /dev/null\n@@ -1,1 +0,0 @@\n-gone\n');
    expect(await plan('--patch')).to.include({ status: 2 });
    expect(await keys()).to.deep.equal({ 'app/a': 'old\n', 'app/b': 'gone\n' });
  });

  it('copy one prefix to another, but not the id of a cluster', async () => {
    await imported('A=1\nB=2', '--format', 'env', '--prefix', 'staging/');
    const id = '{"key":"surfstore/cluster","value":"x"}\n';
    const file = saved(id + (await run('kv', 'export', 'staging/')).stdout);
    const flags = ['--strip-prefix', 'staging/', '--prefix', 'prod/'];
    expect(await run('kv', 'import', file, ...flags)).to.include({ status: 0 });
    expect(await keys()).to.deep.equal({ 'prod/A': '1', 'prod/B': '2', 'staging/A': '1', 'staging/B': '2' });
    expect(await run('diff', '--file', file, ...flags)).to.include({ status: 0 });
    expect((await run('diff', '', '--file', file, ...flags)).stdout).to.equal(
      'added staging/A\nadded staging/B\n',
    );
  });

  it('read JSON with comments, in the built program', async () => {
    const args = ['kv', 'import', cluster.configFile, saved('{ // note\n"a": 1.10 }'), '--format', 'json'];
    await surfstore(args, { env: { SURFSTORE_TOKEN: operator } }).output();
    expect(await keys()).to.deep.equal({ a: '1.10' });
  });

  it('name the flag that compares only what a token can read, and export no more than that', async () => {
    await imported('a: 1', ...yaml);
    const revision = String((await client.getHistory()).revision);
    const { status, stderr } = await runAs(limited, 'diff', 'app/', '--at', revision);
    expect([status, stderr.includes('to compare only keys, add --keys')]).to.deep.equal([2, true]);
    expect(await runAs(limited, 'diff', 'app/', '--at', revision, '--keys')).to.include({ status: 0 });
    expect((await runAs(limited, 'kv', 'export')).stdout).not.to.include('"prefix"');
  });

  const etcd = '{"header":{"revision":2},"kvs":[{"key":"YQ==","value":"MQ=="}],"count":1}';
  const deleting = ['--prefix', 'app/', '--delete-missing', 'app/'];
  for (const [text, flags, reason] of [
    ['z: 1\na/b: 1\na:\n  b: 1', yaml, 'line 4: line 2 also gives the key "app/a/b"'],
    ['A=1\nA=1', ['--format', 'env'], 'line 2: line 1 also gives the key "A"'],
    ['', [], 'is empty'],
    ['A=1\nB="${A}"', ['--format', 'env'], 'line 2: tools disagree'],
    ['s: { a: 1 }\nb: 2', [...yaml, '--strip-prefix', 's/'], 'line 2: the key "b" does not begin with "s/"'],
    ['a: 1', [...yaml, '--delete-missing', 'app'], 'cannot reach beyond --prefix'],
    ['a: 1', [...yaml, '--delete-missing', '', '--all'], 'cannot reach beyond --prefix'],
    ['a: 1', ['--format', 'yaml', '--prefix', '--dry-run'], 'needs a prefix as its value'],
    ['a: 1', ['--format', 'yaml', '--prefix', 'app', '--delete-missing', 'app'], 'add the slash'],
    ['a: 1', ['--format', 'yaml', '--prefix', 'prod'], '--prefix does not end with a separator'],
    ['s: { a: 1 }', [...yaml, '--strip-prefix', 's'], '--strip-prefix does not end with a separator'],
    [etcd, ['--format', 'json', ...deleting], 'omit --format'],
    [etcd, ['--format', 'yaml', ...deleting], 'omit --format'],
    ['{"header":{"revision":2,"raft_term":1}}', ['--format', 'json', ...deleting], 'omit --format'],
    ['{"error":"surfstore kv export has failed"}', ['--format', 'json', ...deleting], 'omit --format'],
    ['db:\n  port: 1', [], 'add --format yaml'],
    ['{ "db": { "port": 1 } }', [], 'add --format json'],
    ['PORT=1', [], 'add --format env'],
  ] as const)
    it(`refuse ${JSON.stringify(text)} ${flags.join(' ')} before any write`, async () => {
      const { status, stderr } = await imported(text, ...flags);
      expect(stderr).to.include(reason);
      expect([status, await keys()]).to.deep.equal([2, {}]);
    });

  it('refuse the flags of a file in a diff without one', async () => {
    const { status, stderr } = await run('diff', '--keys', '--at', '1', '--prefix', 'app/');
    expect([status, stderr.includes('need --file')]).to.deep.equal([2, true]);
  });

  it('refuse a diff whose prefix excludes the whole file', async () => {
    const { status, stderr } = await run('diff', 'db/', '--file', saved('db: { a: 1 }'), ...yaml);
    expect([status, stderr.includes('no name of the file')]).to.deep.equal([2, true]);
  });

  it('name the first of very many errors, in a small heap', async () => {
    const args = [
      'kv',
      'import',
      cluster.configFile,
      saved(`a: "${'\\q'.repeat(600_000)}"`),
      '--format',
      'yaml',
    ];
    const program = surfstore(args, { nodeFlags: ['--max-old-space-size=128'] });
    expect(await program.closed, program.stderr).to.equal(2);
    expect(program.stderr).to.include('line 1: this escape is not valid');
  });

  it('refuse a file that does not fit into the heap, instead of aborting', async () => {
    const texts = [
      Array.from({ length: 300_000 }, (_, at) => `k${at}: v\n`).join(''),
      `a: "${'x'.repeat(8_000_000)}"`,
    ];
    for (const text of texts) {
      const args = ['kv', 'import', cluster.configFile, saved(text), '--format', 'yaml'];
      const program = surfstore(args, { nodeFlags: ['--max-old-space-size=64'] });
      expect(await program.closed, program.stderr).to.equal(2);
      expect(program.stderr).to.include('does not fit into the heap of 64 MiB: split the file');
    }
  });
});
