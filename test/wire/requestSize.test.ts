import { expect } from 'chai';
import { estimateHeapBytes } from '../../src/wire/requestSize.js';

describe('the heap that a request takes', () => {
  const estimate = (text: string, format: 'json' | 'value' = 'json') =>
    estimateHeapBytes(Buffer.from(text), format);

  it('counts the objects of JSON, but not braces in its strings or in a plain value', () => {
    const objects = JSON.stringify(Array(3_000).fill({}));
    expect(estimate(objects)).to.be.above(100_000);
    expect(estimate(JSON.stringify([`"${objects}`]))).to.be.below(100_000);
    expect(estimate(objects, 'value')).to.be.below(100_000);
  });

  it('finds the end of a long string, whatever escapes it ends with', () => {
    for (const end of ['', '"', '\\', '\\"', '\\\\', '"\\', '"{,']) {
      const request = JSON.stringify([`${'{'.repeat(5_000)}${end}`, {}]);
      expect(estimate(request), end).to.equal(request.length * 6 + 96 + 24 + 112);
    }
  });
});
