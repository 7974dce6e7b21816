import { expect } from 'chai';
import { defaultRaftConfig } from '../../src/raft/config.js';
import { traceText } from '../../src/raft/output.js';
import type { Heartbeat, Message, NodeId } from '../../src/raft/types.js';
import { CoreHarness, type CoreSetup, type Outcome } from '../support/coreHarness.js';
import {
  accept,
  append,
  entriesOf,
  heartbeat,
  only,
  preVote,
  preVoteResponse,
  requestVote,
  sentOf,
} from '../support/coreMessages.js';
import { overTheWire } from '../support/overTheWire.js';
import { from, leader as durableLeader } from '../support/directories.js';

const { electionMinTicks, heartbeatTicks } = defaultRaftConfig;

function offersIn(sent: Pick<Outcome, 'messages'> | readonly Message[]): Heartbeat[] {
  return sentOf(sent, 'heartbeat').filter(({ handOver }) => handOver !== undefined);
}

/** The peers answer all appends, and those that follow from the answers; returns the offers that were made. */
function answer(
  leader: CoreHarness,
  { messages }: Pick<Outcome, 'messages'>,
  ...peers: NodeId[]
): Heartbeat[] {
  const appends = sentOf(messages, 'appendEntries').filter(({ to }) => peers.includes(to));
  return [
    ...offersIn(messages),
    ...appends.flatMap((sent) => answer(leader, leader.receive(accept(sent)), ...peers)),
  ];
}

function responseTo({ from, to, term, sequence, readRound }: Heartbeat, takesOver: boolean): Message {
  const response = {
    type: 'heartbeatResponse',
    from: to,
    to: from,
    term,
    sequence,
    readRound,
    commitIndex: 0,
  } as const;
  return takesOver ? { ...response, takesOver } : response;
}

/** A leader of three in term 1 that has offered its leadership to server 1. */
function offering(to?: NodeId): { leader: CoreHarness; offer: Heartbeat } {
  const leader = CoreHarness.leader();
  return { leader, offer: only(answer(leader, leader.step({ type: 'handOver', to }), 1, 2), 'heartbeat', 1) };
}

/** Ticks until the transfer ends, while these peers answer. */
function runOut(leader: CoreHarness, ...peers: NodeId[]): { end: Outcome; ticks: number } {
  for (let ticks = 1; ticks <= 2 * electionMinTicks; ticks += 1) {
    const end = leader.step({ type: 'tick' });
    if (end.leadershipTransferResult !== null) return { end, ticks };
    answer(leader, end, ...peers);
    for (const sent of sentOf(end, 'heartbeat')) leader.receive(responseTo(sent, true));
  }
  throw new Error('the handover never ends');
}

describe('a leader that transfers leadership before it stops', () => {
  it('requests no transfer until a majority without it has answered', () => {
    const leader = CoreHarness.leader();
    const asked = leader.step({ type: 'handOver', isShuttingDown: true });
    expect(answer(leader, asked, 1)).to.deep.equal([]);
    expect(answer(leader, asked, 2)).to.have.length(1);
  });

  it('does not leave the last server as a leader without a majority', () => {
    const leader = CoreHarness.leader();
    const asked = leader.step({ type: 'handOver', isShuttingDown: true });
    expect(answer(leader, asked, 1)).to.deep.equal([]);
    const lost = leader.step({ type: 'unreachable', peer: 2 });
    expect(lost.leadershipTransferResult).to.deep.equal({ leader: 0, successor: null, failure: 'absent' });
    expect(
      CoreHarness.leader({ size: 2 }).step({ type: 'handOver', isShuttingDown: true })
        .leadershipTransferResult,
    ).to.include({ failure: 'absent' });
  });
});

describe('a leader that transfers leadership', () => {
  it('names its last entry in a heartbeat to one voter', () => {
    const leader = CoreHarness.leader();
    const { trace, messages } = leader.receive(
      accept(only(leader.step({ type: 'handOver' }), 'appendEntries', 2)),
    );
    expect(offersIn(messages).map(({ to, handOver }) => [to, handOver])).to.deep.equal([
      [2, { term: 1, index: 1 }],
    ]);
    expect(trace.map((record) => traceText(record, 10))).to.deep.equal(['transfers leadership to server 2']);
  });

  it('requests no transfer before a majority has answered again: servers that have just stopped look alive', () => {
    const leader = CoreHarness.leader({ size: 5 });
    const asked = leader.step({ type: 'handOver' });
    expect(answer(leader, asked, 3)).to.deep.equal([]);
    expect(answer(leader, asked, 4).map(({ to }) => to)).to.deep.equal([3]);
  });

  it('chooses no server that lacks an entry, even if that one answers first', () => {
    const leader = CoreHarness.leader();
    answer(leader, leader.propose(), 2);
    const asked = leader.step({ type: 'handOver' });
    expect(offersIn(leader.receive(responseTo(only(asked, 'heartbeat', 1), false)))).to.deep.equal([]);
    expect(answer(leader, asked, 2).map(({ to }) => to)).to.deep.equal([2]);
  });

  it('chooses no learner, and says so when one is asked for', () => {
    const withLearner = (to?: NodeId): Outcome[] => {
      const leader = durableLeader();
      const { messages } = leader.step({ type: 'handOver', to });
      const answer = (id: NodeId, sender: object): Outcome =>
        leader.receive(from(accept(only(messages, 'appendEntries', id)), sender));
      return [answer(1, { directory: 'new', standing: 'learner' }), answer(2, { directory: 'd2' })];
    };
    expect(
      withLearner()
        .flatMap(offersIn)
        .map(({ to }) => to),
    ).to.deep.equal([2]);
    expect(withLearner(1)[0]?.leadershipTransferResult).to.deep.equal({
      leader: 0,
      successor: 1,
      failure: 'learner',
    });
  });

  it('waits until a majority knows of the commit for which a client waits', () => {
    const leader = CoreHarness.leader({ size: 5 });
    const proposed = leader.propose();
    const asked = leader.step({ type: 'handOver' });
    for (const sent of sentOf(asked, 'heartbeat')) leader.receive(responseTo(sent, false));
    const stored = [1, 2].flatMap(
      (peer) => leader.receive(accept(only(proposed, 'appendEntries', peer))).messages,
    );
    expect(leader.status).to.include({ commitIndex: 2, acknowledged: 1 });
    expect(offersIn(stored)).to.deep.equal([]);
    expect(answer(leader, { messages: stored }, 1, 2)).to.have.length(1);
    expect(leader.status.acknowledged).to.equal(2);
  });

  it('holds proposals back, and answers reads', () => {
    const { leader } = offering();
    expect(leader.propose(7)).to.deep.include({ accepted: [], dropped: [], batches: [] });
    const confirmed = leader.receive(accept(only(leader.read(8), 'appendEntries', 2)));
    expect(confirmed.readable).to.deep.equal([{ request: 8, index: 1 }]);
  });

  it('votes for the target, and refuses the held calls only when it can name the new leader', () => {
    const { leader } = offering();
    leader.propose(7);
    leader.read(8);
    const request = requestVote(leader.status, 1, { lastLogTerm: 1, lastLogIndex: 1, isHandedOver: true });
    const voted = leader.receive(request);
    expect(only(voted, 'requestVoteResponse').granted).to.equal(true);
    expect([...voted.dropped, ...leader.propose(9).dropped]).to.deep.equal([]);
    const { dropped, leadershipTransferResult } = leader.receive(heartbeat(leader.status, 1));
    expect(dropped).to.deep.equal([7, 8, 9].map((request) => ({ request, reason: 'notLeader', leader: 1 })));
    expect(leadershipTransferResult).to.deep.equal({ leader: 1, successor: 1, failure: null });
  });

  it('refuses the held calls after the minimum election timeout if the target is not heard from', () => {
    const { leader } = offering();
    leader.propose(7);
    leader.receive(requestVote(leader.status, 1, { lastLogTerm: 1, lastLogIndex: 1, isHandedOver: true }));
    const { end, ticks } = runOut(leader);
    expect(ticks).to.equal(electionMinTicks);
    expect(end.dropped).to.deep.equal([{ request: 7, reason: 'notLeader', leader: null }]);
  });

  it('aborts the transfer after the minimum election timeout: the held proposals follow an entry that invalidates the request', () => {
    const { leader } = offering();
    leader.propose(7);
    const { end, ticks } = runOut(leader, 1, 2);
    expect(ticks).to.equal(electionMinTicks);
    expect(end.leadershipTransferResult).to.deep.equal({ leader: 0, successor: 1, failure: 'notElected' });
    expect(leader.core.entryAt(2)?.kind).to.equal('noop');
    expect(end.accepted).to.deep.equal([{ request: 7, entry: { term: 1, index: 3 } }]);
    expect(offersIn(leader.tick(electionMinTicks))).to.deep.equal([]);
    expect(leader.propose(8).accepted).to.have.length(1);
  });

  it('aborts when the requested target does not catch up, and picks no other', () => {
    const leader = CoreHarness.leader();
    answer(leader, leader.propose(), 2);
    expect(answer(leader, leader.step({ type: 'handOver', to: 1 }), 2)).to.deep.equal([]);
    const { end } = runOut(leader, 2);
    expect(end.leadershipTransferResult).to.deep.equal({ leader: 0, successor: 1, failure: 'notCaughtUp' });
    expect(leader.status.lastIndex).to.equal(2);
  });

  it('repeats the transfer request, which may have been lost', () => {
    const { leader } = offering();
    expect(offersIn(leader.tick(heartbeatTicks)).map(({ to }) => to)).to.deep.equal([1]);
  });

  it('tries the next server when the target answers but starts no election, as older versions do', () => {
    const { leader, offer } = offering();
    const next = only(offersIn(leader.receive(responseTo(offer, false))), 'heartbeat', 2);
    expect(leader.receive(responseTo(next, false)).leadershipTransferResult).to.include({
      leader: 0,
      failure: 'declined',
    });
  });

  it('does not mistake the answer to an earlier heartbeat for that', () => {
    const { leader, offer } = offering(1);
    const earlier = { ...offer, readRound: offer.readRound - 1 };
    expect(leader.receive(responseTo(earlier, false)).leadershipTransferResult).to.equal(null);
  });

  it('ends at once when it has no majority, or finds that it has just lost it', () => {
    const silent = CoreHarness.leader();
    silent.tick(electionMinTicks);
    expect(silent.step({ type: 'handOver' }).leadershipTransferResult).to.include({ failure: 'noMajority' });
    const { leader } = offering();
    expect(leader.step({ type: 'unreachable', peer: 1 }).leadershipTransferResult).to.equal(null);
    expect(leader.step({ type: 'unreachable', peer: 2 }).leadershipTransferResult).to.include({
      failure: 'noMajority',
    });
  });

  it('ends at once on the only server, on a follower, and when it is asked for itself', () => {
    expect(CoreHarness.leader({ size: 1 }).step({ type: 'handOver' }).leadershipTransferResult).to.include({
      failure: 'absent',
    });
    expect(new CoreHarness().step({ type: 'handOver' }).leadershipTransferResult).to.include({
      leader: null,
      failure: null,
    });
    expect(CoreHarness.leader().step({ type: 'handOver', to: 0 }).leadershipTransferResult).to.include({
      leader: 0,
      failure: null,
    });
  });
});

describe('the target of a leadership transfer', () => {
  const last = { term: 1, index: 2 };

  function follower(setup: CoreSetup = {}): CoreHarness {
    const harness = new CoreHarness({ term: 1, log: [1, 1], ...setup });
    harness.receive(heartbeat(harness.status, 1));
    return harness;
  }

  function offer(harness: CoreHarness, fields: Partial<Heartbeat> = {}): Message[] {
    const message = overTheWire(heartbeat(harness.status, 1, { handOver: last, ...fields }));
    return harness.receive(message).messages.map(overTheWire);
  }

  it('accepts, and marks its pre-vote and vote requests as part of the transfer', () => {
    const harness = follower();
    const sent = offer(harness);
    expect(only(sent, 'heartbeatResponse').takesOver).to.equal(true);
    expect(only(sent, 'preVote', 2)).to.include({ term: 2, isHandedOver: true });
    const standing = harness.receive(preVoteResponse(harness.status, 2, { term: 2 }));
    expect(overTheWire(only(standing, 'requestVote', 1))).to.include({ term: 2, isHandedOver: true });
  });

  it('drops leader stickiness, because the leader may stop before the election ends', () => {
    const harness = follower();
    offer(harness);
    const request = preVote(harness.status, 2, { lastLogTerm: 1, lastLogIndex: 2 });
    expect(only(harness.receive(request), 'preVoteResponse').granted).to.equal(true);
  });

  it('claims nothing of the kind in its next campaign', () => {
    const harness = follower();
    offer(harness);
    expect(only(harness.campaign(), 'preVote', 2)).not.to.have.property('isHandedOver');
  });

  it('keeps campaigning while the leader confirms reads, and follows again when it sends entries', () => {
    const harness = follower();
    offer(harness);
    const previous = { prevLogIndex: 2, prevLogTerm: 1 };
    harness.receive(append(harness.status, 1, previous));
    expect(harness.status.role).to.equal('preCandidate');
    harness.receive(append(harness.status, 1, { ...previous, entries: entriesOf([1], 3) }));
    expect(harness.status).to.include({ role: 'follower', leader: 1 });
  });

  const unfit: Readonly<Record<string, CoreSetup>> = {
    'lacks the entry': { log: [1] },
    'has later entries, since the leader has led on': { log: [1, 1, 1] },
    'may have forgotten a vote': { config: { voteDelayTicks: 100 } },
  };
  for (const [why, setup] of Object.entries(unfit))
    it(`declines when it ${why}`, () => {
      const harness = follower(setup);
      expect(only(offer(harness), 'heartbeatResponse')).not.to.have.property('takesOver');
      expect(harness.status.role).to.equal('follower');
    });

  it('declines while the entry is not durable', () => {
    const harness = follower({ log: [1], isDiskFast: false });
    harness.receive(
      append(harness.status, 1, { prevLogIndex: 1, prevLogTerm: 1, entries: entriesOf([1], 2) }),
    );
    expect(sentOf(offer(harness), 'preVote')).to.deep.equal([]);
  });

  it('does not depose the next leader because of a late transfer request', () => {
    const harness = follower();
    harness.receive(heartbeat(harness.status, 2, { term: 2 }));
    expect(sentOf(offer(harness, { term: 1 }), 'preVote')).to.deep.equal([]);
    expect(harness.status).to.include({ role: 'follower', leader: 2 });
  });
});

describe('a voter that has just heard its leader', () => {
  function grants(lastLogIndex: number): boolean[] {
    const harness = new CoreHarness({ term: 1, log: [1, 1] });
    harness.receive(heartbeat(harness.status, 1));
    const fields = { lastLogTerm: 1, lastLogIndex, isHandedOver: true } as const;
    return [
      only(harness.receive(preVote(harness.status, 2, fields)), 'preVoteResponse').granted,
      only(harness.receive(requestVote(harness.status, 2, fields)), 'requestVoteResponse').granted,
    ];
  }

  it('does not apply leader stickiness to the transfer target', () => {
    expect(grants(2)).to.deep.equal([true, true]);
  });

  it('still compares the logs', () => {
    expect(grants(1)).to.deep.equal([false, false]);
  });
});
