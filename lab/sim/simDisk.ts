import { entryBytes, isMembershipEntry } from '../../src/raft/log.js';
import type { StorageBatch } from '../../src/raft/output.js';
import { TermRuns } from '../../src/raft/termRuns.js';
import type { Entry, EntryId, HardState, Identity, Snapshot, MemberStatus } from '../../src/raft/types.js';
import { StagedSnapshots } from '../../src/server/storage/storage.js';
import { nothingStored, type Storage, type StoredState } from '../../src/driver/storage.js';
import type { Prng } from '../kit/prng.js';
import { SafetyViolation, type FormerDirectory } from './safety.js';
import type { SimHost } from './simHost.js';
import { fillsSlot, isConfiguration, votersIn } from './voters.js';

const PAGE_ENTRIES_MAX = 40;
const READ_MS_MAX = 10;

/** The log on a simulated disk. It also keeps the compacted entries, which the safety checker still needs. */
export class DiskLog {
  /** Changes whenever anything in the log changes. */
  version = 0;
  private readonly all: Entry[] = [];
  private beforeFirst: EntryId = { term: 0, index: 0 };

  static of(entries: readonly Entry[]): DiskLog {
    const log = new DiskLog();
    log.all.push(...entries);
    return log;
  }

  /** Every entry, the compacted ones included; entry i at position i - 1. */
  get entries(): readonly Entry[] {
    return this.all;
  }

  /** The entry before the first one that is still there. */
  get base(): EntryId {
    return this.beforeFirst;
  }

  /** The entries that are still there. */
  get kept(): Entry[] {
    return this.all.slice(this.beforeFirst.index);
  }

  /** @param committed all that is committed so far, in order: what a snapshot from elsewhere stands for */
  apply({ truncateFrom, compactTo, appended }: StorageBatch, committed: readonly Entry[]): void {
    this.version += 1;
    if (truncateFrom !== null) this.all.length = truncateFrom - 1;
    if (compactTo !== null) this.compact(compactTo, committed);
    for (const entry of appended) {
      if (entry.index !== this.all.length + 1)
        throw new SafetyViolation('a log has no gaps', `entry ${entry.index} after ${this.all.length}`);
      this.all.push(entry);
    }
  }

  copyFrom(other: DiskLog): void {
    this.version += 1;
    this.all.length = 0;
    for (const entry of other.all) this.all.push(entry);
    this.beforeFirst = other.beforeFirst;
  }

  clear(): void {
    this.copyFrom(new DiskLog());
  }

  private compact(to: EntryId, committed: readonly Entry[]): void {
    if (this.all[to.index - 1]?.term !== to.term) {
      if (this.all.length > this.beforeFirst.index)
        throw new SafetyViolation(
          'a log is compacted to an entry that it holds',
          `entry ${to.index} of term ${to.term}`,
        );
      this.all.length = 0;
      for (const entry of committed.slice(0, to.index)) this.all.push(entry);
      if (this.all[to.index - 1]?.term !== to.term)
        throw new SafetyViolation(
          'a snapshot covers committed entries only',
          `up to entry ${to.index} of term ${to.term}`,
        );
    }
    this.beforeFirst = to;
  }
}

/** How a disk behaves; times in milliseconds. */
export interface DiskBehaviour {
  readonly writeMinMs: number;
  readonly writeMaxMs: number;
  /**
   * Whether the writes of a killed process all complete, as they do when only the process ends and not the machine.
   *
   * @default a random number of them complete, oldest first
   */
  readonly finishesWrites?: boolean;
  /**
   * Whether the storage calls itself slow.
   *
   * @default whether a write may take more than 2 ms
   */
  readonly isSlow?: boolean;
}

/** The contents of a disk at one time. */
export interface DiskCopy {
  readonly hardState: HardState;
  readonly identity: Identity | null;
  readonly snapshot: Snapshot | null;
  readonly log: DiskLog;
}

/** The message of the error that a failing disk gives. */
export const DISK_FAILURE = 'the disk failed';

type Write = { readonly host: SimHost; readonly done: (error: Error | null) => void } & (
  { readonly batch: StorageBatch } | { readonly staged: Snapshot }
);

/**
 * A disk that outlives the process that writes to it. Writes take time and become durable in order, each one
 * atomically. When the process is killed, a random number of the oldest writes in flight reach the disk, although their
 * completion was never reported.
 */
export class SimDisk {
  /** Added to every write while positive. */
  slownessMs = 0;
  /** Called with every batch when it is submitted, and with the log as it will be after the batch. */
  onSubmitted: (batch: StorageBatch, log: readonly Entry[]) => void = () => undefined;
  /** The entries committed in the cluster so far, for which a snapshot from another server stands. */
  committed: () => readonly Entry[] = () => [];
  readonly formerDirectories: FormerDirectory[] = [];

  private hardState: HardState = nothingStored.hardState;
  private identity: Identity | null = nothingStored.identity;
  private snapshot: Snapshot | null = null;
  private readonly staged = new StagedSnapshots();
  private readonly durable = new DiskLog();
  /** The contents once all writes in flight are durable. */
  private readonly submitted = new DiskLog();
  private writes: Write[] = [];
  private loads: ((error: Error | null) => void)[] = [];
  private failing = false;
  private isWriting = false;
  private held = false;

  /** @param syncMs what each write takes beyond its behaviour */
  constructor(
    private readonly random: Prng,
    private readonly behaviour: DiskBehaviour,
    private readonly syncMs = 0,
  ) {}

  /** The longest time that a write takes at present. */
  get syncMaxMs(): number {
    return this.behaviour.writeMaxMs + this.syncMs + this.slownessMs;
  }

  /** The log that would be read after a sudden end, with what was compacted. */
  get durableLog(): readonly Entry[] {
    return this.durable.entries;
  }

  /** The log with everything that was submitted, including compacted entries. */
  get log(): readonly Entry[] {
    return this.submitted.entries;
  }

  /** Changes whenever {@link log} changes. */
  get logVersion(): number {
    return this.submitted.version;
  }

  /** The last entry that the stored snapshot covers; 0 without one. */
  get snapshotIndex(): number {
    return this.snapshot?.last.index ?? 0;
  }

  /** The first entry that is not in the snapshot alone. */
  get firstIndex(): number {
    return this.durable.base.index + 1;
  }

  get durableHardState(): HardState {
    return this.hardState;
  }

  /** The member status of this disk's directory; null before the first write. */
  get durableMemberStatus(): MemberStatus | null {
    const { identity } = this;
    const configuration = this.durableLog.findLast(isConfiguration);
    if (identity === null) return null;
    if (identity.cluster === null || configuration === undefined) return identity.standing;
    const voters = votersIn(configuration);
    return voters.members.some((id) => fillsSlot(voters, id, identity.directory)) ? 'voter' : 'learner';
  }

  /** The id of this disk's directory; null before it was written to. */
  get durableDirectory(): string | null {
    return this.identity?.directory ?? null;
  }

  /** From now on every write fails, until the disk is repaired. */
  breakDown(): void {
    this.failing = true;
  }

  /** Writes that begin from now on succeed again. */
  repair(): void {
    this.failing = false;
  }

  /** Whether writes wait for {@link complete}; those in flight are lost with their process. */
  get isHeld(): boolean {
    return this.held;
  }

  /** From now on no write ends by itself. */
  hold(): void {
    this.held = true;
  }

  /** Held writes end, and later ones take their time again. */
  free(): void {
    this.held = false;
    this.complete(this.writes.length);
  }

  get writesInFlight(): number {
    return this.writes.length;
  }

  /** The oldest writes that are held end. */
  complete(count = 1): void {
    for (let left = count; left > 0 && this.writes.length > 0; left -= 1) this.finishWrites(1);
  }

  /** The storage of one process on this disk. @param heldBytesMax as in an `EntryReader`, if there is to be one */
  open(host: SimHost, heldBytesMax?: number): Storage {
    const isSlow = this.behaviour.isSlow ?? this.syncMaxMs > 2;
    return {
      isSlow,
      ...(heldBytesMax !== undefined && {
        reader: { heldBytesMax, read: (from, done) => this.read(host, from, (page) => done(null, page)) },
      }),
      persist: (batch, done) => this.persist(host, batch, done),
      stage: (snapshot, done) =>
        this.begin({ host, staged: snapshot, done: (error) => done(error, snapshot) }),
      load: (done) => this.whenIdle((error) => done(error, this.stored(heldBytesMax !== undefined))),
      close: (done) => this.whenIdle(() => done()),
    };
  }

  /** The process has ended: each write in flight either reaches the disk or is lost. */
  loseProcess(): void {
    const { length } = this.writes;
    const survivors = this.held ? 0 : this.random.between(0, length);
    const kept = this.behaviour.finishesWrites === true ? length : survivors;
    for (const write of this.writes.slice(0, kept)) this.write(write);
    this.staged.clear();
    this.loads = [];
    this.failing = false;
    this.forgetWrites();
  }

  /** Forgets everything, as a disk that was replaced; only while no process uses it. */
  wipe(): void {
    this.endDirectory();
    this.hardState = nothingStored.hardState;
    this.identity = nothingStored.identity;
    this.snapshot = null;
    this.durable.clear();
    this.submitted.clear();
  }

  /** The contents that would be read after a sudden end, for {@link putBack}. */
  copy(): DiskCopy {
    const log = new DiskLog();
    log.copyFrom(this.durable);
    return { hardState: this.hardState, identity: this.identity, snapshot: this.snapshot, log };
  }

  /** Becomes what it was when the copy was made; only while no process uses it. */
  putBack({ hardState, identity, snapshot, log }: DiskCopy): void {
    this.hardState = hardState;
    this.identity = identity;
    this.snapshot = snapshot;
    this.durable.copyFrom(log);
    this.submitted.copyFrom(log);
  }

  private endDirectory(): void {
    const directory = this.durableDirectory;
    if (directory !== null) this.formerDirectories.push({ directory, durableLog: [...this.durableLog] });
  }

  /** @param releasesEntries whether the log is loaded without a random number of its first entries */
  private stored(releasesEntries: boolean): StoredState {
    const { hardState, identity, snapshot } = this;
    const { base, kept: entries } = this.durable;
    if (!releasesEntries) return { hardState, identity, snapshot, base, entries };
    const first = entries.splice(0, this.random.between(0, entries.length));
    const released = {
      terms: TermRuns.after(base).append(first),
      membershipEntries: first.filter(isMembershipEntry),
      bytes: first.reduce((sum, entry) => sum + entryBytes(entry), 0),
    };
    return { hardState, identity, snapshot, base, released, entries };
  }

  /** The page is read at once and arrives later, when the log may have changed. */
  private read(host: SimHost, from: number, done: (page: readonly Entry[]) => void): void {
    const page = this.durableLog.slice(from - 1, from - 1 + this.random.between(1, PAGE_ENTRIES_MAX));
    host.after(READ_MS_MAX * this.random.next(), () => done(page));
  }

  private persist(host: SimHost, batch: StorageBatch, done: (error: Error | null) => void): void {
    Object.freeze(batch.appended);
    this.submitted.apply(batch, this.committed());
    this.onSubmitted(batch, this.submitted.entries);
    this.begin({ host, batch, done });
  }

  private begin(write: Write): void {
    this.writes.push(write);
    if (!this.isWriting && !this.held) this.startWrite(write.host);
  }

  private startWrite(host: SimHost): void {
    const { writeMinMs, writeMaxMs } = this.behaviour;
    const takesMs =
      writeMinMs + (writeMaxMs - writeMinMs) * this.random.next() + this.syncMs + this.slownessMs;
    const group = this.writes.length;
    this.isWriting = true;
    if (takesMs === 0) this.finishWrites(group);
    else host.after(takesMs, () => this.finishWrites(group));
  }

  /**
   * The writes that had gathered when the sync began become durable with it; after a failure nothing more is written.
   */
  private finishWrites(count: number): void {
    this.isWriting = true;
    if (this.failing) {
      this.failAll();
      return;
    }
    for (const write of this.writes.splice(0, count)) {
      this.write(write);
      write.done(null);
    }
    this.isWriting = false;
    const [next] = this.writes;
    if (next !== undefined) {
      if (!this.held) this.startWrite(next.host);
    } else for (const load of this.loads.splice(0)) load(null);
  }

  private failAll(): void {
    const { writes } = this;
    this.forgetWrites();
    for (const { done } of writes) done(new Error(DISK_FAILURE));
    for (const load of this.loads.splice(0)) load(new Error(DISK_FAILURE));
  }

  private forgetWrites(): void {
    this.writes = [];
    this.isWriting = false;
    this.submitted.copyFrom(this.durable);
  }

  private whenIdle(action: (error: Error | null) => void): void {
    if (this.writes.length === 0) action(null);
    else this.loads.push(action);
  }

  private write(write: Write): void {
    if ('staged' in write) {
      this.staged.add(write.staged);
      return;
    }
    const { batch } = write;
    if (batch.hardState !== null) this.hardState = batch.hardState;
    if (batch.identity !== null && batch.identity.directory !== this.durableDirectory) this.endDirectory();
    if (batch.identity !== null) this.identity = batch.identity;
    if (batch.snapshot !== null) this.snapshot = this.staged.take(batch.snapshot);
    this.durable.apply(batch, this.committed());
  }
}
