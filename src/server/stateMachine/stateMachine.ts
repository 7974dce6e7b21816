import { packJson, unpackJson, writeUnlessEscaped } from '../../util/slices/packedJson.js';
import { parseJson } from '../../util/slices/parseJson.js';
import { completed, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { writeJson } from '../../util/slices/writeJson.js';
import type { FrozenView } from './copyOnWriteMap.js';
import type { SnapshotReader } from '../../node/stateMachine.js';

/** Thrown for snapshot or log data that this state machine did not write. The message says what is wrong with it. */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError';
}

/**
 * Thrown for an intact command or snapshot record that this version does not know. A server that skipped it would
 * diverge from the others.
 */
export class NewerVersionError extends SnapshotError {
  constructor(what: string) {
    super(
      `a newer version wrote ${what}, which this one does not understand; start the newer version on all servers, ` +
        'and keep their data directories',
    );
  }
}

/** Loads one part of the state from a snapshot. Nothing changes until `install` is called. */
export interface PartLoader<Record> {
  /** @throws SnapshotError when the record cannot be decoded */
  add(record: Record): void;
  install(): void;
}

/** A part of a state machine, with its own records in snapshots. */
export interface StatePart<Record> {
  /** Its current contents as JSON values. Changes made during the iteration are not visible. */
  records(): Iterator<unknown>;
  load(): PartLoader<Record>;
}

/**
 * Generates the records of a map lazily. This is not a generator function, because a generator that is closed before it
 * has started would not release its view.
 */
export function recordsFrom<Value>(
  view: FrozenView<Value>,
  toRecords: (key: string, value: Value) => Iterable<unknown>,
): Iterator<unknown> {
  let ready: Iterator<unknown> = [].values();
  return {
    next: () => {
      for (;;) {
        const record = ready.next();
        if (record.done !== true) return record;
        const step = view.next();
        if (step.done === true) return step;
        ready = toRecords(...step.value)[Symbol.iterator]();
      }
    },
    return: () => {
      view.release();
      ready = [].values();
      return { done: true, value: undefined };
    },
  };
}

/** Concatenates iterators. Closing the result early closes them all. */
export function chained(parts: readonly Iterator<unknown>[]): Iterator<unknown> {
  let current = 0;
  return {
    next: () => {
      for (let part = parts[current]; part !== undefined; part = parts[current]) {
        const step = part.next();
        if (step.done !== true) return step;
        current += 1;
      }
      return { done: true, value: undefined };
    },
    return: () => {
      current = parts.length;
      for (const part of parts) part.return?.();
      return { done: true, value: undefined };
    },
  };
}

interface ReadRecord {
  readonly record: unknown;
  readonly text: string;
  readonly isPacked: boolean;
}

/** Packing or unpacking this much text takes about as long as a slice of plain text. */
const PACKED_SLICE_CHARS = SLICE_CHARS / 8;

/** Combines records into chunks: JSON arrays. There is always at least one chunk, possibly empty. */
export class ChunkReader implements SnapshotReader {
  private isFirst = true;
  /** A record that was read but did not fit in the previous chunk. */
  private waiting: ReadRecord | undefined;
  private lastRecords: readonly unknown[] = [];
  private lastHasPacked = false;
  private packedChars = 0;

  /**
   * @param records their `return` is called when the reading ends early
   * @param mayPack whether a record with many escapes is written as `{"packed":"..."}`, which needs feature level 5
   */
  constructor(
    private readonly records: Iterator<unknown>,
    private readonly chunkChars: number,
    private readonly mayPack = false,
  ) {}

  next(): IteratorResult<string, undefined> {
    const value = completed(this.nextInSlices());
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  *nextInSlices(): Sliced<string | undefined> {
    const texts: string[] = [];
    const records: unknown[] = [];
    let chars = 0;
    let hasPacked = false;
    for (;;) {
      const read = this.waiting ?? (yield* this.nextRecord());
      this.waiting = undefined;
      if (read === undefined) break;
      if (texts.length > 0 && chars + read.text.length > this.chunkChars) {
        this.waiting = read;
        break;
      }
      texts.push(read.text);
      records.push(read.record);
      hasPacked ||= read.isPacked;
      chars += read.text.length + 1;
    }
    this.lastRecords = records;
    this.lastHasPacked = hasPacked;
    if (texts.length === 0 && !this.isFirst) return undefined;
    this.isFirst = false;
    // `join` flattens a long record now, rather than later when the storage encodes the chunk.
    return ['[', texts.join(','), ']'].join('');
  }

  remake(): () => string {
    const { lastRecords } = this;
    if (!this.lastHasPacked) return () => JSON.stringify(lastRecords);
    return () => new ChunkReader(lastRecords.values(), Infinity, true).next().value ?? '';
  }

  return(): IteratorResult<string, undefined> {
    this.records.return?.();
    this.waiting = undefined;
    this.isFirst = false;
    return { done: true, value: undefined };
  }

  private *nextRecord(): Sliced<ReadRecord | undefined> {
    const step = this.records.next();
    if (step.done === true) return undefined;
    const record: unknown = step.value;
    const plain = yield* this.mayPack ? writeUnlessEscaped(record) : writeJson(record);
    if (plain !== undefined) return { record, text: plain, isPacked: false };
    const packed = yield* packJson(record);
    this.packedChars += packed.length;
    if (this.packedChars >= PACKED_SLICE_CHARS) {
      this.packedChars = 0;
      yield;
    }
    return { record, text: `{"packed":"${packed}"}`, isPacked: true };
  }
}

/**
 * The records of a chunk, unpacked.
 *
 * @throws SnapshotError when it is not a JSON array
 */
export function* recordsOf(chunk: string): Sliced<readonly unknown[]> {
  const records = yield* parse(parseJson(chunk));
  if (!Array.isArray(records)) throw new SnapshotError('a chunk of the snapshot is not an array');
  for (let at = 0, packedChars = 0; at < records.length; at += 1) {
    const packed = (records[at] as { readonly packed?: unknown } | null)?.packed;
    if (typeof packed !== 'string') continue;
    records[at] = yield* parse(unpackJson(packed));
    packedChars += packed.length;
    if (packedChars < PACKED_SLICE_CHARS) continue;
    packedChars = 0;
    yield;
  }
  return records as readonly unknown[];
}

function* parse(parsing: Sliced<unknown>): Sliced<unknown> {
  try {
    return yield* parsing;
  } catch {
    throw new SnapshotError('a chunk of the snapshot is not JSON');
  }
}

/** Upper bound on a value's memory size per character of its JSON. A list of empty lists is the worst case. */
export const BYTES_PER_CHAR_MAX = 20;
