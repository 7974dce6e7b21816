import { expect } from 'chai';
import { ElectionLog, ELECTIONS_MAX, mergedElections } from '../../src/health/electionLog.js';

describe('dashboard: elections', () => {
  let now: number;
  let log: ElectionLog;
  const change = (term: number, leader: number | null): void =>
    log.roleChanged({ role: 'follower', term, leader });

  beforeEach(() => {
    now = 0;
    log = new ElectionLog(
      () => now,
      () => 1_000_000 + now,
    );
  });

  it('tell who won, for how long there was no leader, and who led before', () => {
    change(1, 0);
    now = 5_000;
    change(1, null);
    change(2, null);
    now = 5_120;
    change(2, 2);
    expect(log.list()).to.deep.equal([
      {
        term: 1,
        leader: 0,
        atMs: 1_000_000,
        leaderlessMs: null,
        previous: null,
        reason: 'no leader was known before',
      },
      {
        term: 2,
        leader: 2,
        atMs: 1_005_120,
        leaderlessMs: 120,
        previous: 0,
        reason: 'server 0, which led term 1, was replaced',
      },
    ]);
  });

  it('count lost leaders, and no leadership transfer, whether this server voted in it or won it', () => {
    change(1, 0);
    change(2, null);
    log.traced([
      { kind: 'ballot', term: 2, ballot: 'vote', candidate: 1, refusal: null, isHandedOver: true },
    ]);
    change(2, 1);
    change(3, null);
    log.traced([
      { kind: 'campaign', term: 2, cause: 'handOver', silentTicks: 0 },
      { kind: 'elected', term: 3, votes: [1, 2] },
    ]);
    change(3, 2);
    change(4, 0);
    expect(log.list().map(({ isHandedOver }) => isHandedOver)).to.deep.equal([
      undefined,
      true,
      true,
      undefined,
    ]);
    expect(log.list()[1]?.reason).to.equal('the leader transferred leadership');
    expect(log.leadersLost).to.equal(1);
  });

  it('are recent for 10 minutes, also when a peer tells of them, and a peer may know of a leadership transfer', () => {
    change(1, 0);
    change(3, 1);
    log.merge([
      { term: 2, agoMs: 599_000, isHandedOver: false },
      { term: 3, agoMs: 0, isHandedOver: true },
    ]);
    log.merge([{ term: 3, agoMs: 0, isHandedOver: false }]);
    expect(log.recent().map(({ term }) => term)).to.have.members([2, 3]);
    now = 1_001;
    expect(log.recent()).to.deep.equal([{ term: 3, agoMs: 1_001, isHandedOver: true }]);
  });

  it('are leadership transfers for all servers when one of them knows it', () => {
    const seen = { term: 2, leader: 1, atMs: 0, leaderlessMs: 1, previous: 0, reason: '' };
    const [merged] = mergedElections([
      { id: 1, elections: [seen] },
      { id: 2, elections: [{ ...seen, atMs: 5, isHandedOver: true }] },
    ]);
    expect(merged).to.include({ isHandedOver: true, atMs: 0, seenBy: 2 });
  });

  it('tell of terms that elected nobody, and of a leader that is elected again', () => {
    change(1, 0);
    change(1, null);
    change(4, 0);
    expect(log.list().at(-1)?.reason).to.equal(
      'server 0 was elected again; 2 terms in between elected nobody',
    );
  });

  it('tell why the winner asked for votes, where its core has said so', () => {
    change(1, 0);
    change(1, null);
    const campaign = { kind: 'campaign', term: 1, cause: 'leaderLost', silentTicks: 3 } as const;
    log.traced([campaign, { kind: 'elected', term: 2, votes: [1, 2] }]);
    change(2, 1);
    expect(log.list().at(-1)?.reason).to.equal(
      'server 0, which led term 1, was replaced; the winner campaigned because the connections of the leader had closed, and it did not answer',
    );
    change(3, 2);
    expect(log.list().at(-1)?.reason).not.to.contain('campaigned');
  });

  it('are not seen where a restored server finds the leader that it knew', () => {
    change(1, 0);
    log.lifecycleChanged();
    change(1, 0);
    expect(log.list()).to.have.length(1);
  });

  it('are remembered up to a limit', () => {
    for (let term = 1; term <= ELECTIONS_MAX + 5; term += 1) change(term, term % 3);
    expect(log.list()).to.have.length(ELECTIONS_MAX);
    expect(log.list().at(-1)?.term).to.equal(ELECTIONS_MAX + 5);
  });

  it('keep their time when the winner has forgotten them, and a server that was cut off learns of them late', () => {
    const told = (atMs: number, leaderlessMs: number) => [
      { term: 3, leader: 4, atMs, leaderlessMs, previous: 1, reason: 'server 1 was lost' },
    ];
    const [merged] = mergedElections([
      { id: 1, elections: told(74_000, 73_500) },
      { id: 2, elections: told(1_010, 900) },
      { id: 3, elections: told(1_000, 800) },
      { id: 4, elections: [] },
    ]);
    expect(merged).to.include({ atMs: 1_000, leaderlessMs: 900, seenBy: 3 });
  });

  it('are one for each term, however many servers tell of it', () => {
    const told = (leaderlessMs: number | null, previous: number | null, reason: string) => [
      { term: 2, leader: 1, atMs: 7, leaderlessMs, previous, reason },
    ];
    const [merged, ...more] = mergedElections([
      { id: 0, elections: told(null, null, 'it had just started') },
      { id: 1, elections: told(80, 3, 'the winner knows') },
      { id: 2, elections: told(120, 3, 'another one knows') },
    ]);
    expect(more).to.deep.equal([]);
    expect(merged).to.include({
      term: 2,
      leader: 1,
      leaderlessMs: 120,
      reason: 'the winner knows',
      seenBy: 3,
    });
  });
});
