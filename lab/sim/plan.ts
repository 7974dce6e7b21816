import type { RaftConfig } from '../../src/raft/config.js';
import type { ReplyAfter } from '../../src/raft/output.js';
import type { Fault } from './faults.js';
import type { DiskBehaviour } from './simDisk.js';
import type { NetworkBehaviour } from './simNetwork.js';

/** One client: what it does and how it behaves. Times in milliseconds, the rest probabilities. */
export interface ClientPlan {
  readonly operations: number;
  readonly thinkMinMs: number;
  readonly thinkMaxMs: number;
  /** The timeout of an operation; null: none. */
  readonly patienceMs: number | null;
  readonly reads: number;
  readonly wrongVersions: number;
  /** The probability that the connection breaks during an attempt. */
  readonly breaks: number;
  /** Operations on keys; the others are on files. */
  readonly keyed: number;
  /** The share of the writes on keys that replace the value; the others append to it. */
  readonly puts: number;
  /** The share of the writes on keys that remove a key; no key is removed twice. @default 0 */
  readonly deletes?: number;
  /** The share of calls that go to any server, which forwards them; the others go to the leader. */
  readonly routed: number;
  /** The timeout that a server applies when it forwards the call to the leader. */
  readonly routedMs: number;
  /** Whether it numbers its writes, so that it may repeat them. */
  readonly isNumbered: boolean;
  /**
   * When it numbers them: whether its first write opens the session, as with the sessions in which servers number the
   * writes of their clients. False by default.
   */
  readonly opensByWrite?: boolean;
  /** When it numbers them: how long it waits for one attempt before it tries again; null: never. */
  readonly attemptMs: number | null;
}

/** When servers take snapshots, in entries; the rest as in a node's policy. */
export interface SnapshotPlan {
  /** {@link NEVER}: none is taken. */
  readonly entriesMax: number;
  readonly chunkChars: number;
  readonly tailEntriesMax: number;
  /** With this, servers read older entries back from their disks, and often drop their state to load a snapshot. */
  readonly heldBytesMax?: number;
}

/** The clients of history and leases. */
export interface HistoryPlan {
  /** The budget of each history. */
  readonly bytes: number;
  readonly readers: number;
  /** The clients that hold leases. */
  readonly holders: number;
  /** The clients that send `kvTxn` and watch ranges. @default none */
  readonly etcd?: { readonly writers: number; readonly watchers: number; readonly hasLargeRevision: boolean };
}

/** The clients of transactions, change feeds and locks. Times in milliseconds. */
export interface RevisionsPlan {
  readonly writers: number;
  readonly watchers: number;
  readonly holders: number;
  readonly thinkMaxMs: number;
  /** The probability that the connection breaks during an attempt. */
  readonly breaks: number;
  /** @default no commands of feature level 3 */
  readonly history?: HistoryPlan | undefined;
  /** When the revisions jump and all timelines are dropped, as by `surfstore recover`. @default never */
  readonly recoverAtMs?: number | undefined;
  /**
   * All disks are copied at `copyAtMs` or soon after. After the run they are put back, and the cluster runs for another
   * `forMs` under faults. @default no rollback
   */
  readonly rollback?: { readonly copyAtMs: number; readonly forMs: number } | undefined;
}

/**
 * Everything that is decided before a run. A plan determines its run completely. Its property names are a format: they
 * occur in `--plan` files and in links to the Raft page.
 */
export interface Plan {
  readonly seed: number;
  readonly servers: number;
  /** The size of the first cluster file. The other servers run only once they are added. @default all servers */
  readonly initialServers?: number;
  /** Length of the first phase, in which faults happen. */
  readonly chaosMs: number;
  readonly network: NetworkBehaviour;
  readonly disk: DiskBehaviour;
  /** The extra latency of every disk write throughout the run, by server. @default none */
  readonly syncMs?: readonly number[];
  /** Whether liveness is checked: a connected majority must have a leader and commit during faults. @default false */
  readonly isLivenessJudged?: boolean;
  /** Clocks run at 1 plus or minus this. */
  readonly clockSkew: number;
  readonly files: number;
  /** Keys that the clients share at a time. */
  readonly keys: number;
  /** The shortest value that they write under keys, in characters. */
  readonly itemChars: number;
  /** Clients whose sessions a server remembers. */
  readonly sessionsMax: number;
  /** The most calls that a server keeps waiting. */
  readonly waitingCallsMax: number;
  /** Ticks after its start in which a server does not vote, for servers that may lose their disks; 0 by default. */
  readonly voteDelayTicks?: number;
  /** If false, servers follow the rules for running without `--data-dir`, but keep their disks. @default true */
  readonly hasDirectory?: boolean;
  /** As `--reply-after`. @default majority */
  readonly replyAfter?: ReplyAfter;
  /** @default as in production */
  readonly raft?: Pick<RaftConfig, 'checkQuorum' | 'appendEntriesMax'>;
  /** How many appends may be in flight to each follower. They overtake each other like any other messages. @default 1 */
  readonly appendWindow?: number;
  /**
   * The servers that begin with an older version, the feature level at which each of those serves (0 by default), and
   * `--level-after`. @default no feature levels
   */
  readonly levels?: {
    readonly older: readonly number[];
    readonly olderLevels?: readonly number[];
    readonly afterMs: number;
  };
  /** Needs `levels`. @default no transactions, watchers or locks */
  readonly revisions?: RevisionsPlan;
  readonly snapshots: SnapshotPlan;
  readonly clients: readonly ClientPlan[];
  readonly faults: readonly Fault[];
}
