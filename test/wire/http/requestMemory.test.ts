import { expect } from 'chai';
import { RequestMemory } from '../../../src/wire/http/requestMemory.js';

describe('the memory of requests', () => {
  const memoryOf = (bytes: number) => Object.assign(new RequestMemory(), { roomBytes: () => bytes });

  it('admits a request once an earlier one has ended, however often that one is released', () => {
    const memory = memoryOf(100_000);
    const request = Buffer.alloc(10_000, 'x');
    const release = memory.reserve(request, 'value');
    expect(memory.reserve(request, 'value')).to.equal(null);
    release?.();
    release?.();
    expect(memory.reserve(request, 'value')).to.be.a('function');
    expect(memory.reserve(request, 'value')).to.equal(null);
  });

  it('always admits a small request', () => {
    expect(memoryOf(0).reserve('x'.repeat(4096), 'json')).to.be.a('function');
  });

  it('counts the objects of JSON, but not braces in its strings or in a plain value', () => {
    const objects = JSON.stringify(Array(3_000).fill({}));
    expect(memoryOf(100_000).reserve(objects, 'json')).to.equal(null);
    expect(memoryOf(100_000).reserve(JSON.stringify([`"${objects}`]), 'json')).to.be.a('function');
    expect(memoryOf(100_000).reserve(objects, 'value')).to.be.a('function');
  });

  it('finds the end of a long string, whatever escapes it ends with', () => {
    for (const end of ['', '"', '\\', '\\"', '\\\\', '"\\', '"{,']) {
      const request = JSON.stringify([`${'{'.repeat(5_000)}${end}`, {}]);
      const bytes = request.length * 6 + 96 + 24 + 112;
      expect(memoryOf(bytes).reserve(request, 'json'), end).to.be.a('function');
      expect(memoryOf(bytes - 1).reserve(request, 'json'), end).to.equal(null);
    }
  });
});
