import { hashListOf } from '../../protocol/hashLists.js';
import type { FileStep } from '../../protocol/records.js';
import type { RevertStore } from '../../revert/store.js';
import { type RemoteBlocks, ContentError, readContent, writeContent } from './contents.js';
import { ClientError, isCompacted, isEpochMoved, kindOf } from '../cluster/errors.js';

/** Connects the planner of reverts to the library's client. */
export function revertStore(client: RevertStore['client'], blocks: RemoteBlocks): RevertStore {
  return {
    client,
    read: ({ name, hashlist }) => readContent(blocks, name, hashlist),
    writeVersion: (file, version, content) =>
      writeContent(blocks, content, async (hashes, epoch) => {
        const step: FileStep = { file, version, hashlist: hashListOf(hashes.length === 0 ? null : hashes) };
        return (await client.transact([step], { epoch })).applied;
      }),
    kindOf(error) {
      if (error instanceof ContentError) return 'ofFile';
      if (!(error instanceof ClientError)) return undefined;
      if (isCompacted(error)) return 'compacted';
      if (error.code === 'denied') return 'denied';
      if (isEpochMoved(error)) return 'epochMoved';
      if (kindOf(error) === 'storeFull' && error.outcome === 'notDone') return 'full';
      return kindOf(error) === 'requestTooLarge' ? 'tooLarge' : undefined;
    },
  };
}
