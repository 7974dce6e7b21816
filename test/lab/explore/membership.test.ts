import { expect } from 'chai';
import type { ClusterState } from '../../../lab/explore/cluster.js';
import { heal, settle } from '../../../lab/explore/healing.js';
import type { LocalKind } from '../../../lab/explore/hostInput.js';
import { modelWith, type ClusterModel, type Place } from '../../../lab/explore/model.js';
import { RuleBroken, StateSpace } from '../../../lab/explore/space.js';
import { startOf } from '../../../lab/explore/starts.js';
import { Leader } from '../../../src/raft/leader.js';
import { MembershipChanges } from '../../../src/raft/membership/changes.js';
import type { Configuration } from '../../../src/raft/membership/configuration.js';
import { Membership } from '../../../src/raft/membership/membership.js';
import { RaftState } from '../../../src/raft/state.js';
import { plantedIn } from './support.js';

/** A move, after which these processes exchange messages until they are idle, or the condition holds. */
type Step = readonly [LocalKind, Place, among: readonly Place[], until?: (cluster: ClusterState) => boolean];

function played(model: Partial<ClusterModel>, steps: readonly Step[]): ClusterState {
  const cluster = startOf(new StateSpace(modelWith({ disks: 'instant', directories: true, ...model })));
  for (const [kind, place, among, until] of steps) {
    cluster.make({ kind, place });
    settle(cluster, among, () => until?.(cluster) === true);
  }
  return cluster;
}

/** The rule that the steps break, or the liveness check after them. */
function ruleBrokenBy(model: Partial<ClusterModel>, steps: readonly Step[]): string | undefined {
  try {
    heal(played(model, steps));
    return undefined;
  } catch (error) {
    if (error instanceof RuleBroken) return error.rule;
    throw error;
  }
}

const leads = (place: Place) => (cluster: ClusterState) => cluster.hostAt(place).role === 'leader';
const holds = (place: Place, index: number) => (cluster: ClusterState) =>
  cluster.hostAt(place).lastIndex >= index;

describe('model checker: configurations', () => {
  describe('a replaced process returns, and then another disk is lost', () => {
    const model = { start: 'replaced', wipes: 1 } as const;
    const heartbeat: Step = ['heartbeat', 0, [0, 1, 2], holds(0, 4)];
    const steps: Step[] = [['kill', 2, []], heartbeat, heartbeat, heartbeat, ['wipe', 1, []]];

    it('does not stall the cluster', () => expect(ruleBrokenBy(model, steps)).to.equal(undefined));

    describe('in a core that retires no directory', () => {
      const { adopt } = RaftState.prototype as unknown as { adopt: (entry: unknown) => Configuration };
      plantedIn(Membership.prototype, { isRetired: () => false, retire: () => undefined });
      plantedIn(RaftState.prototype, {
        adopt(entry: unknown): Configuration {
          return { ...adopt.call(this, entry), retired: [] };
        },
      });

      it('stalls the cluster', () => expect(ruleBrokenBy(model, steps)).to.equal('liveness'));
    });
  });

  describe('a server that the first configuration does not name loses its disk', () => {
    const steps: Step[] = [
      ['timeout', 0, [0, 1], holds(1, 1)],
      ['heartbeat', 0, [0, 2]],
      ['propose', 0, [0, 2]],
      ['heartbeat', 0, [0, 2]],
      ['wipe', 2, []],
      ['timeout', 1, [1, 2]],
    ];

    it('loses nothing', () => expect(ruleBrokenBy({ wipes: 1 }, steps)).to.equal(undefined));

    describe('in a core that counts that server', () => {
      plantedIn(Membership.prototype, { counts: () => true });
      plantedIn(Leader.prototype, {
        sendableTo(this: { state: RaftState }): number {
          return this.state.log.lastIndex;
        },
      });

      it('is found at the first commit', () =>
        expect(ruleBrokenBy({ wipes: 1 }, steps)).to.equal('committed entries are on a majority'));
    });
  });

  describe('the first leader loses its disk, and bootstraps another cluster in the same term', () => {
    const steps: Step[] = [
      ['timeout', 0, [0, 1], holds(1, 1)],
      ['wipe', 0, [0]],
      ['timeout', 0, [0, 2]],
    ];

    it('leaves one cluster, with all three servers', () => {
      const cluster = played({ wipes: 1 }, steps);
      expect(cluster.history.forks).to.have.length(2);
      heal(cluster);
      const ids = [0, 1, 2].map((place) => cluster.hostAt(place).disk.durable.identity?.cluster);
      expect(ids).to.deep.equal([0, 1, 2].map(() => cluster.history.forks[1]?.cluster));
    });

    describe("in a core that keeps the other cluster's entry", () => {
      plantedIn(Membership.prototype, { dropForeignLog: () => undefined });

      it('mixes the two histories', () =>
        expect(ruleBrokenBy({ wipes: 1 }, steps)).to.equal('committed entries are on a majority'));
    });
  });

  it('gives no vote to a server that is restarted without its directory', () => {
    const steps: Step[] = [
      ['diskless', 1, []],
      ['timeout', 2, [1, 2]],
    ];
    expect(played({ start: 'lagging' }, steps).hostAt(2).role).to.equal('preCandidate');
    expect(ruleBrokenBy({ start: 'lagging' }, steps)).to.equal(undefined);
  });

  describe('two leaders of four servers each remove a server', () => {
    const model = { servers: 4, start: 'leader', changes: 2 } as const;
    const steps: Step[] = [
      ['remove3', 0, [0, 1], holds(0, 2)],
      ['kill', 0, [0]],
      ['timeout', 1, [1, 2, 3], leads(1)],
      ['remove0', 1, [1, 3]],
      ['heartbeat', 1, [1, 3]],
      ['timeout', 0, [0, 2]],
      ['timeout', 0, [0, 2]],
    ];

    it('loses nothing', () => expect(ruleBrokenBy(model, steps)).to.equal(undefined));

    describe('in a core that does not wait for a commit in its own term (the bug of 2015)', () => {
      plantedIn(MembershipChanges.prototype, {
        get mayChange(): boolean {
          const { commitIndex, configuration } = (this as unknown as { state: RaftState }).state;
          return commitIndex >= configuration.index;
        },
      });

      it('elects a leader that lacks a committed entry', () =>
        expect(ruleBrokenBy(model, steps)).to.equal('leader completeness'));
    });
  });

  it('grows a cluster from one server to three', () => {
    const cluster = played({ start: 'leader', spare: 2, changes: 2 }, [
      ['add', 0, [0, 1, 2]],
      ['add', 0, [0, 1, 2]],
    ]);
    heal(cluster);
    expect(cluster.space.hostIn(cluster.hostAt(2)).core?.status).to.include({ standing: 'voter' });
  });

  it('gives a cluster of an earlier release its first configuration', () => {
    const model = { start: 'leader', legacy: true, changes: 1 } as const;
    expect(played(model, []).hostAt(2).isConfigured).to.equal(false);
    expect(played(model, [['upgrade', 0, [0, 1, 2]]]).hostAt(2).isConfigured).to.equal(true);
  });
});
