// Fetches the ignore files of the store.
import { keyOf } from '../../protocol/blocks.js';
import { foldersAbove, IGNORE_FILE } from '../../protocol/treeNames.js';
import type { OuterFiles } from '../folder/ignoreRules.js';
import type { Content } from '../plan/plan.js';
import type { ClusterStore } from './clusterStore.js';
import type { Store } from './store.js';

/** The ignore files above the prefix of a sync, except those that the token cannot read. */
export async function fetchOuterFiles(prefix: string, store: ClusterStore): Promise<OuterFiles> {
  const files = new Map<string, Buffer | undefined>();
  for (const folder of foldersAbove(prefix)) {
    const name = folder + IGNORE_FILE;
    const content = await store.contentIfPermitted(name);
    if (content !== null) files.set(name, await fetchContent(store, content));
  }
  return { prefix, files };
}

/** Undefined when a block is missing. */
export async function fetchContent(store: Store, content: Content): Promise<Buffer | undefined> {
  const blocks: Uint8Array[] = [];
  for (const hash of content) {
    const block = await store.getBlock(hash);
    if (block === undefined || keyOf(block) !== hash) return undefined;
    blocks.push(block);
  }
  return Buffer.concat(blocks);
}
