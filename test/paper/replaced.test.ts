import { expect } from 'chai';
import type { Message, Sender } from '../../src/raft/types.js';
import {
  append,
  chunkOf,
  heartbeat,
  only,
  preVote,
  requestVote,
  snapshotOf,
} from '../support/coreHarness.js';
import { admit, agree, from, leader, member, Server } from '../support/directories.js';

const admission = (index: number, command: string) => ({ term: 1, index, kind: 'admit', command }) as const;

/** Server 2 runs twice: with the directory `new2`, which the cluster has promoted, and still with `old2`. */
const fresh = { directory: 'new2' };
const old = { directory: 'old2' };
const inPlaceOfOld2 = { entries: [admission(1, '2 new2')] };

/** A follower with the entry that promotes `new2` in its log. */
function follower(id: 0 | 1, leaderCommit: number, identity = member('X', 'mine')): Server {
  const server = new Server(id, identity);
  const other = { from: id === 0 ? 1 : 0, to: { id, term: 1 } };
  server.receive(from(append(other.to, other.from, { ...inPlaceOfOld2, leaderCommit }), {}));
  return server;
}

/** Server 0 after it has asked for votes, and what it is once server 2 has given its own from this directory. */
function roleAfterVote(server: Server, sender: Partial<Sender>): string {
  server.step({ type: 'campaign' });
  const answer = { from: 1, to: 0, granted: true } as const;
  const { term } = server.core.status;
  server.receive(from({ type: 'preVoteResponse', ...answer, term: term + 1 }, { directory: 'd1' }));
  expect(server.core.status.role).to.equal('candidate');
  server.receive(from({ type: 'requestVoteResponse', ...answer, from: 2, term: term + 1 }, sender));
  return server.core.status.role;
}

/** A leader whose log promotes `new2` at index 2; of that entry only server 1 may have heard. */
function admittingLeader(isCommitted: boolean): Server {
  const server = leader();
  const all = admit(server, 2, 'new2');
  expect(server.core.entryAt(2)).to.include({ kind: 'admit', command: '2 new2' });
  if (isCommitted) agree(server, all, [1]);
  expect(server.core.status.commitIndex).to.equal(isCommitted ? 2 : 1);
  return server;
}

describe('a directory that was replaced while its process is still running, in a cluster without a configuration', () => {
  for (const [what, commitIndex] of [
    ['as soon as the entry is there that names the other one', 0],
    ['when that entry is committed', 1],
  ] as const) {
    it(`its vote does not count ${what}; that of the other directory does`, () => {
      expect(roleAfterVote(follower(0, commitIndex), old)).to.equal('candidate');
      expect(roleAfterVote(follower(0, commitIndex), fresh)).to.equal('leader');
    });
  }

  for (const isCommitted of [false, true]) {
    it(`its acknowledgement commits nothing, the entry that replaces it ${isCommitted ? '' : 'not '}being committed`, () => {
      const server = admittingLeader(isCommitted);
      const { lastIndex, commitIndex } = server.core.status;
      server.step({ type: 'propose', proposals: [{ request: 1, command: 'x' }] });
      const answer = { type: 'appendEntriesResponse', to: 0, from: 2, term: 1, success: true } as const;
      const rest = { matchIndex: lastIndex + 1, commitIndex, sequence: 0, readRound: 0, conflict: null };
      server.receive(from({ ...answer, ...rest }, { directory: 'd2' }));
      expect(server.core.status.commitIndex).to.equal(commitIndex);
    });
  }

  it('confirms no read', () => {
    const readable = (directory: string): number[] => {
      const server = admittingLeader(true);
      const { all } = server.step({ type: 'read', reads: [{ request: 2 }] });
      const { readRound } = only(all, 'appendEntries', 1);
      const word = { type: 'heartbeatResponse', from: 2, to: 0, term: 1, commitIndex: 1 } as const;
      const answered = server.receive(from({ ...word, sequence: 0, readRound }, { directory }));
      return answered.readable.map(({ request }) => request);
    };
    expect([readable('d2'), readable('new2')]).to.deep.equal([[], [2]]);
  });

  it('does not count after a restart either, when the entry has been compacted away', () => {
    const { identity } = follower(0, 1);
    expect(identity?.admitted).to.deep.equal({ 2: { directory: 'new2', index: 1 } });
    expect(roleAfterVote(new Server(0, identity), old)).to.equal('candidate');
    expect(roleAfterVote(new Server(0, identity), fresh)).to.equal('leader');
  });

  it('does not count for a follower that got a snapshot in place of the entry', () => {
    const server = new Server(0, member('X', 'mine'));
    const admissions = { 2: { directory: 'new2', index: 1 } };
    const snapshot = snapshotOf(1, 5, 2);
    server.receive(from(chunkOf({ id: 0, term: 1 }, 1, snapshot, 0, { admissions }), {}));
    expect(server.identity?.admitted).to.deep.equal(admissions);
    expect(roleAfterVote(server, old)).to.equal('candidate');
  });

  it('a leader sends the committed promotions with its snapshot', () => {
    const admitted = { 2: { directory: 'new2', index: 1 } };
    const server = new Server(0, { ...member('X', 'mine'), admitted }, [], {}, snapshotOf(1, 5));
    expect(roleAfterVote(server, fresh)).to.equal('leader');
    const refused = { success: false, matchIndex: 0, commitIndex: 0, conflict: { term: 0, index: 1 } };
    const word = { type: 'appendEntriesResponse', from: 1, to: 0, sequence: 1, readRound: 0 } as const;
    const { term } = server.core.status;
    const { all } = server.receive(from({ ...word, ...refused, term }, { directory: 'd1' }));
    expect(only(all, 'installSnapshot', 1).admissions).to.deep.equal(admitted);
  });

  it('its incarnation does not overwrite that of the newer directory', () => {
    const server = follower(0, 1);
    server.receive(from(requestVote({ id: 0, term: 1 }, 2), fresh));
    server.receive(from(requestVote({ id: 0, term: 2 }, 2), old));
    expect(server.identity?.met[2]?.directory).to.equal('new2');
  });

  it('people are told once, and only when it is final', () => {
    const word = (): Message => from(preVote({ id: 0, term: 1 }, 2), old);
    expect(follower(0, 0).receive(word()).mismatches).to.deep.equal([]);
    const server = follower(0, 1);
    expect(server.receive(word()).mismatches).to.deep.equal([{ peer: 2, reason: 'replaced' }]);
    server.receive(from(preVote({ id: 0, term: 1 }, 2), fresh));
    expect(server.receive(word()).mismatches).to.deep.equal([]);
    expect([...server.core.status.mismatches], 'a healthy server stays ready').to.deep.equal([]);
  });

  describe('as it sees itself', () => {
    /** The old process of server 2, a voter that hears leaders. */
    function oldProcess(): Server {
      const server = new Server(2, member('X', 'old2'));
      server.receive(from(heartbeat({ id: 2, term: 1 }, 0), {}));
      return server;
    }
    const isCommitted = (committed: boolean) => ({
      admitted: { directory: 'new2', index: 1, isCommitted: committed },
    });

    it('it neither votes nor campaigns once its own log names the other directory', () => {
      const server = oldProcess();
      server.receive(from(append({ id: 2, term: 1 }, 0, inPlaceOfOld2), {}));
      const { all } = server.receive(
        from(requestVote({ id: 2, term: 1 }, 1, { lastLogIndex: 9, lastLogTerm: 1 }), {}),
      );
      expect(only(all, 'requestVoteResponse').granted).to.equal(false);
      server.step({ type: 'campaign' });
      expect([server.core.status.role, server.core.isReplaced]).to.deep.equal(['follower', false]);
    });

    it('it counts again when that entry is overwritten: it was not committed, and the server may be needed', () => {
      const server = oldProcess();
      server.receive(from(append({ id: 2, term: 1 }, 0, inPlaceOfOld2), {}));
      const entries = [{ term: 2, index: 1, kind: 'noop', command: '' }] as const;
      server.receive(from(append({ id: 2, term: 2 }, 1, { entries }), {}));
      server.step({ type: 'campaign' });
      expect(server.core.status.role).to.equal('preCandidate');
    });

    it('it is out for good once the entry is committed, whoever says so, also when it leads', () => {
      const follows = oldProcess();
      follows.receive(from(append({ id: 2, term: 1 }, 0, { ...inPlaceOfOld2, leaderCommit: 1 }), {}));
      expect(follows.core.isReplaced).to.equal(true);

      const leads = leader();
      const word = { type: 'heartbeatResponse', from: 1, to: 0, term: 1, commitIndex: 1 } as const;
      const answer = { ...word, sequence: 0, readRound: 0 };
      leads.receive(from(answer, { directory: 'd1' }, isCommitted(false)));
      expect([leads.core.status.role, leads.core.isReplaced]).to.deep.equal(['leader', false]);
      leads.receive(from(answer, { directory: 'd1' }, isCommitted(true)));
      expect([leads.core.status.role, leads.core.isReplaced]).to.deep.equal(['follower', true]);
      leads.step({ type: 'campaign' });
      expect(leads.core.status.role).to.equal('follower');
    });

    it('acknowledgements of the other directory do not mark it as rolled back, which would get it promoted again', () => {
      const server = oldProcess();
      server.receive(from(heartbeat({ id: 2, term: 1 }, 0), {}, { ...isCommitted(false), acknowledged: 7 }));
      expect(server.identity).to.include({ directory: 'old2', standing: 'voter' });
      server.receive(from(heartbeat({ id: 2, term: 1 }, 0), {}, { acknowledged: 7 }));
      expect(server.identity).to.include({ standing: 'learner' });
    });

    it('does not return when it is restarted', () => {
      const unaware = new Server(2, member('X', 'old2'));
      unaware.receive(from(heartbeat({ id: 2, term: 1 }, 0), {}, isCommitted(true)));
      expect(unaware.core.isReplaced).to.equal(true);
      expect(new Server(2, unaware.identity).core.isReplaced).to.equal(true);
    });
  });
});
