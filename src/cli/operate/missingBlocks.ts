import type { ClusterMembers } from '../../client/index.js';
import { serverNames } from '../../health/clusterSummary.js';
import { messageOf } from '../../util/errors.js';
import { BlockCalls } from './blockCalls.js';
import { FIND_MS, findMembers } from '../shared/clusterArgument.js';
import { print, warn } from '../shared/command.js';

/**
 * Says whether voters that have finished fetching have all their blocks. A block that they found nowhere is only a
 * warning, because hash lists are opaque, and need not name blocks that were ever stored.
 */
export async function reportMissingBlocks(config: string, { members }: ClusterMembers): Promise<void> {
  const calls = new BlockCalls();
  try {
    const { servers } = await findMembers(config, FIND_MS, { requiresAll: true });
    const voters = servers.filter(({ id }) =>
      members.some((member) => member.id === id && member.state !== 'learner'),
    );
    const usages = await Promise.all(voters.map((server) => calls.usage(server)));
    const lacking = voters.filter((_server, at) => (usages[at]?.missing ?? 0) > 0).map(({ id }) => id);
    if (lacking.length === 0) print('the remaining voters have all their blocks');
    else
      warn(
        `warning: ${serverNames(lacking)} found some blocks that files need on no member: surfstore blocks verify names the files. ` +
          'To take the blocks from the data directory DIR of the removed server, add --repair --from DIR/blocks',
      );
  } catch (error) {
    warn(`warning: the blocks were not counted (${messageOf(error)}): run surfstore blocks verify`);
  } finally {
    calls.close();
  }
}
