// A history begins at the entry that turns it on, and earlier revisions count as compacted. Clients of etcd expect a new
// store to have every revision from 1 on. They can have them if there was nothing to record.
import type { Sliced } from '../../util/slices/sliced.js';
import type { KeyRange } from '../stateMachine/keyRange.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { KeyView } from './keyView.js';

const ALL_KEYS: KeyRange = { key: '', end: '\0' };

/** Whether the revision is before the beginning of the history, and nothing was compacted since. */
export function precedesHistory({ keys: { history } }: ServiceState, revision: number): boolean {
  const { compactionRevision, completeAfter } = history.etcdStart;
  return (
    history.isKept && revision > 0 && revision < compactionRevision && compactionRevision === completeAfter
  );
}

/**
 * The revision at which the history begins, if the given revision precedes it and the store was empty all that time.
 * Otherwise the given revision. A known removal from that time shows that a client may have missed something.
 *
 * @param range the keys that must have been absent at the beginning
 */
export function* equivalentRevision(state: ServiceState, revision: number, range = ALL_KEYS): Sliced<number> {
  if (!precedesHistory(state, revision)) return revision;
  const { compactionRevision } = state.keys.history.etcdStart;
  // An empty store of etcd is at revision 1, and is watched from 2 on. Other such revisions are those of a lost cluster.
  if (revision > 2 && revision < state.revisions.restoredAt) return revision;
  // No client has seen a key at revision 1.
  if (revision > 1 && state.changes.keys.mayHaveRemovedBy(compactionRevision)) return revision;
  const { count } = yield* new KeyView(state, compactionRevision).read({
    ...range,
    revision: 0,
    wants: 'count',
  });
  return count === 0 ? compactionRevision : revision;
}
