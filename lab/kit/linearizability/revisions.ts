// Checks a history of transactions and of reads by revision. Revisions give the order, so no search is needed.
import type {
  NamedRecord,
  NameSpace,
  Records,
  Step,
  TransactionOutcome,
} from '../../../src/protocol/records.js';
import { canonicalJson } from './canonicalJson.js';
import { violation, type Verdict } from './history.js';

interface Timed {
  /** A whole number, unique in its history. */
  readonly id: number;
  /** The first attempt and the last answer, on the one clock of the history. */
  readonly invokedAt: number;
  readonly returnedAt: number;
}

/** A call with its answer. Reads without an answer, and transactions that certainly had no effect, are left out. */
export type RevisionCall =
  /** `outcome` is null if it is unknown. */
  | {
      readonly kind: 'transact';
      readonly steps: readonly Step[];
      readonly outcome: TransactionOutcome | null;
    }
  | ({ readonly kind: 'getRecords' } & Records)
  /** A watcher's copy after a page whose `more` was false: all names that exist under the prefix. */
  | {
      readonly kind: 'copy';
      readonly of: NameSpace;
      readonly prefix: string;
      readonly revision: number;
      readonly records: readonly NamedRecord[];
    };

export type RevisionOperation = Timed & RevisionCall;

type Transaction = Extract<RevisionOperation, { kind: 'transact' }>;
type Read = Exclude<RevisionOperation, Transaction>;
type Result = Verdict<RevisionOperation>;

/** An operation, and the revision of the state that it produced or saw. */
interface Placed<O = RevisionOperation> {
  readonly operation: O;
  readonly revision: number;
}

const TOMBSTONES = ['["0"]', '[0]', '"0"', '0'];

/**
 * Whether the history is linearizable in the order of its revisions. The applied transactions are replayed in that
 * order, and their conditions must hold. Each read must equal the state at its revision. Each conflict must be explained
 * by a state that existed during the call. No operation may have an earlier state than one that returned before it began.
 *
 * The names must be absent at first, and must change only through the transactions of the history, so no key may expire.
 *
 * @returns ok `unknown` if the outcome of a transaction is unknown; resending its request id settles it
 */
export function checkRevisions(history: readonly RevisionOperation[]): Result {
  const transactions = history.filter((operation) => operation.kind === 'transact');
  const unsettled = transactions.find(({ outcome }) => outcome === null);
  if (unsettled !== undefined)
    return { ok: 'unknown', reason: `the outcome of transaction #${unsettled.id} is unknown` };
  const applied = transactions
    .flatMap((operation) =>
      operation.outcome?.applied === true ? [{ operation, revision: operation.outcome.revision }] : [],
    )
    .sort((a, b) => a.revision - b.revision);
  const store = new ReplayedStore();
  return (
    replay(applied, store) ??
    firstOf(history, (operation) =>
      operation.kind === 'transact' ? undefined : checkRead(operation, store),
    ) ??
    checkRealTime(history, applied, store) ?? { ok: true }
  );
}

function replay(applied: readonly Placed<Transaction>[], store: ReplayedStore): Result | undefined {
  for (const [position, { operation, revision }] of applied.entries()) {
    const previous = applied[position - 1];
    if (previous?.revision === revision)
      return violation(
        `transactions #${previous.operation.id} and #${operation.id} both have revision ${revision}`,
        [previous.operation, operation],
      );
    const failed = store.firstFailing(operation.steps, revision - 1);
    const step = operation.steps[failed];
    if (step !== undefined)
      return violation(
        `transaction #${operation.id} was applied at revision ${revision}, although the condition of its step ${failed} did not hold`,
        [operation, ...store.lastWriter(...nameIn(step), revision - 1)],
      );
    store.apply(operation, revision);
  }
  return undefined;
}

/** A key's `created` and `version` depend on when the cluster reached feature level 3, which a history does not tell. */
function withoutCounts(record: NamedRecord): NamedRecord {
  if (!('value' in record)) return record;
  const copy = { ...record };
  delete copy.created;
  delete copy.version;
  return copy;
}

function checkRead(read: Read, store: ReplayedStore): Result | undefined {
  const compare = (of: NameSpace, seen: NamedRecord): Result | undefined => {
    const text = textOf(withoutCounts(seen));
    const wanted = textOf(store.recordAt(of, seen.name, read.revision));
    if (text === wanted) return undefined;
    return violation(
      `${labelOf(read)} has ${text} at revision ${read.revision}, but the transactions up to that revision give ${wanted}`,
      [read, ...store.lastWriter(of, seen.name, read.revision)],
    );
  };
  if (read.kind === 'getRecords')
    return (
      firstOf(read.files, (seen) => compare('files', seen)) ??
      firstOf(read.keys, (seen) => compare('keys', seen))
    );
  const held = new Set(read.records.map(({ name }) => name));
  const others = store.names(read.of).filter((name) => name.startsWith(read.prefix) && !held.has(name));
  return firstOf([...read.records, ...others.map(absent)], (seen) => compare(read.of, seen));
}

/**
 * Takes the operations in the order of their invocation. A conflict gets the earliest state that explains it, because
 * that state constrains the later operations least.
 */
function checkRealTime(
  history: readonly RevisionOperation[],
  applied: readonly Placed<Transaction>[],
  store: ReplayedStore,
): Result | undefined {
  const revisions = new Map<RevisionOperation, number>();
  const byReturn = history.toSorted((a, b) => b.returnedAt - a.returnedAt);
  let latest: Placed | undefined;
  for (const operation of history.toSorted((a, b) => a.invokedAt - b.invokedAt)) {
    for (let done = byReturn.at(-1); done && done.returnedAt < operation.invokedAt; done = byReturn.at(-1)) {
      byReturn.pop();
      const revision = revisions.get(done) ?? 0;
      if (revision > (latest?.revision ?? 0)) latest = { operation: done, revision };
    }
    const floor = latest?.revision ?? 0;
    const shown = latest === undefined ? [operation] : [latest.operation, operation];
    const revision =
      operation.kind === 'transact' ? revisionOf(operation, floor, applied, store) : operation.revision;
    if (revision === undefined)
      return violation(`no state during transaction #${operation.id} explains its conflict`, shown);
    const isWrite = operation.kind === 'transact' && operation.outcome?.applied === true;
    if (latest !== undefined && (isWrite ? revision <= floor : revision < floor))
      return violation(
        `${labelOf(operation)} has revision ${revision}, although ${labelOf(latest.operation)} had returned with revision ${floor} before it began`,
        shown,
      );
    revisions.set(operation, revision);
  }
  return undefined;
}

/** For a conflict: the first revision from `floor` on that explains it, and was written before the call returned. */
function revisionOf(
  { steps, outcome, returnedAt }: Transaction,
  floor: number,
  applied: readonly Placed<Transaction>[],
  store: ReplayedStore,
): number | undefined {
  if (outcome?.applied !== false) return outcome?.revision;
  let revision = floor;
  for (
    let next = countUpTo(applied, floor);
    store.firstFailing(steps, revision) !== outcome.failed;
    next += 1
  ) {
    const write = applied[next];
    if (write === undefined || write.operation.invokedAt > returnedAt) return undefined;
    revision = write.revision;
  }
  return revision;
}

/** A name's record from `revision` on, and the transaction that wrote it. */
interface Version extends Placed<Transaction> {
  readonly record: NamedRecord;
}

/** Every state of every name. It shares no code with the server's state machine. */
class ReplayedStore {
  private readonly versions = { files: new Map<string, Version[]>(), keys: new Map<string, Version[]>() };

  names(of: NameSpace): string[] {
    return [...this.versions[of].keys()];
  }

  recordAt(of: NameSpace, name: string, revision: number): NamedRecord {
    return this.versionAt(of, name, revision)?.record ?? absent(name);
  }

  /** The transaction that last changed the name up to this revision, as a list of at most one. */
  lastWriter(of: NameSpace, name: string, revision: number): Transaction[] {
    const version = this.versionAt(of, name, revision);
    return version === undefined ? [] : [version.operation];
  }

  /** The position of the first step whose condition fails at this revision; -1 if all conditions hold. */
  firstFailing(steps: readonly Step[], revision: number): number {
    return steps.findIndex((step) => {
      const record = this.recordAt(...nameIn(step), revision);
      if ('file' in step && step.version !== undefined && step.version !== nextVersion(record)) return true;
      return ![undefined, record.revision, ...(isLive(record) ? [] : [0])].includes(step.ifRevision);
    });
  }

  /** @param revision higher than that of all earlier calls */
  apply(operation: Transaction, revision: number): void {
    for (const step of operation.steps) {
      const [of, name] = nameIn(step);
      const record = recordAfter(step, this.recordAt(of, name, revision), revision);
      if (record === undefined) continue;
      const versions = this.versions[of].get(name) ?? [];
      versions.push({ operation, revision, record });
      this.versions[of].set(name, versions);
    }
  }

  private versionAt(of: NameSpace, name: string, revision: number): Version | undefined {
    const versions = this.versions[of].get(name) ?? [];
    return versions[countUpTo(versions, revision) - 1];
  }
}

/** The record that the step writes; undefined if it changes nothing. */
function recordAfter(step: Step, before: NamedRecord, revision: number): NamedRecord | undefined {
  const { name } = before;
  const isDeleted = step.delete === true && isLive(before);
  if ('file' in step) {
    const hashlist = isDeleted ? ['0'] : step.hashlist;
    return hashlist === undefined ? undefined : { name, revision, version: nextVersion(before), hashlist };
  }
  if (step.value === undefined) return isDeleted ? absent(name) : undefined;
  return { name, revision, value: step.value, ...(step.ttl_ms === undefined ? {} : { ttl_ms: step.ttl_ms }) };
}

function absent(name: string): NamedRecord {
  return { name, revision: 0, removed: true };
}

function isLive(record: NamedRecord): boolean {
  return 'hashlist' in record ? !TOMBSTONES.includes(JSON.stringify(record.hashlist)) : 'value' in record;
}

function nextVersion(record: NamedRecord): number {
  return 'version' in record ? record.version + 1 : 1;
}

function nameIn(step: Step): [NameSpace, string] {
  return 'file' in step ? ['files', step.file] : ['keys', step.key];
}

/** How many of the items, which are sorted by revision, have at most this revision. */
function countUpTo(items: readonly { readonly revision: number }[], revision: number): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((items[middle]?.revision ?? Infinity) <= revision) low = middle + 1;
    else high = middle;
  }
  return low;
}

function firstOf<T>(items: readonly T[], check: (item: T) => Result | undefined): Result | undefined {
  for (const item of items) {
    const result = check(item);
    if (result !== undefined) return result;
  }
  return undefined;
}

function textOf(record: NamedRecord): string {
  return canonicalJson({ ...record });
}

function labelOf({ kind, id }: RevisionOperation): string {
  return `${{ transact: 'transaction', getRecords: 'read', copy: 'copy' }[kind]} #${id}`;
}
