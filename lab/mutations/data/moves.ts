import { mutation, type Mutation } from '../mutation.js';

const moves = 'src/config/moves.ts';
const clusterCheck = 'src/raft/membership/clusterCheck.ts';
const membership = 'src/raft/membership/membership.ts';

/** Servers that move to other addresses, and `--join`. */
export const moveMutations: readonly Mutation[] = [
  mutation('mv01', 'a list of another length is accepted', moves, 'before.length !== after.length || ', ''),
  mutation(
    'mv02',
    'a majority of new addresses is accepted',
    moves,
    '2 * fresh.length < after.length',
    'fresh.length < after.length',
  ),
  mutation(
    'mv03',
    'exchanged lines pass for a move',
    moves,
    ' || fresh.some((address) => placeOf(address) >= 0)',
    '',
  ),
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
    ' && !haveSameClusterId(own, sender)',
    '',
  ),
  mutation(
    'mv09',
    'a copy of a cluster under a name mixes with the original',
    clusterCheck,
    'own.nameHash !== other.nameHash || ',
    '',
  ),
  mutation('mv10', 'two migrated clusters mix', clusterCheck, ' && !own.cluster.startsWith(MIGRATED)', ''),
  mutation(
    'mv11',
    'two clusters mix whatever their ids',
    clusterCheck,
    ' && own.cluster === other.cluster',
    '',
  ),
  mutation(
    'mv12',
    'a client calls any address that a server names',
    'src/client/cluster/serverList.ts',
    ' || !isMove(this.servers.map(addressOf), theirs.map(addressOf))',
    '',
  ),
  mutation(
    'mv13',
    'messages wait for peer resolution during a move',
    'src/server/peers/peerResolver.ts',
    'isNew && !this.isKnownById(sender)',
    'isNew',
  ),
  mutation(
    'mv14',
    'the wait for a majority delays the next search for blocks fifty times over',
    'src/server/blocks/backfill.ts',
    'const begunAt = performance.now();',
    'const begunAt = performance.now();\n    await this.parts.catchUp?.(false);',
  ),
];
