// Connects the planner of reverts, which the command line uses too, to the HTTP API.
import { revertNote } from '../../protocol/authors.js';
import { classifyRefusal } from '../../protocol/errors.js';
import { hashListOf } from '../../protocol/hashLists.js';
import { Reverter } from '../../revert/reverter.js';
import { RevertError, type RevertStore } from '../../revert/store.js';
import { CallError, postJson, transact } from './calls.js';
import { listHashes, readBlock, storeContent } from './fileContent.js';
import type { Place } from './place.js';
import { RevisionSet } from '../../revert/revisionSet.js';

/**
 * @param note of the writes
 * @param written receives their revisions
 */
export const revertStore = (note?: string, written = new RevisionSet()): RevertStore => ({
  client: written.recordWrites({
    getChanges: ({ binaryNames, everyChange, ...query }) =>
      postJson('../feed', { ...query, binary_names: binaryNames, every_change: everyChange }),
    getVersions: (query) => postJson('../versions', query),
    getRecords: (names) => postJson('../records', names),
    getHistory: ({ names = {} } = {}) => postJson('../history', names),
    holdHistory: (query) => postJson('../history/hold', query),
    transact: (steps, { epoch }) => transact(steps, epoch, note),
  }),
  async *read({ hashlist }) {
    const hashes = listHashes(hashlist);
    if (hashes === null) throw new RevertError('its hash list names no blocks');
    for (const at of hashes.keys()) yield await readBlock(hashes, at);
  },
  async writeVersion(file, version, blocks) {
    const { hashlist, epoch } =
      blocks.length === 0
        ? { hashlist: hashListOf(null), epoch: undefined }
        : await storeContent(new Blob(blocks.map((block) => block.slice())), () => undefined);
    const steps = [{ file, version, hashlist }];
    return (await this.client.transact(steps, { epoch })).applied;
  },
  kindOf(error) {
    if (error instanceof Error && error.cause instanceof CallError && error.cause.status === 404)
      return 'ofFile';
    if (!(error instanceof CallError)) return undefined;
    if (error.message.startsWith('compacted: ')) return 'compacted';
    if (classifyRefusal(error.message) === 'full') return 'full';
    if (error.status === 403) return 'denied';
    return error.status === 413 ? 'tooLarge' : undefined;
  },
});

/**
 * Restores one name to a revision.
 * @param from the revision that the name must still have; 0 if the name does not exist
 * @throws Error with the reason if it was not restored
 */
export async function restoreName({ of, path: name }: Place, to: number, from: number): Promise<void> {
  const failures: string[] = [];
  const ignore = (): void => undefined;
  const reverter = new Reverter(
    revertStore(revertNote(to)),
    {
      of,
      name,
      isPrefix: false,
      deletesNewer: false,
      isDryRun: false,
      // Only a revision that the user has seen may be replaced although it expires: another one may be a lock.
      ...(from > 0 && { from, overwritesExpiring: true }),
    },
    {
      planned: ignore,
      action: ignore,
      warning: ignore,
      failure: (_name, reason) => void failures.push(reason),
    },
  );
  await reverter.revert(to);
  if (failures.length > 0) throw new Error(failures.join('; '));
}
