import type { StorageBatch } from '../../raft/output.js';
import type { TermRuns } from '../../raft/termRuns.js';
import type { EntryId, HardState, Identity } from '../../raft/types.js';
import type { SnapshotRecord } from './snapshotFiles.js';
import { isSame } from './storage.js';

/** The metadata of a log: everything but the entries and the snapshot themselves. */
export interface LogMeta {
  readonly hardState: HardState;
  /** The identity of the directory; null until the core has set it. */
  readonly identity: Identity | null;
  readonly base: EntryId;
  /** The log's last entry; equals `base` when the log is empty. */
  readonly last: EntryId;
  readonly snapshot: SnapshotRecord | null;
}

/** A batch and its effect on the log. */
export interface LogChange {
  readonly batch: StorageBatch;
  /** The snapshot that the batch refers to. */
  readonly snapshot: SnapshotRecord | null;
  /** The last entry of the log after the batch's truncation and before its appends. */
  readonly truncatedTo: EntryId | null;
  /** The metadata once the batch is durable. */
  readonly meta: LogMeta;
  /** Snapshots that were staged before `snapshot`, and are now obsolete. */
  readonly outdated: readonly SnapshotRecord[];
}

/** Tracks the metadata that will be valid once all submitted batches are durable. */
export class MetaTracker {
  /** Snapshots that are durable, but that no batch refers to yet. */
  private staged: SnapshotRecord[] = [];

  constructor(
    private current: LogMeta,
    public terms: TermRuns,
  ) {}

  addStaged(snapshot: SnapshotRecord): void {
    this.staged.push(snapshot);
  }

  /** @throws when the batch is inconsistent with earlier ones, which is a bug in the caller; nothing is changed then */
  apply(batch: StorageBatch): LogChange {
    const { current } = this;
    const truncated = batch.truncateFrom === null ? null : this.terms.truncateFrom(batch.truncateFrom);
    let terms = truncated ?? this.terms;
    if (batch.compactTo !== null) terms = terms.compactTo(batch.compactTo);
    terms = terms.append(batch.appended);
    if (!isSame(terms.last, batch.last))
      throw new Error(
        `the log ends with entry ${describe(terms.last)}, not with entry ${describe(batch.last)}`,
      );
    const snapshot = batch.snapshot === null ? null : this.stagedUpTo(batch.snapshot);
    this.current = {
      hardState: batch.hardState ?? current.hardState,
      identity: batch.identity ?? current.identity,
      base: batch.compactTo === null ? current.base : idOf(batch.compactTo),
      last: terms.last,
      snapshot: snapshot ?? current.snapshot,
    };
    this.terms = terms;
    const outdated = snapshot === null ? [] : this.takeOutdated(snapshot);
    return { batch, snapshot, truncatedTo: truncated?.last ?? null, meta: this.current, outdated };
  }

  private stagedUpTo(last: EntryId): SnapshotRecord {
    const found = this.staged.findLast((snapshot) => isSame(snapshot.last, last));
    if (found === undefined) throw new Error(`no snapshot up to entry ${describe(last)} was staged`);
    return found;
  }

  private takeOutdated(kept: SnapshotRecord): SnapshotRecord[] {
    const isOver = (snapshot: SnapshotRecord): boolean => snapshot.last.index <= kept.last.index;
    const outdated = this.staged.filter((snapshot) => isOver(snapshot) && snapshot !== kept);
    this.staged = this.staged.filter((snapshot) => !isOver(snapshot));
    return outdated;
  }
}

export function idOf({ term, index }: EntryId): EntryId {
  return { term, index };
}

function describe({ term, index }: EntryId): string {
  return `${index} of term ${term}`;
}
