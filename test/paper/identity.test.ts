import { expect } from 'chai';
import type { Message, NodeId, MemberStatus } from '../../src/raft/types.js';
import type { CoreHarness } from '../support/coreHarness.js';
import { accept, append, entriesOf, heartbeat, only, preVote, requestVote } from '../support/coreMessages.js';
import { agree, caughtUp, from, leader, member, withDirectory } from '../support/directories.js';

/** The fields of an identity that tests compare. */
function told({ stored }: CoreHarness): object {
  const { cluster, directory, standing } = stored.identity ?? member(null, '');
  return { cluster, directory, standing };
}

describe('a directory in a cluster without a configuration', () => {
  describe('bootstrap members', () => {
    it('a bootstrap member that hears of a cluster is a learner', () => {
      const founder = withDirectory({ id: 1 });
      founder.receive(from(heartbeat({ id: 1, term: 1 }, 0), {}));
      expect(founder.stored.identity).to.include({ cluster: 'X', standing: 'learner' });
    });

    it('a refusal that arrives after the bootstrap member has joined causes no peer mismatch', () => {
      const refusal = { type: 'refusal', from: 2, to: 1, term: 1, reason: 'cluster' } as const;
      const founder = withDirectory({ id: 1 });
      founder.receive(from(heartbeat({ id: 1, term: 1 }, 0), {}));
      const late = founder.receive(from(refusal, {}));
      expect(late.mismatches).to.deep.equal([]);
      const foreign = founder.receive(from(refusal, { cluster: 'Y' }));
      expect(foreign.mismatches).to.deep.equal([{ peer: 2, reason: 'cluster' }]);
    });

    it('a rolled-back directory of a bootstrap member is a learner', () => {
      const founder = withDirectory({ id: 1 });
      const met = { directory: 'drawn1', starts: 2, run: 'later' };
      founder.receive(from(heartbeat({ id: 1, term: 1 }, 0), {}, { met }));
      expect(founder.stored.identity).to.include({ cluster: 'X', standing: 'learner' });
      expect(founder.stored.identity?.directory).to.not.equal('drawn1');
    });

    it('the id of the directory is stored with the first thing that is stored', () => {
      const server = withDirectory({ id: 0 });
      const { batch } = server.core.step({ type: 'receive', message: requestVote({ id: 0, term: 0 }, 1) });
      expect(batch?.identity).to.include({ directory: 'drawn1', standing: 'founder', starts: 1 });
    });
  });

  describe('learners', () => {
    it('a new directory that hears of a cluster is its learner: it takes the log, and neither votes nor campaigns', () => {
      const server = withDirectory({ id: 1 });
      server.receive(from(append({ id: 1, term: 1 }, 0, { entries: entriesOf([1]) }), {}));
      expect(server.stored.identity).to.include({ cluster: 'X', standing: 'learner' });
      expect(server.core.status.lastIndex).to.equal(1);
      for (let tick = 0; tick < 500; tick += 1) server.step({ type: 'tick' });
      server.step({ type: 'campaign' });
      expect(server.core.status.role).to.equal('follower');
      const last = { lastLogIndex: 9, lastLogTerm: 9 };
      const asked = server.receive(from(preVote({ id: 1, term: 1 }, 2, last), {}));
      expect(only(asked.messages, 'preVoteResponse').granted).to.equal(false);
      const begged = server.receive(from(requestVote({ id: 1, term: 1 }, 2, last), {}));
      expect(only(begged.messages, 'requestVoteResponse').granted).to.equal(false);
    });

    it('a candidate of a cluster gets no vote of a new directory: it becomes a learner first', () => {
      const server = withDirectory({ id: 1 });
      const { messages } = server.receive(from(requestVote({ id: 1, term: 0 }, 2), {}));
      expect(only(messages, 'requestVoteResponse')).to.deep.include({ granted: false });
      expect(server.stored.identity?.standing).to.equal('learner');
    });

    it('a new directory that campaigns is told which cluster to join, and nobody’s term moves', () => {
      const member0 = withDirectory({ id: 0, identity: member('X', 'mine'), log: [1] });
      const { messages } = member0.receive(
        from(requestVote({ id: 0, term: 7 }, 1), { cluster: null, standing: 'founder' }),
      );
      const refusal = only(messages, 'refusal');
      expect(refusal).to.include({ reason: 'cluster', to: 1 });
      expect(member0.core.status.term).to.equal(1);
      const newcomer = withDirectory({ id: 1 });
      newcomer.receive(refusal);
      expect(newcomer.stored.identity).to.include({ cluster: 'X', standing: 'learner' });
      expect(newcomer.core.status.mismatches.size).to.equal(0);
    });

    it('counts towards no quorum of the leader: not for commits, reads or acknowledgements', () => {
      const server = leader();
      const { messages } = server.step({ type: 'propose', proposals: [{ request: 1, command: 'x' }] });
      server.step({ type: 'read', reads: [{ request: 2 }] });
      const learner = { directory: 'new', standing: 'learner' } as const;
      const answered = server.receive(from(accept(only(messages, 'appendEntries', 1)), learner));
      expect(server.core.status.commitIndex).to.equal(1);
      expect(answered.readable).to.deep.equal([]);
      expect(server.core.status.learners).to.deep.equal([1]);
    });

    it('does not find out by itself that an entry is on a majority', () => {
      const promised = { entries: entriesOf([1]), commitOnceStored: 1 };
      const commitOf = (standing: MemberStatus): number => {
        const server = withDirectory({ id: 0, identity: member('X', 'mine', standing) });
        // Until a leader has recognised its directory, not even a voter takes a promise.
        server.receive(from(heartbeat({ id: 0, term: 1 }, 1), {}));
        server.receive(from(append({ id: 0, term: 1 }, 1, promised), {}));
        return server.core.status.commitIndex;
      };
      expect([commitOf('voter'), commitOf('learner')]).to.deep.equal([1, 0]);
    });

    it('is not proposed until the voters that could commit that have answered', () => {
      const lastIndexWith = (followers: readonly NodeId[]): number => {
        const server = leader();
        agree(server, caughtUp(server, 1, 'new'), followers, {
          1: { directory: 'new', standing: 'learner' },
        });
        return server.core.status.lastIndex;
      };
      expect([lastIndexWith([1, 2]), lastIndexWith([1])]).to.deep.equal([3, 1]);
    });

    it('confirms no read, though it echoes the round', () => {
      const server = leader();
      const word = { type: 'heartbeatResponse', to: 0, term: 1, commitIndex: 1, sequence: 0 } as const;
      const learner = { directory: 'new', standing: 'learner' } as const;
      server.receive(from({ ...word, from: 1, readRound: 0 }, learner));
      const { messages } = server.step({ type: 'read', reads: [{ request: 2 }] });
      const { readRound } = only(messages, 'appendEntries', 2);
      expect(server.receive(from({ ...word, from: 1, readRound }, learner)).readable).to.deep.equal([]);
      const voter = server.receive(from({ ...word, from: 2, readRound }, { directory: 'd2' }));
      expect(voter.readable.map(({ request }) => request)).to.deep.equal([2]);
    });

    it('what the directory before it acknowledged is forgotten', () => {
      const server = leader();
      const match = (): number | undefined => server.core.status.peers.find(({ id }) => id === 1)?.matchIndex;
      expect(match()).to.equal(1);
      const refused = {
        type: 'heartbeatResponse',
        ...{ from: 1, to: 0, term: 1, commitIndex: 0, sequence: 0, readRound: 0 },
      } as const;
      server.receive(from(refused, { directory: 'new', standing: 'learner' }));
      expect(match()).to.equal(0);
    });

    it('a directory that holds less than its server has acknowledged was rolled back: it gets a new id and is a learner', () => {
      const server = withDirectory({ id: 1, identity: member('X', 'mine'), log: [1, 1] });
      const last = { lastLogIndex: 9, lastLogTerm: 1 };
      const kept = server.receive(from(preVote({ id: 1, term: 1 }, 2, last), {}, { acknowledged: 2 }));
      expect(only(kept.messages, 'preVoteResponse').granted).to.equal(true);
      const { messages } = server.receive(
        from(requestVote({ id: 1, term: 1 }, 2, last), {}, { acknowledged: 3 }),
      );
      expect(only(messages, 'requestVoteResponse').granted).to.equal(false);
      expect(told(server)).to.deep.equal({ cluster: 'X', directory: 'drawn2', standing: 'learner' });
    });

    it('a peer that has seen a later incarnation of the directory reports it, and ignores its messages', () => {
      const server = withDirectory({
        id: 2,
        identity: {
          ...member('X', 'mine'),
          met: { 1: { directory: 'd', starts: 3, run: 'r3' } },
        },
      });
      for (const life of [
        { starts: 2, run: 'r2' },
        { starts: 3, run: 'other' },
      ]) {
        const { messages } = server.receive(
          from(preVote({ id: 2, term: 0 }, 1), { directory: 'd', ...life }),
        );
        expect(only(messages, 'refusal').met).to.deep.equal({ directory: 'd', starts: 3, run: 'r3' });
      }
      const known = server.receive(
        from(preVote({ id: 2, term: 0 }, 1), { directory: 'd', starts: 3, run: 'r3' }),
      );
      expect(only(known.messages, 'preVoteResponse').granted).to.equal(true);
      server.receive(from(requestVote({ id: 2, term: 0 }, 1), { directory: 'd', starts: 4, run: 'r4' }));
      expect(server.stored.identity?.met[1]).to.deep.equal({ directory: 'd', starts: 4, run: 'r4' });
    });

    it('an incarnation first seen in a pre-vote is persisted with the vote, in one write', () => {
      const server = withDirectory({ id: 2, identity: member('X', 'mine') });
      const life = { directory: 'd', starts: 4, run: 'r4' };
      // The first answer comes with the write that it has started.
      server.receive(from(preVote({ id: 2, term: 0 }, 0), { directory: 'other', starts: 1, run: 'r1' }));
      const { batches } = server.receive(from(preVote({ id: 2, term: 0 }, 1), life));
      expect(batches).to.deep.equal([]);
      const voted = server.receive(from(requestVote({ id: 2, term: 0 }, 1), life));
      expect(voted.batches[0]?.identity?.met[1]).to.deep.equal(life);
      expect(voted.batches[0]?.hardState?.votedFor).to.equal(1);
    });

    it('a directory with no record of an incarnation that its peers have seen was rolled back', () => {
      for (const [met, standing] of [
        [{ directory: 'mine', starts: 2, run: 'drawn1' }, 'voter'],
        [{ directory: 'mine', starts: 1, run: 'r1' }, 'voter'],
        [{ directory: 'before', starts: 9, run: 'r9' }, 'voter'],
        [{ directory: 'mine', starts: 2, run: 'another' }, 'learner'],
        [{ directory: 'mine', starts: 3, run: 'r3' }, 'learner'],
      ] as const) {
        const server = withDirectory({ id: 1, identity: member('X', 'mine') });
        server.receive(from(preVote({ id: 1, term: 0 }, 2), {}, { met }));
        expect(server.stored.identity?.standing ?? 'voter').to.equal(standing);
      }
    });

    it('a leader reports a new incarnation with its next entries: it may fail before it sends an empty append', () => {
      const server = leader();
      const word = {
        type: 'heartbeatResponse',
        to: 0,
        term: 1,
        commitIndex: 1,
        sequence: 0,
        readRound: 0,
      } as const;
      server.receive(from({ ...word, from: 2 }, { directory: 'd2', starts: 2, run: 'second' }));
      const { messages } = server.step({ type: 'propose', proposals: [{ request: 1, command: 'x' }] });
      const message = only(messages, 'appendEntries', 1);
      expect(message.entries).to.have.length(1);
      expect(message.lives?.[2]).to.deep.equal({ directory: 'd2', starts: 2, run: 'second' });
    });

    it('a leader sends the incarnations it knows until its followers respond; they keep the newer ones', () => {
      const server = leader();
      const told = (message: Message | undefined): unknown =>
        message?.type === 'appendEntries' ? message.lives : undefined;
      const beat = (): Message | undefined => {
        let found: Message | undefined;
        for (let tick = 0; tick < 30 && found === undefined; tick += 1)
          found = server
            .step({ type: 'tick' })
            .messages.find(({ type, to }) => type === 'appendEntries' && to === 1);
        return found;
      };
      const first = beat();
      expect(told(first)).to.have.property('2').that.includes({ directory: 'd2' });
      if (first?.type !== 'appendEntries') throw new Error('no append');
      server.receive(from(accept(first), { directory: 'd1' }));
      expect(told(beat())).to.equal(undefined);

      const follower = withDirectory({ id: 1, identity: member('X', 'mine') });
      const lives = { 2: { directory: 'd2', starts: 4, run: 'r4' } };
      follower.receive(from(append({ id: 1, term: 1 }, 0, { lives }), {}));
      expect(follower.stored.identity?.met[2]).to.deep.equal(lives[2]);
      const older = { 2: { directory: 'd2', starts: 3, run: 'r3' } };
      follower.receive(from(append({ id: 1, term: 1 }, 0, { lives: older }), {}));
      expect(follower.stored.identity?.met[2]).to.deep.equal(lives[2]);
    });

    it('an incarnation is announced only once it is durable', () => {
      const server = withDirectory({ id: 1, identity: member('X', 'mine') });
      const first = server.core.step({ type: 'receive', message: from(preVote({ id: 1, term: 0 }, 2), {}) });
      expect(only(first.messages, 'preVoteResponse').sender).to.include({ starts: 1, run: 'r1' });
      if (first.batch !== null)
        server.core.step({ type: 'persisted', batch: first.batch.number, last: first.batch.last });
      const second = server.core.step({ type: 'receive', message: from(preVote({ id: 1, term: 0 }, 2), {}) });
      expect(only(second.messages, 'preVoteResponse').sender).to.include({ starts: 2, run: 'drawn1' });
    });

    it('no server campaigns on a timeout before its incarnation is durable: voters would have to write twice', () => {
      const server = withDirectory({ id: 1 });
      const first = server.core.step({ type: 'tick' });
      for (let tick = 1; tick < 400; tick += 1)
        expect(server.core.step({ type: 'tick' }).messages).to.deep.equal([]);
      if (first.batch !== null)
        server.core.step({ type: 'persisted', batch: first.batch.number, last: first.batch.last });
      const { messages } = server.core.step({ type: 'tick' });
      expect(only(messages, 'preVote', 2).sender).to.include({
        directory: 'drawn1',
        starts: 1,
        run: 'drawn2',
      });
    });

    it('a leader tells the others how far each server has acknowledged, and they tell that server', () => {
      const server = withDirectory({ id: 2, identity: member('X', 'mine') });
      const told = { acknowledgements: [7, 5, 0] };
      server.receive(from(append({ id: 2, term: 1 }, 0, told), {}));
      for (let tick = 0; tick < 400; tick += 1) server.step({ type: 'tick' });
      const { messages } = server.step({ type: 'campaign' });
      expect(only(messages, 'preVote', 1).acknowledged).to.equal(5);
      expect(only(messages, 'preVote', 0).acknowledged).to.equal(7);
    });
  });

  describe('rejected peers', () => {
    for (const type of ['requestVote', 'appendEntries', 'heartbeat'] as const) {
      it(`a ${type} of another cluster is refused before its term is looked at`, () => {
        const server = withDirectory({ id: 0, identity: member('X', 'mine'), log: [1] });
        const receiver = { id: 0, term: 9 };
        const requests = {
          requestVote: requestVote(receiver, 1),
          appendEntries: append(receiver, 1),
          heartbeat: heartbeat(receiver, 1),
        };
        const { messages, mismatches } = server.receive(from(requests[type], { cluster: 'Y' }));
        expect(only(messages, 'refusal').reason).to.equal('cluster');
        expect(server.core.status).to.include({ term: 1, leader: null });
        expect(mismatches).to.deep.equal([{ peer: 1, reason: 'cluster' }]);
        expect(server.receive(from(requests[type], { cluster: 'Y' })).mismatches, 'said once').to.deep.equal(
          [],
        );
      });
    }

    it('servers with other lists of servers refuse each other, with directories or without', () => {
      for (const config of [{}, { hasDirectory: false }]) {
        const server = withDirectory({ id: 0, config });
        const { messages } = server.receive(
          from(requestVote({ id: 0, term: 0 }, 1), { roster: 'other', cluster: null }),
        );
        expect(only(messages, 'refusal').reason).to.equal('roster');
        expect(server.core.status.term).to.equal(0);
      }
    });

    it('a leader without what is committed here is refused, and nothing of its log is taken', () => {
      const server = withDirectory({ id: 1, identity: member('X', 'mine'), log: [1, 1, 1] });
      server.receive(
        from(append({ id: 1, term: 1 }, 0, { prevLogIndex: 3, prevLogTerm: 1, leaderCommit: 3 }), {}),
      );
      expect(server.core.status.commitIndex).to.equal(3);
      const entries = [{ term: 5, index: 2, kind: 'noop', command: '' }] as const;
      const { messages } = server.receive(
        from(append({ id: 1, term: 5 }, 2, { entries, prevLogIndex: 1, prevLogTerm: 1 }), {}),
      );
      expect(only(messages, 'refusal').reason).to.equal('history');
      expect(server.core.status).to.include({ lastIndex: 3, lastTerm: 1 });
      expect([...server.core.status.mismatches]).to.deep.equal([[2, 'history']]);
    });
  });
});
