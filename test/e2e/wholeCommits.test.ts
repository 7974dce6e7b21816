import { once } from 'node:events';
import { createServer, type IncomingMessage, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  stopEverything,
  temporaryFile,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { MetadataClient } from '../../src/client/index.js';
import type { KeyRecord } from '../../src/protocol/records.js';

type State = Record<string, string>;

const BODY_BYTES_MAX = 1_000_000;
const OLD = { host: 'db1', password: 'one', user: 'app' };
const NEW = { host: 'db2', password: 'two', user: 'app' };

const stateOf = (count: number, value: string): State =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, value]));

describe('a commit of settings', () => {
  let cluster: Cluster;
  let client: MetadataClient;

  async function run(args: readonly string[], config = cluster.configFile) {
    const program = surfstore([...args, '--timeout', '2m'], { env: { SURFSTORE_CLUSTER: config } });
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }
  const importOf = (note: string, state: State, ...flags: string[]) => [
    ...['kv', 'import', temporaryFile('settings', JSON.stringify(state))],
    ...['--format', 'json', '--prefix', 'app/', '--note', note, ...flags],
  ];
  const undoOf = (note: string) => ['revert', 'app/', '--prefix', '--keys', '--by-note', note];
  async function succeed(args: readonly string[]) {
    const { status, stdout, stderr } = await run(args);
    expect(status, stderr).to.equal(0);
    return stdout;
  }
  /** The arguments of the first undo in an output, without its cluster. */
  const undoIn = (output: string) =>
    /to undo.*?: surfstore (.*)/
      .exec(output)[1]
      .replace(/ \S+ --timeout \S+/, '')
      .split(' ');
  const adviceIn = (stderr: string) => /add (--transaction-keys \d+)/.exec(stderr)[1].split(' ');

  /** The keys, and the number of revisions that have written them. */
  async function present() {
    const keys: KeyRecord[] = [];
    let page: { cursor?: string; more: boolean } = { more: true };
    while (page.more) {
      const next = await client.getChanges({ of: 'keys', prefix: 'app/', cursor: page.cursor });
      keys.push(...next.records.filter((record) => 'value' in record));
      page = next;
    }
    return {
      state: Object.fromEntries(keys.map(({ name, value }) => [name.slice('app/'.length), value])),
      revisions: new Set(keys.map(({ revision }) => revision)).size,
    };
  }

  /** Runs a command behind a relay, which lets `interfere` finish before it forwards the first transaction, and may refuse one path. */
  async function runOvertaken(
    args: readonly string[],
    interfere: () => Promise<unknown>,
    refusedPath?: string,
  ) {
    let interference: Promise<unknown> | undefined;
    const relay = createServer((request, response) => {
      const { method, url: path, headers } = request;
      void buffer(request).then(async (body) => {
        if (path === refusedPath) return void response.writeHead(400).end('refused by the relay');
        if (path.startsWith('/transactions')) await (interference ??= interfere());
        const onward = send({ method, path, headers, host: '127.0.0.1', port: cluster.port(0) }).end(body);
        const [answer] = (await once(onward, 'response')) as [IncomingMessage];
        answer.pipe(response.writeHead(answer.statusCode, answer.headers));
      });
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    atEnd(() => relay.close().closeAllConnections());
    return run(args, writeClusterFile([(relay.address() as AddressInfo).port]));
  }

  before(async () => {
    const flags = ['--body-bytes-max', String(BODY_BYTES_MAX)];
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags }));
    client = cluster.connect(MetadataClient);
  });
  beforeEach(async () => {
    await client.deletePrefix('', { all: true });
    await client.compactHistory({ of: 'keys' });
  });
  after(stopEverything);

  for (const { title, theirs, flags } of [
    { title: 'one of its changes', theirs: { password: 'theirs' }, flags: [] },
    { title: 'a key that it leaves as it is', theirs: { user: 'theirs' }, flags: [] },
    {
      title: 'a change of its only part',
      theirs: { password: 'theirs' },
      flags: ['--transaction-keys', '128'],
    },
  ])
    it(`writes nothing if another import overtakes it at ${title}`, async () => {
      await succeed(importOf('first', OLD));
      const { status, stderr } = await runOvertaken(importOf('second', NEW, ...flags), () =>
        succeed(importOf('other', { ...OLD, ...theirs })),
      );
      expect([status, (await present()).state]).to.deep.equal([1, { ...OLD, ...theirs }]);
      expect(stderr)
        .to.include(`"app/${Object.keys(theirs)[0]}"`)
        .and.include('so nothing is written');
    });

  for (const { title, first, ours, theirs } of [
    { title: 'only adds keys', first: OLD, ours: NEW, theirs: { ...OLD, replica: 'db3' } },
    { title: 'fills the empty prefix with other keys', first: {}, ours: NEW, theirs: { replica: 'db3' } },
  ])
    it(`writes nothing with --delete-missing if it is overtaken by a commit that ${title}`, async () => {
      const commit = (note: string, state: State) => importOf(note, state, '--delete-missing', 'app/');
      if (Object.keys(first).length > 0) await succeed(commit('first', first));
      const { status, stderr } = await runOvertaken(commit('ours', ours), () =>
        succeed(commit('theirs', theirs)),
      );
      expect([status, (await present()).state]).to.deep.equal([1, theirs]);
      expect(stderr).to.include('"app/"').and.include('so nothing is written');
    });

  it('writes nothing with --delete-missing if it cannot learn whether the cluster has an archive', async () => {
    const args = importOf('ours', NEW, '--delete-missing', 'app/');
    const { status, stderr } = await runOvertaken(args, () => Promise.resolve(), '/history');
    expect([status, (await present()).state]).to.deep.equal([1, {}]);
    expect(stderr).to.include('refused by the relay');
  });

  it('is not disturbed by a key that expires, or by one beside its prefix', async () => {
    const others = [
      { key: 'app/lock', value: 1, ttl_ms: 60_000 },
      { key: 'apple', value: 1 },
    ];
    const { status } = await runOvertaken(importOf('ours', NEW, '--delete-missing', 'app/'), () =>
      client.transact(others),
    );
    expect(status).to.equal(0);
  });

  it('writes nothing if one of its keys has a time to live, and its dry run says so', async () => {
    await succeed(importOf('first', OLD));
    await client.transact([{ key: 'app/password', value: OLD.password, ttl_ms: 3_600_000 }]);
    for (const flags of [[], ['--transaction-keys', '1'], ['--dry-run']]) {
      const { status, stderr } = await run(importOf('second', NEW, ...flags));
      expect([status, (await present()).state]).to.deep.equal([1, OLD]);
      expect(stderr).to.include('"app/password"').and.include('so nothing is written');
    }
  });

  for (const { count, length } of [
    { count: 3, length: 22_000 },
    { count: 10_000, length: 10 },
  ])
    it(`is one transaction with ${count} values of ${length} bytes, and so is each form of its undo`, async () => {
      const first = stateOf(count, 'a'.repeat(length));
      const second = stateOf(count, 'b'.repeat(length));
      await succeed(importOf('first', first));
      expect(await present()).to.deep.equal({ state: first, revisions: 1 });
      const undone = await succeed(undoIn(await succeed(importOf('second', second))));
      expect(await present()).to.deep.equal({ state: first, revisions: 1 });
      await succeed(undoIn(undone));
      expect(await present()).to.deep.equal({ state: second, revisions: 1 });
      await succeed(undoOf('second'));
      expect(await present()).to.deep.equal({ state: first, revisions: 1 });
    });

  for (const { title, state } of [
    { title: 'more than 10,000 keys', state: stateOf(10_001, '') },
    { title: 'more bytes than a request', state: stateOf(3, 'a'.repeat(BODY_BYTES_MAX / 2)) },
  ])
    it(`is refused with ${title}, and so is such an undo, until a flag asks for parts`, async () => {
      async function refuseThenSplit(args: readonly string[]) {
        const { status, stderr } = await run(args);
        expect([status, await present()]).to.deep.equal([1, { state: {}, revisions: 0 }]);
        await succeed([...args, ...adviceIn(stderr)]);
        expect((await present()).state).to.deep.equal(state);
      }
      expect(await run(importOf('first', state, '--dry-run'))).to.include({ status: 1 });
      await refuseThenSplit(importOf('first', state));
      expect(await succeed(importOf('again', state))).to.include('0 added, 0 changed');
      await succeed(['kv', 'delete', '--prefix', 'app/', '--note', 'second']);
      await refuseThenSplit(undoOf('second'));
    });

  it('stays whole if the undo that it has printed meets a later change', async () => {
    await succeed(importOf('first', OLD));
    const undo = undoIn(await succeed(importOf('second', NEW)));
    const hotfix = () => client.transact([{ key: 'app/password', value: 'hotfix' }]);
    const overtaken = await runOvertaken(undo, hotfix);
    const late = await run(undo);
    expect([overtaken.status, late.status]).to.deep.equal([1, 1]);
    expect((await present()).state).to.deep.equal({ ...NEW, password: 'hotfix' });
    expect(late.stderr).to.include('to undo only the other keys, omit --atomic');
    await run(undo.filter((word) => word !== '--atomic'));
    expect((await present()).state).to.deep.equal({ ...OLD, password: 'hotfix' });
  });

  for (const flags of [[], ['--limit', '1']])
    it(`is undone in all its steps by the offer of ${['kv log', ...flags].join(' ')}`, async () => {
      await succeed(importOf('first', OLD));
      // A second change of a key begins a new line of the log, as a pause does.
      await succeed(importOf('second', { host: 'db2', pool: '1' }));
      await succeed(importOf('second', { host: 'db3', password: 'two' }));
      await succeed(undoIn(await succeed(['kv', 'log', 'app/', '--prefix', ...flags])));
      expect((await present()).state).to.deep.equal(OLD);
    });

  it('is not made of all imports without a note', async () => {
    await succeed(importOf('kv import', OLD));
    await succeed(importOf('kv import', NEW));
    expect(await succeed(['kv', 'log', 'app/', '--prefix'])).to.match(/to undo only .* --to \d+\n/);
  });
});
