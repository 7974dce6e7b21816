// The profile of a sync whose user has named none.
import { shown } from '../../config/savedText.js';
import { folderOf, IGNORE_FILE, type Profile } from '../../protocol/treeNames.js';
import type { FileSystem } from '../folder/fileSystem.js';
import { FolderError } from '../folder/folder.js';
import { hasClientIndex } from '../folder/indexFile.js';
import type { Scan } from '../folder/scan.js';
import { SyncState } from '../folder/state.js';
import type { SyncOperation } from './plan.js';

/** The profile of the folder's last sync, or else the tree. Only a flat sync, of any client, leaves an index. */
export async function impliedProfile(files: FileSystem): Promise<Profile> {
  const header = await SyncState.headerIn(files);
  if (header?.edition !== undefined) return header.profile;
  return (await hasClientIndex(files)) ? 'classic' : (header?.profile ?? 'tree');
}

/** A flat sync would delete a file in the store that was only moved into a subfolder. @throws FolderError */
export function refuseSubfolders({ occupied: [name] }: Scan): void {
  if (name !== undefined)
    throw new FolderError(
      `the folder was synced without subfolders, and has the subfolder ${shown(name)}: add --tree to sync subfolders and dotfiles too, or --flat to skip them`,
    );
}

/** Dotfiles often hold secrets. @param problem of the rules, which may be why one is not ignored @throws FolderError */
export function refuseDotfiles(operations: readonly SyncOperation[], problem: string | undefined): void {
  const isHidden = (name: string): boolean =>
    /(?:^|\/)\./.test(name === folderOf(name) + IGNORE_FILE ? folderOf(name) : name);
  const found = operations.find(
    ({ kind, name }) => (kind === 'upload' || kind === 'conflict') && isHidden(name),
  );
  if (found !== undefined)
    throw new FolderError(
      problem ??
        `the first sync of this folder would upload the dotfile ${shown(found.name)}: name it in ${IGNORE_FILE}, add --tree to upload dotfiles too, or --flat to skip dotfiles and subfolders`,
    );
}
