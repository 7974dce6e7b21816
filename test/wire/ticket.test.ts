import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { processHeap } from '../../src/process/heap.js';
import { createBudgets } from '../../src/server/admission/budgets.js';
import { Budget } from '../../src/util/budget.js';
import type { Sliced } from '../../src/util/slices/sliced.js';
import { FREE_REQUEST_BYTES } from '../../src/wire/ticket.js';
import { occupy, ticketOf } from '../support/tickets.js';
import { until } from '../support/xmlrpcServer.js';

/** Its estimate is 60,000 bytes. */
const REQUEST = Buffer.alloc(10_000, 'x');

function* pausing(goesOn: () => boolean): Sliced<string> {
  while (goesOn()) yield;
  return 'done';
}

describe('the ticket of a call', () => {
  it('admits a request when an earlier one has ended, and counts it while it waits', async () => {
    const budgets = createBudgets({ work: new Budget(100_000, false) });
    const first = ticketOf(budgets);
    const second = ticketOf(budgets);
    expect(first.admit(REQUEST, 'value')).to.equal(undefined);
    const wait = second.admit(REQUEST, 'value');
    expect([budgets.work.waiting, budgets.queued.used]).to.deep.equal([1, REQUEST.length]);
    first.answered();
    await wait;
    expect([budgets.work.used, budgets.queued.used]).to.deep.equal([60_000, 0]);
    second.release();
    expect(budgets.work.used).to.equal(0);
  });

  it('keeps the memory of work that outlives its client, and frees it for a call that goes on', async () => {
    const budgets = createBudgets();
    const abandoned = ticketOf(budgets);
    const waiting = ticketOf(budgets);
    for (const ticket of [abandoned, waiting]) void ticket.admit(REQUEST, 'value');
    const ends = [abandoned, waiting].map((ticket) => ticket.endWorkAfter(nextTurn()));
    abandoned.release();
    expect(budgets.work.used).to.equal(120_000);
    await Promise.all(ends);
    expect([budgets.work.used, waiting.isOpen]).to.deep.equal([0, true]);
  });

  it('does not refer to a request that has been answered', async () => {
    const ticket = ticketOf(createBudgets());
    const request = new WeakRef(Buffer.from(REQUEST));
    await ticket.admit(request.deref() ?? REQUEST, 'value');
    ticket.answered();
    await nextTurn();
    processHeap.collect();
    expect([request.deref(), ticket.isOpen]).to.deep.equal([undefined, false]);
  });

  it('admits small requests, peers and renewals while the clients have no room', () => {
    const budgets = createBudgets({ work: new Budget(0, false) });
    expect(ticketOf(budgets).admit(Buffer.alloc(FREE_REQUEST_BYTES), 'json')).to.equal(undefined);
    for (const lane of ['peer', 'renewal'] as const)
      expect(ticketOf(budgets, { lane }).admit(REQUEST, 'json')).to.equal(undefined);
    occupy(budgets.replies, -1);
    expect(ticketOf(budgets).reply.tryKeep(REQUEST)).to.equal(false);
    expect(ticketOf(budgets, { lane: 'peer' }).reply.tryKeep(REQUEST)).to.equal(true);
  });

  it('holds no piece of a reply that waits, and encodes the reply again in its turn', async () => {
    const budgets = createBudgets();
    const others = occupy(budgets.replies, -1);
    let encoders = 0;
    const pieces = ['a', 'b', 'c'].map((letter) => letter.repeat(50_000));
    const reply = ticketOf(budgets).reply.begin(function* () {
      encoders += 1;
      try {
        yield* pieces;
      } finally {
        encoders -= 1;
      }
    });
    await until(() => budgets.replies.waiting === 1);
    expect(encoders).to.equal(0);
    others.release();
    expect([await reply, budgets.replies.used]).to.deep.equal([pieces, 150_000]);
  });

  it('refuses at once a request that could never fit, and one for which the queue has no room', async () => {
    const work = new Budget(0, false);
    for (const [given, text] of [
      [{ heapBytesMax: () => 59_999 }, 'no room for a request of this size'],
      [{ queued: new Budget(0, false) }, 'other large requests came first'],
    ] as const) {
      const budgets = createBudgets({ work, ...given });
      const wait = ticketOf(budgets).admit(REQUEST, 'value');
      expect([work.waiting, budgets['queued' in given ? 'queued' : 'work'].counts.refusals]).to.deep.equal([
        0, 1,
      ]);
      expect(await wait?.catch(String)).to.include(text);
    }
  });

  it('ends a wait at its timeout, at an obstacle, and when the client leaves', async () => {
    const budgets = createBudgets({ work: new Budget(0, false) });
    const gone = ticketOf(budgets);
    const tickets = [
      ticketOf(budgets, { timeoutMs: 1 }),
      ticketOf(budgets, { findObstacle: () => new Error('crashed') }),
      gone,
    ];
    const ends = tickets.map(async (ticket) => ticket.admit(REQUEST, 'value')?.catch(String));
    gone.release();
    await until(() => budgets.work.waiting === 0);
    expect((await Promise.all(ends)).map((text) => /overloaded|crashed/.exec(text ?? '')?.[0])).to.deep.equal(
      ['overloaded', 'crashed', 'overloaded'],
    );
    expect(budgets.queued.used).to.equal(0);
  });

  it('spreads a burst of requests over the iterations of the event loop', async () => {
    const budgets = createBudgets();
    let begun = 0;
    for (let count = 0; count < 600; count += 1)
      void Promise.resolve(ticketOf(budgets).admit(Buffer.alloc(50_000), 'value')).then(() => (begun += 1));
    for (let before = 0; begun < 600; before = begun) {
      await nextTurn();
      expect(begun - before).to.be.at.most(12);
    }
  });

  it('keeps the memory of a request whose client has left, until its job has ended', async () => {
    const budgets = createBudgets();
    const ticket = ticketOf(budgets);
    let isHeld = true;
    await ticket.admit(REQUEST, 'value');
    const job = ticket.run(pausing(() => isHeld));
    ticket.release();
    await nextTurn();
    expect(budgets.work.used).to.equal(60_000);
    isHeld = false;
    expect(await job).to.equal('done');
    await until(() => budgets.work.used === 0);
  });

  describe('while eight jobs are in progress', () => {
    const budgets = createBudgets();
    let isHeld: boolean;
    let held: Promise<unknown>;

    beforeEach(() => {
      isHeld = true;
      held = Promise.all(Array.from({ length: 8 }, async () => ticketOf(budgets).run(pausing(() => isHeld))));
    });
    afterEach(() => {
      isHeld = false;
      return held;
    });

    it('runs a job of a single slice, and the job of a peer', async () => {
      let slices = 3;
      expect(ticketOf(budgets).run(pausing(() => false))).to.equal('done');
      expect(await ticketOf(budgets, { lane: 'peer' }).run(pausing(() => (slices -= 1) > 0))).to.equal(
        'done',
      );
    });

    it('runs only the first slice of each job of a burst, and later the jobs in order', async () => {
      const slices: number[] = [];
      const ids = Array.from({ length: 100 }, (_, id) => id);
      function* job(id: number): Sliced<number> {
        slices.push(id);
        yield;
        slices.push(id);
        return id;
      }
      const jobs = ids.map(async (id) => ticketOf(budgets).run(job(id)));
      await nextTurn();
      expect(slices.splice(0)).to.deep.equal(ids);
      isHeld = false;
      expect(await Promise.all(jobs)).to.deep.equal(ids);
      // Jobs overlap, so each one may be overtaken by the seven that run beside it.
      expect(slices.filter((id, at) => id > at + 7)).to.deep.equal([]);
    });

    it('drops a waiting job whose client leaves, or whose turn comes too late', async () => {
      let slices = 0;
      const gone = ticketOf(budgets);
      const jobs = [
        gone.run(pausing(() => (slices += 1) < 9)),
        ticketOf(budgets).run(
          pausing(() => (slices += 1) < 9),
          () => expect.fail('too late'),
        ),
      ].map((job) => Promise.resolve(job));
      gone.release();
      isHeld = false;
      expect((await Promise.allSettled(jobs)).map(({ status }) => status)).to.deep.equal([
        'rejected',
        'rejected',
      ]);
      expect(slices).to.equal(2);
    });
  });
});
