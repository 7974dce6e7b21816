import { createHash } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { mkdir, readdir, readFile, readlink, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { unescape } from 'node:querystring';
import { setTimeout as sleep } from 'node:timers/promises';
import lockfile from 'proper-lockfile';
import { homeDirectory } from '../../config/homePaths.js';
import { OWN_FOLDER } from '../../protocol/treeNames.js';
import { utf8Text } from '../../util/utf8.js';
import { systemCodeOf, unlessRefused } from './fileSystem.js';

/** Remembers, outside of the folder, which folder was synced at this place. */
export interface FolderRegistry {
  lookUp(): Promise<string | undefined>;
  record(id: string): Promise<void>;
}

/** The folder that was named on the command line cannot be used. */
export class FolderError extends Error {
  override readonly name = 'FolderError';
}

/** The lock of a process on another machine or in another container expires after this time without renewal. */
const LOCK_STALE_MS = 10_000;
const LOCK_RENEWAL_MS = 1_000;
/** The prefix of a file that names a process that works in the folder, or wants to: `owner.PID.HOST@PID_SPACE`. */
const CLAIM = 'owner.';
const CLAIM_NAME = /^owner\.(\d{1,9})\.([^@]+)(@.+)?$/;

/** The folder's real path. @throws FolderError */
export async function openFolder(path: string): Promise<string> {
  try {
    const real = await realpath(path);
    if ((await stat(real)).isDirectory()) return real;
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT')
      throw new FolderError(`${path} cannot be opened: ${systemCodeOf(error)}`);
    throw new FolderError(
      `there is no folder ${path}: create it first (a disk that is not mounted looks like this)`,
    );
  }
  throw new FolderError(`${path} is not a folder`);
}

/**
 * This machine's record, kept outside the folders, of which folder was synced at each path. It reveals a different or
 * missing folder, as when a disk is not mounted. Users without a home directory sync without it.
 */
export function folderRegistry(folder: string): FolderRegistry {
  const state = process.env['XDG_STATE_HOME'] ?? '';
  const home = homeDirectory();
  if (state === '' && home === '')
    return { lookUp: () => Promise.resolve(undefined), record: () => Promise.resolve() };
  const root = join(state === '' ? join(home, '.local', 'state') : state, 'surfstore', 'folders');
  const file = join(root, `${createHash('sha256').update(folder).digest('hex').slice(0, 32)}.json`);
  return {
    async lookUp() {
      try {
        const { id } = JSON.parse(utf8Text(await readFile(file), file)) as { id?: unknown };
        return typeof id === 'string' ? id : undefined;
      } catch {
        return undefined;
      }
    },
    async record(id) {
      if ((await this.lookUp()) === id) return;
      try {
        await mkdir(root, { recursive: true });
        await writeFile(file, `${JSON.stringify({ folder, id })}\n`);
      } catch (error) {
        if (systemCodeOf(error) === '') throw error;
      }
    },
  };
}

/**
 * Ensures that only one client at a time works in the folder. Each client writes a claim before it tries the lock, so a
 * client that finds the folder locked, and no claim of a live process, knows that the owner was killed, and takes over.
 * Two that do so at the same moment see each other's claims, and neither takes over. The processes of another container
 * are invisible and may have any pid: such an owner counts as alive while it renews the lock.
 *
 * @param onLost is told why the lock could not be renewed
 * @returns a function that releases the lock @throws FolderError
 */
export async function lockFolder(
  folder: string,
  onLost: (reason: string) => void,
): Promise<() => Promise<void>> {
  const stateFolder = join(folder, OWN_FOLDER);
  const lockfilePath = join(stateFolder, 'lock');
  const space = await pidSpace();
  const claim = join(stateFolder, `${CLAIM}${process.pid}.${hostWord()}${space}`);
  await mkdir(stateFolder, { recursive: true });
  await writeFile(claim, '');
  const locked = await stat(folder, { bigint: true });
  try {
    for (let isFirst = true; ; isFirst = false) {
      try {
        let loss: Promise<void> | undefined;
        const release = await lockfile.lock(stateFolder, {
          lockfilePath,
          stale: LOCK_STALE_MS,
          update: LOCK_RENEWAL_MS,
          onCompromised: (error) => (loss = whyLost(folder, locked, space, error).then(onLost)),
        });
        // Remove the claims of killed owners, then rewrite ours: an earlier owner may have removed it by mistake.
        for (const { path, isUnseen } of await otherClaims(stateFolder, space))
          if (isUnseen) await rm(path, { force: true });
        await writeFile(claim, '');
        return async () => {
          await (loss ?? release());
          await rm(claim, { force: true });
        };
      } catch (error) {
        if (systemCodeOf(error) !== 'ELOCKED') throw error;
        const claims = await otherClaims(stateFolder, space);
        const living = claims.find(({ isUnseen }) => !isUnseen);
        if (!isFirst || living !== undefined) throw busyFolder((living ?? claims[0])?.owner);
        // A lock that is not renewed during the wait becomes stale, and the next attempt gets it.
        if (claims.length === 0) await rm(lockfilePath, { recursive: true, force: true });
        else await renewalOrEnd(lockfilePath);
      }
    }
  } catch (error) {
    await rm(claim, { force: true });
    throw error;
  }
}

/** @param locked the folder when it was locked @param error of the failed renewal */
async function whyLost(folder: string, locked: BigIntStats, space: string, error: Error): Promise<string> {
  const stateFolder = join(folder, OWN_FOLDER);
  try {
    const now = await stat(folder, { bigint: true });
    // A new folder may get the inode of the old one. Systems without a birth time report the ctime instead.
    const isNewer = now.birthtimeNs !== locked.birthtimeNs && locked.birthtimeNs !== locked.ctimeNs;
    if (now.dev !== locked.dev || now.ino !== locked.ino || isNewer)
      return `the folder ${folder} was replaced, or a disk was mounted or unmounted there: check the folder, and sync again`;
    if (!(await readdir(folder)).includes(OWN_FOLDER))
      return `${stateFolder} was removed, alone or with the folder: check the folder, and sync again`;
    if ((await otherClaims(stateFolder, space)).length > 0)
      return 'another process has taken over the folder';
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCodeOf(cause)))
      return `the folder ${folder} was moved or removed, or its disk was unmounted: sync again where it is now`;
  }
  // The library has replaced the code of the error, but not its message.
  const code = /^E[A-Z]+(?=:)/.exec(error.message)?.[0] ?? 'ENOENT';
  return code === 'ENOENT'
    ? `another program has removed or changed the lock in ${stateFolder}: sync again`
    : `the lock in ${stateFolder} cannot be renewed (${code}): sync again when the folder is writable`;
}

interface Claim {
  readonly path: string;
  /** A description of the owner, for messages. */
  readonly owner: string;
  /** The owner has the same host name but another pid namespace, so its pid cannot be checked from here. */
  readonly isUnseen: boolean;
}

/** The claims of other processes that may be alive. Those of dead ones are removed. */
async function otherClaims(stateFolder: string, ownSpace: string): Promise<Claim[]> {
  const claims: Claim[] = [];
  for (const name of await readdir(stateFolder)) {
    const [, pid = '', host = '', space = ''] = CLAIM_NAME.exec(name) ?? [];
    const path = join(stateFolder, name);
    const isOwnPid = Number(pid) === process.pid;
    if (pid === '' || (isOwnPid && host === hostWord() && space === ownSpace)) continue;
    if (host !== hostWord()) claims.push({ path, owner: `${pid} on ${unescape(host)}`, isUnseen: false });
    // Earlier versions record no pid space.
    else if (space === '' ? isOwnPid : space !== ownSpace)
      claims.push({ path, owner: `${pid} in another container`, isUnseen: true });
    else if (isRunning(Number(pid))) claims.push({ path, owner: pid, isUnseen: false });
    else await rm(path, { force: true });
  }
  return claims;
}

/** Waits until a lock is renewed, released or stale. */
async function renewalOrEnd(lockfilePath: string): Promise<void> {
  const renewedMs = async (): Promise<number | undefined> =>
    (await unlessRefused(stat(lockfilePath)))?.mtimeMs;
  const first = await renewedMs();
  if (first === undefined) return;
  // The library dates a new lock up to a second ahead.
  const endMs = performance.now() + Math.min(first - Date.now(), 2_000) + LOCK_STALE_MS + 100;
  while (performance.now() < endMs && (await renewedMs()) === first) await sleep(100);
}

/** Identifies the processes that share this one's pids: those of the same boot and namespace. Empty except on Linux. */
async function pidSpace(): Promise<string> {
  const namespace = await unlessRefused(readlink('/proc/self/ns/pid'));
  if (namespace === undefined) return '';
  const boot = await unlessRefused(readFile('/proc/sys/kernel/random/boot_id', 'utf8'));
  return `@${createHash('sha256')
    .update(`${boot ?? ''}${namespace}`)
    .digest('hex')
    .slice(0, 12)}`;
}

function busyFolder(owner: string | undefined): FolderError {
  const process = owner === undefined ? '' : `, ${owner}`;
  return new FolderError(`the folder is being synced by another process${process}: wait for it`);
}

/** This machine's name, encoded for use in a file name. */
function hostWord(): string {
  return encodeURIComponent(hostname());
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return systemCodeOf(error) !== 'ESRCH';
  }
}
