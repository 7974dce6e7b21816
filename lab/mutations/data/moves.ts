import { mutation, type Mutation } from '../mutation.js';

const clusterCheck = 'src/raft/membership/clusterCheck.ts';
const membership = 'src/raft/membership/membership.ts';

/** Servers that move to other addresses, and `--join`. */
export const moveMutations: readonly Mutation[] = [
  mutation(
    'mv04',
    'the list after a move is not stored',
    'src/server/storage/directory.ts',
    '  return hasChanged;\n',
    '  return false;\n',
  ),
  mutation('mv05', 'a joining server votes before it belongs', membership, ' && !this.isWaiting;', ';'),
  mutation(
    'mv06',
    'a joining server campaigns',
    'src/raft/election.ts',
    '    if (this.membership.isWaiting) return;\n',
    '',
  ),
  mutation(
    'mv08',
    'servers of one cluster refuse each other during a move',
    membership,
    ' && !haveSameClusterId(localClaim, sender)',
    '',
  ),
  mutation(
    'mv09',
    'a copy of a cluster under a name mixes with the original',
    clusterCheck,
    'local.nameHash !== other.nameHash',
    'false',
  ),
  mutation('mv10', 'two migrated clusters mix', clusterCheck, ' && !local.cluster.startsWith(MIGRATED)', ''),
  mutation(
    'mv11',
    'two clusters mix whatever their ids',
    clusterCheck,
    ' && local.cluster === other.cluster',
    '',
  ),
  mutation(
    'mv13',
    'messages wait for peer resolution during a move',
    'src/server/peers/peerResolver.ts',
    'isNew && !this.isKnownById(sender)',
    'isNew',
  ),
];
