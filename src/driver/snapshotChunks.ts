// What the taking and the receiving of snapshots share.
import type { SnapshotChunks } from '../raft/types.js';
import type { Sliced } from '../util/slices/sliced.js';

/** The number of slices of a long chunk that are processed per event-loop iteration: a few milliseconds of work. */
export const SLICES_PER_TURN = 4;

export function advance<Result>(work: Sliced<Result>): IteratorResult<undefined, Result> {
  let slice = work.next();
  for (let done = 1; done < SLICES_PER_TURN && slice.done !== true; done += 1) slice = work.next();
  return slice;
}

/**
 * The chunks of a snapshot in memory, which are re-encoded on every access. Those of a local snapshot share values with
 * the state, and so need little extra memory until those values are overwritten.
 */
export class ReencodedChunks implements SnapshotChunks {
  chars = 0;
  private readonly makers: (() => string)[] = [];

  get length(): number {
    return this.makers.length;
  }

  add(chars: number, make: () => string): void {
    this.chars += chars;
    this.makers.push(make);
  }

  at(index: number): string | undefined {
    return this.makers.at(index)?.();
  }

  *[Symbol.iterator](): IterableIterator<string> {
    for (const make of this.makers) yield make();
  }
}
