import { Inflater } from './inflate.js';
import { ByteBudget, OpenReplies } from './limits.js';
import { RequestMemory } from './requestMemory.js';

const RECEIVING_BYTES_MAX = 256 * 1024 * 1024;

/** The limits on memory that all calls of one server share, whatever their API. */
export interface Budgets {
  /** Bodies, lines and messages that clients have begun to send. */
  readonly receiving: ByteBudget;
  readonly inflater: Inflater;
  /** Complete requests, and all that is made from them. */
  readonly requests: RequestMemory;
  /** Replies that clients have not read yet. */
  readonly replies: OpenReplies;
}

/** @param given budgets that replace those of the usual size */
export function createBudgets(given: Partial<Budgets> = {}): Budgets {
  return {
    receiving: new ByteBudget(RECEIVING_BYTES_MAX),
    inflater: new Inflater(),
    requests: new RequestMemory(),
    replies: new OpenReplies(),
    ...given,
  };
}
