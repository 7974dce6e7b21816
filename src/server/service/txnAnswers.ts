// The answers to the operations of a transaction. The log has only its outcome, so the server that has the client
// reads them from its own history.
import type { Sliced } from '../../util/slices/sliced.js';
import { type RangeQuery, type RangeResult, type Reserve, KeyView } from '../revisions/keyView.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { TxnPut, TxnDelete, Txn, TxnOutcome } from '../stateMachine/etcdTxn.js';

/** A write with `wantsPrevious` is answered with the keys that it has replaced. */
export type RangeAction =
  ((TxnPut | TxnDelete) & { readonly wantsPrevious?: boolean }) | { readonly read: RangeQuery };

/** The keys that were read, or that a write has replaced. For a deletion, `count` is the number of deleted keys. */
export interface ActionAnswer extends RangeResult {
  readonly action: RangeAction;
  /** The last revision that has changed a key, as of this operation. */
  readonly revision: number;
}

export interface TxnAnswer {
  readonly revision: number;
  readonly succeeded: boolean;
  readonly answers: readonly (ActionAnswer | TxnAnswer)[];
}

const NOTHING: RangeResult = { keys: [], count: 0, more: false };

/**
 * The answer if it follows from the outcome alone, so that a follower need not have applied the transaction. That holds
 * for puts, and for the deletion of one key as the only operation, unless they ask for the previous values.
 */
export function blindAnswer(
  { success, failure }: Txn<RangeAction>,
  { branches, revision, hasChanged }: TxnOutcome,
): TxnAnswer | undefined {
  const succeeded = branches.startsWith('1');
  const operations = succeeded ? success : failure;
  const isDeletion = operations.length === 1 && operations.every(isBlindDeletion);
  if (!isDeletion && !operations.every(isBlindPut)) return undefined;
  const count = Number(isDeletion && hasChanged);
  const actions = operations as readonly RangeAction[];
  return {
    revision,
    succeeded,
    answers: actions.map((action) => ({ keys: NOTHING.keys, count, more: false, action, revision })),
  };
}

function isBlindDeletion(operation: RangeAction | Txn<RangeAction>): boolean {
  return 'delete' in operation && operation.delete.end === undefined && operation.wantsPrevious !== true;
}

function isBlindPut(operation: RangeAction | Txn<RangeAction>): boolean {
  return 'put' in operation && operation.wantsPrevious !== true;
}

export class TxnAnswers {
  private readonly view: KeyView;
  private revision: number;
  private reached = 0;

  constructor(
    private readonly state: ServiceState,
    private readonly outcome: TxnOutcome,
    private readonly reserve: Reserve,
  ) {
    this.revision = outcome.revision - Number(outcome.hasChanged);
    this.view = new KeyView(state, this.revision, reserve);
  }

  *to({ success, failure }: Txn<RangeAction>): Sliced<TxnAnswer> {
    const succeeded = this.outcome.branches[this.reached] === '1';
    this.reached += 1;
    const answers: (ActionAnswer | TxnAnswer)[] = [];
    for (const action of succeeded ? success : failure)
      if ('compare' in action) answers.push(yield* this.to(action));
      else {
        const { keys, count, more } = yield* this.resultOf(action);
        answers.push({ keys, count, more, action, revision: this.revision });
      }
    return { revision: this.revision, succeeded, answers };
  }

  private *resultOf(action: RangeAction): Sliced<RangeResult> {
    const { state, view, reserve } = this;
    if ('read' in action) {
      const { revision } = action.read;
      return yield* (revision === 0 ? view : new KeyView(state, revision, reserve)).read(action.read);
    }
    const range = 'put' in action ? { key: action.put } : action.delete;
    const wants = action.wantsPrevious === true ? 'values' : 'count';
    const result = isBlindPut(action) ? NOTHING : yield* view.read({ ...range, revision: 0, wants });
    if ('put' in action || result.count > 0) {
      view.includeWrite(range);
      this.revision = this.outcome.revision;
    }
    return result;
  }
}
