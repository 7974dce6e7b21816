// The lines of `.surfstore/base`, which the clients of all releases read.
import type { Profile } from '../../protocol/treeNames.js';
import type { KnownAttributes } from '../attributes/attributeMerge.js';
import type { BaseFile, Content } from '../plan/plan.js';
import type { OuterRules } from './ignoreRules.js';

/** The stat of a file when its content was known: as long as it is the same, the content need not be read. */
export interface Stamp {
  readonly size: number;
  readonly mtimeMs: number;
  readonly inode: string;
  /** Missing in a base written by an earlier version: the file is then read once. */
  readonly ctimeMs?: number | undefined;
}

/** A file of the base, and how its content was cut into blocks. */
export interface BaseEntry extends BaseFile {
  readonly blockSize: number;
  /** Undefined when the file could have changed since without a change of its stat. */
  readonly stamp: Stamp | undefined;
}

/** The new record of each path; null for a path that no longer needs one. */
export type NextRecords = readonly (readonly [path: string, next: KnownAttributes | null])[];

/** An update that may have been sent. The next sync first sends it again, with the same request id. */
export interface Intent {
  readonly version: number;
  readonly content: Content | null;
  readonly blockSize: number;
  readonly request: string;
  readonly epoch: number | undefined;
  /** For an update of attributes: the records that hold once it has been applied. */
  readonly records?: NextRecords;
}

/** The record of the folder itself, besides its files. */
export interface Header {
  /** The folder's own id. */
  readonly id: string;
  /** That of the last sync. */
  readonly profile: Profile;
  /**
   * Missing in a base written by an earlier version, which recorded the profile of the first sync, and obeyed only the
   * ignore file of the top folder.
   */
  readonly edition?: 2 | undefined;
  /** The user has given `--tree` since the folder was last flat. */
  readonly permitsDotfiles?: true | undefined;
  /** The rules above the prefix at the last sync. */
  readonly outerRules?: OuterRules | undefined;
  /** The subfolder of the store that the base describes; undefined for the whole store. */
  readonly prefix?: string | undefined;
  readonly cluster: string | undefined;
  /** Addresses of all servers, so that any one of them is enough next time. */
  readonly servers: readonly string[];
  /** Missing in a base written by an earlier version. */
  readonly origin?: Origin | undefined;
  /** Subfolders that are mount points. */
  readonly mounts?: readonly string[] | undefined;
  /** The renames that the last sync has held back. */
  readonly heldRenames?: readonly (readonly [oldName: string, newName: string])[] | undefined;
  /** The cluster's id and its tombstone purge counter when the base was last compared with the store. */
  readonly forgotten?: { readonly names: number; readonly cluster: string } | undefined;
}

/** The facts about `.surfstore/id` that a copy of the folder does not preserve. */
export interface Origin {
  readonly inode: string;
  readonly ctimeMs: number | undefined;
  readonly birthtimeMs: number | undefined;
}

/** Releases without `--prefix` refuse format 2. They would compare such a base with the wrong files. */
export function formatOf({ prefix }: Header): number {
  return prefix === undefined ? 1 : 2;
}

export interface Line {
  readonly format?: number;
  readonly header?: Header;
  readonly name?: string;
  readonly entry?: BaseEntry;
  /** A pending update. Null means that it was abandoned, and `told` that an update of attributes was applied. */
  readonly intent?: Intent | null | 'told';
  /** The file's next entry, valid once the download is in place or the deleted file is gone; null for a folder. */
  readonly placing?: BaseEntry | null;
  /** Accompanies `entry` or `placing` for a file, and stands alone for a folder. */
  readonly attributes?: KnownAttributes;
  /** Written on a line of its own, which earlier releases skip. */
  readonly ignored?: true;
}

export function placingLine(name: string, placing: BaseEntry | null, attributes?: KnownAttributes): Line {
  return { name, placing, ...(attributes === undefined ? {} : { attributes }) };
}

export function parsedLine(text: string): Line | undefined {
  try {
    const line: unknown = JSON.parse(text);
    return typeof line === 'object' && line !== null && isSound(line) ? line : undefined;
  } catch {
    return undefined;
  }
}

/** Whether a line, which may have been edited by hand, has the fields that every reader relies on. */
function isSound({ header, entry, placing, intent, attributes }: Line): boolean {
  const isFile = (file: Partial<BaseEntry> | null): boolean =>
    Number.isInteger(file?.version) &&
    Number(file?.blockSize) >= 1 &&
    (file?.content === null || Array.isArray(file?.content));
  const has = (value: unknown, member: string): boolean =>
    value === undefined || (typeof value === 'object' && value !== null && member in value);
  const files = [entry, placing ?? undefined, intent === 'told' ? undefined : (intent ?? undefined)];
  return (
    files.every((file) => file === undefined || isFile(file)) &&
    has(header, 'id') &&
    has(header, 'servers') &&
    has(attributes, 'stored') &&
    has(attributes, 'seen')
  );
}
