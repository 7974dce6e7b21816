import { ServiceError } from '../../protocol/errors.js';
import type { StateLimit } from '../../node/stateLimit.js';
import { definitionOf } from '../stateMachine/commandTable.js';
import { decodeCommand } from '../stateMachine/commandText.js';
import type { DiskReading, DiskWatch } from '../storage/diskSpace.js';

/** The state is on the disk up to three times: the stored snapshot, a log of that size, and the next snapshot. */
const COPIES = 3;
/** Beside the copies: a quarter of the room, for the tail of the log and segments that are not full. */
const RESERVE_SHARE = 4;
const RESERVE_BYTES_MAX = 128 * 1024 * 1024;
const NEAR_BYTES = 128 * 1024 * 1024;
/** The log asks for a snapshot at the latest when it has grown by this part of the room. */
const LOG_SHARE = 32;

/** A session in a snapshot, and what the log adds to a command; approximate. */
const SESSION_BYTES = 100;
const ENTRY_BYTES = 64;
/** No text takes more than this many bytes in a snapshot for each byte in memory: JSON writes `\u0000` for one. */
const EXPANSION_MAX = 6;
/** No delete is longer than this, with the longest key and the longest name of a client. */
const DELETE_CHARS_MAX = 32_768;

interface DiskLimitParts {
  readonly server: number;
  readonly disk: Pick<DiskWatch, 'space' | 'announcedBytes' | 'announce'>;
  readonly state: {
    readonly bytes: number;
    readonly sessions: { readonly size: number };
    growthBy(command: string): number;
  };
  /** The limit of the memory, which is asked first. */
  readonly memory: Pick<StateLimit, 'roomFor'>;
  /** No command makes the state grow by more than this for each character. */
  readonly bytesPerCharMax: number;
}

/**
 * Keeps the leader's disk from filling up. A write that fails ends its server, and the servers of a cluster hold the
 * same, so equal disks would end all of them at one moment. There are two rules:
 *
 * 1. The state may grow only as far as its log and its snapshots will always fit. Overwrites and deletes continue at
 *    this limit, and a delete makes room at once.
 * 2. When others have filled the disk, so that the next snapshot would not fit, only deletes are accepted.
 */
export class DiskLimit {
  /** The reason of the last refusal, and how many there were. */
  refusals = { count: 0, reason: '' };
  /** Whether the cluster can do without this server, so that its disk limits nothing. */
  isLifted = false;
  /** Bytes in a snapshot for each byte of {@link contentBytes}. */
  private expansion = 1;
  private notedBytes = 0;

  constructor(private readonly parts: DiskLimitParts) {}

  /** The size up to which files and keys may grow; undefined while nothing is known of the disk. */
  get stateBytesMax(): number | undefined {
    const { disk, state } = this.parts;
    return disk.space === null ? undefined : Math.max(0, this.roomToGrow(disk.space) + state.bytes);
  }

  /** All that log and snapshots may take; Infinity while nothing is known of the disk. */
  get roomBytes(): number {
    const { space } = this.parts.disk;
    return space === null ? Infinity : roomOf(space);
  }

  /** Whether clients could reach one of the two limits within seconds. */
  get isNear(): boolean {
    const { space } = this.parts.disk;
    return space !== null && Math.min(this.roomToGrow(space), this.roomToSpare(space, 0)) < NEAR_BYTES;
  }

  /** Whether the next snapshot would not fit beside all that is on the disk, where an older one may be kept for a follower. */
  get isShort(): boolean {
    const { space } = this.parts.disk;
    return space !== null && this.roomToSpare({ ...space, stagedBytes: 0 }, 0) < 0;
  }

  /** The growth of the log after which a snapshot is due at the latest, in bytes. */
  get logBytesMax(): number {
    return Math.floor(this.roomBytes / LOG_SHARE);
  }

  /** The newest snapshot is of the present state. The state may be much larger by the time that it is written. */
  noteState(): void {
    this.notedBytes = this.contentBytes;
  }

  /** The snapshot of the state that was noted takes this many bytes. */
  calibrate(snapshotBytes: number): void {
    this.expansion = Math.min(EXPANSION_MAX, Math.max(1, snapshotBytes / Math.max(1, this.notedBytes)));
  }

  /**
   * As {@link StateLimit.roomFor}.
   * @throws ServiceError `overloaded` when the memory or the disk has no room for the command
   */
  roomFor(command: string, inFlightBytes: number): number {
    const { disk, memory } = this.parts;
    const held = memory.roomFor(command, inFlightBytes);
    const logBytes = Buffer.byteLength(command) + ENTRY_BYTES;
    const reason =
      disk.space === null || this.isLifted
        ? undefined
        : this.refusalOf(command, logBytes, inFlightBytes, disk.space);
    if (reason === undefined) {
      disk.announce(logBytes);
      return held;
    }
    this.refusals = { count: this.refusals.count + 1, reason };
    throw new ServiceError('overloaded', reason);
  }

  private refusalOf(
    command: string,
    logBytes: number,
    inFlightBytes: number,
    space: DiskReading,
  ): string | undefined {
    const { server, state, bytesPerCharMax } = this.parts;
    const toGrow = this.roomToGrow(space) - inFlightBytes;
    const toSpare = this.roomToSpare(space, logBytes) - inFlightBytes;
    // Far from both limits the command need not be decoded.
    if (bytesPerCharMax * command.length <= Math.min(toGrow, toSpare)) return undefined;
    const growth = state.growthBy(command);
    const what = `the disk of server ${server} has ${space.freeBytes} bytes free`;
    if (growth > 0 && growth > toGrow)
      return (
        `${what}, which log and snapshots need: the state takes ${state.bytes} bytes of at most ${this.stateBytesMax ?? 0}, ` +
        `and this would add ${growth}; delete keys or files, or make room on the disks`
      );
    if (Math.max(0, growth) <= toSpare || makesRoom(command, growth)) return undefined;
    return `${what}, too few for this write and the next snapshot; make room on the disks, or delete keys or files`;
  }

  private get contentBytes(): number {
    const { state } = this.parts;
    return state.bytes + SESSION_BYTES * state.sessions.size;
  }

  /** The room that is left beside the next snapshot, once this much more is in the log. */
  private roomToSpare({ freeBytes, stagedBytes, segmentBytes }: DiskReading, logBytes: number): number {
    const forSnapshot =
      freeBytes + stagedBytes - 2 * segmentBytes - this.parts.disk.announcedBytes - logBytes;
    return forSnapshot / this.expansion - this.contentBytes;
  }

  private roomToGrow(space: DiskReading): number {
    const room = roomOf(space);
    const forCopies = room - Math.min(RESERVE_BYTES_MAX, room / RESERVE_SHARE);
    return Math.floor(forCopies / COPIES / this.expansion) - this.contentBytes;
  }
}

/** All that log and snapshots may take. It stays the same while they come and go. */
function roomOf({ freeBytes, usedBytes }: DiskReading): number {
  return freeBytes + usedBytes;
}

/** Deletes, and what they need: a session for the client, an epoch for the collection of blocks. */
function makesRoom(command: string, growth: number): boolean {
  if (growth > 0 || command.length > DELETE_CHARS_MAX) return false;
  const decoded = decodeCommand(command);
  return decoded === undefined || (definitionOf(decoded).makesRoom?.(growth) ?? false);
}
