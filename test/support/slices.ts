import type { Sliced } from '../../src/util/slices/sliced.js';

/** The result of some work, and how often it yielded. */
export function counted<Result>(work: Sliced<Result>): { result: Result; pauses: number } {
  for (let pauses = 0; ; pauses += 1) {
    const slice = work.next();
    if (slice.done === true) return { result: slice.value, pauses };
  }
}
