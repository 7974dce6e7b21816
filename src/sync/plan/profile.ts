// The profile of a sync whose user has named none, and the cases in which the user must choose one.
import { shown } from '../../config/savedText.js';
import {
  IGNORE_FILE,
  isAttributesEntry,
  isIgnoreFile,
  isOutside,
  problemOfName,
  type Profile,
} from '../../protocol/treeNames.js';
import { pushAll } from '../../util/arrays.js';
import { unlessRefused, type FileSystem } from '../folder/fileSystem.js';
import { FolderError } from '../folder/folder.js';
import { hasClientIndex } from '../folder/indexFile.js';
import { SyncState } from '../folder/state.js';
import type { SyncOptions } from '../syncOptions.js';
import { unsentFiles } from './heldBack.js';
import { withoutConflictMark } from './plan.js';
import type { View } from './selection.js';

type Sides = Pick<View, 'scan' | 'map'>;

/** The profile of the folder's last sync, or else the tree. Only a flat sync, of any client, leaves an index. */
export async function impliedProfile(files: FileSystem): Promise<Profile> {
  const header = await SyncState.headerIn(files);
  if (header?.edition !== undefined) return header.profile;
  return (await hasClientIndex(files)) ? 'classic' : (header?.profile ?? 'tree');
}

/** Dotfiles often hold secrets, so only `--tree` permits new ones. The folder remembers that for as long as it is a tree. */
export function permitsDotfiles({ header }: SyncState, { profile, isProfileImplied }: SyncOptions): boolean {
  return profile === 'tree' && (isProfileImplied !== true || header.permitsDotfiles === true);
}

/** The dotfiles, and the folders such as `.git/`, that a tree would begin to upload without permission. */
export function findNewDotfiles({ scan, map }: Sides, state: SyncState, options: SyncOptions): string[] {
  if (options.profile !== 'tree' || permitsDotfiles(state, options)) return [];
  const isSynced = (name: string): boolean => (state.base.get(name)?.content ?? null) !== null;
  const isNew = (name: string): boolean =>
    !isSynced(name) && hiddenPathsOf(name).length > 0 && problemOfName(name, 'tree') === undefined;
  const names = unsentFiles(scan, map, state.base, isNew);
  if (names.length === 0) return [];
  const synced = new Set(
    [...state.base.keys()]
      .filter((name) => isSynced(name) && !isAttributesEntry(name))
      .flatMap(hiddenPathsOf),
  );
  const isUnknown = (path: string): boolean => !synced.has(path) && !synced.has(withoutConflictMark(path));
  return names.flatMap((name) => hiddenPathsOf(name).find(isUnknown) ?? []);
}

/**
 * Stops a tree before it uploads a new dotfile, and a flat sync before it deletes a file in the store that was only moved
 * into a subfolder. Both messages recommend `--tree`, so both name every dotfile that it would upload.
 *
 * @throws FolderError
 */
export async function requireProfile(sides: Sides, state: SyncState, options: SyncOptions): Promise<void> {
  const { files, isIgnored, isProfileImplied, commandWithTree = 'sync --tree' } = options;
  if (isProfileImplied !== true) return;
  const advice = `run: ${commandWithTree}`;
  const dotfiles = findNewDotfiles(sides, state, options);
  if (dotfiles.length > 0)
    throw new FolderError(
      `this sync would upload new dotfiles: ${listOf(dotfiles)}; name the private ones in ${IGNORE_FILE}; to upload the others, and all later dotfiles, ${advice}`,
    );
  for (const subfolder of sides.scan.occupied) {
    if ((await filesIn(files, subfolder, isIgnored).next()).done === true) continue;
    const hidden: string[] = [];
    for await (const name of filesIn(files, '', isIgnored)) pushAll(hidden, hiddenPathsOf(name).slice(0, 1));
    const named = hidden.length === 0 ? '' : `, including ${listOf(hidden)} unless ${IGNORE_FILE} names them`;
    throw new FolderError(
      `the folder was synced without subfolders, and has the subfolder ${shown(subfolder)}: add --flat to skip it; to sync subfolders and dotfiles too${named}, ${advice}`,
    );
  }
}

/** The folders of a name that begin with a dot, outermost first, and the name itself if it is a dotfile that counts. */
function hiddenPathsOf(name: string): string[] {
  return [...name.matchAll(/(?<=^|\/)\.[^/]*\/?/g)]
    .filter(([part]) => part.endsWith('/') || !(part === '.gitignore' || isIgnoreFile(part)))
    .map(({ 0: part, index }) => name.slice(0, index + part.length));
}

function listOf(paths: readonly string[]): string {
  return [...new Set(paths)].sort().map(shown).join(', ');
}

/** The files below a directory that are not ignored. A subfolder that cannot be read counts as one. */
async function* filesIn(
  files: FileSystem,
  directory: string,
  isIgnored: SyncOptions['isIgnored'],
): AsyncGenerator<string> {
  const entries = await unlessRefused(files.list(directory));
  if (entries === undefined) yield `${directory}/`;
  for (const { name: part, kind } of entries ?? []) {
    const name = directory === '' ? part : `${directory}/${part}`;
    if (isOutside(name, 'tree') || isIgnored(kind === 'directory' ? `${name}/` : name)) continue;
    if (kind === 'directory') yield* filesIn(files, name, isIgnored);
    else yield name;
  }
}
