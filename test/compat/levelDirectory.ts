import { ClassicLevel } from 'classic-level';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { Entry, EntryId, HardState } from '../../src/raft/types.js';
import { chunkKey, entryKey } from '../../src/server/upgrade/leveldb/levelRecords.js';

/** The content of a directory as version 26f7e91 stored it. */
export interface LevelContent {
  readonly server: number;
  readonly servers: readonly string[];
  readonly hardState: HardState;
  /** The entry before the first one kept. */
  readonly before: EntryId;
  readonly entries: Iterable<Entry>;
  readonly snapshot?: { readonly last: EntryId; readonly chunks: readonly string[] };
  readonly format?: number;
}

const BATCH_RECORDS = 5_000;
const SNAPSHOT_ID = 3;

/** Writes a data directory as a server of 26f7e91 did. */
export async function writeLevelDirectory(directory: string, content: LevelContent): Promise<void> {
  const { server, servers, hardState, before, entries, snapshot, format = 1 } = content;
  mkdirSync(directory, { recursive: true });
  const db = new ClassicLevel(join(directory, 'level'), { compression: false });
  let last = before;
  let batch: Put[] = [putOf('identity', { format, server, servers })];
  for (const { term, index, kind, command } of entries) {
    batch.push(putOf(entryKey(index), [term, last.term, kind, command]));
    last = { term, index };
    if (batch.length < BATCH_RECORDS) continue;
    await db.batch(batch);
    batch = [];
  }
  const chunks = snapshot?.chunks ?? [];
  chunks.forEach((text, chunk) => batch.push(putOf(chunkKey(SNAPSHOT_ID, chunk), [chunk, text])));
  const digest = chunks.reduce((sum, text) => crc32(text, sum), 0);
  const record = snapshot && { last: snapshot.last, id: SNAPSHOT_ID, chunkCount: chunks.length, digest };
  batch.push(putOf('meta', { generation: 1, hardState, before, last, snapshot: record ?? null }));
  await db.batch(batch, { sync: true });
  await db.close();
  writeFileSync(join(directory, 'highwater'), highwaterOf(1));
}

interface Put {
  readonly type: 'put';
  readonly key: string;
  readonly value: string;
}

function putOf(key: string, content: unknown): Put {
  const json = JSON.stringify(content);
  return { type: 'put', key, value: `${crc32(json, crc32(key)).toString(16).padStart(8, '0')} ${json}` };
}

/** Two slots, only one of which needs to be valid. */
function highwaterOf(group: number): Buffer {
  const bytes = Buffer.alloc(32);
  bytes.writeBigUInt64BE(BigInt(group));
  bytes.writeUInt32BE(crc32(bytes.subarray(0, 8), 1), 8);
  return bytes;
}
