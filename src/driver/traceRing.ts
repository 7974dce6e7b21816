import { type TraceRecord, traceText } from '../raft/output.js';
import type { LifecycleState } from './lifecycle.js';
import type { NodeListener } from './listener.js';

/** An action of a server and its reason, as shown to users. */
export interface TracedEvent {
  /** When, in milliseconds since 1970. */
  readonly atMs: number;
  /** The kind of a `TraceRecord`, or `lifecycle`. */
  readonly kind: TraceRecord['kind'] | 'lifecycle';
  readonly text: string;
}

interface TimedRecord {
  readonly atMs: number;
  readonly what: TraceRecord | LifecycleState;
}

/**
 * A ring buffer of a server's latest trace events. It listens to the node and adds a timestamp to each record that
 * `RaftCore` emits.
 */
export class TraceRing implements NodeListener {
  private readonly kept: TimedRecord[] = [];
  /** The position of the oldest once the ring is full. */
  private oldest = 0;

  /**
   * @param size the number of events that are kept
   * @param nowMs the time, in milliseconds since 1970
   */
  constructor(
    private readonly size: number,
    private readonly tickMs: number,
    private readonly nowMs: () => number,
  ) {}

  readonly traced = (records: readonly TraceRecord[]): void => {
    for (const record of records) this.add(record);
  };

  readonly lifecycleChanged = (state: LifecycleState): void => this.add(state);

  /** All retained events, oldest first. They are formatted only here, because few records are ever read. */
  list(): TracedEvent[] {
    const ordered = [...this.kept.slice(this.oldest), ...this.kept.slice(0, this.oldest)];
    return ordered.map(({ atMs, what }) =>
      typeof what === 'string'
        ? { atMs, kind: 'lifecycle', text: what }
        : { atMs, kind: what.kind, text: traceText(what, this.tickMs) },
    );
  }

  private add(what: TimedRecord['what']): void {
    const kept = { atMs: this.nowMs(), what };
    if (this.kept.length < this.size) {
      this.kept.push(kept);
      return;
    }
    this.kept[this.oldest] = kept;
    this.oldest = (this.oldest + 1) % this.size;
  }
}
