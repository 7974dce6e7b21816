import { closeSync, constants, openSync, readSync } from 'node:fs';
import { open, readdir, unlink, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { SnapshotAbandoned, type StreamedSnapshot } from '../../driver/storage.js';
import type { Entry, EntryId, Snapshot, SnapshotChunks } from '../../raft/types.js';
import { codeOf } from '../../util/errors.js';
import { snapshotNameOf, snapshotsAmong } from './fileNames.js';
import { PRIVATE_FILE, syncDirectory } from './fileSystem.js';
import { isDsyncDurable, isOutOfSpace, writeAll } from './logFiles.js';
import { Corruption } from './storage.js';
import { chooseEncoding, decodeStoredText, TEXT_ENCODINGS } from './textEncodings.js';

/**
 * Snapshots, each in a file of its own. A file is a sequence of chunks: length in bytes u32, encoding u32 (0: UTF-8, 1:
 * UTF-16, 2: Latin-1), CRC-32 u32, bytes; little-endian. The CRC covers the number of the snapshot and that of the chunk as well.
 * How many chunks belong to it, and the CRC of all of them, is stored in the log record that names it: a file that no
 * record names is ignored.
 */
const HEADER_BYTES = 12;

/** The size of one write, unless a single chunk is longer. Larger writes would delay the syncs of the log. */
const WRITE_BYTES = 1024 * 1024;
/** A write holds only this much JSON, so that encoding leaves time for calls. Attachments are only copied, and do not count. */
const SLICE_BYTES = 128 * 1024;

/** Reused for each chunk, because V8 runs a full garbage collection for every 64 MiB of new buffers. */
let readBuffer: Buffer | undefined;

/** The log's reference to a snapshot file. `chars` is the total length of its chunks in UTF-16 code units. */
export interface SnapshotRecord {
  readonly last: EntryId;
  readonly id: number;
  readonly chunkCount: number;
  readonly chars: number;
  readonly bytes: number;
  readonly digest: number;
  readonly configuration?: Entry;
}

/** The chunks of a snapshot, read from its file on demand. */
class StoredChunks implements SnapshotChunks {
  constructor(
    private readonly file: SnapshotFile,
    readonly length: number,
    readonly chars: number,
  ) {}

  /** @throws Corruption, or a file system error */
  at(index: number): string | undefined {
    return index < 0 || index >= this.length ? undefined : this.file.read(index);
  }

  *[Symbol.iterator](): IterableIterator<string> {
    for (let index = 0; index < this.length; index += 1) yield this.file.read(index);
  }
}

/** A snapshot that is durable, open for reading. */
export class SnapshotFile {
  readonly snapshot: Snapshot;
  private fd: number | null;

  constructor(
    private readonly path: string,
    readonly record: SnapshotRecord,
    /** Where each chunk begins. */
    private readonly offsets: readonly number[],
  ) {
    this.fd = openSync(path, 'r');
    const { last, chunkCount, chars, configuration } = record;
    this.snapshot = {
      last,
      chunks: new StoredChunks(this, chunkCount, chars),
      ...(configuration && { configuration }),
    };
  }

  read(index: number): string {
    const { fd, record, offsets } = this;
    if (fd === null) throw new Error(`the snapshot up to entry ${record.last.index} is no longer kept`);
    const from = offsets[index] ?? record.bytes;
    const size = (offsets[index + 1] ?? record.bytes) - from;
    readBuffer ??= Buffer.allocUnsafeSlow(WRITE_BYTES);
    const bytes = size > WRITE_BYTES ? Buffer.allocUnsafe(size) : readBuffer.subarray(0, size);
    const length = readSync(fd, bytes, 0, bytes.length, from);
    const chunk = length < bytes.length ? null : chunkAt(bytes, 0, record.id, index);
    if (chunk === null) throw corruptChunkError(this.path, from, index);
    return chunk.text();
  }

  /** Closes the file. Later reads throw. */
  close(): void {
    if (this.fd !== null) closeSync(this.fd);
    this.fd = null;
  }

  async delete(): Promise<void> {
    this.close();
    await unlink(this.path);
  }
}

/** Writes a snapshot to a file of its own, in slices, each of them synced. */
export async function writeSnapshot(
  directory: string,
  id: number,
  snapshot: StreamedSnapshot,
): Promise<SnapshotFile> {
  const path = pathOf(directory, id);
  const { O_CREAT, O_WRONLY, O_TRUNC, O_DSYNC } = constants;
  const handle = await open(path, O_CREAT | O_WRONLY | O_TRUNC | O_DSYNC, PRIVATE_FILE);
  try {
    const { offsets, chars, bytes, digest } = await writeChunks(handle, id, snapshot.chunks);
    if (!isDsyncDurable()) await handle.datasync();
    await syncDirectory(directory);
    const { last, configuration } = snapshot;
    const record = {
      last: { term: last.term, index: last.index },
      id,
      chunkCount: offsets.length,
      chars,
      bytes,
      digest,
      ...(configuration && { configuration }),
    };
    return new SnapshotFile(path, record, offsets);
  } catch (error) {
    if (error instanceof SnapshotAbandoned || isOutOfSpace(error)) await unlink(path);
    throw error;
  } finally {
    await handle.close();
  }
}

interface ChunkLayout {
  readonly offsets: number[];
  chars: number;
  bytes: number;
  digest: number;
}

async function writeChunks(
  handle: FileHandle,
  id: number,
  chunks: StreamedSnapshot['chunks'],
): Promise<ChunkLayout> {
  const written: ChunkLayout = { offsets: [], chars: 0, bytes: 0, digest: 0 };
  const buffer = Buffer.allocUnsafeSlow(WRITE_BYTES);
  let filled = 0;
  let sliceBytes = 0;
  for await (const chunk of chunks) {
    const encoding = chooseEncoding(chunk);
    const length = HEADER_BYTES + Buffer.byteLength(chunk, encoding);
    if (filled + length > WRITE_BYTES || sliceBytes >= SLICE_BYTES) {
      await writeAll(handle, buffer, filled, written.bytes - filled);
      filled = sliceBytes = 0;
    }
    const isLong = length > WRITE_BYTES;
    const encoded = isLong ? Buffer.allocUnsafe(length) : buffer.subarray(filled, (filled += length));
    encoded.writeUInt32LE(encoded.write(chunk, HEADER_BYTES, encoding), 0);
    encoded.writeUInt32LE(TEXT_ENCODINGS.indexOf(encoding), 4);
    encoded.writeUInt32LE(checksumOf(encoded, 0, length - HEADER_BYTES, id, written.offsets.length), 8);
    if (isLong) await writeAll(handle, encoded, length, written.bytes);
    written.offsets.push(written.bytes);
    written.chars += chunk.length;
    written.bytes += length;
    written.digest = addToDigest(encoded, written.digest);
    if (encoding !== 'latin1') sliceBytes += length;
  }
  await writeAll(handle, buffer, filled, written.bytes - filled);
  return written;
}

/**
 * Opens the snapshot that the log refers to, and verifies all of it.
 * @throws Corruption, or a file system error
 */
export async function openSnapshot(directory: string, record: SnapshotRecord): Promise<SnapshotFile> {
  const path = pathOf(directory, record.id);
  const handle = await openExisting(path, record);
  try {
    return new SnapshotFile(path, record, await verify(handle, path, record));
  } finally {
    await handle.close();
  }
}

async function openExisting(path: string, { id }: SnapshotRecord): Promise<FileHandle> {
  try {
    return await open(path, 'r');
  } catch (error) {
    if (codeOf(error) === 'ENOENT') throw new Corruption(`the file ${snapshotNameOf(id)} is missing`);
    throw error;
  }
}

/** Verifies every chunk, and returns their offsets. */
async function verify(handle: FileHandle, path: string, record: SnapshotRecord): Promise<number[]> {
  const offsets: number[] = [];
  let digest = 0;
  let from = 0;
  let buffer = Buffer.allocUnsafeSlow(WRITE_BYTES);
  let bytes = buffer.subarray(0, 0);
  /** Reads until `bytes` holds `count` bytes from `from` on, or the file ends. */
  const fill = async (count: number): Promise<void> => {
    if (bytes.length >= count) return;
    if (count > buffer.length) buffer = Buffer.allocUnsafeSlow(count);
    const kept = bytes.copy(buffer);
    const { bytesRead } = await handle.read(buffer, kept, buffer.length - kept, from + kept);
    bytes = buffer.subarray(0, kept + bytesRead);
  };
  while (offsets.length < record.chunkCount) {
    await fill(HEADER_BYTES);
    if (bytes.length >= HEADER_BYTES)
      await fill(Math.min(record.bytes, HEADER_BYTES + bytes.readUInt32LE(0)));
    const chunk = chunkAt(bytes, 0, record.id, offsets.length);
    if (chunk === null) throw corruptChunkError(path, from, offsets.length);
    offsets.push(from);
    digest = addToDigest(bytes.subarray(0, chunk.end), digest);
    from += chunk.end;
    bytes = bytes.subarray(chunk.end);
  }
  if (from !== record.bytes || digest !== record.digest)
    throw new Corruption(`the file ${snapshotNameOf(record.id)} is not the snapshot that was written`);
  return offsets;
}

function chunkAt(
  bytes: Buffer,
  at: number,
  id: number,
  index: number,
): { end: number; text: () => string } | null {
  if (at + HEADER_BYTES > bytes.length) return null;
  const length = bytes.readUInt32LE(at);
  const from = at + HEADER_BYTES;
  if (from + length > bytes.length) return null;
  if (bytes.readUInt32LE(at + 8) !== checksumOf(bytes, at, length, id, index)) return null;
  const encoding = bytes.readUInt32LE(at + 4);
  return { end: from + length, text: () => decodeStoredText(bytes, encoding, from, from + length) };
}

function checksumOf(bytes: Buffer, at: number, length: number, id: number, index: number): number {
  const head = crc32(bytes.subarray(at, at + 8), crc32(`${id}/${index}`));
  return crc32(bytes.subarray(at + HEADER_BYTES, at + HEADER_BYTES + length), head);
}

/** The header of a chunk has the CRC of its bytes. The encodings of earlier formats add the bytes all the same. */
function addToDigest(chunk: Buffer, digest: number): number {
  const isHeaderEnough = TEXT_ENCODINGS[chunk.readUInt32LE(4)] === 'latin1';
  return crc32(isHeaderEnough ? chunk.subarray(0, HEADER_BYTES) : chunk, digest);
}

function corruptChunkError(path: string, offset: number, index: number): Corruption {
  return new Corruption(`chunk ${index} of the snapshot is missing or damaged (${path}, byte ${offset})`);
}

/** Deletes all snapshots of a directory except one. Returns the highest id that was there, 0 if none. */
export async function deleteOtherSnapshots(directory: string, kept: number | null): Promise<number> {
  const ids = snapshotsAmong(await readdir(directory));
  for (const id of ids) if (id !== kept) await unlink(pathOf(directory, id));
  return Math.max(0, ...ids);
}

function pathOf(directory: string, id: number): string {
  return join(directory, snapshotNameOf(id));
}
