import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { makeDirectory } from '../server/storage/directory.js';
import { DirectoryLock } from '../server/storage/directoryLock.js';
import { isLockName, isSystemName, OWNER } from '../server/storage/fileNames.js';
import { PRIVATE_DIRECTORY, syncDirectory } from '../server/storage/fileSystem.js';
import { unusable } from '../server/storage/storage.js';

/**
 * The subfolder in which a restore is prepared. A server refuses a directory that has an unknown entry and no `owner`
 * file, and its error message shows this name.
 */
const WORK = 'unfinished-restore';

/**
 * A data directory that is being restored. The directory may be a mount point, so its files are written to a subfolder
 * and moved up at the end, with `owner` last. Until then no server starts on the directory, so an interrupted restore
 * cannot be mistaken for a complete one or for an empty directory.
 */
export class NewDirectory {
  /** The paths at which the log and the blocks are written. */
  readonly work: string;
  readonly blocks: string;
  private isMoving = false;

  private constructor(
    private readonly path: string,
    private readonly lock: DirectoryLock,
  ) {
    this.work = join(path, WORK);
    this.blocks = join(this.work, 'blocks');
  }

  /** Takes a directory that is missing or empty, or holds only an interrupted restore. @throws StorageError */
  static async begin(path: string): Promise<NewDirectory> {
    await makeDirectory(resolve(path));
    // Check before taking the lock as well, because taking it removes the lock of a server that was killed.
    await requireEmpty(path);
    const directory = new NewDirectory(path, await DirectoryLock.acquire(path));
    try {
      await requireEmpty(path);
      await mkdir(directory.work, { recursive: true, mode: PRIVATE_DIRECTORY });
      await syncDirectory(path);
      for (const name of await readdir(directory.work))
        await rm(join(directory.work, name), { recursive: true });
      return directory;
    } catch (error) {
      directory.lock.release();
      throw error;
    }
  }

  async finish(): Promise<void> {
    const { path, work } = this;
    this.isMoving = true;
    for (const name of await readdir(work))
      if (name !== OWNER) await rename(join(work, name), join(path, name));
    await syncDirectory(path);
    await rename(join(work, OWNER), join(path, OWNER));
    await syncDirectory(path);
    this.isMoving = false;
  }

  /**
   * Removes an unfinished restore. Once any file has been moved up, the subfolder must stay, so that servers refuse the
   * directory.
   */
  async close(): Promise<void> {
    try {
      if (!this.isMoving) await rm(this.work, { recursive: true, force: true });
    } finally {
      this.lock.release();
    }
  }
}

async function requireEmpty(path: string): Promise<void> {
  const names = await readdir(path);
  const other = names.find((name) => name !== WORK && !isSystemName(name) && !isLockName(name));
  if (other !== undefined)
    throw unusable(
      path,
      `it is not empty, but holds ${other}`,
      'a backup is restored only into an empty or a new directory, so move this one away or name another',
    );
}
