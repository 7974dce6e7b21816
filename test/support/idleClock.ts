/**
 * A simulated clock for tests whose clients and servers share the event loop. It advances in small steps, and only while
 * the loop has nothing to do, so no timeout can overtake a message, however slow the machine is. `Date`,
 * `setInterval` and `AbortSignal.timeout` stay on real time.
 *
 * Mocha loads this file first, because the client library keeps the timers that it finds when it is loaded.
 */
import { syncBuiltinESMExports } from 'node:module';
import timers, { type TimerOptions } from 'node:timers';
import { promisify } from 'node:util';

const STEP_MS_MAX = 4;

const { setTimeout: realTimeout, setInterval: realInterval } = timers;
const realSleep = timers.promises.setTimeout;
let nowMs: number | undefined;

function isBefore(dueMs: number): boolean {
  // A timer that outlives its test goes on in real time.
  return performance.now() < dueMs;
}

function setTimeout(fire: (...args: unknown[]) => void, ms = 0, ...args: unknown[]): NodeJS.Timeout {
  // Node.js fires a timer at once if its delay overflows.
  if (nowMs === undefined || !(ms < 2 ** 31)) return realTimeout(fire, ms, ...args);
  let dueMs = nowMs + ms;
  const poll = (): void => {
    if (isBefore(dueMs)) rearm();
    else fire(...args);
  };
  const timer = realTimeout(poll, 1);
  const rearm = timer.refresh.bind(timer);
  timer.refresh = () => {
    dueMs = (nowMs ?? 0) + ms;
    return rearm();
  };
  return timer;
}

async function sleep<T>(ms = 0, value?: T, options?: TimerOptions): Promise<T | undefined> {
  if (nowMs === undefined) return realSleep(ms, value, options);
  const dueMs = nowMs + ms;
  do await realSleep(1, undefined, options);
  while (isBefore(dueMs));
  return value;
}

Object.assign(setTimeout, { [promisify.custom]: sleep });
Object.assign(timers, { setTimeout });
Object.assign(timers.promises, { setTimeout: sleep });
syncBuiltinESMExports();

/** Makes the tests of the enclosing suite run on the simulated clock. */
export function useIdleClock(): void {
  let ticker: NodeJS.Timeout;
  beforeEach(() => {
    nowMs = performance.now();
    let idleMs = performance.nodeTiming.idleTime;
    ticker = realInterval(() => {
      const { idleTime } = performance.nodeTiming;
      if (nowMs !== undefined) nowMs += Math.min(idleTime - idleMs, STEP_MS_MAX);
      idleMs = idleTime;
    }, 1).unref();
    performance.now = () => nowMs ?? 0;
    Object.assign(globalThis, { setTimeout });
  });
  afterEach(() => {
    clearInterval(ticker);
    nowMs = undefined;
    Reflect.deleteProperty(performance, 'now');
    Object.assign(globalThis, { setTimeout: realTimeout });
  });
}
