import { expect } from 'chai';
import type { AppendEntries, Heartbeat, Message } from '../../src/raft/types.js';
import { CoreHarness } from '../support/coreHarness.js';
import {
  accept,
  append,
  entriesOf,
  entryOf,
  only,
  preVoteResponse,
  requestVoteResponse,
} from '../support/coreMessages.js';

/** A leader whose disk is busy with the proposal that it has just received. */
function busyLeader(size: number): { harness: CoreHarness; sent: readonly AppendEntries[] } {
  const harness = CoreHarness.leader({ size });
  harness.isDiskFast = false;
  return { harness, sent: appendsIn(harness.propose().messages) };
}

function appendsIn(messages: readonly { readonly type: string }[]): AppendEntries[] {
  return messages.filter((message): message is AppendEntries => message.type === 'appendEntries');
}

describe('5.3 and 5.4 a follower finds out by itself that an entry is on a majority', () => {
  describe('the leader', () => {
    for (const size of [2, 3]) {
      it(`of ${size} servers stores an entry before it sends it, and says so`, () => {
        const { harness, sent } = busyLeader(size);
        expect(sent).to.deep.equal([]);
        const [message] = appendsIn(harness.persist().messages);
        expect(message).to.include({ leaderCommit: 1, commitOnceStored: 2 });
        expect(message?.entries).to.have.length(1);
      });
    }

    it('sends an entry while it stores it when its client waits for the commit alone', () => {
      const harness = CoreHarness.leader({ size: 3 });
      harness.isDiskFast = false;
      const sent = appendsIn(harness.proposeForCommit().messages);
      expect(sent.map(({ to, entries }) => [to, entries.length])).to.deep.equal([
        [1, 1],
        [2, 1],
      ]);
      expect(sent[0]).not.to.have.property('commitOnceStored');
      const [first] = sent;
      if (first === undefined) throw new Error('nothing was sent');
      harness.propose(2);
      const { messages } = harness.receive(accept(first));
      expect(appendsIn(messages), 'the next client wants more').to.deep.equal([]);
    });

    it('does not let a slow disk hold back an entry for more than two ticks, and then sends no conditional commit', () => {
      const { harness } = busyLeader(3);
      expect(appendsIn(harness.tick())).to.deep.equal([]);
      const [message, other] = appendsIn(harness.tick());
      expect([message?.to, other?.to]).to.deep.equal([1, 2]);
      expect(message?.entries).to.have.length(1);
      expect(message).not.to.have.property('commitOnceStored');
    });

    it('lets the others know at once that it leads, however slow its disk is', () => {
      const harness = new CoreHarness({ isDiskFast: false });
      harness.campaign();
      harness.receive(preVoteResponse(harness.status, 1, { term: 1 }));
      harness.persist();
      const won = harness.receive(requestVoteResponse(harness.status, 1));
      expect(harness.status.role).to.equal('leader');
      expect(appendsIn(won.messages).map(({ to }) => to)).to.deep.equal([1, 2]);
    });

    it('forgets how long its log was when it led before', () => {
      const harness = CoreHarness.leader();
      for (let request = 1; request <= 5; request += 1) harness.propose(request);
      harness.tick();
      harness.receive(
        append(harness.status, 1, { term: 2, prevLogIndex: 1, prevLogTerm: 1, entries: [entryOf(2, 2)] }),
      );
      const opening = only(harness.elect(), 'appendEntries', 1);
      harness.tick();
      const { messages } = harness.receive(accept(opening, { commitIndex: 3 }));
      expect(harness.status).to.include({ role: 'leader', lastIndex: 3, commitIndex: 3 });
      expect(messages, 'there is nothing left to send').to.deep.equal([]);
    });

    it('of four servers sends at once, since one follower alone makes no majority', () => {
      const { sent } = busyLeader(4);
      expect(sent).to.have.length(3);
      expect(sent[0]).not.to.have.property('commitOnceStored');
    });

    it('of four servers sends a conditional commit to the follower that completes the majority', () => {
      const harness = CoreHarness.leader({ size: 4 });
      const proposed = harness.propose();
      harness.receive(accept(only(proposed, 'appendEntries', 1)));
      harness.step({ type: 'unreachable', peer: 2 });
      const again = appendsIn(harness.tick(25)).find(({ to }) => to === 2);
      expect(again).to.include({ leaderCommit: 1, commitOnceStored: 2 });
    });

    it('sends no conditional commit for entries of earlier terms (5.4.2, figure 8)', () => {
      const harness = new CoreHarness({ term: 1, log: [1] });
      const opening = only(harness.elect(), 'appendEntries', 1);
      const rejection = accept(opening, { success: false, matchIndex: 0, conflict: { term: 0, index: 1 } });
      const probe = only(harness.receive(rejection), 'appendEntries', 1);
      expect(probe.entries.map(({ term }) => term)).to.deep.equal([1]);
      expect(probe).not.to.have.property('commitOnceStored');
    });

    it('answers no read before it knows what a follower may have shown already', () => {
      const harness = CoreHarness.leader();
      const proposed = harness.propose();
      const reading = harness.read(7);
      const [follower] = appendsIn(proposed.messages);
      if (follower === undefined) throw new Error('nothing was sent');
      // Another follower confirms the leadership, and has not got the entry.
      const word = { type: 'heartbeatResponse', from: 2, to: 0, term: 1, commitIndex: 1 } as const;
      const confirmed = harness.receive({ ...word, sequence: 0, readRound: 1 });
      expect([reading.readable, confirmed.readable]).to.deep.equal([[], []]);
      const { readable } = harness.receive(accept(follower, { commitIndex: 2 }));
      expect(readable).to.deep.equal([{ request: 7, index: 2 }]);
    });

    it('has nothing more to tell a follower that knows the commit', () => {
      const harness = CoreHarness.leader();
      const proposed = harness.propose();
      const knows = { commitIndex: 2 };
      const first = harness.receive(accept(only(proposed, 'appendEntries', 1), knows));
      const second = harness.receive(accept(only(proposed, 'appendEntries', 2), knows));
      expect([first.acknowledged, first.messages, second.messages]).to.deep.equal([2, [], []]);
    });
  });

  describe('the leader with a slow disk', () => {
    /** The proposal has left, and is on no disk yet. */
    function early(size: number): { harness: CoreHarness; sent: readonly AppendEntries[] } {
      const harness = CoreHarness.leader({ size });
      harness.isDiskFast = false;
      return { harness, sent: appendsIn(harness.propose(1, 'x', true).messages) };
    }
    const promisesIn = (messages: readonly Message[]): unknown[] =>
      messages.map((message) => [message.type, message.to, (message as Heartbeat).commitOnceStored]);

    for (const size of [2, 3])
      it(`of ${size} servers sends an entry at once, and the conditional commit when it has stored it`, () => {
        const { harness, sent } = early(size);
        const peers = size === 2 ? [1] : [1, 2];
        expect(sent.map(({ to }) => to)).to.deep.equal(peers);
        for (const message of sent) expect(message).not.to.have.property('commitOnceStored');
        const expected = peers.map((peer) => ['heartbeat', peer, 2]);
        expect(promisesIn(harness.persist().messages)).to.deep.equal(expected);
      });

    it('sends no conditional commit to a follower that has answered, but tells it of the commit', () => {
      const { harness, sent } = early(3);
      const [first] = sent;
      if (first === undefined) throw new Error('nothing was sent');
      expect(harness.receive(accept(first)).messages).to.deep.equal([]);
      const { messages } = harness.persist();
      expect(harness.status.commitIndex).to.equal(2);
      expect(only({ messages }, 'appendEntries', 1)).to.include({ leaderCommit: 2 });
      expect(promisesIn(messages)).to.deep.include(['heartbeat', 2, 2]);
    });

    it('has acknowledged the entry when both answers are there, in whatever order', () => {
      for (const isPromiseFirst of [true, false]) {
        const { harness, sent } = early(3);
        const [append] = sent;
        const [promise] = harness.persist().messages;
        if (append === undefined || promise?.type !== 'heartbeat') throw new Error('nothing was sent');
        const { sequence, readRound, term } = promise;
        const stored: Message = {
          type: 'heartbeatResponse',
          ...{ from: 1, to: 0, term, commitIndex: 2, sequence, readRound },
        };
        const answers = isPromiseFirst ? [stored, accept(append)] : [accept(append), stored];
        const outcomes = answers.map((answer) => harness.receive(answer));
        expect(outcomes.map(({ acknowledged }) => acknowledged)).to.deep.equal([null, 2]);
        expect(outcomes.flatMap(({ messages }) => messages)).to.deep.equal([]);
      }
    });

    it('announces the commit without waiting for a timer if the follower ignored the conditional commit', () => {
      for (const isHeartbeatFirst of [true, false]) {
        const { harness, sent } = early(3);
        const [append] = sent;
        const [heartbeat] = harness.persist().messages;
        if (append === undefined || heartbeat?.type !== 'heartbeat') throw new Error('nothing was sent');
        const { sequence, readRound, term } = heartbeat;
        const ignored: Message = {
          type: 'heartbeatResponse',
          ...{ from: 1, to: 0, term, commitIndex: 1, sequence, readRound },
        };
        const answers = isHeartbeatFirst ? [ignored, accept(append)] : [accept(append), ignored];
        const messages = answers.flatMap((answer) => harness.receive(answer).messages);
        expect(only({ messages }, 'appendEntries', 1)).to.include({ leaderCommit: 2 });
      }
    });

    it('answers no read before it has committed what a conditional commit may already have exposed', () => {
      const { harness } = early(3);
      harness.persist();
      harness.read(7);
      const word = { type: 'heartbeatResponse', from: 2, to: 0, term: 1, commitIndex: 1 } as const;
      expect(harness.receive({ ...word, sequence: 0, readRound: 1 }).readable).to.deep.equal([]);
    });
  });

  describe('the follower of a leader with a slow disk', () => {
    const promise = (harness: CoreHarness, fields: Partial<Heartbeat> = {}): Heartbeat => ({
      type: 'heartbeat',
      ...{ from: 1, to: 0, term: harness.status.term, sequence: 9, readRound: 0, hasQuorum: true },
      ...{ commit: { term: 0, index: 0 }, commitOnceStored: 2, ...fields },
    });

    it('commits when it has stored the entry, and answers then', () => {
      const harness = new CoreHarness({ term: 1, isDiskFast: false });
      harness.receive(append(harness.status, 1, { entries: entriesOf([1, 1]), leaderCommit: 0 }));
      const { messages } = harness.core.step({ type: 'receive', message: promise(harness) });
      expect(messages, 'the answer waits for the disk').to.deep.equal([]);
      expect(harness.status.commitIndex).to.equal(0);
      expect(harness.persist().committed.map(({ index }) => index)).to.deep.equal([1, 2]);
    });

    it('commits at once what it has stored before, and says so', () => {
      const harness = new CoreHarness({ term: 1, log: [1, 1] });
      const { messages, committed } = harness.receive(promise(harness));
      expect(committed.map(({ index }) => index)).to.deep.equal([1, 2]);
      expect(only({ messages }, 'heartbeatResponse')).to.include({ commitIndex: 2 });
    });

    it('commits nothing in place of an entry that has not arrived, and answers at once', () => {
      for (const log of [[1], [1, 1, 1]]) {
        const harness = new CoreHarness({ term: 2, log });
        const { messages } = harness.core.step({ type: 'receive', message: promise(harness) });
        expect(only({ messages }, 'heartbeatResponse')).to.include({ commitIndex: 0 });
        expect(harness.status.commitIndex).to.equal(0);
      }
    });
  });

  describe('the follower', () => {
    const promised = { entries: entriesOf([1, 1]), leaderCommit: 0, commitOnceStored: 2 };

    it('commits when its own copy is durable, and not before', () => {
      const harness = new CoreHarness({ term: 1, isDiskFast: false });
      const { messages } = harness.receive(append(harness.status, 1, promised));
      expect(harness.status.commitIndex).to.equal(0);
      // This answer waits for the disk.
      expect(only({ messages }, 'appendEntriesResponse')).to.include({ matchIndex: 2, commitIndex: 2 });
      expect(harness.persist().committed.map(({ index }) => index)).to.deep.equal([1, 2]);
      expect(harness.status.commitIndex).to.equal(2);
    });

    it('commits at once what it has stored before', () => {
      const harness = new CoreHarness({ term: 1, log: [1, 1] });
      const { committed } = harness.receive(append(harness.status, 1, promised));
      expect(committed.map(({ index }) => index)).to.deep.equal([1, 2]);
    });

    it('commits no more than the append has shown to agree', () => {
      const harness = new CoreHarness({ term: 1, log: [1, 1, 1] });
      harness.receive(append(harness.status, 1, { ...promised, commitOnceStored: 3 }));
      expect(harness.status.commitIndex).to.equal(2);
    });

    it('drops the conditional commit of a leader whose term has ended', () => {
      const harness = new CoreHarness({ term: 1, isDiskFast: false });
      harness.receive(append(harness.status, 1, promised));
      const next = harness.receive(append(harness.status, 2, { term: 2 }));
      expect(only(next, 'appendEntriesResponse').commitIndex).to.equal(0);
      harness.persist();
      harness.persist();
      expect(harness.status).to.include({ term: 2, lastIndex: 2, commitIndex: 0 });
    });

    it('forgets it with the entries, too', () => {
      const harness = new CoreHarness({ term: 1, isDiskFast: false });
      harness.receive(append(harness.status, 1, promised));
      harness.receive(append(harness.status, 2, { term: 2, entries: entriesOf([2, 2]), leaderCommit: 0 }));
      harness.persist();
      harness.persist();
      expect(harness.status.commitIndex).to.equal(0);
    });
  });
});
