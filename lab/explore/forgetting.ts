// The models of servers in memory that are restarted (`--forgetful` with `--wipes`). There are two kinds:
// - If no message is lost or late, the data must survive, and all of Raft's properties are checked. A server is then
//   restarted only within the assumptions of that guarantee (`isHarmlessToWipe` in actions.ts).
// - Otherwise any server may be restarted at any time, and histories may diverge. Every log must then be the one that its
//   lineage describes, no applied entry may be cut off, and healing must end with equal logs.
import type { RaftCore } from '../../src/raft/core.js';
import type { StoredState } from '../../src/driver/storage.js';
import { SafetyViolation } from '../sim/safety.js';
import type { ClusterModel } from './model.js';

export function mayDiverge({ forgetful, wipes, losses, duplicates, echoes }: ClusterModel): boolean {
  return forgetful && wipes > 0 && losses + duplicates + echoes > 0;
}

/**
 * In these models the first entry of a leadership holds its id, and all other entries are alike.
 *
 * @throws SafetyViolation
 */
export function checkLineage(core: RaftCore, { entries }: StoredState, ordinaryCommand: string): void {
  const { lineage = [] } = core.provenance ?? {};
  for (const { index, term, command } of entries) {
    const writer = lineage.findLast((leadership) => leadership.index <= index);
    if (writer === undefined) continue;
    if (writer.term !== term || command !== (writer.index === index ? writer.id : ordinaryCommand))
      throw new SafetyViolation(
        'log matching',
        `entry ${index} of server ${core.status.id} is not that of its lineage`,
      );
  }
}
