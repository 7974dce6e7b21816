import { type Attribution, attributionOf } from '../../protocol/authors.js';
import { bytesOfName, stepOnKey } from '../../protocol/binaryNames.js';
import type { Moment } from '../../protocol/history.js';
import { listRecords, versionsOf } from '../../protocol/pagedReads.js';
import { liveRecord, type NamedRecord, type NameSpace, NOUNS, type Step } from '../../protocol/records.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import type { RevertStore } from '../../revert/store.js';
import { cancellable } from './cancellation.js';
import { abortError, conflict, revisionMismatch } from '../cluster/errors.js';
import { FAILS_WHEN_FULL } from '../cluster/internals.js';
import type { FairLock } from './lock.js';
import { requireName, requireOptions } from './strictOptions.js';
import { type RecordCalls, watchRecords } from './recordCalls.js';
import type { OperationOptions } from '../cluster/operation.js';

/** The options of a read. */
export interface ReadOptions extends OperationOptions {
  /** Reads the state at this past moment; see {@link isCompacted}. */
  readonly at?: Moment | undefined;
}

/** The conditions of a write. If a condition fails, the write rejects with an error for which {@link isConflict} is true. */
export interface WriteOptions extends OperationOptions {
  /** The name must have this revision; 0 means that the name must not exist. */
  readonly ifRevision?: number;
  /** This lock must still be held. */
  readonly lock?: FairLock;
}

/** The options of {@link Collection.watch}. */
export interface WatchOptions {
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined;
  /** Watches only this name, and not the longer names that begin with it. */
  readonly exact?: boolean | undefined;
  /** Skips no intermediate state, and adds authors and notes. The watch then fails if it falls behind the history; see {@link isCompacted}. */
  readonly everyChange?: boolean | undefined;
}

/** A write with the new entry, or a deletion. */
export type Change<Entry> =
  | (Entry & { readonly type: 'set' })
  | { readonly type: 'delete'; readonly name: string; readonly revision: number };

/** @inline */
interface Timed {
  readonly time: string | undefined;
}

/** Indicates that the changes yielded so far, applied in order, give the state of the store at `revision`. */
export interface Progress {
  readonly type: 'progress';
  readonly revision: number;
}

/**
 * The methods that {@link Keys} and {@link Files} share. All reads are linearizable.
 *
 * @group The client
 */
export abstract class Collection<Entry> {
  /** @internal */
  constructor(
    /** @internal @hidden */ protected readonly client: RecordCalls,
    private readonly of: NameSpace,
  ) {}

  /** Returns the entry of a name, which includes its revision, or undefined if the name does not exist. */
  async entry(name: string, options: ReadOptions = {}): Promise<Entry | undefined> {
    const limits = requireOptions(options, ['at']);
    const found = await this.client.getRecords(
      { [this.of]: [requireName(name, this.of)], at: options.at },
      limits,
    );
    const record = liveRecord(found[this.of][0]);
    return record && this.entryOf(record);
  }

  /** Yields the entries under a prefix in the order of their names. They are read first, all as of one revision. */
  async *list(prefix = '', options: ReadOptions = {}): AsyncIterableIterator<Entry> {
    const client = withLimits(this.client, requireOptions(options, ['at']));
    const { records } = await listRecords(client, { of: this.of, prefix, at: options.at });
    const live = [...records.values()].filter((each) => liveRecord(each) !== undefined && this.shows(each));
    for (const record of live.sort((a, b) => (bytesOfName(a.name) < bytesOfName(b.name) ? -1 : 1))) {
      if (options.signal?.aborted === true) throw abortError(options.signal, 'notDone');
      yield this.entryOf(record);
    }
  }

  /**
   * Yields the current entries under a prefix, and then their changes. The watch waits through outages, and may repeat
   * entries afterwards. The iteration ends on `break`, when `signal` is aborted, and when the client is closed.
   */
  watch(prefix: string, options?: WatchOptions): AsyncIterableIterator<Change<Entry> & Attribution>;
  /**
   * With `progress`, the watch also yields a progress event after the current entries, and after each later group of
   * complete transactions.
   */
  watch(
    prefix: string,
    options: WatchOptions & { readonly progress: true },
  ): AsyncIterableIterator<Change<Entry> | Progress>;
  watch(
    prefix: string,
    options: WatchOptions & { readonly progress?: true } = {},
  ): AsyncIterableIterator<Change<Entry> | Progress> {
    requireOptions(options, ['exact', 'everyChange', 'progress'], ['signal']);
    return cancellable(
      (signal) => this.changes(prefix, { ...options, signal }),
      () => options.signal,
    );
  }

  /** Yields the versions of a name that the history has, newest first. `time` is absent for about a second after a write. */
  async *versions(
    name: string,
    options: OperationOptions = {},
  ): AsyncIterableIterator<Change<Entry> & Attribution & Timed> {
    const client = withLimits(this.client, requireOptions(options));
    for await (const version of versionsOf(client, this.of, requireName(name, this.of))) {
      if (options.signal?.aborted === true) throw abortError(options.signal, 'notDone');
      yield Object.assign(this.changeOf(version), { time: version.time });
    }
  }

  /** Deletes a name, if it exists. */
  async delete(name: string, options: WriteOptions = {}): Promise<void> {
    requireName(name, this.of);
    const step = this.of === 'keys' ? stepOnKey(name) : { file: name };
    await writeStep(this.client, { ...step, delete: true }, options);
  }

  /** @internal */
  protected abstract entryOf(record: NamedRecord): Entry & object;

  private async *changes(
    prefix: string,
    { exact, everyChange, progress, signal }: WatchOptions & { readonly progress?: true },
  ): AsyncIterable<Change<Entry> | Progress> {
    const names = exact ? { name: prefix } : { prefix };
    const query = { of: this.of, ...names, binaryNames: true, everyChange, signal };
    const known = new Set<string>();
    /** The known names that a new listing has not confirmed yet. */
    let unconfirmed = new Set<string>();
    for await (const { records, revision, isReset, isComplete } of watchRecords(this.client, query)) {
      if (isReset) unconfirmed = new Set(known);
      for (const { name } of records) unconfirmed.delete(name);
      const removal = (name: string): NamedRecord => ({ name, revision, removed: true });
      const gone = isComplete ? [...unconfirmed].map(removal) : [];
      if (isComplete) unconfirmed.clear();
      for (const record of [...records, ...gone].filter((each) => this.shows(each))) {
        if (signal?.aborted === true) return;
        const change = this.changeOf(record);
        if (change.type === 'set') known.add(record.name);
        if (change.type === 'set' || known.delete(record.name)) yield change;
      }
      if (isComplete && progress) yield { type: 'progress', revision };
    }
  }

  /** Extends the entry, because a copy would lack the `text` that refuses a binary value. */
  private changeOf(record: NamedRecord & Attribution): Change<Entry> {
    const { name, revision } = record;
    return liveRecord(record) === undefined
      ? { type: 'delete', name, revision, ...attributionOf(record) }
      : Object.assign(this.entryOf(record), { type: 'set' } as const, attributionOf(record));
  }

  /** Hides the entries in which sync keeps permissions and times. */
  private shows({ name }: NamedRecord): boolean {
    return this.of === 'keys' || !isAttributesEntry(name);
  }
}

/** @internal Runs one step under the conditions of the options, and returns its revision. */
export async function writeStep(
  client: RecordCalls,
  step: Step,
  options: WriteOptions,
  epoch?: number,
): Promise<number> {
  const limits = requireOptions(options, ['ifRevision', 'lock']);
  const { ifRevision } = options;
  const steps = [ifRevision === undefined ? step : { ...step, ifRevision }];
  const outcome = await transactUnder(client, options, steps, { ...limits, epoch });
  if (outcome.applied) return outcome.revision;
  const [name, noun] = 'key' in step ? [step.key, NOUNS.keys] : [step.file, NOUNS.files];
  throw conflict('refused', revisionMismatch(name, ifRevision, noun));
}

/** @internal Runs a transaction, but rejects if the lock is no longer held. */
export async function transactUnder(
  client: RecordCalls,
  { lock }: Pick<WriteOptions, 'lock'>,
  ...[steps, options]: Parameters<RecordCalls['transact']>
): ReturnType<RecordCalls['transact']> {
  if (lock === undefined) return client.transact(steps, options);
  const { fence } = lock;
  const outcome = await client.transact([...fence, ...steps], options);
  if (outcome.applied) return outcome;
  if (outcome.failed >= fence.length) return { applied: false, failed: outcome.failed - fence.length };
  throw conflict('refused', 'the lock is no longer held; nothing was changed');
}

/** @internal The client for code that makes many calls, each with these limits. */
export function withLimits(
  client: Pick<RecordCalls, keyof RevertStore['client']>,
  limits: OperationOptions,
): RevertStore['client'] {
  return {
    getChanges: (query) => client.getChanges(query, limits),
    getVersions: (query) => client.getVersions(query, limits),
    getRecords: (names) => client.getRecords(names, limits),
    getHistory: (options) => client.getHistory({ ...options, ...limits }),
    holdHistory: (query) => client.holdHistory(query, limits),
    transact: (steps, options) =>
      client.transact(steps, { ...options, ...limits, ...{ [FAILS_WHEN_FULL]: true } }),
  };
}
