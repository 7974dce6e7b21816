// etcdctl on a follower, first plain and then with TLS and a token.
import assert from 'node:assert/strict';
import { startEtcdCluster } from '../bench/peers/etcd.js';
import { slowElections, temporaryFile } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { newToken } from '../cluster/secrets.js';
import { until } from '../cluster/waiting.js';
import { outputOf, printed, run, Store, whileRunning } from './store.js';

const STATE_BYTES_MAX = 100_000;

export async function checkEtcdctl(): Promise<void> {
  console.log((await run('etcdctl', 'version')).split('\n')[0]);
  const { host, port } = (await (await startEtcdCluster(1)).roles()).leader;
  const source = ['etcdctl', `--endpoints=${host}:${port}`];
  const flags = [...slowElections, '--state-bytes-max', String(STATE_BYTES_MAX)];
  for (const isSecure of [false, true]) {
    const store = await Store.start(isSecure ? { flags, tokens: ['cert:write:keys=m/ mirror'] } : { flags });
    const steps = [
      keys,
      txn,
      watch,
      lease,
      lock,
      elect,
      sameKeys,
      compaction,
      endpoints,
      mirror,
      alarm,
      moveLeader,
    ];
    steps.push(isSecure ? wrongToken : crashedServer);
    for (const step of steps) await step(store, source);
    console.log(`${isSecure ? 'TLS and a token' : 'plain'}: ${steps.map(({ name }) => name).join(', ')}`);
    await store.cluster.kill(...store.cluster.ids);
  }
}

async function background(store: Store, ...args: readonly string[]): Promise<Program> {
  return new Program([...store.etcdctlCommand(await store.follower()), ...args]);
}

function valueOf(store: Store, ...args: readonly string[]): Promise<string> {
  return store.etcdctl('get', '--print-value-only', ...args);
}

async function keys(store: Store): Promise<void> {
  const first = await store.put('k/a', '1');
  assert.equal(await store.etcdctl('put', 'k/a', '2', '--prev-kv'), 'OK\nk/a\n1');
  await store.put('k/b', '3');
  assert.equal(await store.etcdctl('get', 'k/', '--prefix', '--order=DESCEND'), 'k/b\n3\nk/a\n2');
  assert.equal(await valueOf(store, 'k/a', `--rev=${first}`), '1');
  assert.equal(await store.etcdctl('del', 'k/', '--prefix'), '2');
  assert.equal(await store.etcdctl('get', 'k/', '--prefix'), '');
}

async function txn(store: Store): Promise<void> {
  const input = temporaryFile('txn', 'create("t") = "0"\n\nput t new\nget t\n\nget t\n\n');
  const command = [
    'sh',
    '-c',
    'exec "$@" txn < "$0"',
    input,
    ...store.etcdctlCommand(await store.follower()),
  ];
  assert.equal(await run(...command), 'SUCCESS\n\nOK\n\nt\nnew');
  assert.equal(await run(...command), 'FAILURE\n\nt\nnew');
}

async function watch(store: Store): Promise<void> {
  const watcher = await background(store, 'watch', 'w/', '--prefix', `--rev=${await store.put('w/a', '1')}`);
  await printed(watcher, 'PUT');
  await store.put('w/b', '2');
  await store.etcdctl('del', 'w/a');
  await printed(watcher, 'DELETE\nw/a\n\n');
  assert.equal(watcher.stdout, 'PUT\nw/a\n1\nPUT\nw/b\n2\nDELETE\nw/a\n\n');
  await watcher.kill();
}

async function lease(store: Store): Promise<void> {
  const [, id = ''] = (await store.etcdctl('lease', 'grant', '600')).split(' ');
  await store.etcdctl('put', 'leased', 'x', `--lease=${id}`);
  assert.match(await store.etcdctl('lease', 'timetolive', id, '--keys'), /TTL\(600s\).*\[leased\]/);
  assert.match(await store.etcdctl('lease', 'keep-alive', '--once', id), /keepalived with TTL\(600\)/);
  assert.equal(await store.etcdctl('lease', 'list'), `found 1 leases\n${id}`);
  await store.etcdctl('lease', 'revoke', id);
  assert.equal(await valueOf(store, 'leased'), '');
}

/** Runs a command twice. The second process must wait until the first has been interrupted. */
async function takeTurns(
  store: Store,
  command: string,
  name: string,
  ...args: readonly string[]
): Promise<void> {
  const first = await background(store, command, name, ...args);
  await printed(first, `${name}/`);
  const second = await background(store, command, name, ...args);
  await whileRunning(second, 'the second process waits', async () =>
    (await store.etcdctl('get', `${name}/`, '--prefix', '-w', 'json')).includes('"count":2'),
  );
  assert.equal(second.stdout, '');
  first.signal('SIGINT');
  await outputOf(first);
  await printed(second, `${name}/`);
  second.signal('SIGINT');
  await outputOf(second);
}

function lock(store: Store): Promise<void> {
  return takeTurns(store, 'lock', 'mutex');
}

function elect(store: Store): Promise<void> {
  return takeTurns(store, 'elect', 'election', 'proposal');
}

/** `kv get`, `revert` and the dashboard work on a key that etcdctl has written. */
async function sameKeys(store: Store): Promise<void> {
  const revision = await store.put('shared', 'before');
  await store.put('shared', 'after');
  assert.match(await store.surfstore('kv', 'get', 'shared'), /^"?after"?$/);
  await store.surfstore('revert', 'shared', '--keys', '--to', String(revision));
  assert.equal(await valueOf(store, 'shared'), 'before');
  const port = store.cluster.port(await store.leader());
  const headers = store.token === undefined ? {} : { Authorization: `Bearer ${store.token}` };
  const record = await fetch(`http://localhost:${port}/ui/record?of=keys&name=shared`, { headers });
  assert.match(await record.text(), /"value":"before"/);
}

async function compaction(store: Store): Promise<void> {
  const revision = await store.put('c', 'old');
  await store.put('c', 'new');
  await store.compact();
  for (const command of ['get', 'watch'])
    await assert.rejects(
      store.etcdctl(command, 'c', `--rev=${revision}`),
      /required revision has been compacted/,
    );
  assert.equal(await valueOf(store, 'c'), 'new');
}

function rowsOf(table: string): string[][] {
  return table.split('\n').map((line) => line.split(', '));
}

async function endpoints(store: Store): Promise<void> {
  await store.etcdctl('endpoint', 'health', '--cluster');
  const members = rowsOf(await store.etcdctl('member', 'list'));
  assert.deepEqual(
    members.map((row) => row[4]),
    store.urls,
  );
  const leader = await store.leader();
  const statuses = rowsOf(await store.etcdctl('endpoint', 'status', '--cluster'));
  assert.deepEqual(
    statuses.map(([, id, version, , isLeader]) => [id, version, isLeader]),
    members.map(([id], server) => [id, '3.5.13', String(server === leader)]),
  );
  assert.match(await store.etcdctl('defrag'), /^Finished/);
}

async function mirror(store: Store, source: readonly string[]): Promise<void> {
  await run(...source, 'put', 'm/a', 'copied');
  await run(...source, 'del', 'm/b');
  const flags = ['--prefix=m/', '--dest-prefix=m/'];
  if (store.token !== undefined) {
    // make-mirror 3.4 cannot send a password to its destination.
    await store.secrets.certs('--client', 'mirror');
    const { ca, tls } = store.secrets;
    flags.push(`--dest-cacert=${ca}`, `--dest-cert=${tls}-mirror.crt`, `--dest-key=${tls}-mirror.key`);
  }
  const program = new Program([...source, 'make-mirror', ...flags, store.url(await store.follower())]);
  const mirrored = (text: string): Promise<void> =>
    whileRunning(
      program,
      `the mirror has ${text}`,
      async () => (await valueOf(store, 'm/', '--prefix')) === text,
    );
  await mirrored('copied');
  await run(...source, 'put', 'm/b', 'followed');
  await run(...source, 'del', 'm/a');
  await mirrored('followed');
  await program.kill();
}

async function alarm(store: Store): Promise<void> {
  const size = async (): Promise<number> =>
    Number(/"dbSize":(\d+)/.exec(await store.etcdctl('endpoint', 'status', '-w', 'json'))?.[1]);
  await store.put('large', 'x'.repeat(STATE_BYTES_MAX - (await size()) - 2_000));
  await assert.rejects(store.put('more', 'x'.repeat(4_000)), /database space exceeded/);
  await until('the alarm is raised', async () => (await store.etcdctl('alarm', 'list')).includes('NOSPACE'));
  await store.etcdctl('del', 'large');
  await until('the alarm ends', async () => (await store.etcdctl('alarm', 'list')) === '');
}

async function moveLeader(store: Store): Promise<void> {
  const command = store.etcdctlCommand(await store.leader());
  const follower = await store.follower();
  await assert.rejects(run(...command, 'move-leader', '1'), /bad leader transferee/);
  await run(...command, 'move-leader', rowsOf(await store.etcdctl('member', 'list'))[follower]?.[0] ?? '');
  assert.equal(await store.leader(), follower);
}

async function wrongToken(store: Store): Promise<void> {
  await assert.rejects(run(...store.etcdctlCommand(0, newToken()), 'get', 'c'), /authentication failed/);
}

async function crashedServer(store: Store): Promise<void> {
  await store.cluster.crash(await store.follower());
  await printedError(
    await background(store, 'endpoint', 'status'),
    'Unavailable desc = etcdserver: server stopped',
  );
}

/** etcdctl retries after Unavailable, and logs each attempt. */
async function printedError(program: Program, text: string): Promise<void> {
  await whileRunning(program, text, () => program.stderr.includes(text));
  await program.kill();
}
