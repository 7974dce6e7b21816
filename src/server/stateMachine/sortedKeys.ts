import type { KeyPage } from '../../protocol/command.js';

/** Selects a page: at most `limit` keys that begin with `prefix` and sort after `after`. */
export interface KeyQuery {
  readonly prefix: string;
  /** Need not exist; empty for the first page. */
  readonly after: string;
  readonly limit: number;
}

/** A page ends early once its keys total this many UTF-16 code units, because one key may take 4096 bytes. */
const PAGE_CHARS = 256 * 1024;

/** A longer run is split. Inserting a key shifts half a run on average, and a split shifts the list of runs. */
const RUN_MAX = 512;

/** A sorted set of keys. The cost of a page depends on its length, and hardly on the total number of keys. */
export class SortedKeys {
  /** Non-empty sorted runs in ascending order. They hold keys in their {@link sortable} form. */
  private readonly runs: string[][] = [];

  /** @param key must not be in the set */
  add(key: string): void {
    const added = sortable(key);
    const { place, run, at } = this.find(added);
    if (this.runs.length === 0) this.runs.push(run);
    run.splice(at, 0, added);
    if (run.length > RUN_MAX) this.runs.splice(place + 1, 0, run.splice(RUN_MAX / 2));
  }

  /** @param key must be in the set */
  delete(key: string): void {
    const { place, run, at } = this.find(sortable(key));
    run.splice(at, 1);
    if (run.length === 0) this.runs.splice(place, 1);
  }

  page(query: KeyQuery): KeyPage {
    const [prefix, after] = [sortable(query.prefix), sortable(query.after)];
    const keys: string[] = [];
    let chars = 0;
    for (const key of this.from(prefix > after ? prefix : after)) {
      if (key === after) continue;
      if (!key.startsWith(prefix)) break;
      if (keys.length >= query.limit || chars >= PAGE_CHARS) return { keys, next: keys.at(-1) ?? null };
      keys.push(original(key));
      chars += key.length;
    }
    return { keys, next: null };
  }

  private *from(first: string): Generator<string, void, undefined> {
    const { place, run, at } = this.find(first);
    yield* run.slice(at);
    for (let next = place + 1; next < this.runs.length; next += 1) yield* this.runs[next] ?? [];
  }

  /** The position of the key, or where it would be inserted. */
  private find(key: string): { place: number; run: string[]; at: number } {
    const { runs } = this;
    const place = firstOf(runs.length - 1, (index) => (runs[index]?.at(-1) ?? '') >= key);
    const run = runs[place] ?? [];
    return { place, run, at: firstOf(run.length, (index) => (run[index] ?? '') >= key) };
  }
}

/** The first index below `end` from which the condition holds; `end` when there is none. */
function firstOf(end: number, holds: (index: number) => boolean): number {
  let [low, high] = [0, end];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

const HIGH_UNITS = /[\ud800-\uffff]/g;

/**
 * Makes keys sort by code point. JavaScript compares code units, which puts surrogates before U+E000 to U+FFFF, so this
 * swaps the two ranges.
 */
function sortable(key: string): string {
  return key.replace(HIGH_UNITS, (unit) => shifted(unit, unit < '\ue000' ? 0x2000 : -0x800));
}

function original(key: string): string {
  return key.replace(HIGH_UNITS, (unit) => shifted(unit, unit < '\uf800' ? 0x800 : -0x2000));
}

function shifted(unit: string, by: number): string {
  return String.fromCharCode(unit.charCodeAt(0) + by);
}
