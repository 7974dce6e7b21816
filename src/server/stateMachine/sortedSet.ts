/** A longer run is split. Inserting an item shifts half a run on average, and a split shifts the list of runs. */
const RUN_MAX = 512;

/** A sorted set. The cost of an operation hardly depends on the number of items. */
export class SortedSet<Item extends object | string> {
  /** Non-empty sorted runs in ascending order. */
  private readonly runs: Item[][] = [];
  /** The result of the last search: a run, and a position in that run. */
  private place = 0;
  private at = 0;

  /** @param isBefore a strict order; two items are the same if neither is before the other */
  constructor(private readonly isBefore: (a: Item, b: Item) => boolean) {}

  get first(): Item | undefined {
    return this.runs[0]?.[0];
  }

  add(item: Item): void {
    if (this.find(item)) return;
    const { runs, place, at } = this;
    const run = (runs[place] ??= []);
    if (at === run.length) run.push(item);
    else run.splice(at, 0, item);
    if (run.length > RUN_MAX) runs.splice(place + 1, 0, run.splice(RUN_MAX / 2));
  }

  delete(item: Item): void {
    if (!this.find(item)) return;
    const { runs, place, at } = this;
    const run = runs[place] ?? [];
    if (at === 0) run.shift();
    else run.splice(at, 1);
    if (run.length === 0) runs.splice(place, 1);
  }

  /** The items that are not before `first`, in order. The set must not change during the iteration. */
  *from(first: Item): Generator<Item, void, undefined> {
    this.find(first);
    const { runs, place, at } = this;
    yield* runs[place]?.slice(at) ?? [];
    for (let next = place + 1; next < runs.length; next += 1) yield* runs[next] ?? [];
  }

  /** The items that are before `end`, in reverse order. The set must not change during the iteration. */
  *before(end: Item): Generator<Item, void, undefined> {
    this.find(end);
    const { runs, place, at } = this;
    yield* runs[place]?.slice(0, at).reverse() ?? [];
    for (let next = place - 1; next >= 0; next -= 1) yield* runs[next]?.toReversed() ?? [];
  }

  /** The number of items from `first` on that are before `end`. Takes one step for each run, not for each item. */
  count(first: Item, end: Item): number {
    if (!this.isBefore(first, end)) return 0;
    this.find(first);
    const { runs, place, at } = this;
    this.find(end);
    let count = this.at - at;
    for (let next = place; next < this.place; next += 1) count += runs[next]?.length ?? 0;
    return count;
  }

  /**
   * Moves to the position of the item, or to where it would be inserted, and returns whether the set has the item.
   * Items that are deleted in their order, or added at the end, need no search: one entry may bring many thousands.
   */
  private find(item: Item): boolean {
    const { runs, isBefore } = this;
    if (runs[this.place]?.[this.at] === item) return true;
    this.place = this.at = 0;
    if (this.first === item) return true;
    const lastRun = runs[runs.length - 1] ?? [];
    const last = lastRun[lastRun.length - 1];
    if (last === undefined || !isBefore(last, item)) return this.search(item);
    this.place = runs.length - 1;
    this.at = lastRun.length;
    return false;
  }

  private search(item: Item): boolean {
    const { runs, isBefore } = this;
    const isReached = (other: Item | undefined): boolean => other === undefined || !isBefore(other, item);
    this.place = firstOf(runs.length - 1, (index) => isReached(runs[index]?.at(-1)));
    const run = runs[this.place] ?? [];
    this.at = firstOf(run.length, (index) => isReached(run[index]));
    const found = run[this.at];
    return found !== undefined && !isBefore(item, found);
  }
}

/** The first index below `end` from which the condition holds; `end` when there is none. */
export function firstOf(end: number, holds: (index: number) => boolean): number {
  let low = 0;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
