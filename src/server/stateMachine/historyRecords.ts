// A history in a snapshot: its retention, its dates and its changes, oldest first, after the current records.
import type { NameSpace } from '../../protocol/records.js';
import type { AuthorText } from './entry/author.js';
import type { Revised } from './changeIndex.js';
import { History, type Versioned, type Retention } from './history.js';
import type { SharedAuthor } from './historyAuthors.js';
import type { DateMark } from './historyDates.js';
import { isWholeNumber } from './revisions.js';
import { SnapshotError } from './statePart.js';

type Fields = Readonly<Record<string, unknown>>;

/** A {@link Retention} as snapshots and backups spell it. */
interface StoredRetention extends Pick<Retention, 'bytesMax' | 'forMs' | 'hold' | 'etcdCompaction'> {
  readonly compacted: number;
  readonly horizon: number;
  readonly isFull: boolean;
  readonly isUndated: boolean;
  readonly isChosen?: true;
}

/**
 * A change has `name`, `changed` and the members of the record that it replaced. From feature level 5 on it may have `by`:
 * the position of its author among the records with `author`, each of which precedes its first use.
 */
export type HistoryRecord = Fields & { readonly history: NameSpace };

/** How the replaced records of files, or of keys, are stored. */
export interface VersionCodec<Stored> {
  /** The members for the record of the change. The leading items of a long list come first, in records with `part`. */
  write(record: Stored, isShared: boolean): Iterable<Fields>;
  /** Undefined for a part, or if the change has replaced nothing. Records arrive in order. @throws SnapshotError */
  read(name: string, fields: Fields): Stored | undefined;
}

/** @param emptyAt for a backup, which keeps only the settings: its revision */
export function historyRecords<Stored extends Revised>(
  of: NameSpace,
  history: History<Stored>,
  write: VersionCodec<Stored>['write'],
  emptyAt?: number,
): Iterator<HistoryRecord> {
  const isEmpty = emptyAt !== undefined;
  const retention = {
    ...storedFormOf(history.retention),
    ...(isEmpty && { compacted: emptyAt, horizon: emptyAt, hold: null }),
  };
  const [dates, changes] = isEmpty ? [[], []] : [history.dates, history.frozen()];
  return (function* (): Generator<HistoryRecord, void, undefined> {
    yield { history: of, retention };
    for (const date of dates) yield { history: of, date };
    const positions = new Map<SharedAuthor | undefined, number>();
    for (const { name, revision: changed, previous, isShared, by: author } of changes) {
      if (author !== undefined && !positions.has(author)) {
        positions.set(author, positions.size);
        yield { history: of, author: author.text };
      }
      const by = positions.get(author);
      // A spread after other members takes V8 several times as long.
      for (const fields of previous === undefined ? [{}] : write(previous, isShared))
        yield Object.assign(
          by === undefined ? { history: of, name, changed } : { history: of, name, changed, by },
          fields,
        );
    }
  })();
}

/** Builds a history from its records. */
export class HistoryLoader<Stored extends Revised> {
  history: History<Stored>;
  private readonly dates: DateMark[] = [];
  private readonly authors: AuthorText[] = [];
  /** The revision of the last change; undefined before the record of the retention. */
  private revision: number | undefined;

  /** @param table the records of the same snapshot */
  constructor(
    private readonly table: Versioned<Stored>,
    private readonly read: VersionCodec<Stored>['read'],
  ) {
    this.history = new History(table);
  }

  /** @throws SnapshotError */
  add(record: HistoryRecord): void {
    const { retention, date, name, changed, author, by } = record;
    const { table, revision } = this;
    const text = typeof by === 'number' ? this.authors[by] : undefined;
    if (revision === undefined && isRetention(retention)) {
      this.history = new History(table, retentionOf(retention), this.dates);
      this.revision = retention.compacted;
    } else if (revision !== undefined && isDate(date)) this.dates.push(date);
    else if (revision !== undefined && typeof author === 'string') this.authors.push(author);
    else if (
      typeof name === 'string' &&
      isWholeNumber(changed) &&
      changed >= (revision ?? Infinity) &&
      (by === undefined || text !== undefined)
    ) {
      const previous = this.read(name, record);
      if ('part' in record) return;
      this.history.add(name, changed, previous, table.current(name) !== undefined, 'shared' in record);
      if (text !== undefined) this.history.attribute(changed, text, 1);
      this.history.link();
      this.revision = changed;
    } else
      throw new SnapshotError(
        'a record of the snapshot is not a valid part of the history, or is out of order',
      );
  }
}

function isDate(value: unknown): value is DateMark {
  return Array.isArray(value) && [2, 3].includes(value.length) && value.every(isWholeNumber);
}

function storedFormOf(retention: Retention): StoredRetention {
  return {
    bytesMax: retention.bytesMax,
    forMs: retention.forMs,
    compacted: retention.compactionRevision,
    horizon: retention.completeAfter,
    isFull: retention.compactedByBudget,
    isUndated: retention.needsTimestamp,
    hold: retention.hold,
    ...(retention.budgetSetByOperator === true && { isChosen: true }),
    ...(retention.etcdCompaction !== undefined && { etcdCompaction: retention.etcdCompaction }),
  };
}

function retentionOf(stored: StoredRetention): Retention {
  return {
    bytesMax: stored.bytesMax,
    forMs: stored.forMs,
    compactionRevision: stored.compacted,
    completeAfter: stored.horizon,
    compactedByBudget: stored.isFull,
    needsTimestamp: stored.isUndated,
    hold: stored.hold,
    ...(stored.isChosen === true && { budgetSetByOperator: true }),
    ...(stored.etcdCompaction !== undefined && { etcdCompaction: stored.etcdCompaction }),
  };
}

function isRetention(value: unknown): value is StoredRetention {
  const {
    bytesMax,
    forMs,
    compacted,
    horizon,
    isFull,
    isUndated,
    hold,
    etcdCompaction = 0,
  } = (value ?? {}) as Partial<StoredRetention>;
  const numbers = [
    bytesMax,
    forMs,
    compacted,
    horizon,
    etcdCompaction,
    ...(hold === null ? [] : [hold?.revision, hold?.untilMs]),
  ];
  return numbers.every(isWholeNumber) && typeof isFull === 'boolean' && typeof isUndated === 'boolean';
}
