import { parseJson } from '../../wire/slices/parseJson.js';
import { completed, type Sliced } from '../../wire/slices/sliced.js';
import { writeJson } from '../../wire/slices/writeJson.js';
import type { FrozenView } from './copyOnWriteMap.js';
import type { SnapshotReader } from '../../node/stateMachine.js';

/** A piece of a snapshot, or of the log, that this state machine did not write. The message says what is wrong with it. */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError';
}

/**
 * A command or a part of a snapshot that this version does not know, though it is intact. A server that skipped it
 * would have a different state from the others from then on.
 */
export class NewerVersionError extends SnapshotError {
  constructor(what: string) {
    super(
      `a newer version wrote ${what}, which this one does not understand; start the newer version on all servers, ` +
        'and keep their data directories',
    );
  }
}

/** A part of a snapshot that is being loaded; nothing changes before `install`. */
export interface PartLoader<Record> {
  /** @throws SnapshotError when the record cannot be decoded */
  add(record: Record): void;
  install(): void;
}

/** A part of a state machine, with its own records in snapshots. */
export interface StatePart<Record> {
  /** Its current contents as values for JSON; changes made while they are read do not show. */
  records(): Iterator<unknown>;
  load(): PartLoader<Record>;
}

/**
 * The records of a map, made when they are asked for. No generator: one that was never begun would not release its view
 * when it is ended early.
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

/** One after another; ending it early ends them all. */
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
}

/** Combines records into chunks: JSON arrays. There is always at least one chunk, possibly empty. */
export class ChunkReader implements SnapshotReader {
  private isFirst = true;
  /** Read, and too long for the chunk before. */
  private waiting: ReadRecord | undefined;
  private lastRecords: readonly unknown[] = [];

  /** @param records their `return` is called when the reading ends early */
  constructor(
    private readonly records: Iterator<unknown>,
    private readonly chunkChars: number,
  ) {}

  next(): IteratorResult<string, undefined> {
    const value = completed(this.nextInSlices());
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  *nextInSlices(): Sliced<string | undefined> {
    const texts: string[] = [];
    const records: unknown[] = [];
    let chars = 0;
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
      chars += read.text.length + 1;
    }
    this.lastRecords = records;
    if (texts.length === 0 && !this.isFirst) return undefined;
    this.isFirst = false;
    // A join puts a long record together here, and not in the turn in which the storage encodes it.
    return ['[', texts.join(','), ']'].join('');
  }

  remake(): () => string {
    const { lastRecords } = this;
    return () => JSON.stringify(lastRecords);
  }

  return(): IteratorResult<string, undefined> {
    this.records.return?.();
    this.waiting = undefined;
    this.isFirst = false;
    return { done: true, value: undefined };
  }

  private *nextRecord(): Sliced<ReadRecord | undefined> {
    const step = this.records.next();
    return step.done === true ? undefined : { record: step.value, text: yield* writeJson(step.value) };
  }
}

/**
 * The records of a chunk.
 *
 * @throws SnapshotError when it is not a JSON array
 */
export function* recordsOf(chunk: string): Sliced<readonly unknown[]> {
  const records = yield* parse(chunk);
  if (!Array.isArray(records)) throw new SnapshotError('a chunk of the snapshot is not an array');
  return records as readonly unknown[];
}

function* parse(chunk: string): Sliced<unknown> {
  try {
    return yield* parseJson(chunk);
  } catch {
    throw new SnapshotError('a chunk of the snapshot is not JSON');
  }
}

/** No value takes more than this times the length of its JSON: a list of empty lists is the worst. */
export const BYTES_PER_CHAR_MAX = 20;
