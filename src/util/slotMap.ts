/** The number of slots. A slot that is reused gets its last number plus this. */
export const SLOTS_MAX = 2 ** 20;
/** A slot's numbers wrap around after billions of uses, because larger numbers are not exact. */
const NUMBERS_END = 2 ** 52;

/**
 * Calls, requests or replies in flight, each under a number that is not reused for years.
 *
 * Thousands are added and removed every second, which makes a `Map` or a `Set` expensive: it keeps rehashing into a new
 * table, and V8 keeps the new table alive for as long as the old one. Once one table has survived a few minor
 * collections, so do all its successors and everything that they held, which made garbage collection half the cost of a
 * read. This class reuses its slots instead.
 */
export class SlotMap<Item> {
  private readonly items: (Item | undefined)[] = [];
  private readonly numbers: number[] = [];
  private readonly free: number[] = [];

  get size(): number {
    return this.items.length - this.free.length;
  }

  /** @returns its number */
  add(item: Item): number {
    const slot = this.free.pop() ?? this.items.length;
    const number = ((this.numbers[slot] ?? slot) + SLOTS_MAX) % NUMBERS_END;
    this.items[slot] = item;
    this.numbers[slot] = number;
    return number;
  }

  get(number: number): Item | undefined {
    const slot = number % SLOTS_MAX;
    return this.numbers[slot] === number ? this.items[slot] : undefined;
  }

  /** Removes and returns the item; undefined when it was already removed. */
  take(number: number): Item | undefined {
    const item = this.get(number);
    if (item === undefined) return undefined;
    const slot = number % SLOTS_MAX;
    this.items[slot] = undefined;
    this.free.push(slot);
    return item;
  }

  /** The items in flight, with their numbers, in no particular order. */
  all(): [number, Item][] {
    const all: [number, Item][] = [];
    this.items.forEach((item, slot) => {
      if (item !== undefined) all.push([this.numbers[slot] ?? 0, item]);
    });
    return all;
  }
}
