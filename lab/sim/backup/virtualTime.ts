// The clocks and sleeps of this process, under the control of a simulation. Files remain real.
import { syncBuiltinESMExports } from 'node:module';
import timers, { setImmediate as nextTurn } from 'node:timers/promises';

const START_MS = Date.UTC(2030, 0);
/** Work that waits for no file may take this many turns of the event loop between two calls of the file system. */
const QUIET_TURNS = 4;

export class VirtualTime {
  /** The true time. */
  nowMs = START_MS;
  /** How far the wall clock is ahead of the true time. */
  skewMs = 0;
  private readonly sleepers = new Map<() => void, number>();

  /** Returns the function that puts the real clocks back. */
  install(): () => void {
    const RealDate = Date;
    const { setTimeout } = timers;
    const wallMs = (): number => this.nowMs + this.skewMs;
    globalThis.Date = new Proxy(RealDate, {
      construct: (_target, [time = wallMs()]: number[]) => new RealDate(time),
      get: (target, name): unknown => (name === 'now' ? wallMs : Reflect.get(target, name)),
    });
    performance.now = () => this.nowMs - START_MS;
    timers.setTimeout = this.sleep as typeof setTimeout;
    syncBuiltinESMExports();
    return () => {
      globalThis.Date = RealDate;
      Reflect.deleteProperty(performance, 'now');
      timers.setTimeout = setTimeout;
      syncBuiltinESMExports();
    };
  }

  get hasSleepers(): boolean {
    return this.sleepers.size > 0;
  }

  /** Wakes the sleepers that are due, and waits until all work sleeps again. */
  async advance(ms: number): Promise<void> {
    this.nowMs += ms;
    for (const [wake, atMs] of [...this.sleepers]) if (atMs <= this.nowMs) wake();
    for (let quiet = 0; quiet < QUIET_TURNS;) {
      await nextTurn();
      quiet = process.getActiveResourcesInfo().some((name) => /^FSReq|CloseReq|ConnectWrap/.test(name))
        ? 0
        : quiet + 1;
    }
  }

  private readonly sleep = (
    ms: number,
    _value: undefined,
    options?: { signal?: AbortSignal },
  ): Promise<void> =>
    new Promise((resolve) => {
      const wake = (): void => {
        this.sleepers.delete(wake);
        options?.signal?.removeEventListener('abort', wake);
        resolve();
      };
      this.sleepers.set(wake, this.nowMs + ms);
      options?.signal?.addEventListener('abort', wake);
      if (options?.signal?.aborted === true) wake();
    });
}
