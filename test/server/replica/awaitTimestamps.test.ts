import { expect } from 'chai';
import { awaitTimestamps } from '../../../src/server/replica/gracefulShutdown.js';
import type { Replica } from '../../../src/server/replica/replica.js';

describe('the wait for timestamps before a shutdown', () => {
  /** A follower has a write in its log, applies it at its third poll, and applies the timestamp at its fifth. */
  async function pollsOfFollower(isKept: boolean): Promise<number> {
    let polls = 0;
    const history = { isKept, needsDate: () => isKept && polls >= 3 && polls < 5 };
    const state = { files: { history }, keys: { history }, lastApplied: 7 };
    const node = { knownLeader: 0, status: { core: { lastIndex: 8 } } };
    const replica = { node, state, disk: {}, runLastTasks: () => undefined } as unknown as Replica;
    const schedule = (_ms: number, task: () => void): void => {
      polls += 1;
      if (polls === 3) state.lastApplied = 8;
      task();
    };
    await awaitTimestamps(replica, { now: () => polls, schedule } as Parameters<typeof awaitTimestamps>[1]);
    return polls;
  }

  it('includes a write that a follower has not applied yet', async () => {
    expect(await pollsOfFollower(true)).to.equal(5);
  });

  it('ends at once if no history is kept', async () => {
    expect(await pollsOfFollower(false)).to.equal(0);
  });
});
