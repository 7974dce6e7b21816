// Keys and their past versions as records of a snapshot.
import type { JsonValue } from '../../protocol/command.js';
import { isLeaseId } from '../../protocol/history.js';
import { isShort } from '../../util/slices/values.js';
import type { VersionCodec } from './historyRecords.js';
import { isWholeNumber } from './revisions.js';
import { charsOfItem } from '../../protocol/sizes.js';
import type { SizedMap } from './sizedMap.js';
import { SnapshotError } from './statePart.js';
import {
  type StoredValue,
  type KeyMetadata,
  type List,
  extended,
  withMetadata,
  storedOf,
} from './storedValue.js';
import { passAsJson } from './longValues.js';

/** A long list is split into snapshot records of about this JSON length. A longer item gets a record of its own. */
const PART_CHARS = 8_192;

type Fields = Readonly<Record<string, unknown>>;

/** A key with its value, and those members of {@link metadataFields} that it has. */
interface FirstRecord {
  readonly k: string;
  readonly v: JsonValue;
}

/** A record of a snapshot: a key with its value, or more items of the list in the record before. */
export type KeySnapshotRecord = FirstRecord | { readonly more: readonly JsonValue[] };

export function recordsOfKey(key: string, stored: StoredValue): Iterable<KeySnapshotRecord> {
  return 'list' in stored
    ? recordsOfList(key, stored.list, stored)
    : [firstRecord(key, passAsJson(stored.value), stored)];
}

function firstRecord(k: string, v: JsonValue, metadata: KeyMetadata): FirstRecord {
  return { k, v, ...metadataFields(metadata) };
}

function metadataFields({ revision: r, expiry, created, version, lease, encoding }: KeyMetadata): Fields {
  if (r === undefined) return {};
  const fields: Record<string, unknown> = version === undefined ? { r } : { r, created, version };
  if (expiry !== undefined) Object.assign(fields, { ttl: expiry.ttlMs, at: expiry.renewedAt });
  if (lease !== undefined) fields['lease'] = lease;
  if (encoding !== undefined) fields['encoding'] = encoding;
  return fields;
}

/** Generates the records lazily, because a list may have millions of items. */
function* recordsOfList(
  key: string,
  { items, length }: List,
  metadata: KeyMetadata,
): Generator<KeySnapshotRecord, void, undefined> {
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
export function addRecord(
  keys: SizedMap<StoredValue>,
  record: KeySnapshotRecord,
  lastKey: string | undefined,
): string | undefined {
  if ('more' in record) {
    const stored = lastKey === undefined ? undefined : keys.get(lastKey);
    if (lastKey === undefined || stored === undefined || !('list' in stored) || !Array.isArray(record.more))
      throw new SnapshotError('a record of the snapshot continues a list that is not there');
    keys.set(lastKey, { ...stored, list: extended(stored.list, record.more) });
    return lastKey;
  }
  const { k: key, v: value } = record as Partial<FirstRecord>;
  const metadata = metadataIn(record as unknown as Fields);
  if (typeof key !== 'string' || value === undefined || metadata === undefined || keys.get(key) !== undefined)
    throw new SnapshotError('a record of the snapshot is not a valid key, or is a duplicate');
  keys.set(key, withMetadata(storedOf(value, metadata.encoding), metadata));
  return key;
}

/** Undefined if the members are not valid. */
function metadataIn({ r, ttl, at, created, version, lease, encoding }: Fields): KeyMetadata | undefined {
  const isPair = (one: unknown, other: unknown): boolean =>
    one === undefined ? other === undefined : isWholeNumber(one) && isWholeNumber(other);
  const isValid =
    (r === undefined ? (ttl ?? version ?? lease ?? encoding) === undefined : isWholeNumber(r)) &&
    isPair(ttl, at) &&
    isPair(created, version) &&
    (lease === undefined || isLeaseId(lease)) &&
    (encoding === undefined || encoding === 'base64');
  const expiry = ttl === undefined ? undefined : { ttlMs: ttl, renewedAt: at };
  return isValid ? ({ revision: r, expiry, created, version, lease, encoding } as KeyMetadata) : undefined;
}

/** A list that was only extended is stored as its sizes. With its items, a snapshot would grow quadratically. */
export function* pastKeyFields(stored: StoredValue, isShared: boolean): Generator<Fields, void, undefined> {
  const metadata = metadataFields(stored);
  if (!('list' in stored)) {
    yield Object.assign({ v: stored.value }, metadata);
    return;
  }
  const { items, length, chars, bytes } = stored.list;
  if (isShared) {
    yield { shared: [length, chars, bytes], ...metadata };
    return;
  }
  let from = 0;
  for (let to = endOfPart(items, 0, length); to < length; to = endOfPart(items, from, length)) {
    yield { part: items.slice(from, to) };
    from = to;
  }
  yield Object.assign({ v: items.slice(from, length) }, metadata);
}

/** Reads {@link pastKeyFields}. A shared list gets the items of the next version of its key that has items of its own. */
export function pastKeyReader(keys: SizedMap<StoredValue>): VersionCodec<StoredValue>['read'] {
  const sharing = new Map<string, List[]>();
  let parts: StoredValue | undefined;
  const afterParts = (value: unknown, encoding?: unknown): StoredValue => {
    if (parts === undefined) return storedOf(value as JsonValue, encoding);
    if (!('list' in parts) || !Array.isArray(value))
      throw new SnapshotError('a record of the snapshot is not a valid part of a past list');
    return { list: extended(parts.list, value as JsonValue[]) };
  };
  return (key, fields) => {
    const { v, shared, part } = fields;
    if (part !== undefined) parts = afterParts(part);
    if (v === undefined && shared === undefined) return undefined;
    const metadata = metadataIn(fields);
    const [length, chars, bytes] = Array.isArray(shared) ? (shared as unknown[]) : [];
    if (metadata !== undefined && v !== undefined) {
      const stored = afterParts(v, metadata.encoding);
      parts = undefined;
      for (const list of sharing.get(key) ?? []) list.items = itemsIn(stored);
      sharing.delete(key);
      return withMetadata(stored, metadata);
    }
    if (metadata === undefined || !isWholeNumber(length) || !isWholeNumber(chars) || !isWholeNumber(bytes))
      throw new SnapshotError('a record of the snapshot is not a valid version of a key');
    const list = { items: itemsIn(keys.get(key)), length, chars, bytes };
    if (sharing.get(key)?.push(list) === undefined) sharing.set(key, [list]);
    return withMetadata({ list }, metadata);
  };
}

function itemsIn(stored: StoredValue | undefined): JsonValue[] {
  return stored !== undefined && 'list' in stored ? stored.list.items : [];
}
