import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { Answer } from '../../../cluster/rawGrpc.js';
import { Prng } from '../../../kit/prng.js';

const VALUE_BYTES = { min: 2_000, max: 5_000 };
/** With larger transactions, the 5,000 entries that etcd keeps in memory would inflate its figures. */
const KEYS_PER_BATCH = 16;
/** The average size of the values of one batch. */
export const BATCH_BYTES = (KEYS_PER_BATCH * (VALUE_BYTES.min + VALUE_BYTES.max)) / 2;

/** Values are slices of this, which is quicker than making each. Neither system compresses or shares values. */
const pool = randomBytes(8 * 1024 * 1024);

interface Pair {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Batches of keys with random binary values, and the last acknowledged write of each batch. */
export class DataSet {
  readonly batches: number;
  private readonly acknowledged = new Map<number, { readonly write: number; readonly revision: string }>();

  constructor(bytes: number) {
    this.batches = Math.ceil(bytes / BATCH_BYTES);
  }

  /** The writes take the batches in turn. An overwrite changes a value, but not its length. */
  pairs(write: number): Pair[] {
    const batch = write % this.batches;
    const lengths = new Prng(batch);
    const offsets = new Prng(write).fork(1);
    return Array.from({ length: KEYS_PER_BATCH }, (_none, at) => {
      const offset = offsets.between(0, pool.length - VALUE_BYTES.max);
      return {
        key: Buffer.from(`${prefixOf(batch)}/${at.toString(16)}`),
        value: pool.subarray(offset, offset + lengths.between(VALUE_BYTES.min, VALUE_BYTES.max)),
      };
    });
  }

  noteAcknowledged(write: number, revision: string): void {
    const batch = write % this.batches;
    if (Number(revision) > Number(this.acknowledged.get(batch)?.revision ?? 0))
      this.acknowledged.set(batch, { write, revision });
  }

  /** The members of a Range request for one batch. */
  range(batch: number): object {
    return { key: Buffer.from(`${prefixOf(batch)}/`), range_end: Buffer.from(`${prefixOf(batch)}0`) };
  }

  /** @throws Error unless the keys have the acknowledged revision and, if `hasValues`, the acknowledged values */
  check(batch: number, kvs: Answer['kvs'] = [], hasValues = true): void {
    const { write, revision } = this.acknowledged.get(batch) ?? assert.fail(`batch ${batch} was not written`);
    for (const [at, { key, value }] of this.pairs(write).entries()) {
      const found = kvs[at];
      if (found?.key.equals(key) !== true || found.mod_revision !== revision)
        throw new Error(`${key.toString()} lacks the write of revision ${revision}`);
      if (hasValues && found.value?.equals(value) !== true)
        throw new Error(`${key.toString()} has a wrong value`);
    }
  }
}

function prefixOf(batch: number): string {
  return `/registry/objects/${batch}`;
}
