import { expect } from 'chai';
import { SliceQueue } from '../../../src/util/slices/sliceQueue.js';

describe('http: long work in slices', () => {
  let nowMs: number;
  let queue: SliceQueue;
  let done: number[];

  beforeEach(() => {
    nowMs = 0;
    queue = new SliceQueue(() => nowMs);
    done = [];
  });

  /** A job of this many slices, each of which takes this long. */
  function work(slices: number, sliceMs: number): () => boolean {
    let left = slices;
    return () => {
      nowMs += sliceMs;
      left -= 1;
      if (left === 0) done.push(slices);
      return left > 0;
    };
  }

  /** How much work each turn of the event loop did, in milliseconds, until this many pieces of it are done. */
  async function turnsUntil(count: number): Promise<number[]> {
    const turns: number[] = [];
    while (done.length < count) {
      const before = nowMs;
      await new Promise((resolve) => setImmediate(resolve));
      turns.push(nowMs - before);
    }
    return turns;
  }

  it('finishes a small job in the event-loop iteration in which it starts', () => {
    queue.begin(work(3, 0.25));
    expect(done).to.deep.equal([3]);
  });

  it('shortens one iteration on request', async () => {
    queue.add(work(22, 0.5));
    queue.shortenTurn();
    expect(await turnsUntil(1)).to.deep.equal([1, 5, 5]);
  });

  it('gives a job one millisecond of the iteration in which it starts', () => {
    queue.begin(work(100, 0.5));
    expect(nowMs).to.equal(1);
  });

  it('gives all jobs that start in one iteration 5 ms of it, and of each later iteration', async () => {
    for (let piece = 0; piece < 10_000; piece += 1) queue.begin(work(2, 0.25));
    expect(nowMs).to.equal(5);
    const turns = await turnsUntil(10_000);
    // Two turns of the queue may fall between two looks.
    expect(Math.max(...turns)).to.be.at.most(10);
    expect(turns.length).to.be.at.least(500);
  });

  it('runs many small jobs in one iteration', async () => {
    for (let piece = 0; piece < 20; piece += 1) queue.add(work(1, 0.125));
    expect((await turnsUntil(20)).length).to.be.at.most(2);
  });

  it('does not block small jobs behind long ones', async () => {
    queue.add(work(1_000, 0.5));
    queue.add(work(2, 0.5));
    await turnsUntil(2);
    expect(done).to.deep.equal([2, 1_000]);
  });
});
