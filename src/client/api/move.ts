import {
  type Attributes,
  encodeEntry,
  type ParsedLines,
  parseLines,
  TEXT_BYTES_MAX,
} from '../../protocol/attributeLines.js';
import { keyOf } from '../../protocol/blocks.js';
import { contentIn, hashListOf, isTombstone } from '../../protocol/hashLists.js';
import {
  type FileRecord,
  type FileStep,
  type Records,
  type TransactionOutcome,
  versionOf,
} from '../../protocol/records.js';
import {
  attributesEntryOf,
  directoryOf,
  isAttributesEntry,
  isOutside,
  problemOfName,
} from '../../protocol/treeNames.js';
import { bytesOf, RevertError } from '../../revert/store.js';
import type { ClientBlocks } from './clientBlocks.js';
import { transactUnder, type WriteOptions } from './collection.js';
import { type RemoteBlocks, ContentError, readContent, writeContent } from './contents.js';
import { ClientError, conflict, fileNotFound } from '../cluster/errors.js';
import { Semaphore } from '../cluster/operation.js';
import type { RecordCalls } from './recordCalls.js';
import { requireOptions } from './strictOptions.js';

/** The positions of the steps in the transaction of a move. The steps after them update attributes. */
const SOURCE_STEP = 0;
const TARGET_STEP = 1;

/** What a move needs of the cluster. */
export interface MoveStore extends RemoteBlocks {
  getFiles(names: readonly string[]): Promise<Records['files']>;
  transact(steps: readonly FileStep[], epoch?: number): Promise<TransactionOutcome>;
}

/** The attributes that `sync` has recorded for the content of one folder. */
interface Entry extends ParsedLines {
  readonly name: string;
  readonly version: number;
}

/**
 * Moves in one folder conflict, because each rewrites the folder's attributes. A client therefore retries its moves one
 * at a time.
 */
const retryQueues = new WeakMap<RecordCalls, Semaphore>();

/** Renames a file, and moves its permissions and time in the same transaction, so that it is never without them. */
export async function moveFile(
  client: RecordCalls,
  blocks: ClientBlocks,
  from: string,
  to: string,
  options: WriteOptions,
): Promise<number> {
  const limits = requireOptions(options, ['ifRevision', 'lock']);
  const store: MoveStore = {
    ...blocks.with(limits),
    getFiles: async (files) => (await client.getRecords({ files }, limits)).files,
    transact: (steps, epoch) => transactUnder(client, options, steps, { ...limits, epoch }),
  };
  const revision = await tryMove(store, from, to, options.ifRevision);
  if (revision !== undefined) return revision;
  const queue = retryQueues.get(client) ?? new Semaphore(1);
  retryQueues.set(client, queue);
  return client.connection.operations.run('read', { ...limits, deadlineMs: Infinity }, (operation) =>
    queue.pass(operation, () => retryMove(store, from, to, options.ifRevision)),
  );
}

async function retryMove(store: MoveStore, from: string, to: string, ifRevision?: number): Promise<number> {
  for (;;) {
    const revision = await tryMove(store, from, to, ifRevision);
    if (revision !== undefined) return revision;
  }
}

/**
 * The condition on the old name also keeps the blocks safe from garbage collection.
 *
 * @returns the new revision; undefined if nothing was renamed because another client has changed the attributes
 */
export async function tryMove(
  store: MoveStore,
  from: string,
  to: string,
  ifRevision?: number,
): Promise<number | undefined> {
  const [file, target] = await store.getFiles([from, to]);
  if (file === undefined || 'removed' in file || isTombstone(file.hashlist)) throw fileNotFound(from);
  if ((ifRevision ?? file.revision) !== file.revision) throw sourceChanged(from);
  const outcome = await commitMove(store, file, to, versionOf(target) + 1).catch((error: unknown) => {
    throw error instanceof ContentError ? attributesNotMoved(from, error) : error;
  });
  if (outcome.applied) return outcome.revision;
  if (outcome.failed === SOURCE_STEP) throw sourceChanged(from);
  if (outcome.failed === TARGET_STEP)
    throw conflict('refused', `${JSON.stringify(to)} exists; nothing was renamed`);
  return undefined;
}

/** Renames the file and updates the attributes in one transaction. @param version of the file under its new name */
async function commitMove(
  store: MoveStore,
  file: FileRecord,
  to: string,
  version: number,
): Promise<TransactionOutcome> {
  const steps = [
    { file: file.name, ifRevision: file.revision, delete: true },
    { file: to, ifRevision: 0, hashlist: file.hashlist },
  ] as const;
  const entries = await movedAttributes(store, file, to, version);
  if (entries.length === 0) return store.transact(steps);
  const contents = entries.map(encodeEntry);
  const updates = entries.map((entry, at) => {
    const hashes = contents[at]?.map(keyOf) ?? [];
    return {
      file: entry.name,
      version: entry.version + 1,
      hashlist: hashListOf(hashes.length === 0 ? null : hashes),
    };
  });
  return writeContent(store, contents.flat(), (_hashes, epoch) =>
    store.transact([...steps, ...updates], epoch),
  );
}

function sourceChanged(from: string): Error {
  return conflict('refused', `${JSON.stringify(from)} has just changed; nothing was renamed`);
}

function attributesNotMoved(from: string, cause: ContentError): ContentError {
  return new ContentError(
    `${JSON.stringify(from)} was not renamed, because it may be private, and the permissions in .surfattributes cannot move with it: ${cause.message}`,
  );
}

/** The entries of the old and the new folder after the move; none if there are no attributes to move. */
async function movedAttributes(
  store: MoveStore,
  { name: from, version: fromVersion }: FileRecord,
  to: string,
  version: number,
): Promise<Entry[]> {
  if (isAttributesEntry(from) || isOutside(to, 'tree') || problemOfName(to, 'tree') !== undefined) return [];
  const source = await readEntry(store, directoryOf(from)).catch((error: unknown) => {
    // The token does not cover the folder's attributes.
    if (error instanceof ClientError && error.code === 'denied') return undefined;
    throw error;
  });
  const line = source?.lines.get(from);
  if (source === undefined || line === undefined) return [];
  const rest = { ...source, lines: new Map([...source.lines].filter(([path]) => path !== from)) };
  const isSameFolder = directoryOf(from) === directoryOf(to);
  const target = isSameFolder ? rest : await readEntry(store, directoryOf(to));
  if (target === undefined) return [];
  const moved: Attributes = {
    mode: line.mode,
    time: line.time?.version === fromVersion ? { ms: line.time.ms, version } : undefined,
  };
  return [{ ...target, lines: new Map([...target.lines, [to, moved]]) }, ...(isSameFolder ? [] : [rest])];
}

/** Undefined if sync cannot use the entry either. @throws ContentError if a block is missing, which may be temporary */
async function readEntry(store: MoveStore, directory: string): Promise<Entry | undefined> {
  const name = attributesEntryOf(directory);
  const [record] = await store.getFiles([name]);
  const hashes = record !== undefined && 'hashlist' in record ? (contentIn(record.hashlist) ?? []) : [];
  if ('reason' in hashes) return undefined;
  try {
    const text = new TextDecoder().decode(await bytesOf(readContent(store, name, hashes), TEXT_BYTES_MAX));
    return { name, version: versionOf(record), ...parseLines(text, directory) };
  } catch (error) {
    if (error instanceof RevertError) return undefined;
    throw error;
  }
}
