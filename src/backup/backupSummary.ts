// Verifies a backup without holding its state, so that it may be far larger than the heap.
import { stat } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { referencedBlocks } from '../server/blocks/referencedBlocks.js';
import { fingerprint } from '../server/stateMachine/entry/fingerprint.js';
import type { FileView } from '../server/stateMachine/fileMetadata.js';
import type { Revisions } from '../server/stateMachine/revisions.js';
import { ServiceState } from '../server/stateMachine/serviceState.js';
import { recordsOf } from '../server/stateMachine/chunks.js';
import type { HashList } from '../protocol/command.js';
import { completed } from '../util/slices/sliced.js';
import { type BackupFrame, linesOf, readChunks } from './backupFile.js';

/** What an intact backup file holds, without its names and values. */
export interface BackupSummary extends BackupFrame {
  readonly files: number;
  readonly keys: number;
  readonly epoch: number;
  readonly revisions: Pick<Revisions, 'current' | 'includes'>;
  /** The number of tombstones that were ever purged. */
  readonly forgotten: number;
  /** The blocks that its files refer to. */
  readonly referenced: ReadonlySet<string>;
}

/**
 * Accepts the same files as `readBackup`. Names are remembered only as fingerprints, so if two of these are equal, a
 * second pass compares their names.
 *
 * @param name the name of the file in messages
 * @throws BackupError
 */
export async function summarizeBackup(path: string, name = path): Promise<BackupSummary> {
  const summarize = async (suspects: ReadonlySet<number>): Promise<BackupSummary> => {
    const checker = new RecordChecker(suspects);
    const referenced = new Set<string>();
    const reading = readChunks(path, name, async (chunk) => {
      const records = completed(recordsOf(chunk));
      checker.add(records);
      for (const hash of await referencedBlocks(filesAmong(records))) referenced.add(hash);
    });
    // A duplicate may precede whatever else is wrong with the file.
    await Promise.allSettled([reading]);
    const repeated = suspects.size === 0 ? checker.prints.findRepeated() : new Set<number>();
    if (repeated.size > 0 && (await isReadableAgain(path))) return summarize(repeated);
    const frame = await reading;
    return { ...frame, ...checker.counts, ...checker.readRest(frame.header.index), referenced };
  };
  return summarize(new Set());
}

/** The files of a backup that has been verified, a few at a time. */
export async function* readFiles(path: string): AsyncIterable<FileView> {
  if (!(await isReadableAgain(path))) return;
  for await (const line of linesOf(path))
    if (line.startsWith('[')) yield filesAmong(completed(recordsOf(line)));
}

/** False for a pipe, and for a file that has been removed meanwhile. */
async function isReadableAgain(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isFile() === true;
}

function* filesAmong(records: readonly unknown[]): FileView {
  for (const record of records)
    if (Array.isArray(record)) {
      const [name, version, hashList] = record as [string, number, HashList];
      yield [name, { version, hashList }];
    }
}

/** Has the state machine validate each record, but lets it keep the named ones only for the length of a chunk. */
class RecordChecker {
  readonly counts = { files: 0, keys: 0 };
  readonly prints = new Fingerprints();
  private readonly state = new ServiceState();
  private readonly backupLoader = this.state.load();
  /** The last key without its content, in case the next chunk continues its list. */
  private lastKey: unknown;

  /** @param suspects the fingerprints of the names that are kept, and so are refused if they occur twice */
  constructor(private readonly suspects: ReadonlySet<number>) {}

  /** @throws SnapshotError */
  add(records: readonly unknown[]): void {
    const chunkLoader = this.state.load();
    if (this.lastKey !== undefined) chunkLoader.addRecord(this.lastKey);
    for (const record of records) {
      const fields = (typeof record === 'object' ? record : undefined) ?? {};
      const identity = identify(fields);
      (identity === undefined && !('more' in fields) ? this.backupLoader : chunkLoader).addRecord(record);
      if (identity === undefined) continue;
      const withoutContent = dropContent(fields);
      if (this.suspects.has(this.prints.add(identity))) this.backupLoader.addRecord(withoutContent);
      if (Array.isArray(fields)) this.counts.files += 1;
      else if ('k' in fields) {
        this.counts.keys += 1;
        this.lastKey = withoutContent;
      }
    }
  }

  readRest(index: number): Pick<BackupSummary, 'epoch' | 'revisions' | 'forgotten'> {
    this.backupLoader.install(index);
    const { epoch, revisions, files } = this.state;
    return { epoch: epoch.current, revisions, forgotten: files.forgotten.forgotten };
  }
}

/** What no other record may have, for the kinds of records whose number grows with the store. */
function identify(record: object): string | undefined {
  if (Array.isArray(record)) return `file ${String(record[0])}`;
  const { k, s, n, leaseId, removed, name } = record as Readonly<Record<string, unknown>>;
  if (typeof k === 'string') return `key ${k}`;
  if (Array.isArray(s)) return `session ${String(s[0])}`;
  if (Array.isArray(n)) return `request ${String(n[0])}`;
  if (typeof leaseId === 'string') return `lease ${leaseId}`;
  return typeof removed === 'string' && typeof name === 'string' ? `removed ${removed} ${name}` : undefined;
}

function dropContent(record: object): unknown {
  if (Array.isArray(record)) return [record[0], 1, []];
  return 'k' in record && 'v' in record ? { k: record.k, v: Array.isArray(record.v) ? [] : null } : record;
}

/** Fingerprints of 52 bits. Each takes eight bytes, outside the heap. */
class Fingerprints {
  private prints = new Float64Array(1_024);
  private count = 0;

  /** @returns the fingerprint of the text */
  add(text: string): number {
    if (this.count === this.prints.length) {
      const grown = new Float64Array(2 * this.count);
      grown.set(this.prints);
      this.prints = grown;
    }
    const print = fingerprint(text) * 2 ** 20 + (crc32(text) >>> 12);
    this.prints[this.count++] = print;
    return print;
  }

  findRepeated(): Set<number> {
    const sorted = this.prints.subarray(0, this.count).sort();
    const repeated = new Set<number>();
    sorted.forEach((print, at) => print === sorted[at + 1] && repeated.add(print));
    return repeated;
  }
}
