// The worker thread of `surfstore check-history`: it parses and checks one history.
import { parentPort, workerData } from 'node:worker_threads';
import { decodeHistory, HistoryFormatError } from '../../lab/kit/linearizability/index.js';
import type { CheckResult } from '../../lab/kit/runRecord.js';
import { checkLinearizability } from '../checks/linearizable.js';

export interface Job {
  readonly text: string;
  readonly budgetSteps: number;
}

/** The result, or why the text is not a history. */
export type Reply = CheckResult | { readonly problem: string };

function replyTo({ text, budgetSteps }: Job): Reply {
  try {
    // The unit of a history's times is unknown, so they are printed as they were recorded.
    const result = checkLinearizability(decodeHistory(text), String, { budgetSteps });
    const isOverBudget = result.verdict === 'unknown' && result.details.length > 0;
    return isOverBudget
      ? { ...result, details: [...result.details, 'Raise --budget to search longer.'] }
      : result;
  } catch (error) {
    if (error instanceof HistoryFormatError) return { problem: `${error.message}; ${error.fix}` };
    throw error;
  }
}

parentPort?.postMessage(replyTo(workerData as Job));
