import { TermRuns } from './termRuns.js';
import { InvariantViolation, type ConflictHint, type Entry, type EntryId } from './types.js';

/** An entry's share of the byte limits: its command in UTF-16 units and a constant for the rest. */
export function entryBytes(entry: Entry): number {
  return entry.command.length + 32;
}

/** The number of entries at the end of the log that a server exposes for display. */
const TAIL_ENTRIES = 48;

/** The end of a log, and the identity of the entry before it. */
export interface LogTail {
  readonly base: EntryId;
  readonly entries: readonly Entry[];
}

/** What stays in memory of the entries at the beginning of a log that only the storage holds. */
export interface ReleasedEntries {
  readonly terms: TermRuns;
  readonly membershipEntries: readonly Entry[];
  /** Their size, as by {@link entryBytes}. */
  readonly bytes: number;
}

/** Whether the entry says who the members are. */
export function isMembershipEntry({ kind }: Entry): boolean {
  return kind !== 'command' && kind !== 'noop';
}

/**
 * A server's log: entries `firstIndex` to `lastIndex`, and the identity of the entry before them (index 0,
 * term 0 until the log is compacted). It also knows how far it is durable: `stableIndex` follows the
 * completions of storage batches.
 *
 * A log can be as large as the state, so its older entries may be *released*: the storage holds them, and only their
 * terms stay here. The core asks the driver for the released entries that it needs (`Output.entriesWanted`).
 *
 *     base | released: terms only | held in memory
 *            firstIndex             releasedIndex + 1 .. lastIndex
 */
export class RaftLog {
  /** The size of the entries that are held in memory. */
  heldBytes = 0;
  /** Released entries that the driver has read back. They are available for one step. */
  page: readonly Entry[] = [];
  private released: TermRuns;
  private readonly entries: Entry[] = [];
  /** The entries that say who the members are. The array is replaced whenever they change. */
  membershipEntries: readonly Entry[] = [];
  private stable: number;
  /**
   * Batch `batch` truncates the log after `index`. Until it completes, completions of earlier batches must not mark
   * anything above `index` as stable: the entry that they wrote is gone from the disk, even if the same one has come
   * back here.
   *
   *     batch 7 writes     1 2 3 4
   *     batch 8 truncates  1 2        barrier {batch: 8, index: 2}
   *     batch 9 writes     1 2 3 4    the same entries 3 and 4
   *
   * When 7 completes, 3 and 4 are not stable; they are when 9 completes.
   */
  private barrier = { batch: 0, index: 0 };
  private completedBatch = 0;

  /** @param recovered entries read from storage, contiguous after `base`, or after `released` */
  constructor(
    recovered: readonly Entry[] = [],
    private base: EntryId = { term: 0, index: 0 },
    released?: ReleasedEntries,
  ) {
    this.released = released?.terms ?? TermRuns.after(base);
    this.membershipEntries = released?.membershipEntries ?? [];
    this.append(recovered);
    this.stable = this.lastIndex;
  }

  get firstIndex(): number {
    return this.base.index + 1;
  }

  get lastIndex(): number {
    return this.releasedIndex + this.entries.length;
  }

  /** The entries after this index are held in memory. */
  get releasedIndex(): number {
    return this.released.lastIndex;
  }

  get lastTerm(): number {
    return this.entries.at(-1)?.term ?? this.released.last.term;
  }

  /** The last index that is known to be durable here. */
  get stableIndex(): number {
    return this.stable;
  }

  /** The term of the entry at `index`, or undefined when the log does not hold it. */
  termAt(index: number): number | undefined {
    if (index > this.releasedIndex) return this.entryAt(index)?.term;
    return index < this.base.index ? undefined : this.released.termAt(index);
  }

  /** Whether no entry after `index` has been compacted away. */
  continuesFrom(index: number): boolean {
    return index >= this.base.index;
  }

  /** Undefined for a released entry, unless it is in the current {@link page}. */
  entryAt(index: number): Entry | undefined {
    const { releasedIndex, page } = this;
    if (index > releasedIndex) return this.entries[index - releasedIndex - 1];
    const entry = page[0] && page[index - page[0].index];
    // The log may have been truncated while the page was read. The same index and term mean the same entry.
    return entry?.term === this.termAt(index) ? entry : undefined;
  }

  /** Those of the entries `from` to `to`, both included, that are held in memory. */
  slice(from: number, to: number): Entry[] {
    const { releasedIndex } = this;
    return this.entries.slice(Math.max(0, from - releasedIndex - 1), Math.max(0, to - releasedIndex));
  }

  /** The newest entries, or as many as there are. */
  get tail(): LogTail {
    const from = Math.max(this.releasedIndex + 1, this.lastIndex - TAIL_ENTRIES + 1);
    return {
      base: { term: this.termAt(from - 1) ?? 0, index: from - 1 },
      entries: this.slice(from, this.lastIndex),
    };
  }

  /**
   * Entries `from` to `to`, within the limits and up to the first that is not in memory. The first entry is included
   * however large it is.
   */
  batch(from: number, to: number, entriesMax = Infinity, bytesMax = Infinity): Entry[] {
    const batch: Entry[] = [];
    let bytes = 0;
    for (let index = from; index <= to && batch.length < entriesMax; index += 1) {
      const entry = this.entryAt(index);
      if (entry === undefined) break;
      bytes += entryBytes(entry);
      if (batch.length > 0 && bytes > bytesMax) break;
      batch.push(entry);
    }
    return batch;
  }

  /** Appends entries that continue the log. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (entry.index !== this.lastIndex + 1 || entry.term < this.lastTerm) {
        throw new InvariantViolation(
          `entry ${entry.index} of term ${entry.term} cannot follow entry ${this.lastIndex} of term ${this.lastTerm}`,
        );
      }
      this.entries.push(entry);
      this.heldBytes += entryBytes(entry);
      if (isMembershipEntry(entry)) this.setMembershipEntries([...this.membershipEntries, entry]);
    }
  }

  /** Releases the oldest entries, none after `index`, until `bytesMax` are held. They must be durable. */
  release(index: number, bytesMax: number): void {
    let count = 0;
    let bytes = this.heldBytes;
    for (const entry of this.entries) {
      if (entry.index > index || bytes <= bytesMax) break;
      bytes -= entryBytes(entry);
      count += 1;
    }
    if (count > 0) this.released = this.released.append(this.remove(0, count));
  }

  private remove(position: number, count = Infinity): Entry[] {
    const removed = this.entries.splice(position, count);
    for (const entry of removed) this.heldBytes -= entryBytes(entry);
    return removed;
  }

  private setMembershipEntries(entries: readonly Entry[]): void {
    if (entries.length !== this.membershipEntries.length) this.membershipEntries = entries;
  }

  /**
   * Drops `index` and everything after it.
   *
   * @param batch number of the storage batch that will make the truncation durable
   */
  truncateFrom(index: number, batch: number): void {
    if (index < this.firstIndex) throw new InvariantViolation(`truncation at ${index}, before the log`);
    this.remove(Math.max(0, index - this.releasedIndex - 1));
    if (index <= this.releasedIndex) this.released = this.released.truncateFrom(index);
    this.setMembershipEntries(this.membershipEntries.filter((entry) => entry.index < index));
    this.stable = Math.min(this.stable, index - 1);
    const isOpen = this.completedBatch < this.barrier.batch;
    this.barrier = { batch, index: isOpen ? Math.min(this.barrier.index, index - 1) : index - 1 };
  }

  /**
   * Drops `index` and everything before it; a snapshot holds their effects. The entry at `index` must be in the log.
   */
  compactTo(index: number): void {
    const term = this.termAt(index);
    if (term === undefined)
      throw new InvariantViolation(`compaction to ${index}, which the log does not hold`);
    this.remove(0, index - this.releasedIndex);
    this.released = this.released.compactTo({ term, index });
    this.setMembershipEntries(this.membershipEntries.filter((entry) => entry.index > index));
    this.base = { term, index };
  }

  /**
   * Drops everything: a snapshot that ends with `last` takes its place.
   *
   * @param batch number of the storage batch that will make this durable
   */
  resetTo(last: EntryId, batch: number): void {
    this.remove(0);
    this.released = TermRuns.after(last);
    this.setMembershipEntries([]);
    this.base = last;
    this.stable = 0;
    this.barrier = { batch, index: 0 };
  }

  /**
   * Batch `batch`, written when the log ended in `last`, is durable, and so are all earlier ones. Entries truncated
   * since then are not stable, even if the same ones have been appended again.
   */
  persisted(batch: number, last: EntryId): void {
    this.completedBatch = batch;
    if (this.termAt(last.index) !== last.term) return;
    const index = batch < this.barrier.batch ? Math.min(last.index, this.barrier.index) : last.index;
    this.stable = Math.max(this.stable, index);
  }

  /** Whether a candidate's log is at least as up-to-date as this one (section 5.4.1): last term first, then length. */
  isUpToDate(lastLogTerm: number, lastLogIndex: number): boolean {
    if (lastLogTerm !== this.lastTerm) return lastLogTerm > this.lastTerm;
    return lastLogIndex >= this.lastIndex;
  }

  /**
   * Where a leader should look next after the consistency check failed at `prevLogIndex` (end of section 5.3): the term
   * of the entry there, and the first entry of that term, so that the leader skips a whole term with each probe.
   *
   *     leader    1 1 1 4 4 6 6     prevLogIndex 7
   *     follower  1 1 1 2 2 2 2     hint {term: 2, index: 4}
   *
   * The leader has no entry of term 2, and tries the entry before index 4.
   */
  conflictHint(prevLogIndex: number): ConflictHint {
    const term = this.termAt(prevLogIndex);
    if (term === undefined) return { term: 0, index: this.lastIndex + 1 };
    return { term, index: Math.min(prevLogIndex, this.lastIndexOfTermAtMost(term - 1, prevLogIndex) + 1) };
  }

  /** The last index at or below `from` whose entry has a term of at most `term`. */
  lastIndexOfTermAtMost(term: number, from: number): number {
    let high = Math.min(from, this.lastIndex);
    // Terms never decrease along a log, which may have millions of entries.
    for (let low = this.base.index; low < high;) {
      const middle = Math.ceil((low + high) / 2);
      if ((this.termAt(middle) ?? 0) > term) high = middle - 1;
      else low = middle;
    }
    return high;
  }
}
