import { expect } from 'chai';
import { defaultRaftConfig } from '../../src/raft/config.js';
import { CoreHarness } from '../support/coreHarness.js';
import { accept, append, entryOf, only } from '../support/coreMessages.js';

/** A leader that had six entries at the last heartbeat of its first leadership, lost five, and now has three. */
function leaderAgain(size: number): CoreHarness {
  const harness = CoreHarness.leader({ size });
  for (let request = 1; request <= 5; request += 1) harness.propose(request);
  harness.tick(defaultRaftConfig.heartbeatTicks);
  harness.receive(
    append(harness.status, 1, { term: 2, prevLogIndex: 1, prevLogTerm: 1, entries: [entryOf(2, 2)] }),
  );
  harness.replicate(harness.elect());
  expect(harness.status).to.include({ role: 'leader', lastIndex: 3, commitIndex: 3 });
  return harness;
}

describe('a second leadership inherits nothing from the first', () => {
  it('stores an entry before it sends it, though its log was longer before', () => {
    const harness = leaderAgain(3);
    harness.tick();
    harness.isDiskFast = false;
    expect(harness.propose().messages).to.deep.equal([]);
  });

  it('keeps the way free for a commit notice, though its log was longer before', () => {
    const harness = leaderAgain(5);
    harness.receive(accept(only(harness.propose(), 'appendEntries', 1)));
    const messages = harness.tick(defaultRaftConfig.heartbeatTicks);
    expect(messages.filter(({ to }) => to === 1).map(({ type }) => type)).to.deep.equal(['heartbeat']);
  });
});
