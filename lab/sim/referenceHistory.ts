import type { NamedChange, NamedRecord, UnchangedPrefix } from '../../src/protocol/records.js';
import type { Revised } from '../../src/server/stateMachine/changeIndex.js';
import type { History } from '../../src/server/stateMachine/history.js';
import { bytesOfRecord, bytesOfValue } from '../../src/protocol/sizes.js';
import { ReferenceArchive } from './referenceArchive.js';

const CHANGE_BYTES = 96;
const ARCHIVE_BYTES_MAX = 16 * 1024 * 1024;
const ARCHIVE_FOR_MS = 30 * 24 * 60 * 60 * 1000;

interface Change extends NamedChange {
  readonly previous: NamedRecord | undefined;
  readonly bytes: number;
  /** Whether the name was a file or a permanent key before or after it. Unknown until its entry ends. */
  isArchivable?: boolean;
}

/** The history of files or of keys in the reference implementation: an array of changes with whole records. */
export class ReferenceHistory {
  changes: readonly Change[] = [];
  budget = 0;
  compacted = 0;
  /** A reader of every change that is behind this revision may have missed a change. */
  horizon = 0;
  /** The compaction revision that a client of etcd has set under a retention time. */
  hiddenBefore = 0;
  /** By name, whether the change is still kept or not. */
  readonly lastChanges = new Map<string, number>();
  archive: ReferenceArchive<Change> | undefined;
  /** The compacted changes that the archive gets when the entry ends. No run has more than an entry can move. */
  private moving: readonly Change[] = [];
  private forMs = 0;
  private dates: readonly (readonly [revision: number, atMs: number, afterMs?: number])[] = [];
  private held: { readonly revision: number; readonly untilMs: number } | null = null;

  get bytes(): number {
    return this.changes.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The changes of the archive and of the queue. */
  get kept(): Change[] {
    return [...(this.archive?.changes ?? []), ...this.changes];
  }

  /** @param isAppend the previous list takes no space, because the next version contains it */
  add(name: string, revision: number, previous: NamedRecord | undefined, isAppend: boolean): void {
    if (this.budget === 0) return;
    this.lastChanges.set(name, revision);
    const isFree = previous === undefined || 'removed' in previous || isAppend;
    const size = isFree ? 0 : bytesOfValue('value' in previous ? previous.value : previous.hashlist);
    const bytes = CHANGE_BYTES + bytesOfRecord(name, size);
    this.changes = [...this.changes, { name, revision, previous, bytes }];
  }

  keep(revision: number, budget = this.budget, forMs = this.forMs): void {
    if (budget === 0 || this.budget === 0) {
      this.compact(revision);
      this.horizon = revision;
      this.archive = undefined;
    }
    this.budget = budget;
    this.forMs = forMs;
  }

  compact(revision: number): void {
    this.shorten(revision);
    this.discardArchived(revision);
  }

  /** Moves the changes before a revision to the archive, and evicts from there. */
  trim(revision: number, archiveBytes: number): void {
    this.shorten(revision);
    for (const change of this.moving) if (change.isArchivable === true) this.archive?.add(change);
    this.moving = [];
    this.archive?.evictTo(archiveBytes);
  }

  private discardArchived(revision: number): void {
    this.moving = this.moving.filter((each) => each.revision >= revision);
    this.archive?.discardBefore(revision);
    this.dates = this.dates.filter(([dated]) => dated >= (this.archive?.start ?? this.compacted));
  }

  private shorten(revision: number): void {
    this.moving = [...this.moving, ...this.changes.filter((each) => each.revision < revision)];
    this.compacted = Math.max(this.compacted, revision);
    this.horizon = this.changes.findLast((each) => each.revision < revision)?.revision ?? this.horizon;
    this.changes = this.changes.filter((each) => each.revision >= revision);
    if (this.archive === undefined) this.dates = this.dates.filter(([dated]) => dated >= revision);
  }

  /** Ends an entry. Compacts whole revisions, except the newest, until the budget is met. */
  settle(hasArchive: boolean, recordOf: (name: string) => NamedRecord | undefined): void {
    if (hasArchive && this.budget > 0) this.archive ??= new ReferenceArchive(this.compacted);
    for (const [at, change] of this.changes.entries()) {
      if (change.isArchivable !== undefined) continue;
      const next = this.changes.slice(at + 1).find(({ name }) => name === change.name);
      change.isArchivable = [
        change.previous,
        next === undefined ? recordOf(change.name) : next.previous,
      ].some((record) => record !== undefined && !('lease' in record || 'ttl_ms' in record));
    }
    for (const revision of [...new Set(this.changes.map((each) => each.revision))].slice(0, -1)) {
      const isHeld = this.held !== null && revision >= this.held.revision;
      if (this.bytes <= (isHeld ? 2 : 1) * this.budget) break;
      this.shorten(revision + 1);
    }
    this.trim(0, Math.min(this.budget, ARCHIVE_BYTES_MAX));
  }

  isReadable(revision: number): boolean {
    return this.budget > 0 && revision >= this.compacted;
  }

  isUnchanged({ prefix, since }: UnchangedPrefix): boolean {
    const isLater = ({ name, revision, isArchivable }: Change): boolean =>
      revision > since && isArchivable === true && name.startsWith(prefix);
    return since >= (this.archive?.oldestUnder(prefix) ?? Infinity) && !this.kept.some(isLater);
  }

  /** Whether the archive proves what a file was at a revision. */
  isArchived(name: string, revision: number, found: NamedRecord | undefined): boolean {
    const { archive } = this;
    if (archive === undefined || revision < archive.start) return false;
    return revision >= (found?.revision ?? archive.oldestFor(name));
  }

  hold(revision: number, untilMs: number): boolean {
    if (this.budget === 0 || revision < (this.archive?.start ?? this.compacted)) return false;
    this.held = {
      revision: Math.min(revision, this.held?.revision ?? Infinity),
      untilMs: Math.max(untilMs, this.held?.untilMs ?? 0),
    };
    return true;
  }

  compactForEtcd(asked: number, nowMs: number): void {
    const revision = Math.min(asked, this.changes.at(-1)?.revision ?? this.compacted);
    this.hiddenBefore = Math.max(this.hiddenBefore, revision);
    if (this.forMs > 0) this.compact(Math.min(revision, this.expiredBefore(nowMs - this.forMs)));
    else if (this.archive === undefined) this.compact(Math.min(revision, this.held?.revision ?? revision));
  }

  private expiredBefore(timeMs: number): number {
    const expired = this.dates.findLast(
      ([, atMs], at) => atMs <= timeMs && this.dates.slice(0, at).every(([, earlierMs]) => earlierMs <= atMs),
    );
    return Math.min(expired?.[0] ?? 0, this.held?.revision ?? Infinity);
  }

  /** Discards the expired changes of the archive, and most of its dates without changes if there are many. */
  private ageArchive(nowMs: number): void {
    const { archive, compacted } = this;
    if (archive === undefined) return;
    const expired = Math.min(compacted, this.expiredBefore(nowMs - (this.forMs || ARCHIVE_FOR_MS)));
    if (archive.changes.some(({ revision }) => revision < expired)) this.discardArchived(expired);
    const { dates } = this;
    if (dates.filter(([dated]) => dated < compacted).length <= Math.floor(1.25 * archive.changes.length) + 64)
      return;
    this.dates = dates.filter(
      ([dated], at) =>
        at === 0 ||
        dated >= compacted ||
        archive.changes.some(({ revision }) => revision <= dated && revision > (dates[at - 1]?.[0] ?? 0)),
    );
  }

  date(
    revision: number,
    atMs: number,
    interval?: { readonly seen: number; readonly seenAtMs: number },
  ): void {
    if (this.held !== null && this.held.untilMs <= atMs) this.held = null;
    this.ageArchive(interval?.seenAtMs ?? 0);
    const isDated = (this.dates.at(-1)?.[0] ?? -1) >= (this.changes.at(-1)?.revision ?? this.compacted);
    if (this.budget === 0 || isDated) return;
    if (interval !== undefined) {
      const undated = this.changes.filter((each) => each.revision > (this.dates.at(-1)?.[0] ?? 0));
      const wasSeen = [...undated, { revision }].every((each) => each.revision > interval.seen);
      this.dates = [...this.dates, [revision, atMs, wasSeen ? interval.seenAtMs : 0]];
    } else this.dates = [...this.dates.filter(([, earlierMs]) => earlierMs <= atMs), [revision, atMs]];
  }

  /** The record that the first later change has replaced, or else the current record. */
  at(name: string, revision: number, current: NamedRecord | undefined): NamedRecord | undefined {
    const next = this.kept.find((each) => each.name === name && each.revision > revision);
    return next === undefined ? current : next.previous;
  }

  /** Whether a server has the same settings, dates and order of changes. */
  matches(
    history: Pick<History<Revised>, 'retention' | 'frozen' | 'bytes' | 'dates' | 'archived' | 'oldestFor'>,
  ): boolean {
    const {
      bytesMax,
      forMs,
      compactionRevision,
      completeAfter,
      hold,
      etcdCompaction = 0,
    } = history.retention;
    const textOf = (changes: readonly NamedChange[], ...rest: readonly unknown[]): string =>
      JSON.stringify([changes.map(({ name, revision }) => [name, revision]), rest]);
    return (
      textOf(
        history.frozen(),
        history.bytes,
        history.archived?.bytes,
        this.kept.map(({ name }) => history.oldestFor({ prefix: name, isExact: true })),
        history.dates,
        bytesMax,
        forMs,
        compactionRevision,
        completeAfter,
        hold,
        etcdCompaction,
      ) ===
      textOf(
        this.kept,
        this.bytes,
        this.archive?.bytes,
        this.kept.map(({ name }) => this.archive?.oldestFor(name) ?? this.compacted),
        this.dates,
        this.budget,
        this.forMs,
        this.compacted,
        this.horizon,
        this.held,
        this.hiddenBefore,
      )
    );
  }
}
