import type { ChangeResult } from '../../protocol/command.js';
import { SnapshotError, type PartLoader, type StatePart } from './statePart.js';

/** The number of timelines that are remembered. Must be the same on every server. */
const TIMELINES_MAX = 1_000;

/**
 * A part of the log that was written within one term, named by a random id. Two logs can have the same indexes and
 * terms, for example after an in-memory cluster has restarted, but they never have the same timeline.
 */
interface Timeline {
  readonly id: string;
  readonly term: number;
  /** Its last revision; absent while the timeline is open. */
  readonly until?: number;
}

interface Numbering {
  /** The revision of the entry that enabled revisions, which everything written before that entry shares. */
  readonly first: number;
  /** The difference between a revision and its log index. It never decreases. */
  readonly offset: number;
  /** The first revision after the last restore of the cluster. Releases up to 0.5 did not record it. */
  readonly restoredAt?: number;
  /** Oldest first. Only the last timeline can be open. */
  readonly timelines: readonly Timeline[];
}

/** The snapshot record; omitted while revisions are not enabled. */
export interface RevisionsRecord {
  readonly revisions: Numbering;
}

/**
 * Numbers the changes of files and keys, and identifies the log that the numbers belong to. An entry's revision is
 * its log index plus an offset, which lets a restored cluster continue above the revisions of the lost cluster.
 */
export class Revisions implements StatePart<RevisionsRecord> {
  private numbering: Numbering | undefined;
  private term = 0;

  /** @param index returns the index of the entry that is being applied, or else of the last applied entry */
  constructor(
    private readonly index: () => number,
    private readonly timelinesMax = TIMELINES_MAX,
  ) {}

  get isEnabled(): boolean {
    return this.numbering !== undefined;
  }

  /** The revision of the entry that is being applied, or else of the last applied entry. */
  get current(): number {
    return this.index() + (this.numbering?.offset ?? 0);
  }

  /** The revisions before this one belong to a lost cluster, whose last changes may be unknown. */
  get restoredAt(): number {
    return this.numbering?.restoredAt ?? this.numbering?.offset ?? 0;
  }

  /** The term of the last entry that this process has applied. */
  get appliedTerm(): number {
    return this.term;
  }

  /** The revision of a stored file or key. A record that was written before revisions were enabled stores none. */
  of(record: { readonly revision?: number | undefined }): number {
    return record.revision ?? this.numbering?.first ?? 0;
  }

  /** The id of the open timeline, if there is one. */
  get timeline(): string | undefined {
    const last = this.numbering?.timelines.at(-1);
    return last?.until === undefined ? last?.id : undefined;
  }

  /** Whether this server's log includes the given timeline up to the given revision. */
  includes(id: string, revision: number): boolean {
    // A forwarded `beginTimeline` that was retried can open the same timeline again in a later term.
    const timeline = this.numbering?.timelines.findLast((each) => each.id === id);
    return timeline !== undefined && revision <= (timeline.until ?? this.current);
  }

  /** Called before each entry is applied. The first entry of a new term closes the open timeline. */
  enterTerm(term: number): void {
    this.term = term;
    const { numbering } = this;
    const last = numbering?.timelines.at(-1);
    if (numbering === undefined || last === undefined || last.until !== undefined || last.term === term)
      return;
    const closed = { ...last, until: this.current - 1 };
    this.numbering = { ...numbering, timelines: [...numbering.timelines.slice(0, -1), closed] };
  }

  /**
   * Enables revisions from the current entry on.
   * @param atLeast begins anew: the current entry gets at least this revision, and all timelines are dropped
   */
  enable(atLeast?: number): void {
    if (this.numbering !== undefined && atLeast === undefined) return;
    const offset = Math.max(this.numbering?.offset ?? 0, (atLeast ?? 0) - this.index());
    this.numbering = {
      first: this.numbering?.first ?? this.index() + offset,
      offset,
      timelines: [],
      ...(atLeast !== undefined && { restoredAt: this.index() + offset }),
    };
  }

  /** Opens a timeline, unless one is open already. @param atLeast as for {@link enable} */
  beginTimeline(id: string, atLeast?: number): ChangeResult {
    this.enable(atLeast);
    if (this.numbering === undefined || this.timeline !== undefined) return 'refused';
    const timelines = [...this.numbering.timelines, { id, term: this.term }].slice(-this.timelinesMax);
    this.numbering = { ...this.numbering, timelines };
    return 'applied';
  }

  records(): Iterator<unknown> {
    const records: RevisionsRecord[] = this.numbering === undefined ? [] : [{ revisions: this.numbering }];
    return records.values();
  }

  load(): PartLoader<RevisionsRecord> {
    let loaded: Numbering | undefined;
    return {
      add: ({ revisions }) => {
        if (!isNumbering(revisions) || loaded !== undefined)
          throw new SnapshotError('a record of the snapshot does not describe revisions, or is a duplicate');
        loaded = revisions;
      },
      install: () => {
        this.numbering = loaded;
      },
    };
  }
}

/** Whether the value is a safe integer that is not negative. */
export function isWholeNumber(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function isNumbering(value: unknown): boolean {
  const { first, offset, timelines } = (value ?? {}) as Partial<Record<keyof Numbering, unknown>>;
  return (
    isWholeNumber(first) && isWholeNumber(offset) && Array.isArray(timelines) && timelines.every(isTimeline)
  );
}

function isTimeline(value: unknown): boolean {
  const { id, term, until } = (value ?? {}) as Partial<Record<keyof Timeline, unknown>>;
  return (
    typeof id === 'string' && Number.isSafeInteger(term) && (until === undefined || isWholeNumber(until))
  );
}
