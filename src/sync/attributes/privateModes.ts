import { type Attributes, isPrivate, noAttributes } from '../../protocol/attributeLines.js';
import { directoryOf } from '../../protocol/treeNames.js';
import { forEachOf } from '../../util/concurrency.js';
import type { AttributeEntries, FolderEntry } from './attributeEntries.js';
import type { KnownAttributes } from './attributeMerge.js';
import type { LeftFile } from '../plan/names.js';
import { failureOf } from '../operations.js';
import { BUSY, type Scan } from '../folder/scan.js';
import type { View } from '../plan/selection.js';
import type { SyncState } from '../folder/state.js';

const FOLDERS_AT_ONCE = 16;

/** A path whose local permissions may have to be published. */
interface Restriction {
  readonly path: string;
  /** The path's line and record once they are published; undefined if its present line is to stay. */
  readonly change: (line: Attributes) => readonly [Attributes, KnownAttributes] | undefined;
}

/**
 * Publishes the permissions of private files and of their folders before the files are uploaded. Attributes normally
 * follow the contents, so another folder could download a file in between, and let everybody read it.
 *
 * @returns the uploads that are not private yet, and must wait; the reason is `BUSY` if another client was faster
 */
export async function publishPrivateModes(
  uploads: readonly string[],
  { scan, map }: View,
  state: SyncState,
  entries: AttributeEntries,
  onSent: (path: string, replaced: FolderEntry) => void,
): Promise<LeftFile[]> {
  const paths = new Set(uploads);
  for (const path of paths) if (directoryOf(path) !== '') paths.add(`${directoryOf(path)}/`);
  const depths = new Map<number, Map<string, Restriction[]>>();
  for (const path of paths) {
    const restriction = restrictionOf(path, scan, state, (map.files.get(path)?.content ?? null) !== null);
    if (restriction === undefined) continue;
    const directory = directoryOf(path);
    const depth = directory === '' ? 0 : directory.split('/').length;
    const directories = depths.get(depth) ?? new Map<string, Restriction[]>();
    const restrictions = directories.get(directory) ?? [];
    restrictions.push(restriction);
    depths.set(depth, directories.set(directory, restrictions));
  }
  const reasons = new Map<string, string>();
  // The outer folders first: the line of a subfolder makes other clients create its parents.
  for (const [, directories] of [...depths].sort(([a], [b]) => a - b)) {
    await forEachOf(directories, FOLDERS_AT_ONCE, async ([directory, restrictions]) => {
      const reason = await publish(directory, restrictions, entries, onSent);
      if (reason !== undefined) for (const { path } of restrictions) reasons.set(path, reason);
    });
    if (reasons.size > 0) break;
  }
  const reasonFor = (path: string): string | undefined =>
    path === '/' ? undefined : (reasons.get(path) ?? reasonFor(`${directoryOf(path)}/`));
  return uploads.flatMap((name) => {
    const reason = reasonFor(name);
    return reason === undefined ? [] : { name, reason };
  });
}

/** Whether the line of a file that the store lacks precedes its upload. A line that a deleted file has left has a time. */
export function precedesUpload({ mode, time }: Attributes): boolean {
  return mode !== undefined && time === undefined;
}

/** Undefined unless the path is private, or the user has taken permissions from it. */
function restrictionOf(
  path: string,
  scan: Scan,
  state: SyncState,
  isInStore: boolean,
): Restriction | undefined {
  const isFolder = path.endsWith('/');
  const mode = isFolder ? scan.folders.get(path.slice(0, -1)) : scan.files.get(path)?.stat.mode;
  if (mode === undefined) return undefined;
  const known = state.attributes.get(path);
  const isPrivateFile = !isFolder && isPrivate(path, mode);
  const isRestricted =
    known === undefined
      ? isFolder && isPrivate(path, mode)
      : mode !== known.seen.mode && ((known.stored.mode ?? 0) & ~mode & 0o077) !== 0;
  if (!isPrivateFile && !isRestricted) return undefined;
  const change: Restriction['change'] = (line) => {
    // A file that was deleted or moved in the store has lost its line, or is about to.
    const isLineGone = line.mode === undefined || (!isInStore && !precedesUpload(line));
    // A record without permissions marks this folder as the sender, which drops the line if the upload never happens.
    if (isPrivateFile && isLineGone) return [{ mode }, { stored: {}, seen: {}, sent: mode }];
    // Permissions that have also changed in the store are left to the usual merge.
    if (!isRestricted || line.mode !== known?.stored.mode) return undefined;
    return [
      { ...line, mode },
      { stored: { ...known?.stored, mode }, seen: { ...known?.seen, mode } },
    ];
  };
  return { path, change };
}

/** @returns why the permissions were not published */
async function publish(
  directory: string,
  restrictions: readonly Restriction[],
  entries: AttributeEntries,
  onSent: (path: string, replaced: FolderEntry) => void,
): Promise<string | undefined> {
  const failure = 'it is private, and its permissions cannot be sent first';
  try {
    const entry = await entries.in(directory);
    if (typeof entry === 'string') return `${failure}: ${entry}`;
    const lines = new Map(entry.lines);
    const records = restrictions.flatMap(({ path, change }) => {
      const [line, record] = change(lines.get(path) ?? noAttributes) ?? [];
      if (line === undefined || record === undefined) return [];
      lines.set(path, line);
      return [[path, record] as const];
    });
    if (records.length === 0) return undefined;
    const result = await entries.write(directory, lines, records);
    if (typeof result === 'string') return BUSY;
    // A store that refuses the entry for good has no attributes for this folder, which the sync reports later.
    if ('version' in result) for (const [path] of records) onSent(path, entry);
    return undefined;
  } catch (error) {
    return failureOf(failure, error);
  }
}
