import type { NamedChange, NamedRecord } from '../../src/protocol/records.js';
import type { Revised } from '../../src/server/stateMachine/changeIndex.js';
import type { History } from '../../src/server/stateMachine/history.js';
import { bytesOfRecord, bytesOfValue } from '../../src/protocol/sizes.js';

const CHANGE_BYTES = 96;

interface Change extends NamedChange {
  readonly previous: NamedRecord | undefined;
  readonly bytes: number;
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
  private forMs = 0;
  private dates: readonly (readonly [revision: number, atMs: number, afterMs?: number])[] = [];
  private held: { readonly revision: number; readonly untilMs: number } | null = null;

  get bytes(): number {
    return this.changes.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** @param isAppend the previous list takes no space, because the next version contains it */
  add(name: string, revision: number, previous: NamedRecord | undefined, isAppend: boolean): void {
    if (this.budget === 0) return;
    const isFree = previous === undefined || 'removed' in previous || isAppend;
    const size = isFree ? 0 : bytesOfValue('value' in previous ? previous.value : previous.hashlist);
    const bytes = CHANGE_BYTES + bytesOfRecord(name, size);
    this.changes = [...this.changes, { name, revision, previous, bytes }];
  }

  keep(revision: number, budget = this.budget, forMs = this.forMs): void {
    if (budget === 0 || this.budget === 0) {
      this.compact(revision);
      this.horizon = revision;
    }
    this.budget = budget;
    this.forMs = forMs;
  }

  compact(revision: number): void {
    this.compacted = Math.max(this.compacted, revision);
    this.horizon = this.changes.findLast((each) => each.revision < revision)?.revision ?? this.horizon;
    this.changes = this.changes.filter((each) => each.revision >= revision);
    this.dates = this.dates.filter(([dated]) => dated >= revision);
  }

  /** Drops whole revisions, except the newest, until the budget is met. */
  trim(): void {
    for (const revision of [...new Set(this.changes.map((each) => each.revision))].slice(0, -1)) {
      const isHeld = this.held !== null && revision >= this.held.revision;
      if (this.bytes <= (isHeld ? 2 : 1) * this.budget) return;
      this.compact(revision + 1);
    }
  }

  isReadable(revision: number): boolean {
    return this.budget > 0 && revision >= this.compacted;
  }

  hold(revision: number, untilMs: number): boolean {
    if (!this.isReadable(revision)) return false;
    this.held = {
      revision: Math.min(revision, this.held?.revision ?? Infinity),
      untilMs: Math.max(untilMs, this.held?.untilMs ?? 0),
    };
    return true;
  }

  compactForEtcd(asked: number, nowMs: number): void {
    const revision = Math.min(asked, this.changes.at(-1)?.revision ?? this.compacted);
    this.hiddenBefore = Math.max(this.hiddenBefore, revision);
    const expired = this.dates.findLast(
      ([, atMs], at) =>
        atMs <= nowMs - this.forMs && this.dates.slice(0, at).every(([, earlierMs]) => earlierMs <= atMs),
    );
    this.compact(
      Math.min(revision, this.forMs === 0 ? revision : (expired?.[0] ?? 0), this.held?.revision ?? revision),
    );
  }

  date(
    revision: number,
    atMs: number,
    interval?: { readonly seen: number; readonly seenAtMs: number },
  ): void {
    if (this.held !== null && this.held.untilMs <= atMs) this.held = null;
    const isDated = (this.dates.at(-1)?.[0] ?? -1) >= (this.changes.at(-1)?.revision ?? 0);
    if (this.budget === 0 || isDated) return;
    if (interval !== undefined) {
      const undated = this.changes.filter((each) => each.revision > (this.dates.at(-1)?.[0] ?? 0));
      const wasSeen = [...undated, { revision }].every((each) => each.revision > interval.seen);
      this.dates = [...this.dates, [revision, atMs, wasSeen ? interval.seenAtMs : 0]];
    } else this.dates = [...this.dates.filter(([, earlierMs]) => earlierMs <= atMs), [revision, atMs]];
  }

  /** The record that the first later change has replaced, or else the current record. */
  at(name: string, revision: number, current: NamedRecord | undefined): NamedRecord | undefined {
    const next = this.changes.find((each) => each.name === name && each.revision > revision);
    return next === undefined ? current : next.previous;
  }

  /** Whether a server has the same settings, dates and order of changes. */
  matches(history: Pick<History<Revised>, 'retention' | 'frozen' | 'bytes' | 'dates'>): boolean {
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
        history.dates,
        bytesMax,
        forMs,
        compactionRevision,
        completeAfter,
        hold,
        etcdCompaction,
      ) ===
      textOf(
        this.changes,
        this.bytes,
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
