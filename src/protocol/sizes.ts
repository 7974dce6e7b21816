// The sizes that count towards the limit of the state and the budget of a history. They are replicated, and never change.
import { BinaryValue } from '../util/bytes/binaryValue.js';
import type { Sliced } from '../util/slices/sliced.js';
import { isShort, membersOf, runsOf } from '../util/slices/values.js';
import { jsonPieces } from '../util/slices/writeJson.js';
import type { JsonValue } from './command.js';

/** The memory of a change in a history and of its date, besides the record that the change has replaced. */
export const CHANGE_BYTES = 96;
/** The overhead of a record: its map slot and the objects that hold its value. */
const RECORD_BYTES = 128;
const TEXT_BYTES = 16;
const LIST_BYTES = 48;
const OBJECT_BYTES = 56;
const SLOT_BYTES = 8;

/** The sizes of long lists and objects, cached by {@link measure}. Values are immutable. */
const measuredBytes = new WeakMap<object, number>();
const measuredChars = new WeakMap<object, number>();

/**
 * The approximate memory size of a value in V8, in bytes. It depends only on the value, so that all servers compute the
 * same size however they received it.
 */
export function bytesOfValue(value: JsonValue | BinaryValue): number {
  if (typeof value === 'string') return bytesOfText(value);
  if (typeof value !== 'object' || value === null) return SLOT_BYTES;
  if (value instanceof BinaryValue) return TEXT_BYTES + value.base64Length;
  if (isList(value)) return LIST_BYTES + bytesOfItems(value);
  return measuredBytes.get(value) ?? OBJECT_BYTES + bytesOfMembers(Object.entries(value));
}

/** The growth of a list by these items, in bytes. */
export function bytesOfItems(items: readonly JsonValue[]): number {
  return (
    measuredBytes.get(items) ?? items.reduce<number>((sum, item) => sum + SLOT_BYTES + bytesOfValue(item), 0)
  );
}

function bytesOfMembers(members: readonly (readonly [string, JsonValue])[]): number {
  return members.reduce(
    (sum, [name, member]) => sum + SLOT_BYTES + bytesOfText(name) + bytesOfValue(member),
    0,
  );
}

/** The approximate length of these items as JSON. */
export function charsOf(items: readonly JsonValue[]): number {
  return measuredChars.get(items) ?? items.reduce<number>((sum, item) => sum + charsOfItem(item), 0);
}

export function charsOfItem(item: JsonValue): number {
  return typeof item === 'string' ? item.length + 3 : JSON.stringify(item).length + 1;
}

/** Computes and caches the sizes of a long value in slices, so that the functions above return them immediately. */
export function* measure(value: JsonValue): Sliced<void> {
  if (typeof value !== 'object' || value === null || isShort(value)) return;
  yield* measureBytes(value);
  if (isList(value)) yield* measureChars(value);
}

function* measureBytes(value: JsonValue): Sliced<void> {
  if (typeof value !== 'object' || value === null) return;
  let bytes = 0;
  if (isList(value))
    for (const run of runsOf(value)) {
      if ('long' in run) yield* measureBytes(run.long);
      bytes += bytesOfItems('long' in run ? [run.long] : run.short);
      yield;
    }
  else
    for (const run of runsOf(membersOf(value))) {
      if ('long' in run) yield* measureBytes(run.long[1]);
      bytes += bytesOfMembers('long' in run ? [run.long] : run.short);
      yield;
    }
  measuredBytes.set(value, isList(value) ? bytes : OBJECT_BYTES + bytes);
}

function* measureChars(items: readonly JsonValue[]): Sliced<void> {
  let chars = 0;
  for (const run of runsOf(items)) {
    if ('short' in run) chars += charsOf(run.short);
    else if (typeof run.long === 'string') chars += charsOfItem(run.long);
    else {
      chars += 1;
      for (const piece of jsonPieces(run.long)) {
        chars += piece.length;
        yield;
      }
    }
    yield;
  }
  measuredChars.set(items, chars);
}

/** The size of a record: its name, its value of `valueBytes`, and the overhead. */
export function bytesOfRecord(name: string, valueBytes: number): number {
  return RECORD_BYTES + bytesOfText(name) + valueBytes;
}

/** A single character beyond Latin-1 makes V8 store the whole string with two bytes per character. */
function bytesOfText(text: string): number {
  return TEXT_BYTES + text.length * (/[^\0-\xff]/.test(text) ? 2 : 1);
}

function isList(value: object): value is readonly JsonValue[] {
  return Array.isArray(value);
}
