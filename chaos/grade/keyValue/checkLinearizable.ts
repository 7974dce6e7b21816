import { checkKeyValues, type Operation } from '../../../lab/kit/linearizability/index.js';
import { sentence } from '../../format.js';
import type { StepResults } from '../steps/step.js';
import { Excerpt } from '../timeline/excerpt.js';
import type { Timeline } from '../timeline/timeline.js';

/**
 * Whether a single server that handles the calls one at a time could have given the same answers.
 *
 * @param operations with the times of `performance.now()`
 */
export function checkLinearizable(
  results: StepResults,
  operations: readonly Operation[],
  timeline: Timeline,
): void {
  const verdict = checkKeyValues(operations);
  if (verdict.ok === true) {
    results.pass('linearizable', `One sequential order explains the answers to ${operations.length} calls.`);
  } else if (verdict.ok === false) {
    const calls = verdict.operations.flatMap((operation) => timeline.callOfOperation(operation, 0) ?? []);
    const excerpt = new Excerpt(timeline, { calls, marked: calls });
    const summary = sentence(verdict.reason);
    results.record('linearizable', {
      status: 'fail',
      summary,
      details: excerpt.lines(),
      excerpt,
      provedBy: 'calls',
    });
  } else results.notMeasured('linearizable', `Not decided: ${verdict.reason}.`);
}
