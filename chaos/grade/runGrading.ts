import { seconds } from '../format.js';
import type { RunRecord } from '../../lab/kit/runRecord.js';
import type { AssignmentName } from './assertions/assertion.js';
import { GradingRun, type GradingListener, type GradingOptions, type SteeringOutcome } from './gradingRun.js';
import { measureAllowance } from '../machine.js';
import { keysSuite } from './suites/keys.js';
import { messagesSuite } from './suites/messages.js';
import { surfstoreSuite } from './suites/surfstore.js';
import type { Score } from './score.js';

export interface GradingOutcome {
  readonly score: Score;
  readonly allowance: number;
  readonly durationMs: number;
  /** The duration of the part with one client; undefined: there is no such part, or it did not end. */
  readonly oneClientMs: number | undefined;
  /** The time that was added to the budget, because the machine was slow or stalled. */
  readonly extraMs: number;
  /** The files into which servers printed something. */
  readonly logs: readonly string[];
  /** Why it ended before everything was checked; undefined: it did not. */
  readonly endedEarly: string | undefined;
  /** The concurrent part, if it took place. */
  readonly concurrent: RunRecord | undefined;
  /** The steered part, if it took place. */
  readonly steering?: SteeringOutcome | undefined;
}

const suites: Readonly<Record<AssignmentName, (run: GradingRun) => Promise<void>>> = {
  surfstore: surfstoreSuite,
  keys: keysSuite,
  messages: messagesSuite,
};

/** Grades a submission once. There is a result within the budget, whatever the servers do. */
export async function runGrading(
  options: GradingOptions,
  listener: GradingListener,
): Promise<GradingOutcome> {
  const since = performance.now();
  const { budgetMs, interrupted, rubric } = options;
  const allowance = await measureAllowance();
  listener.onMachine(allowance);
  const run = new GradingRun(options, allowance, listener, since);
  const suite = suites[rubric.assignment.name];
  const ended = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const timeUp = new Promise<string>((resolve) => {
    const watchBudget = (): void => {
      // The budget may have grown since the timer was set.
      const { timeLeftMs, extraMs } = run;
      if (timeLeftMs > 0) timer = setTimeout(watchBudget, timeLeftMs);
      else resolve(`The budget of ${seconds(budgetMs + extraMs, 0)} was used up.`);
    };
    watchBudget();
    const onAbort = (): void => resolve('The run was interrupted.');
    if (interrupted.aborted) onAbort();
    else interrupted.addEventListener('abort', onAbort, { once: true, signal: ended.signal });
  });
  let endedEarly: string | undefined;
  try {
    endedEarly = await Promise.race([runToEnd(suite, run), timeUp]);
  } finally {
    clearTimeout(timer);
    ended.abort();
    run.end(endedEarly ?? 'This was not tested, because a prerequisite failed.');
  }
  await run.card.drawDiagrams();
  return {
    score: run.card.score(),
    allowance,
    durationMs: performance.now() - since,
    oneClientMs: run.oneClientMs,
    extraMs: run.extraMs,
    logs: run.logs,
    endedEarly,
    concurrent: run.concurrent,
    steering: run.steering,
  };
}

async function runToEnd(suite: (run: GradingRun) => Promise<void>, run: GradingRun): Promise<undefined> {
  try {
    await suite(run);
  } catch (error) {
    if (!run.hasEnded) throw error;
  }
  return undefined;
}
