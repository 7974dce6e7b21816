import type { Fault } from './faults.js';
import type { DiskBehaviour } from './simDisk.js';
import type { NetworkBehaviour } from './simNetwork.js';

/** One client: what it does and how it behaves. Times in milliseconds, the rest probabilities. */
export interface ClientPlan {
  readonly operations: number;
  readonly thinkMinMs: number;
  readonly thinkMaxMs: number;
  /** How long it waits before it hangs up; null: never. */
  readonly patienceMs: number | null;
  readonly reads: number;
  readonly wrongVersions: number;
  /** Its connection breaks, on the way there or back. */
  readonly breaks: number;
  /** Operations on keys; the others are on files. */
  readonly keyed: number;
  /** The share of the writes on keys that replace the value; the others append to it. */
  readonly puts: number;
  /** The share of the writes on keys that remove a key; no key is removed twice. @default 0 */
  readonly deletes?: number;
  /** The share of calls that go to any server, which forwards them; the others go to the leader. */
  readonly routed: number;
  /** Its time limit for a server that routes to the leader. */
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
}

/** Everything that is decided before a run; with the seed of the draws during it, it determines the run. */
export interface Plan {
  readonly seed: number;
  readonly servers: number;
  /** Length of the first phase, in which faults happen. */
  readonly chaosMs: number;
  readonly network: NetworkBehaviour;
  readonly disk: DiskBehaviour;
  /** By server: what each write on its disk takes beyond that, from the beginning to the end. @default nothing */
  readonly syncMs?: readonly number[];
  /** Whether a majority that is connected must have a leader and commit while faults last. @default false */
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
  /** The servers that begin with the older program, and `--level-after` of the newer one. @default there are no levels */
  readonly levels?: { readonly older: readonly number[]; readonly afterMs: number };
  readonly snapshots: SnapshotPlan;
  readonly clients: readonly ClientPlan[];
  readonly faults: readonly Fault[];
}
