import { expect } from 'chai';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { generatePlan } from '../../../lab/sim/generatePlan.js';
import type { Fault } from '../../../lab/sim/faults.js';
import type { Plan } from '../../../lab/sim/plan.js';
import { runPlan, type RunResult } from '../../../lab/sim/run.js';
import type { SimCluster } from '../../../lab/sim/simCluster.js';
import type { SimProcess, SimServer } from '../../../lab/sim/simServer.js';

const LEADS = 'a connected majority has a leader';
const COMMITS = 'a connected majority commits';

/** A quiet cluster, but for these faults. */
function planOf(servers: number, faults: readonly Fault[], chaosMs = 15_000): Plan {
  return {
    ...generatePlan(1, { servers, chaosMs, kinds: [] }),
    network: { latencyMinMs: 1, latencyMaxMs: 5, tail: 0, tailMs: 0, loss: 0, duplication: 0 },
    disk: { writeMinMs: 0, writeMaxMs: 5 },
    clients: [],
    faults,
    isLivenessJudged: true,
  };
}

function run(plan: Plan, change: (process: SimProcess) => void = () => undefined): Promise<RunResult> {
  const prepare = ({ servers }: SimCluster): void => {
    for (const server of servers) onEachProcess(server, change);
  };
  return runPlan(plan, { checkHistory: checkClientHistory, prepare });
}

function onEachProcess(server: SimServer, change: (process: SimProcess) => void): void {
  const start = server.start.bind(server);
  server.start = () => {
    start();
    if (server.process !== undefined) change(server.process);
  };
}

/** Votes for no candidate. */
function refuseVotes({ gate }: SimProcess): void {
  const receive = gate.receive.bind(gate);
  gate.receive = (request, reply) => {
    if (request.type !== 'preVote' && request.type !== 'requestVote') receive(request, reply);
  };
}

/** Hears heartbeats, and takes no entry. */
function refuseEntries({ gate }: SimProcess): void {
  const receive = gate.receive.bind(gate);
  gate.receive = (request, reply) => {
    if (request.type !== 'appendEntries') receive(request, reply);
    else receive({ ...request, entries: [] }, () => undefined);
  };
}

describe('the liveness check during faults', () => {
  it('passes for a cluster without faults, and sends it probe writes', async () => {
    const { violation, livenessCounts } = await run(planOf(3, []));
    expect(violation?.message ?? '').to.equal('');
    expect(livenessCounts.probes).to.be.within(5, 10);
    expect(livenessCounts.connectedMs).to.be.within(9_000, 10_000);
  });

  it('fails when a connected majority elects no leader', async () => {
    const { violation } = await run(planOf(3, []), refuseVotes);
    expect(violation?.rule).to.equal(LEADS);
  });

  it('fails when there is a leader that commits nothing', async () => {
    const { violation } = await run(planOf(3, []), refuseEntries);
    expect(violation?.rule).to.equal(COMMITS);
  });

  const lasting = { atMs: 100, forMs: 14_000 };
  const excuses: readonly (readonly [string, Fault])[] = [
    ['is cut off', { ...lasting, kind: 'isolate', targets: [0, 1] }],
    ['does not hear', { ...lasting, kind: 'deafen', targets: [0, 1] }],
    ['is slow to hear', { ...lasting, kind: 'slowLinks', targets: [0, 1], extraMs: 300 }],
    ['is crashed', { ...lasting, kind: 'crash', targets: [0, 1] }],
    ['is killed', { ...lasting, kind: 'kill', targets: [0, 1] }],
    ['is paused', { ...lasting, kind: 'pause', targets: [0, 1] }],
    ['has a disk that takes long', { ...lasting, kind: 'slowDisk', targets: [0, 1], extraMs: 2_000 }],
  ];
  for (const [what, fault] of excuses) {
    it(`requires no progress of three servers when each of two ${what}`, async () => {
      const { violation, livenessCounts } = await run(planOf(3, [fault]), refuseVotes);
      expect(violation?.rule).not.to.equal(LEADS);
      expect(livenessCounts.connectedMs).to.equal(0);
    });
  }

  it('restarts its deadlines after every interruption, however short', async () => {
    const breaks = Array.from({ length: 5 }, (_, number): Fault => {
      return { atMs: 3_000 * (number + 1), forMs: 10, kind: 'isolate', targets: [0, 1] };
    });
    const { livenessCounts } = await run(planOf(3, breaks), refuseVotes);
    expect(livenessCounts.connectedMs).to.equal(0);
  });
});
