import TinyQueue from 'tinyqueue';
import type { Clock } from '../../src/driver/clock.js';

/** Something that will happen. */
interface Event {
  readonly atMs: number;
  readonly order: number;
  run: (() => void) | undefined;
}

/**
 * Virtual time, which advances from event to event. Simultaneous events run in the order in which they were scheduled,
 * so the simulation is deterministic.
 */
export class VirtualTime {
  private readonly events = new TinyQueue<Event>([], (a, b) => a.atMs - b.atMs || a.order - b.order);
  private current = 0;
  private scheduled = 0;

  /** Milliseconds since the run began. */
  get nowMs(): number {
    return this.current;
  }

  /** Calls `run` after `delayMs`; the returned function cancels it. */
  after(delayMs: number, run: () => void): () => void {
    const event: Event = { atMs: this.current + Math.max(0, delayMs), order: this.scheduled, run };
    this.scheduled += 1;
    this.events.push(event);
    return () => (event.run = undefined);
  }

  /** Lets the next event happen, if it is due by `untilMs`; false when there is none, and then it is `untilMs`. */
  step(untilMs: number): boolean {
    for (;;) {
      const next = this.events.peek();
      if (next === undefined || next.atMs > untilMs) {
        this.current = Math.max(this.current, untilMs);
        return false;
      }
      this.events.pop();
      if (next.run === undefined) continue;
      this.current = next.atMs;
      next.run();
      return true;
    }
  }
}

/**
 * The timers and events of one simulated process. While the process is paused its events wait, and once it is killed
 * they are dropped. Its clock may run slightly fast or slow.
 */
export class SimHost {
  private backlog: (() => void)[] = [];
  private paused = false;
  private killed = false;
  private readonly killListeners = new Set<() => void>();

  /** @param rate its milliseconds per millisecond of true time */
  constructor(
    private readonly time: VirtualTime,
    private readonly rate: number,
  ) {}

  get isPaused(): boolean {
    return this.paused;
  }

  get isAlive(): boolean {
    return !this.killed;
  }

  /** The clock that the process sees. */
  readonly clock: Clock = {
    now: () => this.time.nowMs * this.rate,
    schedule: (delayMs, callback) => this.after(delayMs / this.rate, callback),
  };

  /** Does something in this process after `delayMs` of true time. */
  after(delayMs: number, run: () => void): () => void {
    let off = false;
    const guarded = (): void => {
      if (!off) run();
    };
    const cancel = this.time.after(delayMs, () => this.perform(guarded));
    return () => {
      off = true;
      cancel();
    };
  }

  /** Does something in this process now, or when it is no longer paused. */
  perform(run: () => void): void {
    if (this.killed) return;
    if (this.paused) this.backlog.push(run);
    else run();
  }

  pause(): void {
    this.paused = true;
  }

  /** Runs the events that have waited, one after another. */
  resume(): void {
    this.paused = false;
    const backlog = this.backlog;
    this.backlog = [];
    for (const run of backlog) this.time.after(0, () => this.perform(run));
  }

  kill(): void {
    this.killed = true;
    this.backlog = [];
    for (const listener of this.killListeners) listener();
    this.killListeners.clear();
  }

  /** Calls back when the process is killed; the returned function cancels it. */
  onKill(listener: () => void): () => void {
    this.killListeners.add(listener);
    return () => this.killListeners.delete(listener);
  }
}
