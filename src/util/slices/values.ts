import { SLICE_CHARS } from './sliced.js';

/** The cost of a value apart from its characters, counted in characters. */
const VALUE_CHARS = 16;

/** The keys of an object with at least this many members are cached. */
const MANY_MEMBERS = SLICE_CHARS / VALUE_CHARS;

/** V8 sorts the keys of a large object every time they are requested, and that cannot be interrupted. */
const keptNames = new WeakMap<object, readonly string[]>();

/** `Object.keys` of an object that never changes. */
export function namesOf(object: object): readonly string[] {
  const kept = keptNames.get(object);
  if (kept !== undefined) return kept;
  const names = Object.keys(object);
  if (names.length >= MANY_MEMBERS) keptNames.set(object, names);
  return names;
}

/** `Object.entries` of an object that never changes, produced lazily. */
export function* membersOf<Member>(
  object: Readonly<Record<string, Member>>,
): Generator<readonly [string, Member], void, undefined> {
  for (const name of namesOf(object)) yield [name, object[name] as Member];
}

/** Whether one slice is enough for a JSON value. Inspects at most one slice's worth of it. */
export function isShort(value: unknown): boolean {
  return roomAfter(value, SLICE_CHARS) >= 0;
}

/** Adjacent items that fit in one slice together, or a single item that does not. */
type Run<Item> = { readonly short: readonly Item[] } | { readonly long: Item };

/** All items in their order, in runs. */
export function* runsOf<Item>(items: Iterable<Item>): Generator<Run<Item>, void, undefined> {
  let short: Item[] = [];
  let budgetChars = SLICE_CHARS;
  for (const item of items) {
    const chars = SLICE_CHARS - roomAfter(item, SLICE_CHARS);
    if (chars > budgetChars && short.length > 0) {
      yield { short };
      short = [];
      budgetChars = SLICE_CHARS;
    }
    if (chars > SLICE_CHARS) yield { long: item };
    else {
      short.push(item);
      budgetChars -= chars;
    }
  }
  if (short.length > 0) yield { short };
}

/** The capacity left after this value; negative if the value does not fit. */
function roomAfter(value: unknown, budgetChars: number): number {
  let left = budgetChars - VALUE_CHARS;
  if (typeof value === 'string') return left - value.length;
  if (typeof value !== 'object' || value === null) return left;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && left >= 0; at += 1) left = roomAfter(value[at], left);
    return left;
  }
  for (const name of namesOf(value)) {
    if (left < 0) break;
    left = roomAfter((value as Readonly<Record<string, unknown>>)[name], left - name.length);
  }
  return left;
}
