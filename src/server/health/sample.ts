import type { Entry, Role } from '../../raft/types.js';

/*
 * The words that servers and the page exchange. Everything here is JSON; the page imports these types, so a change of one is a
 * change of both, and nothing here may lead to a part of Node.js.
 */

/** How many calls were answered since the server started, and how long they took. */
export interface CallReading {
  readonly answered: number;
  /** Calls that took at most the bound of the bucket and more than the one before; the last is for those beyond all. */
  readonly buckets: readonly number[];
}

/** Counters of one server. They only rise; rates come from the difference of two readings. */
export interface Readings {
  /** Upper bounds of the buckets of latencies, rising. */
  readonly boundsMs: readonly number[];
  readonly writes: CallReading;
  readonly reads: CallReading;
  /** Requests that other servers have made here. */
  readonly fromPeers: number;
  /** Calls of clients, on whatever surface. */
  readonly fromClients: number;
}

/** A time without a known leader that has ended, as one server saw it. */
export interface Election {
  readonly term: number;
  readonly leader: number;
  /** When the leader was known, in milliseconds since 1970 by the clock of the server that saw it. */
  readonly atMs: number;
  /** How long the server knew no leader before; null when it had just started. */
  readonly leaderlessMs: number | null;
  /** The previous leader; null when none was known. */
  readonly previous: number | null;
  /** The reason, in words, as far as it is known. */
  readonly reason: string;
  /** Present when the previous leader handed over on purpose. */
  readonly isHandedOver?: true;
}

/** A recent change of leader, as servers tell each other of it. */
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
  /** Since the peer last answered this leader; null: never. */
  readonly contactMs: number | null;
}

/** Where a server keeps its state. */
export interface DiskSample {
  readonly directory: string;
  /** Null until it has been measured, and where the system does not tell. */
  readonly freeBytes: number | null;
  readonly totalBytes: number | null;
}

interface WaitingSample {
  /** Those that wait for the log, and those that wait for a leader. */
  readonly calls: number;
  /** How long the oldest one has waited for the log; null when none does. */
  readonly oldestMs: number | null;
  /** Whether the oldest one is a write; meaningless when none waits. */
  readonly oldestIsWrite: boolean;
}

/** Conditions that may need an operator's attention, beside Raft and resources. */
export interface AlertConditions {
  /** Whether it has yet to make sure, since its start, that it has its share of the blocks. */
  readonly isFetchingBlocks: boolean;
  /** Blocks that it should have, and lacked when it last looked. */
  readonly blocksMissing: number;
  /** Whether other machines may call its crash hooks without a token. */
  readonly hasOpenHooks: boolean;
  /** In milliseconds since 1970; null without TLS. */
  readonly certificateEndsAtMs: number | null;
  /** Checksums of the results of all entries up to `index`, the newest last. */
  readonly checksums: readonly ResultChecksum[];
  // The rest is absent in servers of earlier versions.
  /** The peers that have reported other checksums. */
  readonly differingPeers?: readonly number[];
  /** Why a start with the files on disk would fail, or would not use the files that are in use. */
  readonly restartProblems?: readonly string[];
  /** Why blocks cannot be stored or read; null when they can. */
  readonly blockStoreProblem?: string | null;
  /** Whether other machines may write without a token. */
  readonly isOpenToWrites?: boolean;
  /** Whether other machines may send tokens without TLS. */
  readonly acceptsPlainTokens?: boolean;
  /** The lines of its tokens file whose token can be guessed. */
  readonly guessableTokenLines?: readonly number[];
  /** Leaders that the cluster has recently lost without a handover. */
  readonly recentLeadersLost?: number;
  readonly clusterLevel?: number;
  /** On the leader: the peers whose program is below the cluster's feature level. */
  readonly fencedPeers?: readonly number[];
}

/** One server at one moment, as it tells it itself. */
export interface ServerSample {
  readonly id: number;
  /** The number of servers in its cluster file; absent in servers of earlier versions. */
  readonly clusterSize?: number;
  readonly version: string;
  /** In milliseconds since 1970, by the clock of this server. */
  readonly atMs: number;
  readonly uptimeSeconds: number;
  readonly lifecycle: 'starting' | 'running' | 'crashed' | 'restoring' | 'failed' | 'replaced' | 'stopped';
  readonly role: Role;
  readonly term: number;
  readonly leader: number | null;
  readonly votedFor: number | null;
  /** Whether it leads and a majority has answered it a short while ago. */
  readonly hasQuorum: boolean;
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly lastApplied: number;
  readonly electionTimeoutMs: number;
  readonly electionElapsedMs: number;
  readonly waiting: WaitingSample;
  /** The servers that it was told to ignore. */
  readonly unreachableFrom: readonly number[];
  /** The servers that it has nothing to do with, and why. */
  readonly estranged: readonly { readonly id: number; readonly reason: string }[];
  /** Whether its directory is new to the cluster, so that it does not count yet. */
  readonly isLearner: boolean;
  /** Whether it runs with `--join` and has not met its cluster yet; absent in servers of earlier versions. */
  readonly isJoining?: boolean;
  /** On the leader only. */
  readonly peers: readonly PeerSample[];
  readonly files: number;
  readonly keys: number;
  readonly stateBytes: number;
  readonly stateBytesMax: number;
  /** Null: the state is kept in memory. */
  readonly disk: DiskSample | null;
  /** Whether it can be crashed and cut off by calls. */
  readonly chaosHooks: boolean;
  /** The longest that its event loop was late within the last seconds; null until it has been measured. */
  readonly eventLoopMs: number | null;
  /** Absent in servers of earlier versions. */
  readonly concerns?: AlertConditions | undefined;
  /** Only after a restart check: the servers that it could not call. */
  readonly failedCalls?: readonly FailedCall[] | undefined;
  /** Set by the caller of a restart check that gave no result. */
  readonly checkFailure?: string;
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

/** How far a server's state is behind what the cluster has committed. */
export interface Lag {
  readonly entries: number;
  readonly seconds: number;
}

/** One server as the collector knows it. */
export interface ServerView {
  readonly id: number;
  readonly address: string;
  /** The newest that it has told; null when it has told nothing yet. Counters and elections are left out. */
  readonly sample: Omit<ServerSample, 'readings' | 'elections'> | null;
  /** How old the sample is. */
  readonly ageMs: number | null;
  /** Why it did not answer the last time it was asked; null when it did, or was not asked yet. */
  readonly failure: string | null;
  /** Whether the failure is one of a token or a certificate: the server runs, and may be well. */
  readonly isDenied?: boolean;
  readonly rates: ServerRates | null;
  readonly lag: Lag | null;
  /** Since the leader last heard from it; null when there is no leader, and for the leader itself. */
  readonly contactMs: number | null;
}

/** One moment in the charts. `null` where nothing is known. */
export interface Point {
  readonly atMs: number;
  readonly writes: number | null;
  readonly reads: number | null;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly waiting: number;
  /** By server. */
  readonly eventLoopMs: readonly (number | null)[];
}

/** An election as all servers together saw it. */
export interface ClusterElection extends Election {
  /** How many servers tell of it. */
  readonly seenBy: number;
}

/** How the cluster is, in words. */
export interface HealthStatus {
  readonly level: 'healthy' | 'degraded' | 'down' | 'unknown';
  readonly headline: string;
  /** The next thing to do; null when there is nothing to do. */
  readonly next: string | null;
  /** The troubles; a cluster that has any is not healthy. */
  readonly notes: readonly string[];
  /** Findings that deserve a look, also in a healthy cluster. */
  readonly warnings: readonly string[];
}

/** A scenario of the chaos monkey. */
export interface ChaosScenario {
  readonly name: string;
  /** The servers that it needs, in words. */
  readonly needs: string;
  readonly shows: string;
}

/** A run of the chaos monkey that was started from the server that is looked at. */
export interface ChaosSample {
  readonly scenario: string;
  readonly seconds: number;
  readonly startedAtMs: number;
  readonly state: 'running' | 'stopping' | 'ended';
  /** Null until it has ended. */
  readonly outcome: 'passed' | 'failed' | 'not run' | null;
  /** The newest that it told of its progress. */
  readonly line: string;
  /** Its verdicts, once it has ended. */
  readonly checks: readonly ChaosCheck[];
}

/** One verdict of the chaos monkey, as its `result.json` has it. */
export interface ChaosCheck {
  readonly name: string;
  readonly verdict: 'pass' | 'fail' | 'unknown';
  readonly summary: string;
}

/** The whole cluster at one moment. */
export interface ClusterSample {
  readonly atMs: number;
  /** The server that tells it. */
  readonly self: number;
  readonly servers: readonly ServerView[];
  readonly verdict: HealthStatus;
  /** The newest first. */
  readonly elections: readonly ClusterElection[];
  readonly latency: Latency | null;
  /** Requests that this server makes of the others for the dashboard, per second. */
  readonly asksPerSecond: number;
  readonly viewers: number;
  /** Null: none was started here. */
  readonly chaos: ChaosSample | null;
  /** A new moment in the charts, about once a second. */
  readonly point: Point | null;
}

/** The first thing that a viewer receives: the past that the charts show. */
export interface Hello {
  readonly points: readonly Point[];
}

/** An entry of the log as it is shown: `label` says in a few characters what it is. */
export interface ShownEntry {
  readonly term: number;
  readonly kind: Entry['kind'];
  readonly label: string;
}

/** The end of a server's log, and the rest of its state in figure 2 of the paper. */
export interface ShownLog {
  readonly id: number;
  readonly lifecycle: ServerSample['lifecycle'];
  readonly role: Role;
  readonly term: number;
  readonly votedFor: number | null;
  readonly commitIndex: number;
  readonly isLearner: boolean;
  /** The servers that it was told to ignore. */
  readonly unreachableFrom: readonly number[];
  /** A leader's match index of each other server; absent in servers of earlier versions. */
  readonly matches?: readonly { readonly id: number; readonly index: number }[];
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
  /** By id. */
  readonly servers: readonly ServerLog[];
}

/** A file or a key in the list. */
export interface NameRow {
  readonly name: string;
  /** Of a file: its version. Of a key: null. */
  readonly version: number | null;
  /** In a few words: `3 blocks`, `deleted`, `list of 2: ["a","b"]`. */
  readonly text: string;
}

/** A part of the files or keys whose names match. */
export interface NamePage {
  readonly kind: 'files' | 'keys';
  readonly total: number;
  readonly matches: number;
  /** Whether the search ended early because too many match. */
  readonly isCut: boolean;
  readonly offset: number;
  readonly rows: readonly NameRow[];
}

/** A file, the first of its blocks, and where they lie. */
export interface FileBlocks {
  readonly name: string;
  readonly version: number;
  /** How many there are; no more than a few hundred are listed. */
  readonly count: number;
  readonly blocks: readonly {
    readonly hash: string;
    /** The servers that have it; none means that it is lost, or lies on a server that does not answer. */
    readonly servers: readonly number[];
  }[];
  /** The servers that did not answer. */
  readonly silent: readonly number[];
  /** All servers use one store: a block that is there is there for all. */
  readonly isShared: boolean;
}

/** Most requests that an idle server may receive from its peers per second: "O(10)", as the assignment puts it. */
export const PEER_RPC_BUDGET = 10;

/** The hooks that a button of the page reaches. */
export const faultActions = ['crash', 'restore', 'isolate', 'heal'] as const;
export type FaultAction = (typeof faultActions)[number];
