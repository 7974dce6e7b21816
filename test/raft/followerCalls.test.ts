import { expect } from 'chai';
import type { ReadConfirmation } from '../../src/raft/output.js';
import { CoreHarness } from '../support/coreHarness.js';
import { accept, append, only, sentOf } from '../support/coreMessages.js';
import { CoreCluster } from '../support/coreCluster.js';

describe('a read that the asking follower confirms', () => {
  const inMemory = (term: number): ReadConfirmation => ({ term, directory: '', run: '' });

  function readFor(harness: CoreHarness, confirmation = inMemory(harness.status.term)) {
    return harness.step({ type: 'read', reads: [{ request: 1, follower: 1, confirmation }] });
  }

  /** The index with which the leader, server 0, answers a read of server 2 without sending a message. */
  function indexFor(cluster: CoreCluster, confirmation: ReadConfirmation | undefined) {
    const leader = cluster.at('0');
    leader.outcomes.clear();
    leader.step({ type: 'read', reads: [{ request: 99, follower: 2, confirmation }] });
    return leader.outcomes.get(99);
  }

  it('needs no round among three servers', () => {
    const { readable, messages } = readFor(CoreHarness.leader());
    expect(readable).to.deep.equal([{ request: 1, index: 1 }]);
    expect(messages).to.deep.equal([]);
  });

  it('needs a round among five servers', () => {
    const { readable, messages } = readFor(CoreHarness.leader({ size: 5 }));
    expect(readable).to.deep.equal([]);
    expect(messages).to.have.length(4);
  });

  it('needs a round if the follower names another term', () => {
    for (const difference of [-1, 1]) {
      const harness = CoreHarness.leader({ term: 3 });
      expect(readFor(harness, inMemory(harness.status.term + difference)).readable).to.deep.equal([]);
    }
  });

  it('waits for the entry that opened the term', () => {
    const harness = new CoreHarness({ term: 1, log: [1] });
    const probe = only(harness.elect(), 'appendEntries', 1);
    harness.receive(accept(probe, { matchIndex: 1 }));
    expect(readFor(harness).readable).to.deep.equal([]);
  });

  it('needs a round if the follower has never answered this leader', () => {
    const harness = new CoreHarness();
    harness.replicate(harness.elect(), [2]);
    expect(readFor(harness).readable).to.deep.equal([]);
  });

  it('includes the entries that another follower may have committed early', () => {
    const harness = CoreHarness.leader();
    expect(only(harness.propose(7), 'appendEntries', 2).commitOnceStored).to.equal(2);
    expect(readFor(harness).readable).to.deep.equal([{ request: 1, index: 2 }]);
  });

  it('confirms no read of the leader', () => {
    const harness = CoreHarness.leader();
    harness.read(5);
    expect(readFor(harness).readable.map(({ request }) => request)).to.deep.equal([1]);
    expect(harness.core.waitingReads).to.equal(1);
  });

  it('counts only from the directory and the incarnation that the leader knows', () => {
    const cluster = CoreCluster.running(3);
    cluster.run('0 1 2');
    const confirmation = cluster.at('2').core.readConfirmation ?? expect.fail('no confirmation');
    expect(indexFor(cluster, confirmation)).to.equal(cluster.at('0').status.commitIndex);
    expect(indexFor(cluster, { ...confirmation, directory: '2b' })).to.equal(undefined);
    expect(indexFor(cluster, { ...confirmation, run: 'earlier' })).to.equal(undefined);
  });

  it('does not count from a directory that the configuration does not name', () => {
    const cluster = CoreCluster.running(3);
    const other = cluster.start('2b');
    cluster.run('0 2b', () => other.status.commitIndex > 0);
    cluster.run('0 2b');
    const { term } = cluster.at('0').status;
    expect(other.core.readConfirmation).to.equal(undefined);
    expect(indexFor(cluster, { term, directory: '2b', run: '2b.2' })).to.equal(undefined);
  });

  it('is confirmed only by a follower that knows its leader, among at most three servers', () => {
    const confirmationOf = (size: number, hasLeader: boolean) => {
      const harness = new CoreHarness({ id: 1, size, term: 4 });
      if (hasLeader) harness.receive(append(harness.status, 0));
      return harness.core.readConfirmation;
    };
    expect(confirmationOf(3, true)).to.deep.equal(inMemory(4));
    expect(confirmationOf(3, false)).to.equal(undefined);
    expect(confirmationOf(5, true)).to.equal(undefined);
    expect(CoreHarness.leader().core.readConfirmation).to.equal(undefined);
  });
});

describe('a forwarded write', () => {
  const proposals = [{ request: 1, command: 'x', replyAfter: 'followerCommit' }] as const;

  it('is sent once the leader has stored it, so that a follower can commit it', () => {
    const harness = CoreHarness.leader();
    harness.isDiskFast = false;
    expect(harness.step({ type: 'propose', proposals }).messages).to.deep.equal([]);
    expect(only(harness.persist(), 'appendEntries', 1)).to.include({ commitOnceStored: 2 });
  });

  it('is sent at once if the disk is slow, or if two servers are no majority', () => {
    for (const [size, isDiskSlow] of [
      [3, true],
      [5, false],
    ] as const) {
      const harness = CoreHarness.leader({ size });
      harness.isDiskFast = false;
      const sent = harness.step({ type: 'propose', proposals, isDiskSlow });
      expect(sentOf(sent, 'appendEntries')).to.have.length(size - 1);
    }
  });
});
