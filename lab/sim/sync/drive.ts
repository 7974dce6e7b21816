import { parentOf, systemError } from '../../../src/sync/folder/fileSystem.js';

/** How a disk differs from an ordinary one of Linux. */
export interface DriveTraits {
  /** It keeps letter case and ignores it, as those of Windows and macOS do. */
  readonly ignoresCase?: boolean;
  /** It treats both Unicode forms of a name as one, and lists the decomposed one, as HFS+ does. */
  readonly decomposes?: boolean;
  /** It accepts no name with one of `< > : " | ? *`, as NTFS and exFAT do. */
  readonly refusesNames?: boolean;
  readonly hasNoLinks?: boolean;
  /** Neither permissions nor times can be set. */
  readonly refusesAttributes?: boolean;
  /** It does not report its free space. */
  readonly hidesSpace?: boolean;
  /** Folders into and out of which nothing can be linked or renamed. */
  readonly mounts?: readonly string[];
}

/** The rules of the disk under a folder in memory. Its checks throw what the operating system would. */
export class Drive {
  capacityBytes = Infinity;
  /** Files that cannot be replaced or removed, and folders in which no name can be changed. */
  readonly locked = new Set<string>();
  private readonly keys = new Map<string, string>();

  constructor(readonly traits: DriveTraits = {}) {}

  get isExact(): boolean {
    return this.traits.ignoresCase !== true && this.traits.decomposes !== true;
  }

  /** Equal for paths that the disk treats as one. */
  keyOf(path: string): string {
    const key =
      this.keys.get(path) ?? this.shaped(this.traits.ignoresCase === true ? path.toLowerCase() : path);
    this.keys.set(path, key);
    return key;
  }

  /** A new name as it is listed. */
  shaped(name: string): string {
    return this.traits.decomposes === true ? name.normalize('NFD') : name;
  }

  takes(path: string): boolean {
    return this.traits.refusesNames !== true || !/[<>:"|?*]/.test(path);
  }

  /** Before a name is made, replaced or removed. */
  checkChange(path: string): void {
    if (this.locked.has(parentOf(path))) throw systemError('EACCES', `the folder of ${path} is locked`);
    if (this.locked.has(path)) throw systemError('EPERM', `${path} is locked`);
    if (!this.takes(path)) throw systemError('EINVAL', `the name of ${path} is refused`);
  }

  checkSameMount(from: string, to: string): void {
    const mountsOf = (path: string): string =>
      (this.traits.mounts ?? []).filter((mount) => path.startsWith(`${mount}/`)).join();
    if (mountsOf(from) !== mountsOf(to)) throw systemError('EXDEV', `${from} and ${to} are on two mounts`);
  }
}
