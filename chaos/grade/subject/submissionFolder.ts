import { createHash } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  existsSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  readSync,
  rmSync,
  statfsSync,
  symlinkSync,
  type Stats,
  type StatsFs,
} from 'node:fs';
import { join } from 'node:path';
import { getSystemErrorMap } from 'node:util';
import { giveToUser, type Confinement } from './confinement.js';

const CHUNK_BYTES = 1_048_576;
const PATH_LENGTH_MAX = 200;
const OWNER = { folder: 0o700, file: 0o600 } as const;
const PERMISSIONS = 0o777;
const SLASH = Buffer.from('/');
/** Left behind by macOS and Windows in folders and zip files; no student wrote them. */
const LITTER = /^(?:__MACOSX|\.DS_Store|\._.+|Thumbs\.db|desktop\.ini)$/i;

/** Part of a submission cannot be read or copied; the message has its path and the reason. */
export class SubmissionError extends Error {
  override readonly name = 'SubmissionError';
}

/** A folder, a file or a link. Paths are bytes: zip files from Windows contain names that are not UTF-8. */
interface Entry {
  /** Relative to the submission. */
  readonly path: Buffer;
  readonly stats: Stats;
}

/** The folders, files and links of a submission. Pipes, sockets, devices and clutter files are skipped. */
export class SubmissionFolder {
  /** Each folder comes before its contents. */
  private readonly entries: Entry[] = [];

  /** @throws SubmissionError */
  constructor(private readonly root: Buffer) {
    this.list(Buffer.from('.'));
  }

  /**
   * A digest of the names and contents; owners, permissions and times do not affect it.
   *
   * @throws SubmissionError
   */
  digest(): string {
    const hash = createHash('sha256');
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    for (const { path, stats } of this.entries) {
      const kind = stats.isDirectory() ? 'folder' : `${stats.isFile() ? 'file' : 'link'} ${stats.size}`;
      hash.update(path).update(`\0${kind}\0`);
      this.attempt('read', path, (source) => {
        if (stats.isSymbolicLink()) hash.update(readlinkSync(source, 'buffer'));
        if (!stats.isFile()) return;
        const descriptor = openSync(source, 'r');
        try {
          for (let size = readSync(descriptor, chunk); size > 0; size = readSync(descriptor, chunk))
            hash.update(chunk.subarray(0, size));
        } finally {
          closeSync(descriptor);
        }
      });
    }
    return hash.digest('hex');
  }

  /** Whether anything was written, replaced or given other permissions after this time. */
  wasTouchedAfter(ms: number): boolean {
    return [lstatSync(this.root), ...this.entries.map(({ stats }) => stats)].some(
      ({ ctimeMs }) => ctimeMs > ms,
    );
  }

  /**
   * Fills an empty folder, which the submission's user owns afterwards.
   *
   * @returns the paths of the files in it
   * @throws SubmissionError
   */
  copyTo(folder: string, confinement: Confinement): Buffer[] {
    const { user } = confinement;
    this.requireRoomIn(folder);
    const inCopy = (path: Buffer): Buffer => within(Buffer.from(folder), path);
    for (const { path, stats } of this.entries)
      this.attempt('copied', path, (source) => {
        copy(source, inCopy(path), stats);
        if (user !== undefined) lchownSync(inCopy(path), user, user);
      });
    giveToUser(folder, confinement);
    return this.entries.filter(({ stats }) => stats.isFile()).map(({ path }) => inCopy(path));
  }

  /** One file of a terabyte must not fill the disk on which the others are graded. */
  private requireRoomIn(folder: string): void {
    const disk: StatsFs & { readonly frsize?: number } = statfsSync(folder);
    const { blocks, bavail, bsize, frsize = 0 } = disk;
    // Some file systems, such as ramfs, report no size. Only recent versions of Node.js report the unit `frsize`.
    const freeBytes = blocks === 0 ? Infinity : bavail * (frsize > 0 ? frsize : bsize);
    if (this.entries.reduce((sum, { stats }) => sum + stats.size, 0) <= freeBytes) return;
    const { path, stats } = this.entries.reduce((one, other) =>
      other.stats.size > one.stats.size ? other : one,
    );
    throw new SubmissionError(
      `there is no room for a copy in ${folder}: ${pathText(path)} alone has ${stats.size} bytes`,
    );
  }

  private list(folder: Buffer): void {
    const names = this.attempt('read', folder, (source) => readdirSync(source, 'buffer'));
    for (const name of names.sort((one, other) => one.compare(other))) {
      if (isLitter(name.toString())) continue;
      const path = within(folder, name);
      const stats = this.attempt('read', path, (source) => lstatSync(source));
      if (stats.isDirectory() || stats.isFile() || stats.isSymbolicLink()) this.entries.push({ path, stats });
      if (stats.isDirectory()) this.list(path);
    }
  }

  private attempt<T>(done: 'read' | 'copied', path: Buffer, action: (source: Buffer) => T): T {
    try {
      return action(within(this.root, path));
    } catch (error) {
      const { errno = 0, message } = error as NodeJS.ErrnoException;
      const [, reason = message] = getSystemErrorMap().get(errno) ?? [];
      throw new SubmissionError(`${pathText(path)} cannot be ${done}: ${reason}`, { cause: error });
    }
  }
}

export function isLitter(name: string): boolean {
  return LITTER.test(name);
}

export function within(folder: Buffer, name: Buffer): Buffer {
  return Buffer.concat([folder, SLASH, name]);
}

/** The only visible entry of a folder, if that is a folder, as in a zipped project; undefined otherwise. */
export function enclosedFolder(folder: string): string | undefined {
  const [only, ...more] = readdirSync(folder, { withFileTypes: true }).filter(
    ({ name }) => !name.startsWith('.') && !isLitter(name),
  );
  if (only?.isDirectory() !== true || more.length > 0) return undefined;
  // No process can be started in a folder whose name is not UTF-8.
  return existsSync(join(folder, only.name)) ? only.name : undefined;
}

/** A submission may have created read-only folders, as Go does: that is no reason to lose its grade. */
export function removeFolder(folder: string): void {
  try {
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  } catch (error) {
    process.stderr.write(`grade: the temporary folder ${folder} could not be removed: ${String(error)}\n`);
  }
}

/** The owner may write to the copy, so it can be removed, whatever the original allows. */
function copy(source: Buffer, target: Buffer, stats: Stats): void {
  if (stats.isSymbolicLink()) {
    symlinkSync(readlinkSync(source, 'buffer'), target);
    return;
  }
  if (stats.isDirectory()) mkdirSync(target);
  else copyFileSync(source, target, constants.COPYFILE_FICLONE);
  chmodSync(target, (stats.mode & PERMISSIONS) | (stats.isDirectory() ? OWNER.folder : OWNER.file));
}

function pathText(path: Buffer): string {
  const text = path.toString().slice('./'.length);
  if (text === '') return 'its folder';
  return text.length > PATH_LENGTH_MAX ? `${text.slice(0, PATH_LENGTH_MAX)}...` : text;
}
