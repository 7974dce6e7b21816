import { expect } from 'chai';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { generatePlan } from '../../../lab/sim/generatePlan.js';
import { runPlan, type RunResult } from '../../../lab/sim/run.js';
import type { Plan } from '../../../lab/sim/plan.js';

const options = { checkHistory: checkClientHistory };

function told({ plan, violation }: RunResult): string {
  return violation === null
    ? ''
    : `seed ${plan.seed}: ${violation.message}\n${violation.lastEvents.join('\n')}`;
}

describe('the simulator', () => {
  /** A sample of seeds, run once for several tests. `.ci/run` continues with further seeds. */
  const sample: RunResult[] = [];

  before(async function () {
    for (let seed = 1; seed <= 60; seed += 1) {
      const plan = generatePlan(seed);
      const hasNewFault = plan.faults.some(
        ({ kind }) => !sample.some(({ counts }) => counts.faults.has(kind)),
      );
      if (seed <= 20 || hasNewFault) sample.push(await runPlan(plan, options));
    }
  });

  it('finds nothing wrong in a sample of seeds', () => {
    for (const result of sample) expect(told(result)).to.equal('');
  });

  it('gives the same events, byte for byte, for the same seed', async () => {
    const traces: string[][] = [];
    for (const trace of [[], []] as string[][]) {
      await runPlan(generatePlan(7), { ...options, onTraceLine: (line) => trace.push(line) });
      traces.push(trace);
    }
    expect(traces[0]).to.have.length.above(100);
    expect(traces[1]).to.deep.equal(traces[0]);
  });

  it('gives another trace for another seed', async () => {
    const first = await runPlan(generatePlan(7), options);
    const second = await runPlan(generatePlan(8), options);
    expect(first.traceHash).not.to.equal(second.traceHash);
  });

  it('gives an emptied server the time to receive every copy of a large write that was retried', async () => {
    const plan: Plan = {
      seed: 182475859,
      servers: 3,
      chaosMs: 31000,
      network: {
        latencyMinMs: 0.5,
        latencyMaxMs: 1,
        tail: 0,
        tailMs: 1000,
        loss: 0,
        duplication: 0,
        bytesPerSecond: 1250000,
      },
      disk: { writeMinMs: 0.2, writeMaxMs: 2 },
      clockSkew: 0,
      files: 4,
      snapshots: { entriesMax: Number.MAX_SAFE_INTEGER, chunkChars: 10000, tailEntriesMax: 20 },
      waitingCallsMax: 10000,
      keys: 2,
      itemChars: 1250000,
      sessionsMax: 5,
      clients: [
        {
          operations: 4,
          thinkMinMs: 0,
          thinkMaxMs: 100,
          patienceMs: null,
          reads: 0.1,
          wrongVersions: 0.05,
          breaks: 0,
          keyed: 1,
          puts: 1,
          routed: 1,
          deletes: 0.05,
          routedMs: 300,
          isNumbered: true,
          attemptMs: null,
        },
      ],
      faults: [{ atMs: 27483, forMs: 2336, kind: 'wipe', targets: [2] }],
      isLivenessJudged: true,
    };
    const result = await runPlan(plan, options);
    expect(result.clientCounts.repeats).to.be.above(10);
    expect(told(result)).to.equal('');
  });

  it('covers elections, faults of all kinds, and operations of every outcome', () => {
    const kinds = new Set<string>();
    const outcomes = new Set<string>();
    let elections = 0;
    const clients = { repeats: 0, repeatedAndDone: 0, routed: 0, expired: 0 };
    for (const { counts, clientCounts, operations } of sample) {
      elections += counts.elections;
      clients.repeats += clientCounts.repeats;
      clients.repeatedAndDone += clientCounts.repeatedAndDone;
      clients.routed += clientCounts.routed;
      clients.expired += clientCounts.expired;
      for (const kind of counts.faults.keys()) kinds.add(kind);
      for (const { outcome } of operations) if (outcome !== null) outcomes.add(outcome.kind);
    }
    expect(elections).to.be.above(20);
    expect([...kinds].sort()).to.deep.equal([
      'bridge',
      'bridges',
      'chain',
      'crash',
      'deafen',
      'diskFailure',
      'isolate',
      'kill',
      'mute',
      'oneWay',
      'partition',
      'pause',
      'reset',
      'ring',
      'slowDisk',
      'slowLinks',
      'star',
      'twin',
      'wipe',
    ]);
    expect([...outcomes].sort()).to.deep.equal([
      'failed',
      'got',
      'read',
      'removed',
      'unknown',
      'updated',
      'written',
    ]);
    for (const [what, count] of Object.entries(clients)) expect(count, what).to.be.above(20);
  });
});
