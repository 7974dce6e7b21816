// The kinds of data with which the condition `full` fills a store. Each has another ratio of heap, log and estimate.
import { createHash } from 'node:crypto';
import type { FileStep, KeyStep, NameSpace } from '../../../src/protocol/records.js';
import { keyOf } from '../../../src/protocol/blocks.js';

const VALUE_BYTES = 100_000;
const HASHES_PER_LIST = 2_000;

/** The blocks that the hash lists name. They must be stored, since a backup fetches them. */
export const listedBlocks = Array.from({ length: 8 }, (_none, at) => Buffer.from(`ballast ${at}`));
const listedHashes = listedBlocks.map(keyOf);

type Content = Pick<KeyStep, 'value' | 'encoding'> | Pick<FileStep, 'hashlist'>;

export interface DataKind {
  readonly of: NameSpace;
  /** How many names one transaction writes, so that it adds 100 to 200 KB to the state. */
  readonly names: number;
  /** Different stamps give different contents. Stamps of equal length give contents of equal size. */
  content(stamp: string): Content;
}

export const dataKinds = {
  /** One character beyond Latin-1 makes V8 store every character in two bytes. */
  text: { of: 'keys', names: 1, content: (stamp) => ({ value: `${stamp}€`.padEnd(VALUE_BYTES, 'x') }) },
  random: {
    of: 'keys',
    names: 1,
    content: (stamp) => ({
      value: createHash('shake128', { outputLength: VALUE_BYTES }).update(stamp).digest('base64'),
      encoding: 'base64',
    }),
  },
  zeros: { of: 'keys', names: 1, content: (stamp) => ({ value: stamp.padEnd(VALUE_BYTES, '\0') }) },
  'tiny-keys': { of: 'keys', names: 1_000, content: (stamp) => ({ value: stamp }) },
  'hash-lists': {
    of: 'files',
    names: 1,
    content: (stamp) => ({
      hashlist: [
        stamp,
        ...Array.from({ length: HASHES_PER_LIST / listedHashes.length }, () => listedHashes).flat(),
      ],
    }),
  },
} as const satisfies Record<string, DataKind>;
