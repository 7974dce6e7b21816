import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  futimesSync,
  lstatSync,
  openSync,
  statfsSync,
  type BigIntStats,
  type Dirent,
  type StatsFs,
} from 'node:fs';
import * as fs from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  systemCodeOf,
  hasStat,
  isZeros,
  systemError,
  type FreeSpace,
  type FileStat,
  type FileSystem,
  type Journal,
  type NewAttributes,
  type NewFile,
  type OpenFile,
} from './fileSystem.js';

/** How long stats may block the event loop: the user may want to stop, and the lock must be renewed. */
const TURN_MS = 20;

/** The shortest run of zeros that is looked for within a larger write. */
const HOLE_BYTES = 64 * 1024;

/** A symbolic link or a pipe may have replaced a file since it was listed. Do not follow links or block on pipes. */
const FOR_READING = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/** A folder on this machine. */
export class NodeFileSystem implements FileSystem {
  private turnBeganAt = 0;

  constructor(private readonly root: string) {}

  async list(directory: string): Promise<{ name: string; kind: FileStat['kind'] }[]> {
    try {
      const entries = await fs.readdir(this.at(directory), { withFileTypes: true });
      return entries.map((entry) => ({ name: entry.name, kind: kindOf(entry) }));
    } catch (error) {
      if (systemCodeOf(error) === 'ENOENT') return [];
      throw error;
    }
  }

  /**
   * Synchronous: handing a stat to the thread pool takes five times as long as the stat, and a folder has thousands.
   */
  async stat(path: string): Promise<FileStat | undefined> {
    if (performance.now() - this.turnBeganAt > TURN_MS) {
      await nextTurn();
      this.turnBeganAt = performance.now();
    }
    try {
      return fileStatOf(lstatSync(this.at(path), { bigint: true }));
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes(systemCodeOf(error))) return undefined;
      throw error;
    }
  }

  async open(path: string): Promise<OpenFile> {
    const handle = await fs.open(this.at(path), FOR_READING);
    return {
      read: async (offset, length) => {
        const bytes = Buffer.allocUnsafe(length);
        let filled = 0;
        while (filled < length) {
          const { bytesRead } = await handle.read(bytes, filled, length - filled, offset + filled);
          if (bytesRead === 0) break;
          filled += bytesRead;
        }
        return bytes.subarray(0, filled);
      },
      close: () => handle.close(),
    };
  }

  async create(path: string, keptBytes = 0, modeMax?: number): Promise<NewFile> {
    if (keptBytes > 0) await fs.truncate(this.at(path), keptBytes);
    const handle = await fs.open(this.at(path), keptBytes > 0 ? 'r+' : 'w', modeMax);
    let size = keptBytes;
    let writtenEnd = keptBytes;
    return {
      write: async (bytes) => {
        const offset = size;
        size += bytes.length;
        for (const [from, to] of runsOfData(bytes)) {
          for (let at = from; at < to;)
            at += (await handle.write(bytes, at, to - at, offset + at)).bytesWritten;
          writtenEnd = offset + to;
        }
      },
      finish: async () => {
        if (writtenEnd < size) await handle.truncate(size);
        await handle.sync();
        await handle.close();
      },
      abandon: () => handle.close(),
    };
  }

  async journal(path: string): Promise<Journal> {
    const handle = await fs.open(this.at(path), 'a');
    // Texts that arrive during a write are batched into the next one, and never interleaved.
    let waiting = '';
    let writing: Promise<void> | undefined;
    let next: Promise<void> | undefined;
    const write = async (): Promise<void> => {
      await writing;
      const text = waiting;
      waiting = '';
      next = undefined;
      writing = handle.appendFile(text);
      await writing;
    };
    return {
      append: (text) => {
        waiting += text;
        return (next ??= write());
      },
      close: () => handle.sync().finally(() => handle.close()),
    };
  }

  async rename(from: string, to: string): Promise<void> {
    await fs.rename(this.at(from), this.at(to));
  }

  async link(from: string, to: string): Promise<boolean> {
    try {
      await fs.link(this.at(from), this.at(to));
      return true;
    } catch (error) {
      if (systemCodeOf(error) === 'EEXIST') return false;
      throw error;
    }
  }

  async remove(path: string): Promise<void> {
    try {
      await fs.unlink(this.at(path));
    } catch (error) {
      if (systemCodeOf(error) !== 'ENOENT') throw error;
    }
  }

  async makeDirectory(path: string, modeMax?: number): Promise<void> {
    await fs.mkdir(this.at(path), { recursive: true, mode: modeMax });
  }

  async removeDirectory(path: string): Promise<boolean> {
    try {
      await fs.rmdir(this.at(path));
      return true;
    } catch (error) {
      if (systemCodeOf(error) === 'ENOENT') return true;
      if (['ENOTEMPTY', 'EEXIST'].includes(systemCodeOf(error))) return false;
      throw error;
    }
  }

  space(path: string): Promise<FreeSpace | undefined> {
    try {
      const stats: StatsFs & { readonly frsize?: number } = statfsSync(this.at(path));
      const { bsize, frsize = 0, blocks, bfree, bavail } = stats;
      // Block counts are in units of `frsize`, which only recent versions of Node.js report.
      const unit = frsize > 0 ? frsize : bsize;
      const free = process.getuid?.() === 0 ? bfree : bavail;
      return Promise.resolve(
        blocks === 0 ? undefined : { freeBytes: free * unit, totalBytes: blocks * unit },
      );
    } catch {
      return Promise.resolve(undefined);
    }
  }

  async syncDirectory(path: string): Promise<void> {
    // Windows cannot open a directory, and does not need it.
    if (process.platform === 'win32') return;
    const handle = await fs.open(this.at(path), 'r');
    try {
      await handle.sync();
    } catch (error) {
      // Some network drives have no such call.
      if (!['EINVAL', 'ENOTSUP', 'ENOSYS'].includes(systemCodeOf(error))) throw error;
    } finally {
      await handle.close();
    }
  }

  /** Synchronous, so that the steps follow each other within microseconds; never through a symbolic link. */
  setAttributes(
    path: string,
    attributes: NewAttributes,
    seen?: Partial<FileStat>,
  ): Promise<FileStat | undefined> {
    return new Promise((resolve) => {
      const file = openSync(this.at(path), FOR_READING);
      try {
        const before = fstatSync(file, { bigint: true });
        if (seen !== undefined && !hasStat(fileStatOf(before), seen)) {
          resolve(undefined);
          return;
        }
        const { mode, mtimeMs, owner } = attributes;
        if (owner !== undefined) giveTo(file, before, owner.uid, owner.gid);
        const kept = before.isDirectory() ? Number(before.mode & 0o7000n) : 0;
        if (mode !== undefined) fchmodSync(file, kept | mode);
        // Add half a microsecond: fractional seconds are inexact, and systems round down.
        const seconds = mtimeMs === undefined ? undefined : (mtimeMs * 1000 + 0.5) / 1e6;
        if (seconds !== undefined) futimesSync(file, seconds, seconds);
        resolve(fileStatOf(fstatSync(file, { bigint: true })));
      } finally {
        closeSync(file);
      }
    });
  }

  private at(path: string): string {
    // On Windows, a colon would name an alternate data stream of another file.
    if (process.platform === 'win32' && path.includes(':'))
      throw systemError('EINVAL', `${path} has a colon`);
    return join(this.root, path);
  }
}

/** The ranges of the bytes that must be written: everything except long runs of zeros. */
function* runsOfData(bytes: Uint8Array): Iterable<readonly [number, number]> {
  let from = 0;
  for (let at = 0; at < bytes.length; at += HOLE_BYTES) {
    if (!isZeros(bytes.subarray(at, at + HOLE_BYTES))) continue;
    if (from < at) yield [from, at];
    from = at + HOLE_BYTES;
  }
  if (from < bytes.length) yield [from, bytes.length];
}

/** Only root may give a file away; others may choose among their own groups. */
function giveTo(file: number, now: BigIntStats, uid: number, gid: number): void {
  try {
    if (Number(now.gid) !== gid) fchownSync(file, -1, gid);
    if (Number(now.uid) !== uid) fchownSync(file, uid, -1);
  } catch (error) {
    if (systemCodeOf(error) === '') throw error;
  }
}

function fileStatOf(stat: BigIntStats): FileStat {
  return {
    kind: kindOf(stat),
    size: Number(stat.size),
    mtimeMs: Number(stat.mtimeNs / 1000n) / 1000,
    inode: String(stat.ino),
    mode: Number(stat.mode & 0o777n),
    owner: { uid: Number(stat.uid), gid: Number(stat.gid) },
    device: String(stat.dev),
    links: Number(stat.nlink),
    usedBytes: Number(stat.blocks) * 512,
    ctimeMs: Number(stat.ctimeNs / 1000n) / 1000,
    birthtimeMs: Number(stat.birthtimeMs),
  };
}

function kindOf(entry: Dirent | BigIntStats): FileStat['kind'] {
  if (entry.isFile()) return 'file';
  return entry.isDirectory() ? 'directory' : 'other';
}
