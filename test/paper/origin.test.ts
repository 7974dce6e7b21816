import { expect } from 'chai';
import type { Entry, Message, Sender } from '../../src/raft/types.js';
import { append, heartbeat, only, requestVote } from '../support/coreHarness.js';
import { from, Server } from '../support/directories.js';
import { MembershipCluster } from '../support/membershipCluster.js';

const inMemory = { cluster: null, directory: '', starts: 0, run: '' } as const;
const originOf = (first?: Entry): number | undefined => Number(first?.command ?? '') || undefined;
const first = (origin: number | undefined): Entry[] => [
  { term: 1, index: 1, kind: 'command', command: String(origin ?? '') },
];

/** Server 0 in memory, in term 2, whose log has this origin. */
function follower(origin: number | undefined, isCommitted: boolean): Server {
  const server = new Server(0, null, [], { hasDirectory: false, originOf });
  const entries = first(origin);
  server.receive(
    from(append({ id: 0, term: 2 }, 1, { entries, leaderCommit: Number(isCommitted) }), inMemory),
  );
  return server;
}

function outcomeOf(server: Server, message: Message, sender: Partial<Sender>): string {
  const { all } = server.receive(from(message, { ...inMemory, ...sender }));
  if (server.core.isOutranked) return 'starts over';
  if (all.some(({ type }) => type === 'refusal')) return `refuses in term ${server.core.status.term}`;
  return server.core.status.lastIndex === 0 ? 'drops its log' : 'keeps its log';
}

describe('a log in memory with the origin 5', () => {
  const open = { isOriginOpen: true } as const;
  const leader = (term: number): Message => heartbeat({ id: 0, term }, 1);
  const candidate = requestVote({ id: 0, term: 9 }, 2);

  for (const { isCommitted, meets, message, sender, outcome } of [
    {
      isCommitted: true,
      meets: 'a later committed one of an earlier term',
      message: leader(1),
      sender: { origin: 6 },
      outcome: 'starts over',
    },
    {
      isCommitted: true,
      meets: 'an earlier committed one of a later term',
      message: leader(9),
      sender: { origin: 4 },
      outcome: 'refuses in term 2',
    },
    {
      isCommitted: true,
      meets: 'a later uncommitted one',
      message: leader(9),
      sender: { origin: 6, ...open },
      outcome: 'refuses in term 2',
    },
    {
      isCommitted: true,
      meets: 'its own',
      message: leader(2),
      sender: { origin: 5, ...open },
      outcome: 'keeps its log',
    },
    {
      isCommitted: true,
      meets: 'a log without an origin',
      message: leader(9),
      sender: {},
      outcome: 'keeps its log',
    },
    {
      isCommitted: true,
      meets: 'a later one of another cluster file',
      message: leader(9),
      sender: { origin: 6, roster: 'other' },
      outcome: 'refuses in term 2',
    },
    {
      isCommitted: false,
      meets: 'an earlier committed one',
      message: candidate,
      sender: { origin: 4 },
      outcome: 'drops its log',
    },
    {
      isCommitted: false,
      meets: 'the uncommitted one of its leader',
      message: leader(2),
      sender: { origin: 4, ...open },
      outcome: 'drops its log',
    },
    {
      isCommitted: false,
      meets: 'the uncommitted one of a former leader',
      message: leader(1),
      sender: { origin: 6, ...open },
      outcome: 'keeps its log',
    },
    {
      isCommitted: false,
      meets: 'the uncommitted one of a candidate',
      message: candidate,
      sender: { origin: 6, ...open },
      outcome: 'keeps its log',
    },
  ])
    it(`that is ${isCommitted ? '' : 'not '}committed, and meets ${meets}: the server ${outcome}`, () => {
      expect(outcomeOf(follower(5, isCommitted), message, sender)).to.equal(outcome);
    });

  it('is named in the refusal, so that the other server drops its own', () => {
    const { all } = follower(5, true).receive(from(leader(2), { ...inMemory, origin: 4 }));
    const refusal = { ...only(all, 'refusal'), from: 1, to: 0 };
    const other = follower(4, true);
    expect([other.receive(refusal).mismatches, other.core.isOutranked]).to.deep.equal([[], true]);
  });
});

describe('a log in memory without an origin', () => {
  it('is never dropped', () => {
    const message = heartbeat({ id: 0, term: 9 }, 1);
    expect(outcomeOf(follower(undefined, true), message, { origin: 6 })).to.equal('keeps its log');
  });
});

describe('a leader in memory', () => {
  it('gives no read index to a follower that has not answered yet, and may hold another log', () => {
    const cluster = new MembershipCluster(3, { hasDirectory: false, originOf });
    cluster.elect('0', '0 1');
    cluster
      .at('0')
      .step({ type: 'read', reads: [1, 2].map((follower) => ({ request: follower, follower })) });
    cluster.run('0 1');
    expect(Object.fromEntries(cluster.at('0').outcomes)).to.deep.equal({ 1: 1, 2: 'notLeader' });
  });
});
