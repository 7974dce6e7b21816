import { crc32 } from 'node:zlib';
import type { Entry, EntryId, HardState } from '../../../raft/types.js';
import { Corruption } from '../../storage/storage.js';

/**
 * The LevelDB records of release 0.1. Keys and values are text. A value is `CHECKSUM JSON`, and the checksum covers
 * the key, too.
 *
 *     identity       {format, server, servers}
 *     meta           which of the other records are valid, see LevelMeta
 *     eINDEX         [term, term of the entry before, kind, command]
 *     sID/CHUNK      [chunk, text]
 *
 * Numbers in keys have 16 digits, so that they sort correctly as text.
 */
const IDENTITY_KEY = 'identity';
const META_KEY = 'meta';

/** The owner of a directory, as release 0.1 wrote it. */
export interface LevelIdentity {
  readonly format: number;
  readonly server: number;
  readonly servers: readonly string[];
}

export interface LevelSnapshot {
  readonly last: EntryId;
  readonly id: number;
  readonly chunkCount: number;
  /** CRC-32 of the text of all chunks. */
  readonly digest: number;
}

export interface LevelMeta {
  /** How many groups were ever written. */
  readonly generation: number;
  readonly hardState: HardState;
  /** The entry before the first one kept. */
  readonly before: EntryId;
  readonly last: EntryId;
  readonly snapshot: LevelSnapshot | null;
}

export function entryKey(index: number): string {
  return `e${padded(index)}`;
}

export function chunkKey(id: number, chunk: number): string {
  return `s${padded(id)}/${padded(chunk)}`;
}

function padded(number: number): string {
  return String(number).padStart(16, '0');
}

/** Returns the value under a key. */
type Get = (key: string) => string | undefined;

/** @throws Corruption */
export function identityIn(get: Get): LevelIdentity {
  const content = contentOf(IDENTITY_KEY, get(IDENTITY_KEY), 'the record of identity');
  if (isRecord(content)) {
    const { format, server, servers } = content;
    if (isCount(format) && isCount(server) && isTexts(servers)) return { format, server, servers };
  }
  throw new Corruption('the record of identity makes no sense');
}

/** @throws Corruption */
export function metaIn(get: Get): LevelMeta {
  const content = contentOf(META_KEY, get(META_KEY), 'the record of term, vote and log');
  if (isRecord(content)) {
    const { generation, hardState, before, last, snapshot } = content;
    if (isCount(generation) && isHardState(hardState) && isEntryId(before) && isEntryId(last))
      if (snapshot === null || isSnapshot(snapshot)) return { generation, hardState, before, last, snapshot };
  }
  throw new Corruption('the record of term, vote and log makes no sense');
}

/**
 * The entry after `previous`.
 * @throws Corruption when the record holds a different entry
 */
export function entryAfter(previous: EntryId, key: string, value: string): Entry {
  const index = previous.index + 1;
  if (key !== entryKey(index)) throw new Corruption(`entry ${index} is missing`);
  const content = contentOf(key, value, `entry ${index}`);
  const [term, previousTerm, kind, command] = Array.isArray(content) ? (content as readonly unknown[]) : [];
  const isKind = kind === 'noop' || kind === 'command';
  if (!isCount(term) || !isKind || typeof command !== 'string')
    throw new Corruption(`entry ${index} makes no sense`);
  if (previousTerm !== previous.term || term < previous.term)
    throw new Corruption(`entry ${index} of term ${term} does not follow the entry before it`);
  return { term, index, kind, command };
}

/** @throws Corruption */
export function chunkIn(get: Get, id: number, chunk: number): string {
  const key = chunkKey(id, chunk);
  const content = contentOf(key, get(key), `chunk ${chunk} of the snapshot`);
  const [number, text] = Array.isArray(content) ? (content as readonly unknown[]) : [];
  if (number !== chunk || typeof text !== 'string')
    throw new Corruption(`chunk ${chunk} of the snapshot makes no sense`);
  return text;
}

function contentOf(key: string, value: string | undefined, name: string): unknown {
  if (value === undefined) throw new Corruption(`${name} is missing`);
  const json = value.slice(9);
  const checksum = crc32(json, crc32(key)).toString(16).padStart(8, '0');
  if (value.slice(0, 9) !== `${checksum} `) throw new Corruption(`the checksum of ${name} is wrong`);
  try {
    return JSON.parse(json);
  } catch {
    throw new Corruption(`${name} is not JSON`);
  }
}

type Field = keyof (LevelMeta & LevelSnapshot & HardState & EntryId & LevelIdentity);

function isRecord(value: unknown): value is Partial<Record<Field, unknown>> {
  return typeof value === 'object' && value !== null;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}

function isEntryId(value: unknown): value is EntryId {
  return isRecord(value) && isCount(value.term) && isCount(value.index);
}

function isHardState(value: unknown): value is HardState {
  return isRecord(value) && isCount(value.term) && (value.votedFor === null || isCount(value.votedFor));
}

function isSnapshot(value: unknown): value is LevelSnapshot {
  if (!isRecord(value)) return false;
  const { last, id, chunkCount, digest } = value;
  return isEntryId(last) && isCount(id) && isCount(chunkCount) && isCount(digest);
}
