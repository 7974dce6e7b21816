import {
  checkHistory,
  isFileOperation,
  type Operation,
  type SearchOptions,
} from '../../lab/kit/linearizability/index.js';
import type { CheckResult } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';
import type { RunFacts } from './facts.js';
import { seconds, sentence } from '../format.js';

/** Whether one server without faults, taking the calls one at a time, could have given the same answers. */
export function linearizable({ operations }: RunFacts): CheckResult {
  return checkLinearizability(operations, runTimeText);
}

/** The same check for any history. `timeText` formats a time on the history's clock. */
export function checkLinearizability(
  operations: readonly Operation[],
  timeText: (time: number) => string,
  options?: SearchOptions,
): CheckResult {
  const name = 'linearizable';
  const verdict = checkHistory(operations, options);
  const answered = operations.filter(({ outcome }) => outcome.status === 'ok').length;
  const unknown = operations.filter(({ outcome }) => outcome.status === 'unknown').length;
  const onKeys = operations.filter((operation) => !isFileOperation(operation)).length;
  const figures = `${counted(operations.length, 'operation')} (${onKeys} of them on keys), ${answered} answered, ${unknown} with an unknown outcome`;
  if (verdict.ok === false) {
    return {
      name,
      verdict: 'fail',
      summary: sentence(verdict.reason),
      details: [figures, ...verdict.operations.map((operation) => describeOperation(operation, timeText))],
      operations: verdict.operations.map(({ id }) => id),
    };
  }
  if (verdict.ok === 'unknown')
    return { name, verdict: 'unknown', summary: `Not decided: ${verdict.reason}.`, details: [figures] };
  if (answered === 0)
    return { name, verdict: 'unknown', summary: `No operation was answered: ${figures}.`, details: [] };
  return {
    name,
    verdict: 'pass',
    summary: `One sequential order of the operations explains all answers: ${figures}.`,
    details: [],
  };
}

function runTimeText(ms: number): string {
  return seconds(ms, 3);
}

/** As in `#12 c3 update "file0" to version 4 ["c3-2"], 1.203 s to 1.210 s: applied`. */
function describeOperation(operation: Operation, timeText: (time: number) => string): string {
  const { id, client, invokedAt, returnedAt } = operation;
  const until = returnedAt === null ? 'never answered' : timeText(returnedAt);
  return `#${id} ${client} ${callText(operation)}, ${timeText(invokedAt)} to ${until}: ${outcomeText(operation)}`;
}

function callText(operation: Operation): string {
  switch (operation.kind) {
    case 'update':
      return `update "${operation.file}" to version ${operation.version} ${operation.content}`;
    case 'readMap':
      return 'read the map';
    case 'readFile':
    case 'readVersion':
      return `read "${operation.file}"`;
    case 'kvPut':
      return `put ${JSON.stringify(operation.value)} under "${operation.key}"`;
    case 'kvAppend':
      return `append ${JSON.stringify(operation.value)} to "${operation.key}"`;
    case 'kvDelete':
      return `delete "${operation.key}"`;
    case 'kvGet':
      return `get "${operation.key}"`;
  }
}

function outcomeText(operation: Operation): string {
  const { outcome } = operation;
  if (outcome.status !== 'ok')
    return `${outcome.status}${outcome.reason === undefined ? '' : ` (${outcome.reason})`}`;
  if ('applied' in outcome) return outcome.applied ? 'applied' : 'refused';
  if (operation.kind === 'kvPut' || operation.kind === 'kvAppend') return 'done';
  if (operation.kind === 'kvGet') return 'value' in outcome ? JSON.stringify(outcome.value) : 'no such key';
  return JSON.stringify('files' in outcome ? outcome.files : outcome);
}
