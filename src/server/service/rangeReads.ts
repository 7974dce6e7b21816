// The calls on ranges of keys that only read. Each chooses its revision when it begins, which may be after a wait.
import type { Sliced } from '../../util/slices/sliced.js';
import { equivalentRevision, precedesHistory } from '../revisions/emptyStart.js';
import { KeyView, type RangeQuery, type Reserve } from '../revisions/keyView.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { partsOfTxn, type Txn, type TxnObstacle } from '../stateMachine/etcdTxn.js';
import { obstacleToRead, TxnPlan } from '../stateMachine/etcdTxnCommand.js';
import { type ActionAnswer, type RangeAction, type TxnAnswer, TxnAnswers } from './txnAnswers.js';

export function* readRange(
  state: ServiceState,
  query: RangeQuery,
  reserve: Reserve,
): Sliced<ActionAnswer | TxnObstacle> {
  const at = query.revision === 0 ? 0 : yield* equivalentRevision(state, query.revision);
  const obstacle = obstacleToRead(state.keys, at);
  if (obstacle !== undefined) return obstacle;
  const revision = state.keys.history.lastRevision;
  const { keys, count, more } = yield* new KeyView(state, at || revision, reserve).read(query);
  return { keys, count, more, action: { read: query }, revision };
}

/** @param txn has no writes */
export function* readTxn(
  state: ServiceState,
  txn: Txn<RangeAction>,
  reserve: Reserve,
): Sliced<TxnAnswer | TxnObstacle> {
  const parts = partsOfTxn(txn);
  const isEarly = parts.some((part) => 'read' in part && precedesHistory(state, part.read.revision));
  const readable = isEarly ? yield* withEquivalentRevisions(state, txn) : txn;
  // The comparisons take one step, which must not follow those of other calls without a pause.
  if (parts.some((part) => 'target' in part && (part.end !== undefined || part.target === 'value'))) yield;
  const { branches, obstacle } = new TxnPlan(state, readable);
  if (obstacle !== undefined) return obstacle;
  const outcome = { revision: state.keys.history.lastRevision, hasChanged: false, branches };
  return yield* new TxnAnswers(state, outcome, reserve).to(readable);
}

/** A transaction that writes cannot have this: its obstacles are part of the meaning of its log entry. */
function* withEquivalentRevisions(state: ServiceState, txn: Txn<RangeAction>): Sliced<Txn<RangeAction>> {
  const branches = { success: [...txn.success], failure: [...txn.failure] };
  for (const branch of [branches.success, branches.failure])
    for (const [at, operation] of branch.entries())
      if ('compare' in operation) branch[at] = yield* withEquivalentRevisions(state, operation);
      else if ('read' in operation) {
        const revision = yield* equivalentRevision(state, operation.read.revision);
        branch[at] = { read: { ...operation.read, revision } };
      }
  return { compare: txn.compare, ...branches };
}
