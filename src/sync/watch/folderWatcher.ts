import { realpath, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { INDEX_FILE, isIgnoreFile, isTemporary, OWN_FOLDER } from '../../protocol/treeNames.js';
import { messageOf } from '../../util/errors.js';
import { DirectoryWatches, type FolderEvents } from './directoryWatches.js';
import { systemCodeOf, unlessRefused } from '../folder/fileSystem.js';
import type { IgnoreRules } from '../folder/ignoreRules.js';
import { locationOf } from '../folder/location.js';
import { PortableWatches } from './portableWatches.js';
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
  /** The interval between checks of where the folder's path leads. */
  readonly locateMs: number;
}

const SYSTEM: WatchHost = {
  fileSystemOf: statfs,
  platform: process.platform,
  pollMs: POLL_MS,
  rescanMs: 3_600_000,
  locateMs: 2_000,
};

interface WatcherOptions extends Partial<WatchHost> {
  /** Include all subfolders. */
  readonly isDeep: boolean;
  /** @param name undefined if anything may have changed */
  readonly onChanged: (name?: string) => void;
  /** The folder as the user named it, possibly through symbolic links. @default its real path */
  readonly givenPath?: string;
  /** Called with a message for the user when polling begins. */
  readonly onNote: (message: string) => void;
  /** Called with the reason when the given path leads elsewhere, so that the user's changes would go unnoticed. */
  readonly onLost: (reason: string) => void;
}

/** Reports the changes in a folder, except for the client's own files. Polls where events cannot be relied on. */
export class FolderWatcher {
  private readonly options: WatcherOptions & WatchHost;
  private readonly watches: DirectoryWatches | PortableWatches;
  private readonly rescans: NodeJS.Timeout;
  private locating: NodeJS.Timeout | undefined;
  /** Where the watches were set; undefined if the folder could not be watched. */
  private location: string | undefined;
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
      lost: () => (this.location = undefined),
      failed: (error) => {
        const advice =
          systemCodeOf(error) === 'ENOSPC' ? '; raise fs.inotify.max_user_watches, and start again' : '';
        this.poll(`it cannot be watched: ${messageOf(error)}${advice}`);
        // The sync and other programs need the descriptors or watches that have run out.
        void this.watches.close();
      },
    };
    const isWanted = (file: string): boolean =>
      isIgnoreFile(file) || (!isOwn(file) && this.rules?.isIgnored(file) !== true);
    this.watches =
      platform === 'linux'
        ? new DirectoryWatches(folder, events)
        : new PortableWatches(folder, events, isWanted);
    this.rescans = setInterval(() => void this.watches.renew(), rescanMs);
  }

  /** Whether changes may go unreported. */
  get isPolling(): boolean {
    return this.polling !== undefined;
  }

  /** Resolves once all directories that these rules do not ignore are watched. Call before each scan. */
  async follow(rules: IgnoreRules): Promise<void> {
    const last = this.rules;
    this.rules = rules;
    if (last === undefined) await this.locate();
    else if (last.source !== rules.source) await this.watches.renew();
  }

  /** @param linked the inodes of the files that can be written through another directory */
  watchFiles(linked: ReadonlyMap<string, string>): void {
    if (this.watches instanceof DirectoryWatches) this.watches.watchFiles(linked);
  }

  close(): Promise<void> {
    this.isClosed = true;
    clearInterval(this.rescans);
    clearTimeout(this.locating);
    clearInterval(this.polling);
    return this.watches.close();
  }

  /** Renews the watches whenever the folder's path leads to other directories than those that are watched. */
  private async locate(): Promise<void> {
    const { folder } = this;
    const { givenPath = folder, locateMs, onLost } = this.options;
    const location = await locationOf(folder);
    if (location !== this.location) {
      this.location = location;
      await this.watches.renew();
    }
    const target = (await unlessRefused(realpath(givenPath))) ?? folder;
    if (this.isClosed) return;
    if (target === folder) this.locating = setTimeout(() => void this.locate(), locateMs);
    else
      onLost(`${givenPath} leads to ${target}, and no longer to ${folder}: check the link, and sync again`);
  }

  private poll(why: string): void {
    const { onChanged, onNote, pollMs } = this.options;
    if (this.isPolling || this.isClosed) return;
    this.polling = setInterval(onChanged, pollMs);
    onNote(`the folder is scanned every ${pollMs / 1_000} s: ${why}`);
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
