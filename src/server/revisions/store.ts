// What the rest of the server may ask about the changes in a history. A view of the keys at a revision is a `KeyView`,
// and a subscription is a watcher of the `WatchHub`.
import type { NameSpace } from '../../protocol/records.js';
import { historyOf } from '../stateMachine/history.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

/** The time by which the oldest change was made. Undefined if there is none, or if it has no timestamp yet. */
export function timeOfOldestChange(state: ServiceState, of: NameSpace): number | undefined {
  const history = historyOf(state[of]);
  const [oldest] = history.changesFrom(0);
  return oldest && history.timeOf(oldest.revision);
}

/** The lowest revision at which a compaction frees this many bytes of changes. Undefined if all of them are too few. */
export function revisionThatFrees(state: ServiceState, of: NameSpace, bytes: number): number | undefined {
  let missingBytes = bytes;
  for (const change of historyOf(state[of]).changesFrom(0)) {
    missingBytes -= change.bytes;
    if (missingBytes <= 0) return change.revision + 1;
  }
  return undefined;
}
