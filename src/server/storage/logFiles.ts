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
import { open, readdir, readFile, rename, unlink, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { codeOf } from '../../util/errors.js';
import { NEW_SEGMENT, segmentNameOf, segmentsAmong } from './fileNames.js';
import { PRIVATE_FILE, syncDirectory } from './fileSystem.js';
import { Corruption } from './storage.js';

/** A buffer of zeros for preallocating segments. */
const ZEROS = Buffer.alloc(256 * 1024);

/** The unit of `Stats.blocks`. */
const BLOCK_BYTES = 512;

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
    /** Whether the file had a hole when it was opened, so that a write may need more space on the disk. */
    readonly isSparse: boolean,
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
    const { size, blocks } = await handle.stat();
    return new Segment(number, size, blocks * BLOCK_BYTES < size, handle);
  }

  /** Keeps the preallocated segment that an earlier process has left, because its space may be the last on the disk. */
  static async reuse(directory: string, number: number): Promise<Segment | null> {
    const path = segmentPathOf(directory, number);
    if (existsSync(join(directory, NEW_SEGMENT))) await rename(join(directory, NEW_SEGMENT), path);
    if (!existsSync(path)) return null;
    const segment = await Segment.open(directory, number);
    if (segment.size > 0 && !segment.isSparse && (await Segment.isEmpty(directory, number))) {
      await segment.handle.sync();
      return segment;
    }
    await segment.close();
    return null;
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

  /** Erases the remains of a torn write. A hole after them stays, because a full disk could not fill it. */
  async zero(from: number): Promise<void> {
    const rest = Buffer.alloc(this.size - from);
    await this.handle.read(rest, 0, rest.length, from);
    await writeZeros(this.handle, from, from + rest.findLastIndex((byte) => byte !== 0) + 1);
    if (!isDsyncDurable()) await this.handle.datasync();
  }

  /** Removes the remains of a failed write, durably, and everything after them. */
  async cut(end: number): Promise<void> {
    await this.handle.truncate(end);
    await this.handle.sync();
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

/**
 * Writes to the current segment, and preallocates the next one while the current one fills up. So the log always owns
 * about half a segment of free space, which takes the deletions after another program has filled the disk.
 *
 * For large groups, writing every byte twice costs more than the syncs of the metadata, so they go into sparse
 * segments. A hole owns no space. A sparse segment is therefore inserted before the preallocated one, and the log
 * continues in the latter if the disk cannot fill the hole. Recovery allows only one empty segment, so the preallocated
 * one is set aside as {@link NEW_SEGMENT} until the sparse one has its first group.
 */
export class SegmentWriter {
  private next: Promise<Segment | null> | null;
  private isNextSetAside = false;
  private readonly pace = new DiskSpeed();
  /** The part of the current segment that was written in large groups. */
  private largeBytes = 0;

  constructor(
    private readonly directory: string,
    private readonly sizes: SegmentSizes,
    private current: Segment,
    private position: number,
    next: Segment | null,
  ) {
    this.next = next === null ? null : Promise.resolve(next);
  }

  get isDiskSlow(): boolean {
    return this.pace.isSlow;
  }

  /** Whether small groups are written on the event loop. */
  get mayBlock(): boolean {
    return this.pace.isQuickFor(0);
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
    // A disk that is short of space has smaller segments, which all claim their space in advance.
    const hasSpace = Math.min(this.current.size, this.sizes.max) >= SEGMENT_SIZES.max;
    const isMostlyLarge = this.largeBytes > this.position / 2;
    const next = await this.takeNext();
    await this.current.trim(this.position);
    await this.switchTo(hasSpace && isMostlyLarge ? await this.insertSparseBefore(next) : next);
  }

  /**
   * @returns true once the group is durable; false if a sparse segment had no space for it. The log then continues in
   * another segment, for which the group must be encoded again.
   */
  async write(group: Buffer): Promise<boolean> {
    const startedAt = performance.now();
    try {
      if (this.pace.isQuickFor(group.length)) this.current.writeSync(group, this.position);
      else await this.current.write(group, this.position);
    } catch (error) {
      // An empty segment can be left only for one that takes its number.
      const canLeave = this.current.isSparse && (!this.isAtStart || this.isNextSetAside);
      if (!canLeave || !isOutOfSpace(error)) throw error;
      await this.leaveSparse();
      return false;
    }
    this.pace.took(performance.now() - startedAt);
    this.position += group.length;
    if (group.length > SMALL_BYTES) this.largeBytes += group.length;
    // After a failure, `takeNext` tries again, because a disk that is full now may have room by then.
    if (this.current.isSparse || this.position > this.current.size / 2)
      this.next ??= this.prepare().catch(() => null);
    return true;
  }

  async close(): Promise<void> {
    await this.current.close();
    await (await this.next)?.close();
  }

  private async leaveSparse(): Promise<void> {
    const next = this.isAtStart ? await this.takeBack(this.number) : await this.takeNext();
    // Remains of the write with a valid group after them would be corruption.
    await this.current.cut(this.position);
    await this.switchTo(next);
  }

  private async switchTo(segment: Segment): Promise<void> {
    await this.current.close();
    this.current = segment;
    this.position = this.largeBytes = 0;
  }

  private async takeNext(): Promise<Segment> {
    const next = (await this.next) ?? (await this.prepare());
    this.next = null;
    return next;
  }

  private prepare(): Promise<Segment> {
    const { number, size } = this.current;
    return this.isNextSetAside
      ? this.takeBack(number + 1)
      : Segment.create(this.directory, number + 1, Math.min(this.sizes.max, 2 * size));
  }

  private async insertSparseBefore(next: Segment): Promise<Segment> {
    await next.close();
    await rename(segmentPathOf(this.directory, next.number), join(this.directory, NEW_SEGMENT));
    this.isNextSetAside = true;
    try {
      return await Segment.create(this.directory, next.number, SEGMENT_SIZES.max, true);
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      return this.takeBack(next.number);
    }
  }

  /** Gives this number to the segment that was set aside, durably. */
  private async takeBack(number: number): Promise<Segment> {
    await rename(join(this.directory, NEW_SEGMENT), segmentPathOf(this.directory, number));
    this.isNextSetAside = false;
    await syncDirectory(this.directory);
    return Segment.open(this.directory, number);
  }
}

export function isOutOfSpace(error: unknown): boolean {
  return codeOf(error) === 'ENOSPC' || codeOf(error) === 'EDQUOT';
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
