// Differential testing: etcd 3.4 is the specification, except for the entries of differences.ts.
import { startEtcdCluster } from '../bench/peers/etcd.js';
import { BENCH_KEY } from '../bench/load/conversation.js';
import { Cluster, LONG_TIMEOUT_MS, slowElections } from '../cluster/cluster.js';
import { until } from '../cluster/waiting.js';
import { Prng } from '../kit/prng.js';
import { DIFFERENCES, isAvoided } from './differences.js';
import type { Message } from './messages.js';
import { LONG_TTL, RandomCalls } from './randomCalls.js';
import { GatewayClient, GrpcClient, type RawClient } from './rawClient.js';
import { ServerPair, type Both } from './serverPair.js';
import { WatchPair } from './watchPair.js';

const STEPS_PER_ROUND = 400;
const CONTENTION_SHARE = 0.005;

export async function checkCompare({
  seed,
  calls = 50_000,
}: {
  seed: number;
  calls?: number;
}): Promise<void> {
  const etcd = (await (await startEtcdCluster(1)).roles()).leader.port;
  await new GrpcClient(etcd).call('KV/DeleteRange', { key: BENCH_KEY });
  const cluster = await Cluster.start(3, { flags: ['--etcd', ...slowElections] });
  await cluster.leader(LONG_TIMEOUT_MS);
  const comparison = new Comparison(new Prng(seed));
  const { pair } = comparison;
  const routes = cluster.ports.map((port): Route => ({
    grpc: [new GrpcClient(etcd), new GrpcClient(port)],
    gateway: [new GatewayClient(etcd), new GatewayClient(port)],
  }));
  while (pair.calls < calls) for (const route of routes) await comparison.round(route);
  for (const [outcome, count] of [...pair.outcomes].sort()) console.log(String(count).padStart(8), outcome);
  console.log(`${pair.calls} calls with seed ${seed} had equal answers. Not compared:`);
  for (const { text } of DIFFERENCES) console.log(`- ${text}`);
}

/** The clients of etcd and of one of our servers. */
interface Route {
  readonly grpc: Both<GrpcClient>;
  readonly gateway: Both<RawClient>;
}

class Comparison {
  readonly pair = new ServerPair();
  private readonly requests: RandomCalls;
  private compacted = 0;

  constructor(private readonly random: Prng) {
    this.requests = new RandomCalls(random, this.pair);
  }

  /** A round stays on one of our servers and begins with a write, so that even serializable reads are predictable. */
  async round(route: Route): Promise<void> {
    const { pair, random, requests } = this;
    await this.call(route, 'KV/Put', { key: 'a', prev_kv: true });
    if (this.compacted === 0) await this.compact(route, pair.last);
    const watches = new WatchPair(pair, route.grpc);
    for (let step = 0; step < STEPS_PER_ROUND; step += 1)
      if (random.chance(0.005)) {
        await watches.compare();
        await this.compact(route, requests.revision());
      } else if (random.chance(CONTENTION_SHARE)) await this.contend(route, random.chance(0.5));
      else if (random.chance(0.04)) {
        const request = requests.watch();
        if (!isAvoided(request, this.compacted))
          await watches.create(request, random.chance(0.3) ? route.gateway : undefined);
      } else {
        const [method, request] = requests.call();
        if (!isAvoided(request, this.compacted)) await this.call(route, method, request);
      }
    await watches.compare();
    watches.close();
  }

  private call({ grpc, gateway }: Route, method: string, request: Message): Promise<Message> {
    return this.pair.call(this.random.pick([grpc, gateway]), method, request);
  }

  private async compact(route: Route, revision: number): Promise<void> {
    const { failed } = await this.call(route, 'KV/Compact', { revision, physical: true });
    if (failed === undefined) this.compacted = revision;
  }

  /** One contender holds a lock or leads an election, and a second contender waits and takes over. */
  private async contend(route: Route, isElection: boolean): Promise<void> {
    const { pair, random, requests } = this;
    const clients = random.pick([route.grpc, route.gateway]);
    const call = (method: string, request: Message): Promise<Message> => this.call(route, method, request);
    const acquire = isElection ? 'Election/Campaign' : 'Lock/Lock';
    const name = random.pick(['lock', 'lock/', '\xfe', '']);
    const [holder, waiter] = random.shuffle(['171', '9007199254740995']);
    for (const ID of [holder, waiter]) await call('Lease/LeaseGrant', { ID, TTL: LONG_TTL });
    const { key, leader } = await call(acquire, { name, lease: holder, value: requests.value() });
    // Only with a new value does a repeated call also write its key in etcd.
    if (isElection && random.chance(0.5)) await call(acquire, { name, lease: holder, value: 'repeated' });
    const observers = pair.begin(clients, 'Election/Observe', { name });
    const observe = (): Promise<Message> => pair.next(observers, 'Election/Observe', { name });
    await observe();

    const request = { name, lease: waiter, value: requests.value() };
    const waiting = pair.begin(clients, acquire, request);
    const contenders = { key: `${name}/`, range_end: `${name}0` };
    for (const client of clients)
      await until(
        'the second contender waits',
        async () => (await client.call('KV/Range', contenders))['count'] === '2',
      );
    await call('KV/Range', contenders);
    if (isElection) {
      await call('Election/Proclaim', { leader, value: requests.value() });
      await observe();
    }
    if (waiting.some(({ responses }) => responses.all.length > 0))
      throw new Error(`${acquire} has not waited`);

    if (random.chance(0.3)) await call('Lease/LeaseRevoke', { ID: holder });
    else await call(isElection ? 'Election/Resign' : 'Lock/Unlock', { key, leader });
    await pair.next(waiting, acquire, request);
    await observe();
    for (const observer of observers) observer.cancel();
    for (const ID of [holder, waiter]) await call('Lease/LeaseRevoke', { ID });
  }
}
