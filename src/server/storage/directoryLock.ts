import { randomBytes } from 'node:crypto';
import { closeSync, lstatSync, openSync, readdirSync, statSync, unlinkSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';
import { codeOf } from '../../util/errors.js';
import { isLockName, lockNameOf } from './fileNames.js';
import { unusable } from './storage.js';

const NAME_BYTES = 8;

/** How long the holder of a lock may take to identify itself: it may be paused. */
const HOLDER_MS = 1_000;

/** The longest socket path that every system with Unix sockets accepts. */
const PATH_BYTES_MAX = 100;

/**
 * An exclusive lock on a data directory. Node.js has no file locks, so the holder listens on a Unix socket in the
 * directory, which the operating system closes however the process exits.
 *
 * Each process creates its own socket and then connects to all the others. A socket that accepts belongs to an earlier
 * holder or to a concurrent contender. Two contenders may both give up, but they never both succeed, because each
 * checks only after its own socket is visible.
 */
export class DirectoryLock {
  private constructor(
    private readonly server: Server,
    private readonly path: string,
  ) {}

  /** @throws StorageError when the directory is in use, or else what `inUse` makes of the words that describe its holder */
  static async acquire(directory: string, inUse?: (holder: string) => Error): Promise<DirectoryLock> {
    const name = lockNameOf(randomBytes(NAME_BYTES).toString('hex'));
    const server = await atShortPath(directory, (short) => listen(directory, join(short, name)));
    const lock = new DirectoryLock(server, join(directory, name));
    try {
      for (const other of readdirSync(directory))
        if (isLockName(other) && other !== name) await refuseOwner(directory, other, inUse);
      return lock;
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  release(): void {
    deleteIfExists(this.path);
    this.server.close();
  }
}

/**
 * Throws if a process listens on the socket, and otherwise deletes it. A socket without a listener was left behind by a
 * killed process; some programs turn it into an empty file when they copy the directory.
 */
async function refuseOwner(
  directory: string,
  name: string,
  inUse?: (holder: string) => Error,
): Promise<void> {
  const path = join(directory, name);
  const status = lstatSync(path, { throwIfNoEntry: false });
  if (status === undefined) return;
  if (status.isSocket()) {
    const holder = await atShortPath(directory, (short) => holderOf(join(short, name)));
    if (holder !== null && inUse !== undefined) throw inUse(holder);
    if (holder !== null)
      throw unusable(
        directory,
        `it is in use by another process${holder}`,
        'stop that process or give this server a directory of its own',
      );
  } else if (!status.isFile() || status.size > 0) return;
  deleteIfExists(path);
}

/** Calls back with a path to the directory that is short enough for the name of a socket. */
async function atShortPath<T>(directory: string, use: (path: string) => Promise<T>): Promise<T> {
  if (process.platform !== 'linux' || Buffer.byteLength(directory) < PATH_BYTES_MAX - 2 * NAME_BYTES)
    return use(directory);
  const fd = openSync(directory, 'r');
  try {
    return await use(`/proc/self/fd/${fd}`);
  } finally {
    closeSync(fd);
  }
}

function listen(directory: string, path: string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((connection) => {
      connection.on('error', () => undefined);
      connection.end(`pid ${process.pid} on ${hostname()}`, () => connection.destroy());
    });
    server.unref();
    server.once('error', (error) => reject(noSockets(directory, error)));
    server.listen(path, () => resolve(server));
  });
}

/**
 * Errors that are not specific to sockets. Node's message begins with "listen", which wrongly suggests a port problem.
 */
const REFUSALS: Readonly<Record<string, string>> = {
  EROFS: 'read-only file system',
  ENOSPC: 'no space left on device',
  EACCES: 'permission denied',
  EIO: 'i/o error',
};

function noSockets(directory: string, error: Error): Error {
  const code = codeOf(error) ?? '';
  const reason = REFUSALS[code];
  if (reason !== undefined) {
    const users = code === 'EACCES' ? otherUser(directory) : '';
    return new Error(`no file can be made in it (${code}: ${reason})${users}`, { cause: error });
  }
  return unusable(
    directory,
    `no socket can be made in it (${error.message})`,
    'name a directory with a shorter path, on a disk of this machine: nothing else keeps two processes off one directory',
    error,
  );
}

function otherUser(directory: string): string {
  const { uid } = statSync(directory);
  const processUid = process.getuid?.();
  return processUid === undefined || processUid === uid
    ? ''
    : `: it belongs to user ${uid}, and this server runs as user ${processUid}`;
}

/** Null when no process listens; otherwise a description of it, to follow the words "another process". */
function holderOf(path: string): Promise<string | null> {
  return new Promise((resolve) => {
    let said = '';
    const connection = connect(path).setEncoding('utf8');
    connection.setTimeout(HOLDER_MS, () => connection.destroy());
    connection.on('data', (text: string) => (said += text));
    connection.once('error', (error) => {
      const code = codeOf(error) ?? '';
      // Anything but a refusal, such as a full queue, means that there is a holder.
      if (['ECONNREFUSED', 'ENOENT'].includes(code)) resolve(null);
      else if (code === 'EACCES')
        resolve(` of another user, or was (then remove the file ${basename(path)})`);
    });
    connection.once('close', () => resolve(/^pid \d+ on \S+$/.test(said) ? ` (${said})` : ''));
  });
}

function deleteIfExists(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
  }
}
