// The names in a directory of backups.
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { link, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { makeDirectory } from '../server/storage/directory.js';
import { OWNER } from '../server/storage/fileNames.js';
import { syncDirectory } from '../server/storage/fileSystem.js';
import { BackupError } from '../protocol/backupFormat.js';
import { StorageError } from '../server/storage/storage.js';

const UNFINISHED = /^unfinished-[0-9a-f]{12}(?:\.absent)?$/;
/** An unfinished file of this age is assumed not to belong to a running save. */
const ABANDONED_MS = 7 * 24 * 60 * 60 * 1000;

/**
 * Refuses to use a data directory for backups. Both kinds of directory have a `blocks` folder, and the garbage
 * collection of each would delete the blocks of the other.
 */
export function refuseDataDirectory(directory: string): void {
  if (existsSync(join(directory, OWNER)))
    throw new BackupError(
      'usage',
      `${directory} is the data directory of a server, which removes blocks that backups need; name another directory`,
    );
}

/** @throws BackupError, or an error of the file system */
export async function makeBackupDirectory(directory: string): Promise<void> {
  refuseDataDirectory(directory);
  await makeDirectory(resolve(directory)).catch((error: unknown) => {
    // The message of a StorageError speaks of a data directory, which would be misleading here.
    if (!(error instanceof StorageError)) throw error;
    throw new BackupError('usage', `${directory} is not a directory; if it is a link, is its disk mounted?`);
  });
}

/** A new path for the file of a save that is in progress. */
export function unfinishedPathIn(directory: string): string {
  return join(directory, `unfinished-${randomBytes(6).toString('hex')}`);
}

export function isUnfinished(name: string): boolean {
  return UNFINISHED.test(name);
}

/** When a backup was saved, in milliseconds since 1970. Undefined if the name was not produced by `publish`. */
export function timeOf(name: string): number | undefined {
  const time = Date.parse(name.replace(/^(.{13})-(\d\d)-(\d\dZ)\.jsonl$/, '$1:$2:$3'));
  return !Number.isNaN(time) && nameAt(time) === name ? time : undefined;
}

function nameAt(time: number): string {
  return `${new Date(time).toISOString().slice(0, 19).replaceAll(':', '-')}Z.jsonl`;
}

/** Names the file after the current second, or the next free one. The caller removes the old name if it remains. */
export async function publish(path: string, directory: string): Promise<string> {
  const handle = await open(path, 'r+');
  await handle.sync().finally(() => handle.close());
  for (let time = Date.now(); ; time += 1_000) {
    const file = join(directory, nameAt(time));
    try {
      // Unlike a rename, a link never replaces the backup of a concurrent save.
      await link(path, file);
    } catch {
      if (existsSync(file)) continue;
      // Not every file system has hard links.
      await rename(path, file);
    }
    await syncDirectory(directory);
    return file;
  }
}

/** Removes what saves that were killed have left behind. */
export async function removeAbandoned(directory: string): Promise<void> {
  for (const name of (await readdir(directory)).filter(isUnfinished)) {
    const path = join(directory, name);
    const status = await stat(path).catch(() => undefined);
    if (status !== undefined && Date.now() - status.mtimeMs > ABANDONED_MS) await rm(path, { force: true });
  }
}
