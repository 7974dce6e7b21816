import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf } from '../../util/errors.js';
import { segmentNameOf, segmentsAmong, snapshotNameOf, snapshotsAmong } from './fileNames.js';
import { diskSpaceOf } from './fileSystem.js';
import { SEGMENT_SIZES, type SegmentSizes } from './logFiles.js';

/** One measurement of the disk that holds a data directory, in bytes. */
export interface DiskReading {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The segments and snapshots in the directory. */
  readonly usedBytes: number;
  /** The part of `usedBytes` taken by the snapshot that is being written. */
  readonly stagedBytes: number;
  /** The size of the next segment. */
  readonly segmentBytes: number;
}

/** Several segments exist at a time, so each may take only a small part of the space. */
const SEGMENT_SHARE = 64;
const SEGMENT_BYTES_MIN = 64 * 1024;

/** The most attempts at a measurement while files are being added and removed. */
const ATTEMPTS = 4;

/**
 * Measures the disk of a data directory in the background, so that a hung disk does not block readers of the result.
 */
export class DiskWatch {
  /** Null until it is measured, and where the system does not report it. */
  space: DiskReading | null = null;
  /** Whether the directory was moved or removed. */
  isGone = false;
  /** Bytes passed to `announce` that `space` may not reflect yet. */
  announcedBytes = 0;
  /** The storage in the directory, once it is open. */
  storage: { readonly deletion: Promise<void> } | undefined;
  onMeasured: (() => void) | undefined;
  private measuring: Promise<void> | undefined;

  constructor(readonly directory: string) {}

  /** Segment sizes that adapt to the space on the disk. */
  get segmentSizes(): SegmentSizes {
    const max = (): number => this.space?.segmentBytes ?? SEGMENT_SIZES.max;
    return {
      first: SEGMENT_SIZES.first,
      get max() {
        return max();
      },
    };
  }

  /**
   * Reports bytes that are about to be written, and measures early if needed: clients can fill a small disk between two
   * periodic measurements.
   */
  announce(bytes: number): void {
    this.announcedBytes += bytes;
    if (this.space !== null && this.announcedBytes > this.space.segmentBytes) void this.measure();
  }

  /** Joins the measurement in progress, or starts one. Never rejects. */
  measure(): Promise<void> {
    this.measuring ??= this.measureNow().finally(() => (this.measuring = undefined));
    return this.measuring;
  }

  private async measureNow(): Promise<void> {
    const { announcedBytes } = this;
    try {
      let space: DiskReading | null;
      let deletion: Promise<void> | undefined;
      // A deleted file loses its name before its space is freed. In between, it would look as if another program had
      // filled the disk.
      do {
        deletion = this.storage?.deletion;
        await deletion?.catch(() => undefined);
        space = await spaceOf(this.directory, this.space);
      } while (deletion !== this.storage?.deletion);
      this.space = space;
      this.isGone = false;
    } catch (error) {
      this.space = null;
      this.isGone = codeOf(error) === 'ENOENT';
    }
    this.announcedBytes -= announcedBytes;
    this.onMeasured?.();
  }
}

async function spaceOf(
  directory: string,
  last: DiskReading | null,
  attempts = ATTEMPTS,
): Promise<DiskReading | null> {
  const before = await usageOf(directory);
  const disk = await diskSpaceOf(directory);
  const usage = await usageOf(directory);
  if (disk === null) return null;
  // A file that was added or removed in between would count as both free and used, or as neither.
  if (usage.usedBytes !== before.usedBytes && attempts > 1) return spaceOf(directory, last, attempts - 1);
  const freeBytes = disk.free;
  // If the files keep changing, their size was between the two readings. The likeliest size leaves the capacity as it was.
  const likelyBytes = last === null ? 0 : last.freeBytes + last.usedBytes - freeBytes;
  const leastBytes = Math.min(before.usedBytes, usage.usedBytes);
  const usedBytes = Math.min(Math.max(leastBytes, likelyBytes), Math.max(before.usedBytes, usage.usedBytes));
  const share = Math.min((freeBytes + usedBytes) / SEGMENT_SHARE, freeBytes / 4, SEGMENT_SIZES.max);
  const segmentBytes = Math.max(1, Math.floor(share / SEGMENT_BYTES_MIN)) * SEGMENT_BYTES_MIN;
  return { totalBytes: disk.size, freeBytes, segmentBytes, usedBytes, stagedBytes: usage.stagedBytes };
}

async function usageOf(directory: string): Promise<Pick<DiskReading, 'usedBytes' | 'stagedBytes'>> {
  const names = await readdir(directory);
  const bytesOf = async (files: readonly string[]): Promise<number> => {
    // A file may have been deleted since it was listed.
    const all = await Promise.all(files.map((name) => stat(join(directory, name)).catch(() => null)));
    // The holes of a sparse segment are free space.
    return all.reduce((sum, file) => sum + (file === null ? 0 : Math.min(file.size, 512 * file.blocks)), 0);
  };
  const snapshots = snapshotsAmong(names).map(snapshotNameOf);
  const storedBytes = await bytesOf([...segmentsAmong(names).map(segmentNameOf), ...snapshots.slice(0, 1)]);
  const stagedBytes = await bytesOf(snapshots.slice(1));
  return { usedBytes: storedBytes + stagedBytes, stagedBytes };
}
