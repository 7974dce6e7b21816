// The stalls that no protocol can avoid, and that the liveness check therefore excuses.
import { fillsSlot, isConfiguration, isQuorum, votersIn } from '../sim/voters.js';
import { committedFor, wholeLog } from './checks.js';
import type { ClusterState } from './cluster.js';
import { lossesIn, mayBootstrapTwice, type ClusterModel } from './model.js';
import type { HostState } from './space.js';

/**
 * Whether only `surfstore recover`, or emptying the directories, can help: two clusters were bootstrapped, or a
 * configuration that is committed, or may still be, has lost a majority of its disks.
 *
 * @param active the processes that are left, one for each server
 */
export function needsRecovery({ space, history }: ClusterState, active: readonly HostState[]): boolean {
  if (!mayLoseMajority(space.model)) return false;
  if (history.forks.filter(({ safety }) => safety.committedEntries.length > 0).length > 1) return true;
  const directories = new Map(
    active.map(({ place, disk }) => [place % space.model.servers, disk.durable.identity?.directory ?? null]),
  );
  return active.some(({ disk }) => {
    const committed = committedFor(history, disk);
    const log = wholeLog(disk.submitted, committed);
    const isElectable = log[committed.length - 1]?.term === committed.at(-1)?.term;
    const pending = isElectable ? log.slice(committed.length) : [];
    return [committed.findLast(isConfiguration) ?? [], pending.filter(isConfiguration)]
      .flat()
      .map(votersIn)
      .some((voters) => !isQuorum(voters, (id) => fillsSlot(voters, id, directories.get(id) ?? null)));
  });
}

/** In other models, a configuration without a majority of its disks is the fault of the leader that appended it. */
function mayLoseMajority(model: ClusterModel): boolean {
  const losses = lossesIn(model);
  return mayBootstrapTwice(model) || (model.changes > 0 && losses > 0) || 2 * losses >= model.servers;
}
