import { mkdirSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import lockfile from 'proper-lockfile';

/** The lock of a process that was killed expires after this time. */
const STALE_MS = 10_000;
const RETRY_MS = 50;

/**
 * Runs the action while no other process changes the directory. Concurrent changes could leave a certificate and a
 * ca.crt from different authorities.
 *
 * @throws an error of the file system, or one with the code ELOCKED
 */
export async function withFolderLock(directory: string, action: () => Promise<void> | void): Promise<void> {
  const isNew = mkdirSync(directory, { recursive: true }) !== undefined;
  const release = await lockfile.lock(directory, {
    lockfilePath: join(directory, '.lock'),
    stale: STALE_MS,
    retries: { retries: (2 * STALE_MS) / RETRY_MS, factor: 1, minTimeout: RETRY_MS },
  });
  try {
    await Promise.resolve().then(action).finally(release);
  } catch (error) {
    if (isNew && readdirSync(directory).length === 0) rmdirSync(directory);
    throw error;
  }
}
