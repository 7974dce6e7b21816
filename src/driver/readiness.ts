import { cutOffText } from '../protocol/errors.js';
import { mismatchText, WITHOUT_DIRECTORY } from './peerProblems.js';
import { REPLACED } from './lifecycle.js';
import type { NodeStatus } from './nodeOptions.js';

/**
 * The readiness check: why a server cannot serve clients, starting with a stable keyword; undefined if it can.
 *
 * @param deniedCalls the peers that this server cannot call because of a certificate or a token, with the reason
 * @param whyNoBootstrap why this server leaves its empty directory out of a bootstrap
 */
export function whyNotReady(
  { lifecycle, core, lastApplied, unreachableFrom }: NodeStatus,
  deniedCalls?: ReadonlyMap<number, string>,
  whyNoBootstrap?: string,
): string | undefined {
  if (lifecycle === 'crashed' || lifecycle === 'restoring')
    return 'crashed: this server is in the crashed state until restore is called';
  if (lifecycle === 'replaced') return `replaced: ${REPLACED}`;
  if (lifecycle !== 'running') return `${lifecycle}: this server takes no part in the cluster`;
  // While this server has a leader, a mismatch is the peer's problem, unless the leader's own history diverges.
  for (const [peer, reason] of core.mismatches)
    if (core.leader === null || (reason === 'history' && peer === core.leader))
      return `estranged: ${mismatchText(peer, reason)}`;
  if (whyNoBootstrap !== undefined) return `no leader: ${whyNoBootstrap}`;
  if (core.isWaiting)
    return 'waiting for its cluster (--join): the directory of this server is new, and no server of a cluster has reached it; is its address in their cluster files? A new server must be added with surfstore member add, and a new cluster needs surfstore init';
  if (core.standing === 'learner')
    return 'learner: the data directory of this server is new to its cluster; it does not vote or count towards a quorum until the leader has promoted it';
  const cutOff = unreachableFrom.length === 0 ? undefined : `; it is ${cutOffText(unreachableFrom)}`;
  if (core.role === 'leader' && !core.hasQuorum)
    return `no majority: this server leads, but hears from no majority of the servers${cutOff ?? ''}`;
  if (core.leader === null && core.standing === null && core.cluster !== null)
    return `no leader: this server knows of none${cutOff ?? ''}; it ${WITHOUT_DIRECTORY}`;
  if (core.leader === null)
    return `no leader: this server knows of none${cutOff ?? '; a majority may be down, or an election in progress'}`;
  const denial = deniedCalls?.get(core.leader);
  if (denial !== undefined) return `no leader: this server cannot call server ${core.leader}: ${denial}`;
  const target = Math.max(core.leaderCommit, core.releasedIndex);
  if (lastApplied < target) return `catching up: ${lastApplied} of ${target} entries are applied here`;
  return undefined;
}
