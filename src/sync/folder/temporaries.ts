import { OWN_FOLDER } from '../../protocol/treeNames.js';
import {
  systemCodeOf,
  isSameStatAndCtime,
  parentOf,
  PIECE_BYTES,
  systemError,
  unlessRefused,
  writeFile,
  type FileSystem,
  type FreeSpace,
  type NewAttributes,
  type NewFile,
} from './fileSystem.js';
import { keyOf } from '../../protocol/blocks.js';
import { temporaryName } from '../plan/names.js';

const TEMPORARY_FOLDER = `${OWN_FOLDER}/tmp`;

/** The client leaves this much of a disk free for the user and for its own records: 1%, but at most 16 MiB. */
const RESERVE_SHARE = 0.01;
const RESERVE_BYTES_MAX = 16 * 1024 * 1024;

/** The errors with which systems refuse a hard link. The file is copied in these cases. */
const NO_LINK = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK', 'EXDEV', 'EISDIR'];

/**
 * Files that are written under a temporary name and then moved into place atomically. That only works within one mount,
 * so they live in `.surfstore/tmp`, or in the target's folder if that is on another mount.
 */
export class Temporaries {
  private count = 0;
  /** For each folder, the folder of its temporary files. */
  private readonly places = new Map<string, Promise<string>>();
  /** The disk space that is reserved for the files being written. */
  private promisedBytes = 0;
  /** Partial downloads of an earlier sync that no download has taken over yet. */
  private readonly unclaimed = new Set<string>();

  constructor(
    private readonly files: FileSystem,
    private readonly newId: () => string,
  ) {}

  /**
   * Removes the temporary files of an interrupted client, except for partial downloads that are still wanted.
   *
   * @param scattered the temporary files that lie among the user's files
   */
  async clear(scattered: readonly string[], wanted: () => readonly string[]): Promise<void> {
    const inTemporaryFolder = (await unlessRefused(this.files.list(TEMPORARY_FOLDER))) ?? [];
    const paths = [...inTemporaryFolder.map(({ name }) => `${TEMPORARY_FOLDER}/${name}`), ...scattered];
    const partials = new Set(paths.length === 0 ? [] : wanted().map(partialName));
    for (const path of paths)
      if (partials.has(path.slice(path.lastIndexOf('/') + 1))) this.unclaimed.add(path);
      else await unlessRefused(this.files.remove(path));
  }

  /** Removes the partial downloads of an earlier sync that this one has not resumed. */
  async clearPartials(): Promise<void> {
    for (const path of this.unclaimed) await unlessRefused(this.files.remove(path));
    this.unclaimed.clear();
  }

  /** A free path from which a file can be renamed to `target`. @throws when the target's folder takes no file */
  async pathFor(target: string): Promise<string> {
    return pathIn(await this.placeFor(target), this.newName(target));
  }

  /**
   * Like {@link pathFor}, but the same path in every sync, so that an interrupted download can be resumed.
   *
   * @returns `isStarted` if the path has a writable file from an earlier sync, whose bytes are not verified
   */
  async partialFor(target: string): Promise<{ readonly path: string; readonly isStarted: boolean }> {
    const { files } = this;
    const path = pathIn(await this.placeFor(target), partialName(target));
    this.unclaimed.delete(path);
    const stat = await files.stat(path);
    if (stat === undefined) return { path, isStarted: false };
    // A client that was killed in `place` has left a second link to what is now the user's file.
    const isStarted = stat.kind === 'file' && stat.links === 1;
    if (isStarted) await unlessRefused(files.setAttributes(path, { mode: 0o600 }));
    else await files.remove(path);
    return { path, isStarted };
  }

  /**
   * Writes a durable file. Its permissions are set before its bytes are written, because they may be confidential.
   *
   * @param fill calls `needs` as soon as it knows the file's size; `needs` throws ENOSPC if that does not fit
   * @param resumeAt as for {@link writeFile}
   */
  async write(
    path: string,
    { mode, owner }: NewAttributes,
    fill: (file: NewFile, needs: (bytes: number) => Promise<void>) => Promise<void>,
    resumeAt?: number,
  ): Promise<void> {
    const { files } = this;
    let promised = 0;
    const needs = async (bytes: number): Promise<void> => {
      const space = await files.space(path);
      if (space === undefined) return;
      if (this.promisedBytes + bytes > space.freeBytes - reserveOf(space))
        throw systemError('ENOSPC', `no room for ${bytes} bytes`);
      promised += bytes;
      this.promisedBytes += bytes;
    };
    try {
      await writeFile(
        files,
        path,
        async (file) => {
          if (mode !== undefined) await unlessRefused(files.setAttributes(path, { mode, owner }));
          await fill(file, needs);
        },
        resumeAt,
        // Whoever opens the empty file can read all that is written later.
        mode,
      );
    } finally {
      this.promisedBytes -= promised;
    }
  }

  /** Moves a temporary file to a name that is free. False when the name is taken. */
  async place(path: string, name: string): Promise<boolean> {
    const { files } = this;
    const isLinked = await this.link(path, name);
    if (isLinked === true) await files.remove(path);
    if (isLinked !== undefined) return isLinked;
    if ((await files.stat(name)) !== undefined) return false;
    await files.rename(path, name);
    return true;
  }

  /** Hard-links a file under a second name, or copies it where links are impossible. False when the name is taken. */
  async duplicate(from: string, to: string): Promise<boolean> {
    const { files } = this;
    const isLinked = await this.link(from, to);
    if (isLinked !== undefined) return isLinked;
    if ((await files.stat(to)) !== undefined) return false;
    const path = await this.pathFor(to);
    try {
      await this.copy(from, path);
      return await this.place(path, to);
    } finally {
      await unlessRefused(files.remove(path));
    }
  }

  /** @throws ENOENT when the file changes while it is being copied */
  private async copy(from: string, path: string): Promise<void> {
    const { files } = this;
    const stat = await files.stat(from);
    if (stat === undefined) throw systemError('ENOENT', `${from} is gone`);
    const source = await files.open(from);
    try {
      await this.write(path, stat, async (file, needs) => {
        await needs(Math.min(stat.size, stat.usedBytes ?? stat.size));
        for (let offset = 0; offset < stat.size; offset += PIECE_BYTES)
          await file.write(await source.read(offset, Math.min(PIECE_BYTES, stat.size - offset)));
      });
    } finally {
      await source.close();
    }
    if (!isSameStatAndCtime(stat, await files.stat(from))) throw systemError('ENOENT', `${from} has changed`);
    await unlessRefused(files.setAttributes(path, { mtimeMs: stat.mtimeMs }));
  }

  /** Undefined where hard links are impossible. */
  private async link(from: string, to: string): Promise<boolean | undefined> {
    try {
      return await this.files.link(from, to);
    } catch (error) {
      if (NO_LINK.includes(systemCodeOf(error))) return undefined;
      throw error;
    }
  }

  private async placeFor(target: string): Promise<string> {
    const folder = target.startsWith(`${OWN_FOLDER}/`) ? OWN_FOLDER : parentOf(target);
    const place = this.places.get(folder) ?? this.findPlace(folder);
    this.places.set(folder, place);
    try {
      return await place;
    } catch (error) {
      // The user may have removed the folder, and may create it again.
      this.places.delete(folder);
      throw error;
    }
  }

  /** Only a rename can tell: two mounts of one file system have the same device number. */
  private async findPlace(folder: string): Promise<string> {
    const { files } = this;
    await files.makeDirectory(TEMPORARY_FOLDER);
    if (folder === OWN_FOLDER) return TEMPORARY_FOLDER;
    const name = this.newName('');
    let probe = pathIn(TEMPORARY_FOLDER, name);
    await (await files.create(probe)).abandon();
    try {
      await files.rename(probe, pathIn(folder, name));
      probe = pathIn(folder, name);
      return TEMPORARY_FOLDER;
    } catch (error) {
      if (systemCodeOf(error) === 'EXDEV') return folder;
      throw error;
    } finally {
      await unlessRefused(files.remove(probe));
    }
  }

  private newName(target: string): string {
    this.count += 1;
    return temporaryName(this.newId(), this.count, target);
  }
}

function partialName(target: string): string {
  return temporaryName(`partial-${keyOf(Buffer.from(target)).slice(0, 32)}`, 0, target);
}

function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`;
}

/** The disk space that the client leaves free. */
export function reserveOf({ totalBytes }: FreeSpace): number {
  return Math.min(totalBytes * RESERVE_SHARE, RESERVE_BYTES_MAX);
}
