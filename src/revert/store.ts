// What a revert needs of its surroundings. This folder also runs in the dashboard, so it uses no API of Node.js.
import type { ArchivedNames, HistoryStatus, Moment } from '../protocol/history.js';
import type { Listing, RecordReader, Version } from '../protocol/pagedReads.js';
import type {
  FileRecord,
  NamedRecord,
  NameSpace,
  Records,
  Step,
  TransactionOutcome,
  UnchangedPrefix,
} from '../protocol/records.js';

/** A revert, or the revert of one name, is not possible. The message says why, and what to do. */
export class RevertError extends Error {
  override readonly name = 'RevertError';
}

/** Thrown when the scope has no name, either now or at the target, or when the filter selects no change. */
export class NothingFoundError extends RevertError {}

type Blocks = AsyncIterable<Uint8Array>;

/** The calls of the library's `RecordCalls` that a revert makes. */
interface RevertClient extends RecordReader {
  getRecords(
    names: Partial<Record<NameSpace, readonly string[]>> & { readonly at?: Moment | undefined },
  ): Promise<Records>;
  getHistory(options?: ArchivedNames): Promise<HistoryStatus>;
  holdHistory(query: {
    readonly of: NameSpace;
    readonly prefix?: string;
    readonly name?: string;
    readonly at: Moment;
  }): Promise<{ readonly revision: number; readonly for_ms: number }>;
  transact(
    steps: readonly Step[],
    options: { readonly epoch: number | undefined; readonly unchanged?: UnchangedPrefix | undefined },
  ): Promise<TransactionOutcome>;
}

/** The running cluster. */
export interface RevertStore {
  readonly client: RevertClient;
  read(file: FileRecord): Blocks;
  /** Writes exactly this version, which is a deletion if there are no blocks. False if another client was faster. */
  writeVersion(name: string, version: number, blocks: readonly Uint8Array[]): Promise<boolean>;
  /** Names the errors that a revert handles. `ofFile` concerns only one file, as a missing block does. */
  kindOf(error: unknown): 'compacted' | 'denied' | 'tooLarge' | 'full' | 'epochMoved' | 'ofFile' | undefined;
}

/** The state to which a revert returns: a revision of the history, or a backup. The listing is that of the scope. */
export interface Past extends Listing {
  /** Such as `revision 120`. */
  readonly title: string;
  /** If the history has lost a part of this state: the names whose past is unknown, which the listing omits. */
  readonly unknown?: ReadonlySet<string>;
  /**
   * For the revert of one author: the names that the author has changed, each with the reason if it must be left alone. The
   * listing has the present record of those names, and of all others.
   */
  readonly authored?: ReadonlyMap<string, string | undefined>;
  /** A file outside the scope, or one that the author has not changed. */
  file(name: string): Promise<NamedRecord | undefined>;
  read(file: FileRecord): Blocks;
  /** Only for a backup, whose revisions and blocks the cluster need not have. */
  readonly backup?: {
    /** The files that have a block which is neither in the cluster nor in the backup. */
    incomplete(files: readonly FileRecord[]): Promise<string[]>;
    /** Stores the blocks of these steps that the cluster lacks, and returns the epoch of garbage collection. */
    upload(steps: readonly Step[]): Promise<number | undefined>;
    readonly later?: LaterChanges;
  };
}

/** What a continuous backup has recorded after the target. */
export interface LaterChanges {
  /** The revision of the target. */
  readonly revision: number;
  /** The changes of the scope, oldest first. They can be read only once. */
  pages(): Iterable<readonly Version[]>;
  /** After those were read: the versions of an attributes entry, newest first, down to the version at the target. */
  versionsOfEntry(name: string): Version[];
}

/** The content of one of sync's own files. @throws RevertError if the file is larger than `bytesMax` */
export async function bytesOf(blocks: Blocks, bytesMax: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const block of blocks) {
    if ((size += block.length) > bytesMax) throw new RevertError(`it has more than ${bytesMax} bytes`);
    parts.push(block);
  }
  const bytes = new Uint8Array(size);
  for (const part of parts.reverse()) bytes.set(part, (size -= part.length));
  return bytes;
}

/** The current record of a file outside the scope; undefined if the token does not cover the file. */
export async function fileIfPermitted(store: RevertStore, name: string): Promise<NamedRecord | undefined> {
  try {
    return (await store.client.getRecords({ files: [name] })).files[0];
  } catch (error) {
    if (store.kindOf(error) === 'denied') return undefined;
    throw error;
  }
}
