import { isShort } from '../../wire/slices/values.js';
import type { ChangeResult, JsonValue, KeyPage } from '../../protocol/command.js';
import type { ChangeTracker, Revised } from './changeIndex.js';
import { isRevision } from './revisions.js';
import { bytesOfItems, bytesOfRecord, bytesOfValue, charsOf, charsOfItem, SizedMap } from './sizes.js';
import { SortedKeys, type KeyQuery } from './sortedKeys.js';
import { recordsFrom, type PartLoader, type StatePart, SnapshotError } from './stateMachine.js';

/** Limit for appends to a list, as the approximate length of its JSON: a longer list would delay its readers. */
export const LIST_CHARS_MAX = 4 * 1024 * 1024;

/** A long list is split into snapshot records of about this JSON length. A longer item gets a record of its own. */
const PART_CHARS = 8_192;

/**
 * The first `length` items of an append-only array that all versions of the list share. An append copies nothing, and
 * earlier versions remain unchanged.
 */
interface List {
  readonly items: JsonValue[];
  readonly length: number;
  readonly chars: number;
  readonly bytes: number;
  /** For a long list, the cached copy of its items that all readers share. */
  view?: readonly JsonValue[];
}

/** A list whose JSON is longer than this is copied once and shared by its readers. */
const SHARED_CHARS = 64 * 1024;

/** The state holds no time: each server measures `ttlMs` from when it learned of the revision `renewedAt`. */
interface Expiry {
  readonly ttlMs: number;
  /** The revision of the entry that wrote the key with a time to live, or last renewed it. */
  readonly renewedAt: number;
}

/** What is stored about a key besides its value. */
interface KeyMetadata extends Revised {
  readonly expiry?: Expiry | undefined;
}

type StoredValue = KeyMetadata &
  ({ readonly list: List } | { readonly value: JsonValue; readonly bytes: number });

/** A key with its value and, if the key has them, its revision, its time to live and `renewedAt`. */
interface FirstRecord {
  readonly k: string;
  readonly v: JsonValue;
  readonly r?: number;
  readonly ttl?: number;
  readonly at?: number;
}

/** A record of a snapshot: a key with its value, or more items of the list in the record before. */
export type KeyRecord = FirstRecord | { readonly more: readonly JsonValue[] };

/** The values by their keys, and the keys in order. */
class Keys extends SizedMap<StoredValue> {
  readonly sorted = new SortedKeys();
  readonly expiring = new Map<string, Expiry>();
  onExpiryChanged: ((key: string) => void) | undefined;

  constructor() {
    super(bytesOfStored);
  }

  override set(key: string, value: StoredValue): void {
    const { size } = this;
    super.set(key, value);
    if (this.size > size) this.sorted.add(key);
    this.noteExpiry(key, value.expiry);
  }

  override delete(key: string): boolean {
    const wasThere = super.delete(key);
    if (wasThere) this.sorted.delete(key);
    this.noteExpiry(key, undefined);
    return wasThere;
  }

  private noteExpiry(key: string, expiry: Expiry | undefined): void {
    if (expiry !== undefined) this.expiring.set(key, expiry);
    else if (this.expiring.size === 0 || !this.expiring.delete(key)) return;
    this.onExpiryChanged?.(key);
  }
}

/** The key/value map: key -> any JSON value (assignments 000 and 001, which store lists of strings and any value). */
export class KeyValue implements StatePart<KeyRecord> {
  /** Called for each key whose entry in {@link expiring} has changed, or without a key if any may have changed. */
  onExpiryChanged: ((key?: string) => void) | undefined;
  private keys = this.observed(new Keys());

  constructor(private readonly tracker?: ChangeTracker) {}

  /** The keys that have a time to live. */
  get expiring(): ReadonlyMap<string, Expiry> {
    return this.keys.expiring;
  }

  get size(): number {
    return this.keys.size;
  }

  /** The size of all keys together, as {@link bytesOfRecord} counts it. */
  get bytes(): number {
    return this.keys.bytes;
  }

  /** The value under a key, undefined when there is none. */
  get(key: string): JsonValue | undefined {
    const stored = this.keys.get(key);
    return stored === undefined ? undefined : valueOf(stored);
  }

  /** The revision and the expiry of a key; undefined when there is no such key. */
  recordOf(key: string): KeyMetadata | undefined {
    return this.keys.get(key);
  }

  /** All keys, in order of the first write. Changes during the iteration may or may not be visible. */
  names(): IterableIterator<string> {
    return this.keys.keys();
  }

  page(query: KeyQuery, prefixes?: readonly string[]): KeyPage {
    return this.keys.sorted.page(query, prefixes);
  }

  /** All keys with their values as they are at this moment. */
  list(): (readonly [string, JsonValue])[] {
    return [...this.keys.entries()].map(([key, stored]) => [key, valueOf(stored)]);
  }

  /** @param ttlMs the time to live; without it, the key no longer expires */
  put({ key, value }: { readonly key: string; readonly value: JsonValue }, ttlMs?: number): ChangeResult {
    this.write(key, storedOf(value), ttlMs === undefined ? undefined : this.expiryFromNow(ttlMs));
    return 'applied';
  }

  /** A missing key counts as an empty list. The key's expiry is kept, and not renewed. */
  append({ key, items }: { readonly key: string; readonly items: readonly JsonValue[] }): ChangeResult {
    const stored = this.keys.get(key) ?? storedOf([]);
    if (!('list' in stored)) return 'notAList';
    if (stored.list.chars + charsOf(items) > LIST_CHARS_MAX) return 'tooLarge';
    this.write(key, { list: extended(stored.list, items) }, stored.expiry);
    return 'applied';
  }

  delete({ key }: { readonly key: string }): ChangeResult {
    const before = this.tracker?.isTracking === true ? this.keys.get(key) : undefined;
    if (before !== undefined) this.tracker?.changing(key, before, false);
    return this.keys.delete(key) ? 'applied' : 'missing';
  }

  /** Restarts the time to live of a key that has one. This is not a change of the key, so its revision stays. */
  renew(key: string): void {
    const stored = this.keys.get(key);
    if (stored?.expiry !== undefined)
      this.keys.set(key, { ...stored, expiry: this.expiryFromNow(stored.expiry.ttlMs) });
  }

  /** Gives a key the current revision, and changes nothing else. */
  revise(key: string): void {
    const stored = this.keys.get(key);
    if (stored !== undefined) this.write(key, stored, stored.expiry);
  }

  /** Whether the key has a time to live, and was neither renewed nor overwritten after this revision. */
  wasRenewedAt(key: string, revision: number): boolean {
    return this.keys.get(key)?.expiry?.renewedAt === revision;
  }

  private write(key: string, stored: StoredValue, expiry: Expiry | undefined): void {
    const revision = this.tracker?.revision;
    if (this.tracker?.isTracking === true) this.tracker.changing(key, this.keys.get(key), true);
    this.keys.set(key, withMetadata(stored, revision, expiry));
  }

  private expiryFromNow(ttlMs: number): Expiry {
    return { ttlMs, renewedAt: this.tracker?.revision ?? 0 };
  }

  /** The share of a key and its value in {@link bytes}; 0 when there is none. */
  bytesAt(key: string): number {
    return this.keys.bytesAt(key);
  }

  records(): Iterator<unknown> {
    return recordsFrom(this.keys.freeze(), recordsOfKey);
  }

  load(): PartLoader<KeyRecord> {
    const keys = new Keys();
    let lastKey: string | undefined;
    return {
      add: (record) => {
        lastKey = addRecord(keys, record, lastKey);
      },
      install: () => {
        this.keys = this.observed(keys);
        this.onExpiryChanged?.();
      },
    };
  }

  private observed(keys: Keys): Keys {
    keys.onExpiryChanged = (key) => this.onExpiryChanged?.(key);
    return keys;
  }
}

function valueOf(stored: StoredValue): JsonValue {
  if (!('list' in stored)) return stored.value;
  const { list } = stored;
  if (list.chars < SHARED_CHARS) return list.items.slice(0, list.length);
  list.view ??= list.items.slice(0, list.length);
  return list.view;
}

function storedOf(value: JsonValue): StoredValue {
  const bytes = bytesOfValue(value);
  return isArray(value)
    ? { list: { items: [...value], length: value.length, chars: charsOf(value), bytes } }
    : { value, bytes };
}

/** A record has properties only for the metadata that it needs, which saves memory. */
function withMetadata(
  stored: StoredValue,
  revision: number | undefined,
  expiry: Expiry | undefined,
): StoredValue {
  if (revision === undefined) return stored;
  const revised =
    'list' in stored
      ? { list: stored.list, revision }
      : { value: stored.value, bytes: stored.bytes, revision };
  return expiry === undefined ? revised : { ...revised, expiry };
}

function bytesOfStored(key: string, stored: StoredValue): number {
  return bytesOfRecord(key, 'list' in stored ? stored.list.bytes : stored.bytes);
}

/** Only the newest state of a list is ever extended. */
function extended({ items, chars, bytes }: List, more: readonly JsonValue[]): List {
  for (const item of more) items.push(item);
  return { items, length: items.length, chars: chars + charsOf(more), bytes: bytes + bytesOfItems(more) };
}

function recordsOfKey(key: string, stored: StoredValue): Iterable<KeyRecord> {
  return 'list' in stored
    ? recordsOfList(key, stored.list, stored)
    : [firstRecord(key, stored.value, stored)];
}

function firstRecord(k: string, v: JsonValue, { revision: r, expiry }: KeyMetadata): FirstRecord {
  if (r === undefined) return { k, v };
  return expiry === undefined ? { k, v, r } : { k, v, r, ttl: expiry.ttlMs, at: expiry.renewedAt };
}

/** Generates the records lazily, because a list may have millions of items. */
function* recordsOfList(
  key: string,
  { items, length }: List,
  metadata: KeyMetadata,
): Generator<KeyRecord, void, undefined> {
  let from = 0;
  do {
    const to = endOfPart(items, from, length);
    const part = items.slice(from, to);
    yield from === 0 ? firstRecord(key, part, metadata) : { more: part };
    from = to;
  } while (from < length);
}

function endOfPart(items: readonly JsonValue[], from: number, length: number): number {
  let chars = 0;
  for (let at = from; at < length; at += 1) {
    const item = items[at] ?? null;
    chars += isShort(item) ? charsOfItem(item) : Infinity;
    if (at > from && chars > PART_CHARS) return at;
  }
  return length;
}

/** Adds a record, and returns the key whose list a following `more` record would extend. */
function addRecord(
  keys: SizedMap<StoredValue>,
  record: KeyRecord,
  lastKey: string | undefined,
): string | undefined {
  if ('more' in record) {
    const stored = lastKey === undefined ? undefined : keys.get(lastKey);
    if (lastKey === undefined || stored === undefined || !('list' in stored) || !Array.isArray(record.more))
      throw new SnapshotError('a record of the snapshot continues a list that is not there');
    keys.set(lastKey, { ...stored, list: extended(stored.list, record.more) });
    return lastKey;
  }
  const { k: key, v: value, r, ttl, at } = record as Partial<FirstRecord>;
  const expiry =
    isRevision(r) && isRevision(ttl) && isRevision(at) ? { ttlMs: ttl, renewedAt: at } : undefined;
  const hasValidMetadata =
    expiry !== undefined || (ttl === undefined && at === undefined && (r === undefined || isRevision(r)));
  if (typeof key !== 'string' || value === undefined || !hasValidMetadata || keys.get(key) !== undefined)
    throw new SnapshotError('a record of the snapshot is not a valid key, or is a duplicate');
  keys.set(key, withMetadata(storedOf(value), r, expiry));
  return key;
}

function isArray(value: JsonValue): value is readonly JsonValue[] {
  return Array.isArray(value);
}
