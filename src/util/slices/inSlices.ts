import { errorOf } from '../errors.js';
import { sliceQueue } from './sliceQueue.js';
import type { Sliced } from './sliced.js';

/**
 * Runs a job interleaved with heartbeats and other calls. A job of a single slice returns or throws synchronously, so
 * small requests do not pay for a promise. The first slice should be short. Nothing here limits the number of jobs, so
 * a job that works on a client's request runs through the `Ticket` of that call.
 */
export function inSlices<Result>(work: Sliced<Result>): Result | Promise<Result> {
  const first = work.next();
  if (first.done === true) return first.value;
  return new Promise<Result>((resolve, reject) => {
    sliceQueue.begin(() => {
      try {
        const slice = work.next();
        if (slice.done !== true) return true;
        resolve(slice.value);
      } catch (error) {
        reject(errorOf(error));
      }
      return false;
    });
  });
}

/** Continues with a result of {@link inSlices}, synchronously if it is already available. */
export function whenReady<Result, Next>(
  result: Result | Promise<Result>,
  next: (result: Result) => Next | Promise<Next>,
): Next | Promise<Next> {
  return result instanceof Promise ? result.then(next) : next(result);
}
