import { expect } from 'chai';
import { heavyKinds, lightKinds } from '../../../lab/robustness/faults/noiseKinds.js';
import { runPlan } from '../../../lab/robustness/run.js';
import { scenarios } from '../../../lab/robustness/scenarios.js';
import { SEED } from '../../support/seed.js';

/**
 * Where cores are scarce, a leader may be silent for lack of one. Evidence does not wait for the election timeout, so
 * what it leads to is seen with long timeouts, too.
 */
const longTimeouts: readonly string[] = [
  ...['--election-min-ms', '1500', '--election-max-ms', '3000', '--rpc-timeout-ms', '1000'],
];

describe(`faults around a healthy leader: restarts, cuts, resets, closed connections, refusals (SURFSTORE_SEED=${SEED})`, function () {
  this.timeout(90_000);

  it('leads to no election and loses no update', async () => {
    const lines: string[] = [];
    const plan = { ...scenarios.noise.run, seconds: 0, flags: longTimeouts, seed: SEED };
    await runPlan(plan, (line) => lines.push(line));
    const report = lines.join('\n');
    expect(report).to.include('new terms: 0');
    // Without probes of the leader there was no noise of the kind that might be taken for evidence.
    expect(report).to.match(/; [1-9]\d* probes of the leader/);
    for (const kind of [...heavyKinds, ...lightKinds]) expect(report).to.include(`"${kind}":`);
  });
});
