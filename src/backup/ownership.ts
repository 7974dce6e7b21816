import { lchown, lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { CHANGES_FOLDER } from './changes/changeFile.js';

/**
 * Gives what root has created in the directory of a follower to the follower's user, who could otherwise neither read
 * it nor add blocks to a new folder. Does nothing for other users, and in a directory without recorded changes.
 */
export async function giveToFollower(directory: string, path: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const owner = await lstat(join(directory, CHANGES_FOLDER)).catch(() => undefined);
  // Some file systems have no owners, or do not let root change them.
  if (owner?.isDirectory() === true && owner.uid !== 0)
    await lchown(path, owner.uid, owner.gid).catch(() => undefined);
}
