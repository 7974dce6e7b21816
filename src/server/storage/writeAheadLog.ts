import zlib from 'node:zlib';
import { access, constants } from 'node:fs/promises';
import { newestConfiguration } from '../../raft/membership/configuration.js';
import type { StorageBatch } from '../../raft/output.js';
import type { Entry, Snapshot } from '../../raft/types.js';
import { peeked } from '../../util/concurrency.js';
import {
  acknowledgedPathOf,
  newLogId,
  prepareDirectory,
  raiseFormat,
  readOwner,
  requireOwner,
  type LogSummary,
  writeOwner,
  type DirectoryOwner,
} from './directory.js';
import { syncDirectory } from './fileSystem.js';
import { DirectoryLock } from './directoryLock.js';
import type { LogIndex } from './logIndex.js';
import { MetaTracker, type LogChange, type LogMeta } from './logMeta.js';
import { GroupEncoder, seedOf } from './records.js';
import { HELD_BYTES_MAX, readLog, type RecoveredLog } from './recovery.js';
import {
  isOutOfSpace,
  AcknowledgedFile,
  deleteSegment,
  Segment,
  SEGMENT_SIZES,
  SegmentWriter,
  segmentPathOf,
  segmentsOf,
  type SegmentSizes,
} from './logFiles.js';
import {
  deleteOtherSnapshots,
  openSnapshot,
  writeSnapshot,
  type SnapshotFile,
  type SnapshotRecord,
} from './snapshotFiles.js';
import { Corruption, StorageError, storageErrorOf, unusable } from './storage.js';
import {
  nothingStored,
  SnapshotAbandoned,
  type EntryReader,
  type Storage,
  type StoredState,
  type StreamedSnapshot,
} from '../../driver/storage.js';

type Done = (error: Error | null) => void;
type LoadDone = (error: Error | null, stored: StoredState) => void;
type StageDone = (error: Error | null, staged: Snapshot) => void;

/** A queued batch or load. */
type QueuedRequest =
  | { readonly change: LogChange; readonly done: Done }
  | { readonly load: LoadDone; readonly verifyFor?: DirectoryOwner };

/** The parts of an open directory. */
interface OpenDirectory {
  readonly lock: DirectoryLock;
  readonly logId: string;
  readonly acknowledged: AcknowledgedFile;
  readonly reading: RecoveredLog;
  readonly writer: SegmentWriter;
  readonly snapshot: SnapshotFile | null;
  readonly lastSnapshotId: number;
  readonly formerServers: readonly string[] | null;
}

/**
 * The write-ahead log (WAL): durable storage in a data directory, which survives a crash of the process or the machine.
 *
 * It uses group commit: while one group of batches is being synced, new batches accumulate for the next group, which
 * takes one write and one sync. Snapshots are separate files, written concurrently with the log. Obsolete segments and
 * snapshots are deleted between groups.
 */
export class WriteAheadLog implements Storage {
  /** Whether nothing was ever written to the directory, so any earlier state of this server is lost. */
  readonly isFresh: boolean;
  /** The previously stored addresses, if servers have moved since the directory was last opened. */
  readonly formerServers: readonly string[] | null;
  /** The most recent deletion of a file, which may already be complete. */
  deletion: Promise<void> = Promise.resolve();
  readonly reader: EntryReader = {
    heldBytesMax: HELD_BYTES_MAX,
    read: (from, done) => void this.readEntries(from).then((entries) => done(this.failure, entries)),
  };
  private readonly index: LogIndex;
  private readonly logId: string;
  private readonly lock: DirectoryLock;
  private readonly acknowledged: AcknowledgedFile;
  private readonly writer: SegmentWriter;
  private readonly tracker: MetaTracker;
  private readonly encoder = new GroupEncoder();
  /** The metadata according to the durable groups. */
  private meta: LogMeta;
  private groups: number;
  /** All segments except preallocated ones, in order, with the highest index of an entry in each. */
  private readonly segments: { number: number; highestIndex: number }[];
  /** All snapshots that can still be read, by id. */
  private readonly snapshots = new Map<number, SnapshotFile>();
  private nextSnapshotId: number;
  private waiting: QueuedRequest[] = [];
  private readonly loads = new Set<Promise<void>>();
  /** The state read by `open`, cached until the first load or write. */
  private asOpened: StoredState | null;
  private failure: StorageError | null = null;
  private running: Promise<void> = Promise.resolve();
  private isRunning = false;
  private staging: Promise<void> = Promise.resolve();
  /** The latest format upgrade. Chained, because both log writes and snapshots can trigger one. */
  private raising: Promise<void> = Promise.resolve();
  private closing: Promise<void> | null = null;

  private constructor(
    private readonly directory: string,
    private readonly levelIn: (text: string) => number,
    { lock, logId, acknowledged, reading, writer, snapshot, lastSnapshotId, formerServers }: OpenDirectory,
  ) {
    const { meta, entries, released, index, groups, segments } = reading;
    this.index = index;
    this.isFresh = groups === 0;
    this.formerServers = formerServers;
    this.logId = logId;
    this.lock = lock;
    this.acknowledged = acknowledged;
    this.writer = writer;
    this.tracker = new MetaTracker(meta, released.terms.append(entries));
    this.meta = meta;
    this.groups = groups;
    this.segments = segments.map((segment) => ({ ...segment }));
    if (snapshot !== null) this.snapshots.set(snapshot.record.id, snapshot);
    this.nextSnapshotId = lastSnapshotId + 1;
    this.asOpened = storedOf(reading, snapshot);
  }

  /**
   * Opens a data directory, or creates one, and verifies its whole content.
   * @throws StorageError
   */
  static async open(
    directory: string,
    owner: DirectoryOwner,
    sizes: SegmentSizes = SEGMENT_SIZES,
  ): Promise<WriteAheadLog> {
    // Node.js 21, 22.0 and 22.1 lack this function, and run everything else.
    if (!('crc32' in zlib))
      throw unusable(
        directory,
        `Node.js ${process.version} lacks zlib.crc32`,
        'install Node.js ^20.15 || >=22.2 <22.7 || >=22.8',
      );
    try {
      await prepareDirectory(directory, owner);
      const lock = await DirectoryLock.acquire(directory);
      try {
        return new WriteAheadLog(
          directory,
          owner.levelIn ?? (() => 0),
          await openDirectory(directory, owner, sizes, lock),
        );
      } catch (error) {
        lock.release();
        throw error;
      }
    } catch (error) {
      throw storageErrorOf(directory, 'open', error);
    }
  }

  get isSlow(): boolean {
    return this.writer.isDiskSlow;
  }

  /** The size of the newest snapshot that is durable; 0 without one. */
  get snapshotBytes(): number {
    return [...this.snapshots.values()].at(-1)?.record.bytes ?? 0;
  }

  /** @throws when the batch is inconsistent with earlier ones, which is a bug in the caller */
  persist(batch: StorageBatch, done: Done): void {
    if (this.refuses(done)) return;
    this.asOpened = null;
    this.waiting.push({ change: this.tracker.apply(batch), done });
    this.wake();
  }

  beginWriting(): void {
    if (!this.writer.mayBlock) this.start();
  }

  stage(snapshot: Snapshot, done: StageDone): void {
    this.stageStream(snapshot, (error, staged) => done(error, error === null ? staged : snapshot));
  }

  stageStream(snapshot: StreamedSnapshot, done: StageDone): void {
    if (this.refuses((error) => done(error, { ...snapshot, chunks: [] }))) return;
    const id = this.nextSnapshotId;
    this.nextSnapshotId += 1;
    this.staging = this.staging.then(() => this.writeSnapshot(id, snapshot, done));
  }

  load(done: LoadDone): void {
    if (this.refuses((error) => done(error, nothingStored))) return;
    const { asOpened } = this;
    this.asOpened = null;
    if (asOpened === null) {
      this.waiting.push({ load: done });
      this.wake();
    } else queueMicrotask(() => done(null, asOpened));
  }

  /**
   * Reads the directory as a restart with this owner would, without changing it. A failure does not stop the storage.
   * @throws StorageError
   */
  verify(owner: DirectoryOwner): Promise<void> {
    return new Promise((resolve, reject) => {
      const done: Done = (error) => (error === null ? resolve() : reject(error));
      if (this.refuses(done)) return;
      this.waiting.push({ load: done, verifyFor: owner });
      this.wake();
    });
  }

  close(done: (error?: Error) => void): void {
    this.closing ??= this.shutDown();
    this.closing.then(
      () => done(),
      (error: unknown) => done(storageErrorOf(this.directory, 'close', error)),
    );
  }

  /**
   * Failures are permanent. After one, `done` is called with it, later than all batches that were queued at the time.
   */
  private refuses(done: Done): boolean {
    const { failure } = this;
    if (failure !== null) queueMicrotask(() => done(failure));
    return failure !== null;
  }

  /** Waits for a microtask, so that all batches submitted synchronously go into one group. */
  private wake(): void {
    if (!this.isRunning && this.waiting.length === 1) void Promise.resolve().then(() => this.start());
  }

  private start(): void {
    if (this.isRunning || this.waiting.length === 0) return;
    this.isRunning = true;
    this.running = this.run();
  }

  /** Processes the queue until it is empty. */
  private async run(): Promise<void> {
    for (;;) {
      const group = this.takeGroup();
      if (group.length === 0) break;
      await this.writeGroup(group);
    }
    this.isRunning = false;
  }

  /** Dequeues all batches up to the next load. Loads at the head of the queue are started. */
  private takeGroup(): { readonly change: LogChange; readonly done: Done }[] {
    const group: { readonly change: LogChange; readonly done: Done }[] = [];
    let taken = 0;
    for (const item of this.waiting) {
      if ('change' in item) group.push(item);
      else if (group.length > 0) break;
      else if (item.verifyFor === undefined) this.startLoad(item.load);
      else this.startVerification(item.verifyFor, item.load);
      taken += 1;
    }
    this.waiting.splice(0, taken);
    return group;
  }

  private async writeGroup(
    group: readonly { readonly change: LogChange; readonly done: Done }[],
  ): Promise<void> {
    const changes = group.map(({ change }) => change);
    await this.attempt('write to', () => this.writeChanges(changes));
    for (const { done } of group) done(this.failure);
    if (this.failure === null) await this.attempt('delete from', () => this.deleteOutdated(changes));
    this.refuseWaiting();
  }

  private async writeChanges(changes: readonly LogChange[]): Promise<void> {
    for (const { batch } of changes)
      for (const { command } of batch.appended) {
        const level = this.levelIn(command);
        if (level > 0) await this.makeFitFor(level);
      }
    const number = this.groups + 1;
    let bytes = this.encode(changes, number);
    if (!this.writer.hasRoomFor(bytes.length)) {
      await this.writer.advance();
      bytes = this.encode(changes, number);
    }
    while (!(await this.writer.write(bytes))) bytes = this.encode(changes, number);
    this.acknowledged.write(number);
    this.groups = number;
    this.meta = changes.at(-1)?.meta ?? this.meta;
    this.noteEntries(changes, bytes.length);
  }

  /** Raises the data format before writing an entry or snapshot that an older version must not read. */
  private makeFitFor(level: number): Promise<void> {
    if (level > 0) this.raising = this.raising.then(() => raiseFormat(this.directory, level));
    return this.raising;
  }

  private encode(changes: readonly LogChange[], number: number): Buffer {
    const { encoder } = this;
    encoder.begin();
    if (this.writer.isAtStart) encoder.start(this.meta);
    for (const { batch, snapshot, truncatedTo } of changes) {
      if (batch.hardState !== null) encoder.hardState(batch.hardState);
      if (batch.identity !== null) encoder.identity(batch.identity);
      if (truncatedTo !== null) encoder.truncate(truncatedTo);
      if (snapshot !== null) encoder.snapshot(snapshot);
      if (batch.compactTo !== null) encoder.compact(batch.compactTo);
      for (const entry of batch.appended) encoder.entry(entry);
    }
    return encoder.finish(number, seedOf(this.logId, this.writer.number));
  }

  private noteEntries(changes: readonly LogChange[], groupBytes: number): void {
    const { segment: number, position: to } = this.writer.end;
    const firstIndex = changes.reduce(
      (lowest, { batch }) => Math.min(lowest, batch.appended[0]?.index ?? lowest),
      Infinity,
    );
    if (firstIndex < Infinity) this.index.add({ firstIndex, segment: number, from: to - groupBytes, to });
    if (this.segments.at(-1)?.number !== number) this.segments.push({ number, highestIndex: 0 });
    const segment = this.segments.at(-1);
    if (segment === undefined) return;
    for (const { batch } of changes)
      segment.highestIndex = Math.max(segment.highestIndex, batch.appended.at(-1)?.index ?? 0);
  }

  /** Deletes obsolete files, unless a load in progress may need them. */
  private async deleteOutdated(changes: readonly LogChange[]): Promise<void> {
    for (const { outdated } of changes) for (const record of outdated) await this.deleteSnapshot(record);
    if (this.loads.size > 0) return;
    const { base, snapshot } = this.meta;
    // A follower may be receiving an older snapshot: it stays useful as long as the log continues from it.
    for (const { record } of this.snapshots.values())
      if (snapshot !== null && record.id < snapshot.id && record.last.index < base.index)
        await this.deleteSnapshot(record);
    for (let first = this.segments[0]; first !== undefined; first = this.segments[0]) {
      if (first.number === this.writer.number || first.highestIndex > base.index) break;
      this.index.forgetSegment(first.number);
      this.deletion = deleteSegment(this.directory, first.number);
      await this.deletion;
      this.segments.shift();
    }
  }

  private async deleteSnapshot({ id }: SnapshotRecord): Promise<void> {
    const file = this.snapshots.get(id);
    this.snapshots.delete(id);
    if (file === undefined) return;
    this.deletion = file.delete();
    await this.deletion;
  }

  private async writeSnapshot(id: number, snapshot: StreamedSnapshot, done: StageDone): Promise<void> {
    let staged: Snapshot = { ...snapshot, chunks: [] };
    try {
      if (this.failure === null) staged = await this.writeSnapshotFile(id, snapshot);
    } catch (error) {
      if (error instanceof SnapshotAbandoned) return;
      if (snapshot.onNoSpace !== undefined && isOutOfSpace(error)) {
        snapshot.onNoSpace();
        return;
      }
      this.failure ??= storageErrorOf(this.directory, 'write to', error);
    }
    done(this.failure, staged);
    if (!this.isRunning) this.refuseWaiting();
  }

  private async writeSnapshotFile(id: number, snapshot: StreamedSnapshot): Promise<Snapshot> {
    const [first = '', chunks] = await peeked(snapshot.chunks);
    await this.makeFitFor(this.levelIn(first));
    const file = await writeSnapshot(this.directory, id, { ...snapshot, chunks });
    this.snapshots.set(id, file);
    this.tracker.addStaged(file.record);
    return file.snapshot;
  }

  private async readEntries(from: number): Promise<Entry[]> {
    try {
      return await this.index.read(from, this.tracker.terms);
    } catch (error) {
      // The segment of a compacted entry may be deleted at any time.
      if (from > this.meta.base.index) this.failure ??= storageErrorOf(this.directory, 'read', error);
      return [];
    }
  }

  /** Loads the log up to its current end, while later groups continue to be written. */
  private startLoad(done: LoadDone): void {
    const snapshot = this.meta.snapshot === null ? null : (this.snapshots.get(this.meta.snapshot.id) ?? null);
    let stored = nothingStored;
    const load = this.attempt('read', async () => {
      const options = { until: this.writer.end, heldBytesMax: HELD_BYTES_MAX };
      stored = storedOf(await readLog(this.directory, this.logId, this.groups, options), snapshot);
    }).then(() => {
      this.loads.delete(load);
      done(this.failure, this.failure === null ? stored : nothingStored);
      if (!this.isRunning) this.refuseWaiting();
    });
    this.loads.add(load);
  }

  /** Counts as a load, so the files that it reads are not deleted meanwhile. */
  private startVerification(owner: DirectoryOwner, done: LoadDone): void {
    const { directory, logId, groups } = this;
    const load = verifyDirectory(directory, owner, { logId, groups, end: this.writer.end })
      .then(
        () => done(null, nothingStored),
        (error: unknown) => done(storageErrorOf(directory, 'open', error), nothingStored),
      )
      .finally(() => this.loads.delete(load));
    this.loads.add(load);
  }

  /** Runs an action on the directory. An error fails the storage permanently. */
  private async attempt(doing: string, action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      this.failure ??= storageErrorOf(this.directory, doing, error);
    }
  }

  private refuseWaiting(): void {
    const { failure } = this;
    if (failure === null) return;
    for (const item of this.waiting.splice(0))
      if ('change' in item) item.done(failure);
      else item.load(failure, nothingStored);
  }

  private async shutDown(): Promise<void> {
    this.start();
    while (this.isRunning || this.loads.size > 0) await Promise.all([this.running, ...this.loads]);
    await this.staging;
    this.failure ??= new StorageError('io', `The data directory ${this.directory} is closed.`);
    this.acknowledged.sync();
    this.acknowledged.close();
    for (const file of this.snapshots.values()) file.close();
    await this.writer.close();
    this.lock.release();
  }
}

function storedOf({ meta, released, entries }: RecoveredLog, snapshot: SnapshotFile | null): StoredState {
  const { hardState, identity, base } = meta;
  const isPartial = released.terms.lastIndex > base.index;
  return {
    hardState,
    identity,
    snapshot: snapshot?.snapshot ?? null,
    base,
    ...(isPartial && { released }),
    entries,
  };
}

async function openDirectory(
  directory: string,
  owner: DirectoryOwner,
  sizes: SegmentSizes,
  lock: DirectoryLock,
): Promise<OpenDirectory> {
  const stored = await readOwner(directory);
  const hasMoved =
    stored !== null &&
    (await requireOwner(directory, stored, owner, () => summaryOf(readLog(directory, stored.log, 0))));
  const logId = stored?.log ?? (await create(directory, owner, sizes));
  const acknowledged = AcknowledgedFile.open(acknowledgedPathOf(directory), logId);
  try {
    const reading = await readLog(directory, logId, acknowledged.group, {
      ...owner,
      heldBytesMax: HELD_BYTES_MAX,
    });
    const record = reading.meta.snapshot;
    const snapshot = record === null ? null : await openSnapshot(directory, record);
    // From here on the directory is written to.
    if (hasMoved) await writeOwner(directory, owner, stored.log, stored.format);
    const formerServers = hasMoved ? stored.servers : null;
    const writer = await openWriter(directory, reading, sizes);
    const lastSnapshotId = await deleteOtherSnapshots(directory, record?.id ?? null);
    acknowledged.write(reading.groups);
    acknowledged.sync();
    return { lock, logId, acknowledged, reading, writer, snapshot, lastSnapshotId, formerServers };
  } catch (error) {
    acknowledged.close();
    throw error;
  }
}

/** The read-only steps of {@link openDirectory}, limited to what the running storage has written so far. */
async function verifyDirectory(
  directory: string,
  owner: DirectoryOwner,
  { logId, groups, end: until }: Pick<RecoveredLog, 'groups' | 'end'> & { readonly logId: string },
): Promise<void> {
  const stored = await readOwner(directory);
  if (stored?.log !== logId) throw new Corruption('the file owner is missing, or belongs to another log');
  await requireOwner(directory, stored, owner, () => summaryOf(readLog(directory, logId, groups, { until })));
  AcknowledgedFile.open(acknowledgedPathOf(directory), logId).close();
  const { snapshot } = (await readLog(directory, logId, groups, { until })).meta;
  if (snapshot !== null) (await openSnapshot(directory, snapshot)).close();
  for (const path of [directory, segmentPathOf(directory, until.segment)]) await access(path, constants.W_OK);
}

/** A log that cannot be read may hold anything. */
async function summaryOf(reading: Promise<RecoveredLog>): Promise<LogSummary> {
  const log = await reading.catch(() => undefined);
  if (log === undefined) return { isUnused: false };
  const { identity, last, snapshot } = log.meta;
  if ((identity?.cluster ?? null) === null) return { isUnused: last.index === 0 };
  const entries = [...log.released.membershipEntries, ...log.entries];
  return { isUnused: false, configuration: newestConfiguration(entries, snapshot?.configuration) };
}

/** Creates an empty log. A process that was killed while doing so may have left parts behind. */
async function create(directory: string, owner: DirectoryOwner, sizes: SegmentSizes): Promise<string> {
  await refuseUnowned(directory);
  const logId = newLogId();
  const segment = await Segment.create(directory, 1, sizes.first);
  await segment.close();
  AcknowledgedFile.create(acknowledgedPathOf(directory), logId).close();
  await syncDirectory(directory);
  await writeOwner(directory, owner, logId);
  return logId;
}

/**
 * Throws if a directory without an `owner` file has a log. An interrupted creation leaves only one segment of zeros.
 */
async function refuseUnowned(directory: string): Promise<void> {
  const [first, ...others] = await segmentsOf(directory);
  const isBegun = first === undefined || (first === 1 && others.length === 0);
  if (!isBegun || (first !== undefined && !(await Segment.isEmpty(directory, first))))
    throw new Corruption('the file owner is missing');
}

/** Erases a torn tail, and deletes the segments that neither hold groups nor are preallocated. */
async function openWriter(
  directory: string,
  { end, isTorn, lastGroups, segments }: RecoveredLog,
  sizes: SegmentSizes,
): Promise<SegmentWriter> {
  const first = segments[0]?.number ?? end.segment;
  const next = await Segment.reuse(directory, end.segment + 1);
  for (const number of await segmentsOf(directory))
    if (number < first || number > (next?.number ?? end.segment)) await deleteSegment(directory, number);
  await syncDirectory(directory);
  const segment = await Segment.open(directory, end.segment);
  // Rewrite the groups: after a failed write Linux keeps the pages readable but marks them clean, so no sync would
  // flush them.
  await segment.write(lastGroups, 0);
  if (isTorn) await segment.zero(end.position);
  return new SegmentWriter(directory, sizes, segment, end.position, next);
}
