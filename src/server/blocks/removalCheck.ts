import { FETCHING_BLOCKS } from '../../protocol/members.js';
import type { Configuration } from '../../raft/membership/configuration.js';
import type { NodeId } from '../../raft/types.js';
import { copiesIn, placementIn } from '../../protocol/placement.js';

/** A server's answer to whether it has its blocks, and the index of the configuration that it went by. */
export type BlockReport =
  { readonly index: number; readonly hasAllBlocks: boolean } | { readonly failure: string };

/**
 * Why removing a member might lose a block; undefined if it cannot. Blocks are not in the log, so Raft does not protect
 * them. A block has at least two home servers, so it survives if the remaining servers have all of their own blocks.
 */
export async function whyNotRemovable(
  configuration: Configuration,
  id: NodeId,
  reportOf: (server: NodeId) => Promise<BlockReport>,
): Promise<string | undefined> {
  const { holders } = placementIn(configuration);
  if (!holders.includes(id)) return undefined;
  const reportsOf = (servers: readonly NodeId[]): Promise<(BlockReport & { server: NodeId })[]> =>
    Promise.all(servers.map(async (server) => ({ server, ...(await reportOf(server)) })));
  const reports = await reportsOf(holders.filter((server) => server !== id));
  // Otherwise neither of two dead servers could be removed. Every block still has a home server that has answered.
  const silent = reports.filter((report) => 'failure' in report).length;
  const excusesSilent =
    silent > 0 && silent + 1 < copiesIn(holders.length) && 'failure' in (await reportOf(id));
  const reasons = reports.flatMap(({ server, ...report }) => {
    if ('failure' in report)
      return excusesSilent ? [] : `server ${server} does not answer (${report.failure})`;
    const isDone = report.hasAllBlocks && report.index === configuration.index;
    return isDone ? [] : `server ${server} ${FETCHING_BLOCKS}`;
  });
  if (reasons.length === 0) return undefined;
  return (
    `server ${id} may have the only copy of a block: ${reasons.join(', ')}; ` +
    'try again when the remaining servers are up and have their blocks, or accept the loss'
  );
}
