// Tells admission which stored values an answer refers to, so that it can count those that the state drops meanwhile.
// It looks up every record of an answer in the local part of the history, so it has its own loops.
import type { NamedRecord } from '../../protocol/records.js';
import { bytesOfRecord, bytesOfValue } from '../../protocol/sizes.js';
import type { Replaced } from '../../wire/budgets.js';
import type { Ticket } from '../../wire/ticket.js';
import type { Revised } from '../stateMachine/changeIndex.js';
import { historyOf, type TableWithHistory } from '../stateMachine/history.js';
import type { List } from '../stateMachine/storedValue.js';

const RECORDS_PER_SLICE = 1_000;
/** What an item takes in the copy of a list. */
const ITEM_BYTES = 8;

interface Caller {
  readonly ticket?: Ticket;
}

type Finding = Generator<Replaced | undefined, void, undefined>;

const identities = new WeakMap<object, symbol>();

/** @param versions gives the same versions each time */
export function referToStored<Stored extends Revised>(
  { ticket }: Caller,
  table: TableWithHistory<Stored>,
  versions: () => Iterable<readonly [name: string, stored: Stored]>,
): void {
  ticket?.reply.refer(function* (): Finding {
    let count = 0;
    for (const [name, stored] of versions()) {
      if ((count += 1) % RECORDS_PER_SLICE === 0) yield;
      const current = table.recordOf(name);
      const list = listIdentityOf(stored);
      if (current === stored || (list !== undefined && list === listIdentityOf(current))) continue;
      while (!historyOf(table).linkSome()) yield;
      if (historyOf(table).retainedAt(name, stored.revision ?? 0) !== stored)
        yield { id: list ?? stored, bytes: historyOf(table).bytesToReplace(name, stored) };
    }
  });
}

/** For the copy of a list's items, which the state drops when the list changes. */
export function referToCopy({ ticket }: Caller, copy: readonly unknown[]): void {
  ticket?.reply.refer(function* (): Finding {
    yield { id: copy, bytes: ITEM_BYTES * copy.length };
  });
}

/** For records as clients get them, which are recognized by their revisions. */
export function referToRecords<Stored extends Revised>(
  { ticket }: Caller,
  table: TableWithHistory<Stored>,
  records: readonly NamedRecord[],
): void {
  if (records.length === 0) return;
  // A snapshot replaces the history together with all records.
  const generation = identityOf(table.history);
  const lists = new Map<NamedRecord, symbol | undefined>();
  for (const record of records)
    if ('value' in record && Array.isArray(record.value)) {
      const current = table.recordOf(record.name);
      if ((current?.revision ?? record.revision) === record.revision)
        lists.set(record, listIdentityOf(current));
    }
  ticket?.reply.refer(function* (): Finding {
    for (const [at, record] of records.entries()) {
      if (at % RECORDS_PER_SLICE === 0)
        do yield;
        while (!historyOf(table).linkSome());
      if ('removed' in record) continue;
      const { name, revision } = record;
      const value = 'value' in record ? record.value : record.hashlist;
      const stored =
        identityOf(table.history) === generation ? historyOf(table).retainedAt(name, revision) : undefined;
      const list = lists.get(record);
      const isGrowing = list !== undefined && list === listIdentityOf(table.recordOf(name));
      if (!isGrowing && (stored === undefined || (stored.revision ?? revision) !== revision))
        yield {
          id: list ?? `${'value' in record} ${revision} ${name}`,
          bytes: bytesOfRecord(name, bytesOfValue(value)),
        };
      // The list of a key is a copy.
      if ('value' in record && Array.isArray(value)) yield { id: value, bytes: ITEM_BYTES * value.length };
    }
  });
}

/** The versions that appends make of a list share their items. */
function listIdentityOf(stored: Revised | undefined): symbol | undefined {
  return stored !== undefined && 'list' in stored ? identityOf((stored.list as List).items) : undefined;
}

/** Recognizes an object without keeping it alive. */
function identityOf(object: object): symbol {
  const identity = identities.get(object) ?? Symbol();
  identities.set(object, identity);
  return identity;
}
