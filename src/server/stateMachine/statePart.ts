import { ExplainedError } from '../../util/errors.js';
import type { FrozenView } from './copyOnWriteMap.js';

/** Thrown for snapshot or log data that this state machine did not write. The message says what is wrong with it. */
export class SnapshotError extends ExplainedError {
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

/** Upper bound on a value's memory size per character of its JSON. A list of empty lists is the worst case. */
export const BYTES_PER_CHAR_MAX = 20;
