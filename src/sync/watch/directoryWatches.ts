import { lstatSync, readFileSync, watch, type FSWatcher } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { parentOf, systemCodeOf, unlessRefused } from '../folder/fileSystem.js';

/** Receives the events of a folder. All names are relative to the folder. */
export interface FolderEvents {
  /** @param name undefined if events may have been lost */
  changed(name?: string): void;
  /** Whether the content of this subfolder is wanted. */
  enters(directory: string): boolean;
  entered(directory: string): void;
  /** The top folder is missing or unreadable, so nothing is watched. */
  lost(): void;
  failed(error: unknown): void;
}

/** The sync itself deals with paths that have gone or cannot be read. */
const HARMLESS_CODES = ['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'ELOOP', 'ENAMETOOLONG'];

const DEFAULT_QUEUE_LENGTH = 16_384;

interface WatchedDirectory {
  readonly watcher: FSWatcher;
  readonly subfolders: Set<string>;
}

/** Watches a folder on Linux, with one inotify watch for each directory and for each file with several hard links. */
export class DirectoryWatches {
  private readonly directories = new Map<string, WatchedDirectory>();
  private readonly files = new Map<
    string,
    { readonly inode: string; readonly watcher: FSWatcher | undefined }
  >();
  /** The events of this event-loop iteration, in which Node.js empties the kernel's queue. */
  private burst: (string | undefined)[] = [];
  /** Node.js does not report that the queue has overflowed, so a burst of half its length counts as an overflow. */
  private readonly burstMax = queueLength() / 2;
  private readonly queued = new Set<string>();
  private work = Promise.resolve();
  private isClosed = false;

  constructor(
    private readonly folder: string,
    private readonly events: FolderEvents,
  ) {}

  /**
   * Replaces the watches at and below a path, because a watch follows its directory through a rename. Then reports the
   * path, so that the next scan begins after the watches.
   */
  renew(path = ''): Promise<void> {
    if (this.queued.has(path) || this.queued.has('')) return this.work;
    this.queued.add(path);
    this.work = this.work.then(async () => {
      this.queued.delete(path);
      const outdated = [...this.detach(path)];
      // An unmount ends the watches of files too. The full round that follows asks for them again.
      if (path === '') this.watchFiles(new Map());
      await this.attach(path);
      if (!this.directories.has('')) this.events.lost();
      // A directory that is watched again keeps its watch in the kernel, and so loses no event.
      for (const watcher of outdated) watcher.close();
      if (!this.isClosed) this.events.changed(path === '' ? undefined : path);
    });
    return this.work;
  }

  /** @param linked the inode of each file */
  watchFiles(linked: ReadonlyMap<string, string>): void {
    for (const [name, { inode, watcher }] of this.files) {
      if (linked.get(name) === inode) continue;
      watcher?.close();
      this.files.delete(name);
    }
    for (const [name, inode] of linked) {
      if (this.files.has(name) || this.isClosed) continue;
      this.files.set(name, { inode, watcher: this.open(join(this.folder, name), () => this.receive(name)) });
      // The file may have been written since the scan.
      this.events.changed(name);
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.work;
    for (const { watcher } of [...this.directories.values(), ...this.files.values()]) watcher?.close();
  }

  private *detach(path: string): Iterable<FSWatcher> {
    const watched = this.directories.get(path);
    if (watched === undefined) return;
    this.directories.delete(path);
    this.directories.get(parentOf(path))?.subfolders.delete(path);
    yield watched.watcher;
    for (const subfolder of watched.subfolders) yield* this.detach(subfolder);
  }

  private async attach(path: string): Promise<void> {
    const parent = this.directories.get(parentOf(path));
    if (this.isClosed || (path !== '' && (parent === undefined || !this.isWanted(path)))) return;
    // An event of the directory itself, such as its move or unmount, carries the last part of the watched path. A final
    // dot tells it from the event of a child with the directory's name.
    const watcher = this.open(`${join(this.folder, path)}/.`, (name) => {
      const changed = name === null ? '.' : join(path, name);
      this.receive(changed === '.' ? undefined : changed);
    });
    if (watcher === undefined) return;
    parent?.subfolders.add(path);
    this.directories.set(path, { watcher, subfolders: new Set() });
    this.events.entered(path);
    for (const entry of (await unlessRefused(readdir(join(this.folder, path), { withFileTypes: true }))) ??
      [])
      if (entry.isDirectory()) await this.attach(join(path, entry.name));
  }

  private open(path: string, onEvent: (name: string | null) => void): FSWatcher | undefined {
    const failed = (error: unknown): void => {
      if (!HARMLESS_CODES.includes(systemCodeOf(error))) this.events.failed(error);
    };
    try {
      return watch(path, (_kind, name) => onEvent(name)).on('error', failed);
    } catch (error) {
      failed(error);
      return undefined;
    }
  }

  private receive(name: string | undefined): void {
    if (this.burst.push(name) === 1) setImmediate(() => this.handleBurst());
  }

  private handleBurst(): void {
    const names = new Set(this.burst.length >= this.burstMax ? [undefined] : this.burst);
    this.burst = [];
    if (this.isClosed) return;
    for (const name of names) {
      this.events.changed(name);
      if (name === undefined || this.directories.has(name) || this.isWanted(name)) void this.renew(name);
    }
  }

  private isWanted(path: string): boolean {
    try {
      const stat = lstatSync(join(this.folder, path), { throwIfNoEntry: false });
      return stat?.isDirectory() === true && this.events.enters(path);
    } catch {
      return false;
    }
  }
}

function queueLength(): number {
  try {
    return Number(readFileSync('/proc/sys/fs/inotify/max_queued_events', 'utf8')) || DEFAULT_QUEUE_LENGTH;
  } catch {
    return DEFAULT_QUEUE_LENGTH;
  }
}
