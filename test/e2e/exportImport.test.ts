import type { KeyRecord, Step } from '../../src/protocol/records.js';
import { existsSync, truncateSync } from 'node:fs';
import { expect } from 'chai';
import fc from 'fast-check';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { Program, surfstore, surfstoreCommand } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { MetadataClient } from '../../src/client/index.js';
import { nameOfBytes, stepOnKey } from '../../src/protocol/binaryNames.js';
import { valueOfBytes } from '../../src/protocol/valueInput.js';
import { anyBytes, anyText } from '../support/anyValue.js';
import { SEED } from '../support/seed.js';

const END = '{"end":"surfstore kv export"}\n';
const FAILED = '{"error":"surfstore kv export has failed"}\n';
const lines = (...items) => items.map((item) => `${JSON.stringify(item)}\n`).join('');
const withoutHeader = (text: string) => text.replace(/^\{"begin".*\n/, '');
const saved = (text: string | Buffer) => temporaryFile('keys.jsonl', text);
const A = lines({ key: 'a', value: '1' });

describe(`kv export, kv import and diff (seed ${SEED})`, function () {
  let cluster: Cluster;
  let client: MetadataClient;

  async function run(...args: string[]) {
    const program = callSurfstore(args, { env: { SURFSTORE_CLUSTER: cluster.configFile } });
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }
  const wholeExport = async (...args: string[]) => (await run('kv', 'export', ...args)).stdout;
  /** An export without its first line, as release 0.9 wrote it. */
  const exported = async (...args: string[]) => withoutHeader(await wholeExport(...args));
  const setKeys = (...keys: string[]) => client.transact(keys.map((key) => ({ key, value: '1' })));
  const storedKeys = async () => (await exported()).match(/(?<="key":")[^"]+/g);
  const imported = (text: string | Buffer, ...flags: string[]) => run('kv', 'import', saved(text), ...flags);
  const clear = () => client.deletePrefix('', { all: true });

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, inProcess: true }));
    client = cluster.connect(MetadataClient);
  });
  beforeEach(clear);
  after(stopEverything);

  it('carry any keys exactly, and name any one change', async () => {
    const anyName = fc
      .oneof(
        fc.string({ unit: 'binary', minLength: 1 }),
        fc.uint8Array({ minLength: 1 }).map((bytes) => nameOfBytes(Buffer.from(bytes).toString('latin1'))),
      )
      // A server refuses to create these two keys.
      .filter((name) => name !== '.' && name !== '..');
    const anyValue = fc.oneof(
      anyBytes.map(valueOfBytes),
      fc.record({ value: fc.oneof(anyText, fc.jsonValue()) }),
    );
    const anyKeys = fc.uniqueArray(fc.tuple(anyName, anyValue), { minLength: 3, selector: ([name]) => name });
    const anyChange = fc.constantFrom('added', 'changed', 'deleted');
    const read = async (keys: string[]) =>
      (await client.getRecords({ keys })).keys.map(({ value, encoding }: KeyRecord) => [value, encoding]);
    await fc.assert(
      fc.asyncProperty(
        anyKeys,
        anyChange,
        async ([[absent], ...keys]: [[string], ...[string, object][]], change) => {
          const names = keys.map(([name]) => name);
          await clear();
          await client.transact(
            JSON.parse(
              JSON.stringify(keys.map(([name, value]) => ({ ...stepOnKey(name), ...value }))),
            ) as Step[],
          );
          const text = await wholeExport();
          const values = await read(names);
          await clear();
          expect(await imported(text)).to.include({ status: 0, stderr: '' });
          expect([await wholeExport(), await read(names)]).to.deep.equal([text, values]);
          expect((await imported(text)).stdout).to.equal(
            `0 added, 0 changed, 0 deleted, ${keys.length} unchanged\n`,
          );
          expect(await run('diff', '--file', saved(text))).to.include({ status: 0, stdout: '' });
          const name = change === 'added' ? absent : names[0];
          await client.transact([
            { ...stepOnKey(name), ...(change === 'deleted' ? { delete: true } : { value: 'another value' }) },
          ]);
          expect(await run('diff', '--file', saved(text), '--json')).to.include({
            status: 1,
            stdout: lines({ change, name }),
          });
        },
      ),
      { seed: SEED, numRuns: 15 },
    );
  });

  const etcd = {
    header: {},
    kvs: [
      { key: 'YQ==', value: 'w6k=' },
      { key: 'Yg==', value: '/w==' },
      { key: 'Yw==' },
      { key: 'bA==', lease: 7 },
    ],
    count: 4,
  };
  const consul = [
    { key: 'a', flags: 0, value: 'w6k=' },
    { key: 'b', flags: 0, value: '/w==' },
    { key: 'c', flags: 0, value: '' },
  ];
  const own = lines(
    { key: 'a', value: 'é' },
    { key: 'b', value: '/w==', encoding: 'base64' },
    { key: 'c', value: '' },
  );
  for (const [source, text, warning] of [
    ['etcdctl', lines(etcd), /left out 1 key .* lease .* "l"/],
    ['etcdctl and jq', JSON.stringify(etcd, null, 2), /left out 1 key/],
    ['Consul', JSON.stringify(consul, null, '\t'), /^$/],
    [
      "Consul's HTTP API",
      JSON.stringify(
        [...consul, { key: 'lock', flags: 42, value: '' }].map(({ key, flags, value }) => ({
          ...(key === 'lock' && { Session: 'adf4238a' }),
          LockIndex: 0,
          Key: key,
          Flags: flags,
          Value: value || null,
          ModifyIndex: 7,
        })),
      ),
      /left out 1 key .* "lock"/,
    ],
    [
      'kv get --prefix',
      own.replaceAll('"key"', '"revision":5,"name"') + lines({ name: 't', value: 1, ttl_ms: 5_000 }),
      /left out 1 key/,
    ],
    ['PowerShell', `\ufeff${own}\n${END}`.replaceAll('\n', '\r\n'), /^$/],
  ] as const)
    it(`read the output of ${source}`, async () => {
      expect((await imported(text)).stderr).to.match(warning);
      expect(await exported()).to.equal(own + END);
    });

  for (const [text, flags, reason] of [
    [`${A}{"key":"b","val`, [], /line 2: .* cut off/],
    [A + lines({ key: 'a', value: 1 }), [], /line 2: the key "a" has another value in line 1/],
    [A + lines({ key: 'b', value: 'a b', encoding: 'base64' }), [], /line 2: the value must be Base64/],
    [A + lines({ key: 'b', delete: true }), [], /line 2: this object has an unknown member/],
    [A + lines({ key: '\ufffd', binary_name: true, value: 1 }), [], /line 2: binary_name/],
    [A + lines({ key: 'b'.repeat(4_097), value: 1 }), [], /line 2: the key is 4097 bytes long/],
    [A + lines({ key: 'b', value: 'x'.repeat(2 ** 23) }), [], /line 2: .* --body-bytes-max/],
    [
      JSON.stringify([...consul, { key: 'd', value: 'text' }], null, 1),
      [],
      /line 18: a list must come from consul/,
    ],
    [JSON.stringify(consul, null, 1).replace('"/w=="', 'oops'), [], /line 10: the text is not JSON/],
    [
      '[{"key":"a","value":"Q29y"}]',
      [],
      /are Base64, add "flags":0 .* are text, write one object on each line/,
    ],
    ['[{"Key":"a","Value":"text"}]', [], /have a number as flags/],
    [lines(...consul), [], /line 1: this key is from Consul, in Base64/],
    [
      JSON.stringify([{ key: 'YQ==', mod_revision: 2, value: 'YQ==' }]),
      [],
      /this key is from etcd, in Base64/,
    ],
    [lines({ header: 'Welcome' }), [], /line 1: this object has an unknown member/],
    [lines({ header: { title: 'Welcome' } }), [], /unknown member; a line is like/],
    [A + END, ['--transaction-keys', '1001'], /from 1 to 1000/],
    ['\n', [], /is empty/],
    [lines({ key: 'a', value: '1', header: {} }), [], /has an unknown member/],
    [JSON.stringify([{ key: 'a', flags: 42, value: '' }]), [], /cannot keep the flags .* jq/],
    [JSON.stringify([{ key: 'a', flags: 0, value: '', namespace: 'b' }]), [], /cannot keep the namespace/],
    [
      lines({ header: {}, kvs: [{ key: 'YQ==' }], count: 1 }),
      [],
      /without --keys-only, or store empty values/,
    ],
    [`${A}{"key":"b","value":[1234567890123456789]}`, [], /line 2, has a number .* would be rounded/],
    [lines({ header: {}, count: 4 }), [], /--count-only/],
    [Buffer.from(`\ufeff${A}`, 'utf16le'), [], /is not UTF-8/],
    [lines({ ...etcd, more: true }), [], /etcd has more keys/],
    [A + END, ['--delete-missing', 'b'], /no key that begins with "b"/],
    [A + END, ['--delete-missing', ''], /--all/],
  ] as const)
    it(`write nothing after the error ${reason.source}`, async () => {
      const { status, stderr } = await imported(text, ...flags);
      expect(stderr).to.match(reason);
      expect([status, await exported()]).to.deep.equal([2, END]);
    });

  it('refuse a file that is too large', async () => {
    const file = saved(A);
    truncateSync(file, 2 ** 28 + 1);
    expect((await run('kv', 'import', file)).stderr).to.include('is larger than 256 MiB');
  });

  it('read an answer of etcd without keys', async () => {
    const { status, stdout } = await imported(
      lines({ header: { cluster_id: 1, member_id: 2, revision: 3, raft_term: 4 } }),
    );
    expect([status, stdout]).to.deep.equal([0, '0 added, 0 changed, 0 deleted, 0 unchanged\n']);
  });

  it('refuse a file that does not fit into the heap', async () => {
    const value = 'x'.repeat(100_000);
    const file = saved(lines(...Array.from({ length: 500 }, (_, at) => ({ key: `k${at}`, value }))) + END);
    const env = { NODE_OPTIONS: '--max-old-space-size=96' };
    const program = surfstore(['kv', 'import', cluster.configFile, file], { env });
    expect([await program.closed, program.stderr.includes('does not fit into the heap')]).to.deep.equal([
      2,
      true,
    ]);
  });

  it('show a plan, delete only permanent keys under the prefix, and print an undo that works', async () => {
    const steps = ['p/changed', 'p/gone', 'q', 'surfstore/cluster'].map((key) => ({ key, value: 'old' }));
    await client.transact([...steps, { key: 'p/lock', value: 1, ttl_ms: 600_000 }]);
    const before = await exported();
    expect(before).to.equal(lines(...steps.slice(0, 3)) + END);
    const text = lines({ key: 'p/changed', value: 'new' }, { key: 'p/new\n', value: 'new' }) + END;
    expect((await imported(text, '--delete-missing', 'p/', '--dry-run')).stdout).to.equal(
      'change p/changed\ndelete p/gone\nadd "p/new\\n"\ndry run: 1 to add, 1 to change, 1 to delete, 0 unchanged; nothing was written\n',
    );
    const [summary, undo] = (await imported(text, '--delete-missing', 'p/')).stdout.split(
      '; to undo, run: surfstore ',
    );
    expect([summary, await exported('p/')]).to.deep.equal([
      '1 added, 1 changed, 1 deleted, 0 unchanged',
      text,
    ]);
    await run(...undo.trim().split(' '));
    expect(await exported()).to.equal(before);
    const { status, stderr } = await imported(lines({ key: 'p/lock', value: 2 }) + END);
    expect([status, stderr.includes('"p/lock" could not be imported: it has a lease')]).to.deep.equal([
      1,
      true,
    ]);
  });

  async function beginLongImport() {
    const text =
      lines(...Array.from({ length: 200 }, (_, at) => ({ key: `k${100 + at}`, value: 'x'.repeat(55_000) }))) +
      END;
    const { cursor } = await client.getChanges({ of: 'keys' });
    const program = surfstore(['kv', 'import', cluster.configFile, saved(text)]);
    await client.getChanges({ of: 'keys', cursor, waitMs: 30_000 });
    return { text, program };
  }

  it('write a value that shrinks before one that needs room', async () => {
    const long = 'x'.repeat(70_000);
    await client.transact([{ key: 'z', value: long }]);
    await imported(lines({ key: 'a', value: long }, { key: 'z', value: '' }));
    const [a, z] = (await client.getRecords({ keys: ['a', 'z'] })).keys;
    expect(z.revision).to.be.below(a.revision);
  });

  it('leave a key that another client has written meanwhile, and finish in a second run', async () => {
    const { text, program } = await beginLongImport();
    await client.transact([{ key: 'k299', value: 'theirs' }]);
    expect(await program.closed).to.equal(1);
    expect(program.stderr).to.include('"k299" could not be imported: another client has changed it');
    expect((await imported(text)).stdout).to.match(/^0 added, 1 changed, 0 deleted, 199 unchanged/);
  });

  it('read a moment and a backup, and show patches of keys and files', async () => {
    const put = (text: string) => run('put', temporaryFile('f', text), 'notes.txt');
    await put('one\ntwo\n');
    const { revision } = await client.transact([
      { key: 'bytes', ...valueOfBytes(Buffer.alloc(2_000, 0xff)) },
      { key: 'text', value: 'a\n' },
    ]);
    const before = await exported();
    const backups = temporaryFolder();
    await run('backup', 'save', backups);
    expect(await run('diff', '--keys', '--from-backup', backups)).to.include({ status: 0 });
    await put('one\n2\n');
    await client.transact([
      { key: 'bytes', delete: true },
      { key: 'text', value: 'b\n' },
    ]);
    expect(withoutHeader(await callSurfstore(['kv', 'export', '--from-backup', backups]).output())).to.equal(
      before.trim(),
    );
    expect(await exported('--from-backup', backups, '--', 'db:5432')).to.equal(END);
    expect(await run('kv', 'export', 'localhost:9001', '--from-backup', backups)).to.include({
      status: 2,
      stdout: FAILED,
    });
    for (const past of [
      ['--at', String(revision)],
      ['--from-backup', backups],
    ]) {
      expect(await exported(...past)).to.equal(before);
      expect(await run('diff', '--files', '--patch', ...past)).to.include({
        status: 1,
        stdout: 'changed notes.txt\n--- a/notes.txt\n+++ b/notes.txt\n@@ -1,2 +1,2 @@\n one\n-two\n+2\n',
      });
      expect(await run('diff', '--json', ...past)).to.include({
        status: 1,
        stdout: lines(
          { change: 'changed', of: 'files', name: 'notes.txt' },
          { change: 'deleted', of: 'keys', name: 'bytes' },
          { change: 'changed', of: 'keys', name: 'text' },
        ),
      });
      expect(await run('diff', 'text', ...past)).to.include({ status: 1, stdout: 'changed text\n' });
      expect(await run('diff', 'txet', ...past)).to.include({ status: 2 });
      expect((await run('diff', '--keys', '--patch', ...past)).stdout).to.equal(
        'deleted bytes\n(no patch: it is binary)\nchanged text\n--- a/text\n+++ b/text\n@@ -1,1 +1,1 @@\n-a\n+b\n',
      );
    }
  });

  it('call a key changed if it expires on one side', async () => {
    await client.transact([{ key: 'a', value: '1', ttl_ms: 600_000 }]);
    expect(await run('diff', '--file', saved(A + END))).to.include({ status: 1, stdout: 'changed a\n' });
  });

  it('exit with 2 from diff if nothing was compared', async () => {
    await imported(A + END);
    const statusOf = async (...args: string[]) => (await run('diff', ...args)).status;
    expect(await statusOf('/a', '--file', saved(A + END))).to.equal(2);
    expect(await statusOf('a', '--file', saved(A + END), '--fail-on-empty')).to.equal(0);
    expect(await statusOf('a', '--file', saved(END))).to.equal(1);
  });

  it('refuse a missing cluster file as a prefix that matches nothing, unless it is certainly the prefix', async () => {
    const statusOf = async (...args: string[]) => (await run('kv', 'export', ...args)).status;
    for (const name of ['production.txt', './production', '/etc/surfstore/cluster']) {
      expect(await statusOf(name), name).to.equal(2);
      expect([await statusOf('--', name), await statusOf(cluster.configFile, name)]).to.deep.equal([0, 0]);
      expect((await run('diff', '--file', saved(END), name)).stderr).to.include('is not a cluster file');
    }
    expect([await statusOf('production'), await statusOf('/etc/app/')]).to.deep.equal([0, 0]);
    const text = lines({ key: 'motd.txt', value: 'hello' }) + END;
    expect(await run('diff', 'motd.txt', '--file', saved(text))).to.include({ status: 1 });
    await imported(text);
    expect(await exported('motd.txt')).to.equal(text);
  });

  it('mark the output of a failed export, so that no import takes the rest for all keys', async () => {
    await imported(lines({ key: 'app/a', value: '1' }, { key: 'app/b', value: '2' }) + END);
    const before = await exported();
    const good = await exported('app/a');
    const { configFile } = await Cluster.prepare(1);
    for (const args of [
      [configFile, 'app/b', '--timeout', '100ms'],
      ['absent.txt', 'app/b'],
      ['app/b', '--at', 'nonsense'],
      ['app/b', '--unknown-flag'],
      ['app/b', '--from-backup', saved('x')],
    ]) {
      const failed = await exported(...args);
      expect(failed, args.join(' ')).to.equal(FAILED);
      for (const text of [good + failed, failed + good]) {
        const { status, stderr } = await imported(text, '--delete-missing', 'app/');
        expect([status, stderr.includes('a kv export has failed')]).to.deep.equal([2, true]);
      }
    }
    expect(await exported('--help')).not.to.include('has failed');
    expect(await exported()).to.equal(before);
  });

  it('mark the output of an export that was killed before it had any key', async () => {
    const proxy = await TcpProxy.start(cluster.port(0));
    proxy.hold();
    const program = surfstore(['kv', 'export', writeClusterFile([proxy.port]), '--timeout', '1m']);
    await until('the export has begun', () => proxy.connections.size > 0, LONG_TIMEOUT_MS);
    await program.kill().finally(() => proxy.close());
    await program.closed;
    expect(program.stdout).to.equal(FAILED);
  });

  it('delete nothing outside the prefix of an export, nor a key that it has left out', async () => {
    await setKeys('app/db/pool/size');
    await client.transact([{ key: 'app/db/leader', value: 1, ttl_ms: 600_000 }]);
    const text = await wholeExport('app/db/');
    await clear();
    await setKeys('prod/db/gone', 'prod/db/leader', 'prod/web/secret');
    const deleting = (...flags: string[]) =>
      imported(text, '--strip-prefix', 'app/', '--prefix', 'prod/', '--delete-missing', ...flags);
    for (const flags of [[], ['--assume-complete']]) {
      const { status, stderr } = await deleting('prod/', ...flags);
      expect([status, stderr.includes('is an export of only "app/db/"')]).to.deep.equal([2, true]);
    }
    expect(await storedKeys()).to.deep.equal(['prod/db/gone', 'prod/db/leader', 'prod/web/secret']);
    expect(await deleting('prod/db/')).to.include({ status: 0 });
    expect(await storedKeys()).to.deep.equal(['prod/db/leader', 'prod/db/pool/size', 'prod/web/secret']);
    expect(text.split('\n')[0]).to.equal(
      '{"begin":"surfstore kv export","prefix":"app/db/","count":1,"left_out":["app/db/leader"]}',
    );
  });

  it('refuse an export that is cut off at any line, and import an edited one', async () => {
    await setKeys('t/a', 't/b');
    const whole = await wholeExport('t/');
    const [header = '', a = '', b = '', end = ''] = whole.split(/(?<=\n)/);
    await clear();
    for (const text of [header, header + a, header + a + whole]) {
      const { status, stderr } = await imported(text);
      expect([status, stderr.includes('is cut off'), await exported()]).to.deep.equal([2, true, END]);
    }
    for (const text of [header + a + b, a, header + b + end, whole + lines({ key: 't/c', value: '1' })])
      expect(await imported(text), text).to.include({ status: 0, stderr: '' });
    expect(await imported(header + b + end, '--delete-missing', 't/')).to.include({ status: 0 });
    expect(await storedKeys()).to.deep.equal(['t/b']);
  });

  const [a1 = '', b1 = ''] = ['t/a/1', 't/b/1'].map((key) => lines({ key, value: '1' }));
  for (const { doubt, text } of [
    { doubt: 'has keys only under "t/a/"', text: a1 + END },
    { doubt: 'is not sorted at line 2', text: b1 + a1 + END },
    { doubt: 'keys are not followed by the last line', text: a1 + b1 },
    { doubt: 'not followed by the last line of kv export', text: a1 + END + b1 },
  ])
    it(`delete only with --assume-complete after the doubt: ${doubt}`, async () => {
      await setKeys('t-admin', 't/b/2');
      const { status, stderr } = await imported(text, '--delete-missing', 't/');
      expect(stderr).to.include(doubt).and.include('--assume-complete');
      expect([status, await storedKeys()]).to.deep.equal([2, ['t-admin', 't/b/2']]);
      expect(await imported(text, '--delete-missing', 't/', '--assume-complete')).to.include({ status: 0 });
      expect(await storedKeys())
        .to.include('t/a/1')
        .and.not.include('t/b/2');
    });

  it('delete nothing if a key cannot be written', async () => {
    await setKeys('t/old');
    await client.transact([{ key: 't/new', value: 1, ttl_ms: 600_000 }]);
    for (const flags of [['--dry-run'], []]) {
      const text = lines({ key: 't/new', value: '1' }) + END;
      const { status, stdout } = await imported(text, '--delete-missing', 't/', ...flags);
      expect([status, stdout.includes('t/old'), await storedKeys()]).to.deep.equal([1, false, ['t/old']]);
    }
  });

  for (const { name, redirection } of [
    { name: 'its reader has gone', redirection: '| true' },
    { name: 'its disk is full', redirection: '>/dev/full' },
  ])
    it(`print the counts and the undo on stderr if stdout fails because ${name}`, async function () {
      if (!existsSync('/dev/full')) this.skip();
      const command = [...surfstoreCommand, 'kv', 'import', cluster.configFile, saved(A + END)];
      const program = new Program(['sh', '-c', `"$@" ${redirection}`, 'sh', ...command]);
      await program.closed;
      expect(program.stderr.match(/1 added, .* to undo, run: surfstore revert/g)).to.have.length(1);
    });

  it('warn before the first write if the history cannot hold the undo', async () => {
    const { keys, files } = await client.getHistory();
    const values = ['x'.repeat(5_000), '€'.repeat(5_000), ['a', { b: null }]];
    await client.transact(values.map((value, at) => ({ key: `a${at}`, value })));
    await client.transact([{ key: 'a3', ...valueOfBytes(Buffer.alloc(60_000, 0xff)) }]);
    const run = (...flags: string[]) => imported(A + END, '--delete-missing', 'a', '--note', '', ...flags);
    try {
      expect((await run('--dry-run')).stderr).not.to.include('warning');
      await client.keepHistory({ keys_bytes: 0, files_bytes: files.bytes_max });
      expect((await run('--dry-run')).stderr).to.include('no undo can bring back the 4 values');
      await client.keepHistory({ keys_bytes: 2 ** 16 });
      const needed = Number(/needs (\d+) bytes of history/.exec((await run('--dry-run')).stderr)?.[1]);
      await client.keepHistory({ keys_bytes: needed });
      expect((await run('--dry-run')).stderr).not.to.include('warning');
      await client.keepHistory({ keys_bytes: needed - 1 });
      const { stderr } = await run();
      expect(stderr).to.match(/^surfstore: warning: the undo of this import needs \d+ bytes/);
      expect(stderr).to.include('the undo may work only until the next write');
      expect((await client.getHistory()).keys.bytes).to.equal(needed);
    } finally {
      await client.keepHistory({ keys_bytes: keys.bytes_max });
    }
  });

  it('exit with 1 from diff only for a difference', async () => {
    for (const flags of [[], ['--at', '999999999'], ['--from-backup', saved('x')], ['--file', 'absent']])
      expect(await run('diff', ...flags), flags.join(' ')).to.include({ status: 2 });
    const { configFile } = await Cluster.prepare(1);
    expect(await run('diff', configFile, '--at', '1', '--timeout', '100ms')).to.include({ status: 3 });
  });

  it('pass no control character of a name or a value to a terminal', async () => {
    const evil = '\x1b[31m\x9b\x07';
    await client.transact([{ key: evil, value: evil }]);
    const other = saved(lines({ key: `${evil}2`, value: evil }) + END);
    for (const args of [
      ['kv', 'export'],
      ['kv', 'import', other, '--dry-run'],
      ['kv', 'import', saved(lines({ key: evil, value: 1 }, { key: evil, value: 2 }))],
      ['diff', '--patch', '--file', other],
    ]) {
      const terminal = [
        'python3',
        '-c',
        'import pty, sys; pty.spawn(sys.argv[1:])',
        ...surfstoreCommand,
        ...args,
      ];
      const output = await new Program(terminal, { env: { SURFSTORE_CLUSTER: cluster.configFile } }).output();
      expect(output).to.include('[31m');
      for (const control of ['\x1b[31m', '\x9b', '\x07']) expect(output).to.not.include(control);
    }
  });
});
