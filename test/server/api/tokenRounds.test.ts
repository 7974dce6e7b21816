import { setImmediate as turn } from 'node:timers/promises';
import { expect } from 'chai';
import { TokenRounds } from '../../../src/server/api/tokenRounds.js';

describe('the read rounds for unknown tokens', () => {
  it('are shared by any number of calls, none of which relies on a round that began before it', async () => {
    const reads: (() => void)[] = [];
    const pauses: (() => void)[] = [];
    const schedule = (_ms: number, run: () => void): (() => void) => {
      pauses.push(run);
      return () => undefined;
    };
    const rounds = new TokenRounds(
      { linearizableRead: () => new Promise<void>((resolve) => reads.push(resolve)) },
      { now: () => 0, schedule },
    );
    const outcomes = { known: 0, unavailable: 0 };
    for (let call = 0; call < 1_000; call += 1)
      void rounds.join().then((failure) => (outcomes[failure === undefined ? 'known' : 'unavailable'] += 1));
    reads[0]?.();
    await turn();
    expect([reads.length, outcomes]).to.deep.equal([1, { known: 1, unavailable: 743 }]);
    pauses[0]?.();
    reads[1]?.();
    await turn();
    expect([reads.length, outcomes.known]).to.deep.equal([2, 257]);
  });
});
