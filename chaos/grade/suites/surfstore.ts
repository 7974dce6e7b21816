import type { GradingRun } from '../gradingRun.js';
import { NO_TIME_LEFT } from '../scorecard.js';
import { playNetworkPart } from '../steering/networkPart.js';
import { SteeredPart } from '../steering/steeredPart.js';
import { basics, unknownMethod } from '../steps/basics.js';
import { followerCrash, leaderCrash } from '../steps/crashes.js';
import { cutLinks, largeUpdate } from '../steps/cutLinks.js';
import { idle } from '../steps/idle.js';
import { RpcHarness } from '../steps/rpcHarness.js';
import { manyClients } from '../steps/manyClients.js';
import { noMajority } from '../steps/noMajority.js';
import { oldTerms } from '../steps/oldTerms.js';
import { fourServers, killedFollower, oneServer, unusualCluster } from '../steps/sizes.js';
import { starts } from '../steps/starts.js';
import type { Step } from '../steps/step.js';
import { killedLeaders, succession } from '../steps/succession.js';
import { hasAddress } from '../subject/ports.js';
import type { SubjectClusterOptions } from '../subject/subjectCluster.js';

/** The concurrent part starts only if there is enough time to finish it. */
const CONCURRENT_MS = 45_000;
/** The same for a cluster with an unusual config file. */
const UNUSUAL_MS = 30_000;
const OTHER_ADDRESS = '127.0.0.2';
const NEEDS_UPDATE = 'This is not tested until a single client can write a file (first-update).';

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
  await run.withHarness(RpcHarness.prepare(run.clusterOptions(5, 'five')), async (harness) => {
    await run.perform(starts, harness);
    if (run.isStoppedBy('starts')) return;
    if (run.options.consistency === 'eventual')
      run.notMeasured(['linearizable', 'cut-off-read'], 'Not asked for: --consistency eventual.');
    for (const step of [idle(run.options.limits), ...served]) await run.perform(step, harness);
  });
  if (run.isStoppedBy('starts')) return;
  await performSeparately(run, run.clusterOptions(3, 'cut-links'), largeUpdate, cutLinks);
  await performSeparately(run, run.clusterOptions(4, 'of-4'), fourServers, killedFollower);
  await performSeparately(run, run.clusterOptions(1, 'of-1'), oneServer);
  run.oneClientMs = run.elapsedMs;
  const hasTime = run.timeLeftMs >= CONCURRENT_MS;
  await concurrently(run, hasTime);
  // Ninety proxies would need ninety more free ports, and no link is cut here.
  const ten = { ...run.clusterOptions(10, 'of-10'), counts: false };
  await performUnusual(run, unusualCluster('ten-servers', 'Ten servers'), ten);
  const elsewhere = { ...run.clusterOptions(3, 'other-address'), host: OTHER_ADDRESS, counts: false };
  if (await hasAddress(OTHER_ADDRESS))
    await performUnusual(run, unusualCluster('other-address', `Servers at ${OTHER_ADDRESS}`), elsewhere);
  else run.notMeasured(['other-address'], `This system does not have the address ${OTHER_ADDRESS}.`);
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

/** Performs steps with servers of their own. */
async function performSeparately(
  run: GradingRun,
  options: SubjectClusterOptions,
  ...steps: readonly Step[]
): Promise<void> {
  if (!run.isWanted(steps.flatMap(({ assertionIds }) => assertionIds))) return;
  const filePrefix = options.host === undefined ? {} : { filePrefix: 'elsewhere' };
  await run.withHarness(RpcHarness.prepare(options, filePrefix), async (harness) => {
    for (const step of steps) await run.perform(step, harness);
  });
}

async function performUnusual(run: GradingRun, step: Step, options: SubjectClusterOptions): Promise<void> {
  if (run.hasFailed('first-update')) run.notReached(step.assertionIds, NEEDS_UPDATE, 'first-update');
  else if (run.timeLeftMs < UNUSUAL_MS) run.notMeasured(step.assertionIds, 'The budget was too short.');
  else await performSeparately(run, options, step);
}

async function concurrently(run: GradingRun, hasTime: boolean): Promise<void> {
  const step = manyClients(run);
  if (run.hasFailed('first-update')) run.notReached(step.assertionIds, NEEDS_UPDATE, 'first-update');
  else if (!hasTime) run.notReached(step.assertionIds, NO_TIME_LEFT);
  else await performSeparately(run, run.clusterOptions(3, 'many-clients'), step);
}
