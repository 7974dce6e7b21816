import { mock } from 'node:test';
import { expect } from 'chai';
import { createBudgets } from '../../../src/server/admission/budgets.js';
import { Budget, POLL_MS } from '../../../src/util/budget.js';
import { STUCK_MS_MAX } from '../../../src/wire/ticket.js';
import { ticketOf } from '../../support/tickets.js';

describe('a call that waits while the server works for others', () => {
  let nowMs: number;

  beforeEach(() => {
    nowMs = 0;
    mock.method(performance, 'now', () => nowMs);
    mock.timers.enable({ apis: ['setInterval'] });
  });
  afterEach(() => mock.reset());

  function pass(ms: number): void {
    nowMs += ms;
    mock.timers.tick(POLL_MS);
  }

  /** Takes three times as long as a queue may be stuck. */
  function* slowly<Piece>(piece: Piece): Generator<Piece, void, undefined> {
    for (let step = 0; step < 12; step += 1) {
      yield piece;
      pass(STUCK_MS_MAX / 4);
    }
  }

  const outcomeOf = (wait: Promise<unknown> | undefined): Promise<string> | undefined =>
    wait?.then(() => 'admitted', String);

  for (const name of ['replies', 'answers'] as const)
    it(`gets its share of the ${name} after a reply that is encoded slowly`, async () => {
      const budgets = createBudgets({ [name]: new Budget(1_000_000) });
      const first = ticketOf(budgets);
      const second = ticketOf(budgets);
      const take = ({ reply }: typeof first) =>
        name === 'replies' ? reply.awaitRoom(900_000) : reply.reserve(900_000);
      await take(first);
      const outcome = outcomeOf(take(second));
      await first.reply.measure(() => slowly('x'.repeat(20_000)), 0);
      first.release();
      expect(await outcome).to.equal('admitted');
    });

  it('gets its turn after a request that is parsed slowly', async () => {
    const budgets = createBudgets({ jobs: new Budget(1, false) });
    const first = ticketOf(budgets).run(slowly(undefined));
    const outcome = outcomeOf(Promise.resolve(ticketOf(budgets).run(slowly(undefined))));
    await first;
    expect(await outcome).to.equal('admitted');
  });

  it('is refused if the holder does nothing', async () => {
    const budgets = createBudgets({ replies: new Budget(1_000_000) });
    await ticketOf(budgets).reply.awaitRoom(900_000);
    const outcome = outcomeOf(ticketOf(budgets).reply.awaitRoom(900_000));
    pass(STUCK_MS_MAX);
    expect(await outcome).to.include('too many replies');
  });
});
