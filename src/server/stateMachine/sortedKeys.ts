import { type ByteString, bytesOfName, nameOfBytes, narrowed } from '../../protocol/binaryNames.js';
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

/** The names whose bytes are not before `from`, and are before `end`. */
export interface NameRange {
  readonly from: ByteString;
  readonly end: ByteString;
}

/** Sorts after every byte. Alone it is the end of an unbounded range, and after a prefix the end of that prefix. */
export const AFTER_ALL_BYTES = '\uffff';

/** The header of a string, and its slots in two maps. */
const SECOND_FORM_BYTES = 96;

type Names = Generator<string, void, undefined>;

/** The work of converting and comparing a name, in units of one short name. It lets a slice end early on long names. */
export function workOf(name: string): number {
  return 1 + (name.length >> 6);
}

/** A set of names in the order of their bytes, which for text is the order of code points. */
export class SortedKeys {
  /** The memory of the byte strings of the names beyond ASCII. */
  secondFormBytes = 0;
  private readonly texts = new SortedSet<ByteString>(isLess);
  /** Most listings omit binary names, and must not have to skip them one by one. */
  private readonly binaries = new SortedSet<ByteString>(isLess);
  /** Both forms of each name beyond ASCII. Converting all the names that one entry deletes would take seconds. */
  private readonly bytesByName = new Map<string, ByteString>();
  private readonly nameByBytes = new Map<ByteString, string>();

  add(key: string, bytes = bytesOfName(key)): void {
    const kept = bytes === key ? key : (this.bytesByName.get(key) ?? this.addSecondForm(key, bytes));
    this.setOf(key, kept).add(kept);
  }

  delete(key: string): void {
    const bytes = this.bytesOf(key);
    if (this.nameOf(bytes) !== key) return;
    if (bytes !== key) {
      this.bytesByName.delete(key);
      this.nameByBytes.delete(bytes);
      this.secondFormBytes -= SECOND_FORM_BYTES + bytes.length;
    }
    this.setOf(key, bytes).delete(bytes);
  }

  /** `bytesOfName` for a name of this set, without a conversion. */
  bytesOf(name: string): ByteString {
    return this.bytesByName.get(name) ?? name;
  }

  /** Sorts some names of this set. */
  inOrder(names: Iterable<string>): string[] {
    const sorted = Array.from(names, (name) => this.bytesOf(name)).sort();
    return sorted.map((bytes) => this.nameOf(bytes));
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
  *within(prefixes: readonly string[], last: string | undefined, withBinary = false): Names {
    for (const prefix of prefixes.map(bytesOfName).sort())
      yield* this.after(nameOfBytes(prefix), last, withBinary);
  }

  /** The names with this prefix that sort after `last`, or all of them. The set must not change meanwhile. */
  after(prefix: string, last: string | undefined, withBinary = false): Names {
    const start = bytesOfName(prefix);
    const next = last === undefined ? '' : `${bytesOfName(last)}\0`;
    const range = { from: next > start ? next : start, end: start + AFTER_ALL_BYTES };
    return withBinary ? this.range(range) : this.namesAt(itemsIn(this.texts, range, false));
  }

  /** Includes binary names. The set must not change during the iteration. */
  range(range: NameRange, isReversed = false): Names {
    const texts = itemsIn(this.texts, range, isReversed);
    if (this.binaries.first === undefined) return this.namesAt(texts);
    return this.namesAt(mergedNames(texts, itemsIn(this.binaries, range, isReversed), isReversed, String));
  }

  count({ from, end }: NameRange): number {
    return this.texts.count(from, end) + this.binaries.count(from, end);
  }

  private addSecondForm(name: string, converted: ByteString): ByteString {
    const bytes = narrowed(converted);
    this.bytesByName.set(name, bytes);
    this.nameByBytes.set(bytes, name);
    this.secondFormBytes += SECOND_FORM_BYTES + bytes.length;
    return bytes;
  }

  private nameOf(bytes: ByteString): string {
    return this.nameByBytes.get(bytes) ?? bytes;
  }

  private *namesAt(items: Iterable<ByteString>): Names {
    for (const bytes of items) yield this.nameOf(bytes);
  }

  /** The same test as `isBinaryName`, without another conversion. */
  private setOf(name: string, bytes: ByteString): SortedSet<ByteString> {
    return bytes !== name && !name.isWellFormed() && bytes.isWellFormed() ? this.binaries : this.texts;
  }
}

function isLess(a: ByteString, b: ByteString): boolean {
  return a < b;
}

function* itemsIn(set: SortedSet<ByteString>, { from, end }: NameRange, isReversed: boolean): Names {
  for (const bytes of isReversed ? set.before(end) : set.from(from)) {
    if (isReversed ? bytes < from : bytes >= end) return;
    yield bytes;
  }
}

/** The union of two sequences of names that are in the order of their bytes. */
export function* mergedNames(
  some: Iterable<string>,
  others: Iterator<string, void>,
  isReversed = false,
  bytesOf: (name: string) => ByteString = bytesOfName,
): Names {
  let other = others.next();
  for (const name of some) {
    for (; other.done !== true; other = others.next()) {
      if (other.value === name) continue;
      if (bytesOf(other.value) < bytesOf(name) === isReversed) break;
      yield other.value;
    }
    yield name;
  }
  for (; other.done !== true; other = others.next()) yield other.value;
}
