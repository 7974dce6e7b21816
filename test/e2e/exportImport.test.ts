import type { KeyRecord, Step } from '../../src/protocol/records.js';
import { truncateSync } from 'node:fs';
import { expect } from 'chai';
import fc from 'fast-check';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { Program, surfstore, surfstoreCommand } from '../../lab/cluster/program.js';
import { MetadataClient } from '../../src/client/index.js';
import { nameOfBytes, stepOnKey } from '../../src/protocol/binaryNames.js';
import { valueOfBytes } from '../../src/protocol/valueInput.js';
import { anyBytes, anyText } from '../support/anyValue.js';
import { SEED } from '../support/seed.js';

const END = '{"end":"surfstore kv export"}\n';
const lines = (...items) => items.map((item) => `${JSON.stringify(item)}\n`).join('');
const saved = (text: string | Buffer) => temporaryFile('keys.jsonl', text);
const A = lines({ key: 'a', value: '1' });

describe(`kv export, kv import and diff (seed ${SEED})`, function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  let cluster: Cluster;
  let client: MetadataClient;

  async function run(...args: string[]) {
    const program = callSurfstore(args, { env: { SURFSTORE_CLUSTER: cluster.configFile } });
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }
  const exported = async (...args: string[]) => (await run('kv', 'export', ...args)).stdout;
  const imported = (text: string | Buffer, ...flags: string[]) => run('kv', 'import', saved(text), ...flags);
  const clear = () => client.deletePrefix('', { all: true });

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, inProcess: true }));
    client = cluster.connect(MetadataClient);
  });
  beforeEach(clear);
  after(stopEverything);

  it('carry any keys exactly, and name any one change', async () => {
    const anyName = fc.oneof(
      fc.string({ unit: 'binary', minLength: 1 }),
      fc.uint8Array({ minLength: 1 }).map((bytes) => nameOfBytes(Buffer.from(bytes).toString('latin1'))),
    );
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
          const [text, values] = [await exported(), await read(names)];
          await clear();
          expect(await imported(text)).to.include({ status: 0, stderr: '' });
          expect([await exported(), await read(names)]).to.deep.equal([text, values]);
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
    { key: 'a', flags: 42, value: 'w6k=' },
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
    ['Consul', JSON.stringify(consul, null, '\t'), /Consul's flags of 1 key, such as "a"/],
    [
      'kv get --prefix',
      own.replaceAll('"key"', '"revision":5,"name"') + lines({ name: 't', value: 1, ttl_ms: 5_000 }),
      /left out 1 key/,
    ],
    ['PowerShell', Buffer.from(`\ufeff${own}\n${END}`.replaceAll('\n', '\r\n'), 'utf16le'), /^$/],
  ] as const)
    it(`read the output of ${source}`, async () => {
      expect((await imported(text)).stderr).to.match(warning);
      expect(await exported()).to.equal(own + END);
    });

  for (const [text, flags, reason] of [
    [`${A}{"key":"b","val`, [], /line 2: .* cut off/],
    [A + lines({ key: 'a', value: 1 }), [], /line 2: the key "a" has another value in line 1/],
    [A + lines({ key: 'b', value: 'a b', encoding: 'base64' }), [], /line 2: the value must be Base64/],
    [A + lines({ key: 'b', delete: true }), [], /line 2: the member "delete" is unknown/],
    [A + lines({ key: '\ufffd', binary_name: true, value: 1 }), [], /line 2: binary_name/],
    [A + lines({ key: 'b'.repeat(4_097), value: 1 }), [], /line 2: the key is 4097 bytes long/],
    [A + lines({ key: 'b', value: 'x'.repeat(2 ** 23) }), [], /line 2: .* --body-bytes-max/],
    [
      JSON.stringify([...consul, { key: 'd', value: 'text' }], null, 1),
      [],
      /line 18: a list must come from consul/,
    ],
    [JSON.stringify(consul, null, 1).replace('"/w=="', 'oops'), [], /line 10: the text is not JSON/],
    ['\n', [], /is empty/],
    [lines({ key: 'a', value: '1', header: {} }), [], /the member "header" is unknown/],
    [A, ['--delete-missing', 'a'], /lacks the last line/],
    [lines({ ...etcd, more: true }), ['--delete-missing', 'a'], /etcd has more keys/],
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

  it('print an undo of all their writes after Ctrl-C', async () => {
    const { program } = await beginLongImport();
    program.signal('SIGINT');
    expect(await program.closed).to.equal(130);
    await run(...program.stdout.trim().split('run: surfstore ')[1].split(' '));
    expect(await exported()).to.equal(END);
  });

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
    const [before, backups] = [await exported(), temporaryFolder()];
    await run('backup', 'save', backups);
    expect(await run('diff', '--keys', '--from-backup', backups)).to.include({ status: 0 });
    await put('one\n2\n');
    await client.transact([
      { key: 'bytes', delete: true },
      { key: 'text', value: 'b\n' },
    ]);
    expect(await callSurfstore(['kv', 'export', '--from-backup', backups]).output()).to.equal(before.trim());
    expect(await exported('--from-backup', backups, 'db:5432')).to.equal(END);
    for (const past of [
      ['--at', String(revision)],
      ['--from-backup', backups],
    ]) {
      expect(await exported(...past)).to.equal(before);
      expect(await run('diff', '--patch', ...past)).to.include({
        status: 1,
        stdout: 'changed notes.txt\n--- a/notes.txt\n+++ b/notes.txt\n@@ -1,2 +1,2 @@\n one\n-two\n+2\n',
      });
      expect((await run('diff', '--keys', '--patch', ...past)).stdout).to.equal(
        'deleted bytes\n(no patch: it is binary)\nchanged text\n--- a/text\n+++ b/text\n@@ -1,1 +1,1 @@\n-a\n+b\n',
      );
    }
  });

  it('call a key changed if it expires on one side, and warn of a prefix that matches nothing', async () => {
    await client.transact([{ key: 'a', value: '1', ttl_ms: 600_000 }]);
    expect(await run('diff', '--file', saved(A + END))).to.include({ status: 1, stdout: 'changed a\n' });
    expect((await run('diff', 'absent.txt', '--file', saved(END))).stderr).to.include(
      'neither a cluster file',
    );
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
      ['kv', 'import', saved(evil)],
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
