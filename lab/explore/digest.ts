import type { Place } from './model.js';

/** 64 bits for each renaming of the servers, as pairs of words. The first pair is for the servers as they are. */
export type Fingerprints = Int32Array;

/** Stands in a fact for "no server". */
export const NO_SERVER = -1;

/** All orders of `count` servers, the unchanged one first. */
export function renamingsOf(count: number): number[][] {
  if (count === 0) return [[]];
  const last = count - 1;
  return renamingsOf(last).flatMap((order) =>
    Array.from({ length: count }, (_, back) => order.toSpliced(last - back, 0, last)),
  );
}

/** The two halves of a hash are mixed by different functions, so that they collide independently. */
export function mixHigh(hash: number, value: number): number {
  let bits = Math.imul(hash, 0x9e3779b1) + value + 0x7f4a7c15;
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return bits ^ (bits >>> 16);
}

export function mixLow(hash: number, value: number): number {
  let bits = Math.imul(hash, 0x2c1b3c6d) + value + 0x297a2d39;
  bits = Math.imul(bits ^ (bits >>> 16), 0x21f0aaad);
  bits = Math.imul(bits ^ (bits >>> 15), 0x735a2d97);
  return bits ^ (bits >>> 15);
}

/**
 * The hash of a set of facts under every permutation of the server ids, for symmetry reduction. A fact concerns at most
 * two servers: the one under which it is filed, as in `progress[1]`, and the one that it names, as in `votedFor`. Facts
 * about the same servers are summed, so each value is read once and a permutation only reorders a few sums.
 */
export class Digest {
  private readonly sums: Int32Array;

  constructor(readonly servers: number) {
    this.sums = new Int32Array(2 * (servers + 1) ** 2);
  }

  /** @param high with `low`, the hash of the fact without its servers */
  add(high: number, low: number, owner: Place, named: Place): void {
    const { servers, sums } = this;
    const cell = 2 * (((owner % servers) + 1) * (servers + 1) + (named % servers) + 1);
    const generations = (owner >= servers ? 1 : 0) + (named >= servers ? 2 : 0);
    sums[cell] = (sums[cell] ?? 0) + mixHigh(high, generations);
    sums[cell + 1] = (sums[cell + 1] ?? 0) + mixLow(low, generations);
  }

  /** Equal for equal sets of facts. */
  get key(): string {
    const [high, low] = this.fingerprints([Array.from({ length: this.servers }, (_, server) => server)]);
    return `${high ?? 0} ${low ?? 0}`;
  }

  fingerprints(renamings: readonly (readonly number[])[]): Fingerprints {
    const { servers, sums } = this;
    const fingerprints = new Int32Array(2 * renamings.length);
    renamings.forEach((names, position) => {
      let high = 0;
      let low = 0;
      for (let cell = 0; 2 * cell < sums.length; cell += 1) {
        const sumHigh = sums[2 * cell] ?? 0;
        const sumLow = sums[2 * cell + 1] ?? 0;
        if (sumHigh === 0 && sumLow === 0) continue;
        const owner = names[Math.floor(cell / (servers + 1)) - 1] ?? NO_SERVER;
        const named = names[(cell % (servers + 1)) - 1] ?? NO_SERVER;
        const renamed = (owner + 1) * (servers + 1) + named + 1;
        high = (high + mixHigh(mixHigh(sumHigh, renamed), sumLow)) | 0;
        low = (low + mixLow(mixLow(sumLow, renamed), sumHigh)) | 0;
      }
      // Mixed once more, because the fingerprints of a state's parts are summed in turn.
      fingerprints[2 * position] = mixHigh(high, low);
      fingerprints[2 * position + 1] = mixLow(low, high);
    });
    return fingerprints;
  }
}
