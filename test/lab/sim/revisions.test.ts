import { expect } from 'chai';
import type { Fault } from '../../../lab/sim/faults.js';
import { noSnapshots } from '../../../lab/sim/generatePlan.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import type { HistoryPlan, Plan } from '../../../lab/sim/plan.js';
import { runPlan, type RunResult } from '../../../lab/sim/run.js';
import { Summary } from '../../../lab/sim/summary.js';
import { pinnedPlan } from './pinnedPlan.js';

const options = { checkHistory: checkClientHistory };

/** Each server is cut off in turn while watchers wait, and the leader crashes late in the life of some keys. */
function busyPlan(seed: number, history?: HistoryPlan): Plan {
  const isolations = [0, 1, 2].map((id): Fault => ({
    kind: 'isolate',
    targets: [id],
    atMs: 2_000 + 4_000 * id,
    forMs: 3_500,
  }));
  return {
    ...pinnedPlan(seed, { conditions: ['revisions'], servers: 3 }),
    chaosMs: 16_000,
    network: { latencyMinMs: 1, latencyMaxMs: 10, tail: 0, tailMs: 0, loss: 0, duplication: 0 },
    disk: { writeMinMs: 0, writeMaxMs: 5 },
    snapshots: { ...noSnapshots, entriesMax: 50, chunkChars: 10_000 },
    waitingCallsMax: 100,
    clients: [],
    revisions: {
      ...{ writers: 2, watchers: 6, holders: 2, thinkMaxMs: 300, breaks: 0.05, history },
      ...{ recoverAtMs: 4_000, rollback: { copyAtMs: 14_000, forMs: 3_000 } },
    },
    faults: [...isolations, { kind: 'crash', targets: ['leader'], atMs: 15_500, forMs: 400 }],
  };
}

describe('the simulator with the condition revisions', () => {
  const results: RunResult[] = [];

  before(async () => {
    const upgrade = pinnedPlan(2, { conditions: ['revisions', 'levels', 'lostDisks'], servers: 3 });
    for (const plan of [busyPlan(1), busyPlan(2), upgrade]) results.push(await runPlan(plan, options));
  });

  it('finds nothing wrong', () => {
    for (const { violation } of results) expect(violation?.message).to.equal(undefined);
  });

  it('exercises everything that its summary counts', () => {
    const summary = new Summary();
    for (const result of results) summary.add(result);
    const lines = summary.text().match(/^(?:transactions|change feeds|refused cursors|locks) .*/gm);
    expect(lines).to.have.length(4);
    for (const line of lines ?? []) expect(line).not.to.match(/ 0 /);
    expect(summary.text()).to.contain('rollbackAll');
  });

  it('gives the same events for the same plan', async () => {
    expect((await runPlan(busyPlan(1), options)).traceHash).to.equal(results[0]?.traceHash);
  });
});

describe('the simulator with the condition history', () => {
  it('finds nothing wrong, and exercises everything that its summary counts', async () => {
    const summary = new Summary();
    const upgrade = pinnedPlan(2, { conditions: ['history', 'levels'], servers: 3 });
    for (const plan of [busyPlan(1, { bytes: 4_000, readers: 6, holders: 6 }), upgrade]) {
      const result = await runPlan(plan, options);
      expect(result.violation?.message).to.equal(undefined);
      summary.add(result);
    }
    const lines = summary.text().match(/^(?:history|leases) .*/gm);
    expect(lines).to.have.length(3);
    for (const line of lines ?? []) expect(line).not.to.match(/ 0 /);
  });
});

describe('the simulator with the condition etcd', () => {
  const etcd = { writers: 3, watchers: 12, hasLargeRevision: true };
  const plan = busyPlan(1, { bytes: 4_000, readers: 0, holders: 2, etcd });
  let result: RunResult;

  before(async () => {
    result = await runPlan(plan, options);
  });

  it('finds nothing wrong, and exercises everything that its summary counts', () => {
    expect(result.violation?.message).to.equal(undefined);
    const summary = new Summary();
    summary.add(result);
    const lines = summary.text().match(/^etcd .*/gm);
    expect(lines).to.have.length(3);
    for (const line of lines ?? []) expect(line).not.to.match(/ 0 /);
  });

  it('gives the same events for the same plan', async () => {
    expect((await runPlan(plan, options)).traceHash).to.equal(result.traceHash);
  });
});

describe('the deadline for equal logs, while clients still write to slow disks', () => {
  const plan = pinnedPlan(1221, {
    conditions: [
      'history',
      'levels',
      'members',
      'liveness',
      'shapes',
      'slowSyncs',
      'lostDisks',
      'resets',
      'twins',
      'handOvers',
    ],
  });

  it('is met by servers that keep up', async () => {
    expect((await runPlan(plan, options)).violation?.message).to.equal(undefined);
  });

  for (const id of [0, 1])
    it(`is missed if server ${id} stalls`, async () => {
      const { violation } = await runPlan(plan, {
        ...options,
        record: (run) => () => {
          // By then the first calls after healing have been answered.
          if (run.nowMs > plan.chaosMs + 8_500) run.cluster.servers[id]?.process?.host.pause();
          return undefined;
        },
      });
      expect(violation?.rule).to.equal('equal logs and states within 10 s of healing');
    });
});
