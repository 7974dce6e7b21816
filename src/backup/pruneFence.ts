import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PRIVATE_DIRECTORY } from '../server/storage/fileSystem.js';
import { codeOf } from '../util/errors.js';

const NAME = /^pruning-[0-9a-f]{12}$/;

/**
 * Keeps a prune from deleting a block that a concurrent save relies on. A lock would need sockets, which network drives
 * lack, or a timeout, which a paused process outlives. So a prune deletes a block only by moving it into a directory of
 * its own, and removing that directory fences the prune off.
 *
 * - A prune creates its directory, and then reads the files of all saves, finished or not.
 * - A save writes its file, and then removes the directories of all prunes before it looks at any block.
 *
 * Either the prune has read the save's file, or it deletes nothing more until it has read the files again. Neither
 * waits for the other, so a killed process blocks nobody.
 */
export class PruneFence {
  private constructor(readonly path: string) {}

  /** @param folder the folder of the blocks, which may be a file system of its own */
  static async create(folder: string): Promise<PruneFence> {
    const path = join(folder, `pruning-${randomBytes(6).toString('hex')}`);
    await mkdir(path, PRIVATE_DIRECTORY);
    return new PruneFence(path);
  }

  /** Fences off every prune, running or killed. */
  static async revokeAll(folder: string): Promise<void> {
    for (const name of await readdir(folder))
      if (NAME.test(name)) await new PruneFence(join(folder, name)).revoke();
  }

  async delete(file: string): Promise<'deleted' | 'missing' | 'revoked'> {
    const moved = join(this.path, 'block');
    try {
      await rename(file, moved);
    } catch (error) {
      if (!existsSync(this.path)) return 'revoked';
      if (codeOf(error) === 'ENOENT') return 'missing';
      throw error;
    }
    await rm(moved, { force: true });
    return 'deleted';
  }

  /** Tries again while the prune keeps moving blocks in. */
  async revoke(): Promise<void> {
    await rm(this.path, { recursive: true, force: true, maxRetries: 100, retryDelay: 1 });
  }
}
