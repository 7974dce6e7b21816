import { expect } from 'chai';
import type { Fault } from '../../../lab/sim/faults.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import type { Plan } from '../../../lab/sim/plan.js';
import { runPlan, type RunResult } from '../../../lab/sim/run.js';
import { MembershipChanges } from '../../../src/raft/membership/changes.js';
import { plantedIn } from '../explore/support.js';
import { pinnedPlan } from './pinnedPlan.js';

/** Three quiet servers whose messages take 50 ms, but for these faults. */
function run(faults: readonly Fault[], changes: Partial<Plan> = {}): Promise<RunResult> {
  const plan: Plan = {
    ...pinnedPlan(1, { servers: 3, chaosMs: 9_000, kinds: [], conditions: ['liveness'] }),
    network: { latencyMinMs: 50, latencyMaxMs: 50, tail: 0, tailMs: 0, loss: 0, duplication: 0 },
    disk: { writeMinMs: 0, writeMaxMs: 0 },
    clients: [],
    faults,
    ...changes,
  };
  return runPlan(plan, { checkHistory: checkClientHistory });
}

const add = { kind: 'addMember', forMs: 2_000, choice: 0, startAfterMs: 0, isOldKept: true } as const;

describe('simulated membership changes', () => {
  it('grow a cluster, remove its leader, and use that number again', async () => {
    const { violation, counts } = await run(
      [
        { ...add, atMs: 500 },
        { ...add, atMs: 2_000 },
        { kind: 'removeMember', atMs: 4_000, forMs: 2_000, target: 'leader', isStopped: false },
        { ...add, atMs: 7_000 },
      ],
      { initialServers: 1 },
    );
    expect(violation?.message).to.equal(undefined);
    expect(Object.fromEntries(counts.changes)).to.deep.equal({ add: 3, promote: 3, remove: 1 });
  });

  it('are generated beside the other conditions', async () => {
    const plan = pinnedPlan(1, { conditions: ['members', 'levels', 'lostDisks', 'twins', 'liveness'] });
    // Only a cluster that began below level 2 needs the change `upgrade`.
    const levels = {
      older: [],
      afterMs: 0,
      ...plan.levels,
      olderLevels: Array<number>(plan.servers).fill(1),
    };
    const { violation, counts } = await runPlan({ ...plan, levels }, { checkHistory: checkClientHistory });
    expect(violation?.message).to.equal(undefined);
    expect([...counts.changes.keys()]).to.include.members(['upgrade', 'add', 'promote', 'move', 'remove']);
  });

  describe('that remove a server which the cluster needs', () => {
    const removal = { kind: 'removeMember', forMs: 2_000, target: 1, isStopped: true } as const;
    const transfer = { kind: 'handOver', atMs: 2_500, forMs: 1, to: 0, killAfterMs: null } as const;
    const longAfterLoss: Fault[] = [
      transfer,
      { kind: 'wipe', atMs: 3_500, forMs: 9_000, targets: [2] },
      { ...removal, atMs: 6_000 },
    ];

    it('are refused', async () => {
      const { violation, counts } = await run(longAfterLoss);
      expect(violation?.message).to.equal(undefined);
      expect(counts.changes.has('remove')).to.equal(false);
    });

    it('end in an excused stall if the disk is lost just after it has confirmed the change', async () => {
      const { violation, counts } = await run([
        transfer,
        { ...removal, atMs: 6_000 },
        { kind: 'wipe', atMs: 6_075, forMs: 100, targets: [2] },
      ]);
      expect(violation?.message).to.equal(undefined);
      expect(counts.stalls).to.equal(1);
    });

    describe('in a core that does not ask for a live majority', () => {
      plantedIn(MembershipChanges.prototype, { isConfirmed: () => true });

      it('end in a stall that is not excused', async () => {
        expect((await run(longAfterLoss)).violation?.rule).to.contain('after healing');
      });
    });
  });
});
