// A history in a snapshot: its retention, its dates, its changes, oldest first, and the nodes of its archive. They follow
// the current records.
import type { NameSpace } from '../../protocol/records.js';
import type { StoredNode } from './archiveTree.js';
import type { AuthorText } from './entry/author.js';
import type { Revised } from './changeIndex.js';
import { History, type Versioned, type Retention } from './history.js';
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
 * the position of its author among the records with `author`, each of which precedes its first use. A change in the
 * archive has `archived`, which is true if it wrote a permanent record.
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
  const archive = isEmpty ? undefined : history.archive;
  const opening = archive && { history: of, start: archive.start, isCut: archive.isCut };
  const { size: archivedCount = 0 } = archive ?? {};
  const nodes = archive?.tree.storedNodes() ?? [];
  return (function* (): Generator<HistoryRecord, void, undefined> {
    yield { history: of, retention };
    if (opening !== undefined) yield opening;
    for (const date of dates) yield { history: of, date };
    const positions = new Map<AuthorText | undefined, number>();
    let count = 0;
    for (const { name, revision: changed, previous, isShared, isPermanent, by: author } of changes) {
      if (author !== undefined && !positions.has(author.text)) {
        positions.set(author.text, positions.size);
        yield { history: of, author: author.text };
      }
      const by = positions.get(author?.text);
      const archived = count++ < archivedCount ? { archived: isPermanent } : undefined;
      // A spread after other members takes V8 several times as long.
      for (const fields of previous === undefined ? [{}] : write(previous, isShared))
        yield Object.assign(
          by === undefined ? { history: of, name, changed } : { history: of, name, changed, by },
          archived,
          fields,
        );
    }
    for (const node of nodes) yield { history: of, node };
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
    const { retention, start, date, name, changed, author, by, archived, node } = record;
    const { table, revision, history } = this;
    const { archive } = history;
    const text = typeof by === 'number' ? this.authors[by] : undefined;
    if (revision === undefined && isRetention(retention)) {
      this.history = new History(table, retentionOf(retention), this.dates);
      this.revision = retention.compacted;
    } else if (revision !== undefined && archive === undefined && isWholeNumber(start)) {
      history.openArchive(start, record['isCut'] === true);
      this.revision = start;
    } else if (revision !== undefined && isDate(date))
      (archive !== undefined && date[0] < history.retention.compactionRevision
        ? archive.marks
        : this.dates
      ).push(date);
    else if (archive !== undefined && isNode(node)) archive.tree.restore(node);
    else if (revision !== undefined && typeof author === 'string') this.authors.push(author);
    else if (
      typeof name === 'string' &&
      isWholeNumber(changed) &&
      changed >= (revision ?? Infinity) &&
      (by === undefined || text !== undefined)
    ) {
      const previous = this.read(name, record);
      if ('part' in record) return;
      const isShared = 'shared' in record;
      this.revision = changed;
      if (archive !== undefined && typeof archived === 'boolean') {
        const bytes = history.bytesToReplace(name, isShared ? undefined : previous);
        archive.add({ name, revision: changed, previous, isShared, bytes, isPermanent: archived }, text);
        return;
      }
      history.add(name, changed, previous, history.lifeOf(table.current(name)), isShared);
      if (text !== undefined) history.attribute(changed, text, 1);
      history.link();
      if (changed < history.retention.compactionRevision) history.skipCompacted();
    } else
      throw new SnapshotError(
        'a record of the snapshot is not a valid part of the history, or is out of order',
      );
  }
}

function isDate(value: unknown): value is DateMark {
  return Array.isArray(value) && [2, 3].includes(value.length) && value.every(isWholeNumber);
}

function isNode(value: unknown): value is StoredNode {
  const [prefix, ...gaps] = Array.isArray(value) ? (value as unknown[]) : [];
  return typeof prefix === 'string' && gaps.length === 4 && gaps.every(isWholeNumber);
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
