// The JSON that the data browser reads. The page imports this module, so nothing here may depend on Node.js.
import type { Attribution, Author } from '../../protocol/authors.js';
import type { NamedRecord } from '../../protocol/records.js';
import type { Grant } from '../../util/grants.js';

/** A subfolder, whose name ends with a slash. */
interface Subfolder {
  readonly name: string;
  readonly isFolder: true;
}

/** A file or a key in a folder. */
interface NameEntry {
  readonly name: string;
  readonly revision: number;
  /** Only for a file. */
  readonly version?: number;
  /** The length of a hash list, such as `3 hashes`, or the beginning of a value. */
  readonly summary: string;
  /** Only for a key that expires: the time that is left, by this server's count. */
  readonly expiresInMs?: number;
}

export type FolderEntry = Subfolder | NameEntry;

/** One page of a folder, in the order of code points. */
export interface FolderPage {
  readonly entries: readonly FolderEntry[];
  /** The `after` of the next page; null on the last page. */
  readonly next: string | null;
}

/** A file or a key as this server has it. */
export interface StoredRecord {
  readonly record: NamedRecord;
  readonly expiresInMs?: number;
}

export interface VersionEntry extends Attribution {
  readonly revision: number;
  readonly time?: string;
  readonly summary: string;
  readonly isDeleted: boolean;
  /** The version had a lease or a time to live, so it cannot be restored. */
  readonly isExpiring?: true;
}

/** One page of the versions of a file or key, newest first. */
export interface VersionList {
  readonly isKept: boolean;
  readonly versions: readonly VersionEntry[];
  readonly more: boolean;
}

/** What the viewer's token allows. */
export interface Permissions {
  /** For every name. Also true without a token, because the browser asks for a token at the first write. */
  readonly mayWrite: boolean;
  /** The next two are present if the token has permissions by prefix. */
  readonly mayReadAll?: boolean;
  readonly grants?: readonly Grant[];
  /** Absent without a credential. */
  readonly author?: Author | undefined;
  /** The `--cluster-name`, if there is one. */
  readonly cluster?: string | undefined;
}

/** The first blocks of a file, and the servers that store them. */
export interface FileBlocks {
  readonly blocks: readonly {
    readonly hash: string;
    /** The servers that store it. If empty, the block is lost or is on a server that does not answer. */
    readonly servers: readonly number[];
  }[];
  /** The servers that were asked. */
  readonly asked: readonly number[];
  /** The servers that did not answer. */
  readonly silent: readonly number[];
  /** Whether all servers share one block store, so that a stored block is available to all. */
  readonly isShared: boolean;
}

export interface LeaseEntry {
  readonly id: string;
  readonly ttlMs: number;
  readonly expiresInMs: number;
  readonly keyCount: number;
  /** The first few. */
  readonly keys: readonly string[];
}

/** The key of a client that holds a lock or waits for it. */
export interface Contender {
  readonly key: string;
  /** The beginning of the value, which may name the client. */
  readonly summary: string;
  readonly lease?: string;
  readonly expiresInMs?: number;
}

export interface LockEntry {
  readonly name: string;
  /** The holder, and then the first waiters in their order. */
  readonly contenders: readonly Contender[];
  /** The number of all contenders, in etcd's protocol. Absent for a key with a time to live, whose waiters write nothing. */
  readonly queued?: number;
}

export interface LeaseOverview {
  readonly leases: readonly LeaseEntry[];
  readonly locks: readonly LockEntry[];
  /** Whether a list is cut off. */
  readonly more: boolean;
}
