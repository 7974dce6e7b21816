import type { Digest, Fingerprints } from './digest.js';

/** Interns equal values and numbers them from 0, so that a state is a short list of numbers. */
export class Numbering<Item> {
  private readonly items: Item[] = [];
  private readonly byKey = new Map<string, Item>();

  constructor(private readonly renamings: readonly (readonly number[])[]) {}

  get size(): number {
    return this.items.length;
  }

  /** The thing with this digest; `make` is called when it is the first. */
  of(digest: Digest, make: (id: number, fingerprints: Fingerprints) => Item): Item {
    const { key } = digest;
    const known = this.byKey.get(key);
    if (known !== undefined) return known;
    const item = make(this.items.length, digest.fingerprints(this.renamings));
    this.items.push(item);
    this.byKey.set(key, item);
    return item;
  }

  at(id: number): Item {
    const item = this.items[id];
    if (item === undefined) throw new Error(`nothing has the number ${id}`);
    return item;
  }
}
