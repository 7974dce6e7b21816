import { sliceQueue } from './sliceQueue.js';
import { checkingEachSlice, completed, type Sliced } from './sliced.js';

/**
 * The maximum number of jobs in progress, each of which holds megabytes. Beyond it a new job runs to completion
 * synchronously, which keeps the server from reading further requests in the meantime.
 */
const IN_FLIGHT_MAX = 16;

/** The maximum number of jobs of {@link inSlicesInTurn} in progress. */
const IN_TURN_MAX = 8;

let inFlight = 0;
let inTurn = 0;
/** Each function starts a job of {@link inSlicesInTurn}. Oldest first. */
const waiting = new Set<() => void>();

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

/**
 * Like {@link inSlices}, but a job beyond the limit waits for its turn, so that a burst of calls cannot block heartbeats.
 * The input of a client's waiting job counts as its call's memory. If the caller hangs up, the job therefore waits no
 * longer, and continues as in {@link inSlices}. Requests of peers are always admitted, whatever memory their jobs hold.
 * @param check called before each slice of the job's turn; ends the job by throwing
 */
export function inSlicesInTurn<Result>(
  work: Sliced<Result>,
  caller: { onHangUp(listener: () => void): void },
  check: () => void = () => undefined,
): Result | Promise<Result> {
  const first = work.next();
  if (first.done === true) return first.value;
  return new Promise<Result>((resolve) => {
    const start = (): void => resolve(continued(checkingEachSlice(work, check)).finally(endTurn));
    waiting.add(start);
    startWaiting();
    caller.onHangUp(() => {
      if (waiting.delete(start)) resolve(Promise.resolve(work).then(inSlices));
    });
  });
}

function endTurn(): void {
  inTurn -= 1;
  startWaiting();
}

function startWaiting(): void {
  for (const start of waiting) {
    if (inTurn === IN_TURN_MAX) return;
    waiting.delete(start);
    inTurn += 1;
    start();
  }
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
