// `sync --prefix`: a folder that stands for one subfolder of the store.
import { isOutside, OWN_FOLDER, problemOfName } from '../../protocol/treeNames.js';
import { RemoteCopy } from './remoteCopy.js';
import type { Store } from './store.js';

/** Why this text cannot be a prefix; undefined if it can. A folder without a prefix must be able to sync its files. */
export function problemOfPrefix(prefix: string): string | undefined {
  if (!prefix.endsWith('/')) return 'it does not end with a slash';
  if (isOutside(prefix, 'tree')) return `clients keep their own files in ${OWN_FOLDER}`;
  return problemOfName(prefix.slice(0, -1), 'tree');
}

/** The part of a store whose names begin with the prefix, under names without it. */
export function storeUnder(prefix: string, store: Store, copy = new RemoteCopy()): Store {
  return {
    readMap: async () => copy.follow(await store.readMap(), prefix),
    update: (update) => store.update({ ...update, name: prefix + update.name }),
    storedBlocks: (hashes) => store.storedBlocks(hashes),
    putBlock: (hash, block) => store.putBlock(hash, block),
    getBlock: (hash) => store.getBlock(hash),
    clusterId: (mayName) => store.clusterId(mayName),
  };
}
