import { addressOf } from '../../wire/net/connections.js';
import type { LeaderAddress } from '../../protocol/errors.js';
import { CommitHistory } from '../../health/commitHistory.js';
import { ChartPoints } from './chartPoints.js';
import { KnownServer } from './knownServer.js';
import { mergedElections } from '../../health/electionLog.js';
import type { LogTails } from './logTails.js';
import { NoAnswerError } from '../peers/dashboardCalls.js';
import {
  POINT_MS,
  type ChaosSample,
  type ClusterSample,
  type Hello,
  type Point,
  type ServerSample,
} from '../../protocol/sample.js';
import { isLed, healthOfCluster } from '../../health/healthStatus.js';

/** Each step samples this server and polls at most one peer: two requests per second, whatever the cluster size. */
export const STEP_MS = 500;
/** After a local change, viewers are updated within this time instead of at the next step. */
const POKE_MS = 100;
/** The leader reports on all its followers, so it is polled whenever its last sample is this old. */
const LEADER_AGE_MS = 900;
/** Servers that the leader cannot reach get priority only this often, to leave time for all the others. */
const SUSPECT_MS = 2_000;
/** The window over which the polling rate is measured. */
const ASKS_MS = 10_000;
/** Samples are forgotten when there has been no viewer for this long. */
const STALE_MS = 10_000;

interface CollectorOptions {
  readonly self: number;
  /** The current members. */
  readonly servers: readonly LeaderAddress[];
  /** Samples this server. */
  readonly sampleSelf: (withHistory: boolean) => Promise<ServerSample>;
  /** Samples a peer; rejects with a short reason. */
  readonly ask: (server: number, withHistory: boolean) => Promise<ServerSample>;
  /** Requests for log tails, which take the place of a step's poll. */
  readonly logs: Pick<LogTails, 'next' | 'askNext'>;
  readonly publish: (sample: ClusterSample) => void;
  /** Called when a server's history has changed the past of the charts. */
  readonly publishHistory: (hello: Hello) => void;
  readonly viewers: () => number;
  /** The run of the chaos monkey that was started here. */
  readonly chaos: () => ChaosSample | null;
  /** Receives the error when sampling this server fails. */
  readonly failed: (error: unknown) => void;
  /** A monotonic clock. @default `performance.now` */
  readonly clockMs?: () => number;
}

/**
 * Collects the state of the cluster while the dashboard has a viewer. All viewers of a server share one collector.
 * Peers are polled in turn, at most one per step.
 */
export class Collector {
  private readonly known = new Map<number, KnownServer>();
  private readonly commits = new CommitHistory();
  private readonly asked: number[] = [];
  private readonly asking = new Set<number>();
  /** Servers to poll before all others. */
  private readonly urgent = new Set<number>();
  private readonly clockMs: () => number;
  private readonly points = new ChartPoints();
  /** The servers that have been sampled, and so have sent their history, since polling started. */
  private readonly sampled = new Set<number>();
  /** The leader, according to this server. */
  private leaderSeen: number | null = null;
  private suspectedAt = -Infinity;
  private leaderlessSince: number | null = null;
  private timer: NodeJS.Timeout | undefined;
  private poking: NodeJS.Timeout | undefined;
  private stoppedAt = -Infinity;

  constructor(private readonly options: CollectorOptions) {
    this.clockMs = options.clockMs ?? performance.now.bind(performance);
  }

  get isRunning(): boolean {
    return this.timer !== undefined;
  }

  /** Starts polling, if it is not running. */
  start(): void {
    if (this.timer !== undefined) return;
    if (this.clockMs() - this.stoppedAt > STALE_MS) this.forget();
    this.sampled.clear();
    this.timer = setInterval(this.step, STEP_MS).unref();
    this.step();
  }

  /** Stops polling; called when the last viewer has left. */
  stop(): void {
    if (this.timer === undefined) return;
    clearInterval(this.timer);
    clearTimeout(this.poking);
    this.timer = undefined;
    this.poking = undefined;
    this.stoppedAt = this.clockMs();
  }

  /** The history that the charts of a new viewer begin with. */
  hello(): Hello {
    return { points: this.points.all };
  }

  /** Publishes a new sample soon, because this server's state has changed. */
  poke(): void {
    if (this.timer === undefined || this.poking !== undefined) return;
    this.poking = setTimeout(() => {
      this.poking = undefined;
      this.lookAtSelf().then(() => this.publish(null), this.options.failed);
    }, POKE_MS).unref();
  }

  /** Polls these servers before all others, because a fault action has changed them. */
  hurry(servers: readonly number[]): void {
    for (const server of servers) if (server !== this.options.self) this.urgent.add(server);
    this.poke();
  }

  /** Samples this server and polls one peer. */
  private readonly step = (): void => {
    const { logs } = this.options;
    this.followMembers();
    const next = logs.next === undefined ? this.nextToAsk() : undefined;
    if (next !== undefined) void this.ask(next);
    else if (logs.next !== undefined) {
      this.asked.push(this.clockMs());
      void logs.askNext();
    }
    this.lookAtSelf().then(() => {
      if (this.timer !== undefined) this.publish(this.newPoint());
    }, this.options.failed);
  };

  private followMembers(): void {
    const ids = this.options.servers.map(({ id }) => id);
    for (const id of ids) if (!this.known.has(id)) this.known.set(id, new KnownServer(id, this.commits));
    for (const id of this.known.keys()) {
      if (ids.includes(id)) continue;
      this.known.delete(id);
      this.sampled.delete(id);
    }
  }

  private async lookAtSelf(): Promise<void> {
    const { self, sampleSelf } = this.options;
    const sample = await sampleSelf(!this.sampled.has(self));
    this.answered(self, sample);
    // Poll a new leader first, because its sample has the most information.
    if (sample.leader !== null && sample.leader !== this.leaderSeen && sample.leader !== self)
      this.urgent.add(sample.leader);
    this.leaderSeen = sample.leader;
  }

  private async ask(server: number): Promise<void> {
    const known = this.known.get(server);
    this.urgent.delete(server);
    this.asking.add(server);
    this.asked.push(this.clockMs());
    try {
      this.answered(server, await this.options.ask(server, !this.sampled.has(server)));
    } catch (error) {
      const isSilent = error instanceof NoAnswerError && error.isSilent;
      known?.failed(error instanceof Error ? error.message : String(error), isSilent, this.clockMs());
    }
    this.asking.delete(server);
  }

  private answered(server: number, sample: ServerSample): void {
    this.known.get(server)?.answered(sample, this.clockMs());
    this.sampled.add(server);
    if (sample.history === undefined) return;
    this.points.addHistory(server, sample.history, Date.now());
    this.options.publishHistory(this.hello());
  }

  /**
   * The polling order: urgent servers, servers never polled, a leader with a stale sample, a server that the leader
   * cannot reach, and then the least recently polled server.
   */
  private nextToAsk(): number | undefined {
    const now = this.clockMs();
    const others = [...this.known.values()].filter(
      ({ id }) => id !== this.options.self && !this.asking.has(id),
    );
    const unknown = others.filter(({ triedAt }) => triedAt === null);
    const urgent = others.find(({ id }) => this.urgent.has(id));
    const leader = others.find(
      ({ isLeading, triedAt }) => isLeading && triedAt !== null && now - triedAt >= LEADER_AGE_MS,
    );
    const known = [...this.known.values()];
    const suspect = others.find(
      ({ id, isGone, triedAt }) =>
        now - this.suspectedAt >= SUSPECT_MS &&
        !isGone &&
        now - (triedAt ?? 0) >= LEADER_AGE_MS &&
        known.some((other) => other.hasLost(id)),
    );
    const [oldest] = others.sort((a, b) => (a.triedAt ?? -Infinity) - (b.triedAt ?? -Infinity));
    const next = urgent ?? unknown[0] ?? leader ?? suspect ?? oldest;
    if (next !== undefined && next === suspect) this.suspectedAt = now;
    return next?.id;
  }

  private publish(point: Point | null): void {
    const { self, servers, publish, viewers, chaos } = this.options;
    const now = this.clockMs();
    this.followMembers();
    const known = [...this.known.values()];
    const leader = known.find(({ isLeading }) => isLeading);
    const views = servers.flatMap(
      ({ id, host, port }) => this.known.get(id)?.view(addressOf({ host, port }), leader, now) ?? [],
    );
    if (isLed(views)) this.leaderlessSince = null;
    else this.leaderlessSince ??= now;
    const leaderlessMs = this.leaderlessSince === null ? null : now - this.leaderlessSince;
    const elections = mergedElections(known);
    publish({
      atMs: Date.now(),
      self,
      servers: views,
      verdict: healthOfCluster({ servers: views, elections, leaderlessMs }),
      elections,
      latency: leader?.latency ?? null,
      asksPerSecond: this.asksPerSecond(now),
      viewers: viewers(),
      chaos: chaos(),
      point,
    });
  }

  private newPoint(): Point | null {
    const atMs = Date.now();
    // Allow for timer jitter.
    if (atMs - this.points.lastLiveAtMs < POINT_MS - STEP_MS / 4) return null;
    // Without the leader's sample, the point would show no writes. The leader's history will cover this time.
    if (this.leaderSeen !== null && this.known.get(this.leaderSeen)?.triedAt === null) return null;
    return this.points.addLive(atMs, this.known);
  }

  private asksPerSecond(now: number): number {
    while ((this.asked[0] ?? now) < now - ASKS_MS) this.asked.shift();
    const [first = now] = this.asked;
    return (1000 * this.asked.length) / (now - first + STEP_MS);
  }

  private forget(): void {
    for (const known of this.known.values()) known.forget();
    this.commits.clear();
    this.asked.length = 0;
    this.leaderlessSince = null;
  }
}
