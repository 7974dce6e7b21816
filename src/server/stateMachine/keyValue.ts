import type { ChangeResult, JsonValue, KeyPage } from '../../protocol/command.js';
import type { ChangeTracker } from './changeIndex.js';
import type { Life } from './change.js';
import { History, type HistorySummary, type Versioned } from './history.js';
import type { Footprint } from './footprint.js';
import { type HistoryRecord, historyRecords, HistoryLoader } from './historyRecords.js';
import { type HeldValue, passAsJson } from './longValues.js';
import type { Revisions } from './revisions.js';
import { charsOf } from '../../protocol/sizes.js';
import { SizedMap } from './sizedMap.js';
import type { KeyRecord } from '../../protocol/records.js';
import {
  type KeySnapshotRecord,
  recordsOfKey,
  pastKeyFields,
  pastKeyReader,
  addRecord,
} from './keyRecords.js';
import { SortedKeys, type KeyQuery } from './sortedKeys.js';
import { recordsFrom, type PartLoader, type StatePart } from './statePart.js';
import {
  type KeyMetadata,
  type StoredValue,
  type Expiry,
  bytesOfStored,
  storedOf,
  extended,
  withMetadata,
  valueOf,
} from './storedValue.js';

/** Limit for appends to a list, as the approximate length of its JSON: a longer list would delay its readers. */
export const LIST_CHARS_MAX = 4 * 1024 * 1024;

const NO_KEYS: ReadonlySet<string> = new Set();

/** What a write gives a key besides its value and its time to live. */
type Attributes = Pick<KeyMetadata, 'lease' | 'encoding'>;

/** The values by their keys, and the keys in order. */
class Keys extends SizedMap<StoredValue> {
  readonly sorted = new SortedKeys();
  readonly expiring = new Map<string, Expiry>();
  /** The keys of each lease that has any. */
  readonly leased = new Map<string, Set<string>>();
  binaryValues = 0;
  readonly versioned: Versioned<StoredValue> = {
    current: (key) => this.get(key),
    bytesOf: bytesOfStored,
    expires: ({ expiry, lease }) => (expiry ?? lease) !== undefined,
  };
  onExpiryChanged: ((key: string) => void) | undefined;

  constructor() {
    super(bytesOfStored);
  }

  override set(key: string, value: StoredValue): void {
    const { size } = this;
    this.detach(key);
    super.set(key, value);
    if (value.encoding !== undefined) this.binaryValues += 1;
    if (value.lease !== undefined)
      this.leased.set(value.lease, (this.leased.get(value.lease) ?? new Set<string>()).add(key));
    if (this.size > size) this.sorted.add(key);
    this.noteExpiry(key, value.expiry);
  }

  override delete(key: string): boolean {
    this.detach(key);
    const wasThere = super.delete(key);
    if (wasThere) this.sorted.delete(key);
    this.noteExpiry(key, undefined);
    return wasThere;
  }

  private detach(key: string): void {
    if (this.leased.size + this.binaryValues === 0) return;
    const { lease = '', encoding } = this.get(key) ?? {};
    if (encoding !== undefined) this.binaryValues -= 1;
    const others = this.leased.get(lease);
    if (others?.delete(key) === true && others.size === 0) this.leased.delete(lease);
  }

  private noteExpiry(key: string, expiry: Expiry | undefined): void {
    if (expiry !== undefined) this.expiring.set(key, expiry);
    else if (this.expiring.size === 0 || !this.expiring.delete(key)) return;
    this.onExpiryChanged?.(key);
  }
}

/** The keys without the members that show the history, or this server's memory. */
export type ReplicatedKeys = Omit<KeyValue, 'history' | 'footprint' | 'pastRecords' | 'load'>;

/** The key/value map: key -> any JSON value (assignments 000 and 001, which store lists of strings and any value). */
export class KeyValue implements StatePart<KeySnapshotRecord | HistoryRecord> {
  /** Called for each key whose entry in {@link expiring} has changed, or without a key if any may have changed. */
  onExpiryChanged: ((key?: string) => void) | undefined;
  private keys = this.observed(new Keys());
  /** Replaced when a snapshot is installed. */
  private past = new History(this.keys.versioned);

  /** @param counting the numbering of revisions, once the feature level gives keys `created` and `version` */
  constructor(
    private readonly tracker?: ChangeTracker,
    private readonly counting: () => Pick<Revisions, 'of'> | undefined = () => undefined,
  ) {}

  get hasBinaryValues(): boolean {
    return this.keys.binaryValues > 0;
  }

  get sorted(): Pick<SortedKeys, 'range' | 'count' | 'secondFormBytes'> {
    return this.keys.sorted;
  }

  leasedTo(lease: string): ReadonlySet<string> {
    return this.keys.leased.get(lease) ?? NO_KEYS;
  }

  /** The keys with this prefix, in order; undefined if there are more than `most`. */
  withPrefix(prefix: string, most: number): string[] | undefined {
    const keys: string[] = [];
    for (const key of this.keys.sorted.after(prefix, undefined, true))
      if (keys.push(key) > most) return undefined;
    return keys;
  }

  /** A current or past record as clients get it once it is written as JSON: see `BinaryValue`. */
  named(name: string, stored: StoredValue, revision: number): KeyRecord {
    const { expiry, created = revision, version = 1, lease, encoding } = stored;
    const value = passAsJson(valueOf(stored, stored === this.keys.get(name)));
    const record =
      this.counting() === undefined ? { name, revision, value } : { name, revision, value, created, version };
    if ((expiry ?? lease ?? encoding) === undefined) return record;
    return {
      ...record,
      ...(expiry && { ttl_ms: expiry.ttlMs }),
      ...(lease !== undefined && { lease }),
      ...(encoding && { encoding }),
    };
  }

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

  get history(): HistorySummary {
    return this.past;
  }

  get footprint(): Footprint {
    return this.keys;
  }

  /** The value under a key, undefined when there is none. */
  get(key: string): HeldValue | undefined {
    const stored = this.keys.get(key);
    return stored === undefined ? undefined : valueOf(stored);
  }

  /** A key with its metadata; undefined when there is no such key. */
  recordOf(key: string): StoredValue | undefined {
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
  list(): (readonly [string, HeldValue])[] {
    return [...this.keys.entries()].map(([key, stored]) => [key, valueOf(stored)]);
  }

  /** @param ttlMs the time to live; without it, the key no longer expires */
  put(
    { key, value }: { readonly key: string; readonly value: JsonValue },
    ttlMs?: number,
    attributes?: Attributes,
  ): ChangeResult {
    const expiry = ttlMs === undefined ? undefined : this.expiryFromNow(ttlMs);
    this.write(key, storedOf(value, attributes?.encoding), expiry, attributes);
    return 'applied';
  }

  /** A missing key counts as an empty list. The key's expiry or lease is kept, and not renewed. */
  append({ key, items }: { readonly key: string; readonly items: readonly JsonValue[] }): ChangeResult {
    const stored = this.keys.get(key) ?? storedOf([]);
    if (!('list' in stored)) return 'notAList';
    if (stored.list.chars + charsOf(items) > LIST_CHARS_MAX) return 'tooLarge';
    this.write(key, { list: extended(stored.list, items) }, stored.expiry, stored);
    return 'applied';
  }

  delete({ key }: { readonly key: string }): ChangeResult {
    const before = this.tracker?.isTracking === true ? this.keys.get(key) : undefined;
    if (before !== undefined) this.tracker?.changing(key, before, false);
    if (before !== undefined && this.past.isKept) this.remember(key, before, undefined, 'deleted');
    return this.keys.delete(key) ? 'applied' : 'missing';
  }

  /** Fastest for keys that are in order. */
  deleteAll(keys: readonly string[]): void {
    this.tracker?.expectRemovals(keys.length);
    for (const key of keys) this.delete({ key });
  }

  /** Removes the keys of a lease, and returns their number. */
  deleteLeased(lease: string): number {
    // The order is part of the history, so it must not depend on how this server has received the keys.
    const keys = this.keys.sorted.inOrder(this.leasedTo(lease));
    this.keys.leased.delete(lease);
    this.deleteAll(keys);
    return keys.length;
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
    if (stored !== undefined) this.write(key, stored, stored.expiry, stored);
  }

  /** Whether the key has a time to live, and was neither renewed nor overwritten after this revision. */
  wasRenewedAt(key: string, revision: number): boolean {
    return this.keys.get(key)?.expiry?.renewedAt === revision;
  }

  private write(key: string, stored: StoredValue, expiry: Expiry | undefined, attributes?: Attributes): void {
    const { tracker } = this;
    if (tracker?.isTracking !== true) {
      this.keys.set(key, stored);
      return;
    }
    const before = this.keys.get(key);
    tracker.changing(key, before, true);
    if (this.past.isKept)
      this.remember(
        key,
        before,
        stored,
        (expiry ?? attributes?.lease) === undefined ? 'permanent' : 'expiring',
      );
    const revisions = this.counting();
    const isCounted = before !== undefined && revisions !== undefined;
    const metadata = {
      revision: tracker.revision,
      expiry,
      created: isCounted ? (before.created ?? revisions.of(before)) : undefined,
      version: isCounted ? (before.version ?? 1) + 1 : undefined,
      lease: attributes?.lease,
      encoding: attributes?.encoding,
    };
    this.keys.set(key, withMetadata(stored, metadata));
  }

  private remember(
    key: string,
    before: StoredValue | undefined,
    after: StoredValue | undefined,
    life: Life,
  ): void {
    const list = before !== undefined && 'list' in before ? before.list : undefined;
    if (list?.view !== undefined) list.view = undefined;
    const isShared = after !== undefined && 'list' in after && after.list.items === list?.items;
    const bytes = after === undefined ? this.keys.sorted.bytesOf(key) : undefined;
    this.past.add(key, this.tracker?.revision ?? 0, before, life, isShared, bytes);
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

  /** @param emptyAt see {@link historyRecords} */
  pastRecords(emptyAt?: number): Iterator<unknown> {
    const records = historyRecords('keys', this.past, pastKeyFields, emptyAt);
    return emptyAt === undefined ? this.past.countAsPinned(records) : records;
  }

  load(): PartLoader<KeySnapshotRecord | HistoryRecord> {
    const keys = new Keys();
    const pastLoader = new HistoryLoader(keys.versioned, pastKeyReader(keys));
    let lastKey: string | undefined;
    return {
      add: (record) => {
        if ('history' in record) pastLoader.add(record);
        else lastKey = addRecord(keys, record, lastKey);
      },
      install: () => {
        this.keys = this.observed(keys);
        this.past = pastLoader.history;
      },
    };
  }

  private observed(keys: Keys): Keys {
    keys.onExpiryChanged = (key) => this.onExpiryChanged?.(key);
    return keys;
  }
}
