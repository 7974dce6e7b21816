import { execFileSync } from 'node:child_process';
import { expect } from 'chai';
import { bytesOfRecord, bytesOfValue, CHANGE_BYTES } from '../../../src/protocol/sizes.js';
import { estimatePadding, paddingOfChange } from '../../../src/server/stateMachine/footprint.js';

/** Both sides of the lengths from which a page holds one string fewer, and from which a string has a page of its own. */
const LENGTHS = [64_000, 65_000, 85_000, 86_000, 100_000, 128_000, 129_000, 130_560, 131_056, 131_072];

/** Prints the size of the pages that strings of a given length take, as a multiple of their size. */
const MEASUREMENT = `
  const pageBytes = () => {
    gc();
    gc();
    return v8.getHeapSpaceStatistics()
      .filter(({ space_name }) => /^(old|large_object)_space/.test(space_name))
      .reduce((sum, { space_size }) => sum + space_size, 0);
  };
  const length = Number(process.argv[1]);
  const before = pageBytes();
  const texts = Array.from({ length: 300 }, () => JSON.parse('"' + 'x'.repeat(length) + '"'));
  console.log((pageBytes() - before) / texts.length / length);`;

const recordBytes = (name: string, length: number): number =>
  bytesOfRecord(name, bytesOfValue('x'.repeat(length)));

describe('the padding of a record', () => {
  for (const length of LENGTHS)
    it(`covers the pages that V8 takes for values of ${length} bytes`, () => {
      const taken = Number(execFileSync(process.execPath, ['--expose-gc', '-e', MEASUREMENT, `${length}`]));
      const estimated = 1 + estimatePadding('key', recordBytes('key', length)) / length;
      expect(taken).to.be.within(0.9, 1.1 * estimated);
    });

  it('is zero for a value with a page of its own, and depends on neither the name nor the history', () => {
    for (const name of ['key', 'n'.repeat(1_000)])
      for (const [length, padding] of [
        [131_056, 125_952],
        [131_057, 0],
      ] as const) {
        const bytes = recordBytes(name, length);
        expect(estimatePadding(name, bytes)).to.equal(padding);
        expect(paddingOfChange({ name, bytes: CHANGE_BYTES + bytes })).to.equal(padding);
      }
  });
});
