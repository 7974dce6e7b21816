import { ClientError, isCompacted, type MetadataClient } from '../client/index.js';
import { errorTable } from '../protocol/errors.js';
import type { RevertStore } from '../revert/store.js';
import { CommandError, EXIT } from './command.js';
import type { FileContents } from './fileContents.js';

/** Connects the planner of reverts to the library's client. */
export function revertStore(
  client: MetadataClient,
  contents: Pick<FileContents, 'readList' | 'writeVersion'>,
): RevertStore {
  return {
    client,
    async *read({ name, hashlist }) {
      yield* contents.readList(name, hashlist) ?? [];
    },
    writeVersion: (name, version, blocks) => contents.writeVersion(name, version, blocks),
    kindOf(error) {
      if (error instanceof CommandError) return error.exitCode === EXIT.failure ? 'ofFile' : undefined;
      if (!(error instanceof ClientError)) return undefined;
      if (isCompacted(error)) return 'compacted';
      if (error.code === 'denied') return 'denied';
      if (error.message.startsWith(`${errorTable.epochMoved.word}: `)) return 'epochMoved';
      return error.message.startsWith('HTTP status 413') ? 'tooLarge' : undefined;
    },
  };
}
