import { sliceQueue } from './sliceQueue.js';
import { completed, type Sliced } from './sliced.js';

/**
 * The maximum number of jobs in progress, each of which holds megabytes. Beyond it a new job runs to completion
 * synchronously, which keeps the server from reading further requests in the meantime.
 */
const IN_FLIGHT_MAX = 16;

let inFlight = 0;

/**
 * Runs a job interleaved with heartbeats and other calls. A job of a single slice returns or throws synchronously, so
 * small requests do not pay for a promise.
 */
export function inSlices<Result>(work: Sliced<Result>): Result | Promise<Result> {
  const first = work.next();
  if (first.done === true) return first.value;
  if (inFlight >= IN_FLIGHT_MAX) return completed(work);
  inFlight += 1;
  return continued(work, () => (inFlight -= 1));
}

/**
 * Like {@link inSlices}, however many jobs are in progress. For jobs whose memory is limited in another way, and that
 * many clients can start in the same moment. The first slice should be short.
 */
export function alwaysInSlices<Result>(work: Sliced<Result>): Result | Promise<Result> {
  const first = work.next();
  return first.done === true ? first.value : continued(work);
}

function continued<Result>(work: Sliced<Result>, onEnd?: () => void): Promise<Result> {
  return new Promise<Result>((resolve, reject) => {
    sliceQueue.begin(() => {
      try {
        const slice = work.next();
        if (slice.done !== true) return true;
        resolve(slice.value);
      } catch (error) {
        reject(error instanceof Error ? error : new Error(String(error)));
      }
      onEnd?.();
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
