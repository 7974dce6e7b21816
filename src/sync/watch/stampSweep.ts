import { unlessRefused, type FileSystem } from '../folder/fileSystem.js';
import { isStamped } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';

/** A step takes about a millisecond on a local disk. */
const FILES_PER_STEP = 200;

/**
 * Compares the synced files with the base, a few at a time. This finds the writes that cause no event in the folder:
 * those through `mmap`, or through a new hard link outside it.
 */
export class StampSweep {
  private names: Iterator<string, undefined> | undefined;
  /** The ctime of each changed file when it was reported. A file that cannot be uploaded is not reported again. */
  private readonly reported = new Map<string, number | undefined>();

  constructor(private readonly files: FileSystem) {}

  /** @returns those of the next files that have changed */
  async step({ base, ignored }: SyncState): Promise<string[]> {
    const changed: string[] = [];
    const names = (this.names ??= base.keys());
    for (let count = 0; count < FILES_PER_STEP; count += 1) {
      const { value: name } = names.next();
      if (name === undefined) {
        this.names = undefined;
        break;
      }
      const entry = base.get(name);
      if (entry?.stamp === undefined || ignored.has(name)) continue;
      const stat = await unlessRefused(this.files.stat(name));
      if (stat === undefined || isStamped(entry, stat)) this.reported.delete(name);
      else if (this.reported.get(name) !== stat.ctimeMs) {
        this.reported.set(name, stat.ctimeMs);
        changed.push(name);
      }
    }
    return changed;
  }
}
