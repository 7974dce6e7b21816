import { expect } from 'chai';
import { setTimeout as sleep } from 'node:timers/promises';
import { Limiter } from '../../src/sync/remote/blockTransport.js';

describe('a limited rate', () => {
  const never = new AbortController().signal;
  let nowMs: number;
  let waits: number[];
  let limiter: Limiter;

  beforeEach(() => {
    nowMs = 0;
    waits = [];
    const wait = (ms: number): Promise<void> => {
      waits.push(ms);
      return Promise.resolve();
    };
    limiter = new Limiter(1_000, () => nowMs, wait);
  });

  it('lets each amount through when those before it and itself have had their time', async () => {
    await Promise.all([limiter.pass(500, never), limiter.pass(1_500, never)]);
    expect(waits).to.deep.equal([500, 2_000]);
    nowMs = 1_500;
    await limiter.pass(100, never);
    expect(waits.at(-1)).to.equal(600);
  });

  it('gives nothing away for a time in which nothing was sent', async () => {
    nowMs = 60_000;
    await limiter.pass(1_000, never);
    expect(waits).to.deep.equal([1_000]);
  });

  it('ends the waiting with the signal', async () => {
    const ended = new AbortController();
    const slow = new Limiter(
      1,
      () => 0,
      (ms, signal) => sleep(ms, undefined, { signal }),
    );
    const waiting = slow.pass(1_000_000, ended.signal).catch((error: unknown) => error);
    ended.abort();
    expect(await waiting).to.have.property('name', 'AbortError');
  });
});
