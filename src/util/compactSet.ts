import { randomInt } from 'node:crypto';

/** Up to this size, a set holds its strings. */
const EXACT_MAX = 16_384;
const BUCKET_BITS = 12;
const GROWTH = 1.25;

/** What a large set takes for each string, outside the heap. */
export const BYTES_PER_MEMBER = 8 * GROWTH;

/** Sorted. */
interface Bucket {
  prints: Float64Array;
  length: number;
}

/**
 * A set of strings that stays small, and outside the heap. A large set keeps only a random fingerprint of 64 bits of each
 * string. So it cannot list its members, and among ten million it mistakes one stranger in 10¹² for a member.
 */
export class CompactSet {
  private exact: Set<string> | undefined = new Set();
  private readonly buckets: (Bucket | undefined)[] = [];
  private count = 0;
  private seeds = [0, 0];
  /** The fingerprint that {@link find} has computed last, without the bits that choose its bucket. */
  private print = 0;

  get size(): number {
    return this.exact?.size ?? this.count;
  }

  /** Undefined if the set has ever been large. */
  list(): string[] | undefined {
    return this.exact && [...this.exact];
  }

  has(text: string): boolean {
    if (this.exact !== undefined) return this.exact.has(text);
    return this.positionIn(this.find(text)) >= 0;
  }

  /** @returns whether the string is new */
  add(text: string): boolean {
    const { exact } = this;
    if (exact !== undefined && exact.size < EXACT_MAX) return exact.size < exact.add(text).size;
    if (exact !== undefined) {
      this.exact = undefined;
      this.seeds = [randomInt(2 ** 32), randomInt(2 ** 32)];
      for (const each of exact) this.add(each);
    }
    const bucket = this.find(text);
    const at = ~this.positionIn(bucket);
    if (at < 0) return false;
    if (bucket.length === bucket.prints.length) {
      const grown = new Float64Array(Math.ceil(GROWTH * bucket.length) + 8);
      grown.set(bucket.prints);
      bucket.prints = grown;
    }
    bucket.prints.copyWithin(at + 1, at, bucket.length)[at] = this.print;
    bucket.length += 1;
    this.count += 1;
    return true;
  }

  delete(text: string): boolean {
    if (this.exact !== undefined) return this.exact.delete(text);
    const bucket = this.find(text);
    const at = this.positionIn(bucket);
    if (at < 0) return false;
    bucket.prints.copyWithin(at, at + 1, bucket.length);
    bucket.length -= 1;
    this.count -= 1;
    return true;
  }

  private find(text: string): Bucket {
    let [high = 0, low = 0] = this.seeds;
    for (let at = 0; at < text.length; at += 1) {
      high = mix(high ^ text.charCodeAt(at));
      low = mix(low + high);
      high ^= low;
    }
    this.print = (high >>> BUCKET_BITS) * 2 ** 32 + (low >>> 0);
    return (this.buckets[high & (2 ** BUCKET_BITS - 1)] ??= { prints: new Float64Array(0), length: 0 });
  }

  /** The position of {@link print}, or the complement of the position at which it belongs. */
  private positionIn({ prints, length }: Bucket): number {
    let from = 0;
    for (let to = length; from < to;) {
      const middle = (from + to) >>> 1;
      const print = prints[middle] ?? 0;
      if (print === this.print) return middle;
      if (print < this.print) from = middle + 1;
      else to = middle;
    }
    return ~from;
  }
}

/** A bijection that spreads each bit of a word over the others. */
function mix(word: number): number {
  const product = Math.imul(word, 0x9e3779b1);
  return product ^ (product >>> 15);
}
