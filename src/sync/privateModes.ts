import { StoreRefusal } from '../client/httpBlocks.js';
import type { Attributes } from '../protocol/attributeLines.js';
import { directoryOf } from '../protocol/treeNames.js';
import { forEachOf } from '../util/concurrency.js';
import type { AttributeEntries } from './attributeEntries.js';
import type { KnownAttributes } from './attributeMerge.js';
import { systemCodeOf } from './fileSystem.js';
import type { Scan } from './scan.js';
import type { SyncState } from './state.js';

/** What group and others may do with a new file or folder under the usual umask. */
const OPEN_FILE = 0o044;
const OPEN_FOLDER = 0o055;

const FOLDERS_AT_ONCE = 16;

/** A path, its local permissions, and its record once they are published. */
type Restriction = readonly [path: string, mode: number, record: KnownAttributes];

/**
 * Publishes the permissions of private files and of their folders before the files are uploaded. Attributes normally
 * follow the contents, so another folder could download a file in between, and let everybody read it.
 *
 * @returns false if another client has changed an entry in the meantime
 */
export async function publishPrivateModes(
  uploads: readonly string[],
  scan: Scan,
  state: SyncState,
  entries: AttributeEntries,
  onSent: (path: string) => void,
): Promise<boolean> {
  const paths = new Set(uploads);
  for (const path of paths) if (directoryOf(path) !== '') paths.add(`${directoryOf(path)}/`);
  const depths = new Map<number, Map<string, Restriction[]>>();
  for (const path of paths) {
    const restriction = restrictionOf(path, scan, state);
    if (restriction === undefined) continue;
    const directory = directoryOf(path);
    const depth = directory === '' ? 0 : directory.split('/').length;
    const directories = depths.get(depth) ?? new Map<string, Restriction[]>();
    const restrictions = directories.get(directory) ?? [];
    restrictions.push(restriction);
    depths.set(depth, directories.set(directory, restrictions));
  }
  const refused: string[] = [];
  // The outer folders first: the line of a subfolder makes other clients create its parents.
  for (const [, directories] of [...depths].sort(([a], [b]) => a - b)) {
    await forEachOf(directories, FOLDERS_AT_ONCE, async ([directory, restrictions]) => {
      if (!(await publish(directory, restrictions, state, entries, onSent))) refused.push(directory);
    });
    if (refused.length > 0) return false;
  }
  return true;
}

/** Whether the line of a file that the store lacks precedes its upload. A line that a deleted file has left has a time. */
export function precedesUpload({ mode, time }: Attributes): boolean {
  return mode !== undefined && time === undefined;
}

/** Undefined unless the path is new and private, or the user has taken permissions from it. */
function restrictionOf(path: string, scan: Scan, state: SyncState): Restriction | undefined {
  const isFolder = path.endsWith('/');
  const mode = isFolder ? scan.folders.get(path.slice(0, -1)) : scan.files.get(path)?.stat.mode;
  if (mode === undefined) return undefined;
  const known = state.attributes.get(path);
  const open = known === undefined ? undefined : (known.stored.mode ?? 0);
  if (mode === known?.seen.mode || ((open ?? (isFolder ? OPEN_FOLDER : OPEN_FILE)) & ~mode & 0o077) === 0)
    return undefined;
  // Older clients drop the line of a file that the store lacks, so it cannot serve as the base of a merge.
  if (known === undefined && !isFolder) return [path, mode, { stored: {}, seen: {} }];
  return [path, mode, { stored: { ...known?.stored, mode }, seen: { ...known?.seen, mode } }];
}

/** Permissions that have also changed in the store, and entries that cannot be used, are left to the usual merge. */
async function publish(
  directory: string,
  restrictions: readonly Restriction[],
  state: SyncState,
  entries: AttributeEntries,
  onSent: (path: string) => void,
): Promise<boolean> {
  try {
    const entry = await entries.in(directory);
    if (typeof entry === 'string' || entry.problem !== undefined) return true;
    const ours = restrictions.filter(
      ([path]) => entry.lines.get(path)?.mode === state.attributes.get(path)?.stored.mode,
    );
    if (ours.length === 0) return true;
    const lines = new Map(entry.lines);
    for (const [path, mode] of ours) lines.set(path, { ...lines.get(path), mode });
    const records = ours.map(([path, , record]) => [path, record] as const);
    const result = await entries.write(directory, lines, records);
    if (typeof result === 'string') return false;
    if ('version' in result) for (const [path] of ours) onSent(path);
    return true;
  } catch (error) {
    // The uploads meet the same refusal of the store or the disk, and report it.
    if (error instanceof StoreRefusal || systemCodeOf(error) !== '') return true;
    throw error;
  }
}
