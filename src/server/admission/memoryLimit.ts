import type { RaftNode } from '../../driver/raftNode.js';
import { StateLimit } from '../../driver/stateLimit.js';
import { storeFull } from '../../protocol/errors.js';
import type { MemorySample } from '../../protocol/sample.js';
import type { MemoryReport } from '../peers/messageCodec.js';
import type { Heap } from '../../process/heap.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { BYTES_PER_CHAR_MAX } from '../stateMachine/statePart.js';
import { excessOfHistory } from '../storage/diskLimit.js';
import { freesSpace } from '../stateMachine/entry/head.js';
import { HeapGuard } from './heapGuard.js';
import { type HeapUsers, MemoryAccount } from './memoryAccount.js';
import { HEAP } from './plan.js';

/** A peer that answers sends a report at least once a second. */
const REPORT_COUNTS_MS = 3_000;
/** Pinned values matter from this share of the heap on. */
const PINNED_SHARE = 0.02;
/** A server without a data directory takes a snapshot early if its heap is this full, and the snapshot frees this much. */
const EARLY_SNAPSHOT = { usedShare: 0.7, freedShare: 0.1 };
/** The share of the heap by which small writes may still enlarge the history while replies fill the heap. */
const GROWTH_SHARE = 0.01;
/** How long backups may keep a heap full, and thus hold up writes. */
const BACKUP_GRACE_MS = 5_000;
/** The text and the decoded value, with two bytes per character and with padding. */
const DECODED_BYTES_PER_CHAR = 6;

/** The parts of a server on which the limit relies. They are built after it, so its constructor calls none of them. */
export interface MemoryCollaborators extends HeapUsers {
  readonly node: () => Pick<
    RaftNode<unknown>,
    | 'bytesSinceSnapshot'
    | 'takeSnapshot'
    | 'isTakingSnapshot'
    | 'isLoadingSnapshot'
    | 'isReplaying'
    | 'uncommittedBytes'
  >;
  readonly isVoter: (server: number) => boolean;
  /** Frees at least this many bytes of history, through the log. */
  readonly compact: (excessBytes: number) => Promise<void>;
  /** Drops all caches, which may keep replaced data alive. */
  readonly dropCaches: () => void;
}

interface MemoryLimitParts extends MemoryCollaborators {
  readonly server: number;
  readonly state: ServiceState;
  readonly heap: Heap;
  readonly isDurable: boolean;
  /** The value of `--state-bytes-max`, if it was given. */
  readonly stateBytesMax: number | undefined;
  readonly nowMs: () => number;
}

const UNCHECKED_BYTES_MAX = 16 * 1024;

interface ServerReport extends MemoryReport {
  readonly server: number;
  readonly atMs: number;
}

/**
 * Keeps the heaps of all voters from filling up. Every server reports on its own heap, and the leader obeys the
 * tightest report. The remedies come in this order:
 *
 * 1. The history may use only the memory that the state leaves over, and is compacted beyond that.
 * 2. While a heap is full, writes that add data are refused. Overwrites add data while a view pins the old values. On a
 *    server without a data directory, the log and the last snapshot do so too, and it takes its next snapshot early.
 * 3. A server ends its own backups if they keep its heap full.
 */
export class MemoryLimit {
  readonly account: MemoryAccount;
  readonly guard: HeapGuard;
  /** The number of writes that a full heap has refused, and the reason for the latest. */
  refusals = { count: 0, reason: '' };
  endedBackups = 0;
  /** Whether this process has ever discarded history for lack of memory. */
  hasCompacted = false;
  private readonly stateLimit: StateLimit;
  private readonly reports = new Map<number, ServerReport>();
  /** The function that ends each backup, oldest first, and the history of the state that the backup reads. */
  private readonly backups = new Map<() => void, object>();
  /** The last time at which no backup kept the heap full. */
  private unburdenedAtMs = 0;
  /** The largest size of state and history since the last early snapshot. */
  private peakBytes = 0;
  /** The result of {@link awaitsRelease} at the last check. */
  private wasAwaitingRelease = false;
  /** The state's `changedBytes` at the last check. */
  private checkedAtBytes = 0;
  private localReport: MemoryReport = {
    dataBytesMax: Number.MAX_SAFE_INTEGER,
    measuredBytesMax: Number.MAX_SAFE_INTEGER,
  };

  constructor(private readonly parts: MemoryLimitParts) {
    this.account = new MemoryAccount(parts);
    this.guard = new HeapGuard(parts.heap, this.account, parts.nowMs, parts.dropCaches);
    this.stateLimit = new StateLimit(parts.state, () => this.account.stateBytesMax, BYTES_PER_CHAR_MAX);
  }

  /** This server's report as of the last {@link check}. */
  get report(): MemoryReport {
    return this.localReport;
  }

  get sample(): MemorySample {
    return { ...this.account.sample, heapBytes: this.guard.measuredBytes, isFull: this.guard.isFull };
  }

  /**
   * The size above which the history is compacted. All servers hold the same data, so this server's correction applies to
   * their estimates too. A follower could not correct its own estimate for entries that it has yet to apply.
   */
  get historyBytesMax(): number {
    return this.computeHistoryLimit(this.account.extraDataBytes);
  }

  private computeHistoryLimit(extraBytes: number): number {
    let bytesMax = correctedLimit(this.localReport, extraBytes);
    for (const report of this.reports.values())
      bytesMax = Math.min(bytesMax, correctedLimit(report, extraBytes));
    return Math.max(0, bytesMax - this.parts.state.bytes);
  }

  /** Whether the heap of this server, or of a voter that reports to it, is full. */
  get isFull(): boolean {
    return this.findFull() !== undefined;
  }

  /** @param report undefined if the peer has sent no valid one */
  heard(server: number, report: MemoryReport | undefined): void {
    if (report === undefined || !this.parts.isVoter(server)) this.reports.delete(server);
    else this.reports.set(server, { ...report, server, atMs: this.parts.nowMs() });
  }

  /** Forgets the reports of the peers that no longer answer. Call periodically. */
  expireReports(): void {
    for (const { server, atMs } of this.reports.values())
      if (this.parts.nowMs() - atMs > REPORT_COUNTS_MS) this.reports.delete(server);
  }

  /** Registers a backup that begins now, with the function that ends it early. Returns a function to call at its end. */
  watchBackup(end: () => void): () => void {
    if (this.backups.size === 0) this.unburdenedAtMs = this.parts.nowMs();
    this.backups.set(end, this.parts.state.keys.history);
    return () => void this.backups.delete(end);
  }

  /** Call after entries were applied. A few small ones cannot fill a heap, and wait for the periodic check. */
  noteApplied(): void {
    if (this.guard.isFull || this.parts.state.changedBytes - this.checkedAtBytes >= UNCHECKED_BYTES_MAX)
      this.check();
  }

  /** Updates this server's report. Call periodically, and after full collections. */
  check(): void {
    const { account, guard } = this;
    const { state, heap } = this.parts;
    this.checkedAtBytes = state.changedBytes;
    state.limitDecoded(this.decodedCharsMax);
    // While a snapshot is loaded, the heap holds a second state for a short time, and the account lacks it.
    if (this.parts.node().isLoadingSnapshot) return;
    if (this.wasAwaitingRelease && !this.awaitsRelease()) guard.isOutdated = true;
    guard.check();
    this.wasAwaitingRelease = this.awaitsRelease();
    const dataBytes = state.bytes + state.historyBytes;
    this.peakBytes = Math.max(this.peakBytes, dataBytes);
    // A heap that replies have filled stops the history from growing, but discards none of it.
    const keptBytes = Math.min(
      this.localReport.measuredBytesMax,
      dataBytes + Math.floor(GROWTH_SHARE * heap.bytesMax),
    );
    const measuredBytesMax = Math.max(
      guard.includesReplies ? keptBytes : 0,
      Math.floor(Math.min(dataBytes + guard.headroomBytes, Number.MAX_SAFE_INTEGER)),
    );
    const dataBytesMax = Math.min(Math.floor(account.dataBytesMax), measuredBytesMax);
    // Clients do not retry the refusal for data, so that refusal needs a measurement without pinned values.
    const full = this.wasAwaitingRelease || guard.isOutdated ? 'pinned' : 'data';
    this.localReport = guard.isFull
      ? { dataBytesMax, measuredBytesMax, full }
      : { dataBytesMax, measuredBytesMax };
    if (this.backups.size > 0) this.limitBackups(guard.isFull && this.isPinning);
  }

  get heapBytesMax(): number {
    return this.parts.heap.bytesMax;
  }

  /** What the heap holds apart from the calls in progress, by the account or by the last measurement. */
  get lastingBytes(): number {
    const { account, guard } = this;
    return (
      Math.max(account.bytes * (1 + account.paddingShare), guard.measuredBytes) - account.transientBytes()
    );
  }

  /**
   * The heap that one of the uses in {@link HEAP} may take now: what can be added until the account, without the calls in
   * progress, reaches the share `upTo`, or the measured heap becomes short.
   * @param takenBytes what others take of that room
   * @param passingBytes the part of the account that does not count, because it will be freed
   */
  computeRoom(
    use: { readonly upTo: number; readonly min: number },
    takenBytes = 0,
    passingBytes = 0,
  ): number {
    const { account, guard, heapBytesMax } = this;
    const heldBytes = account.bytes - account.transientBytes() - account.excessBytes - passingBytes;
    const freeBytes = use.upTo * heapBytesMax - heldBytes * (1 + account.paddingShare);
    return Math.max(use.min * heapBytesMax, Math.min(freeBytes, guard.headroomBytes) - takenBytes);
  }

  /**
   * The heap that all requests together may take now.
   * @param requestBytes what they have reserved so far
   */
  computeRequestRoom(requestBytes: number): number {
    // Entries stay in the log when their clients have given up, and may take two bytes for each character.
    const { uncommittedBytes } = this.parts.node();
    const min = 2 * uncommittedBytes > HEAP.work.min * this.heapBytesMax ? 0 : HEAP.work.min;
    const answerBytes = this.account.transientBytes() - requestBytes;
    return this.computeRoom({ upTo: HEAP.work.upTo, min }, answerBytes + uncommittedBytes);
  }

  /** The heap that a request can get once the other calls have ended. */
  get requestBytesMax(): number {
    return this.computeRoom(HEAP.work, 0, this.account.pinnedBytes + this.parts.node().uncommittedBytes);
  }

  /** Starts a snapshot if the heap needs the memory that it would free. Call periodically, outside the node's steps. */
  limitLog(): void {
    if (this.needsSnapshot() && this.parts.node().takeSnapshot()) this.peakBytes = 0;
  }

  /** Compacts the history if it has outgrown the memory of a voter. Call periodically, on the leader. */
  limitHistory(): void {
    const { historyBytes } = this.parts.state;
    if (historyBytes <= this.historyBytesMax) return;
    const isOnlyEstimated = historyBytes <= this.computeHistoryLimit(Infinity);
    if (isOnlyEstimated) this.guard.verifyShortage(() => this.historyBytesMax - historyBytes);
    const excessBytes = excessOfHistory(historyBytes, this.historyBytesMax);
    if (excessBytes === 0) return;
    this.hasCompacted = true;
    void this.parts.compact(excessBytes);
  }

  /**
   * As {@link StateLimit.reserve}.
   * @throws ServiceError `overloaded` when the state is at its limit, or a voter's heap has no room for the command
   */
  reserve(command: string, inFlightBytes: number): number {
    const held = this.stateLimit.reserve(command, inFlightBytes);
    this.limitHistory();
    const reason = this.findRefusal(command);
    if (reason === undefined) return held;
    this.refusals = { count: this.refusals.count + 1, reason };
    throw storeFull('memory', reason);
  }

  private get isPinning(): boolean {
    return this.account.pinnedBytes >= PINNED_SHARE * this.heapBytesMax;
  }

  /** Whether the heap is full, and the end of a snapshot or backup will free a part of it. */
  private awaitsRelease(): boolean {
    const isFreeingLog = !this.parts.isDurable && this.parts.node().isTakingSnapshot;
    return this.guard.isFull && (this.isPinning || isFreeingLog || this.needsSnapshot());
  }

  /** Without a data directory, only a snapshot frees the log, and the removed values that the last snapshot holds. */
  private needsSnapshot(): boolean {
    const { state, heap, isDurable } = this.parts;
    if (isDurable) return false;
    const removedBytes = Math.max(0, this.peakBytes - state.bytes - state.historyBytes);
    const freedShare = (this.parts.node().bytesSinceSnapshot + removedBytes) / heap.bytesMax;
    if (this.guard.isFull) return freedShare >= PINNED_SHARE;
    const usedShare = this.guard.measuredBytes / heap.bytesMax;
    return usedShare >= EARLY_SNAPSHOT.usedShare && freedShare >= EARLY_SNAPSHOT.freedShare;
  }

  /** The cache of decoded commands also keeps the refused ones, so it gets only memory that nothing else needs. */
  private get decodedCharsMax(): number {
    const takenBytes = this.guard.isFull ? Infinity : 0;
    return this.computeRoom(HEAP.decodedCommands, takenBytes) / DECODED_BYTES_PER_CHAR;
  }

  /** Followers and clients recognize these texts: see `classifyRefusal`. */
  private findRefusal(command: string): string | undefined {
    const { state } = this.parts;
    const found = this.findFull();
    if (found === undefined) return undefined;
    const growth = state.growthBy(command);
    const what = `the heap of server ${found.server} is nearly full, and the state takes ${state.bytes} bytes`;
    if (found.full === 'pinned')
      return freesSpace(command, growth)
        ? undefined
        : `${what}; there is no room until a snapshot or backup has ended; try again`;
    return growth > 0 ? `${what}; delete keys or files, or give that server a larger heap` : undefined;
  }

  /** Prefers a report of pinned values, which refuses more writes. */
  private findFull(): Pick<ServerReport, 'server' | 'full'> | undefined {
    let found: Pick<ServerReport, 'server' | 'full'> | undefined = this.localReport.full && {
      server: this.parts.server,
      full: this.localReport.full,
    };
    for (const report of this.reports.values())
      if (report.full !== undefined && found?.full !== 'pinned') found = report;
    return found;
  }

  /** A backup that began before a snapshot was installed pins a whole state, which the account no longer sees. */
  private limitBackups(isPinning: boolean): void {
    const { state, nowMs } = this.parts;
    const [[end, history] = []] = this.backups;
    const isBurden = isPinning || (this.guard.isFull && history !== state.keys.history);
    if (isBurden && !this.guard.isCritical && nowMs() - this.unburdenedAtMs < BACKUP_GRACE_MS) return;
    this.unburdenedAtMs = nowMs();
    if (!isBurden) return;
    this.endedBackups += 1;
    end?.();
  }
}

function correctedLimit({ dataBytesMax, measuredBytesMax }: MemoryReport, extraBytes: number): number {
  return Math.min(dataBytesMax + extraBytes, measuredBytesMax);
}
