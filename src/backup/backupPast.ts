// A backup as the source of a revert into a running cluster.
import { storedAmong } from '../client/api/contents.js';
import { keysIn } from '../protocol/blocks.js';
import { EMPTY_BLOCK } from '../protocol/hashLists.js';
import { covers, type Scope } from '../revert/plan.js';
import { type Past, RevertError } from '../revert/store.js';
import { recordOf } from '../server/stateMachine/changeFeed.js';
import type { Store } from '../sync/remote/store.js';
import type { Backup } from './backupFile.js';
import type { SavedBlocks } from './savedBlocks.js';

export function backupPast(
  { header, state }: Backup,
  saved: SavedBlocks,
  cluster: Pick<Store, 'storedBlocks' | 'putBlock' | 'getBlock'>,
  scope: Scope,
): Past {
  const names = [...state[scope.of].names()].filter((name) => covers(scope, name));
  const missing = (hash: string): never => {
    throw new RevertError(`the block ${hash} is missing or damaged in ${saved.folder}`);
  };
  const lackedByCluster = async (
    hashLists: readonly unknown[],
  ): Promise<{ hashes: string[]; epoch: number | undefined }> => {
    const hashes = [...new Set(hashLists.flatMap(keysIn))];
    const { stored, epoch } = await storedAmong(cluster, hashes);
    return { hashes: hashes.filter((hash) => !stored.has(hash)), epoch };
  };
  // Clients do not always store the empty block.
  const savedBlock = async (hash: string): Promise<Uint8Array | undefined> =>
    hash === EMPTY_BLOCK ? new Uint8Array() : saved.read(hash);
  return {
    title: `the backup of ${header.time}`,
    // The backup may be that of another cluster, so every current record counts as newer.
    revision: 0,
    records: new Map(names.map((name) => [name, recordOf(state, scope.of, name)])),
    file: (name) => Promise.resolve(recordOf(state, 'files', name)),
    async *read({ hashlist }) {
      for (const hash of keysIn(hashlist))
        yield (await savedBlock(hash)) ?? (await cluster.getBlock(hash)) ?? missing(hash);
    },
    backup: {
      async incomplete(files) {
        const lost = new Set<string>();
        const { hashes } = await lackedByCluster(files.map(({ hashlist }) => hashlist));
        await saved.forEach(hashes, async (hash) => {
          if ((await savedBlock(hash)) === undefined) lost.add(hash);
        });
        return files.flatMap(({ name, hashlist }) =>
          keysIn(hashlist).some((hash) => lost.has(hash)) ? name : [],
        );
      },
      async upload(steps) {
        if (scope.of === 'keys') return undefined;
        const { hashes, epoch } = await lackedByCluster(
          steps.map((step) => ('hashlist' in step ? step.hashlist : [])),
        );
        await saved.forEach(hashes, async (hash) =>
          cluster.putBlock(hash, (await savedBlock(hash)) ?? missing(hash)),
        );
        return epoch;
      },
    },
  };
}
