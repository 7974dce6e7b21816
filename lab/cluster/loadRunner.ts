import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../kit/prng.js';
import { atEnd, LONG_TIMEOUT_MS } from './cluster.js';
import { until, within } from './waiting.js';

/** The limit for one operation of a client, which may consist of several calls that each wait through an outage. */
export const OPERATION_MS = 3 * LONG_TIMEOUT_MS;

interface LoadSettings {
  readonly clients: number;
  /** A client pauses for a random time of up to this long after each operation. Without it, clients never pause. */
  readonly pauseMsMax?: number;
  /** The source of the clients' random generators; a workload that makes no random choices needs none. */
  readonly prng?: Prng;
  /** The number of writes that have been acknowledged so far. */
  readonly acknowledged: () => number;
}

/** One client's next operation. `count` starts at 1. */
export type Operation = (count: number) => Promise<void>;

export interface LongestTimes {
  /** Between two acknowledged writes, of any clients. */
  gapMs: number;
  /** Of one operation. */
  callMs: number;
}

/** Runs the clients of a workload concurrently, until the load is ended or a client fails. */
export class LoadRunner {
  private readonly work: Promise<void>[] = [];
  /** The latest operation of each client. */
  private readonly inFlight = new Map<Operation, Promise<void>>();
  private isEnding = false;
  private failure: Error | undefined;
  private pause: Promise<unknown> | undefined;
  private longest: LongestTimes = { gapMs: 0, callMs: 0 };
  private lastWrite = { count: 0, at: performance.now() };

  constructor(
    private readonly settings: LoadSettings,
    private readonly operationMs = OPERATION_MS,
  ) {
    // A test that fails must stop its clients too, or the process would never exit.
    atEnd(() => (this.isEnding = true));
  }

  /** Starts the clients, each with its own random generator. */
  start(operationOf: (client: number, prng: Prng) => Operation): void {
    const { prng = new Prng(0) } = this.settings;
    for (let client = 0; client < this.settings.clients; client += 1) {
      const own = prng.fork(client);
      this.work.push(this.run(operationOf(client, own), own));
    }
  }

  /** @throws the error of a client that failed */
  check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  /** Waits until this many more writes are acknowledged. @throws the error of a client that failed */
  async progress(writes: number, deadlineMs = this.operationMs): Promise<void> {
    const { acknowledged } = this.settings;
    const goal = acknowledged() + writes;
    await this.until(`${writes} more writes are acknowledged`, () => acknowledged() >= goal, deadlineMs);
  }

  /** Waits until a condition holds. @throws the error of a client that failed */
  async until(
    what: string,
    holds: () => boolean | Promise<boolean>,
    deadlineMs = this.operationMs,
  ): Promise<void> {
    const checked = (): boolean | Promise<boolean> => {
      this.check();
      return holds();
    };
    await until(what, checked, deadlineMs);
  }

  /** Waits for the operations that are in flight now, while the clients go on. */
  async drain(): Promise<void> {
    await within(Promise.all(this.inFlight.values()), this.operationMs, 'the end of the operations');
  }

  /** The clients start no operation until the promise has settled. The pause does not count as a gap. */
  async pauseUntil(resumed: Promise<unknown>): Promise<void> {
    this.pause = resumed.finally(() => (this.lastWrite.at = performance.now()));
    await this.pause;
    this.pause = undefined;
  }

  /** The longest times since the last call. */
  takeLongest(): LongestTimes {
    const { longest } = this;
    this.longest = { gapMs: 0, callMs: 0 };
    return longest;
  }

  /** Stops each client after its operation in flight. @throws the error of a client that failed */
  async end(): Promise<void> {
    this.isEnding = true;
    await within(Promise.all(this.work), this.operationMs + 5_000, 'the end of the clients');
    this.check();
  }

  private async run(operation: Operation, prng: Prng): Promise<void> {
    const { pauseMsMax } = this.settings;
    try {
      for (let count = 1; !this.isEnding && this.failure === undefined; count += 1) {
        if (this.pause !== undefined) await this.pause;
        const startedAt = performance.now();
        this.inFlight.set(operation, operation(count));
        await this.inFlight.get(operation);
        this.noteTimes(startedAt);
        if (pauseMsMax !== undefined) await sleep(prng.between(0, pauseMsMax));
      }
    } catch (error) {
      this.failure ??= error instanceof Error ? error : new Error(String(error));
    }
  }

  private noteTimes(startedAt: number): void {
    const { longest, lastWrite } = this;
    const now = { count: this.settings.acknowledged(), at: performance.now() };
    longest.callMs = Math.max(longest.callMs, now.at - startedAt);
    if (now.count === lastWrite.count) return;
    longest.gapMs = Math.max(longest.gapMs, now.at - lastWrite.at);
    this.lastWrite = now;
  }
}
