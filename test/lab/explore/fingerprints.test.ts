import { expect } from 'chai';
import type { ClusterState } from '../../../lab/explore/cluster.js';
import { renamingsOf } from '../../../lab/explore/digest.js';
import { modelWith, pricesOf, type ClusterModel } from '../../../lab/explore/model.js';
import { collisionChance, SLOT_BYTES, VisitedSet } from '../../../lab/explore/visited.js';
import { statesAlong } from './support.js';

function endOf(model: Partial<ClusterModel>, moves: string): ClusterState {
  const [end] = statesAlong(model, moves).slice(-1);
  if (end === undefined) throw new Error('a story has a start');
  return end;
}

/** Whether the two stories end in one state. */
function meet(model: Partial<ClusterModel>, one: string, other: string): boolean {
  const visited = new VisitedSet();
  visited.add(endOf(model, one), 0);
  return !visited.add(endOf(model, other), 0);
}

/** `a` wins with the vote of `b`, and commits with `c`. With directories, `a` must have heard from `c` to name it. */
function election(a: number, b: number, c: number, directories = false): string {
  const exchange = (to: number, type: string): string =>
    `deliver:${a}-${to}:${type} deliver:${to}-${a}:${type}Response`;
  return [
    `timeout:${a}`,
    exchange(b, 'preVote'),
    ...(directories && c !== b ? [exchange(c, 'preVote')] : []),
    exchange(b, 'requestVote'),
    exchange(c, 'appendEntries'),
  ].join(' ');
}

describe('model checker: fingerprints', () => {
  for (const directories of [false, true]) {
    const model = { disks: 'instant', directories } as const;
    const which = directories ? 'with directories' : 'without directories';

    it(`treats a run with permuted server ids as the same, ${which}`, () => {
      for (const [a = 0, b = 0, c = 0] of renamingsOf(3))
        expect(meet(model, election(0, 1, 2, directories), election(a, b, c, directories))).to.equal(true);
    });

    it(`distinguishes a run in which one server plays the roles of two, ${which}`, () => {
      expect(meet(model, election(0, 1, 2, directories), election(0, 1, 1))).to.equal(false);
    });
  }

  it('distinguishes permuted runs without symmetry reduction', () => {
    expect(meet({ disks: 'instant', symmetry: false }, election(0, 1, 2), election(1, 2, 0))).to.equal(false);
  });

  it('ignores the order in which messages were sent', () => {
    expect(meet({ symmetry: false }, 'timeout:0 timeout:1', 'timeout:1 timeout:0')).to.equal(true);
  });

  it('ignores sequence numbers, so that a round of heartbeats changes nothing', () => {
    const round = [
      'heartbeat:0',
      ...[1, 2].map((to) => `deliver:0-${to}:appendEntries deliver:${to}-0:appendEntriesResponse`),
    ];
    expect(meet({ start: 'leader' }, '', round.join(' '))).to.equal(true);
  });

  it('distinguishes the append in flight from an equal one that has timed out', () => {
    const twice = 'heartbeat:0 giveUp:0-1:appendEntries heartbeat:0';
    expect(
      meet({ start: 'leader' }, `${twice} deliver:0-1:appendEntries`, `${twice} deliver:0-1:appendEntries:2`),
    ).to.equal(false);
  });

  for (const [kind, table] of [
    ['its own', undefined],
    ['a shared', new SharedArrayBuffer(16 * SLOT_BYTES)],
  ] as const) {
    it(`visits a state again only if more of some budget is left, in ${kind} table`, () => {
      const visited = new VisitedSet(table);
      const state = endOf({}, '');
      const price = pricesOf(modelWith({ kills: 2, losses: 1 }));
      const budgets = [
        2 * price.kills,
        price.kills,
        price.losses,
        price.kills + price.losses,
        2 * price.kills,
        0,
      ];
      expect(budgets.map((budget) => visited.add(state, budget))).to.deep.equal([
        true,
        false,
        true,
        true,
        false,
        false,
      ]);
    });
  }

  it('computes the probability of a collision', () => {
    expect(collisionChance(50e6, 6)).to.be.within(4e-4, 5e-4);
  });
});
