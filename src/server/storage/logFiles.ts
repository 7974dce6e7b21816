import {
  closeSync,
  constants,
  existsSync,
  fdatasyncSync,
  fsyncSync,
  openSync,
  readSync,
  writeSync,
} from 'node:fs';
import { open, readdir, readFile, unlink, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { segmentNameOf, segmentsAmong } from './fileNames.js';
import { PRIVATE_FILE, syncDirectory } from './fileSystem.js';
import { Corruption } from './storage.js';

/** A buffer of zeros for preallocating segments. */
const ZEROS = Buffer.alloc(256 * 1024);

/** A full segment keeps at most this many zeros at its end. */
const UNUSED_BYTES_MAX = 8 * 1024;

/** The size of segments in bytes: `first`, doubled for each later segment up to `max`. */
export interface SegmentSizes {
  readonly first: number;
  readonly max: number;
}

/** The sizes that a server uses. */
export const SEGMENT_SIZES: SegmentSizes = { first: 256 * 1024, max: 16 * 1024 * 1024 };

/** The numbers of a directory's segments, in order. */
export async function segmentsOf(directory: string): Promise<number[]> {
  return segmentsAmong(await readdir(directory));
}

export function segmentPathOf(directory: string, number: number): string {
  return join(directory, segmentNameOf(number));
}

export function deleteSegment(directory: string, number: number): Promise<void> {
  return unlink(segmentPathOf(directory, number));
}

/** A disk is fast if most of its writes take less than this. The slower ones may have waited for a CPU core. */
const QUICK_MS = 2;
/** A write that takes longer than this is a stall. */
const STALL_MS = 50;
/** The number of writes without a stall before the event loop writes synchronously: initially, and at most. */
const PROBATION_MIN = 32;
const PROBATION_MAX = 65_536;
/** Larger groups are slow on any disk, so they are never written synchronously. */
const SMALL_BYTES = 256 * 1024;

/**
 * Decides whether a log write runs on the event loop or on a worker thread. A worker keeps the event loop free for
 * heartbeats and reads, but on a fast disk the two thread switches take longer than the write itself, especially when
 * several servers share a few cores. So writes are synchronous once the disk has proved to be fast. A stall then blocks
 * the event loop once, and each stall quadruples the probation period.
 */
export class DiskSpeed {
  /** The moving average of the share of quick writes. */
  private quickShare = 1;
  private probation = PROBATION_MIN;
  private remaining = PROBATION_MIN;

  get isSlow(): boolean {
    return this.quickShare <= 0.5;
  }

  /** Whether the event loop may write this much synchronously. */
  isQuickFor(bytes: number): boolean {
    return this.remaining === 0 && !this.isSlow && bytes <= SMALL_BYTES;
  }

  /** Records the duration of a write. */
  took(ms: number): void {
    if (ms > STALL_MS) {
      this.probation = Math.min(4 * this.probation, PROBATION_MAX);
      this.remaining = this.probation;
      return;
    }
    this.quickShare += ((ms < QUICK_MS ? 1 : 0) - this.quickShare) / PROBATION_MIN;
    this.remaining = Math.max(0, this.remaining - 1);
  }
}

/**
 * Whether a write with `O_DSYNC` is durable when it returns. On macOS it stays in the drive's cache, which only
 * `F_FULLFSYNC` empties; Node.js asks for that in `fdatasync`.
 */
export function isDsyncDurable(): boolean {
  return process.platform === 'linux';
}

/**
 * A write-ahead log segment that is open for writing. Each write is durable when it completes. The file is preallocated
 * with zeros, so a sync has no metadata to write, which halves its latency.
 */
export class Segment {
  private constructor(
    readonly number: number,
    readonly size: number,
    private readonly handle: FileHandle,
  ) {}

  /** Creates a segment of zeros, durably. @param isSparse whether the zeros are a hole in the file */
  static async create(directory: string, number: number, size: number, isSparse = false): Promise<Segment> {
    const path = segmentPathOf(directory, number);
    const handle = await open(path, 'w', PRIVATE_FILE);
    try {
      await (isSparse ? handle.truncate(size) : writeZeros(handle, 0, size));
      await handle.sync();
    } finally {
      await handle.close();
    }
    await syncDirectory(directory);
    return Segment.open(directory, number);
  }

  /** Whether nothing was ever written to the segment. */
  static async isEmpty(directory: string, number: number): Promise<boolean> {
    return isZero(await readFile(segmentPathOf(directory, number)));
  }

  static async open(directory: string, number: number): Promise<Segment> {
    const handle = await open(segmentPathOf(directory, number), constants.O_RDWR | constants.O_DSYNC);
    return new Segment(number, (await handle.stat()).size, handle);
  }

  async write(bytes: Buffer, position: number): Promise<void> {
    await writeAll(this.handle, bytes, bytes.length, position);
    if (!isDsyncDurable()) await this.handle.datasync();
  }

  /** Like `write`, but blocks the event loop. */
  writeSync(bytes: Buffer, position: number): void {
    for (let done = 0; done < bytes.length;)
      done += writeSync(this.handle.fd, bytes, done, bytes.length - done, position + done);
    if (!isDsyncDurable()) fdatasyncSync(this.handle.fd);
  }

  /** Erases the remains of a torn write. */
  async zero(from: number): Promise<void> {
    await writeZeros(this.handle, from, this.size);
    if (!isDsyncDurable()) await this.handle.datasync();
  }

  /**
   * Truncates the zeros after the last group, which can be half of the log when groups are large. Need not be durable.
   */
  async trim(end: number): Promise<void> {
    if (this.size - end > UNUSED_BYTES_MAX) await this.handle.truncate(end);
  }

  close(): Promise<void> {
    return this.handle.close();
  }
}

/** Writes to the current segment, and preallocates the next one while the current one fills up. */
export class SegmentWriter {
  private next: Promise<Segment | null> | null = null;
  private readonly pace = new DiskSpeed();
  /** The part of the current segment that was written in large groups. */
  private largeBytes = 0;

  constructor(
    private readonly directory: string,
    private readonly sizes: SegmentSizes,
    private current: Segment,
    private position: number,
  ) {}

  get isDiskSlow(): boolean {
    return this.pace.isSlow;
  }

  /** The number of the segment that is written to. */
  get number(): number {
    return this.current.number;
  }

  /** Whether the current segment is still empty. */
  get isAtStart(): boolean {
    return this.position === 0;
  }

  /** Where the log ends. */
  get end(): { readonly segment: number; readonly position: number } {
    return { segment: this.current.number, position: this.position };
  }

  /** A group longer than a whole segment extends its file. */
  hasRoomFor(bytes: number): boolean {
    return this.isAtStart || this.position + bytes <= this.current.size;
  }

  /** Switches to the next segment. */
  async advance(): Promise<void> {
    const next = (await this.next) ?? (await this.prepare());
    this.next = null;
    await this.current.trim(this.position);
    await this.current.close();
    this.current = next;
    this.position = this.largeBytes = 0;
  }

  /** The group is durable when this resolves. */
  async write(group: Buffer): Promise<void> {
    const startedAt = performance.now();
    if (this.pace.isQuickFor(group.length)) this.current.writeSync(group, this.position);
    else await this.current.write(group, this.position);
    this.pace.took(performance.now() - startedAt);
    this.position += group.length;
    if (group.length > SMALL_BYTES) this.largeBytes += group.length;
    // After a failure, `advance` tries again, because a disk that is full now may have room by then.
    if (this.position > this.current.size / 2) this.next ??= this.prepare().catch(() => null);
  }

  async close(): Promise<void> {
    await this.current.close();
    await (await this.next)?.close();
  }

  private prepare(): Promise<Segment> {
    const { number, size } = this.current;
    // For large groups, writing every byte twice costs more than the syncs of the metadata. A disk that is short of
    // space has smaller segments, which still claim their space in advance.
    const isSparse = size >= SEGMENT_SIZES.max && this.largeBytes > this.position / 2;
    return Segment.create(this.directory, number + 1, Math.min(this.sizes.max, 2 * size), isSparse);
  }
}

export function isZero(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length; at += ZEROS.length) {
    const slice = bytes.subarray(at, at + ZEROS.length);
    if (!slice.equals(ZEROS.subarray(0, slice.length))) return false;
  }
  return true;
}

async function writeZeros(handle: FileHandle, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += ZEROS.length)
    await writeAll(handle, ZEROS, Math.min(ZEROS.length, to - at), at);
}

export async function writeAll(
  handle: FileHandle,
  bytes: Buffer,
  length: number,
  position: number,
): Promise<void> {
  for (let done = 0; done < length;)
    done += (await handle.write(bytes, done, length - done, position + done)).bytesWritten;
}

const SLOT_BYTES = 16;
const NUMBER_BYTES = 8;

/**
 * The durable high-water mark: a small file beside the log that holds the number of the newest acknowledged group. It
 * distinguishes a lost log tail from a torn write. It is not synced with each group, which would double the number of
 * syncs; after a power failure the number may be older, but is still a valid lower bound. Two slots are written
 * alternately, so that one is intact whatever happens to the other.
 */
export class AcknowledgedFile {
  private readonly slot = Buffer.alloc(SLOT_BYTES);

  private constructor(
    private readonly fd: number,
    private readonly seed: number,
    /** The newest group when the file was opened. */
    readonly group: number,
  ) {}

  /** Creates the file, durably. `logId` is the log that it belongs to. */
  static create(path: string, logId: string): AcknowledgedFile {
    const file = new AcknowledgedFile(openSync(path, 'w+', PRIVATE_FILE), crc32(logId), 0);
    for (const slot of [0, 1]) file.writeSlot(slot, 0);
    fsyncSync(file.fd);
    return file;
  }

  /** @throws Corruption when the file is missing, or no slot is readable */
  static open(path: string, logId: string): AcknowledgedFile {
    if (!existsSync(path)) throw new Corruption('the file acknowledged is missing');
    const fd = openSync(path, 'r+');
    const seed = crc32(logId);
    const groups = [0, 1].map((slot) => readSlot(fd, slot, seed)).filter((read) => read !== null);
    if (groups.length > 0) return new AcknowledgedFile(fd, seed, Math.max(...groups));
    closeSync(fd);
    throw new Corruption('the file acknowledged is not readable');
  }

  write(group: number): void {
    this.writeSlot(group % 2, group);
  }

  /** Makes the newest number durable. */
  sync(): void {
    fsyncSync(this.fd);
  }

  close(): void {
    closeSync(this.fd);
  }

  private writeSlot(slot: number, group: number): void {
    this.slot.writeDoubleLE(group);
    this.slot.writeUInt32LE(checksumOf(this.slot, this.seed), NUMBER_BYTES);
    writeSync(this.fd, this.slot, 0, SLOT_BYTES, slot * SLOT_BYTES);
  }
}

function readSlot(fd: number, slot: number, seed: number): number | null {
  const bytes = Buffer.alloc(SLOT_BYTES);
  const length = readSync(fd, bytes, 0, SLOT_BYTES, slot * SLOT_BYTES);
  const isIntact = length === SLOT_BYTES && bytes.readUInt32LE(NUMBER_BYTES) === checksumOf(bytes, seed);
  return isIntact ? bytes.readDoubleLE() : null;
}

function checksumOf(slot: Buffer, seed: number): number {
  return crc32(slot.subarray(0, NUMBER_BYTES), seed);
}
