import { isTemporary, OWN_FOLDER } from '../../../src/protocol/treeNames.js';
import {
  hasStat,
  parentOf,
  systemError,
  type FreeSpace,
  type FileStat,
  type FileSystem,
  type Journal,
  type NewAttributes,
  type NewFile,
  type OpenFile,
} from '../../../src/sync/folder/fileSystem.js';
import { Drive } from './drive.js';

/** A file, which may have several names. */
export interface MemoryFile {
  bytes: Buffer;
  /** The number of its bytes that survive a power failure. */
  durableBytes: number;
  mtimeMs: number;
  /** Writes, links, renames and changes of attributes all set it. */
  ctimeMs: number;
  mode: number;
  /** It also serves as the file's creation time. */
  readonly inode: string;
}

/** An atomic change of names; undefined: the name no longer exists. */
type NameChange = readonly (readonly [path: string, file: MemoryFile | undefined])[];

const DIRECTORY_MODE = 0o755;

/** The client's process has ended here. */
export class Crash extends Error {
  override readonly name = 'Crash';

  /** @param isLate the client had ended before: this step does nothing at all */
  constructor(
    message: string,
    readonly isLate: boolean,
  ) {
    super(message);
  }
}

/**
 * A folder in memory. Every step can be the last one: `onStep` is called before each, and throws a {@link Crash} to end
 * the client there. A step that writes bytes may then have written a part of them. Bytes and names that were not synced
 * may be gone after a loss of power; directories, and what the user does, are durable at once.
 */
export class MemoryFileSystem implements FileSystem {
  protected readonly names = new Map<string, MemoryFile>();
  private readonly durableNames = new Map<string, MemoryFile>();
  /** Changes of names that no sync of a directory has made durable yet. */
  private unsynced: NameChange[] = [];
  /** With their permissions. */
  protected readonly directories = new Map<string, number>([['', DIRECTORY_MODE]]);
  private inodes = 0;
  /** Files whose last write found the disk full. */
  private readonly torn = new Set<MemoryFile>();
  onStep: (step: string) => void | Promise<void> = () => undefined;
  /** Called with each path that changes, like inotify. */
  onChanged: (path: string) => void = () => undefined;
  /** Called before a rename. */
  protected readonly noteRenamed: (from: string, to: string) => void = () => undefined;
  /** Called with bytes that were added to a file. */
  protected readonly noteWritten: (path: string, text: string) => void = () => undefined;

  /** Called before a removal. */
  protected readonly noteRemoved: (path: string) => void = () => undefined;

  constructor(
    protected readonly nowMs: () => number,
    readonly drive = new Drive(),
  ) {}

  get usedBytes(): number {
    return [...new Set(this.names.values())].reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** A path as the disk lists it, or would if it were made. */
  spelled(path: string): string {
    const { drive, names, directories } = this;
    if (drive.isExact || names.has(path) || directories.has(path)) return path;
    const key = drive.keyOf(path);
    return (
      [...names.keys(), ...directories.keys()].find((other) => drive.keyOf(other) === key) ??
      this.newPath(path)
    );
  }

  /** Writes as a user does. */
  write(name: string, text: string): void {
    const path = this.spelled(name);
    this.addDirectories(parentOf(path));
    const file = this.newFile(Buffer.from(text));
    file.durableBytes = file.bytes.length;
    this.change([[path, file]]);
    this.makeDurable(parentOf(path));
  }

  /** Like `write`, but in place, so that the file keeps its inode. */
  overwrite(name: string, text: string, mtimeMs = this.nowMs()): void {
    const file = this.at(name);
    file.bytes = Buffer.from(text);
    file.durableBytes = file.bytes.length;
    file.mtimeMs = mtimeMs;
    file.ctimeMs = this.nowMs();
  }

  delete(name: string): void {
    const path = this.spelled(name);
    this.change([[path, undefined]]);
    this.makeDurable(parentOf(path));
  }

  /** Gives a file or folder another spelling of its name, durably. */
  respell(from: string, to: string): void {
    const path = this.newPath(to);
    for (const each of [from, path]) this.onChanged(each);
    const isIn = (other: string): boolean => other === from || other.startsWith(`${from}/`);
    for (const directory of [parentOf(from), ...[...this.directories.keys()].filter(isIn)])
      this.makeDurable(directory);
    for (const map of [this.names, this.durableNames, this.directories] as Map<string, unknown>[])
      for (const [other, value] of [...map].filter(([each]) => isIn(each))) {
        map.delete(other);
        map.set(path + other.slice(from.length), value);
      }
  }

  /** The folder is replaced by a copy of itself: every file is a new one. */
  becomeCopy(): void {
    for (const [path, { bytes, mtimeMs, mode }] of [...this.names])
      this.change([[path, { ...this.newFile(bytes), durableBytes: bytes.length, mtimeMs, mode }]]);
    for (const directory of this.directories.keys()) this.makeDurable(directory);
  }

  /**
   * The power fails: only part of what was not synced survives.
   *
   * @param survives asked for each change of names
   * @param bytesOf chooses, between the two limits, how many of a file's bytes survive
   */
  losePower(survives: () => boolean, bytesOf: (least: number, most: number) => number): void {
    for (const change of this.unsynced) if (survives()) apply(this.durableNames, change);
    this.unsynced = [];
    this.names.clear();
    for (const [path, file] of this.durableNames) this.names.set(path, file);
    for (const file of new Set(this.names.values())) {
      file.bytes = file.bytes.subarray(0, bytesOf(file.durableBytes, file.bytes.length));
      file.durableBytes = file.bytes.length;
    }
  }

  /** All files with their texts. */
  all(): Map<string, string> {
    return new Map([...this.names].map(([name, { bytes }]) => [name, bytes.toString()]));
  }

  /** The files that a user sees. */
  visible(): Record<string, string> {
    const seen = [...this.all()].filter(([name]) => isVisible(name));
    return Object.fromEntries(seen.sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  async list(name: string): Promise<{ name: string; kind: FileStat['kind'] }[]> {
    await this.onStep(`list ${name}`);
    const directory = this.spelled(name);
    const inIt = (path: string): boolean => path !== '' && parentOf(path) === directory;
    return [
      ...[...this.names.keys()].filter(inIt).map((path) => ({ name: nameOf(path), kind: 'file' as const })),
      ...[...this.directories.keys()]
        .filter(inIt)
        .map((path) => ({ name: nameOf(path), kind: 'directory' as const })),
    ];
  }

  async stat(path: string): Promise<FileStat | undefined> {
    await this.onStep(`stat ${path}`);
    return this.statOf(this.spelled(path));
  }

  async open(path: string): Promise<OpenFile> {
    await this.onStep(`open ${path}`);
    const node = this.at(this.spelled(path));
    return {
      read: async (offset, length) => {
        await this.onStep(`read ${path}`);
        return Buffer.from(node.bytes.subarray(offset, offset + length));
      },
      close: () => Promise.resolve(),
    };
  }

  async create(name: string, keptBytes = 0): Promise<NewFile> {
    await this.onStep(`create ${name}`);
    const path = this.changeable(name);
    if (keptBytes > 0) this.at(path);
    // As on a real disk, an existing file is truncated under all of its names.
    const file = this.names.get(path) ?? this.newFile(Buffer.alloc(0));
    file.bytes = file.bytes.subarray(0, keptBytes);
    file.durableBytes = Math.min(file.durableBytes, keptBytes);
    this.torn.delete(file);
    this.change([[path, file]]);
    return {
      write: (bytes) => this.add(path, file, bytes, `write ${path}`),
      finish: () => this.sync(path, file),
      abandon: () => Promise.resolve(),
    };
  }

  async journal(path: string): Promise<Journal> {
    await this.onStep(`open ${path}`);
    const file = this.names.get(path) ?? this.newFile(Buffer.alloc(0));
    if (!this.names.has(path)) this.change([[path, file]]);
    this.torn.delete(file);
    return {
      append: (text) => this.add(path, file, Buffer.from(text), `append ${path}`),
      close: () => this.sync(path, file),
    };
  }

  async rename(oldName: string, newName: string): Promise<void> {
    await this.onStep(`rename ${oldName} ${newName}`);
    this.drive.checkSameMount(oldName, newName);
    const from = this.changeable(oldName);
    const to = this.changeable(newName);
    if (from === to && this.statOf(from) !== undefined) {
      this.respell(from, newName);
      return;
    }
    const file = this.at(from);
    if (this.directories.has(to)) throw systemError('EISDIR', `${to} is a folder`);
    this.noteRenamed(from, to);
    const replacement: NameChange = [
      [from, undefined],
      [to, file],
    ];
    this.change(replacement);
  }

  async link(from: string, to: string): Promise<boolean> {
    await this.onStep(`link ${from} ${to}`);
    const file = this.at(this.spelled(from));
    if (this.statOf(this.spelled(to)) !== undefined) return false;
    this.drive.checkSameMount(from, to);
    if (this.drive.traits.hasNoLinks === true) throw systemError('EPERM', 'the disk has no links');
    this.change([[this.changeable(to), file]]);
    return true;
  }

  async remove(name: string): Promise<void> {
    await this.onStep(`remove ${name}`);
    if (this.statOf(this.spelled(name)) === undefined) return;
    const path = this.changeable(name);
    if (this.directories.has(path)) throw systemError('EISDIR', `${path} is a folder`);
    this.noteRemoved(path);
    this.change([[path, undefined]]);
  }

  async makeDirectory(name: string): Promise<void> {
    await this.onStep(`mkdir ${name}`);
    const path = this.spelled(name);
    for (let at = path; !this.directories.has(at); at = parentOf(at)) {
      if (this.names.has(at)) throw systemError('EEXIST', `${at} is a file`);
      this.drive.checkChange(at);
    }
    this.addDirectories(path);
  }

  async removeDirectory(name: string): Promise<boolean> {
    await this.onStep(`rmdir ${name}`);
    if (this.names.has(this.spelled(name))) throw systemError('ENOTDIR', `${name} is a file`);
    return !this.directories.has(this.spelled(name)) || this.dropDirectory(this.changeable(name));
  }

  async space(): Promise<FreeSpace | undefined> {
    await this.onStep('space');
    const { traits, capacityBytes: totalBytes } = this.drive;
    if (traits.hidesSpace === true || totalBytes === Infinity) return undefined;
    return { totalBytes, freeBytes: Math.max(0, totalBytes - this.usedBytes) };
  }

  async syncDirectory(name: string): Promise<void> {
    await this.onStep(`syncdir ${name}`);
    const path = this.spelled(name);
    this.checkParent(`${path}/`);
    this.makeDurable(path);
  }

  /** With the changes of names in it, which came before. @returns false when it is not empty */
  protected dropDirectory(path: string): boolean {
    const isEmpty = ![...this.names.keys(), ...this.directories.keys()].some(
      (other) => parentOf(other) === path && other !== '',
    );
    if (!isEmpty) return false;
    this.makeDurable(path);
    this.directories.delete(path);
    this.onChanged(path);
    return true;
  }

  async setAttributes(
    name: string,
    { mode, mtimeMs }: NewAttributes,
    seen?: Partial<FileStat>,
  ): Promise<FileStat | undefined> {
    await this.onStep(`set ${name}`);
    const path = this.spelled(name);
    if (this.drive.traits.refusesAttributes === true)
      throw systemError('EPERM', 'the disk has no attributes');
    const stat = this.statOf(path);
    if (stat === undefined) throw missing(path);
    if (seen !== undefined && !hasStat(stat, seen)) return undefined;
    if (stat.kind === 'directory') this.directories.set(path, mode ?? stat.mode);
    else {
      const file = this.at(path);
      file.mode = mode ?? file.mode;
      file.mtimeMs = mtimeMs ?? file.mtimeMs;
      file.ctimeMs = this.nowMs();
    }
    this.onChanged(path);
    return this.statOf(path);
  }

  private statOf(path: string): FileStat | undefined {
    const node = this.names.get(path);
    if (node === undefined) {
      const mode = this.directories.get(path);
      return mode === undefined
        ? mode
        : { kind: 'directory', size: 0, mtimeMs: 0, inode: this.drive.keyOf(path), mode };
    }
    const { bytes, mtimeMs, ctimeMs, inode, mode } = node;
    const links = isTemporary(path)
      ? [...this.names.values()].filter((file) => file === node).length
      : undefined;
    // No copy is made within the clock tick in which the original was created.
    const created = path === `${OWN_FOLDER}/id` ? Number(inode) : ctimeMs;
    return {
      kind: 'file',
      size: bytes.length,
      mtimeMs,
      inode,
      mode,
      ctimeMs: created,
      ...(links && { links }),
    };
  }

  private newPath(path: string): string {
    const name = this.drive.shaped(nameOf(path));
    return parentOf(path) === '' ? name : `${this.spelled(parentOf(path))}/${name}`;
  }

  /** The path of a name that is about to be made, replaced or removed. */
  private changeable(name: string): string {
    const path = this.spelled(name);
    this.checkParent(path);
    this.drive.checkChange(path);
    return path;
  }

  private checkParent(path: string): void {
    if (!this.directories.has(parentOf(path))) throw missing(parentOf(path));
  }

  protected at(path: string): MemoryFile {
    const file = this.names.get(path);
    if (file === undefined) throw missing(path);
    return file;
  }

  protected change(change: NameChange): void {
    const nowMs = this.nowMs();
    for (const [path, next] of change)
      for (const file of [this.names.get(path), next]) if (file !== undefined) file.ctimeMs = nowMs;
    apply(this.names, change);
    this.unsynced.push(change);
    for (const [path] of change) this.onChanged(path);
  }

  protected makeDurable(directory: string): void {
    const isIn = (change: NameChange): boolean => change.some(([path]) => parentOf(path) === directory);
    for (const change of this.unsynced) if (isIn(change)) apply(this.durableNames, change);
    this.unsynced = this.unsynced.filter((change) => !isIn(change));
  }

  private async sync(path: string, file: MemoryFile): Promise<void> {
    await this.onStep(`sync ${path}`);
    file.durableBytes = file.bytes.length;
  }

  private async add(path: string, file: MemoryFile, bytes: Uint8Array, step: string): Promise<void> {
    try {
      const waiting = this.onStep(step);
      // Nothing comes between the step and its effect: a torn text is the last one.
      if (waiting !== undefined) await waiting;
    } catch (error) {
      const isTorn = error instanceof Crash && !error.isLate;
      if (isTorn) file.bytes = Buffer.concat([file.bytes, bytes.subarray(0, bytes.length / 2)]);
      throw error;
    }
    const { capacityBytes } = this.drive;
    // The disk may have free space again, but nothing is appended to a torn write.
    const freeBytes = this.torn.has(file)
      ? -1
      : capacityBytes === Infinity
        ? Infinity
        : capacityBytes - this.usedBytes;
    if (bytes.length > freeBytes) {
      file.bytes = Buffer.concat([file.bytes, bytes.subarray(0, Math.max(0, freeBytes))]);
      this.torn.add(file);
      throw systemError('ENOSPC', `no space left for ${path}`);
    }
    file.bytes = Buffer.concat([file.bytes, bytes]);
    file.mtimeMs = file.ctimeMs = this.nowMs();
    this.noteWritten(path, Buffer.from(bytes).toString());
  }

  private newFile(bytes: Buffer): MemoryFile {
    this.inodes += 1;
    const nowMs = this.nowMs();
    return {
      bytes,
      durableBytes: 0,
      mtimeMs: nowMs,
      ctimeMs: nowMs,
      mode: 0o644,
      inode: String(this.inodes),
    };
  }

  protected addDirectories(path: string): void {
    for (let at = path; at !== '' && !this.directories.has(at); at = parentOf(at)) {
      this.directories.set(at, DIRECTORY_MODE);
      this.onChanged(at);
    }
  }
}

/** Whether users regard a file as their own. */
export function isVisible(name: string): boolean {
  return !name.startsWith('.') && name !== 'index.txt' && !isTemporary(name);
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

function missing(path: string): Error {
  return systemError('ENOENT', `there is no ${path}`);
}

function apply(names: Map<string, MemoryFile>, change: NameChange): void {
  for (const [path, file] of change)
    if (file === undefined) names.delete(path);
    else names.set(path, file);
}
