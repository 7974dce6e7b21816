import { once } from 'node:events';
import { createServer, type IncomingMessage, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  stopEverything,
  temporaryFile,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { type Program, surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';

const token = newToken();
const limitedToken = newToken();
const toExport = (keys: Record<string, string>, prefix: string) =>
  [
    { begin: 'surfstore kv export', prefix, count: Object.keys(keys).length, left_out: [] },
    ...Object.entries(keys).map(([key, value]) => ({ key: prefix + key, value })),
    { end: 'surfstore kv export' },
  ]
    .map((line) => `${JSON.stringify(line)}\n`)
    .join('');

/** The exit code of a command whose timeout has passed. */
const EXPIRED = 3;
const long = 'x'.repeat(20_000);
const OLD = { a: 'a long old value', c: 'old', gone: 'old', lost: 'old', same: 'same' };
const NEW = { a: 'short', b: long, c: 'new', d: long, e: long, f: 'new', same: 'same' };
/** The import writes these keys in four transactions. All but the last make the state grow. */
const TRANSACTIONS = [
  ['a', 'b'],
  ['c', 'd'],
  ['e', 'f'],
  ['gone', 'lost'],
];

/** What a relay does with an attempt of the chosen transaction, or of a later one. */
interface Attempt {
  readonly program: Program;
  readonly isFirst: boolean;
  readonly forward: (token?: string) => Promise<IncomingMessage>;
}

describe('an import or a revert that ends early', () => {
  let cluster: Cluster;

  async function run(...args: string[]) {
    const program = callSurfstore(args, {
      env: { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_TOKEN: token },
    });
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }
  const fileOf = (keys: Record<string, string>, prefix: string) =>
    temporaryFile('keys.jsonl', toExport(keys, prefix));
  const exported = async (prefix: string) => (await run('kv', 'export', prefix)).stdout;

  /** Runs the command after `run: `, directly against the cluster. */
  async function undo(output: string, hasChanges = true) {
    const line = [
      ...output.matchAll(/to undo[^\n]*, run: surfstore revert \S+(?: --timeout \S+)? (.*)/g),
    ][0][1];
    const words = [...line.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
    const { status, stderr } = await run('revert', ...words);
    expect(status, stderr).to.equal(hasChanges ? 0 : 1);
  }

  /** Leaves room for this many transactions of the import. */
  async function fillStore(transactions: number) {
    await run('kv', 'set', 'ballast/room', 'x'.repeat(1 + transactions * (long.length + 500)));
    const values = Array.from({ length: 100 }, (_, at) => [at, 'x'.repeat(15_000)] as const);
    const file = fileOf(Object.fromEntries(values), 'ballast/');
    expect((await run('kv', 'import', file, '--transaction-keys', '1')).stderr).to.include(
      'the store is full',
    );
    await run('kv', 'delete', 'ballast/room');
  }

  /** Starts a command behind a relay, which hands the transactions from the chosen one on to `disturb`. */
  async function runDisturbed(
    args: (config: string) => string[],
    chosen: number,
    disturb: (attempt: Attempt) => Promise<IncomingMessage | undefined>,
    timeout = '2m',
  ) {
    let count = 0;
    const relay = createServer((request, response) => {
      const { method, url: path, headers } = request;
      void buffer(request).then(async (body) => {
        const forward = async (other = token) => {
          const options = { method, path, headers: { ...headers, authorization: `Bearer ${other}` } };
          const onward = send({ ...options, host: '127.0.0.1', port: cluster.port(0) }).end(body);
          return (await once(onward, 'response'))[0] as IncomingMessage;
        };
        const isDisturbed = path?.startsWith('/transactions') && (count += 1) > chosen;
        const answer = await (isDisturbed
          ? disturb({ program, forward, isFirst: count === chosen + 1 })
          : forward());
        if (answer === undefined) response.destroy();
        else answer.pipe(response.writeHead(answer.statusCode, answer.headers));
      });
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    atEnd(() => relay.close().closeAllConnections());
    const config = writeClusterFile([(relay.address() as AddressInfo).port]);
    const program = surfstore([...args(config), '--timeout', timeout], { env: { SURFSTORE_TOKEN: token } });
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }

  const never = new Promise<undefined>(() => undefined);
  const loseAnswer = async ({ forward }: Attempt) => void (await forward()).resume();
  async function interrupt({ program }: Attempt) {
    program.signal('SIGINT');
    await until('the signal is handled', () => program.stderr.includes('stopping after'));
  }

  /** `applied` and `confirmed` say what has become of the chosen transaction. */
  const endings = [
    {
      name: 'a signal',
      expected: { status: 130, applied: true, confirmed: true },
      disturb: (attempt: Attempt) => interrupt(attempt).then(() => attempt.forward()),
    },
    {
      name: 'two signals',
      expected: { status: 130, applied: true, confirmed: false },
      async disturb(attempt: Attempt) {
        await loseAnswer(attempt);
        if (!attempt.isFirst) return never;
        await interrupt(attempt);
        // Signals within 100 ms count as one.
        await sleep(150);
        attempt.program.signal('SIGTERM');
        return never;
      },
    },
    { name: 'a timeout', expected: { status: 3, applied: false, confirmed: false }, disturb: () => never },
    { name: 'lost answers', expected: { status: 3, applied: true, confirmed: false }, disturb: loseAnswer },
    {
      name: 'a refused token',
      expected: { status: 1, applied: false, confirmed: true },
      disturb: ({ forward }: Attempt) => forward(newToken()),
    },
    {
      name: 'a token that is refused after a lost answer',
      expected: { status: 1, applied: true, confirmed: false },
      disturb: (attempt: Attempt) => (attempt.isFirst ? loseAnswer(attempt) : attempt.forward(newToken())),
    },
    {
      name: 'a full store',
      expected: { status: 1, applied: false, confirmed: true },
      disturb: ({ forward }: Attempt) => forward(),
      isFull: true,
    },
  ];

  before(async () => {
    const tokens = temporaryFile(
      'tokens',
      `peer ${newToken()}\nwrite ${token} ci\nwrite:keys=a/,write:keys=b/ ${limitedToken}\nread:files=public/ *\n`,
    );
    const flags = ['--tokens', tokens, '--state-bytes-max', '1000000'];
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, inProcess: true, flags }));
  });
  afterEach(() => run('kv', 'delete', '--prefix', '', '--all'));
  after(stopEverything);

  for (const { name, expected, disturb, isFull } of endings)
    it(`gives true counts, and an undo that restores the keys, after ${name} at each transaction`, async () => {
      async function check(chosen: number) {
        const prefix = `p${chosen}/`;
        await run('kv', 'import', fileOf(OLD, prefix));
        if (isFull) await fillStore(chosen);
        const flags = ['--delete-missing', prefix, '--transaction-keys', '2'];
        const args = (config: string) => ['kv', 'import', config, fileOf(NEW, prefix), ...flags];
        const timeout = expected.status === EXPIRED ? '5s' : undefined;
        const { status, stdout, stderr } = await runDisturbed(args, chosen, disturb, timeout);
        expect(status, stderr).to.equal(expected.status);

        const applied = TRANSACTIONS.slice(0, chosen + Number(expected.applied)).flat();
        const state = [
          ...Object.entries(OLD).filter(([key]) => !applied.includes(key)),
          ...Object.entries(NEW).filter(([key]) => applied.includes(key)),
        ].sort();
        expect(await exported(prefix)).to.equal(toExport(Object.fromEntries(state), prefix));

        const counted = expected.confirmed ? applied : TRANSACTIONS.slice(0, chosen).flat();
        const [added, deleted] = [OLD, NEW].map((keys) => counted.filter((key) => !(key in keys)).length);
        expect(stdout.split(/[;\n]/)[0]).to.equal(
          `${added} added, ${counted.length - added - deleted} changed, ${deleted} deleted, 1 unchanged` +
            (expected.confirmed ? '' : ', 2 unknown'),
        );
        expect(stderr.includes(`surfstore: deleted "${prefix}gone"`)).to.equal(deleted > 0);
        expect(stderr.includes(`may have deleted "${prefix}gone"`)).to.equal(
          !expected.confirmed && chosen === 3,
        );

        await run('kv', 'set', `${prefix}theirs`, 'kept');
        if (counted.length > 0 || !expected.confirmed) await undo(stdout, applied.length > 0);
        expect(await exported(prefix)).to.equal(toExport({ ...OLD, theirs: 'kept' }, prefix));
        if (isFull) await run('kv', 'delete', '--prefix', 'ballast/');
      }
      if (isFull) for (const chosen of TRANSACTIONS.slice(0, -1).keys()) await check(chosen);
      else await Promise.all(TRANSACTIONS.map((_keys, chosen) => check(chosen)));
    });

  it('counts a transaction once if only its first answer is lost', async () => {
    const { status, stdout } = await runDisturbed(
      (config) => ['kv', 'import', config, fileOf(NEW, 'p/')],
      0,
      (attempt) => (attempt.isFirst ? loseAnswer(attempt) : attempt.forward()),
    );
    expect([status, stdout.split(';')[0]]).to.deep.equal([0, '7 added, 0 changed, 0 deleted, 0 unchanged']);
  });

  it('renames a key in one revision', async () => {
    await run('kv', 'import', fileOf({ old: 'secret' }, 'p/'));
    const { stdout } = await run('kv', 'import', fileOf({ new: 'secret' }, 'p/'), '--delete-missing', 'p/');
    expect(stdout).to.match(/--only-revisions \d+\n$/);
    expect(await exported('p/')).to.equal(toExport({ new: 'secret' }, 'p/'));
  });

  it('keeps the old name of a key whose new name another client has written meanwhile', async () => {
    await run('kv', 'import', fileOf({ old: 'secret' }, 'p/'));
    const { status, stderr } = await runDisturbed(
      (config) => ['kv', 'import', config, fileOf({ new: 'secret' }, 'p/'), '--delete-missing', 'p/'],
      0,
      ({ forward }) => run('kv', 'set', 'p/new', 'theirs').then(() => forward()),
    );
    expect([status, stderr.includes('so nothing is written')]).to.deep.equal([1, true]);
    expect(await exported('p/')).to.equal(toExport({ new: 'theirs', old: 'secret' }, 'p/'));
  });

  it('says if its token does not cover the prefix of its undo', async () => {
    const env = { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_TOKEN: limitedToken };
    const program = callSurfstore(['kv', 'import', fileOf({ 'a/1': '', 'b/1': '' }, '')], { env });
    const output = await program.output();
    expect(program.stderr).to.include('this token does not cover ""');
    for (const prefix of ['a/', 'b/']) await undo(output.replace("''", prefix));
    expect(await exported('')).to.equal(toExport({}, ''));
  });

  it('is undone in a store that it has filled, although a value must grow again', async () => {
    const value = 'x'.repeat(300_000);
    await run('kv', 'import', fileOf({ a: value }, 'p/'));
    const { stdout, stderr } = await run(
      'kv',
      'import',
      fileOf({ a: '', b: value, c: value, d: value, e: value }, 'p/'),
    );
    expect(stderr).to.include('the store is full');
    await undo(stdout);
    expect(await exported('p/')).to.equal(toExport({ a: value }, 'p/'));
  });

  for (const { name, expected, disturb } of endings.filter(({ name }) => name.includes('signal')))
    it(`prints the undo of a revert after ${name}`, async () => {
      const keys = { a: long.repeat(3), b: long.repeat(3), c: long.repeat(3) };
      await run('kv', 'import', fileOf(keys, 'p/'));
      const { stdout } = await run('kv', 'import', fileOf({ z: '' }, 'p/'), '--delete-missing', 'p/');
      const to = /--to (\d+)/.exec(stdout)[1];
      const args = (config: string) => ['revert', config, 'p/', '--prefix', '--keys', '--to', to];
      const { status, stderr } = await runDisturbed(args, 1, disturb);
      expect([status, stderr.includes('is unknown')]).to.deep.equal([130, !expected.confirmed]);
      expect(await exported('p/')).to.equal(toExport({ a: keys.a, b: keys.b, z: '' }, 'p/'));
      await undo(stderr);
      expect(await exported('p/')).to.equal(toExport({ z: '' }, 'p/'));
    });
});
