import type { Edit, Mutation } from '../mutation.js';

const moves = 'src/config/moves.ts';
const founding = 'src/raft/identity/bootstrap.ts';
const membership = 'src/raft/identity/identityGuard.ts';

function mutation(id: string, title: string, file: Edit['file'], find: string, replace: string): Mutation {
  return { id, title, source: 'ours', edits: [{ file, find, replace }] };
}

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
    '.isMove?.(stored.servers, own.servers) !== true) return false;',
    '.isMove?.(stored.servers, own.servers) !== true) return false;\n  if (path !== "") return true;',
  ),
  mutation(
    'mv05',
    'a joining server votes before it belongs',
    membership,
    'return !this.isWaiting || (sender?.cluster ?? null) !== null;',
    'return sender !== null;',
  ),
  mutation(
    'mv06',
    'a joining server campaigns',
    'src/raft/election.ts',
    '    if (this.identityGuard.isWaiting) return;\n',
    '',
  ),
  mutation(
    'mv07',
    'a joining server does not vote for a recovered one',
    membership,
    ' || (sender?.cluster ?? null) !== null;',
    ' || sender === null;',
  ),
  mutation(
    'mv08',
    'servers of one cluster refuse each other during a move',
    membership,
    'if (this.isOtherList(sender) && !haveSameClusterId(',
    'if (this.isOtherList(sender) || this.isOtherList(sender) && !haveSameClusterId(',
  ),
  mutation(
    'mv09',
    'a copy of a cluster under a name mixes with the original',
    founding,
    ' || other.isNamed === true',
    '',
  ),
  mutation('mv10', 'two migrated clusters mix', founding, ' && !own.cluster.startsWith(MIGRATED)', ''),
  mutation('mv11', 'two clusters mix whatever their ids', founding, ' && own.cluster === other.cluster', ''),
  mutation(
    'mv12',
    'a client calls any address that a server names',
    'src/client/serverList.ts',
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
    'const hashes = await needed();\n    const begunAt = performance.now();',
    'const begunAt = performance.now();\n    const hashes = await needed();',
  ),
];
