import type { ExamRun } from '../examRun.js';
import { NO_TIME_LEFT } from '../scorecard.js';
import { basics, unknownMethod } from '../steps/basics.js';
import { followerCrash, leaderCrash } from '../steps/crashes.js';
import { idle } from '../steps/idle.js';
import { Lab } from '../steps/lab.js';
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

/** First one client and one assertion after the other, then many clients. */
export async function surfstoreProgram(run: ExamRun): Promise<void> {
  const steps = [starts, idle(run.options.limits), ...served];
  await run.within(labOf(run, 5, 'five'), async (lab) => {
    for (const step of steps) {
      if (step !== starts && run.hasFailed('starts')) break;
      await run.perform(step, lab);
    }
  });
  if (run.hasFailed('starts')) return;
  await Promise.all([apart(run, 4, 'of-4', fourServers), apart(run, 1, 'of-1', oneServer)]);
  run.oneClientMs = run.elapsedMs;
  await concurrently(run);
}

function labOf(run: ExamRun, size: number, name: string): Promise<Lab> {
  return Lab.prepare(run.clusterOptions(size, name), run.allowance);
}

/** Performs one step with servers of its own. */
async function apart(run: ExamRun, size: number, name: string, step: Step): Promise<void> {
  if (run.isWanted(step.judges)) await run.within(labOf(run, size, name), (lab) => run.perform(step, lab));
}

async function concurrently(run: ExamRun): Promise<void> {
  const step = manyClients(run);
  if (run.hasFailed('first-update'))
    run.notReached(step.judges, 'This is not tested until a single client can write a file (first-update).');
  else if (run.timeLeftMs < CONCURRENT_MS) run.notReached(step.judges, NO_TIME_LEFT);
  else await apart(run, 3, 'many-clients', step);
}
