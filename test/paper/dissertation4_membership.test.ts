import { expect } from 'chai';
import { defaultRaftConfig } from '../../src/raft/config.js';
import type { RequestedChange } from '../../src/raft/membership/configuration.js';
import { append, heartbeat, only, requestVote } from '../support/coreMessages.js';
import { from } from '../support/directories.js';
import { CoreCluster } from '../support/coreCluster.js';

const add = (id: number): RequestedChange => ({ kind: 'add', id, address: `host${id}:1` });
const remove = (id: number): RequestedChange => ({ kind: 'remove', id });
const move = (id: number): RequestedChange => ({ kind: 'move', id, address: 'elsewhere:1' });

/** Enough heartbeats for a request to time out. */
const UNTIL_REFUSED = 11;

/** The configurations in the log of a process, from its entry `first` on. */
function changesAt(cluster: CoreCluster, name: string, first: number): string[] {
  const { core, status } = cluster.at(name);
  return Array.from({ length: status.lastIndex - first + 1 }, (_, offset) => core.entryAt(first + offset))
    .filter((entry) => entry?.kind === 'configuration')
    .map((entry) => Object.values((JSON.parse(entry?.command ?? '') as { change: object }).change).join(' '));
}

/** Three servers, of which 2 was replaced by 2b. The process of 2 lives on, and knows nothing of that. */
function replaced(): CoreCluster {
  const cluster = CoreCluster.running(3);
  cluster.start('2b');
  cluster.run('0 1 2b');
  expect(cluster.at('0').members).to.equal('0 1 2b');
  return cluster;
}

/** Three voters and the learner 3, whose promotion only the leader has in its log. */
function promoting(): CoreCluster {
  const cluster = CoreCluster.running(3);
  cluster.start('3', { joins: true });
  cluster.change('0', add(3));
  cluster.run('0 1 2');
  cluster.run('0 1 2 3', () => cluster.at('0').members === '0 1 2 3');
  cluster.talk('0');
  return cluster;
}

describe('dissertation, chapter 4: membership changes', () => {
  it('grows from one server to five, shrinks to one, and commits at every size', () => {
    const cluster = CoreCluster.running(1);
    const names = ['0'];
    for (const id of [1, 2, 3, 4]) {
      cluster.start(String(id), { joins: true });
      names.push(String(id));
      cluster.change('0', add(id));
      const isCommitted = cluster.write('0');
      cluster.run(names.join(' '));
      expect([isCommitted(), cluster.at(String(id)).members]).to.deep.equal([true, names.join(' ')]);
    }
    expect(cluster.elect('4', '1 2 3 4')).to.equal(true);
    for (const id of [0, 1, 2, 3]) {
      names.shift();
      cluster.change('4', remove(id));
      const isCommitted = cluster.write('4');
      cluster.run(names.toReversed().join(' '));
      expect([isCommitted(), cluster.at('4').members]).to.deep.equal([true, names.join(' ')]);
    }
  });

  it('gives the number of a removed server to a new one', () => {
    const cluster = CoreCluster.running(3);
    cluster.change('0', remove(1));
    cluster.run('0 2');
    cluster.start('1b', { joins: true });
    cluster.change('0', add(1));
    cluster.run('0 2 1b');
    expect(cluster.at('1b').members).to.equal('0 1b 2');
    expect(cluster.elect('1b', '1b 2')).to.equal(true);
  });

  describe('C1: only the named directory counts', () => {
    it('another directory grants no vote', () => {
      const cluster = CoreCluster.running(3);
      const other = cluster.start('2b');
      const { cluster: id } = cluster.at('0').status;
      const granted = (addressee: string): boolean => {
        const request = from(
          requestVote({ id: 2, term: 5 }, 1),
          { cluster: id, configuration: 1 },
          { addressee },
        );
        return only(
          other.core.step({ type: 'receive', message: request }).messagesAfterPersist,
          'requestVoteResponse',
        ).granted;
      };
      expect([granted('2'), granted(''), granted('2b')]).to.deep.equal([false, false, true]);
    });

    it('a vote from another directory is not counted, even if it is granted', () => {
      const roleAfter = (type: 'preVoteResponse' | 'requestVoteResponse', directory: string): string => {
        const cluster = CoreCluster.running(3);
        const candidate = cluster.at('1');
        const wanted = type === 'preVoteResponse' ? 'preCandidate' : 'candidate';
        cluster.elect('1', '1 2', () => candidate.status.role === wanted);
        const sender = { cluster: candidate.status.cluster, configuration: 1, directory, starts: 9 };
        candidate.step({
          type: 'receive',
          message: from({ type, from: 2, to: 1, term: 2, granted: true }, sender),
        });
        return candidate.status.role;
      };
      expect([roleAfter('preVoteResponse', '2b'), roleAfter('preVoteResponse', '2')]).to.deep.equal([
        'preCandidate',
        'candidate',
      ]);
      expect([roleAfter('requestVoteResponse', '2b'), roleAfter('requestVoteResponse', '2')]).to.deep.equal([
        'candidate',
        'leader',
      ]);
    });

    it('another directory commits nothing, confirms no read, and accepts no conditional commit', () => {
      const cluster = CoreCluster.running(3);
      cluster.start('2b');
      cluster.run('0 2b');
      const isCommitted = cluster.write('0');
      const read = cluster.read('0');
      cluster.run('0 2b');
      expect([isCommitted(), read()]).to.deep.equal([false, undefined]);
      expect(cluster.at('2b').status).to.include({ lastIndex: 2, commitIndex: 1 });
    });

    it('another directory does not believe a conditional commit that was meant for the named one', () => {
      const cluster = CoreCluster.running(3);
      const other = cluster.start('2b');
      const sender = { cluster: cluster.at('0').status.cluster, configuration: 1 };
      const entries = [cluster.at('0').core.entryAt(1) ?? expect.fail()];
      const promised = append({ id: 2, term: 1 }, 0, { entries, commitOnceStored: 1 });
      other.step({ type: 'receive', message: from(promised, sender, { addressee: '2' }) });
      expect(other.status).to.include({ lastIndex: 1, commitIndex: 0 });
    });

    it('the leader forgets the match index when another directory answers', () => {
      const cluster = CoreCluster.running(5);
      cluster.start('4b');
      const isCommitted = cluster.write('0');
      cluster.run('0 4b');
      cluster.talk('0');
      // The named directory answers a heartbeat, but has never received the entry.
      const word = {
        type: 'heartbeatResponse',
        from: 4,
        to: 0,
        term: 1,
        commitIndex: 0,
        sequence: 0,
        readRound: 0,
      } as const;
      const sender = { cluster: cluster.at('0').status.cluster, configuration: 1, directory: '4' };
      cluster.at('0').step({ type: 'receive', message: from(word, sender) });
      cluster.run('0 1');
      expect(isCommitted()).to.equal(false);
    });

    it('a server without a directory follows the log, but never votes, campaigns, or is promoted', () => {
      const cluster = CoreCluster.running(3);
      const isCommitted = cluster.write('0');
      cluster.run('0 1');
      const inMemory = cluster.start('1m', { hasDirectory: false });
      expect([isCommitted(), cluster.elect('2', '2 1m'), cluster.elect('1m', '2 1m')]).to.deep.equal([
        true,
        false,
        false,
      ]);
      cluster.run('0 2 1m');
      expect(inMemory.status).to.include({ commitIndex: 2, leader: 0, standing: null });
      expect(cluster.at('0').status.peers.map(({ isDiskless }) => isDiskless)).to.deep.equal([true, false]);
      expect([
        cluster.at('0').members,
        cluster.elect('1m', '2 1m'),
        cluster.elect('2', '2 1m'),
      ]).to.deep.equal(['0 1 2', false, false]);
    });

    it('two servers without directories do not lead the third', () => {
      const cluster = CoreCluster.running(3);
      for (const name of ['0m', '1m']) cluster.start(name, { hasDirectory: false });
      for (const name of ['0m', '1m', '0m']) cluster.elect(name, '0m 1m');
      const leader = cluster.at('0m').status.role === 'leader' ? '0m' : '1m';
      cluster.at('2').restart();
      cluster.run(`${leader} 0m 1m 2`);
      expect([cluster.at('2').members, cluster.at('2').status.leader]).to.deep.equal(['0 1 2', null]);
    });
  });

  describe('C2: the receiver does not consult its own configuration', () => {
    it('a server votes although it does not know of its promotion', () => {
      const cluster = CoreCluster.running(1);
      cluster.start('1', { joins: true });
      cluster.change('0', add(1));
      cluster.run('0 1', () => cluster.at('0').members === '0 1');
      cluster.at('0').restart();
      cluster.talk('0');
      expect(cluster.at('1').members).to.equal('0 (1)');
      expect(cluster.elect('0', '0 1')).to.equal(true);
    });

    it('a server votes for, and follows, a server that it does not list', () => {
      const cluster = CoreCluster.running(3);
      cluster.start('3', { joins: true });
      cluster.change('0', add(3));
      cluster.run('0 1 3');
      expect([cluster.at('3').members, cluster.at('2').members]).to.deep.equal(['0 1 2 3', '0 1 2']);
      expect(cluster.elect('3', '1 2 3')).to.equal(true);
      expect(cluster.at('2').members).to.equal('0 1 2 3');
    });
  });

  describe('C3: only a named directory campaigns', () => {
    it('a new directory with the whole log is not elected in place of the named one', () => {
      const cluster = CoreCluster.running(3);
      cluster.start('2b');
      cluster.run('0 2b');
      expect([cluster.at('2b').members, cluster.elect('2b', '1 2b')]).to.deep.equal(['0 1 2', false]);
    });
  });

  describe('C4: the newest configuration in the log counts', () => {
    const kinds: Record<string, [start: (cluster: CoreCluster) => string, before: string, after: string]> = {
      'a new learner': [(cluster) => (cluster.change('0', add(3)), '0 1 2'), '0 1 2', '0 1 2 (3)'],
      'a removal': [(cluster) => (cluster.change('0', remove(2)), '0 1 2'), '0 1 2', '0 1'],
      'a move': [(cluster) => (cluster.change('0', move(2)), '0 1 2'), '0 1 2', '0 1 2'],
      'a vacated slot': [(cluster) => (cluster.start('2b'), '0 1 2b'), '0 1 2', '0 1 _'],
      'a promotion': [
        (cluster) => {
          cluster.change('0', add(3));
          cluster.run('0 1 2');
          cluster.start('3', { joins: true });
          return '0 1 2 3';
        },
        '0 1 2 (3)',
        '0 1 2 3',
      ],
    };
    for (const [kind, [start, before, after]] of Object.entries(kinds)) {
      /** Only the leader has the entry. */
      const appended = (): { cluster: CoreCluster; index: number; names: string } => {
        const cluster = CoreCluster.running(3);
        const names = start(cluster);
        const { index } = cluster.at('0').status.configuration;
        cluster.run(names, () => cluster.at('0').status.configuration.index > index);
        cluster.talk('0');
        return { cluster, index, names };
      };

      it(`${kind} counts before its commit, also after a restart`, () => {
        const { cluster, index } = appended();
        cluster.at('0').restart();
        expect(cluster.at('0').members).to.equal(after);
        expect(cluster.at('0').status.configuration.index).to.be.above(index);
      });

      it(`${kind} is undone by a truncation`, () => {
        const { cluster, index } = appended();
        expect(cluster.elect('1', '1 2')).to.equal(true);
        cluster.run('1 2 0');
        expect([cluster.at('0').members, cluster.at('0').status.configuration.index]).to.deep.equal([
          before,
          index,
        ]);
      });

      it(`${kind} is not in a snapshot before its commit, and survives in a later one`, () => {
        const { cluster, names } = appended();
        cluster.at('0').compact();
        cluster.at('0').restart();
        expect(cluster.at('0').members).to.equal(after);
        expect(cluster.elect('0', names)).to.equal(true);
        cluster.run(names);
        const { configuration } = cluster.at('0').status;
        cluster.at('0').compact();
        cluster.at('0').restart();
        expect(cluster.at('0').core.entryAt(configuration.index)).to.equal(undefined);
        expect(cluster.at('0').status.configuration).to.deep.equal(configuration);
      });
    }

    it('a follower takes the configuration from a snapshot', () => {
      const cluster = CoreCluster.running(5);
      cluster.change('0', remove(4));
      cluster.run('0 1 2');
      cluster.at('0').compact();
      cluster.run('0 1 2 3');
      expect([cluster.at('3').status.snapshotIndex, cluster.at('3').members]).to.deep.equal([2, '0 1 2 3']);
    });

    it('a promotion raises the quorum at once, for writes and for reads', () => {
      const cluster = promoting();
      const isCommitted = cluster.write('0');
      const read = cluster.read('0');
      cluster.run('0 1');
      expect([isCommitted(), read()]).to.deep.equal([false, undefined]);
      cluster.run('0 1 3');
      expect([isCommitted(), typeof read()]).to.deep.equal([true, 'number']);
    });

    it('a removed server no longer confirms a read that began before its removal', () => {
      const cluster = CoreCluster.running(3);
      cluster.change('0', remove(2));
      cluster.run('0 1', () => cluster.at('0').members === '0 1');
      const read = cluster.read('0');
      cluster.run('0 2');
      expect(read()).to.equal(undefined);
      cluster.run('0 1');
      expect(read()).to.be.a('number');
    });

    it('votes that were requested under one configuration are not counted under another', () => {
      const cluster = CoreCluster.running(5);
      const candidate = cluster.at('4');
      cluster.elect('4', '2 3 4', () => candidate.status.role === 'candidate');
      const { cluster: id, configuration } = candidate.status;
      candidate.step({ type: 'campaign' });
      // The leader of the same term has shrunk the cluster, and has lost its quorum.
      const command = JSON.stringify({ ...configuration, members: configuration.members.slice(2) });
      const entries = [{ term: 2, index: 2, kind: 'configuration', command }] as const;
      const request = append({ id: 4, term: 2 }, 2, {
        prevLogIndex: 1,
        prevLogTerm: 1,
        entries,
        hasQuorum: false,
      });
      const sender = (directory: string) => ({ cluster: id, configuration: 1, directory, starts: 9 });
      candidate.step({ type: 'receive', message: from(request, sender('2'), { addressee: '4' }) });
      const late = { type: 'requestVoteResponse', from: 3, to: 4, term: 2, granted: true } as const;
      candidate.step({ type: 'receive', message: from(late, sender('3')) });
      expect([candidate.members, candidate.status.role]).to.deep.equal(['2 3 4', 'follower']);
    });
  });

  describe('C5: one change at a time', () => {
    it('a change waits for the commit of the one before', () => {
      const cluster = CoreCluster.running(5);
      cluster.change('0', remove(4));
      cluster.run('0 1 2', () => cluster.at('0').members === '0 1 2 3');
      for (const name of ['1', '2']) cluster.at(name).isDiskFast = false;
      const second = cluster.change('0', remove(3));
      cluster.run('0 1 2');
      expect([second(), cluster.at('0').members]).to.deep.equal([undefined, '0 1 2 3']);
      for (const name of ['1', '2']) cluster.at(name).isDiskFast = true;
      cluster.run('0 1 2');
      expect(cluster.at('0').members).to.equal('0 1 2');
    });

    it('a change waits for a commit in the term of its leader', () => {
      const cluster = CoreCluster.running(4);
      cluster.elect('1', '1 2 3', () => cluster.at('1').status.role === 'leader');
      for (const name of ['2', '3']) cluster.at(name).isDiskFast = false;
      cluster.change('1', remove(0));
      cluster.run('1 2 3');
      expect(cluster.at('1').members).to.equal('0 1 2 3');
    });

    it('a change waits during a leadership transfer, and is then redirected', () => {
      const cluster = CoreCluster.running(3);
      cluster.at('0').step({ type: 'handOver', to: 1 });
      const outcome = cluster.change('0', remove(2));
      cluster.run('0 1 2');
      expect([outcome(), cluster.at('1').status.role, cluster.at('1').members]).to.deep.equal([
        'notLeader',
        'leader',
        '0 1 2',
      ]);
    });
  });

  describe('C6: replacing a directory', () => {
    it('vacates the slot, and then fills it', () => {
      expect(changesAt(replaced(), '0', 2)).to.deep.equal(['vacate 2', 'promote 2']);
    });

    it('a vacant slot counts in the size of the cluster', () => {
      const cluster = CoreCluster.running(4);
      cluster.start('3b');
      cluster.run('0 1 2 3b', () => cluster.at('0').members === '0 1 2 _');
      cluster.run('0 1 2');
      const isCommitted = cluster.write('0');
      cluster.run('0 1');
      expect([cluster.at('0').members, isCommitted()]).to.deep.equal(['0 1 2 _', false]);
    });

    it('waits until the new directory fetches a round of entries within an election timeout', () => {
      const cluster = CoreCluster.running(3);
      const leader = cluster.at('0');
      const newcomer = cluster.start('2b');
      // The newcomer answers heartbeats, but takes longer than an election timeout to store its entries.
      newcomer.isDiskFast = false;
      const heartbeats = Math.ceil(defaultRaftConfig.electionMaxTicks / defaultRaftConfig.heartbeatTicks);
      for (let round = 0; round < 5; round += 1) {
        cluster.run('0 1 2b', undefined, heartbeats);
        cluster.write('0');
        cluster.talk('0 1 2b');
        newcomer.flush();
      }
      expect([leader.members, newcomer.status.lastIndex > 2]).to.deep.equal(['0 1 2', true]);
      newcomer.isDiskFast = true;
      cluster.run('0 1 2b');
      expect(leader.members).to.equal('0 1 2b');
    });
  });

  describe('C7: a change needs a live majority of the new configuration', () => {
    it('a removal is refused if the servers that remain do not answer, however recently they did', () => {
      const cluster = CoreCluster.running(3);
      const outcome = cluster.change('0', remove(2));
      cluster.run('0 2', undefined, UNTIL_REFUSED);
      expect([outcome(), cluster.at('0').members]).to.deep.equal(['noMajority', '0 1 2']);
    });

    it('a slot is not vacated while its directory may be needed', () => {
      const cluster = CoreCluster.running(3);
      cluster.start('2b');
      cluster.run('0 2b');
      expect(cluster.at('0').members).to.equal('0 1 2');
    });

    it('an answer from long ago proves nothing', () => {
      const cluster = CoreCluster.running(5);
      const outcome = cluster.change('0', remove(4));
      cluster.run('0 1', undefined, 1);
      cluster.run('0', undefined, 5);
      cluster.run('0 2', undefined, 5);
      expect(outcome()).to.equal('noMajority');
    });

    it('the leader of two removes the other, which is down', () => {
      const cluster = CoreCluster.running(2);
      cluster.change('0', remove(1));
      const isCommitted = cluster.write('0');
      cluster.run('0');
      expect([cluster.at('0').members, isCommitted()]).to.deep.equal(['0', true]);
    });
  });

  describe('C8: the newest log never lies only with a server that may not campaign', () => {
    it('a leader does not remove itself', () => {
      expect(CoreCluster.running(3).change('0', remove(0))()).to.equal('isLeader');
    });

    it('a learner is sent only committed entries', () => {
      const cluster = promoting();
      cluster.elect('1', '1 2', () => cluster.at('1').status.role === 'leader');
      cluster.run('1 3');
      expect(cluster.at('3').status).to.include({ leader: 1, lastTerm: 1 });
      cluster.at('0').restart();
      expect(cluster.elect('0', '0 2 3') || cluster.elect('0', '0 2 3')).to.equal(true);
    });

    it('a removed server is sent nothing', () => {
      const cluster = CoreCluster.running(3);
      cluster.change('0', remove(2));
      cluster.run('0 1 2');
      expect([cluster.at('0').members, cluster.at('2').status.lastIndex]).to.deep.equal(['0 1', 1]);
    });
  });

  describe('C9: a directory that loses its slot is retired', () => {
    it('a removed server that returns causes no election, and stops, also after a restart', () => {
      const cluster = CoreCluster.running(3);
      cluster.change('0', remove(2));
      cluster.run('0 1');
      cluster.elect('2', '1 2');
      expect([cluster.at('1').status.term, cluster.at('2').core.isReplaced]).to.deep.equal([1, true]);
      cluster.at('2').restart();
      expect(cluster.at('2').core.isReplaced).to.equal(true);
    });

    it('its messages are refused before their term is looked at, also after a restart from a snapshot', () => {
      const cluster = replaced();
      const follower = cluster.at('1');
      follower.compact();
      follower.restart();
      const sender = { cluster: follower.status.cluster, configuration: 1, directory: '2' };
      const { messages } = follower.core.step({
        type: 'receive',
        message: from(heartbeat({ id: 1, term: 9 }, 2), sender),
      });
      expect([only(messages, 'refusal').retired, follower.status.term]).to.deep.equal(['2', 1]);
    });

    it('a replaced process that restarts does not take the slot back', () => {
      const cluster = replaced();
      cluster.at('2').restart();
      cluster.run('0 1 2');
      expect([cluster.at('0').members, cluster.at('2').core.isReplaced]).to.deep.equal(['0 1 2b', true]);
    });

    it('a process does not stop for a change that is not committed, because it may be needed', () => {
      const cluster = CoreCluster.running(3);
      cluster.change('0', remove(2));
      cluster.run('0 1', () => cluster.at('0').members === '0 1');
      cluster.elect('2', '0 2');
      expect(cluster.at('2').core.isReplaced).to.equal(false);
      expect(cluster.elect('1', '1 2')).to.equal(true);
    });

    it('the acknowledgements of its successor do not make it look rolled back, which would give it a new id', () => {
      const cluster = CoreCluster.running(5);
      cluster.start('4b');
      cluster.run('0 1 2 4b');
      cluster.write('0');
      cluster.run('0 1 2 4b');
      // Server 3 has the first configuration, and hears what the leader's voters have acknowledged.
      const probe = append({ id: 3, term: 1 }, 0, {
        prevLogIndex: 4,
        prevLogTerm: 1,
        acknowledgements: [4, 4, 4, 1, 4],
      });
      const sender = { cluster: cluster.at('0').status.cluster, configuration: 3, directory: '0', starts: 9 };
      cluster.at('3').step({ type: 'receive', message: from(probe, sender, { addressee: '3' }) });
      cluster.elect('3', '3 4');
      expect(cluster.at('4').status.standing).to.equal('voter');
    });
  });

  describe('requests', () => {
    it('a late retry does not undo a newer change', () => {
      const cluster = CoreCluster.running(3);
      for (const change of [add(3), remove(3)]) {
        cluster.change('0', change);
        cluster.run('0 1 2');
      }
      expect(cluster.change('0', add(3), 1)()).to.equal('staleConfiguration');
    });

    it('a request whose goal is reached succeeds, and changes nothing', () => {
      const cluster = CoreCluster.running(3);
      for (const change of [add(3), add(3), remove(7), move(1), move(1)]) {
        const outcome = cluster.change('0', change, change.kind === 'move' ? undefined : 1);
        cluster.run('0 1 2');
        expect(outcome()).to.be.a('number');
      }
      expect(changesAt(cluster, '0', 2)).to.deep.equal(['add 3', 'move 1']);
    });

    it('says what is in the way', () => {
      const cluster = CoreCluster.running(3);
      const outcomes = [
        cluster.change('0', add(1)),
        cluster.change('0', move(3)),
        cluster.change('1', add(3)),
        cluster.change('0', add(3)),
        cluster.change('0', add(4)),
        CoreCluster.running(3, { hasDirectory: false }).change('0', add(3)),
      ];
      expect(outcomes.map((outcome) => outcome())).to.deep.equal([
        'isMember',
        'notMember',
        'notLeader',
        undefined,
        'changeInProgress',
        'inMemory',
      ]);
    });
  });
});
