// etcd's Go client reads, writes, locks and watches, while servers are killed, paused and cut off.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { timed, until } from '../cluster/waiting.js';
import { Prng } from '../sim/prng.js';
import { Partition } from '../system/partition.js';
import { buildGo } from './goPrograms.js';
import { COUNTER_KEY, judge, MARKER_KEY } from './monkeyVerdict.js';
import { Store, whileRunning } from './store.js';

const FAULTS = ['snapshot', 'kill', 'pause', 'isolate', 'cutLink', 'crash', 'killAll'] as const;
type Fault = (typeof FAULTS)[number];

const SNAPSHOT_BYTES = 1024 * 1024;
const FINAL_INCREMENTS = 100;

export async function checkMonkey({
  seed,
  seconds = 600,
}: {
  seed: number;
  seconds?: number;
}): Promise<void> {
  const executable = await buildGo('monkey');
  const store = await Store.start({ durable: true, flags: ['--snapshot-bytes', String(SNAPSHOT_BYTES)] });
  await store.cluster.waitForVoters();
  const clients = new Program([executable, String(seed), ...store.urls]);
  await logged(clients, 'the writers have started');

  const random = new Prng(seed);
  const injected: Fault[] = [];
  // Even a short run has every fault once.
  for (
    const endsAt = performance.now() + seconds * 1_000;
    performance.now() < endsAt || injected.length < FAULTS.length;
  ) {
    await sleep(random.between(1_000, 3_000));
    const fault = FAULTS[injected.length] ?? random.pick(FAULTS);
    await (fault === 'snapshot' ? installSnapshot(store, clients) : inject(fault, store, random));
    injected.push(fault);
  }
  console.log(
    `faults: ${FAULTS.map((fault) => `${injected.filter((each) => each === fault).length} ${fault}`).join(', ')}`,
  );

  await store.cluster.heal(LONG_TIMEOUT_MS);
  const readCounter = async (at = 0): Promise<number> =>
    Number(await store.etcdctl('get', COUNTER_KEY, `--rev=${at}`, '--print-value-only'));
  const goal = (await readCounter()) + FINAL_INCREMENTS;
  const { tookMs } = await timed(() =>
    whileRunning(clients, 'the mutex is passed on again', async () => (await readCounter()) >= goal),
  );
  console.log(`after the last fault, ${FINAL_INCREMENTS} increments took ${Math.round(tookMs)} ms`);
  clients.signal('SIGINT');
  await logged(clients, 'the writers have stopped');
  const watchers = [...store.cluster.ids, store.cluster.ids.length];
  const revision = await catchUp(store, clients, watchers);
  await clients.kill();
  const counter = await readCounter(revision);
  console.log(judge(clients.stdout, { watchers, revision, counter }));
  for (const server of store.cluster.programs) assert.equal(server.deathCause, undefined, server.stderr);
}

function logged(clients: Program, text: string): Promise<void> {
  return whileRunning(clients, text, () => clients.stderr.includes(text));
}

/** Writes a marker, and returns its revision once the watchers have seen it. */
async function catchUp(store: Store, clients: Program, watchers: readonly number[]): Promise<number> {
  const revision = await store.put(MARKER_KEY, '');
  for (const watcher of watchers) await logged(clients, `watcher ${watcher} has reached ${revision}.`);
  return revision;
}

async function inject(fault: Exclude<Fault, 'snapshot'>, store: Store, random: Prng): Promise<void> {
  const { cluster } = store;
  const leader = await store.leader();
  const target = random.chance(0.6) ? leader : random.pick(cluster.others(leader));
  const peer = random.pick(cluster.others(target));
  const partition = new Partition(cluster);
  const actions: Record<typeof fault, readonly [begin: () => unknown, end: () => unknown]> = {
    kill: [() => cluster.kill(target), () => store.startServer(target)],
    pause: [() => cluster.process(target).signal('SIGSTOP'), () => cluster.process(target).signal('SIGCONT')],
    isolate: [() => partition.cutOff([target]), () => partition.heal()],
    cutLink: [() => cluster.call(target, 'makeUnreachableFrom', [[peer]]), () => partition.heal()],
    crash: [() => cluster.crash(target), () => cluster.restore(target)],
    killAll: [
      () => cluster.kill(...cluster.ids),
      () => Promise.all(cluster.ids.map((id) => store.startServer(id))),
    ],
  };
  const [begin, end] = actions[fault];
  await begin();
  await sleep(random.between(500, 6_000));
  await end();
}

/** Cuts a follower off until it needs a snapshot. Its watcher must get the missed events on the same stream. */
async function installSnapshot(store: Store, clients: Program): Promise<void> {
  const { cluster } = store;
  const leader = await cluster.heal(LONG_TIMEOUT_MS);
  const [follower = 0] = cluster.others(leader);
  await catchUp(store, clients, [follower]);
  const streams = (): number => clients.stderr.split(`watcher ${follower} opens a stream`).length - 1;
  const installs = (): Promise<number> => metric(store, follower, 'snapshots_installed_total');
  const before = { streams: streams(), installs: await installs() };
  assert.ok(before.streams > 0);

  const partition = new Partition(cluster);
  await partition.cutOff([follower]);
  await post(store, leader, 'put', { key: btoa(MARKER_KEY) });
  const missed = Number((await cluster.status(leader))['commitIndex']);
  const isDiscarded = async (): Promise<boolean> => {
    // The branch is not taken, so the value fills the log but not the history.
    const unused = { request_put: { key: btoa('unused'), value: btoa('x'.repeat(SNAPSHOT_BYTES / 4)) } };
    await post(store, leader, 'txn', { failure: [unused] });
    const firsts = await Promise.all(cluster.others(follower).map((id) => metric(store, id, 'first_index')));
    return firsts.every((first) => first > missed);
  };
  await until('the logs no longer have the entries that the follower needs', isDiscarded, LONG_TIMEOUT_MS);
  await partition.heal();

  await until(
    'the follower installs a snapshot',
    async () => (await installs()) > before.installs,
    LONG_TIMEOUT_MS,
  );
  await catchUp(store, clients, [follower]);
  assert.equal(streams(), before.streams, 'the watcher lost its stream');
  console.log(
    `server ${follower} installed a snapshot beyond entry ${missed}, and its watcher kept its stream`,
  );
}

async function post(store: Store, id: number, method: string, request: object): Promise<void> {
  const answer = await fetch(`${store.url(id)}/v3/kv/${method}`, {
    method: 'POST',
    body: JSON.stringify(request),
  });
  assert.ok(answer.ok, await answer.text());
}

async function metric(store: Store, id: number, name: string): Promise<number> {
  const text = await (await fetch(`${store.url(id)}/metrics`)).text();
  return Number(new RegExp(`^surfstore_raft_${name}\\S* (\\d+)`, 'm').exec(text)?.[1]);
}
