import type { ClusterMember } from './members.js';
import type { BackupReport } from './backupReport.js';
import type { Entry, Role } from '../raft/types.js';

/*
 * The JSON types that servers and the dashboard page exchange. The page imports this module, so a change affects both
 * sides, and nothing here may depend on Node.js.
 */

/** How many calls were answered since the server started, and how long they took. */
export interface CallReading {
  readonly answered: number;
  /** A non-cumulative latency histogram. The last bucket counts the calls above the highest bound. */
  readonly buckets: readonly number[];
}

/** The monotonic counters of one server. Rates are computed from the difference of two readings. */
export interface Readings {
  /** Upper bounds of the latency buckets, ascending. */
  readonly boundsMs: readonly number[];
  readonly writes: CallReading;
  readonly reads: CallReading;
  /** Requests received from other servers. */
  readonly fromPeers: number;
  /** Client calls, over all APIs. */
  readonly fromClients: number;
}

/** A completed election, as seen by one server. */
export interface Election {
  readonly term: number;
  readonly leader: number;
  /** When the observing server learned of the leader, in milliseconds since 1970 by its own clock. */
  readonly atMs: number;
  /** How long the server had been without a leader; null if it had just started. */
  readonly leaderlessMs: number | null;
  /** The previous leader; null when none was known. */
  readonly previous: number | null;
  /** A human-readable reason, as far as it is known. */
  readonly reason: string;
  /** Present if the election was a leadership transfer. */
  readonly isHandedOver?: true;
}

/** A recent leader change, in the form that servers report to each other. */
export interface RecentElection {
  readonly term: number;
  readonly agoMs: number;
  readonly isHandedOver: boolean;
}

/** A checksum of the results of all entries up to `index`. */
export interface ResultChecksum {
  readonly index: number;
  readonly crc: string;
}

/** A server that could not be called over a new connection. */
export interface FailedCall {
  readonly id: number;
  readonly reason: string;
}

interface PeerSample {
  readonly id: number;
  readonly matchIndex: number;
  /** Time since the peer last answered this leader; null if it never has. */
  readonly contactMs: number | null;
}

/** Where a server keeps its state. */
export interface DiskSample {
  readonly directory: string;
  /** Null until it has been measured, and if the file system does not report it. */
  readonly freeBytes: number | null;
  readonly totalBytes: number | null;
}

interface WaitingSample {
  /** Calls waiting for the log, plus calls waiting for a leader. */
  readonly calls: number;
  /** How long the oldest call has waited for the log; null if none is waiting. */
  readonly oldestMs: number | null;
  /** Whether the oldest call is a write; meaningless if none is waiting. */
  readonly oldestIsWrite: boolean;
}

/** Conditions that may need an operator's attention, other than Raft state and resource usage. */
export interface AlertConditions {
  /** Whether the server has yet to confirm, since startup, that it holds all blocks assigned to it. */
  readonly isFetchingBlocks: boolean;
  /** The number of assigned blocks that were missing at the last check. */
  readonly blocksMissing: number;
  /** Whether other machines may call its crash hooks without a token. */
  readonly hasOpenHooks: boolean;
  /** Certificate expiry, in milliseconds since 1970; null without TLS. */
  readonly certificateEndsAtMs: number | null;
  /** When the last of the trusted authorities expires; absent without TLS. */
  readonly authorityEndsAtMs?: number;
  /** Checksums of the results of all entries up to `index`, the newest last. */
  readonly checksums: readonly ResultChecksum[];
  /** The peers that have reported other checksums. */
  readonly differingPeers: readonly number[];
  /** Reasons why a restart would fail, or would use other files than the running server does. */
  readonly restartProblems: readonly string[];
  /** Why blocks cannot be stored or read; null when they can. */
  readonly blockStoreProblem: string | null;
  /** The other clusters that have recently marked the same prefix of the object store; absent without one. */
  readonly otherClusters?: readonly string[];
  /** Whether other machines may write without a token. */
  readonly isOpenToWrites: boolean;
  /** Whether other machines may send tokens without TLS. */
  readonly acceptsPlainTokens: boolean;
  /** The peers whose tokens differ from this server's. */
  readonly differingTokenPeers: readonly number[];
  /** The lines of the token file that hold a guessable token. */
  readonly guessableTokenLines: readonly number[];
  /** The first tokens to expire soon among those in use at this server. Absent if there are none. */
  readonly expiringTokens?: readonly ExpiringToken[];
  /** The number of recent leader changes that were not leadership transfers. */
  readonly recentLeadersLost: number;
  readonly clusterLevel: number;
  /** On the leader: the peers whose version is below the cluster's feature level. */
  readonly fencedPeers: readonly number[];
  /** Whether the budget of the history has discarded versions of files before their retention time. */
  readonly isRetentionUnmet: boolean;
  /** The histories whose budget, memory or disk space does not cover their retention time, or will not at the recent rate of changes. */
  readonly retentionAtRisk: readonly ('files' | 'keys')[];
  /** The names of the budgets that have recently kept a call waiting for long, refused one, or ended one. */
  readonly exhaustedBudgets: readonly string[];
  /** Absent if no continuous backup has reported to this server, or if that was retired. */
  readonly backup?: BackupReport;
}

export interface ExpiringToken {
  /** Empty for a token without a name. */
  readonly name: string;
  /** In milliseconds since 1970. */
  readonly atMs: number;
}

/** The newest configuration in a server's log. */
export interface ConfigurationSample {
  readonly index: number;
  /** Whether a command has changed the members. */
  readonly isReconfigured: boolean;
  readonly members: readonly Pick<ClusterMember, 'id' | 'state'>[];
}

/** A member that answers only at another address than the one that a command has recorded. */
export interface UnusedAddress {
  readonly id: number;
  readonly recorded: string;
  readonly inUse: string;
}

/** A server's own account of its heap, in bytes. */
export interface MemorySample {
  /** The sum of the next four, and of the program itself. */
  readonly bytes: number;
  /** Files, keys and leases, and also sessions and removed names. */
  readonly stateBytes: number;
  /** Both histories, including changes that are compacted but still retained. */
  readonly historyBytes: number;
  /** Log entries, and requests and replies under way. */
  readonly bufferBytes: number;
  /** Old values that running snapshots and backups keep alive. */
  readonly pinnedBytes: number;
  /** The measured heap after the last full collection; 0 before the first. */
  readonly heapBytes: number;
  readonly heapBytesMax: number;
  /** The heap that the limit of the state and the budgets of the histories need. */
  readonly heapBytesNeeded: number;
  /** By how much the budgets could be raised and still fit beside a full store; negative if they do not fit now. */
  readonly spareBytes: number;
  /** Whether the heap is so full that writes which add data are refused. */
  readonly isFull: boolean;
}

/** The status of one server at one moment, as reported by that server. */
export interface ServerSample {
  readonly id: number;
  /** The number of members that it knows. */
  readonly clusterSize: number;
  /** Absent if the cluster has no configuration. */
  readonly configuration?: ConfigurationSample | undefined;
  readonly version: string;
  /** In milliseconds since 1970, by the clock of this server. */
  readonly atMs: number;
  readonly uptimeSeconds: number;
  readonly lifecycle: 'starting' | 'running' | 'crashed' | 'restoring' | 'failed' | 'replaced' | 'stopped';
  readonly role: Role;
  readonly term: number;
  readonly leader: number | null;
  readonly votedFor: number | null;
  /** Whether the server is the leader and has recently heard from a majority. */
  readonly hasQuorum: boolean;
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly lastApplied: number;
  readonly electionTimeoutMs: number;
  readonly electionElapsedMs: number;
  readonly waiting: WaitingSample;
  /** The servers whose messages it drops because of `makeUnreachableFrom`. */
  readonly unreachableFrom: readonly number[];
  /** Peer mismatches: the servers that it does not accept as members of its cluster, and why. */
  readonly estranged: readonly { readonly id: number; readonly reason: string }[];
  /** Whether it is a learner: its data directory is new to the cluster, so it does not count towards a quorum yet. */
  readonly isLearner: boolean;
  /** Whether it runs with `--join` and has not found its cluster yet. */
  readonly isJoining: boolean;
  /** Why it takes no part in a bootstrap, although it runs without `--join`. */
  readonly whyNoBootstrap?: string | undefined;
  /** The duration of its last disk write, if that is too slow for a promotion. */
  readonly slowWriteMs?: number | undefined;
  /** The members that it reaches, but not at their address in the configuration. */
  readonly unusedAddresses: readonly UnusedAddress[];
  /** On the leader only. */
  readonly peers: readonly PeerSample[];
  readonly files: number;
  readonly keys: number;
  readonly stateBytes: number;
  readonly stateBytesMax: number;
  readonly memory: MemorySample;
  /** Null when the server has no data directory. */
  readonly disk: DiskSample | null;
  /** Whether the fault injection methods (crash, restore, partition) are enabled. */
  readonly chaosHooks: boolean;
  /** The maximum event loop delay in the last few seconds; null until it has been measured. */
  readonly eventLoopMs: number | null;
  readonly concerns: AlertConditions;
  /** Only after a restart check: the servers that it could not call. */
  readonly failedCalls?: readonly FailedCall[] | undefined;
  /** Set by the caller of a restart check that gave no result. */
  readonly checkFailure?: string;
  /** Only on request. The oldest first. */
  readonly history?: readonly Measurement[] | undefined;
  readonly readings: Readings;
  /** The newest last. */
  readonly elections: readonly Election[];
}

/** Rates between two samples of a server; null until there are two. */
export interface ServerRates {
  readonly writes: number;
  readonly reads: number;
  readonly fromPeers: number;
  readonly fromClients: number;
}

export interface Latency {
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The charts get a point this often, and show this many. Each server keeps as many measurements. */
export const POINT_MS = 1_000;
export const POINTS_MAX = 300;

/** What a server has measured of itself in the time since its previous measurement. */
export interface Measurement {
  readonly agoMs: number;
  readonly rates: ServerRates | null;
  readonly latency: Latency | null;
  readonly waitingCalls: number;
  /** The maximum event-loop lag. */
  readonly eventLoopMs: number;
}

/** How far a server's state is behind what the cluster has committed. */
export interface Lag {
  readonly entries: number;
  readonly seconds: number;
}

/** One server as the collector knows it. */
export interface ServerView {
  readonly id: number;
  readonly address: string;
  /** The latest sample, without counters and elections; null if the server has not answered yet. */
  readonly sample: Omit<ServerSample, 'readings' | 'elections'> | null;
  /** How old the sample is. */
  readonly ageMs: number | null;
  /** Why it did not answer the last time it was asked; null when it did, or was not asked yet. */
  readonly failure: string | null;
  /** Whether the failure is a token or certificate problem, in which case the server is running and may be healthy. */
  readonly isDenied?: boolean;
  readonly rates: ServerRates | null;
  readonly lag: Lag | null;
  /** Time since the leader last heard from it; null when there is no leader, and for the leader itself. */
  readonly contactMs: number | null;
}

/** One data point of the charts. Unknown values are `null`. */
export interface Point {
  readonly atMs: number;
  readonly writes: number | null;
  readonly reads: number | null;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly waiting: number;
  /** By server id. */
  readonly eventLoopMs: readonly (number | null)[];
}

/** An election, merged from the reports of all servers. */
export interface ClusterElection extends Election {
  /** How many servers reported it. */
  readonly seenBy: number;
}

/** The result of a health check, in human-readable form. */
export interface HealthStatus {
  readonly level: 'healthy' | 'degraded' | 'down' | 'unknown';
  readonly headline: string;
  /** The recommended next step; null if there is nothing to do. */
  readonly next: string | null;
  /** Problems. A cluster that has any is not healthy. */
  readonly notes: readonly string[];
  /** Findings that need attention but do not make the cluster unhealthy. */
  readonly warnings: readonly string[];
  /** The age of the last complete moment of the continuous backup; absent if the cluster has none. */
  readonly backupAgeMs?: number;
  /** The memory account of each running server; absent if none is running. */
  readonly memory?: readonly (MemorySample & { readonly id: number })[];
}

/** A scenario of the chaos monkey. */
export interface ChaosScenario {
  readonly name: string;
  /** A description of the servers that it needs. */
  readonly needs: string;
  readonly shows: string;
}

/** A chaos monkey run that was started from the server that serves the dashboard. */
export interface ChaosSample {
  readonly scenario: string;
  readonly seconds: number;
  readonly startedAtMs: number;
  readonly state: 'running' | 'stopping' | 'ended';
  /** Null until it has ended. */
  readonly outcome: 'passed' | 'failed' | 'not run' | null;
  /** Its latest progress line. */
  readonly line: string;
  /** Its check results, once it has ended. */
  readonly checks: readonly ChaosCheck[];
}

/** One check result of the chaos monkey, as stored in its `result.json`. */
export interface ChaosCheck {
  readonly name: string;
  readonly verdict: 'pass' | 'fail' | 'unknown';
  /** Present if the run had nothing for this check to examine. */
  readonly exercised?: false;
  readonly summary: string;
}

/** The whole cluster at one moment. */
export interface ClusterSample {
  readonly atMs: number;
  /** The server that collected this sample. */
  readonly self: number;
  readonly servers: readonly ServerView[];
  readonly verdict: HealthStatus;
  /** The newest first. */
  readonly elections: readonly ClusterElection[];
  readonly latency: Latency | null;
  /** Requests that this server makes of the others for the dashboard, per second. */
  readonly asksPerSecond: number;
  readonly viewers: number;
  /** Null if no run was started on this server. */
  readonly chaos: ChaosSample | null;
  /** A new data point for the charts, about once a second. */
  readonly point: Point | null;
}

/** The history for the charts: the first event of a stream, repeated whenever a server's history has arrived. */
export interface Hello {
  readonly points: readonly Point[];
}

/** A log entry for display. `label` summarizes it in a few characters. */
export interface ShownEntry {
  readonly term: number;
  readonly kind: Entry['kind'];
  readonly label: string;
}

/** The tail of a server's log, and the rest of its state from figure 2 of the Raft paper. */
export interface ShownLog {
  readonly id: number;
  readonly lifecycle: ServerSample['lifecycle'];
  readonly role: Role;
  readonly term: number;
  readonly votedFor: number | null;
  readonly commitIndex: number;
  readonly isLearner: boolean;
  /** The servers whose messages it drops because of `makeUnreachableFrom`. */
  readonly unreachableFrom: readonly number[];
  /** A leader's match index of each other server. */
  readonly matches: readonly { readonly id: number; readonly index: number }[];
  /** The entry before the first of `entries`. */
  readonly base: { readonly index: number; readonly term: number };
  readonly entries: readonly ShownEntry[];
}

/** The log of one server; null when it did not answer, for the reason in `failure`. */
export interface ServerLog {
  readonly id: number;
  readonly log: ShownLog | null;
  readonly failure: string | null;
}

/** The logs of all servers, taken one after another within a few seconds. */
export interface ClusterLogs {
  readonly atMs: number;
  /** Ordered by id. */
  readonly servers: readonly ServerLog[];
}

/** The most requests per second that an idle server may receive from its peers: "O(10)" in the course assignment. */
export const PEER_RPC_BUDGET = 10;

/** The fault injection actions that the dashboard's buttons trigger. */
export const faultActions = ['crash', 'restore', 'isolate', 'heal'] as const;
export type FaultAction = (typeof faultActions)[number];

/** The `failure` of a server that answers, but with something other than its sample. */
export const NO_SAMPLE = 'its response is not a status sample: is it another version?';
