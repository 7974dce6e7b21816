// Tells admission which stored values an answer refers to, so that it can count those that the state drops meanwhile.
import type { NamedRecord } from '../../protocol/records.js';
import { bytesOfRecord, bytesOfValue } from '../../protocol/sizes.js';
import type { Replaced } from '../../wire/budgets.js';
import type { Revised } from '../stateMachine/changeIndex.js';
import type { History } from '../stateMachine/history.js';
import type { Caller } from './context.js';

const RECORDS_PER_SLICE = 1_000;
/** What an item takes in the copy of a list. */
const ITEM_BYTES = 8;

/** The files or the keys. */
interface Table<Stored extends Revised> {
  readonly history: History<Stored>;
  recordOf(name: string): Stored | undefined;
}

type Finding = Generator<Replaced | undefined, void, undefined>;

/** A snapshot replaces the history together with all records. An answer must not keep the old history alive. */
const generations = new WeakMap<object, symbol>();

/** @param versions gives the same versions each time */
export function referToStored<Stored extends Revised>(
  { ticket }: Caller,
  table: Table<Stored>,
  versions: () => Iterable<readonly [name: string, stored: Stored]>,
): void {
  ticket?.reply.refer(function* (): Finding {
    let count = 0;
    for (const [name, stored] of versions()) {
      if ((count += 1) % RECORDS_PER_SLICE === 0) yield;
      if (table.recordOf(name) === stored) continue;
      while (!table.history.linkSome()) yield;
      if (table.history.retainedAt(name, stored.revision ?? 0) !== stored)
        yield { id: stored, bytes: table.history.bytesToReplace(name, stored) };
    }
  });
}

/** For records as clients get them, which are recognized by their revisions. */
export function referToRecords<Stored extends Revised>(
  { ticket }: Caller,
  table: Table<Stored>,
  records: readonly NamedRecord[],
): void {
  if (records.length === 0) return;
  const generation = generationOf(table);
  ticket?.reply.refer(function* (): Finding {
    for (const [at, record] of records.entries()) {
      if (at % RECORDS_PER_SLICE === 0)
        do yield;
        while (!table.history.linkSome());
      if ('removed' in record) continue;
      const { name, revision } = record;
      const value = 'value' in record ? record.value : record.hashlist;
      const stored =
        generationOf(table) === generation ? table.history.retainedAt(name, revision) : undefined;
      if (stored === undefined || (stored.revision ?? revision) !== revision)
        yield {
          id: `${'value' in record} ${revision} ${name}`,
          bytes: bytesOfRecord(name, bytesOfValue(value)),
        };
      // The list of a key is a copy.
      if ('value' in record && Array.isArray(value)) yield { id: value, bytes: ITEM_BYTES * value.length };
    }
  });
}

function generationOf({ history }: { readonly history: object }): symbol {
  const generation = generations.get(history) ?? Symbol();
  generations.set(history, generation);
  return generation;
}
