import { open } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { entryBytes, isMembershipEntry, type ReleasedEntries } from '../../raft/log.js';
import { TermRuns } from '../../raft/termRuns.js';
import type { Entry, EntryId } from '../../raft/types.js';
import type { DirectoryOwner } from './directory.js';
import { segmentNameOf } from './fileNames.js';
import { LogIndex } from './logIndex.js';
import type { LogMeta } from './logMeta.js';
import { ALIGNMENT, groupAt, recordsOf, seedOf, type Group, type LogRecord } from './records.js';
import { isZero, segmentPathOf, segmentsOf } from './logFiles.js';
import { Corruption, NewerData } from './storage.js';
import { nothingStored } from '../../driver/storage.js';

/** The number of bytes to read before yielding to the event loop. */
const SLICE_BYTES = 256 * 1024;

/** Entries are released in batches of at least this size. */
const SLACK_BYTES = 256 * 1024;

/** The size of the newest entries that stay in memory, for followers that lag slightly. Older ones are read back. */
export const HELD_BYTES_MAX = 8 * 1024 * 1024;

/** How much of a log is read, and what is kept of it. */
interface ReadOptions extends Pick<DirectoryOwner, 'isKnown'> {
  /** @default the end of the log */
  readonly until?: LogPosition;
  /** @default 0 */
  readonly heldBytesMax?: number;
}

/** A position in the log. */
interface LogPosition {
  readonly segment: number;
  readonly position: number;
}

/** The contents of a log, as they were read. */
export interface RecoveredLog {
  readonly meta: LogMeta;
  /** The end of the log. */
  readonly entries: readonly Entry[];
  /** The entries before those. */
  readonly released: ReleasedEntries;
  readonly index: LogIndex;
  /** How many groups were ever written. */
  readonly groups: number;
  /** Where the next group goes. */
  readonly end: LogPosition;
  /** All groups of the segment in which the log ends, as they were verified. */
  readonly lastGroups: Buffer;
  /** Whether the log has a torn tail: the remains of an incomplete write after its end. */
  readonly isTorn: boolean;
  /** The segments, in order, and the highest index of an entry that was ever written to each. */
  readonly segments: readonly { readonly number: number; readonly highestIndex: number }[];
}

/**
 * Crash recovery: reads and verifies the write-ahead log.
 *
 * A group is written only after the previous one is durable, so invalid bytes followed by a valid group are corruption.
 * Invalid bytes with no group after them are a torn write, unless the number of the expected group is at most
 * `acknowledged`: then an acknowledged group is corrupt.
 * @param acknowledged the newest group that was acknowledged
 * @throws Corruption, NewerData, or a file system error
 */
export async function readLog(
  directory: string,
  logId: string,
  acknowledged: number,
  options: ReadOptions = {},
): Promise<RecoveredLog> {
  const { until, heldBytesMax = 0 } = options;
  const numbers = (await segmentsOf(directory)).filter((number) => number <= (until?.segment ?? number));
  if (numbers[0] === undefined) throw new Corruption('the log is missing');
  const replay = new Replay(numbers[0], new LogIndex(directory, logId), options);
  const buffers = new SegmentBuffers();
  let ahead: Promise<Buffer> | undefined;
  for (const number of numbers) {
    if (number !== replay.end.segment && number !== replay.end.segment + 1)
      throw new Corruption(`the file ${segmentNameOf(number - 1)} is missing`);
    const bytes = await (ahead ?? buffers.read(segmentPathOf(directory, number), replay.lastGroups));
    // If the log continues in this segment, the other buffer is free for the next one.
    const isContinued = !replay.isTorn && groupAt(bytes, 0, seedOf(logId, number)) !== null;
    const hasNext = isContinued && numbers.includes(number + 1);
    ahead = hasNext ? buffers.read(segmentPathOf(directory, number + 1), bytes) : undefined;
    // The failure is reported when that segment has its turn.
    ahead?.catch(() => undefined);
    const isLast = number === until?.segment;
    // Later segments would displace these entries, but only after the garbage collector has copied them.
    const isEarly = number < (numbers.at(-2) ?? 0) && bytes.length > heldBytesMax;
    replay.heldBytesMax = isEarly ? 0 : heldBytesMax;
    await readSegment(isLast ? bytes.subarray(0, until.position) : bytes, number, logId, replay);
  }
  if (replay.groups === 0 && (acknowledged > 0 || numbers[0] > 1))
    throw new Corruption(`the beginning of the file ${segmentNameOf(numbers[0])} is missing or damaged`);
  if (replay.groups < acknowledged)
    throw new Corruption(
      `group ${replay.groups + 1} of the log, which was acknowledged, is missing or damaged ` +
        `(${segmentPathOf(directory, replay.end.segment)}, byte ${replay.end.position})`,
    );
  replay.verify();
  return replay;
}

/** Reads all segments into the same two buffers, so that a long log does not wait in memory for the garbage collector. */
class SegmentBuffers {
  private readonly buffers: Buffer[] = [];

  /** The bytes of a file. They are valid until the next call, and after that while they are passed as `inUse`. */
  async read(path: string, inUse: Buffer): Promise<Buffer> {
    const handle = await open(path, 'r');
    try {
      const { size } = await handle.stat();
      const free = this.buffers[0]?.buffer === inUse.buffer ? 1 : 0;
      const known = this.buffers[free];
      const buffer = known !== undefined && known.length >= size ? known : Buffer.allocUnsafeSlow(size);
      this.buffers[free] = buffer;
      let length = 0;
      for (let count = -1; count !== 0 && length < size; length += count)
        count = (await handle.read(buffer, length, size - length, length)).bytesRead;
      return buffer.subarray(0, length);
    } finally {
      await handle.close();
    }
  }
}

/** Reads the groups of a segment, or finds that the log ended before it. */
async function readSegment(bytes: Buffer, number: number, logId: string, replay: Replay): Promise<void> {
  const seed = seedOf(logId, number);
  let at = 0;
  if (!replay.isTorn)
    for (let group = groupAt(bytes, 0, seed); group !== null; group = groupAt(bytes, at, seed)) {
      replay.apply(bytes, group, number);
      if (Math.floor(group.end / SLICE_BYTES) > Math.floor(at / SLICE_BYTES)) await nextTurn();
      at = group.end;
    }
  if (at > 0) replay.lastGroups = bytes.subarray(0, at);
  const rest = bytes.subarray(at);
  if (isZero(rest)) return;
  const later = groupAnywhere(rest, seed);
  if (later !== null)
    throw new Corruption(
      `byte ${at} of the file ${segmentNameOf(number)} does not begin group ${replay.groups + 1}, and group ${later} comes after it`,
    );
  replay.isTorn = true;
}

/** Scans for a valid group at any offset, and returns the number of the first one found. */
function groupAnywhere(bytes: Buffer, seed: number): number | null {
  for (let at = 0; at < bytes.length; at += ALIGNMENT) {
    const group = groupAt(bytes, at, seed);
    if (group !== null) return group.number;
  }
  return null;
}

/** Replays the changes of the log, record by record. */
class Replay implements RecoveredLog {
  meta: LogMeta = {
    hardState: nothingStored.hardState,
    identity: nothingStored.identity,
    base: nothingStored.base,
    last: nothingStored.base,
    snapshot: null,
  };
  entries: Entry[] = [];
  groups = 0;
  end: LogPosition;
  lastGroups: Buffer = Buffer.alloc(0);
  isTorn = false;
  heldBytesMax = 0;
  readonly segments: { number: number; highestIndex: number }[] = [];
  /** The log's entries up to this one were in segments that were deleted, because a snapshot covers them. */
  private deletedUpTo = 0;
  /** The terms of the entries between those in deleted segments and `entries`. */
  private terms = TermRuns.after(nothingStored.base);
  private membershipEntries: Entry[] = [];
  private heldBytes = 0;
  private releasedBytes = 0;
  /** The indexes of the entries whose commands this version does not know. */
  private unknown: number[] = [];

  constructor(
    firstSegment: number,
    readonly index: LogIndex,
    private readonly options: ReadOptions,
  ) {
    this.end = { segment: firstSegment, position: 0 };
  }

  get released(): ReleasedEntries {
    return { terms: this.terms, membershipEntries: this.membershipEntries, bytes: this.releasedBytes };
  }

  apply(bytes: Buffer, group: Group, segment: number): void {
    const isFirst = this.groups === 0;
    const name = segmentNameOf(segment);
    if (!isFirst && group.number !== this.groups + 1)
      throw new Corruption(
        `group ${this.groups + 1} of the log is missing: ${name} continues with group ${group.number}`,
      );
    const startsSegment = this.segments.at(-1)?.number !== segment;
    if (startsSegment) this.segments.push({ number: segment, highestIndex: 0 });
    const records = recordsOf(bytes, group);
    if (startsSegment) this.begin(records.next().value ?? null, isFirst, name);
    let firstIndex = Infinity;
    for (const record of records) {
      if (record.kind === 'entry') firstIndex = Math.min(firstIndex, record.entry.index);
      this.add(record);
    }
    const from = startsSegment ? 0 : this.end.position;
    if (firstIndex < Infinity) this.index.add({ firstIndex, segment, from, to: group.end });
    this.groups = group.number;
    this.end = { segment, position: group.end };
  }

  /** @throws Corruption when required parts are missing or inconsistent; NewerData for an unknown command */
  verify(): void {
    const { base, last, snapshot } = this.meta;
    if (last.index > base.index && this.deletedUpTo > base.index)
      throw new Corruption(`entry ${base.index + 1} is missing`);
    const terms = this.terms.append(this.entries);
    if (terms.lastIndex !== last.index)
      throw new Corruption(`the log ends with entry ${terms.lastIndex}, not with entry ${last.index}`);
    const unknown = this.unknown.find((index) => index > base.index);
    if (unknown !== undefined)
      throw new NewerData(`entry ${unknown} holds a command that this version does not know`);
    if (snapshot === null) {
      if (base.index > 0)
        throw new Corruption(`the log begins after entry ${base.index} and there is no snapshot`);
      return;
    }
    const { term, index } = snapshot.last;
    if (index < base.index || index > last.index || terms.termAt(index) !== term)
      throw new Corruption(`the log does not fit the snapshot, which ends with entry ${snapshot.last.index}`);
  }

  /** Takes the first record of a segment, which holds the metadata at that point. */
  private begin(record: LogRecord | null, isFirst: boolean, name: string): void {
    if (record?.kind !== 'start')
      throw new Corruption(`the file ${name} does not begin with a metadata record`);
    if (isFirst) {
      this.meta = record.meta;
      this.deletedUpTo = record.meta.last.index;
      this.terms = TermRuns.after(record.meta.last);
    } else if (!isDeepStrictEqual(record.meta, this.meta))
      throw new Corruption(`the file ${name} does not continue the one before it`);
  }

  private add(record: LogRecord): void {
    switch (record.kind) {
      case 'start':
        throw new Corruption(`group ${this.groups + 1} of the log begins a segment in the middle of one`);
      case 'entry':
        this.append(record.entry);
        break;
      case 'truncate':
        this.truncate(record.last);
        break;
      case 'compact':
        this.compact(record.base);
        break;
      case 'hardState':
        this.meta = { ...this.meta, hardState: record.hardState };
        break;
      case 'identity':
        this.meta = { ...this.meta, identity: record.identity };
        break;
      case 'snapshot':
        this.meta = { ...this.meta, snapshot: record.snapshot };
        break;
    }
  }

  private append(entry: Entry): void {
    const { last } = this.meta;
    if (entry.index !== last.index + 1 || entry.term < last.term)
      throw new Corruption(`entry ${entry.index} of term ${entry.term} does not follow entry ${last.index}`);
    if (this.options.isKnown?.(entry) === false) this.unknown.push(entry.index);
    if (this.heldBytes > this.heldBytesMax + SLACK_BYTES) this.release();
    this.entries.push(entry);
    this.heldBytes += entryBytes(entry);
    this.setLast(entry);
    const segment = this.segments.at(-1);
    if (segment !== undefined) segment.highestIndex = Math.max(segment.highestIndex, entry.index);
  }

  private truncate(last: EntryId): void {
    if (last.index > this.meta.last.index || last.index < this.meta.base.index)
      throw new Corruption(`the log is said to end with entry ${last.index}, which it does not hold`);
    const isKept = ({ index }: EntryId): boolean => index <= last.index;
    this.keep(isKept);
    this.unknown = this.unknown.filter((index) => index <= last.index);
    if (last.index <= this.knownFrom) this.terms = TermRuns.after(last);
    else if (last.index < this.terms.lastIndex) this.terms = this.terms.truncateFrom(last.index + 1);
    this.deletedUpTo = Math.min(this.deletedUpTo, last.index);
    this.setLast(last);
  }

  private compact(base: EntryId): void {
    const { last } = this.meta;
    if (base.index > last.index) this.setLast(base);
    this.keep(({ index }) => index > base.index);
    if (base.index >= this.terms.lastIndex) this.releasedBytes = 0;
    if (base.index > this.knownFrom) this.terms = this.terms.compactTo(base);
    this.meta = { ...this.meta, base };
  }

  /** The first index whose term is known. */
  private get knownFrom(): number {
    return Math.max(this.deletedUpTo, this.meta.base.index);
  }

  private keep(isKept: (entry: EntryId) => boolean): void {
    this.entries = this.entries.filter(isKept);
    this.membershipEntries = this.membershipEntries.filter(isKept);
    this.heldBytes = this.entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  }

  private release(): void {
    let count = 0;
    for (const entry of this.entries) {
      if (this.heldBytes <= this.heldBytesMax) break;
      this.heldBytes -= entryBytes(entry);
      this.releasedBytes += entryBytes(entry);
      if (isMembershipEntry(entry)) this.membershipEntries.push(entry);
      count += 1;
    }
    this.terms = this.terms.append(this.entries.splice(0, count));
  }

  private setLast({ term, index }: EntryId): void {
    // This runs for every entry, and V8 is slow at spreading the result of an earlier spread.
    const { hardState, identity, base, snapshot } = this.meta;
    this.meta = { hardState, identity, base, last: { term, index }, snapshot };
  }
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
