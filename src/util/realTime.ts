// The timers and the clock of the client library. Test frameworks such as Jest replace the global ones with fakes that
// stand still, while the network and the servers' timeouts keep running in real time.
import { performance } from 'node:perf_hooks';
import timers from 'node:timers';

export { performance };
export const setTimeout = timers.setTimeout;
export const setImmediate = timers.setImmediate;
export const clearTimeout = timers.clearTimeout;

/** No module offers the real `process.nextTick`. A fake one, which has a `clock`, may be installed before this runs. */
export const nextTick: <Args extends unknown[]>(callback: (...args: Args) => void, ...args: Args) => void =
  // eslint-disable-next-line @typescript-eslint/unbound-method -- it is only inspected
  'clock' in process.nextTick ? timers.setImmediate : process.nextTick.bind(process);
