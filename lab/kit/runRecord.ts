import type { Operation } from './linearizability/index.js';

/** A server's number in the cluster file, from 0. */
export type ServerId = number;

/** Milliseconds since the run began. All times of a run are on this one clock. */
export type RunMs = number;

/** The faults of single servers. The last three need a cluster that the monkey has started (`--managed`). */
export const faultKinds = ['crash', 'unreachable', 'kill', 'pause'] as const;
export type FaultKind = (typeof faultKinds)[number];

/** A fault of one server, from its beginning to its end. */
export interface FaultSpan {
  readonly server: ServerId;
  readonly kind: FaultKind;
  readonly startedAt: RunMs;
  /** Null: it lasted to the end of the run. */
  readonly endedAt: RunMs | null;
  /** For `unreachable`: the servers that this one does not hear. */
  readonly from?: readonly ServerId[];
  /** From when it was certainly in effect; undefined: that is not known. */
  readonly heldFrom?: RunMs;
  /** When undoing it began; undefined: it was not undone. */
  readonly heldTo?: RunMs;
}

/** A server's status, recorded when it differs from the previous one. */
export interface StatusSample {
  readonly server: ServerId;
  readonly at: RunMs;
  /** `none`: it gave no answer. */
  readonly role: 'leader' | 'candidate' | 'preCandidate' | 'follower' | 'none';
  readonly crashed: boolean;
  readonly term: number;
  /** Null: it knows no leader. */
  readonly leader: ServerId | null;
  readonly commitIndex: number;
}

/** A line of the story: what the monkey did, in words. */
export interface Step {
  readonly at: RunMs;
  /** For example "crash the leader (server 2)". */
  readonly text: string;
}

/** The faults between the command of `--run` and the servers, as typed after `--faults`. */
export const clientFaultKinds = ['lost-answer', 'cut-watch', 'stall'] as const;
export type ClientFaultKind = (typeof clientFaultKinds)[number];

export interface ClientFault extends Step {
  readonly kind: ClientFaultKind;
}

/** What the command of `--run` did, and what was done to it. */
export interface ApplicationRecord {
  readonly command: string;
  /** Its exit code, the name of the signal that ended it, or why the monkey stopped it: `timeout` or `interrupted`. */
  readonly status: number | string;
  readonly calls: number;
  /** The calls whose answers confirmed a write, including the answers that were then lost. */
  readonly writes: number;
  readonly faults: readonly ClientFault[];
  /** The last lines of stdout and stderr, and the number of lines before them. */
  readonly output: readonly Step[];
  readonly omittedLines: number;
}

/** A change of leader, as seen from outside. */
export interface Election {
  /** When a majority was up and had no leader: the five seconds count from here. */
  readonly neededAt: RunMs;
  readonly electedAt: RunMs;
  /** Null: there was none before. */
  readonly from: ServerId | null;
  readonly to: ServerId;
  readonly term: number;
}

export type VerdictName =
  | 'the command succeeds'
  | 'linearizable'
  | 'nothing acknowledged is lost'
  | 'no lost and no doubled element'
  | 'calls are answered'
  | 'nothing is answered without a majority'
  | 'one leader per term'
  | 'one leader at a time'
  | 'a leader within 5 s'
  | 'crashed servers stand still'
  | 'blocked calls finish'
  | 'replicas are equal'
  | 'few messages when idle'
  | 'the story goes as expected'
  | 'transfers keep their sum'
  | 'copies equal the store'
  | 'a fenced counter loses nothing';

/** The result of a check. `unknown`: it could not be decided, or there was nothing to check. */
export interface CheckResult {
  readonly name: VerdictName;
  readonly verdict: 'pass' | 'fail' | 'unknown';
  /** Present, with the verdict `unknown`, if the run had nothing for this check to examine, such as no crash. */
  readonly exercised?: false;
  /** One sentence with the figures. */
  readonly summary: string;
  /** The details of a failure, or other useful facts, one line each. */
  readonly details: readonly string[];
  /** For a failure of linearizability: the shortest bad history, ids of operations in `history`. */
  readonly operations?: readonly number[];
  /** For a failure without `operations`: the operations, or the period, that the summary speaks of. */
  readonly evidence?: {
    readonly operations?: readonly number[];
    readonly period?: { readonly from: RunMs; readonly to: RunMs };
  };
}

/** A check's result as people are shown it: a check that was not exercised is not undecided. */
export type CheckStatus = CheckResult['verdict'] | 'skipped';

export function statusOf({ verdict, exercised }: CheckResult): CheckStatus {
  return exercised === false ? 'skipped' : verdict;
}

export const statusWords: Readonly<Record<CheckStatus, string>> = {
  pass: 'PASS',
  fail: 'FAIL',
  unknown: 'UNKNOWN',
  skipped: 'NOT EXERCISED',
};

/** An operation, with the details that only this run knows. */
export type RunOperation = Operation & {
  /** The server that answered, or was asked last; null when none could be asked. */
  readonly server: ServerId | null;
  /** How many times it was sent, to the same server or to different ones. */
  readonly attempts: number;
};

/** Everything that a run saw: `result.json` without the history, and the history. The report is made from this alone. */
export interface RunRecord {
  readonly format: 1;
  readonly program: string;
  /** For example "rolling leaders", or "random". */
  readonly scenario: string;
  /** The claim that the scenario demonstrates, in one sentence. */
  readonly shows: string;
  readonly seed: number;
  /** The exact command that runs it again. */
  readonly command: string;
  /** ISO 8601. */
  readonly startedAt: string;
  readonly durationMs: RunMs;
  readonly servers: readonly { readonly id: ServerId; readonly address: string }[];
  /** The numbers of file clients and of key/value clients. */
  readonly clients: number;
  readonly kvClients: number;
  /** Whether the servers were started by the run, and whether they kept their state on disk. */
  readonly managed: boolean;
  readonly durable: boolean;
  readonly steps: readonly Step[];
  readonly faults: readonly FaultSpan[];
  readonly samples: readonly StatusSample[];
  readonly elections: readonly Election[];
  readonly checks: readonly CheckResult[];
  /** Only with `--run`. */
  readonly application?: ApplicationRecord;
  readonly operations: readonly RunOperation[];
}

/** A call of a client. */
export interface ReplayedCall {
  /** The place of its client in `clients`. */
  readonly client: number;
  /** As in the history: the checks name calls by it. */
  readonly id: number;
  readonly server: ServerId | null;
  readonly isWrite: boolean;
  /** In few letters: it stands in the bar of the call. */
  readonly asked: string;
  /** In the words of the report. */
  readonly told: string;
  readonly outcome: 'done' | 'refused' | 'unknown';
  readonly startedAt: RunMs;
  /** Null: it was never answered. */
  readonly endedAt: RunMs | null;
}

/** A run as the page that runs Raft plays it. */
export interface Replay extends Pick<
  RunRecord,
  | 'scenario'
  | 'shows'
  | 'seed'
  | 'startedAt'
  | 'durationMs'
  | 'servers'
  | 'steps'
  | 'faults'
  | 'samples'
  | 'elections'
  | 'checks'
> {
  readonly clients: readonly string[];
  /** In the order in which they began. */
  readonly calls: readonly ReplayedCall[];
}
