import type { Entry, NodeId } from '../../src/raft/types.js';
import type { Configurations } from './configurations.js';
import { SafetyViolation } from './safety.js';
import type { SimNetwork } from './simNetwork.js';
import type { SimServer } from './simServer.js';
import type { VirtualTime } from './simHost.js';
import { isQuorum, type Voters } from './voters.js';

/**
 * A quality of links and disks, and the deadlines that apply to a majority which has that quality without interruption.
 */
interface Grade {
  readonly name: string;
  /** The longest time that a message takes in one direction. */
  readonly latencyMaxMs: number;
  /** Share of messages that are lost, or late by more than that. */
  readonly lossMax: number;
  /** The longest time that a write takes to become durable. */
  readonly syncMaxMs: number;
  /** The longest time without a leader that a majority can hear and answer. */
  readonly leaderWithinMs: number;
  /** The longest time without a commit. */
  readonly commitWithinMs: number;
}

/** The best grade comes first. */
const grades: readonly Grade[] = [
  {
    name: 'good',
    latencyMaxMs: 25,
    lossMax: 0,
    syncMaxMs: 150,
    leaderWithinMs: 5_000,
    commitWithinMs: 10_000,
  },
  {
    name: 'good with slow disks',
    latencyMaxMs: 25,
    lossMax: 0,
    syncMaxMs: 1_000,
    leaderWithinMs: 5_000,
    commitWithinMs: 15_000,
  },
  {
    name: 'fair',
    latencyMaxMs: 120,
    lossMax: 0.05,
    syncMaxMs: 1_000,
    leaderWithinMs: 20_000,
    commitWithinMs: 30_000,
  },
];

const CHECK_EVERY_MS = 100;
/** The interval between probe writes while no client writes. */
const PROBE_EVERY_MS = 2_000;
const NEVER = Number.POSITIVE_INFINITY;

/** How much was checked, for the summary. */
export interface LivenessCounts {
  /** The time during which a majority had been connected long enough for a deadline to apply. */
  connectedMs: number;
  /** Probe writes, which are sent while no client writes. */
  probes: number;
}

/** The cluster that is checked. */
interface CheckedCluster {
  readonly servers: readonly SimServer[];
  /** These and the old processes of servers that were started elsewhere. */
  readonly places: readonly SimServer[];
  readonly network: SimNetwork;
  readonly configurations: Configurations;
  readonly safety: { readonly committedEntries: readonly Entry[] };
}

/**
 * Checks liveness while faults are active. Suppose that a majority of servers has been up (not crashed, killed or
 * paused) and connected in both directions, within the delay bounds of a grade and without interruption for that
 * grade's duration. Then within that time some server must have been a leader that is up and connected to a majority,
 * whether this majority or another one. Within the grade's longer duration, a command must have been committed. Stale
 * leaders elsewhere are not checked.
 *
 * A majority consists of the directories in the voter slots. During a membership change, it must be a majority of both
 * configurations.
 */
export class Liveness {
  /**
   * Since when each pair of servers has been connected, indexed by grade and by `a * count + b`. The pair of a server
   * with itself holds since when that server has been up.
   */
  private readonly since: number[][];
  /** The pairs within each smallest majority. */
  private majorities: readonly (readonly number[])[] = [];
  /** The voter slots from which those majorities were formed, and since when. */
  private slots = { key: '', sinceMs: 0 };
  private readonly connectedSince: number[];
  private ledMs = 0;
  private committedMs = 0;
  private committed = 0;
  private probedMs = Number.NEGATIVE_INFINITY;
  private isChecking = false;
  private awaitsMembers = false;
  private configurationsKey = '';
  readonly counts: LivenessCounts = { connectedMs: 0, probes: 0 };

  /**
   * @param probe proposes a new entry at this server
   * @param extraMs added to the commit deadline if values take long to transfer
   */
  constructor(
    private readonly cluster: CheckedCluster,
    private readonly time: VirtualTime,
    private readonly probe: ((server: SimServer) => void) | null,
    private readonly extraMs: number,
  ) {
    const count = cluster.servers.length;
    this.since = grades.map(() => Array.from({ length: count * count }, () => NEVER));
    this.connectedSince = grades.map(() => NEVER);
  }

  /** Starts checking. */
  start(): void {
    this.ledMs = this.committedMs = this.time.nowMs;
    this.isChecking = true;
    this.changed();
    this.scheduleCheck();
  }

  stop(): void {
    this.isChecking = false;
  }

  /** A link, a disk or a server has changed. */
  changed(): void {
    if (!this.isChecking) return;
    const { servers, configurations } = this.cluster;
    const { current } = configurations;
    this.awaitsMembers = servers.some(({ isLost, isNewcomer }) => isLost || isNewcomer);
    this.configurationsKey = keyOf(current);
    this.formMajorities(current);
    const isConfigured = current.some(({ index }) => index > 0);
    const counting = servers.filter(
      (server) => server.isMember && !(isConfigured && configurations.isDisplaced(server)),
    );
    grades.forEach((grade, g) => {
      const since = this.since[g] ?? [];
      for (const a of servers) {
        for (const b of servers.slice(a.id)) {
          const pair = a.id * servers.length + b.id;
          if (!this.isPair(a, b, grade) || (a === b && !counting.includes(a))) since[pair] = NEVER;
          else if (since[pair] === NEVER) since[pair] = this.time.nowMs;
        }
      }
      this.connectedSince[g] = this.majorities.reduce(
        (best, pairs) =>
          Math.min(
            best,
            pairs.reduce((latest, pair) => Math.max(latest, since[pair] ?? NEVER), this.slots.sinceMs),
          ),
        NEVER,
      );
    });
  }

  private formMajorities(current: readonly Voters[]): void {
    const key = [...new Set(current.map(({ slots }) => [...slots.keys()].join()))].sort().join(' ');
    if (key === this.slots.key) return;
    const count = this.cluster.servers.length;
    this.slots = { key, sinceMs: this.time.nowMs };
    this.majorities = smallestMajorities(current, count).map((members) => pairsWithin(members, count));
  }

  private scheduleCheck(): void {
    this.time.after(CHECK_EVERY_MS, () => {
      if (!this.isChecking) return;
      this.check();
      this.scheduleCheck();
    });
  }

  private check(): void {
    const { nowMs } = this.time;
    // No event reports that a server has caught up, or that the configuration has changed, so poll for both.
    if (this.awaitsMembers || keyOf(this.cluster.configurations.current) !== this.configurationsKey)
      this.changed();
    const leader = this.servingLeader();
    if (leader !== undefined) this.ledMs = nowMs;
    if (this.hasCommitted()) this.committedMs = nowMs;
    if (grades.some(({ leaderWithinMs }, g) => nowMs - (this.connectedSince[g] ?? NEVER) > leaderWithinMs))
      this.counts.connectedMs += CHECK_EVERY_MS;
    grades.forEach((grade, g) => {
      const since = this.connectedSince[g] ?? NEVER;
      this.require(nowMs - Math.max(since, this.ledMs) <= grade.leaderWithinMs, LEADS, grade, since);
      if (this.probe === null) return;
      const commitWithinMs = grade.commitWithinMs + this.extraMs;
      this.require(nowMs - Math.max(since, this.committedMs) <= commitWithinMs, COMMITS, grade, since);
    });
    if (leader === undefined || nowMs - Math.max(this.committedMs, this.probedMs) < PROBE_EVERY_MS) return;
    this.probedMs = nowMs;
    this.counts.probes += 1;
    this.probe?.(leader);
  }

  /** Whether a command was committed since this was last asked; the no-op of a new leader does not count. */
  private hasCommitted(): boolean {
    const { committedEntries } = this.cluster.safety;
    const fresh = committedEntries.slice(this.committed);
    this.committed = committedEntries.length;
    return fresh.some(({ kind }) => kind === 'command');
  }

  /** Among the leaders that are up and reach a majority in both directions, the one with the highest term. */
  private servingLeader(): SimServer | undefined {
    const { servers, places, network, configurations } = this.cluster;
    const areConnected = (a: NodeId, b: NodeId): boolean =>
      !network.isCut(a, b) && !network.isCutForAnswers(b, a) && network.oldPlaceOf(b, a) === undefined;
    let best: { readonly server: SimServer; readonly term: number } | undefined;
    for (const server of places) {
      if (!server.isAlive || server.process?.node.isLeader !== true) continue;
      const isReached = (id: NodeId): boolean =>
        id === server.id || (servers[id]?.isAlive === true && areConnected(server.place, id));
      if (!isQuorum(configurations.of(server.log), isReached)) continue;
      const { term } = server.process.node.status.core;
      if (best === undefined || term > best.term) best = { server, term };
    }
    return best?.server;
  }

  private isPair(a: SimServer, b: SimServer, grade: Grade): boolean {
    if (a === b) return a.disk.syncMaxMs <= grade.syncMaxMs;
    return this.isLink(a.id, b.id, grade) && this.isLink(b.id, a.id, grade);
  }

  private isLink(from: NodeId, to: NodeId, { latencyMaxMs, lossMax }: Grade): boolean {
    const { network } = this.cluster;
    const { present } = network;
    return (
      !network.isCut(from, to) &&
      network.oldPlaceOf(to, from) === undefined &&
      present.latencyMaxMs + network.extraMs(from, to) <= latencyMaxMs &&
      present.loss + present.tail <= lossMax
    );
  }

  private require(holds: boolean, rule: string, { name }: Grade, since: number): void {
    if (holds) return;
    const last = `last leader seen at ${this.ledMs.toFixed(0)} ms, last commit at ${this.committedMs.toFixed(0)} ms`;
    throw new SafetyViolation(
      rule,
      `a majority has been connected at grade "${name}" since ${since.toFixed(0)} ms; ${last}; now ${this.time.nowMs.toFixed(0)} ms`,
    );
  }
}

const LEADS = 'a connected majority has a leader';
const COMMITS = 'a connected majority commits';

/** A set of servers that is a majority contains one of these, and is connected only when that one is. */
function smallestMajorities(configurations: readonly Voters[], count: number): NodeId[][] {
  const sets: NodeId[][] = [];
  const extend = (members: readonly NodeId[], next: NodeId): void => {
    if (configurations.every((voters) => isQuorum(voters, (id) => members.includes(id)))) {
      sets.push([...members]);
      return;
    }
    for (let id = next; id < count; id += 1) extend([...members, id], id + 1);
  };
  extend([], 0);
  return sets;
}

function keyOf(configurations: readonly Voters[]): string {
  return configurations.map(({ index }) => index).join();
}

function pairsWithin(members: readonly NodeId[], count: number): number[] {
  return members.flatMap((a, position) => members.slice(position).map((b) => a * count + b));
}
