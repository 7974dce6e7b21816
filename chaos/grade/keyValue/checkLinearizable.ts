import { checkKeyValues, type Operation } from '../../../lab/kit/linearizability/index.js';
import { operationText } from '../../checks/linearizable.js';
import { sentence } from '../../format.js';
import { provedIf, type StepResults } from '../steps/step.js';

/** Whether a single server that handles the calls one at a time could have given the same answers. */
export function checkLinearizable(
  results: StepResults,
  operations: readonly Operation[],
  say: (line: string) => void,
): void {
  const verdict = checkKeyValues(operations);
  if (verdict.ok === true) {
    results.pass('linearizable', `One sequential order explains the answers to ${operations.length} calls.`);
  } else if (verdict.ok === false) {
    for (const operation of verdict.operations) say(operationText(operation));
    results.fail('linearizable', sentence(verdict.reason), provedIf(true));
  } else results.notMeasured('linearizable', `Not decided: ${verdict.reason}.`);
}
