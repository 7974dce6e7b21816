import type { GradingListener, GradingOptions } from './gradingRun.js';
import type { GradingOutcome } from './runGrading.js';
import { Scorecard } from './scorecard.js';
import type { BuildFailure } from './subject/build.js';
import { ServerLog } from './subject/serverLog.js';

/** A failed build fails the assertion `starts`, and nothing else is reached. An interrupted one fails nothing. */
export function failedBuildOutcome(
  { summary, details }: BuildFailure,
  { logFile, durationMs }: { readonly logFile: string; readonly durationMs: number },
  { rubric, only, interrupted }: GradingOptions,
  listener: GradingListener,
): GradingOutcome {
  const endedEarly = interrupted.aborted ? 'The run was interrupted.' : undefined;
  // The assertions that are not reached would push the compiler's output off the screen.
  const card = new Scorecard(rubric, (assertion, result) => {
    if (result.status === 'fail') listener.onAssertion(assertion, result);
  });
  if (endedEarly === undefined) card.record('starts', { status: 'fail', summary, details, remarks: [] });
  card.leaveOutAllBut(only);
  card.close(endedEarly ?? 'This was not tested, because the build failed.', 'starts');
  return {
    score: card.score(),
    allowance: 1,
    durationMs,
    oneClientMs: undefined,
    extraMs: 0,
    logs: new ServerLog(logFile).size > 0 ? [logFile] : [],
    endedEarly,
    concurrent: undefined,
  };
}
