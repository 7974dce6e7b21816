import { utf8Text } from '../../util/utf8.js';
import { keyOf } from '../../protocol/blocks.js';

/** The facts about a file that the client needs. Symbolic links are `other`: they are never followed. */
export interface FileStat {
  readonly kind: 'file' | 'directory' | 'other';
  readonly size: number;
  readonly mtimeMs: number;
  readonly inode: string;
  /** The permissions, 0 to 0o777. */
  readonly mode: number;
  readonly owner?: Owner;
  /** The file system that it is on. */
  readonly device?: string;
  /** The number of its hard links. */
  readonly links?: number;
  /** The disk space that it uses: less than its size if it has holes. */
  readonly usedBytes?: number;
  /** When the inode last changed, and when it was created. Programs that copy files cannot set the ctime. */
  readonly ctimeMs?: number | undefined;
  readonly birthtimeMs?: number;
}

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** The disk space that is available to this process. */
export interface FreeSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** A file that is open for reading. */
export interface OpenFile {
  /** Fewer bytes than asked for only at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** A file that is being written sequentially. */
export interface NewFile {
  /** Zeros become holes where the file system has them. */
  write(bytes: Uint8Array): Promise<void>;
  /** Flushes the file to disk and closes it. */
  finish(): Promise<void>;
  /** Closes a file that is no longer wanted, without flushing it. */
  abandon(): Promise<void>;
}

/** An append-only file. After a failed append, which may be torn, it accepts no more. */
export interface Journal {
  append(text: string): Promise<void>;
  close(): Promise<void>;
}

/**
 * The file operations of the client, all inside one folder, on relative paths separated by `/`. The interface is small,
 * so that tests can use an in-memory one that crashes at every step.
 */
export interface FileSystem {
  /** Names and kinds in a directory; nothing when there is none. */
  list(directory: string): Promise<readonly { readonly name: string; readonly kind: FileStat['kind'] }[]>;
  /** Undefined when there is nothing at this path. */
  stat(path: string): Promise<FileStat | undefined>;
  open(path: string): Promise<OpenFile>;
  /**
   * @param keptBytes the file exists, and writing continues after this many of its bytes
   * @param modeMax a new file has no permissions besides these
   */
  create(path: string, keptBytes?: number, modeMax?: number): Promise<NewFile>;
  journal(path: string): Promise<Journal>;
  rename(from: string, to: string): Promise<void>;
  /** Creates a hard link. False when `to` exists. Not every file system supports hard links. */
  link(from: string, to: string): Promise<boolean>;
  remove(path: string): Promise<void>;
  /** Creates a directory and its parents, with no permissions besides `modeMax`. Does nothing if the directory exists. */
  makeDirectory(path: string, modeMax?: number): Promise<void>;
  /** False when it is not empty. */
  removeDirectory(path: string): Promise<boolean>;
  /** The space on the disk that holds this path; undefined when the disk does not report it. */
  space(path: string): Promise<FreeSpace | undefined>;
  /** When it resolves, every creation, rename and removal in the directory is durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Checks and changes in one step, so that no edit can come in between. A file gets exactly the bits of `mode`; a
   * folder keeps its special bits.
   *
   * @param seen if one of these fields has changed, nothing happens and the result is undefined
   * @returns the stat afterwards: not every file system can hold every mode and time
   */
  setAttributes(
    path: string,
    attributes: NewAttributes,
    seen?: Partial<FileStat>,
  ): Promise<FileStat | undefined>;
}

/** The permissions (0 to 0o777) and modification time to set. */
export interface NewAttributes {
  readonly mode?: number | undefined;
  readonly mtimeMs?: number | undefined;
  /** Set as far as the system allows it. */
  readonly owner?: Owner | undefined;
}

/** Whether a file is still the one that was seen, as far as its stat shows. */
export function isSameStat(a: FileStat | undefined, b: FileStat | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.kind === b.kind && a.size === b.size && a.mtimeMs === b.mtimeMs && a.inode === b.inode;
}

/**
 * Like {@link isSameStat}, but also compares the ctime. That reveals an edit that restores size and mtime, but a link,
 * a rename or a chmod changes the ctime as well.
 */
export function isSameStatAndCtime(a: FileStat, b: FileStat | undefined): boolean {
  return isSameStat(a, b) && a.ctimeMs === b?.ctimeMs;
}

/** Whether a file is still the one that was seen, its permissions included. */
export function hasStat(stat: FileStat, seen: Partial<FileStat>): boolean {
  const facts = ['kind', 'size', 'mtimeMs', 'inode', 'mode'] as const;
  return facts.every((fact) => seen[fact] === undefined || stat[fact] === seen[fact]);
}

/** The directory of a path; empty for the folder itself. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

/** The bytes of a small file, undefined when there is none. */
export async function readBytes(
  files: FileSystem,
  path: string,
  bytesMax = Infinity,
): Promise<Uint8Array | undefined> {
  const stat = await files.stat(path);
  if (stat?.kind !== 'file') return undefined;
  const file = await files.open(path);
  try {
    return await file.read(0, Math.min(stat.size, bytesMax));
  } finally {
    await file.close();
  }
}

/** The text of one of the client's own files; undefined when there is none. @throws EncodingError */
export async function readText(files: FileSystem, path: string): Promise<string | undefined> {
  const bytes = await readBytes(files, path);
  return bytes && utf8Text(bytes, path);
}

/**
 * Writes a file and flushes it to disk. A file that cannot be completed is removed, because it may be what has filled
 * the disk.
 *
 * @param resumeAt for a resumable file, the number of bytes to keep; only a disk error removes such a file
 */
export async function writeFile(
  files: FileSystem,
  path: string,
  fill: (file: NewFile) => Promise<void>,
  resumeAt?: number,
  modeMax?: number,
): Promise<void> {
  const file = await files.create(path, resumeAt, modeMax);
  try {
    await fill(file);
    await file.finish();
  } catch (error) {
    await unlessRefused(file.abandon());
    if (resumeAt === undefined || systemCodeOf(error) !== '') await unlessRefused(files.remove(path));
    throw error;
  }
}

/** Replaces a file atomically: a reader sees the old text or the new one, whatever happens in between. */
export async function replaceText(
  files: FileSystem,
  path: string,
  text: string | Iterable<string>,
  temporary = `${path}.new`,
): Promise<void> {
  await writeFile(files, temporary, async (file) => {
    let piece = '';
    for (const part of typeof text === 'string' ? [text] : text) {
      piece += part;
      if (piece.length < PIECE_BYTES) continue;
      await file.write(Buffer.from(piece));
      piece = '';
    }
    await file.write(Buffer.from(piece));
  });
  try {
    await files.rename(temporary, path);
  } catch (error) {
    await unlessRefused(files.remove(temporary));
    throw error;
  }
  await files.syncDirectory(parentOf(path));
}

/** The code of an operating system error; empty for any other error. */
export function systemCodeOf(error: unknown): string {
  if (!(error instanceof Error && 'code' in error && typeof error.code === 'string')) return '';
  return 'syscall' in error || /^E[A-Z]+$/.test(error.code) ? error.code : '';
}

/** An error like those that the operating system reports. */
export function systemError(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

/** The result of a step that the sync can do without; undefined when the operating system refuses it. */
export async function unlessRefused<T>(step: Promise<T>): Promise<T | undefined> {
  try {
    return await step;
  } catch (error) {
    if (systemCodeOf(error) === '') throw error;
    return undefined;
  }
}

const causes: Readonly<Record<string, string>> = {
  EACCES: 'permission is denied',
  EPERM: 'permission is denied',
  EROFS: 'the disk is read-only',
  ENOSPC: 'the disk has too little space',
  EDQUOT: 'the quota is used up',
  EFBIG: 'it is too large for this disk',
  EINVAL: 'this disk does not accept the name',
  EILSEQ: 'this disk does not accept the name',
  ENOENT: 'it keeps disappearing, or this disk does not accept the name',
  ENAMETOOLONG: 'the name is too long for this disk',
  EBUSY: 'it is in use, or something is mounted there',
  EIO: 'the disk reports an error',
};

/**
 * The reason why a file is skipped, in words and with the operating system's error code.
 *
 * @param failure such as "it cannot be written"
 *
 * @throws the error itself, unless it comes from the operating system
 */
export function reasonOf(failure: string, error: unknown): string {
  const code = systemCodeOf(error);
  if (code === '') throw error;
  const cause = causes[code];
  return cause === undefined ? `${failure} (${code})` : `${failure}: ${cause} (${code})`;
}

const ZEROS = Buffer.alloc(64 * 1024);

export function isZeros(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at += ZEROS.length) {
    const piece = bytes.subarray(at, at + ZEROS.length);
    if (piece[0] !== 0 || !ZEROS.subarray(0, piece.length).equals(piece)) return false;
  }
  return true;
}

/** A file is read in pieces of about this size, whatever its block size. */
export const PIECE_BYTES = 1024 * 1024;

/**
 * The hashes of a file's blocks.
 *
 * @param size the file's expected size: a small one is read in a small piece
 */
export async function hashesOf(file: OpenFile, blockSize: number, size: number): Promise<string[]> {
  const hashes: string[] = [];
  const blocks = Math.min(Math.floor(PIECE_BYTES / blockSize), Math.floor(size / blockSize) + 1);
  const pieceSize = Math.max(1, blocks) * blockSize;
  for (let offset = 0; ; offset += pieceSize) {
    const piece = await file.read(offset, pieceSize);
    for (let at = 0; at < piece.length; at += blockSize)
      hashes.push(keyOf(piece.subarray(at, at + blockSize)));
    if (piece.length < pieceSize) return hashes;
  }
}
