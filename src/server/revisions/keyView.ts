import { bytesOfName } from '../../protocol/binaryNames.js';
import { ServiceError } from '../../protocol/errors.js';
import { TooLargeError } from '../../protocol/inputError.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { type History, historyOf } from '../stateMachine/history.js';
import { type KeyRange, boundsOf, isWithin } from '../stateMachine/keyRange.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { type NameRange, mergedNames, workOf } from '../stateMachine/sortedKeys.js';
import { type StoredValue, bytesOfStored } from '../stateMachine/storedValue.js';
import { plainValueOf } from '../stateMachine/etcdTxnCommand.js';

/** One version of a key. */
export interface KeyVersion {
  readonly name: string;
  readonly revision: number;
  readonly created: number;
  readonly version: number;
  readonly stored: StoredValue;
}

export interface RangeQuery extends KeyRange {
  /** 0 for the present. */
  readonly revision: number;
  /** @default no limit */
  readonly limit?: number | undefined;
  /** Keys that are equal in this member stay in the order of their names. @default the name */
  readonly sortBy?: 'version' | 'created' | 'revision' | 'value' | undefined;
  readonly isDescending?: boolean;
  readonly filter?: ((key: KeyVersion) => boolean) | undefined;
  /** What the caller will send to its client. @default 'values' */
  readonly wants?: 'count' | 'names' | 'values';
}

export interface RangeResult {
  readonly keys: readonly KeyVersion[];
  /** The number of keys in the range, regardless of the limit and the filter. */
  readonly count: number;
  readonly more: boolean;
}

const KEYS_PER_SLICE = 1_000;
/** The first slice runs at once, however many calls have arrived together, so it must be short. */
const KEYS_AT_ONCE = 32;
/** Sorting cannot yield to other work. */
const SORTED_KEYS_MAX = 100_000;
/** The memory of the objects that carry a key to a client. */
export const KEY_OBJECT_BYTES = 256;
/** The part of that which lasts until the client has read the answer. */
const KEY_VERSION_BYTES = 112;

export function keyVersionOf({ revisions }: ServiceState, name: string, stored: StoredValue): KeyVersion {
  const revision = revisions.of(stored);
  return { name, revision, created: stored.created ?? revision, version: stored.version ?? 1, stored };
}

/** The approximate memory that a key takes in an answer. */
export function answerBytesOf({ name, stored }: KeyVersion, withValue = true): number {
  return KEY_OBJECT_BYTES + (withValue ? bytesOfStored(name, stored) : name.length);
}

/** The history of keys. @throws ServiceError unless this server has all changes after this revision */
export function retainedHistory({ keys }: ServiceState, revision: number): History<StoredValue> {
  const history = historyOf(keys);
  if (history.isKept && history.inMemoryAfter <= revision) return history;
  throw new ServiceError(
    'timedOut',
    'the revision of this call was discarded before its answer was complete',
  );
}

/**
 * Counts memory for an answer. After a result of false, the reader keeps no keys, and only counts their size.
 * @param sharedBytes what the answer shares with the state, which counts only towards the limit of its size
 */
export type Reserve = (bytes: number, sharedBytes?: number) => boolean;

/** The keys at one revision. Entries may be applied, and the revision compacted, between the slices of a read. */
export class KeyView {
  /** These ranges are read at the next revision, so that a transaction sees its own writes so far. */
  private readonly written: NameRange[] = [];
  /** The work that is left in this slice. */
  private workLeft = KEYS_AT_ONCE;

  constructor(
    private readonly state: ServiceState,
    private readonly revision: number,
    private readonly reserve: Reserve = () => true,
  ) {}

  includeWrite(range: KeyRange): void {
    this.written.push(boundsOf(range));
  }

  /** @throws ServiceError if this server no longer has the revision; TooLargeError */
  *read(query: RangeQuery): Sliced<RangeResult> {
    const { limit = Infinity, sortBy, isDescending = false, filter, wants = 'values' } = query;
    const needed = wants === 'count' ? 0 : sortBy === undefined ? limit + 1 : Infinity;
    const found: KeyVersion[] = [];
    let count = 0;
    let matches = 0;
    const visit = (key: KeyVersion): boolean => {
      count += 1;
      if (matches < needed && filter?.(key) !== false) {
        matches += 1;
        const withValue = sortBy === undefined ? wants === 'values' : sortBy === 'value';
        const bytes = answerBytesOf(key, withValue);
        // Sorting by value copies the values.
        const copiedBytes = sortBy === 'value' ? bytes : KEY_VERSION_BYTES;
        if (this.reserve(copiedBytes, bytes - copiedBytes)) found.push(key);
        else found.length = 0;
      }
      // Within a transaction that has written, only the scan can count the keys.
      return matches < needed || this.written.length > 0;
    };
    if (query.end === undefined) {
      while (!this.linkSome()) yield;
      const key = this.get(query.key);
      if (key !== undefined) visit(key);
    } else {
      const bounds = boundsOf(query);
      const isReversed = isDescending && sortBy === undefined;
      const needsScan = needed > 0 || this.written.length > 0;
      if (!needsScan || !(yield* this.scan(bounds, isReversed, visit))) count = yield* this.count(bounds);
    }
    if (sortBy !== undefined && found.length > KEYS_AT_ONCE) yield;
    const keys = (sortBy === undefined ? found : sorted(found, sortBy, isDescending)).slice(0, limit);
    if (sortBy !== undefined && wants === 'values')
      for (const key of keys) this.reserve(0, answerBytesOf(key));
    return { keys, count, more: matches > limit };
  }

  private get history(): History<StoredValue> {
    return retainedHistory(this.state, this.revision);
  }

  /** Does a slice of the work that a read of the past would otherwise do at once. True if none is left. */
  private linkSome(): boolean {
    const { history } = this;
    return history.lastRevision <= this.revision || history.linkSome();
  }

  /** Returns true if it is time to yield. */
  private spend(work: number): boolean {
    if ((this.workLeft -= work) > 0) return false;
    this.workLeft = KEYS_PER_SLICE;
    return true;
  }

  private get(name: string): KeyVersion | undefined {
    const { state, written } = this;
    const bytes = written.length === 0 ? name : bytesOfName(name);
    const revision = this.revision + Number(written.some((range) => isWithin(range, bytes)));
    const stored = this.history.retainedAt(name, revision);
    return stored && keyVersionOf(state, name, stored);
  }

  /** Returns false if `visit` has ended the scan by returning false. */
  private *scan(
    bounds: NameRange,
    isReversed: boolean,
    visit: (key: KeyVersion) => boolean,
  ): Sliced<boolean> {
    for (let rest: NameRange | undefined = bounds; rest !== undefined;) {
      while (!this.linkSome()) yield;
      const names = this.namesIn(rest, isReversed);
      rest = undefined;
      for (const name of names) {
        const key = this.get(name);
        if (key !== undefined && !visit(key)) return false;
        if (!this.spend(workOf(name))) continue;
        rest = isReversed
          ? { ...bounds, end: bytesOfName(name) }
          : { ...bounds, from: `${bytesOfName(name)}\0` };
        yield;
        break;
      }
    }
    return true;
  }

  private namesIn(bounds: NameRange, isReversed: boolean): Iterable<string> {
    const { history } = this;
    const current = this.state.keys.sorted.range(bounds, isReversed);
    if (history.lastRevision <= this.revision) return current;
    return mergedNames(current, history.removedNames.range(bounds, isReversed), isReversed);
  }

  /** Corrects the current number by the later changes, so that each page of a listing does not scan all the rest. */
  private *count(bounds: NameRange): Sliced<number> {
    const { lastRevision } = this.history;
    let count = this.state.keys.sorted.count(bounds);
    if (lastRevision <= this.revision) return count;
    for (let counted = 0; ;) {
      while (!this.linkSome()) yield;
      const { history } = this;
      const { changes, cutAt = Infinity } = history.retainedSlice(this.revision + 1, counted, this.workLeft);
      for (const change of changes)
        if (change.revision <= lastRevision && isWithin(bounds, bytesOfName(change.name)))
          count += Number(change.previous !== undefined) - Number(history.writtenBy(change) !== undefined);
      counted += changes.length;
      if (this.spend(cutAt > lastRevision ? changes.length : Infinity)) yield;
      if (cutAt > lastRevision) return count;
    }
  }
}

function sorted(
  keys: KeyVersion[],
  sortBy: NonNullable<RangeQuery['sortBy']>,
  isDescending: boolean,
): KeyVersion[] {
  if (keys.length > SORTED_KEYS_MAX)
    throw new TooLargeError(
      `at most ${SORTED_KEYS_MAX} keys can be sorted, except by name; read a smaller range`,
    );
  const sign = isDescending ? -1 : 1;
  if (sortBy !== 'value') return keys.sort((a, b) => sign * (a[sortBy] - b[sortBy]));
  const values = keys.map((key) => ({ key, value: plainValueOf(key.stored) }));
  return values.sort((a, b) => sign * a.value.compare(b.value)).map(({ key }) => key);
}
