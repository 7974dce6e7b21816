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
 * Verifies a backup, and accepts the same files as `readBackup`. To find a name that occurs twice, the first pass keeps
 * only a fingerprint of each name. If two fingerprints are equal, a second pass compares the names behind them.
 *
 * @param name the name of the file in messages
 * @throws BackupError
 */
export async function summarizeBackup(path: string, name = path): Promise<BackupSummary> {
  return summarizeInOnePass(path, name, new Set());
}

/** @param suspects the fingerprints that the first pass has seen twice; empty in the first pass */
async function summarizeInOnePass(
  path: string,
  name: string,
  suspects: ReadonlySet<number>,
): Promise<BackupSummary> {
  const checker = new RecordChecker(suspects);
  const referenced = new Set<string>();
  const reading = readChunks(path, name, async (chunk) => {
    const records = completed(recordsOf(chunk));
    checker.checkChunk(records);
    for (const hash of await referencedBlocks(selectFiles(records))) referenced.add(hash);
  });
  // An error of this pass is held back: a duplicate name may precede it, and `readBackup` would report the duplicate.
  await Promise.allSettled([reading]);
  const isFirstPass = suspects.size === 0;
  if (isFirstPass) {
    const repeated = checker.fingerprints.findRepeated();
    if (repeated.size > 0 && (await isReadableAgain(path))) return summarizeInOnePass(path, name, repeated);
  }
  const frame = await reading;
  return { ...frame, ...checker.counts, ...checker.finish(frame.header.index), referenced };
}

/** The files of a backup that has been verified, a few at a time. */
export async function* readFiles(path: string): AsyncIterable<FileView> {
  if (!(await isReadableAgain(path))) return;
  for await (const line of linesOf(path))
    if (line.startsWith('[')) yield selectFiles(completed(recordsOf(line)));
}

/** Whether the path can be read a second time. A pipe cannot, nor can a file that has been removed meanwhile. */
async function isReadableAgain(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isFile() === true;
}

/** The record of a file is an array; all other records are objects. */
function* selectFiles(records: readonly unknown[]): FileView {
  for (const record of records)
    if (Array.isArray(record)) {
      const [name, version, hashList] = record as [string, number, HashList];
      yield [name, { version, hashList }];
    }
}

/**
 * Validates records with the state machine's own loaders. A named record (see {@link identify}) goes to a loader that
 * is discarded after its chunk, so its content does not stay in memory. The few other records go to one loader for the
 * whole backup.
 */
class RecordChecker {
  readonly counts = { files: 0, keys: 0 };
  readonly fingerprints = new Fingerprints();
  private readonly state = new ServiceState();
  private readonly backupLoader = this.state.load();
  /** The last key without its content, in case the next chunk continues its list. */
  private lastKey: unknown;

  /** @param suspects the fingerprints of the names that `backupLoader` gets too, so that it refuses a duplicate */
  constructor(private readonly suspects: ReadonlySet<number>) {}

  /** @throws SnapshotError */
  checkChunk(records: readonly unknown[]): void {
    const chunkLoader = this.state.load();
    if (this.lastKey !== undefined) chunkLoader.addRecord(this.lastKey);
    for (const record of records) {
      const fields = typeof record === 'object' && record !== null ? record : {};
      const identity = identify(fields);
      const continuesList = 'more' in fields;
      if (identity !== undefined || continuesList) chunkLoader.addRecord(record);
      else this.backupLoader.addRecord(record);
      if (identity !== undefined) this.registerNamedRecord(identity, fields);
    }
  }

  /** Installs the records that were kept, and returns what they say. @param index the log index of the backup */
  finish(index: number): Pick<BackupSummary, 'epoch' | 'revisions' | 'forgotten'> {
    this.backupLoader.install(index);
    const { epoch, revisions, files } = this.state;
    return { epoch: epoch.current, revisions, forgotten: files.forgotten.forgotten };
  }

  private registerNamedRecord(identity: string, record: object): void {
    const withoutContent = dropContent(record);
    const isSuspect = this.suspects.has(this.fingerprints.add(identity));
    if (isSuspect) this.backupLoader.addRecord(withoutContent);
    if (Array.isArray(record)) this.counts.files += 1;
    else if ('k' in record) {
      this.counts.keys += 1;
      this.lastKey = withoutContent;
    }
  }
}

/**
 * The kind and name of a record, which must be unique in a backup. Only the kinds of records whose number grows with
 * the store are named; the result is undefined for the others.
 */
function identify(record: object): string | undefined {
  if (Array.isArray(record)) return `file ${String(record[0])}`;
  const { k, s, n, leaseId, token, revoked, removed, name } = record as Readonly<Record<string, unknown>>;
  if (typeof k === 'string') return `key ${k}`;
  if (Array.isArray(s)) return `session ${String(s[0])}`;
  if (Array.isArray(n)) return `request ${String(n[0])}`;
  if (typeof leaseId === 'string') return `lease ${leaseId}`;
  if (token !== undefined || revoked !== undefined)
    return `token ${String((token as { readonly digest?: unknown } | null | undefined)?.digest ?? revoked)}`;
  return typeof removed === 'string' && typeof name === 'string' ? `removed ${removed} ${name}` : undefined;
}

/** Empties the record of a file or key. A list stays a list, so that a later record can continue it. */
function dropContent(record: object): unknown {
  if (Array.isArray(record)) return [record[0], 1, []];
  if ('k' in record && 'v' in record) return { k: record.k, v: Array.isArray(record.v) ? [] : null };
  return record;
}

/** A list of 52-bit fingerprints. Each takes eight bytes, outside the heap. */
class Fingerprints {
  private values = new Float64Array(1_024);
  private count = 0;

  /** @returns the fingerprint of the text */
  add(text: string): number {
    if (this.count === this.values.length) {
      const grown = new Float64Array(2 * this.count);
      grown.set(this.values);
      this.values = grown;
    }
    // The 32 bits of one hash are followed by 20 bits of another, which a double holds exactly.
    const value = fingerprint(text) * 2 ** 20 + (crc32(text) >>> 12);
    this.values[this.count] = value;
    this.count += 1;
    return value;
  }

  /** The fingerprints that were added more than once. */
  findRepeated(): Set<number> {
    const sorted = this.values.subarray(0, this.count).sort();
    return new Set(sorted.filter((value, at) => value === sorted[at + 1]));
  }
}
