import type { RemoteBlocks } from '../../client/api/contents.js';
import type { ForgottenNames } from '../../client/index.js';
import { contentIn } from '../../protocol/hashLists.js';
import type { Content, RemoteFile } from '../plan/plan.js';

/** A hash list that means nothing to this client: some other program wrote it. */
export interface ForeignFile {
  readonly version: number;
  readonly reason: string;
}

/** The file map of the store at one moment. */
export interface RemoteMap {
  readonly files: ReadonlyMap<string, RemoteFile>;
  readonly foreign: ReadonlyMap<string, ForeignFile>;
  /** The tombstone purge counter at the same moment; undefined for a store that never purges. */
  readonly forgotten?: ForgottenNames | undefined;
  /** The names that may have changed since the last call of this function; undefined if that is unknown. */
  readonly takeChanges?: () => Iterable<string> | undefined;
}

/** An update of the map; with the same request id it takes effect once, however often it is sent. */
export interface FileUpdate {
  readonly name: string;
  readonly version: number;
  /** Null deletes the file. */
  readonly content: Content | null;
  readonly request: string;
  /** The epoch in which its blocks were stored. */
  readonly epoch: number | undefined;
}

/**
 * - `applied`: now, or by an earlier attempt with the same request
 * - `refused`: another client was faster
 * - `epochMoved`: a garbage collection has begun since, so its blocks must be checked again
 * - a reason: the store does not accept it and never will, as when it is too large; nothing was done
 */
export type UpdateResult = 'applied' | 'refused' | 'epochMoved' | { readonly reason: string };

/**
 * The store as the client sees it. Every method retries by itself, whichever server leads and whichever are up, and
 * rejects only when another attempt cannot help or the deadline has passed.
 */
export interface Store extends RemoteBlocks {
  /** Linearizable. The result is valid until the next call. */
  readMap(): Promise<RemoteMap>;
  update(update: FileUpdate): Promise<UpdateResult>;
  /**
   * The cluster's permanent name. Undefined for other implementations, and when it has no name yet and `mayName` is
   * false.
   */
  clusterId(mayName: boolean): Promise<string | undefined>;
}

/** The service's listing, with each hash list interpreted. */
export function remoteMapOf(
  listing: Iterable<readonly [name: string, file: { readonly version: number; readonly hashList: unknown }]>,
): RemoteMap {
  const map = { files: new Map<string, RemoteFile>(), foreign: new Map<string, ForeignFile>() };
  for (const [name, { version, hashList }] of listing) addFile(map, name, version, hashList);
  return map;
}

/** Interprets a hash list, and adds the file to a map that does not have its name. */
export function addFile(
  { files, foreign }: { readonly files: Map<string, RemoteFile>; readonly foreign: Map<string, ForeignFile> },
  name: string,
  version: number,
  hashList: unknown,
): void {
  const content = contentIn(hashList);
  if (content !== null && 'reason' in content) foreign.set(name, { version, reason: content.reason });
  else files.set(name, { version, content });
}
