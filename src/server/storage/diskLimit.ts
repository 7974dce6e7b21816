import { storeFull } from '../../protocol/errors.js';
import type { StateLimit } from '../../driver/stateLimit.js';
import { freesSpace } from '../stateMachine/entry/head.js';
import type { DiskReading, DiskWatch } from './diskSpace.js';
import { chooseEncoding } from './textEncodings.js';

/** The state is on disk up to three times: the current snapshot, a log of the same size, and the next snapshot. */
const COPIES = 3;
/** A quarter of the capacity is reserved for the log tail and partly filled segments. */
const RESERVE_SHARE = 4;
const RESERVE_BYTES_MAX = 128 * 1024 * 1024;
const NEAR_BYTES = 128 * 1024 * 1024;
/** A snapshot is taken at the latest when the log has grown by the capacity divided by this. */
const LOG_SHARE = 32;

/** A postponed snapshot is tried again once the free space has grown, or the state has shrunk, by this factor. */
const RETRY_FACTOR = 1.05;

/** Approximate size of a session in a snapshot, and the log's overhead per command. */
const SESSION_BYTES = 100;
const ENTRY_BYTES = 64;
/** Worst-case snapshot bytes per byte in memory: JSON writes a zero byte as `\u0000`. */
const EXPANSION_MAX = 6;
/** A compaction frees more than it must, so that the next write does not need another compaction. */
const KEPT_SHARE = 0.75;

interface DiskLimitParts {
  readonly server: number;
  readonly disk: Pick<DiskWatch, 'space' | 'announcedBytes' | 'announce'>;
  readonly state: {
    readonly bytes: number;
    readonly removedBytes: number;
    readonly historyBytes: number;
    readonly sessions: { readonly size: number };
    growthBy(command: string): number;
  };
  /** The memory limit, which is checked first. */
  readonly memory: Pick<StateLimit, 'reserve'>;
  /** Upper bound on the state's growth per character of a command. */
  readonly bytesPerCharMax: number;
}

/**
 * A disk quota that keeps the leader's disk from filling up. A failed write is fatal, and all servers store the same
 * data, so servers with equal disks would all fail at once. There are two rules:
 *
 * 1. The state may grow only as long as its log and snapshots always fit. Overwrites and deletes are still accepted at
 * this limit, and a delete frees quota at once.
 * 2. If other programs have filled the disk so that the next snapshot would not fit, only deletes are accepted.
 *
 * The history may use only the space that these rules leave over, and is compacted before it would cause a refusal.
 */
export class DiskLimit {
  /** The number of rejected writes, and the reason for the latest. */
  refusals = { count: 0, reason: '' };
  /** Disables the limit while a majority without this server has enough space: see `comparePeerDisks`. */
  isLifted = false;
  /** Set once the peers' disks are known not to lift the limit: a single full disk must not cost the cluster its history. */
  mayCompact = false;
  /** Whether this process has ever discarded history for lack of space. */
  hasCompacted = false;
  /** Frees at least this many bytes of history, through the log. */
  compact: ((excessBytes: number) => Promise<void>) | undefined;
  /** Bytes in a snapshot for each byte of {@link contentBytes} and of the history. */
  private expansion = 1;
  private notedBytes = 0;
  /** While a snapshot is postponed: the least space that the disk has had for it since the attempt. */
  private postponedAtBytes: number | undefined;

  constructor(private readonly parts: DiskLimitParts) {}

  /** The size up to which files and keys may grow; undefined while nothing is known of the disk. */
  get stateBytesMax(): number | undefined {
    const { disk, state } = this.parts;
    return disk.space === null ? undefined : Math.max(0, this.growthHeadroom(disk.space) + state.bytes);
  }

  /** The size above which the history is compacted; Infinity until the disk has been measured, and while the limit is lifted. */
  get historyBytesMax(): number {
    const { disk, state } = this.parts;
    if (disk.space === null || this.isLifted) return Infinity;
    const availableBytes = Math.max(0, this.historyHeadroom(disk.space) + state.historyBytes);
    // The margin absorbs the writes that are applied before the compaction.
    return availableBytes - Math.min(availableBytes, NEAR_BYTES) / 2;
  }

  /** The disk capacity available to the log and snapshots; Infinity until the disk has been measured. */
  get capacityBytes(): number {
    const { space } = this.parts.disk;
    return space === null ? Infinity : capacityOf(space);
  }

  /** Whether clients could reach one of the two limits within seconds. */
  get isNear(): boolean {
    const { space } = this.parts.disk;
    return space !== null && this.historyHeadroom(space) < NEAR_BYTES;
  }

  /**
   * Whether the next snapshot would not fit. No staged snapshot is discounted, because the second snapshot on disk may
   * be an older one kept for a follower.
   */
  get isShort(): boolean {
    const { space } = this.parts.disk;
    return space !== null && this.spareBytes({ ...space, stagedBytes: 0 }, 0) < 0;
  }

  /** The growth of the log after which a snapshot is due at the latest, in bytes. */
  get logBytesMax(): number {
    return Math.floor(this.capacityBytes / LOG_SHARE);
  }

  /**
   * Records the state's size when a snapshot begins. The state may be much larger by the time the snapshot is written.
   */
  noteState(): void {
    this.notedBytes = this.contentBytes + this.parts.state.historyBytes;
    this.postponedAtBytes = undefined;
  }

  /** The snapshot that began at {@link noteState} has found no space. */
  notePostponed(): void {
    this.postponedAtBytes = Infinity;
  }

  /** Whether a postponed snapshot is worth another attempt, which may fill the disk for a moment. Call periodically. */
  mayRetrySnapshot(): boolean {
    const { disk, state } = this.parts;
    if (this.postponedAtBytes === undefined || disk.space === null) return false;
    const spaceBytes = disk.space.freeBytes + disk.space.stagedBytes;
    this.postponedAtBytes = Math.min(this.postponedAtBytes, spaceBytes);
    const hasShrunk = RETRY_FACTOR * (this.contentBytes + state.historyBytes) < this.notedBytes;
    return hasShrunk || spaceBytes > RETRY_FACTOR * this.postponedAtBytes;
  }

  /** Updates the expansion factor from the file size of the snapshot recorded by `noteState`. */
  calibrate(snapshotBytes: number): void {
    this.expansion = Math.min(EXPANSION_MAX, Math.max(1, snapshotBytes / Math.max(1, this.notedBytes)));
  }

  /**
   * Compacts the history if it is about to outgrow the disk. Call periodically.
   * @param neededBytes the least amount to free
   */
  limitHistory(neededBytes = 0): void {
    if (!this.mayCompact || this.parts.disk.space === null) return;
    const { historyBytes } = this.parts.state;
    const bytesMax = Math.min(this.historyBytesMax, historyBytes - neededBytes);
    const excessBytes = excessOfHistory(historyBytes, bytesMax);
    if (excessBytes === 0) return;
    this.hasCompacted = true;
    void this.compact?.(excessBytes);
  }

  /**
   * As {@link StateLimit.reserve}.
   * @throws ServiceError `overloaded` when the memory or the disk has no room for the command
   */
  reserve(command: string, inFlightBytes: number): number {
    const { disk, memory } = this.parts;
    const held = memory.reserve(command, inFlightBytes);
    const logBytes = Buffer.byteLength(command, chooseEncoding(command)) + ENTRY_BYTES;
    const reason =
      disk.space === null || this.isLifted
        ? undefined
        : this.refusalOf(command, logBytes, inFlightBytes, disk.space);
    if (reason === undefined) {
      disk.announce(logBytes);
      this.limitHistory();
      return held;
    }
    this.refusals = { count: this.refusals.count + 1, reason };
    throw storeFull('disk', reason);
  }

  private refusalOf(
    command: string,
    logBytes: number,
    inFlightBytes: number,
    space: DiskReading,
  ): string | undefined {
    const { server, state, bytesPerCharMax } = this.parts;
    const toGrow = this.growthHeadroom(space) - inFlightBytes;
    const toSpare = this.spareBytes(space, logBytes) - inFlightBytes;
    // Far from both limits the command need not be decoded.
    if (bytesPerCharMax * command.length <= Math.min(toGrow, toSpare)) return undefined;
    const growth = state.growthBy(command);
    const what = `the disk of server ${server} has ${space.freeBytes} bytes free`;
    if (growth > 0 && growth > toGrow)
      return (
        `${what}, which log and snapshots need: the state takes ${state.bytes} bytes of at most ${this.stateBytesMax ?? 0}, ` +
        `and this would add ${growth}; delete keys or files, or make room on the disks`
      );
    const missingBytes = Math.max(0, growth) - toSpare;
    if (missingBytes <= 0 || freesSpace(command, growth)) return undefined;
    if (missingBytes <= state.historyBytes) {
      this.limitHistory(missingBytes);
      return `${what}, too few for this write until the history has been compacted; try again`;
    }
    return `${what}, too few for this write and the next snapshot; make room on the disks, or delete keys or files`;
  }

  private get contentBytes(): number {
    const { state } = this.parts;
    return state.bytes + state.removedBytes + SESSION_BYTES * state.sessions.size;
  }

  /** The headroom left after the next snapshot, once `logBytes` more are in the log. */
  private spareBytes({ freeBytes, stagedBytes, segmentBytes }: DiskReading, logBytes: number): number {
    const forSnapshot =
      freeBytes + stagedBytes - 2 * segmentBytes - this.parts.disk.announcedBytes - logBytes;
    return forSnapshot / this.expansion - this.contentBytes - this.parts.state.historyBytes;
  }

  /** By how much the history could grow under both rules. */
  private historyHeadroom(space: DiskReading): number {
    return Math.min(this.growthHeadroom(space) - this.parts.state.historyBytes, this.spareBytes(space, 0));
  }

  private growthHeadroom(space: DiskReading): number {
    const capacity = capacityOf(space);
    const forCopies = capacity - Math.min(RESERVE_BYTES_MAX, capacity / RESERVE_SHARE);
    return Math.floor(forCopies / COPIES / this.expansion) - this.contentBytes;
  }
}

/** The bytes that a compaction should free; 0 if the history is within `bytesMax`. */
export function excessOfHistory(historyBytes: number, bytesMax: number): number {
  return historyBytes <= bytesMax ? 0 : historyBytes - Math.floor(KEPT_SHARE * bytesMax);
}

/** The capacity available to the log and snapshots. It stays constant as their files are created and deleted. */
function capacityOf({ freeBytes, usedBytes }: DiskReading): number {
  return freeBytes + usedBytes;
}
