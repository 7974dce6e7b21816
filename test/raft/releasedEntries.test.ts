import { expect } from 'chai';
import { defaultRaftConfig } from '../../src/raft/config.js';
import { RaftCore } from '../../src/raft/core.js';
import { RaftLog } from '../../src/raft/log.js';
import { TermRuns } from '../../src/raft/termRuns.js';
import { CoreHarness } from '../support/coreHarness.js';
import { accept, append, entriesOf, entryOf, reject, sentOf } from '../support/coreMessages.js';

describe('a log with released entries', () => {
  function releasedUpTo(index: number): RaftLog {
    const log = new RaftLog(entriesOf([1, 1, 2, 2, 2, 3]));
    log.release(index, 0);
    return log;
  }
  const termsOf = (log: RaftLog) => [0, 1, 2, 3, 4, 5, 6, 7].map((index) => log.termAt(index));

  for (const index of [1, 3, 5, 6])
    it(`knows all terms after releasing ${index} entries, and counts only the rest`, () => {
      const log = releasedUpTo(index);
      expect(termsOf(log)).to.deep.equal([0, 1, 1, 2, 2, 2, 3, undefined]);
      expect([log.lastIndex, log.lastTerm, log.heldBytes]).to.deep.equal([6, 3, 35 * (6 - index)]);
      expect(log.conflictHint(5)).to.deep.equal({ term: 2, index: 3 });
      expect(log.tail.entries).to.have.length(6 - index);
    });

  it('can be truncated and compacted within them', () => {
    const log = releasedUpTo(5);
    log.truncateFrom(4, 1);
    log.append([entryOf(4, 4)]);
    log.compactTo(2);
    expect(termsOf(log)).to.deep.equal([undefined, undefined, 1, 2, 4, undefined, undefined, undefined]);
    expect([log.releasedIndex, log.heldBytes]).to.deep.equal([3, 35]);
  });

  it('takes from a page only the entries that it still has', () => {
    const log = releasedUpTo(5);
    log.page = entriesOf([1, 1, 1, 1]);
    expect(log.batch(1, 6)).to.deep.equal(entriesOf([1, 1]));
  });
});

describe('a core that releases entries', () => {
  it('keeps those that are not committed', () => {
    const harness = CoreHarness.leader({ config: { heldBytesMax: 0 } });
    for (const request of [1, 2, 3]) harness.propose(request);
    expect(harness.status).to.include({ releasedIndex: 1, lastIndex: 4 });
  });

  it('probes a slow follower without a read, and then sends it what the storage returns', () => {
    const harness = new CoreHarness({ term: 1, log: [1, 1, 1], config: { heldBytesMax: 0 } });
    const elected = harness.elect();
    harness.replicate(elected, [1]);
    expect(harness.status.releasedIndex).to.equal(4);
    const first = sentOf(elected, 'appendEntries').find(({ to }) => to === 2) ?? expect.fail();
    const probing = harness.receive(reject(first, 0, 2));
    const probe = sentOf(probing, 'appendEntries')[0] ?? expect.fail();
    expect([probe.prevLogIndex, probe.entries, probing.entriesWanted]).to.deep.equal([1, [], []]);
    expect(harness.receive(accept(probe))).to.deep.include({ messages: [], entriesWanted: [2] });
    const meanwhile = harness.tick(defaultRaftConfig.heartbeatTicks).filter(({ to }) => to === 2);
    expect(meanwhile.map(({ type }) => type)).to.deep.equal(['heartbeat']);
    const entries = entriesOf([1, 1], 2);
    const [sent] = sentOf(harness.step({ type: 'entriesRead', entries }), 'appendEntries');
    expect(sent).to.deep.include({ to: 2, prevLogIndex: 1, entries });
  });

  it('applies a recovered log page by page', () => {
    const log = entriesOf([1, 1, 1, 1]);
    const terms = TermRuns.after({ term: 0, index: 0 }).append(log.slice(0, 3));
    const core = new RaftCore(
      { ...defaultRaftConfig, id: 0, servers: [0, 1, 2] },
      {
        ...{ hardState: { term: 1, votedFor: null }, applied: 0, entries: log.slice(3) },
        released: { terms, membershipEntries: [], bytes: 0 },
      },
      () => 80,
    );
    const message = append(core.status, 1, { prevLogIndex: 4, prevLogTerm: 1, leaderCommit: 4 });
    expect(core.step({ type: 'receive', message })).to.deep.include({ committed: [], entriesWanted: [1] });
    const read = (from: number, to: number) =>
      core.step({ type: 'entriesRead', entries: log.slice(from - 1, to) });
    expect(read(1, 2)).to.deep.include({ committed: log.slice(0, 2), entriesWanted: [3] });
    expect(read(3, 3)).to.deep.include({ committed: log.slice(2), entriesWanted: [] });
  });
});
