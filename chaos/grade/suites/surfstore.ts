import type { GradingRun } from '../gradingRun.js';
import { NO_TIME_LEFT } from '../scorecard.js';
import { playNetworkPart } from '../steering/networkPart.js';
import { SteeredPart } from '../steering/steeredPart.js';
import { basics, unknownMethod } from '../steps/basics.js';
import { followerCrash, leaderCrash } from '../steps/crashes.js';
import { cutLinks } from '../steps/cutLinks.js';
import { idle } from '../steps/idle.js';
import { RpcHarness } from '../steps/rpcHarness.js';
import { manyClients } from '../steps/manyClients.js';
import { noMajority } from '../steps/noMajority.js';
import { oldTerms } from '../steps/oldTerms.js';
import { fourServers, oneServer } from '../steps/sizes.js';
import { starts } from '../steps/starts.js';
import type { Step } from '../steps/step.js';
import { killedLeaders, succession } from '../steps/succession.js';

/** The concurrent part starts only if there is enough time to finish it. */
const CONCURRENT_MS = 45_000;

const served: readonly Step[] = [
  basics,
  followerCrash,
  leaderCrash,
  noMajority,
  succession,
  oldTerms,
  unknownMethod,
  killedLeaders,
];

/** First one client and one assertion after the other, then many clients, and last the steered scenarios. */
export async function surfstoreSuite(run: GradingRun): Promise<void> {
  await run.withHarness(harnessOf(run, 5, 'five'), async (harness) => {
    await run.perform(starts, harness);
    if (run.isStoppedBy('starts')) return;
    if (run.options.consistency === 'eventual')
      run.notMeasured(['linearizable', 'cut-off-read'], 'Not asked for: --consistency eventual.');
    for (const step of [idle(run.options.limits), ...served]) await run.perform(step, harness);
  });
  if (run.isStoppedBy('starts')) return;
  await performSeparately(run, 3, 'cut-links', cutLinks);
  await performSeparately(run, 4, 'of-4', fourServers);
  await performSeparately(run, 1, 'of-1', oneServer);
  run.oneClientMs = run.elapsedMs;
  const hasTime = run.timeLeftMs >= CONCURRENT_MS;
  await concurrently(run, hasTime);
  await steer(run, hasTime);
}

async function steer(run: GradingRun, hasTime: boolean): Promise<void> {
  const since = performance.now();
  const elections = new SteeredPart(run);
  const blocker = ['first-update', 'next-leader'].find((id) => run.hasFailed(id));
  if (hasTime && blocker === undefined) run.steering = await elections.play();
  const network = await playNetworkPart(run, elections.endsAt, blocker);
  run.steering &&= {
    ...run.steering,
    durationMs: performance.now() - since,
    hasProvedFailure: run.steering.hasProvedFailure || network.hasProvedFailure,
    isOutOfTime: run.steering.isOutOfTime || network.isOutOfTime,
  };
}

function harnessOf(run: GradingRun, size: number, name: string): Promise<RpcHarness> {
  return RpcHarness.prepare(run.clusterOptions(size, name), run.allowance);
}

/** Performs one step with servers of its own. */
async function performSeparately(run: GradingRun, size: number, name: string, step: Step): Promise<void> {
  if (run.isWanted(step.assertionIds))
    await run.withHarness(harnessOf(run, size, name), (harness) => run.perform(step, harness));
}

async function concurrently(run: GradingRun, hasTime: boolean): Promise<void> {
  const step = manyClients(run);
  if (run.hasFailed('first-update'))
    run.notReached(
      step.assertionIds,
      'This is not tested until a single client can write a file (first-update).',
      'first-update',
    );
  else if (!hasTime) run.notReached(step.assertionIds, NO_TIME_LEFT);
  else await performSeparately(run, 3, 'many-clients', step);
}
