import { lstatSync, type Stats } from 'node:fs';
import { basename, join, relative, resolve, sep } from 'node:path';
import { watch, type FSWatcher } from 'chokidar';
import type { FolderEvents } from './directoryWatches.js';

/** Watches a folder on systems other than Linux, with `chokidar`, which needs a watch for every file. */
export class PortableWatches {
  private watcher: FSWatcher | undefined;
  /** The identity that each subfolder had when the library first saw it. */
  private readonly directories = new Map<string, string>();
  private work = Promise.resolve();
  private isQueued = false;
  private isClosed = false;
  private stopWaiting = (): void => undefined;

  /** @param isWanted whether a file needs a watch */
  constructor(
    private readonly folder: string,
    private readonly events: FolderEvents,
    private readonly isWanted: (file: string) => boolean,
  ) {}

  /** Replaces all watches, and then reports that anything may have changed. */
  renew(): Promise<void> {
    if (this.isQueued) return this.work;
    this.isQueued = true;
    this.work = this.work.then(async () => {
      // The library shares its watches by path, so the new ones would be the old ones if those were still open.
      await this.watcher?.close();
      this.isQueued = false;
      if (this.isClosed) return;
      await this.open();
      this.events.changed();
    });
    return this.work;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.stopWaiting();
    await this.work;
    await this.watcher?.close();
  }

  private open(): Promise<void> {
    const { folder, events } = this;
    this.directories.clear();
    const watcher = watch(folder, {
      ignoreInitial: true,
      followSymlinks: false,
      // Otherwise the library skips all names that look like an editor's temporary files, such as `old~`.
      atomic: false,
      // The sync itself reports what it cannot read.
      ignorePermissionErrors: true,
      ignored: (path, stats) => stats !== undefined && !this.admit(this.nameOf(path), stats),
    });
    this.watcher = watcher;
    watcher.on('all', (_event, path) => events.changed(this.nameOf(path)));
    // The library drops the event of an edit that restores the modification time.
    watcher.on('raw', (_event, path: string | null, details) => {
      const { watchedPath = folder } = details as { readonly watchedPath?: string };
      // The watch of a file reports the file's own name.
      const isItself = path === basename(watchedPath);
      this.receive(
        path === null ? undefined : this.nameOf(isItself ? watchedPath : resolve(watchedPath, path)),
      );
    });
    watcher.on('error', (error) => events.failed(error));
    return new Promise((done) => {
      this.stopWaiting = done;
      watcher.once('ready', done);
    });
  }

  private admit(name: string, stats: Stats): boolean {
    if (name === '') return true;
    if (!stats.isDirectory()) return this.isWanted(name);
    if (!this.events.enters(name)) return false;
    if (!this.directories.has(name)) this.directories.set(name, identityOf(stats));
    return true;
  }

  /** The library notices neither that another directory has taken a name, nor that a directory has become readable. */
  private receive(name: string | undefined): void {
    this.events.changed(name);
    if (name === undefined || !this.directories.has(name)) return;
    try {
      if (identityOf(lstatSync(join(this.folder, name))) !== this.directories.get(name)) void this.renew();
    } catch {
      // Its return causes another event.
    }
  }

  private nameOf(path: string): string {
    return relative(this.folder, path).split(sep).join('/');
  }
}

/** A new directory may get the inode of one that was just removed. */
function identityOf({ dev, ino, birthtimeMs, mode, uid, gid }: Stats): string {
  return [dev, ino, birthtimeMs, mode, uid, gid].join();
}
