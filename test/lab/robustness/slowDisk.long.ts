import { expect } from 'chai';
import { Prng } from '../../../lab/kit/prng.js';
import { Cluster, ELECTION_MS, stopEverything } from '../../../lab/cluster/cluster.js';
import { slowSyncs, whyNoSlowSyncs } from '../../../lab/cluster/slowSyncs.js';
import { runPlan } from '../../../lab/robustness/run.js';
import { scenarios } from '../../../lab/robustness/scenarios.js';
import { endProgramsWithTheirTest } from '../../../lab/cluster/program.js';
import { DurableLoad } from '../../support/durableLoad.js';
import { SEED } from '../../support/seed.js';

/** Longer than the shortest election timeout, and than a server waits for the answer of another. */
const SYNC_MS = 700;

/** One in this many syncs stalls: some that the event loop makes itself, and some others. */
const STALL_EVERY = 200;
const WRITES = 1_500;

describe(`servers with slow disk syncs (SURFSTORE_SEED=${SEED})`, function () {
  this.timeout(90_000);

  before(function () {
    const whyNot = whyNoSlowSyncs();
    if (whyNot === undefined) return;
    console.log(`    syncs cannot be delayed here: ${whyNot}`);
    this.skip();
  });

  after(stopEverything);
  endProgramsWithTheirTest();

  it('lose nothing, and are not silent for long, when quick disks stall now and then', async () => {
    const cluster = await Cluster.start(3, { durable: true, env: slowSyncs(SYNC_MS, STALL_EVERY) });
    const writes = await DurableLoad.start(cluster, new Prng(SEED), { pauseMsMax: 2 });
    await writes.progress(WRITES, 40_000);
    const gapMs = Math.round(writes.runner.takeLongest().gapMs);
    await writes.verify();
    expect(gapMs, `longest time without a write, seed ${SEED}`).to.be.below(ELECTION_MS);
    console.log(`      ${WRITES} writes, ${gapMs} ms without one at most`);
  });

  it('fail the harness if they are too slow for a leader within 5 s', async () => {
    const plan = { ...scenarios['slow-disk'].run, faults: ['leader-crash'], syncMs: 6_000, rounds: 1 };
    expect(await runPlan(plan).catch(String)).to.include('the leader was replaced only after');
  });
});
