import type { KeyPage } from '../../protocol/command.js';
import { SortedSet } from './sortedSet.js';

/** Selects a page: at most `limit` keys that begin with `prefix` and sort after `after`. */
export interface KeyQuery {
  readonly prefix: string;
  /** Need not exist; empty for the first page. */
  readonly after: string;
  readonly limit: number;
}

/** A page ends early once its keys total this many UTF-16 code units, because one key may take 4096 bytes. */
const PAGE_CHARS = 256 * 1024;

/** A set of names in the order of their code points. */
export class SortedKeys {
  /** The names in their {@link sortable} form. */
  private readonly names = new SortedSet<string>((a, b) => a < b);

  add(key: string): void {
    this.names.add(sortable(key));
  }

  delete(key: string): void {
    this.names.delete(sortable(key));
  }

  /** @param prefixes the parts of the query's prefix to list, which must not overlap */
  page({ prefix, after, limit }: KeyQuery, prefixes: readonly string[] = [prefix]): KeyPage {
    const keys: string[] = [];
    let chars = 0;
    for (const key of this.within(prefixes, after)) {
      if (keys.length >= limit || chars >= PAGE_CHARS) return { keys, next: keys.at(-1) ?? null };
      keys.push(key);
      chars += key.length;
    }
    return { keys, next: null };
  }

  /** {@link after} for several prefixes that do not overlap. */
  *within(prefixes: readonly string[], last: string | undefined): Generator<string, void, undefined> {
    for (const prefix of prefixes.map(sortable).sort()) yield* this.after(original(prefix), last);
  }

  /** The names with this prefix that sort after `last`, or all of them. The set must not change meanwhile. */
  *after(prefix: string, last: string | undefined): Generator<string, void, undefined> {
    const [start, skipped] = [sortable(prefix), last === undefined ? undefined : sortable(last)];
    for (const key of this.names.from(skipped !== undefined && skipped > start ? skipped : start)) {
      if (key === skipped) continue;
      if (!key.startsWith(start)) return;
      yield original(key);
    }
  }
}

const HIGH_UNITS = /[\ud800-\uffff]/g;
/** A test is several times faster than a replacement that finds nothing. */
const HAS_HIGH_UNIT = new RegExp(HIGH_UNITS.source);

/**
 * Makes keys sort by code point. JavaScript compares code units, which puts surrogates before U+E000 to U+FFFF, so this
 * swaps the two ranges.
 */
function sortable(key: string): string {
  return !HAS_HIGH_UNIT.test(key)
    ? key
    : key.replace(HIGH_UNITS, (unit) => shifted(unit, unit < '\ue000' ? 0x2000 : -0x800));
}

function original(key: string): string {
  return !HAS_HIGH_UNIT.test(key)
    ? key
    : key.replace(HIGH_UNITS, (unit) => shifted(unit, unit < '\uf800' ? 0x800 : -0x2000));
}

function shifted(unit: string, by: number): string {
  return String.fromCharCode(unit.charCodeAt(0) + by);
}

/** The union of two sequences of names that are in order. */
export function* mergedNames(
  some: Iterable<string>,
  others: Iterator<string, void>,
): Generator<string, void, undefined> {
  let other = others.next();
  for (const name of some) {
    for (; other.done !== true && sortable(other.value) <= sortable(name); other = others.next())
      if (other.value !== name) yield other.value;
    yield name;
  }
  for (; other.done !== true; other = others.next()) yield other.value;
}
