import { statfs } from 'node:fs/promises';
import { basename, join, relative, resolve, sep } from 'node:path';
import { watch } from 'chokidar';
import { messageOf } from '../util/errors.js';
import { DirectoryWatches, type FolderEvents } from './directoryWatches.js';
import { systemCodeOf } from './fileSystem.js';
import type { IgnoreRules } from './ignoreRules.js';
import { INDEX_FILE, isTemporary, OWN_FOLDER } from './names.js';
import { POLL_MS } from './watch.js';

/** File systems on which other machines make changes without any event here, by their type in Linux's statfs(2). */
const SHARED_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xfe534d42, 'SMB'],
  [0xff534d42, 'SMB'],
  [0x65735546, 'FUSE'],
  [0x01021997, '9P'],
  [0x786f4256, 'a shared folder of VirtualBox'],
  [0x00c36400, 'CephFS'],
  [0x5346414f, 'AFS'],
  [0x6b414653, 'AFS'],
  [0x0bd00bd0, 'Lustre'],
  [0x47504653, 'GPFS'],
  [0x01161970, 'GFS2'],
  [0x7461636f, 'OCFS2'],
]);

/** The functions of the host that a watch needs. */
interface WatchHost {
  fileSystemOf(path: string): Promise<{ readonly type: number }>;
  readonly platform: NodeJS.Platform;
  readonly pollMs: number;
  /** The interval between full rounds, which make up for lost events. */
  readonly rescanMs: number;
}

const SYSTEM: WatchHost = {
  fileSystemOf: statfs,
  platform: process.platform,
  pollMs: POLL_MS,
  rescanMs: 3_600_000,
};

interface WatcherOptions extends Partial<WatchHost> {
  /** Include all subfolders. */
  readonly isDeep: boolean;
  /** @param name undefined if anything may have changed */
  readonly onChanged: (name?: string) => void;
  /** Called once, with a message for the user, when polling begins. */
  readonly onPolling: (message: string) => void;
}

type Watches = Pick<DirectoryWatches, 'renew' | 'watchFiles' | 'close'>;

/** Reports the changes in a folder, except for the client's own files. Polls where events cannot be relied on. */
export class FolderWatcher {
  private readonly options: WatcherOptions & WatchHost;
  private readonly watches: Watches;
  private readonly rescans: NodeJS.Timeout;
  private polling: NodeJS.Timeout | undefined;
  private inspecting = Promise.resolve();
  private rules: IgnoreRules | undefined;
  private isClosed = false;

  constructor(
    private readonly folder: string,
    options: WatcherOptions,
  ) {
    this.options = { ...SYSTEM, ...options };
    const { isDeep, onChanged, platform, rescanMs } = this.options;
    const events: FolderEvents = {
      changed: (name) => {
        if (name === undefined || !isOwn(name)) onChanged(name);
      },
      enters: (directory) => isDeep && !isOwn(directory) && this.rules?.isIgnored(`${directory}/`) !== true,
      entered: (directory) => void (this.inspecting = this.inspecting.then(() => this.inspect(directory))),
      failed: (error) => {
        const advice =
          systemCodeOf(error) === 'ENOSPC' ? '; raise fs.inotify.max_user_watches, and start again' : '';
        this.poll(`it cannot be watched: ${messageOf(error)}${advice}`);
      },
    };
    this.watches =
      platform === 'linux' ? new DirectoryWatches(folder, events) : portableWatches(folder, isDeep, events);
    this.rescans = setInterval(() => void this.watches.renew(), rescanMs);
  }

  /** Whether changes may go unreported. */
  get isPolling(): boolean {
    return this.polling !== undefined;
  }

  /** Resolves once all directories that these rules do not ignore are watched. Call before each scan. */
  async follow(rules: IgnoreRules): Promise<void> {
    const isNew = this.rules === undefined || this.rules.source !== rules.source;
    this.rules = rules;
    if (isNew) await this.watches.renew();
  }

  /** @param linked the inodes of the files that can be written through another directory */
  watchFiles(linked: ReadonlyMap<string, string>): void {
    this.watches.watchFiles(linked);
  }

  close(): Promise<void> {
    this.isClosed = true;
    clearInterval(this.rescans);
    clearInterval(this.polling);
    return this.watches.close();
  }

  private poll(why: string): void {
    const { onChanged, onPolling, pollMs } = this.options;
    if (this.isPolling || this.isClosed) return;
    this.polling = setInterval(onChanged, pollMs);
    onPolling(`the folder is scanned every ${pollMs / 1_000} s: ${why}`);
  }

  /** Any subfolder may be a mount. */
  private async inspect(directory: string): Promise<void> {
    if (this.isPolling || this.isClosed) return;
    const path = join(this.folder, directory);
    const found = await this.options.fileSystemOf(path).catch(() => undefined);
    // On 32-bit systems the larger numbers are negative.
    const name = found && SHARED_FILE_SYSTEMS.get(found.type >>> 0);
    if (name !== undefined)
      this.poll(`${path} is on ${name}, where changes by other machines cause no events`);
  }
}

function isOwn(name: string): boolean {
  return [OWN_FOLDER, INDEX_FILE].includes(name.split('/', 1)[0] ?? '') || isTemporary(name);
}

/** For systems other than Linux. The library watches every file, and keeps its watches up to date. */
function portableWatches(folder: string, isDeep: boolean, events: FolderEvents): Watches {
  const nameOf = (path: string): string => relative(folder, path).split(sep).join('/');
  const watcher = watch(folder, {
    ignoreInitial: true,
    followSymlinks: false,
    // The sync itself reports what it cannot read.
    ignorePermissionErrors: true,
    ignored: (path) => isOwn(nameOf(path)),
    ...(isDeep ? {} : { depth: 0 }),
  });
  const ready = new Promise<void>((done) => watcher.once('ready', done).once('error', () => done()));
  watcher.on('all', (_event, path) => events.changed(nameOf(path)));
  // The library drops the event of an edit that restores the modification time.
  watcher.on('raw', (_event, path: string | null, details) => {
    const { watchedPath = folder } = details as { readonly watchedPath?: string };
    // The watch of a file reports the file's own name.
    const isItself = path === basename(watchedPath);
    events.changed(path === null ? undefined : nameOf(isItself ? watchedPath : resolve(watchedPath, path)));
  });
  watcher.on('error', (error) => events.failed(error));
  return {
    renew: () => ready.then(() => events.changed()),
    watchFiles: () => undefined,
    close: () => watcher.close(),
  };
}
