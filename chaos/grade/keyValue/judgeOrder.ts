import { checkKeyValues, type Operation } from '../../../lab/linearizability/index.js';
import { operationText } from '../../checks/linearizable.js';
import { sentence } from '../../format.js';
import type { Verdicts } from '../steps/step.js';

/** Whether a single server that handles the calls one at a time could have given the same answers. */
export function judgeOrder(
  verdicts: Verdicts,
  operations: readonly Operation[],
  say: (line: string) => void,
): void {
  const verdict = checkKeyValues(operations);
  if (verdict.ok === true) {
    verdicts.pass('linearizable', `One sequential order explains the answers to ${operations.length} calls.`);
  } else if (verdict.ok === false) {
    for (const operation of verdict.operations) say(operationText(operation));
    verdicts.fail('linearizable', sentence(verdict.reason));
  } else verdicts.notMeasured('linearizable', `Not decided: ${verdict.reason}.`);
}
