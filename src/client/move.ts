import { isTombstone } from '../protocol/hashLists.js';
import { transactUnder, type WriteOptions } from './collection.js';
import { conflict, fileNotFound } from './errors.js';
import type { MetadataClient } from './metadataClient.js';
import { requireOptions } from './strictOptions.js';

/** The condition on the old name also keeps the blocks safe from garbage collection. */
export async function moveFile(
  client: MetadataClient,
  from: string,
  to: string,
  options: WriteOptions,
): Promise<number> {
  const limits = requireOptions(options, ['ifRevision', 'lock']);
  const [file] = (await client.getRecords({ files: [from] }, limits)).files;
  if (file === undefined || 'removed' in file || isTombstone(file.hashlist)) throw fileNotFound(from);
  const steps = [
    { file: from, ifRevision: file.revision, delete: true },
    { file: to, ifRevision: 0, hashlist: file.hashlist },
  ] as const;
  const isExpected = (options.ifRevision ?? file.revision) === file.revision;
  const outcome = isExpected ? await transactUnder(client, options, steps, limits) : undefined;
  if (outcome?.applied === true) return outcome.revision;
  const reason =
    outcome?.failed === 1 ? `${JSON.stringify(to)} exists` : `${JSON.stringify(from)} has just changed`;
  throw conflict('refused', `${reason}; nothing was renamed`);
}
