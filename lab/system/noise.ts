import { setTimeout as sleep } from 'node:timers/promises';
import { majorityOf } from '../../src/raft/config.js';
import type { Prng } from '../kit/prng.js';
import { Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import type { ProxyMesh } from '../cluster/proxyMesh.js';
import { NoiseProxy } from '../robustness/peerProxy.js';
import { RoleLog, roleLogFlags } from '../cluster/roleLog.js';
import { Starvation } from '../cluster/starvation.js';
import { SteadyWrites } from '../cluster/steadyWrites.js';
import { heavyKinds, lightKinds, NoiseMaker, noiseKinds, type NoiseKind } from '../robustness/faults/noiseKinds.js';

/** Noise within this time before an election may have led to it: the longest election timeout, and two elections. */
const BEFORE_MS = 2_500;
const POLL_MS = 250;

interface NoiseOptions {
  readonly servers: number;
  readonly prng: Prng;
  /** How long random faults are injected; undefined: each kind once. */
  readonly forMs?: number;
  /** Whether refusals may hit all followers at once, which is evidence enough for an election. */
  readonly refusalAtAll?: boolean;
  readonly flags?: readonly string[];
  readonly main?: string | undefined;
  readonly say?: (line: string) => void;
}

/** An election while the leader was alive. */
interface FalseElection {
  readonly at: number;
  readonly term: number;
  readonly candidate: number;
  /** All followers had evidence that their leader was down, so the design allows this election. */
  readonly isAllowed: boolean;
  /** The noise before it, the last first. */
  readonly noise: readonly string[];
  readonly roles: readonly string[];
  /** The leader's messages to its followers, as the proxies saw them. */
  readonly heard: readonly string[];
  readonly starvation: string;
}

interface NoiseResult {
  readonly noise: Readonly<Record<string, number>>;
  readonly misses: number;
  /** How often a follower probed its leader over a new connection. */
  readonly questions: number;
  /** How often a follower asked for pre-votes. */
  readonly preCampaigns: number;
  readonly elections: readonly FalseElection[];
  readonly terms: readonly [number, number];
  readonly leaders: readonly [number, number];
  readonly acknowledged: number;
  readonly unknown: number;
  readonly whyUnknown: readonly string[];
  readonly longestGapMs: number;
  /** The longest time for which the proxies stalled for lack of a core. */
  readonly longestStallMs: number;
  /** Violations beside false elections. */
  readonly violation: string | null;
}

/** Injects network faults around a leader that stays alive, and records their effects. */
export class NoiseRun {
  private readonly roles: RoleLog;
  private readonly starvation: Starvation;
  private readonly noise: NoiseMaker;
  private readonly elections: FalseElection[] = [];
  private readonly beganAt = Date.now();
  private readonly firstTerm: number;
  private term: number;
  private leader: number;
  private isEnding = false;

  private constructor(
    private readonly cluster: Cluster,
    private readonly proxies: ProxyMesh<NoiseProxy>,
    private readonly writes: SteadyWrites,
    private readonly firstLeader: number,
    private readonly options: NoiseOptions,
  ) {
    this.roles = new RoleLog(cluster);
    this.starvation = new Starvation(cluster);
    this.leader = firstLeader;
    this.term = this.roles.highestTerm;
    this.firstTerm = this.term;
    this.noise = new NoiseMaker(cluster, proxies, () => this.leader);
  }

  static async run(options: NoiseOptions): Promise<NoiseResult> {
    const { servers, main, flags = [], prng } = options;
    let proxies: ProxyMesh<NoiseProxy> | undefined;
    const cluster = await Cluster.prepare(servers, [...roleLogFlags, ...flags], {
      main,
      durable: true,
      startMs: LONG_TIMEOUT_MS,
      routes: async (ports) => {
        proxies = await NoiseProxy.startMesh(ports);
        return proxies.route;
      },
    });
    if (proxies === undefined) throw new Error('the cluster has no proxies');
    await Promise.all(cluster.ids.map((id) => cluster.startServer(id)));
    await cluster.heal(LONG_TIMEOUT_MS);
    const writes = await SteadyWrites.start(cluster, prng.fork(0), { clients: 3, pauseMsMax: 60 });
    // The cluster is quiet only after each server has written what its peers know about its data directory.
    const leader = await cluster.heal(LONG_TIMEOUT_MS);
    const run = new NoiseRun(cluster, proxies, writes, leader, options);
    return run.runToEnd();
  }

  private async runToEnd(): Promise<NoiseResult> {
    const watching = this.watch();
    let violation: string | null = null;
    try {
      await (this.options.forMs === undefined ? this.eachKindOnce() : this.injectFor(this.options.forMs));
      await this.writes.progress(10);
      await this.cluster.heal(LONG_TIMEOUT_MS);
      this.recordElections();
      await this.writes.verify();
    } catch (error) {
      violation = error instanceof Error ? error.message : String(error);
    }
    this.isEnding = true;
    await watching;
    this.recordElections();
    this.writes.close();
    const changes = this.roles.since(this.beganAt);
    return {
      noise: this.noise.counts,
      misses: this.noise.misses,
      questions: this.proxies.all.reduce((sum, { probes }) => sum + probes, 0),
      preCampaigns: changes.filter(({ role }) => role === 'preCandidate').length,
      elections: this.elections,
      terms: [this.firstTerm, this.roles.highestTerm],
      leaders: [this.firstLeader, this.leader],
      acknowledged: this.writes.acknowledged,
      unknown: this.writes.unknown,
      whyUnknown: [...this.writes.whyUnknown],
      longestGapMs: Math.round(this.writes.takeLongestGapMs()),
      longestStallMs: Math.round(this.starvation.longestMs),
      violation,
    };
  }

  private async eachKindOnce(): Promise<void> {
    const prng = this.options.prng.fork(1);
    const kinds = noiseKinds.filter((kind) => kind !== 'refusal at all');
    for (const kind of prng.shuffle(kinds)) {
      await this.noise.make(kind, prng);
      await this.writes.progress(1);
    }
  }

  private async injectFor(ms: number): Promise<void> {
    const { prng, servers, refusalAtAll = false } = this.options;
    const endsAt = performance.now() + ms;
    const heavy: readonly NoiseKind[] = refusalAtAll ? [...heavyKinds, 'refusal at all'] : heavyKinds;
    const minority = servers - majorityOf(servers);
    // All lanes end when one fails: a lane that kept making noise would start servers that are never stopped.
    let failure: Error | undefined;
    const isOver = (): boolean => failure !== undefined || performance.now() >= endsAt;
    const lanes = Array.from({ length: minority }, (_, lane) =>
      this.lane(heavy, [300, 2_000], prng.fork(10 + lane), isOver),
    );
    lanes.push(
      this.lane(lightKinds, [50, 800], prng.fork(20), isOver),
      this.pauseWritesPeriodically(prng.fork(30), isOver),
    );
    await Promise.all(
      lanes.map((lane) =>
        lane.catch(
          (error: unknown) => (failure ??= error instanceof Error ? error : new Error(String(error))),
        ),
      ),
    );
    if (failure !== undefined) throw failure;
  }

  private async lane(
    kinds: readonly NoiseKind[],
    [leastMs, mostMs]: readonly [number, number],
    prng: Prng,
    isOver: () => boolean,
  ): Promise<void> {
    while (!isOver()) {
      await sleep(prng.between(leastMs, mostMs));
      await this.noise.make(prng.pick(kinds), prng);
      this.writes.check();
    }
  }

  /** Writes renew what followers know of their leader every few milliseconds: without them it depends on heartbeats. */
  private async pauseWritesPeriodically(prng: Prng, isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await sleep(prng.between(3_000, 15_000));
      this.writes.pause();
      await sleep(prng.between(1_000, 6_000));
      this.writes.resume();
    }
  }

  private async watch(): Promise<void> {
    while (!this.isEnding) {
      await sleep(POLL_MS);
      this.recordElections();
    }
  }

  /** Records each new term immediately, while the events that preceded it are still available. */
  private recordElections(): void {
    for (const { at, role, term, server } of this.roles.since(this.beganAt).toSorted((a, b) => a.at - b.at)) {
      if (role === 'leader' && term >= this.term) this.leader = server;
      if (role !== 'candidate' || term <= this.term) continue;
      this.term = term;
      const before = this.noise.records.filter((record) => record.at <= at && record.at > at - BEFORE_MS);
      const election = {
        at,
        term,
        candidate: server,
        isAllowed: before.some(({ kind }) => kind === 'refusal at all'),
        noise: before
          .toReversed()
          .map(({ at: madeAt, kind, text }) => `${at - madeAt} ms before: ${kind}, ${text}`),
        roles: this.rolesBefore(at),
        heard: this.heardBefore(at),
        starvation: this.starvation.before(at, BEFORE_MS),
      };
      this.elections.push(election);
      const { say = () => undefined } = this.options;
      say(
        `${new Date(at).toISOString()} server ${server} began term ${term}${election.isAllowed ? ', which is allowed' : ''}`,
      );
      for (const line of [...election.noise, ...election.roles, ...election.heard, election.starvation])
        say(`    ${line}`);
    }
  }

  /** Distinguishes a leader that sent nothing from followers that had no CPU time to read its messages. */
  private heardBefore(at: number): string[] {
    const { leader, proxies } = this;
    return this.cluster.others(leader).map((id) => {
      const sent = proxies
        .between(leader, id)
        .recentRequests.filter((request) => request.at <= at && request.at > at - BEFORE_MS);
      const times = sent
        .toReversed()
        .map((request) => `${at - request.at}${request.isTruncated ? ' (truncated)' : ''}`);
      return `messages of ${leader} came to ${id} ${times.join(', ')} ms before`;
    });
  }

  /** The servers that asked for pre-votes are those that missed the leader. */
  private rolesBefore(at: number): string[] {
    return this.roles
      .since(at - BEFORE_MS)
      .filter((change) => change.at <= at)
      .toSorted((a, b) => b.at - a.at)
      .map(
        (change) =>
          `${at - change.at} ms before: server ${change.server} ${change.role} in term ${change.term}`,
      );
  }
}

/** The report of a run, one fact a line. */
export function noiseTable(servers: number, result: NoiseResult): string[] {
  const { terms, leaders, noise } = result;
  const rows: [string, string | number][] = [
    ['servers', servers],
    ...Object.entries(noise),
    ['noise without a target', result.misses],
    ['probes of the leader', result.questions],
    ['pre-vote campaigns', result.preCampaigns],
    ['elections', `${result.elections.length}, ${falseElections(result).length} of them false`],
    ['term', `${terms[0]} at first, ${terms[1]} at last`],
    ['leader', `${leaders[0]} at first, ${leaders[1]} at last`],
    ['updates', `${result.acknowledged} acknowledged, ${result.unknown} unknown`],
    ['longest gap in writes', `${result.longestGapMs} ms`],
    ['longest proxy stall', `${result.longestStallMs} ms`],
    ['result', result.violation ?? 'nothing acknowledged is lost'],
  ];
  return rows.map(([name, value]) => `${name.padEnd(26)}${value}`);
}

/** Elections that the noise must not have led to. */
export function falseElections({ elections }: NoiseResult): FalseElection[] {
  return elections.filter(({ isAllowed }) => !isAllowed);
}
