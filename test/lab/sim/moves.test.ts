import { expect } from 'chai';
import { moveWays } from '../../../lab/sim/faultContext.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import type { Plan } from '../../../lab/sim/plan.js';
import { runPlan } from '../../../lab/sim/run.js';
import type { SimCluster } from '../../../lab/sim/simCluster.js';
import { pinnedPlan } from './pinnedPlan.js';

/** Server 4 moves, and the operator takes a long break after two restarts: neither list has a majority of voters. */
function halfWay(way: (typeof moveWays)[number]): Plan {
  const times = { atMs: 3_000, forMs: 10_000, everyMs: 500 };
  return {
    ...pinnedPlan(1, { servers: 5, chaosMs: 13_000, kinds: [], conditions: [] }),
    network: { latencyMinMs: 1, latencyMaxMs: 5, tail: 0, tailMs: 0, loss: 0, duplication: 0 },
    disk: { writeMinMs: 0, writeMaxMs: 5 },
    clients: [],
    faults: [{ kind: 'move', ...times, targets: [4], way, joins: true, order: [0, 1] }],
    isLivenessJudged: true,
  };
}

/** Every request comes from a server with a name, whose list must be equal. */
function compareListsStrictly(cluster: SimCluster): void {
  cluster.onStarted = ({ gate }) => {
    const receive = gate.receive.bind(gate);
    gate.receive = ({ sender, ...request }, reply) =>
      receive({ ...request, ...(sender && { sender: { ...sender, nameHash: 'name' } }) }, reply);
  };
}

describe('a simulated server that moves', () => {
  for (const way of moveWays)
    it(`leaves its cluster working while the peer lists differ (${way})`, async () => {
      const { violation } = await runPlan(halfWay(way), { checkHistory: checkClientHistory });
      expect(violation?.message).to.equal(undefined);
    });

  it('stops a cluster whose servers insist on equal peer lists', async () => {
    const options = { checkHistory: checkClientHistory, prepare: compareListsStrictly };
    const { violation } = await runPlan(halfWay('emptyDisk'), options);
    expect(violation?.rule).to.match(/^a connected majority/);
  });
});
