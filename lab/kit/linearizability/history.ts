/** Any value JSON can carry. */
export type RecordedValue =
  null | boolean | number | string | readonly RecordedValue[] | { readonly [name: string]: RecordedValue };

/** A version of a file and what was stored under it. */
export interface FileState {
  /** At least 1. */
  readonly version: number;
  /** The hash list as a canonical text, such as `canonicalJson` makes: equal texts mean equal lists. */
  readonly content: string;
}

/**
 * The operation certainly had no effect and never will: it was refused before it was accepted (`notLeader`,
 * `isCrashed` on arrival, `overloaded`, wrong argument) or its log entry was overwritten (`superseded`).
 */
export interface FailedOutcome {
  readonly status: 'failed';
  /** For people only. */
  readonly reason?: string;
}

/** The operation may have taken effect, may still do so at any later time, or never will. */
export interface Unknown {
  readonly status: 'unknown';
  /** For people only. */
  readonly reason?: string;
}

/** The operation was answered, with these results. */
export type Ok<Result> = { readonly status: 'ok' } & Readonly<Result>;

interface CallInterval {
  /** A whole number, unique in its history. */
  readonly id: number;
  /** The caller. For display only: the calls of one client may overlap. */
  readonly client: string;
  /** When the call was made, on the one clock of the history, in any unit. */
  readonly invokedAt: number;
  /** When it was answered, not before `invokedAt`; null if it never was, which only an unknown outcome allows. */
  readonly returnedAt: number | null;
}

/** A call: its kind and its arguments. */
export type Call =
  | {
      readonly kind: 'update';
      readonly file: string;
      readonly version: number;
      readonly content: string;
    }
  | { readonly kind: 'readFile'; readonly file: string }
  /** Reads of the version that promise linearizability only: not `tester_getversion`, which tells of one server. */
  | { readonly kind: 'readVersion'; readonly file: string }
  | { readonly kind: 'readMap' }
  | { readonly kind: 'kvPut'; readonly key: string; readonly value: RecordedValue }
  /** Adds one item to the list under the key. */
  | { readonly kind: 'kvAppend'; readonly key: string; readonly value: RecordedValue }
  | { readonly kind: 'kvDelete'; readonly key: string }
  | { readonly kind: 'kvGet'; readonly key: string };

export type Kind = Call['kind'];

/** The result of an answered call, by kind. */
export interface Results {
  /** `applied` is false when the version was refused. */
  update: { applied: boolean };
  /** Version 0 and content null: never written. */
  readFile: { version: number; content: string | null };
  readVersion: { version: number };
  /** Every file ever written. */
  readMap: { files: Readonly<Record<string, FileState>> };
  kvPut: object;
  kvAppend: object;
  /** Whether there was such a key. */
  kvDelete: { existed: boolean };
  /** No `value`: there is no such key. */
  kvGet: { value?: RecordedValue };
}

/** The outcome of an operation of this kind. */
export type Outcome<K extends Kind = Kind> = Ok<Results[K]> | FailedOutcome | Unknown;

type OperationOf<K extends Kind> = CallInterval &
  Extract<Call, { kind: K }> & { readonly outcome: Outcome<K> };

export type Update = OperationOf<'update'>;
export type ReadFile = OperationOf<'readFile'>;
export type ReadVersion = OperationOf<'readVersion'>;
export type ReadMap = OperationOf<'readMap'>;
export type KvPut = OperationOf<'kvPut'>;
export type KvAppend = OperationOf<'kvAppend'>;
export type KvDelete = OperationOf<'kvDelete'>;
export type KvGet = OperationOf<'kvGet'>;

/** Operations on files. */
export type FileOperation = Update | ReadFile | ReadVersion | ReadMap;
/** Operations on keys. */
export type KeyOperation = KvPut | KvAppend | KvDelete | KvGet;
/** One call of a client, and what came of it. */
export type Operation = FileOperation | KeyOperation;

/** An operation with the times between which an answered one took effect. */
export type AnsweredCall<O extends Operation> = O & { readonly returnedAt: number } & {
  readonly outcome: Extract<O['outcome'], { status: 'ok' }>;
};

/** Whether the operation was answered, so that its results hold. */
export function isAnswered<O extends Operation>(operation: O): operation is AnsweredCall<O> {
  return operation.outcome.status === 'ok' && operation.returnedAt !== null;
}

export function isFileOperation(operation: Operation): operation is FileOperation {
  switch (operation.kind) {
    case 'update':
    case 'readFile':
    case 'readVersion':
    case 'readMap':
      return true;
    case 'kvPut':
    case 'kvAppend':
    case 'kvDelete':
    case 'kvGet':
      return false;
  }
}

/** A checker's verdict. */
export type Verdict<O = Operation> =
  /** The history is linearizable. */
  | { readonly ok: true }
  /** It is not: one sentence that says why, and the few operations that show it. */
  | { readonly ok: false; readonly reason: string; readonly operations: readonly O[] }
  /** The budget ran out before the answer was found. */
  | { readonly ok: 'unknown'; readonly reason: string };

/** The verdict against a history. */
export type Violation<O = Operation> = Extract<Verdict<O>, { ok: false }>;

/** A violation shown by `operations`, each listed once and in order of invocation. */
export function violation<O extends { readonly invokedAt: number }>(
  reason: string,
  operations: readonly O[],
): Violation<O> {
  return {
    ok: false,
    reason,
    operations: [...new Set(operations)].sort((a, b) => a.invokedAt - b.invokedAt),
  };
}

type CallOf<K extends Kind> = Extract<Call, { kind: K }>;

interface CallRecord {
  readonly id: number;
  readonly client: string;
  readonly call: Call;
  readonly invokedAt: number;
  returnedAt: number | null;
  outcome: Outcome;
}

/** One call in flight. The first of `ok`, `fail` and `unknown` completes it, and a second completion is an error. */
export class RecordedCall<K extends Kind = Kind> {
  private isSettled = false;

  constructor(
    private readonly recorded: CallRecord,
    private readonly now: () => number,
  ) {}

  get id(): number {
    return this.recorded.id;
  }

  /**
   * The call was answered.
   *
   * @throws Error when it was settled before
   */
  ok(result: Results[K]): void {
    this.settle({ ...result, status: 'ok' });
  }

  /**
   * The call certainly had no effect and never will.
   *
   * @throws Error when it was settled before
   */
  fail(reason?: string): void {
    this.settle(withReason({ status: 'failed' }, reason));
  }

  /**
   * The caller stopped waiting without knowing what became of the call.
   *
   * @throws Error when it was settled before
   */
  unknown(reason?: string): void {
    this.settle(withReason({ status: 'unknown' }, reason));
  }

  private settle(outcome: Outcome): void {
    if (this.isSettled) throw new Error(`operation ${this.id} was settled twice`);
    this.isSettled = true;
    this.recorded.returnedAt = this.now();
    this.recorded.outcome = outcome;
  }
}

/**
 * Writes down who called what, when, and what came of it.
 *
 * ```ts
 * const recorder = new HistoryRecorder(() => performance.now());
 * const call = recorder.invoke('c1', { kind: 'update', file: 'a', version: 1, content: '["h"]' });
 * call.ok({ applied: true });
 * check(recorder.operations());
 * ```
 */
export class HistoryRecorder {
  private readonly recorded: CallRecord[] = [];

  /** @param now the clock of the history: any unit, never running backwards */
  constructor(private readonly now: () => number) {}

  /** Number of calls made so far. */
  get size(): number {
    return this.recorded.length;
  }

  /** A call begins now. */
  invoke<K extends Kind>(client: string, call: CallOf<K> & { readonly kind: K }): RecordedCall<K> {
    const recorded: CallRecord = {
      id: this.recorded.length + 1,
      client,
      call: call,
      invokedAt: this.now(),
      returnedAt: null,
      outcome: { status: 'unknown' },
    };
    this.recorded.push(recorded);
    return new RecordedCall<K>(recorded, this.now);
  }

  /** The history so far, in order of invocation. Calls still in flight have an unknown outcome. */
  operations(): Operation[] {
    return this.recorded.map(
      ({ id, client, call, invokedAt, returnedAt, outcome }) =>
        ({ id, client, ...call, invokedAt, returnedAt, outcome }) as Operation,
    );
  }
}

function withReason<O extends FailedOutcome | Unknown>(outcome: O, reason: string | undefined): O {
  return reason === undefined ? outcome : { ...outcome, reason };
}
