import { setImmediate as nextTurn } from 'node:timers/promises';
import { Gauge, Registry, collectDefaultMetrics } from 'prom-client';
import type { BlockUsage } from '../blocks/blockStore.js';
import type { BlockEvents } from '../blocks/clusterBlocks.js';
import type { AlertConditions, Readings } from '../../protocol/sample.js';
import type { StatusSource } from '../replica/statusSource.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { pushAll } from '../../util/arrays.js';
import type { Eviction } from '../../wire/grpc/server.js';
import type { BudgetUsage } from '../../util/budget.js';
import { budgetMetrics } from './budgetMetrics.js';
import { CallMetrics, NodeMetrics } from './callMetrics.js';
import { concernMetrics } from './alertMetrics.js';
import { resourceMetrics, type ResourceUse } from './resourceMetrics.js';
import { stateGauges } from './stateGauges.js';
import { readingsOf, statusGauges } from './statusGauges.js';
import { type CheapCounter, CheapCounters, type Now, onceForEach } from './tallies.js';

/** Bounds the series of `surfstore_token_requests_total`. The first names to be used get one each. */
const TOKEN_NAMES_MAX = 200;

/** How long a scrape runs before yielding to the event loop. */
const TURN_MS_MAX = 1;
const LAG_RESOLUTION_MS = 10;

let processMetrics: Registry | undefined;

/** The timers and observers of these metrics cannot be stopped, so the servers of a process share them. */
function addProcessMetrics(registry: Registry): void {
  if (processMetrics === undefined) {
    processMetrics = new Registry();
    collectDefaultMetrics({ register: processMetrics, eventLoopMonitoringPrecision: LAG_RESOLUTION_MS });
  }
  for (const { name } of processMetrics.getMetricsAsArray()) {
    const metric = processMetrics.getSingleMetric(name);
    if (metric !== undefined) registry.registerMetric(metric);
  }
}

/** The Prometheus metrics of one server. Servers in the same process have separate registries. */
export class ServerMetrics {
  readonly node: NodeMetrics;
  readonly calls: CallMetrics;
  readonly blocks: BlockMetrics;
  private readonly registry = new Registry();
  private readonly updates: (() => void)[] = [];
  private scrape: Promise<string> | undefined;

  /** @param now for tests */
  constructor(now: Now = performance.now.bind(performance)) {
    this.node = new NodeMetrics(this.registry, now);
    this.calls = new CallMetrics(this.registry, now);
    this.blocks = new BlockMetrics(this.registry);
    addProcessMetrics(this.registry);
  }

  get contentType(): string {
    return this.registry.contentType;
  }

  /** Adds gauges for this status and these resources. To be called once. */
  watch(status: StatusSource, resources: () => ResourceUse = () => ({})): void {
    const updateStatus = statusGauges(this.registry, status);
    const updateResources = resourceMetrics(this.registry);
    this.updates.push(updateStatus, () => updateResources(resources()));
  }

  /** Adds the metrics for the alert conditions. To be called once. */
  watchAlertConditions(concerns: () => AlertConditions, elections: { readonly leadersLost: number }): void {
    this.updates.push(concernMetrics(this.registry, concerns, elections));
  }

  /** Adds the metrics of the budgets. To be called once. */
  watchBudgets(budgets: ReadonlyMap<string, BudgetUsage>): void {
    this.updates.push(budgetMetrics(this.registry, budgets));
  }

  /** Adds the gauges for revisions, expiry, leases and history. To be called once. */
  watchRevisions(state: ServiceState): void {
    pushAll(this.updates, stateGauges(this.registry, state));
  }

  /** Adds a counter that shows which tokens are still in use. To be called once. @returns the function that counts */
  requestsByToken(): (name: string) => void {
    const requests = new CheapCounters(
      {
        name: 'surfstore_token_requests_total',
        help: 'Requests by the name of their token: * without one, (wrong) for one that is not valid, (other) beyond 200 names',
        labelNames: ['name'],
      },
      this.registry,
    );
    const names = new Set(['*', '(wrong)']);
    const counterOf = onceForEach((name: string) => requests.labels(name));
    return (name) => {
      if (names.size < TOKEN_NAMES_MAX) names.add(name);
      counterOf(names.has(name) ? name : '(other)').inc();
    };
  }

  /** Adds a counter for the etcd API. To be called once. @returns the function that counts */
  evictedCalls(): (eviction: Eviction) => void {
    const evicted = new CheapCounters(
      {
        name: 'surfstore_grpc_calls_evicted_total',
        help: 'gRPC calls that were ended to make room: anonymous ones, or those of the busiest connection',
        labelNames: ['kind'],
      },
      this.registry,
    );
    const counters = { anonymous: evicted.labels('anonymous'), busiest: evicted.labels('busiest') };
    return ({ kind, calls }) => counters[kind].inc(calls);
  }

  /** The text of `/metrics`. Concurrent calls share one scrape. */
  text(): Promise<string> {
    this.scrape ??= this.collect().finally(() => (this.scrape = undefined));
    return this.scrape;
  }

  /** The counters that the dashboard shows, read without a full scrape. */
  readings(): Promise<Readings> {
    return readingsOf(this.registry);
  }

  private async collect(): Promise<string> {
    for (const update of this.updates) update();
    const parts: string[] = [];
    let turnEndsAt = performance.now() + TURN_MS_MAX;
    for (const { name } of this.registry.getMetricsAsArray()) {
      if (performance.now() >= turnEndsAt) {
        await nextTurn();
        turnEndsAt = performance.now() + TURN_MS_MAX;
      }
      parts.push(await this.registry.getSingleMetricAsString(name));
    }
    // prom-client writes NaN as "Nan". The event loop lag metrics have that value until their first measurement.
    return `${parts.join('\n\n').replaceAll(/ Nan$/gm, ' NaN')}\n`;
  }
}

/** The block metrics: counters fed by block events, and gauges for this server's store. */
class BlockMetrics implements BlockEvents {
  readonly read: BlockEvents['read'];
  private readonly storedBlocks: CheapCounter;
  private readonly storedBytes: CheapCounter;
  private readonly singleCopies: CheapCounter;
  private readonly repairs: CheapCounter;
  private readonly collectedBlocks: CheapCounter;
  private readonly collectedBytes: CheapCounter;

  constructor(private readonly registry: Registry) {
    const counter = (name: string, help: string): CheapCounter =>
      new CheapCounters({ name: `surfstore_${name}`, help }, registry).labels();
    this.storedBlocks = counter('blocks_stored_total', 'Blocks that clients stored through this server');
    this.storedBytes = counter('block_bytes_stored_total', 'Bytes of blocks stored through this server');
    this.singleCopies = counter(
      'blocks_stored_once_total',
      'Blocks stored through this server of which there was one copy, other servers being down',
    );
    this.repairs = counter(
      'blocks_repaired_total',
      'Missing copies of blocks that this server restored by read repair, on itself or on a peer',
    );
    this.collectedBlocks = counter('blocks_collected_total', 'Blocks that garbage collections removed here');
    this.collectedBytes = counter(
      'block_bytes_collected_total',
      'Bytes that garbage collections removed here',
    );
    const reads = new CheapCounters(
      {
        name: 'surfstore_block_reads_total',
        help: 'Blocks that clients asked this server for, by where it found them',
        labelNames: ['source'],
      },
      registry,
    );
    const sources = { own: reads.labels('own'), peer: reads.labels('peer'), none: reads.labels('none') };
    this.read = (source) => sources[source].inc();
  }

  /** Adds gauges for the store of this server, the epoch, and the clients that wait for a change. To be called once. */
  watch(
    usage: () => Promise<BlockUsage>,
    epoch: () => number,
    waiting: () => number,
    missing: () => number | undefined,
  ): void {
    const { registry } = this;
    const gauge = (
      name: string,
      help: string,
      read: () => number | undefined | Promise<number | undefined>,
    ): void => {
      new Gauge({
        name: `surfstore_${name}`,
        help,
        registers: [registry],
        async collect() {
          this.set((await read()) ?? Number.NaN);
        },
      });
    };
    // An unresponsive object store must not fail the whole scrape.
    const used = (): Promise<Partial<BlockUsage>> => usage().catch(() => ({}));
    gauge('blocks', 'Blocks in the store of this server', async () => (await used()).blocks);
    gauge('block_bytes', 'Bytes of the blocks in the store of this server', async () => (await used()).bytes);
    gauge(
      'blocks_damaged',
      'Corrupt blocks found since the start of this server',
      async () => (await used()).damaged,
    );
    gauge('blocks_missing', 'Blocks assigned to this server that were missing at the last check', missing);
    gauge('blocks_epoch', 'Epoch of the garbage collection in the applied state', epoch);
    gauge('changes_waiting', 'Clients that wait for a change of files or keys', waiting);
  }

  readonly stored = (bytes: number, copies: number): void => {
    this.storedBlocks.inc();
    this.storedBytes.inc(bytes);
    if (copies === 1) this.singleCopies.inc();
  };

  readonly repaired = (): void => this.repairs.inc();

  readonly collected = (blocks: number, bytes: number): void => {
    this.collectedBlocks.inc(blocks);
    this.collectedBytes.inc(bytes);
  };
}
