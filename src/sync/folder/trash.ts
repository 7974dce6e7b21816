import { OWN_FOLDER, byteLength, NAME_BYTES_MAX } from '../../protocol/treeNames.js';
import { FOLDER_MODE_MIN } from '../attributes/attributeEntries.js';
import { systemCodeOf, parentOf, reasonOf, unlessRefused, type FileSystem } from './fileSystem.js';
import type { LeftFile } from '../plan/names.js';
import { shortened } from '../plan/plan.js';
import type { Temporaries } from './temporaries.js';
import { DAY_MS, dayOf, readTrashClock, type TrashClock } from './trashClock.js';

const TRASH_FOLDER = `${OWN_FOLDER}/trash`;

/** Where the files that a sync replaces or deletes are kept: `.surfstore/trash/2026-11-28/NAME`. */
export class Trash {
  private clock: Promise<TrashClock> | undefined;
  /** For each folder of the user, its folder in today's trash. */
  private readonly folders = new Map<string, Promise<string>>();

  /** @param savedMs when the last sync wrote the base */
  constructor(
    private readonly files: FileSystem,
    private readonly temporaries: Temporaries,
    private readonly nowMs: () => number,
    private readonly savedMs: number | undefined,
  ) {}

  /**
   * Keeps a file here, durably, and then lets `takeAway` replace or remove it. If that fails, the file is removed from
   * the trash again: otherwise each attempt would add a copy.
   *
   * @returns false when the user has changed the file, which then stays
   */
  async keep(
    name: string,
    isUntouched: () => Promise<boolean>,
    takeAway: () => Promise<void>,
  ): Promise<boolean> {
    const { files } = this;
    if (!(await isUntouched())) return false;
    const path = await this.put(name, (free) => this.temporaries.duplicate(name, free));
    if (!(await isUntouched())) return false;
    try {
      await takeAway();
    } catch (error) {
      if (systemCodeOf(error) !== '' && (await unlessRefused(isUntouched())) === true)
        await files.remove(path);
      throw error;
    }
    return true;
  }

  /** Moves a file here; from another mount it is copied. @returns false when the user has changed it */
  async take(name: string, isUntouched: () => Promise<boolean>): Promise<boolean> {
    const { files } = this;
    const changed = new Error('the file was changed');
    try {
      await this.put(name, async (path) => {
        if ((await files.stat(path)) !== undefined) return false;
        if (!(await isUntouched())) throw changed;
        await files.rename(name, path);
        return true;
      });
    } catch (error) {
      if (error === changed) return false;
      if (systemCodeOf(error) !== 'EXDEV') throw error;
      if (!(await this.keep(name, isUntouched, () => files.remove(name)))) return false;
    }
    await files.syncDirectory(parentOf(name));
    return true;
  }

  /** Deletes everything older than this many days. @returns the entries that cannot be deleted */
  async prune(days: number): Promise<LeftFile[]> {
    const { files } = this;
    const left: LeftFile[] = [];
    for (const { name: day, kind } of (await unlessRefused(files.list(TRASH_FOLDER))) ?? []) {
      if (kind !== 'directory' || !/^\d{4}-\d\d-\d\d$/.test(day)) continue;
      const name = `${TRASH_FOLDER}/${day}`;
      try {
        const { trustedMs, latestOf } = await this.time();
        const last = dayOf(trustedMs - days * DAY_MS);
        if (latestOf(day) < last && dayOf((await files.stat(name))?.mtimeMs ?? 0) < last)
          await this.removeAll(name);
      } catch (error) {
        left.push({ name, reason: reasonOf('it is old, and cannot be deleted', error) });
      }
    }
    return left;
  }

  private time(): Promise<TrashClock> {
    return (this.clock ??= readTrashClock(this.files, this.nowMs(), this.savedMs));
  }

  /** @param place false when the path is taken @returns the path */
  private async put(name: string, place: (path: string) => Promise<boolean>): Promise<string> {
    const folder = await this.folderFor(parentOf(name));
    const path = await firstFree(folder, name, place);
    // Not every file system makes this name durable before the change of the folder that follows.
    await this.files.syncDirectory(parentOf(path));
    return path;
  }

  private async folderFor(original: string): Promise<string> {
    const folder = this.folders.get(original) ?? this.makeFolder(original);
    this.folders.set(original, folder);
    try {
      return await folder;
    } catch (error) {
      this.folders.delete(original);
      throw error;
    }
  }

  /**
   * A file in the trash may already have the name. The folder is as private as the original, whose files rely on that.
   */
  private async makeFolder(original: string): Promise<string> {
    const { files } = this;
    if (original === '') {
      const today = `${TRASH_FOLDER}/${(await this.time()).today()}`;
      await files.makeDirectory(today);
      return today;
    }
    const folder = await firstFree(await this.folderFor(parentOf(original)), original, async (path) => {
      if (((await files.stat(path))?.kind ?? 'directory') !== 'directory') return false;
      await files.makeDirectory(path);
      return true;
    });
    const mode = (await files.stat(original))?.mode ?? 0;
    await unlessRefused(files.setAttributes(folder, { mode: mode | FOLDER_MODE_MIN }));
    return folder;
  }

  private async removeAll(directory: string): Promise<void> {
    for (const { name, kind } of await this.files.list(directory)) {
      const path = `${directory}/${name}`;
      if (kind === 'directory') await this.removeAll(path);
      else await this.files.remove(path);
    }
    await this.files.removeDirectory(directory);
  }
}

/**
 * The first of `NAME`, `NAME.2`, `NAME.3` ... in a folder for which `take` succeeds; NAME is the last part of
 * `original`.
 */
async function firstFree(
  folder: string,
  original: string,
  take: (path: string) => Promise<boolean>,
): Promise<string> {
  const name = original.slice(original.lastIndexOf('/') + 1);
  for (let count = 1; ; count += 1) {
    const suffix = count === 1 ? '' : `.${count}`;
    const path = `${folder}/${shortened(name, NAME_BYTES_MAX - byteLength(suffix))}${suffix}`;
    if (await take(path)) return path;
  }
}
