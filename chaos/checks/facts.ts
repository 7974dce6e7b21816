import type { Dialect } from '../calls/server.js';
import type { FileState, RevisionOperation } from '../../lab/kit/linearizability/index.js';
import type { Attempt } from '../clients/attempts.js';
import type { CrashObservation } from '../faults/crashedState.js';
import type { ExpectationResult } from '../notes.js';
import type {
  ApplicationRecord,
  CheckResult,
  FaultSpan,
  RunMs,
  RunOperation,
  ServerId,
  StatusSample,
} from '../../lab/kit/runRecord.js';
import type { NamedRecord, TransactionOutcome } from '../../src/protocol/records.js';
import type { LeaderGap } from '../watch/leaderGaps.js';

/** The client that reads every key on every server, once everything is healed and all writing has stopped. */
export const LAST_READER = 'last read';

/** The log and the state of a server once all faults have ended. */
export interface Replica {
  readonly server: ServerId;
  readonly commitIndex: number;
  readonly lastApplied: number;
  /** The size of all files, keys and leases, if the server reports it. */
  readonly stateBytes?: number | undefined;
  readonly versions: Readonly<Record<string, number>>;
  /** By key; null: there is none. */
  readonly lists: Readonly<Record<string, readonly string[] | null>>;
}

/** All replicas, polled until they were equal or the time was up; undefined: a server that gave no answer. */
export interface Replicas {
  readonly afterMs: number;
  readonly replicas: readonly (Replica | undefined)[];
}

/** Messages between the servers while no client called. */
export interface IdleTraffic {
  readonly durationMs: number;
  /** By server: how many it was sent. */
  readonly received: readonly number[];
}

/** A write of the counter, on the condition that the lock still has the holder's fencing token. */
export interface Increment {
  readonly token: number;
  readonly value: number;
  /** The time from the first request for the lock to the answer to this write. */
  readonly heldMs: number;
  /** Null: unknown. */
  readonly outcome: TransactionOutcome | null;
}

/** What the clients of `--revisions` saw. */
export interface RevisionFacts {
  /** The transfers, the reads of all accounts, and the watchers' complete copies. */
  readonly accounts: RevisionOperation[];
  readonly increments: Increment[];
  /** The counter after healing; undefined: no server returned it. */
  counter: number | undefined;
  /** The message of the last call that failed. */
  lastError: string | undefined;
}

/** The value of an account or of the counter. An absent key counts as 0. */
export function numberIn(record: NamedRecord | undefined): number {
  return record !== undefined && 'value' in record ? Number(record.value) : 0;
}

/** The input of the checks. */
export interface RunFacts {
  readonly serverCount: number;
  /** The calls that the servers offer: servers of the assignment report no terms, and have no keys. */
  readonly dialect: Dialect;
  readonly faults: readonly FaultSpan[];
  readonly samples: readonly StatusSample[];
  readonly gaps: readonly LeaderGap[];
  readonly operations: readonly RunOperation[];
  readonly attempts: readonly Attempt[];
  readonly crashObservations: readonly CrashObservation[];
  readonly expectations: readonly ExpectationResult[];
  /** The map as the leader returned it after healing; undefined: no server returned it. */
  readonly finalMap: Readonly<Record<string, FileState>> | undefined;
  readonly replicas: Replicas | undefined;
  readonly idle: IdleTraffic | undefined;
  /** Undefined without `--revisions`. */
  readonly revisions?: RevisionFacts | undefined;
  /** Undefined without `--run`. */
  readonly application?: ApplicationRecord | undefined;
  /** Faults that could not be healed at the end, and servers that died on their own, one line each. */
  readonly unhealed: readonly string[];
  /** The longest time between two polls of a server: a change may have been seen this much too late. */
  readonly pollGapMs: number;
  /** By how much longer an election or an answer may take on this machine; at least 1. */
  readonly allowance: number;
  readonly endedAt: RunMs;
}

/** Decides one property of a run. */
export type Check = (facts: RunFacts) => CheckResult;
