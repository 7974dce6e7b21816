import { expect } from 'chai';
import { randomInt } from 'node:crypto';
import { Prng } from '../../../lab/kit/prng.js';
import { Cluster, ELECTION_MS, stopEverything } from '../../../lab/cluster/cluster.js';
import { SteadyWrites } from '../../../lab/cluster/steadyWrites.js';
import { slowSyncs, whyNoSlowSyncs } from '../../../lab/cluster/slowSyncs.js';
import { runSlowDisk } from '../../../lab/system/slowDisk.js';
import { endProgramsWithTheirTest } from '../../../lab/cluster/program.js';

/** Longer than the shortest election timeout, and than a server waits for the answer of another. */
const SYNC_MS = 700;
/** `npm run field -- slow-disk` loses more of them, with other delays. */
const LOSSES = 2;

/** One in this many syncs stalls: some that the event loop makes itself, and some others. */
const STALL_EVERY = 200;
const WRITES = 1_500;

describe('servers with slow disk syncs', function () {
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
    const seed = randomInt(2 ** 31);
    const cluster = await Cluster.start(3, { durable: true, env: slowSyncs(SYNC_MS, STALL_EVERY) });
    const writes = await SteadyWrites.start(cluster, new Prng(seed), { pauseMsMax: 2 });
    await writes.progress(WRITES, 40_000);
    const gapMs = Math.round(writes.takeLongestGapMs());
    await writes.verify();
    expect(gapMs, `longest time without a write, seed ${seed}`).to.be.below(ELECTION_MS);
    console.log(`      ${WRITES} writes, ${gapMs} ms without one at most`);
  });

  it(`replace a leader within 5 s when each takes ${SYNC_MS} ms`, async () => {
    const seed = randomInt(2 ** 31);
    const options = { servers: 3, losses: LOSSES, delayMs: SYNC_MS, prng: new Prng(seed) };
    const { violation, leaderTimes, writeTimes } = await runSlowDisk(options);
    expect(violation, `seed ${seed}`).to.equal(null);
    console.log(
      `      replaced after ${leaderTimes.maxMs} ms at most; a write then took ${writeTimes.maxMs} ms`,
    );
  });
});
