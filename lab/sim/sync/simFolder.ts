import { isTemporary } from '../../../src/protocol/treeNames.js';
import type { Drive } from './drive.js';
import { isVisible, MemoryFileSystem } from './memoryFileSystem.js';
import {
  parentOf,
  type FileStat,
  type NewAttributes,
  type NewFile,
  type OpenFile,
} from '../../../src/sync/folder/fileSystem.js';
import type { Prng } from '../../kit/prng.js';

/** Receives the events of files. */
export interface FolderWatch {
  /** The user has put this text under a name. */
  authored(name: string, text: string, atMs: number): void;
  /** The user has taken this text away from a name, knowing it. */
  released(name: string, text: string): void;
  /** The user changed the file between the client's last check of it and the client's removal of it. */
  missed(name: string, text: string): void;
  /** The same with the permissions of a file that is replaced. */
  missedMode(name: string): void;
  /** The client has taken the last name from a file that the user can see, and it is nowhere else in the folder. */
  dropped(name: string, text: string): void;
  /** The client replaces a file by one with other permissions. */
  modeReplaced(name: string): void;
  /** The user has set these permissions. */
  chose(name: string, mode: number): void;
  /** The client writes these lines of its base, which may be torn. */
  baseWritten(text: string): void;
}

/**
 * The folder of one user and one client, which do not wait for each other. What the user sees can be told apart from what
 * the client keeps for itself.
 */
export class SimFolder extends MemoryFileSystem {
  /** The user's changes since the client's last look at it. */
  private readonly unseen = new Set<string>();
  /** The files that the client has opened since it last took their stat. */
  private readonly opened = new Set<string>();
  /** Those of them that were edited within one clock tick: the stat that follows the reading cannot reveal that. */
  private readonly racy = new Set<string>();
  /** The number of downloads that have continued a partial file. */
  resumed = 0;
  private readonly unseenModes = new Set<string>();
  /** For each path, the permissions that it had since a sync told the store of them. */
  private readonly untoldModes = new Map<string, { readonly modes: Set<number>; changedMs: number }>();
  /** Texts that the client has removed from the user's view, and must keep in the trash. */
  private readonly owed = new Set<string>();

  /** The texts that a broken copy has lost or cut, until a sync has brought them back. */
  private readonly lostInCopy = new Map<string, string[]>();

  protected override readonly noteRenamed = (from: string, to: string): void => {
    if (this.unseenModes.has(to)) this.watch.missedMode(to);
    const replaced = isVisible(to) ? this.names.get(to) : undefined;
    if (replaced !== undefined && replaced !== this.names.get(from)) {
      const text = replaced.bytes.toString();
      const isSeen = !this.unseen.has(to) && !this.unseenModes.has(to);
      if (isSeen && replaced.mode !== this.at(from).mode) this.watch.modeReplaced(to);
      // A copy with the same bytes is as good as another name.
      const others = [...this.names].filter(
        ([name, file]) => name !== to && file.bytes.equals(replaced.bytes),
      );
      if (this.unseen.has(to)) this.watch.missed(to, text);
      else if (others.some(([name]) => isTrash(name))) this.owed.add(text);
      else if (!others.some(([name]) => isVisible(name) || name === from)) this.watch.dropped(to, text);
    }
    if (!isVisible(from)) return;
    const text = this.textOf(from);
    if (this.unseen.has(from)) this.watch.missed(from, text);
    if (isTrash(to)) this.owed.add(text);
    else this.watch.dropped(from, text);
  };

  protected override readonly noteRemoved = (path: string): void => {
    if (!isVisible(path)) return;
    const text = this.textOf(path);
    if (this.unseen.has(path)) this.watch.missed(path, text);
    else if (this.isInTrash(text)) this.owed.add(text);
    else this.watch.dropped(path, text);
  };

  protected override readonly noteWritten = (path: string, text: string): void => {
    if (path === BASE || path === `${BASE}.new`) this.watch.baseWritten(text);
  };

  /**
   * @param steadyMs a clock that never jumps
   * @param tickMs all modification times are multiples of this
   */
  constructor(
    nowMs: () => number,
    private readonly steadyMs: () => number,
    drive: Drive,
    private readonly tickMs: number,
    private readonly watch: FolderWatch,
  ) {
    super(nowMs, drive);
  }

  /** The paths of all files and folders that the user sees. */
  get paths(): ReadonlySet<string> {
    return new Set([...this.userNames, ...this.userFolders]);
  }

  /** The user's folders, without the synced one itself. */
  get userFolders(): string[] {
    return [...this.directories.keys()].filter((path) => path !== '' && isVisible(path)).sort();
  }

  /** The names that the user sees, in order. */
  get userNames(): string[] {
    return [...this.names.keys()].filter(isVisible).sort();
  }

  textOf(name: string): string {
    return this.at(name).bytes.toString();
  }

  has(name: string): boolean {
    return this.names.has(this.spelled(name));
  }

  hasFolder(path: string): boolean {
    return this.directories.has(this.spelled(path));
  }

  /** Whether a file can be saved under this name. */
  takes(name: string): boolean {
    for (let at = parentOf(name); at !== ''; at = parentOf(at)) if (this.has(at)) return false;
    return this.drive.takes(name) && !this.hasFolder(name);
  }

  /** The client's temporary files. */
  get temporaries(): string[] {
    return [...this.names.keys()].filter(
      (path) => isTemporary(path) || /^\.surfstore\/(?:tmp\/|[^/]+\.new$)/.test(path),
    );
  }

  /** A copy of the folder has lost this file, or all but its first bytes. */
  loseInCopy(name: string, keptChars: number | undefined): void {
    const text = this.textOf(name);
    this.lostInCopy.set(name, [...(this.lostInCopy.get(name) ?? []), text]);
    if (keptChars === undefined) {
      this.delete(name);
      return;
    }
    const cut = text.slice(0, keptChars);
    this.write(name, cut);
    this.watch.authored(name, cut, this.at(name).mtimeMs);
    this.watch.released(name, cut);
  }

  /** A sync has left nothing undone but the ignored files. */
  repaired(isIgnored: (name: string) => boolean): void {
    for (const name of this.lostInCopy.keys()) if (!isIgnored(name)) this.lostInCopy.delete(name);
  }

  /** A program writes a new file and gives it this name. */
  save(path: string, text: string, newMode?: number): void {
    const name = this.spelled(path);
    const mode = newMode ?? this.names.get(name)?.mode;
    this.release(name);
    this.write(name, text);
    // As if the user had changed the default: a return to it before the next sync cannot be seen.
    if (newMode !== undefined)
      this.untoldModes.set(name, {
        modes: new Set([this.modeOf(name), newMode]),
        changedMs: this.steadyMs(),
      });
    if (mode !== undefined) this.at(name).mode = mode;
    this.author(name, text);
  }

  /** A program writes into the file itself, which an interrupted client may have left under two names. */
  override overwrite(name: string, text: string, mtimeMs = this.nowMs()): void {
    const file = this.at(name);
    const names = this.namesOf(name);
    for (const each of names) this.release(each);
    // One of its names may be in the trash, put there by a client that then left the file as it was.
    if ([...this.names].some(([each, other]) => other === file && isTrash(each)))
      this.owed.delete(file.bytes.toString());
    const isStatKept =
      file.bytes.length === text.length && file.mtimeMs === mtimeMs && file.ctimeMs === this.nowMs();
    for (const each of names) if (isStatKept && this.opened.has(each)) this.racy.add(each);
    super.overwrite(name, text, mtimeMs);
    // Like all that the user does, the edit is durable, also under a name that a killed client has not synced.
    for (const each of names) this.makeDurable(parentOf(each));
    for (const each of names) this.author(each, text);
  }

  discard(name: string): void {
    this.release(name);
    this.delete(name);
    this.unseen.add(name);
  }

  /** Gives a file another name, which nothing has. */
  move(from: string, path: string): void {
    const to = this.spelled(path);
    const file = this.at(from);
    this.release(from);
    this.addDirectories(parentOf(to));
    this.change([
      [from, undefined],
      [to, file],
    ]);
    for (const name of [from, to]) this.makeDurable(parentOf(name));
    this.unseen.add(from);
    this.author(to, file.bytes.toString());
  }

  modeOf(path: string): number {
    return this.directories.get(path) ?? this.at(path).mode;
  }

  timeOf(name: string): number {
    return this.at(name).mtimeMs;
  }

  /**
   * The user changes the permissions of a file or folder.
   *
   * @returns the paths that have other permissions now, as an interrupted client may have left a file under two names,
   *   and for each whether its client can tell that they were chosen: it cannot when they are unchanged
   */
  chmod(path: string, mode: number): Map<string, boolean> {
    const file = this.names.get(path);
    const paths = file === undefined ? [path] : this.namesOf(path);
    const changes = new Map<string, boolean>();
    for (const each of paths) {
      const { modes } = this.untoldModes.get(each) ?? { modes: new Set([this.modeOf(path)]) };
      changes.set(each, !modes.has(mode));
      this.untoldModes.set(each, { modes: modes.add(mode), changedMs: this.steadyMs() });
      this.unseenModes.add(each);
      this.watch.chose(each, mode);
      this.onChanged(each);
    }
    if (file === undefined) this.directories.set(path, mode);
    else Object.assign(file, { mode, ctimeMs: this.nowMs() });
    return changes;
  }

  /** A sync that began then has told the store of all permissions. */
  told(beganMs: number): void {
    for (const [path, { changedMs }] of this.untoldModes)
      if (changedMs < beganMs) this.untoldModes.delete(path);
  }

  makeFolder(path: string): void {
    this.addDirectories(this.spelled(path));
  }

  /** With everything in it, but for what the client has put there in the same moment. */
  discardFolder(spelling: string): void {
    const path = this.spelled(spelling);
    const isIn = (other: string): boolean => other === path || other.startsWith(`${path}/`);
    for (const name of this.userNames.filter(isIn)) this.discard(name);
    for (const name of this.temporaries.filter(isIn)) this.delete(name);
    for (const folder of this.userFolders.filter(isIn).reverse()) this.dropDirectory(folder);
  }

  /** The permissions of all that the user sees, and the times of files, as exact as every folder of a run can hold them. */
  attributes(tickMs: number): Record<string, string> {
    const files = this.userNames.map((name) => {
      const { mode, mtimeMs } = this.at(name);
      return [name, `${mode.toString(8)} ${Math.floor(mtimeMs / tickMs) * tickMs}`];
    });
    const folders = this.userFolders.map((path) => [`${path}/`, this.modeOf(path).toString(8)]);
    return Object.fromEntries([...files, ...folders]) as Record<string, string>;
  }

  override async setAttributes(
    path: string,
    attributes: NewAttributes,
    seen?: Partial<FileStat>,
  ): Promise<FileStat | undefined> {
    const { mode, mtimeMs } = attributes;
    const held = mtimeMs === undefined ? undefined : Math.floor(mtimeMs / this.tickMs) * this.tickMs;
    const stat = await super.setAttributes(path, { mode, mtimeMs: held }, seen);
    // Its user has changed a folder in the moment between its making and its getting its permissions.
    if (seen === undefined && this.unseenModes.has(this.spelled(path)))
      this.watch.missedMode(this.spelled(path));
    return stat;
  }

  override async open(path: string): Promise<OpenFile> {
    const file = await super.open(path);
    this.opened.add(this.spelled(path));
    return file;
  }

  override create(name: string, keptBytes = 0): Promise<NewFile> {
    if (keptBytes > 0) this.resumed += 1;
    return super.create(name, keptBytes);
  }

  override async stat(path: string): Promise<FileStat | undefined> {
    const stat = await super.stat(path);
    this.opened.delete(this.spelled(path));
    if (!this.racy.delete(this.spelled(path))) this.unseen.delete(this.spelled(path));
    this.unseenModes.delete(this.spelled(path));
    return stat;
  }

  /** @returns the texts that were to be kept and are not */
  missing(): string[] {
    const kept = new Set(this.all().values());
    return [...this.owed].filter((text) => !kept.has(text));
  }

  failPower(random: Prng): void {
    this.losePower(
      () => random.chance(0.5),
      (least, most) => random.between(least, most),
    );
    // A move to the trash that was not durable may be undone: the user has the file again, and may do anything with it.
    for (const name of this.userNames) {
      const text = this.textOf(name);
      if (!this.isInTrash(text)) this.owed.delete(text);
    }
  }

  private isInTrash(text: string): boolean {
    return [...this.all()].some(([other, kept]) => isTrash(other) && kept === text);
  }

  /** All names under which its user sees this file: an interrupted client may have left it under two. */
  private namesOf(name: string): string[] {
    return this.userNames.filter((each) => this.names.get(each) === this.names.get(name));
  }

  private author(name: string, text: string): void {
    this.unseen.add(name);
    this.onChanged(name);
    this.watch.authored(name, text, this.at(name).mtimeMs);
    // To the client this is an edit of the file that the copy has lost.
    for (const lost of this.lostInCopy.get(name) ?? []) this.watch.released(name, lost);
  }

  private release(name: string): void {
    if (this.has(name)) this.watch.released(name, this.textOf(name));
  }
}

const BASE = '.surfstore/base';

function isTrash(name: string): boolean {
  return name.startsWith('.surfstore/trash/');
}
