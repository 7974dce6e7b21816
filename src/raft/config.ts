import type { Entry, NodeId } from './types.js';

/** The log of a new leader. */
export interface OpenedLog {
  readonly isEmpty: boolean;
  /** Whether it holds nothing but the configuration of a bootstrap. */
  readonly isBootstrap: boolean;
  /** The command of its last entry, if it has one. */
  readonly lastCommand?: string | undefined;
}

/** Everything that shapes a core's behaviour. Times are counted in ticks of the driver's clock. */
export interface RaftConfig {
  readonly id: NodeId;
  /** The servers of the cluster file, this one included. They are the members until the log holds a configuration. */
  readonly servers: readonly NodeId[];
  /**
   * The peer-list hash. Peers that were started with a different list are rejected, unless they have this cluster's id.
   * If empty, lists are not compared.
   */
  readonly roster: string;
  /** A digest of the user-assigned cluster name, if there is one. It must match regardless of cluster ids. */
  readonly nameHash?: string;
  /** The feature level of this binary, which is sent with every message. Raft itself does not use it. */
  readonly level?: number;
  /** The commands that must precede all proposals of a new leader's term. If there are any, they replace the no-op. */
  readonly openingCommands?: (log: OpenedLog) => readonly string[];
  /**
   * Whether the servers lose their logs and votes with their processes, and follow the rules of inMemory/history.ts.
   *
   * @default false
   */
  readonly isForgetful?: boolean;
  /** The first revision that the command of a log's first entry sets. It is the id of that leadership. */
  readonly originIn?: (command: string) => number | undefined;
  /** Whether the storage outlives the process, so that the server has an identity which can be lost. */
  readonly hasDirectory: boolean;
  /**
   * With a new data directory, wait to join an existing cluster instead of bootstrapping one.
   *
   * @default false
   */
  readonly joins?: boolean;
  /** A leader contacts each follower at least this often. */
  readonly heartbeatTicks: number;
  /**
   * Leader stickiness: a server refuses votes for this long after hearing from a leader (section 6). Must be below the
   * minimum election timeout.
   */
  readonly stickyTicks: number;
  /** The minimum election timeout. A leader that has not heard from a majority for this long clears `hasQuorum`. */
  readonly electionMinTicks: number;
  /** The maximum election timeout. With check-quorum, a leader steps down after this long without a majority. */
  readonly electionMaxTicks: number;
  /**
   * The time for which a live peer may currently be paused. A follower waits this much longer for a silent leader, and
   * so does a leader with check-quorum for a majority. Elections themselves keep their timeouts.
   *
   * @param unapplied the entries that this server has not applied yet, and that the leader may be applying now
   * @default 0
   */
  readonly peerPauseTicks?: (unapplied: readonly Entry[]) => number;
  /** The length of an election slot: when a leader is lost, its followers campaign this many ticks apart. */
  readonly turnTicks: number;
  /**
   * The server neither votes nor campaigns for this long after starting, because it may have forgotten a vote. 0 if its
   * storage is durable.
   */
  readonly voteDelayTicks: number;
  /**
   * Whether a leader steps down when it loses its quorum. Off by default, because the assignment requires a leader
   * without a majority to keep its clients waiting.
   */
  readonly checkQuorum: boolean;
  /**
   * Run elections exactly as in figure 2: no pre-vote, no leader stickiness, no shortened timeout when a leader is
   * lost, and no distinction between leaders with and without a quorum. Used by the lessons.
   *
   * @default false
   */
  readonly paperElections?: boolean;
  /** An append is presumed lost when the driver has reported neither a response nor a failure after this long. */
  readonly inFlightTicksMax: number;
  /** A follower that is receiving a snapshot and is silent for this long no longer holds back compaction of the log. */
  readonly silentTicksMax: number;
  readonly appendEntriesMax: number;
  readonly appendBytesMax: number;
  /**
   * How many appends may be in flight to a follower, from 1 to {@link APPEND_WINDOW_MAX}. See `Progress.hasRoomIn`.
   *
   * @default 1
   */
  readonly appendWindow?: (peer: NodeId) => number;
  /** Whether clients wait for changes at a follower, whose appends and commit notices are then never delayed. */
  readonly isWatched?: (peer: NodeId) => boolean;
  /**
   * The longest tail of the log, in entries and in bytes, that is kept for followers which lag slightly behind a
   * snapshot.
   */
  readonly tailEntriesMax: number;
  readonly tailBytesMax: number;
  /**
   * Beyond this size, the oldest committed entries are released from memory. The storage must be able to read them back.
   *
   * @default Infinity
   */
  readonly heldBytesMax?: number;
  /** Proposals beyond this size of uncommitted log are refused as overload. */
  readonly uncommittedBytesMax: number;
}

/** Defaults for a tick of 10 ms: heartbeat 250 ms, elections after 600 to 1200 ms. */
export const defaultRaftConfig = {
  roster: '',
  hasDirectory: false,
  heartbeatTicks: 25,
  stickyTicks: 50,
  electionMinTicks: 60,
  electionMaxTicks: 120,
  turnTicks: 4,
  voteDelayTicks: 0,
  checkQuorum: false,
  inFlightTicksMax: 200,
  silentTicksMax: 200,
  appendEntriesMax: 1024,
  // In Base64, a full append stays below 1 MiB, which is the default limit of proxies such as nginx.
  appendBytesMax: 720 * 1024,
  tailEntriesMax: 5_000,
  tailBytesMax: 4 * 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
} as const satisfies Omit<RaftConfig, 'id' | 'servers'>;

export const APPEND_WINDOW_MAX = 8;

/**
 * A message more than this many terms ahead is invalid and is ignored: at one election per 600 ms it would take 80
 * years to get there. Without this bound, one forged message with a term near 2^53 would exhaust the terms.
 */
export const TERM_JUMP_MAX = 2 ** 32;

/** @throws Error naming the first setting that cannot work */
export function validateRaftConfig(config: RaftConfig): void {
  const { id, servers } = config;
  if (!servers.includes(id))
    throw new Error(`server ${id} is not one of the cluster's ${servers.length} servers`);
  if (new Set(servers).size !== servers.length) throw new Error('a server is listed twice');
  for (const name of [
    'heartbeatTicks',
    'turnTicks',
    'inFlightTicksMax',
    'silentTicksMax',
    'appendEntriesMax',
    'appendBytesMax',
    'uncommittedBytesMax',
  ] as const) {
    if (!(config[name] >= 1)) throw new Error(`${name} must be at least 1, got ${config[name]}`);
  }
  for (const name of ['voteDelayTicks', 'tailEntriesMax', 'tailBytesMax'] as const) {
    if (!(config[name] >= 0)) throw new Error(`${name} must be at least 0, got ${config[name]}`);
  }
  if (!(config.heartbeatTicks < config.stickyTicks)) {
    throw new Error('heartbeatTicks must be below stickyTicks, else followers could depose a live leader');
  }
  if (!(config.stickyTicks < config.electionMinTicks)) {
    throw new Error(
      'stickyTicks must be below electionMinTicks, else the first candidate could be refused every vote',
    );
  }
  if (!(config.electionMinTicks <= config.electionMaxTicks)) {
    throw new Error('electionMinTicks must not be above electionMaxTicks');
  }
}

/** The quorum size for `serverCount` servers: the smallest size at which any two subsets overlap. */
export function majorityOf(serverCount: number): number {
  return Math.floor(serverCount / 2) + 1;
}

/**
 * The largest value that a majority has reached.
 *
 * @param values one per server of the cluster, the asking server's own included; in any order, not changed
 * @param majority the quorum size, if not all servers are voters; the value of the others must be 0
 */
export function majorityReached(values: readonly number[], majority = majorityOf(values.length)): number {
  const descending = [...values].sort((a, b) => b - a);
  return descending[majority - 1] ?? 0;
}

/** Whether `server` comes after `first` and not after `last` in the cyclic order of ids. */
export function isBetween(first: NodeId, server: NodeId, last: NodeId): boolean {
  if (server === first) return false;
  return first < last ? server > first && server <= last : server > first || server <= last;
}
