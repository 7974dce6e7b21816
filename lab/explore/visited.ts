import type { ClusterState } from './cluster.js';
import type { Fingerprints } from './digest.js';
import { covers, type Budget } from './model.js';

const WORDS = 3;
export const SLOT_BYTES = WORDS * Int32Array.BYTES_PER_ELEMENT;
const FIRST_SLOTS = 2 ** 14;
const LOAD_MAX = 0.75;

/**
 * The visited states, as 64-bit fingerprints in a hash table with open addressing. The fault budget is not part of a
 * fingerprint. A state counts as visited if it was seen with at least as much of every budget left, because every run
 * from the new state is then also a run from the earlier one.
 */
export class VisitedSet {
  private table: Int32Array;
  private size = 0;
  private readonly isShared: boolean;
  private readonly parts: Fingerprints[] = [];

  /** @param shared a table that several threads fill, of a power of two of slots; without it the table grows */
  constructor(shared?: SharedArrayBuffer) {
    this.isShared = shared !== undefined;
    this.table = shared === undefined ? new Int32Array(WORDS * FIRST_SLOTS) : new Int32Array(shared);
  }

  /** The number of states that fit into a shared table. */
  static capacityOf(shared: SharedArrayBuffer): number {
    return (LOAD_MAX * shared.byteLength) / SLOT_BYTES;
  }

  /** The memory that the table needs beyond its present one before it can take this many more states. */
  bytesToGrow(more: number): number {
    return !this.isShared && WORDS * (this.size + more) > LOAD_MAX * this.table.length
      ? 2 * this.table.byteLength
      : 0;
  }

  /**
   * The fingerprint of a state is the sum of its parts' fingerprints, so that their order does not matter. It is taken
   * under the permutation of server ids that gives the smallest sum, so that the ids do not matter either.
   *
   * @returns whether the state is new
   */
  add({ hosts, packets, history }: ClusterState, budget: Budget): boolean {
    const { parts } = this;
    let count = 0;
    parts[count++] = history.fingerprints;
    for (const host of hosts) if (host !== undefined) parts[count++] = host.fingerprints;
    for (const packet of packets) parts[count++] = packet.fingerprints;
    let least = 0;
    let high = sumAt(parts, count, 0);
    for (let at = 2; at < history.fingerprints.length; at += 2) {
      const sum = sumAt(parts, count, at);
      if (sum >= high) continue;
      high = sum;
      least = at;
    }
    // 0 marks a free slot.
    return this.insert(nonZero(high), nonZero(sumAt(parts, count, least + 1)), budget);
  }

  /**
   * A thread that reads a slot while another one fills it sees another state, or a smaller budget. It then takes its own
   * state for new, which costs time and hides nothing.
   */
  private insert(high: number, low: number, budget: Budget): boolean {
    const { table } = this;
    const mask = table.length / WORDS - 1;
    // The low word is evenly spread; the high one is the least of several.
    for (let slot = low & mask; ; slot = (slot + 1) & mask) {
      const at = WORDS * slot;
      if (table[at] === 0 && this.claim(at, high)) {
        table[at + 1] = low;
        table[at + 2] = budget;
        this.size += 1;
        if (this.bytesToGrow(0) > 0) this.grow();
        return true;
      }
      if (table[at] === high && table[at + 1] === low && covers(table[at + 2] ?? 0, budget)) return false;
    }
  }

  private claim(at: number, high: number): boolean {
    if (this.isShared) return Atomics.compareExchange(this.table, at, 0, high) === 0;
    this.table[at] = high;
    return true;
  }

  private grow(): void {
    const old = this.table;
    this.table = new Int32Array(2 * old.length);
    this.size = 0;
    for (let at = 0; at < old.length; at += WORDS)
      if (old[at] !== 0) this.insert(old[at] ?? 0, old[at + 1] ?? 0, old[at + 2] ?? 0);
  }
}

function sumAt(parts: readonly Fingerprints[], count: number, at: number): number {
  let sum = 0;
  for (let part = 0; part < count; part += 1) sum = (sum + (parts[part]?.[at] ?? 0)) | 0;
  return sum;
}

function nonZero(word: number): number {
  return word === 0 ? 1 : word;
}

/**
 * An upper bound for the chance that two of these states have one fingerprint, so that one of them was skipped. The
 * least of several fingerprints is less evenly spread than one, by at most their number.
 */
export function collisionChance(states: number, renamings: number): number {
  return (renamings * states ** 2) / 2 ** 65;
}
