import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { Semaphore } from '../../src/util/semaphore.js';

describe('a semaphore', () => {
  /** The tasks that have begun, with the function that ends each. */
  let begun: Map<string, () => void>;

  beforeEach(() => (begun = new Map()));

  function start(semaphore: Semaphore, ...names: string[]): void {
    for (const name of names) void semaphore.run(() => new Promise<void>((end) => begun.set(name, end)));
  }

  async function end(name: string): Promise<string> {
    begun.get(name)?.();
    await nextTurn();
    return [...begun.keys()].join('');
  }

  it('begins tasks at once up to its capacity, and the others in their order', async () => {
    const semaphore = new Semaphore(2);
    start(semaphore, 'a', 'b', 'c', 'd');
    expect([begun.size, semaphore.used, semaphore.waiting]).to.deep.equal([2, 2, 2]);
    expect(await end('b')).to.equal('abc');
    expect(await end('a')).to.equal('abcd');
    expect([semaphore.counts.waits, semaphore.longestWaitMs]).to.deep.equal([2, 0]);
  });

  it('admits the next task after a failure', async () => {
    const semaphore = new Semaphore(1);
    const failed = semaphore.run(() => Promise.reject(new Error('broken'))).catch(String);
    const next = semaphore.run(() => Promise.resolve('done'));
    expect([await failed, await next, semaphore.used]).to.deep.equal(['Error: broken', 'done', 0]);
  });

  it('follows a capacity that shrinks and grows, and lets no task pass the queue', async () => {
    let capacity = 2;
    const semaphore = new Semaphore(() => capacity);
    start(semaphore, 'a', 'b', 'c');
    capacity = 1;
    expect(await end('a')).to.equal('ab');
    capacity = 2;
    start(semaphore, 'd', 'e');
    expect(await end('b')).to.equal('abcd');
  });
});
