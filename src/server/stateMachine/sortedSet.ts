/** A longer run is split. Inserting an item shifts half a run on average, and a split shifts the list of runs. */
const RUN_MAX = 512;

/** A sorted set. The cost of an operation hardly depends on the number of items. */
export class SortedSet<Item extends object | string> {
  /** Non-empty sorted runs in ascending order. */
  private readonly runs: Item[][] = [];

  /** @param isBefore a strict order; two items are the same if neither is before the other */
  constructor(private readonly isBefore: (a: Item, b: Item) => boolean) {}

  get first(): Item | undefined {
    return this.runs[0]?.[0];
  }

  add(item: Item): void {
    const { place, run, at, isFound } = this.find(item);
    if (isFound) return;
    if (this.runs.length === 0) this.runs.push(run);
    run.splice(at, 0, item);
    if (run.length > RUN_MAX) this.runs.splice(place + 1, 0, run.splice(RUN_MAX / 2));
  }

  delete(item: Item): void {
    const { place, run, at, isFound } = this.find(item);
    if (!isFound) return;
    run.splice(at, 1);
    if (run.length === 0) this.runs.splice(place, 1);
  }

  /** The items that are not before `first`, in order. The set must not change during the iteration. */
  *from(first: Item): Generator<Item, void, undefined> {
    const { place, run, at } = this.find(first);
    yield* run.slice(at);
    for (let next = place + 1; next < this.runs.length; next += 1) yield* this.runs[next] ?? [];
  }

  /** The position of the item, or where it would be inserted. */
  private find(item: Item): { place: number; run: Item[]; at: number; isFound: boolean } {
    const { runs, isBefore } = this;
    const isReached = (other: Item | undefined): boolean => other === undefined || !isBefore(other, item);
    const place = firstOf(runs.length - 1, (index) => isReached(runs[index]?.at(-1)));
    const run = runs[place] ?? [];
    const at = firstOf(run.length, (index) => isReached(run[index]));
    const found = run[at];
    return { place, run, at, isFound: found !== undefined && !isBefore(item, found) };
  }
}

/** The first index below `end` from which the condition holds; `end` when there is none. */
export function firstOf(end: number, holds: (index: number) => boolean): number {
  let [low, high] = [0, end];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
