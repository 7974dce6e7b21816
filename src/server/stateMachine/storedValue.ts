// How the value of a key is held in memory.
import type { JsonValue } from '../../protocol/command.js';
import type { Revised } from './changeIndex.js';
import { type HeldValue, holdValue } from './longValues.js';
import { bytesOfValue, charsOf, bytesOfRecord, bytesOfItems } from '../../protocol/sizes.js';

/**
 * The first `length` items of an append-only array that all versions of the list share. An append copies nothing, and
 * earlier versions remain unchanged.
 */
export interface List {
  items: JsonValue[];
  readonly length: number;
  readonly chars: number;
  readonly bytes: number;
  /** For a long list, the cached copy of its items that all readers share. */
  view?: readonly JsonValue[] | undefined;
}

/** A list whose JSON is longer than this is copied once and shared by its readers. */
const SHARED_CHARS = 64 * 1024;

/** The state holds no time: each server measures `ttlMs` from when it learned of the revision `renewedAt`. */
export interface Expiry {
  readonly ttlMs: number;
  /** The revision of the entry that wrote the key with a time to live, or last renewed it. */
  readonly renewedAt: number;
}

/** What is stored about a key besides its value. */
export interface KeyMetadata extends Revised {
  readonly expiry?: Expiry | undefined;
  /** These two are absent until the key is overwritten at feature level 3. */
  readonly created?: number | undefined;
  readonly version?: number | undefined;
  readonly lease?: string | undefined;
  readonly encoding?: 'base64' | undefined;
}

export type StoredValue = KeyMetadata &
  ({ readonly list: List } | { readonly value: HeldValue; readonly bytes: number });

/** @param isCurrent false for a version in the history, which must not retain a copy of its list */
export function valueOf(stored: StoredValue, isCurrent = true): HeldValue {
  if (!('list' in stored)) return stored.value;
  const { list } = stored;
  if (list.chars < SHARED_CHARS || !isCurrent) return list.items.slice(0, list.length);
  list.view ??= list.items.slice(0, list.length);
  return list.view;
}

export function storedOf(value: HeldValue, encoding?: unknown): StoredValue {
  const bytes = bytesOfValue(value);
  return isArray(value)
    ? { list: { items: [...value], length: value.length, chars: charsOf(value), bytes } }
    : { value: holdValue(value, encoding), bytes };
}

/** A record has properties only for the metadata that it needs, which saves memory. */
export function withMetadata(stored: StoredValue, metadata: KeyMetadata): StoredValue {
  const { revision, created, version, expiry, lease, encoding } = metadata;
  if (revision === undefined) return stored;
  // With a spread, V8 would give each record a hidden class of its own, which makes every access slow.
  if ((expiry ?? lease ?? encoding) !== undefined)
    return 'list' in stored
      ? { list: stored.list, revision, created, version, expiry, lease, encoding }
      : { value: stored.value, bytes: stored.bytes, revision, created, version, expiry, lease, encoding };
  if (version === undefined)
    return 'list' in stored
      ? { list: stored.list, revision }
      : { value: stored.value, bytes: stored.bytes, revision };
  return 'list' in stored
    ? { list: stored.list, revision, created, version }
    : { value: stored.value, bytes: stored.bytes, revision, created, version };
}

export function bytesOfStored(key: string, stored: StoredValue): number {
  return bytesOfRecord(key, 'list' in stored ? stored.list.bytes : stored.bytes);
}

/** Only the newest state of a list is ever extended. */
export function extended({ items, chars, bytes }: List, more: readonly JsonValue[]): List {
  for (const item of more) items.push(item);
  return { items, length: items.length, chars: chars + charsOf(more), bytes: bytes + bytesOfItems(more) };
}

function isArray(value: HeldValue): value is readonly JsonValue[] {
  return Array.isArray(value);
}
