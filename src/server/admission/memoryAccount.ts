import type { MemorySample } from '../../protocol/sample.js';
import type { Heap } from '../../process/heap.js';
import type { Footprint } from '../stateMachine/footprint.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

const MIB = 1024 * 1024;
/** The heap of a server with an empty store. */
const PROGRAM_BYTES = 24 * MIB;
/** The young generation up to Node.js 22. */
const YOUNG_BYTES = 48 * MIB;
const SESSION_BYTES = 200;
/** The applied entries that a durable server keeps on its heap. */
const LOG_TAIL_BYTES = 16 * MIB;

/**
 * How state and history may fill a heap: `copies` of them, and the program, within `share` of it. The rest is for
 * garbage, buffers and pinned values. A server without a data directory also holds its last snapshot, and a log that
 * grows as large.
 */
const DURABLE = { share: 0.75, copies: 1, ownBytes: PROGRAM_BYTES + LOG_TAIL_BYTES };
const IN_MEMORY = { share: 0.8, copies: 3, ownBytes: PROGRAM_BYTES };

/** By default, a durable server leaves a third of its capacity to the history. */
const STATE_SHARE = 2 / 3;
/** Estimates alone never push the history below this share of the heap, because watches need some. */
const HISTORY_SHARE_MIN = 1 / 32;
/** The largest budget that a history gets without an operator: that of the etcd API. */
const DEFAULT_BUDGET_BYTES_MAX = 64 * MIB;

/** What the heap holds besides the state and the histories. */
export interface HeapUsers {
  /** The log entries on the heap. */
  readonly logBytes: () => number;
  /** What the watchers of the etcd API take. */
  readonly watcherBytes: () => number;
  /** What the calls in progress have reserved of the heap. Most of them take less. */
  readonly transientBytes: () => number;
  /** Whether many replies are in progress. Their encoders hold text on the heap that no budget counts. */
  readonly isReplying: () => boolean;
}

interface AccountParts extends HeapUsers {
  readonly state: ServiceState;
  readonly heap: Pick<Heap, 'bytesMax' | 'totalBytesMax'>;
  readonly isDurable: boolean;
  /** The value of `--state-bytes-max`, if it was given. */
  readonly stateBytesMax: number | undefined;
}

/** Estimates what the heap of this server holds, and how much data it can hold. All figures are local. */
export class MemoryAccount {
  readonly transientBytes: () => number;
  readonly isReplying: () => boolean;
  private readonly layout: typeof DURABLE;
  /** The estimate for state and history at the last measurement, and by how much it was too high. */
  private measurement = { dataBytes: 0, excessBytes: 0 };

  constructor(private readonly parts: AccountParts) {
    this.layout = parts.isDurable ? DURABLE : IN_MEMORY;
    this.transientBytes = parts.transientBytes;
    this.isReplying = parts.isReplying;
  }

  /** The sum of the program, the state, the histories, the log, the watchers, the calls in progress and the pinned values. */
  get bytes(): number {
    return PROGRAM_BYTES + this.stateBytes + this.historyBytes + this.bufferBytes + this.pinnedBytes;
  }

  /**
   * By how much the estimate for state and history is known to be too high. V8 stores the member names and short strings
   * that JSON values share only once. The excess shrinks with the data, but only a measurement raises it.
   */
  get excessBytes(): number {
    const { dataBytes, excessBytes } = this.measurement;
    if (excessBytes <= 0) return 0;
    return excessBytes * Math.min(1, (this.stateBytes + this.historyBytes) / dataBytes);
  }

  /** What {@link excessBytes} adds to {@link dataBytesMax}. A snapshot and a log on the heap are text, and share nothing. */
  get extraDataBytes(): number {
    return Math.floor(this.excessBytes / this.layout.copies);
  }

  /** @param heapBytes the heap after a full collection. Garbage and pinned values in it only lessen the correction. */
  correct(heapBytes: number): void {
    const dataBytes = this.stateBytes + this.historyBytes;
    const otherBytes = PROGRAM_BYTES + Math.min(this.parts.logBytes(), LOG_TAIL_BYTES);
    const certainBytes = dataBytes - Math.max(0, heapBytes - otherBytes);
    // A correction that the calls in progress could hide stays in force, or a large read would discard versions.
    const excessBytes = Math.max(
      certainBytes,
      Math.min(this.excessBytes, this.isReplying() ? Infinity : certainBytes + this.transientBytes()),
    );
    this.measurement = { dataBytes, excessBytes };
  }

  /** The old values that running snapshots and backups keep alive. */
  get pinnedBytes(): number {
    return this.sum('pinnedBytes');
  }

  /** The space that V8 may leave unused for each byte of data. */
  get paddingShare(): number {
    return this.sum('paddingBytes') / Math.max(1, this.sum('bytes'));
  }

  /** The size up to which files and keys may grow while this server leads. */
  get stateBytesMax(): number {
    return this.computeLimit(this.parts.heap.bytesMax);
  }

  /** The size up to which state and history together may grow, by their replicated sizes. */
  get dataBytesMax(): number {
    const { state, heap } = this.parts;
    const uncountedBytes = this.stateBytes - state.bytes;
    return Math.max(this.capacityBytes - uncountedBytes, state.bytes + HISTORY_SHARE_MIN * heap.bytesMax);
  }

  /** What the heap could hold beyond a full store and full histories; negative if those do not fit. */
  get spareBytes(): number {
    return this.capacityBytes - this.stateBytesMax - this.budgetBytes;
  }

  /**
   * The smallest heap into which a full store and full histories fit. Unless an operator has raised the limit or a
   * budget, the present state stands for the full store.
   */
  get heapBytesNeeded(): number {
    const { state, stateBytesMax } = this.parts;
    const { share, copies, ownBytes } = this.layout;
    const budgets = [state.files, state.keys].map(({ history }) => history.retention.bytesMax);
    const isRaised = stateBytesMax !== undefined || Math.max(...budgets) > DEFAULT_BUDGET_BYTES_MAX;
    // The default limit grows with the heap, but more slowly than the capacity.
    for (let heapBytes = 0; ;) {
      const dataBytes = (isRaised ? this.computeLimit(heapBytes) : state.bytes) + this.budgetBytes;
      const neededBytes = Math.ceil((ownBytes + copies * dataBytes) / share / MIB) * MIB;
      if (neededBytes <= heapBytes) return heapBytes;
      heapBytes = neededBytes;
    }
  }

  get sample(): Omit<MemorySample, 'heapBytes' | 'isFull'> {
    const { bytes, stateBytes, historyBytes, pinnedBytes, spareBytes, heapBytesNeeded } = this;
    return {
      ...{ bytes, stateBytes, historyBytes, pinnedBytes, spareBytes, heapBytesNeeded },
      bufferBytes: this.bufferBytes,
      heapBytesMax: this.parts.heap.bytesMax,
    };
  }

  private get bufferBytes(): number {
    return this.parts.logBytes() + this.parts.watcherBytes() + this.transientBytes();
  }

  private get capacityBytes(): number {
    return this.computeCapacity(this.parts.heap.bytesMax);
  }

  /** The state and history that a heap of this size can hold. */
  private computeCapacity(heapBytes: number): number {
    const { share, copies, ownBytes } = this.layout;
    return Math.floor((share * heapBytes - ownBytes) / copies);
  }

  /** The limit of the state with a heap of this size. */
  private computeLimit(heapBytes: number): number {
    const { stateBytesMax, heap, isDurable } = this.parts;
    if (stateBytesMax !== undefined) return stateBytesMax;
    const quarterWith = (youngBytes: number): number =>
      Math.max(4 * MIB, Math.floor((heapBytes + youngBytes - 64 * MIB) / 4));
    // A larger young generation holds no data, so it raises the limit only as far as the capacity allows.
    const basic = Math.min(
      quarterWith(heap.totalBytesMax - heap.bytesMax),
      Math.max(quarterWith(YOUNG_BYTES), this.computeCapacity(heapBytes)),
    );
    if (!isDurable) return basic;
    return Math.max(basic, Math.floor(STATE_SHARE * this.computeCapacity(heapBytes)));
  }

  /** An archive counts only as far as it is used, because most clusters never fill one. */
  private get budgetBytes(): number {
    const { files, keys } = this.parts.state;
    return [files, keys].reduce(
      (sum, { history }) => sum + history.retention.bytesMax + (history.archived?.bytes ?? 0),
      0,
    );
  }

  private get stateBytes(): number {
    const { state } = this.parts;
    const uncountedBytes = state.removedBytes + state.keys.sorted.secondFormBytes;
    return state.bytes + uncountedBytes + SESSION_BYTES * state.sessions.size;
  }

  /** Includes the changes that are compacted but retained. */
  private get historyBytes(): number {
    const { files, keys } = this.parts.state;
    return files.history.footprint.bytes + keys.history.footprint.bytes;
  }

  private sum(figure: keyof Footprint): number {
    const { files, keys } = this.parts.state;
    const current = files.footprint[figure] + keys.footprint[figure];
    return current + files.history.footprint[figure] + keys.history.footprint[figure];
  }
}
