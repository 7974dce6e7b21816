import type { Clock } from '../../driver/clock.js';
import { historyOf } from '../stateMachine/history.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

/** This much of the newest changes always stays in memory after a compaction. */
const RETAINED_BYTES = 16 * 1024 * 1024;
/** A revision of this size may be compacted and released before its readers have finished. */
const LARGE_BYTES = RETAINED_BYTES / 4;
/** How long a large revision stays after it was written or last read. */
const LINGER_MS = 60_000;

/**
 * Decides how much of the compacted changes of keys stays in memory, for the answers and deliveries that are under way.
 *
 * A deletion can be larger than the history's budget, and the next write then compacts it. While such a revision is
 * being read, the history may also use the memory that the state has left. Together they stay within their two limits,
 * and within the memory that there is.
 */
export class RetainedChanges {
  private stateBytes = 0;
  private lingersUntilMs: number | undefined;

  constructor(
    private readonly state: ServiceState,
    private readonly clock: Pick<Clock, 'now'>,
    private readonly stateBytesMax: () => number,
    private readonly historyBytesMax: () => number = () => Infinity,
  ) {}

  /** Call whenever the events of a revision of this size are needed. */
  noteRead(bytes: number): void {
    if (bytes >= LARGE_BYTES) this.lingersUntilMs = this.clock.now() + LINGER_MS;
  }

  /** Call after each entry, after a snapshot was installed, and periodically. */
  update(): void {
    const { bytes, keys } = this.state;
    this.noteRead(this.stateBytes - bytes);
    this.stateBytes = bytes;
    if (this.lingersUntilMs !== undefined && this.clock.now() >= this.lingersUntilMs)
      this.lingersUntilMs = undefined;
    historyOf(keys).retainedBytesMin =
      this.lingersUntilMs === undefined
        ? RETAINED_BYTES
        : Math.min(
            Math.max(RETAINED_BYTES, keys.history.retention.bytesMax) +
              Math.max(0, this.stateBytesMax() - bytes),
            Math.max(RETAINED_BYTES, this.historyBytesMax()),
          );
  }
}

/** Call periodically. Frees a slice of the compacted changes that are no longer retained, even if no entry arrives. */
export function freeCompactedChanges({ files, keys }: ServiceState): void {
  historyOf(files).free();
  historyOf(keys).free();
}
