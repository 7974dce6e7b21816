import { StoreRefusal } from '../client/cluster/httpBlocks.js';
import { foldedName } from '../protocol/treeNames.js';
import { FILE_MODE_MIN } from './attributes/attributeEntries.js';
import type { KnownAttributes } from './attributes/attributeMerge.js';
import { BlockSource, MissingBlock, NO_PREFIX } from './blockSource.js';
import {
  isSameStat,
  isSameStatAndCtime,
  systemCodeOf,
  parentOf,
  hashesOf,
  PIECE_BYTES,
  unlessRefused,
} from './folder/fileSystem.js';
import { keyOf } from '../protocol/blocks.js';
import { FOLDER_HERE, caseVariantReason } from './plan/names.js';
import { isSame, type Content, type SyncOperation } from './plan/plan.js';
import type { OperationEnd, Round } from './round.js';
import { BUSY } from './folder/scan.js';
import type { BaseEntry } from './folder/baseFormat.js';

type Download = Extract<SyncOperation, { kind: 'download' }>;
type Conflict = Extract<SyncOperation, { kind: 'conflict' }>;
type DeleteLocal = Extract<SyncOperation, { kind: 'deleteLocal' }>;

/** A temporary file made of verified blocks. */
interface FetchedFile {
  readonly path: string;
  /** The entry for the base. Its stamp only identifies the file, in case the client is killed while placing it. */
  readonly entry: BaseEntry;
  readonly attributes: KnownAttributes | undefined;
}

/**
 * Downloads files: all blocks are verified and written to a temporary file, which is then moved into place atomically.
 * The file that it replaces goes to the trash first, or becomes the conflict copy.
 */
export class Downloads {
  private readonly blocks: BlockSource;
  /** The old name of each renamed file, by its new one. */
  private readonly oldNames: ReadonlyMap<string, string>;
  /** The local files and folders, by their case-folded names. */
  private folded: ReadonlyMap<string, string> | undefined;

  constructor(private readonly round: Round) {
    this.blocks = new BlockSource(round);
    this.oldNames = new Map([...round.renames].map(([from, to]) => [to, from]));
  }

  async download(operation: Download): Promise<OperationEnd> {
    const { name, replaces } = operation;
    const { files, state, temporaries, trash } = this.round;
    const obstacle = replaces === null ? await this.clearWay(name) : undefined;
    if (obstacle !== undefined) return obstacle;
    return this.withFetched(operation, async (fetched) => {
      await state.beginPlacing(name, fetched.entry, fetched.attributes);
      if (replaces === null) {
        if (!(await temporaries.place(fetched.path, name))) return 'again';
      } else {
        const isUntouched = (): Promise<boolean> => this.isUntouched(name, replaces);
        const replace = (): Promise<void> => files.rename(fetched.path, name);
        if (!(await trash.keep(name, isUntouched, replace))) return { reason: BUSY };
      }
      return this.settle(name, fetched);
    });
  }

  resolveConflict(operation: Conflict): Promise<OperationEnd> {
    const { name, replaces, copy } = operation;
    const { files, state } = this.round;
    return this.withFetched(operation, async (fetched) => {
      if (!(await this.isUntouched(name, replaces))) return { reason: BUSY };
      // Two clients that cut files into blocks of different sizes have different hashes for the same bytes: only the
      // base needs updating.
      if (await this.haveSameBytes(fetched.path, name)) {
        await files.remove(fetched.path);
        await state.record(name, { ...fetched.entry, stamp: undefined });
        return 'done';
      }
      if (!(await this.makeCopy(name, copy))) return 'again';
      await files.syncDirectory(parentOf(copy));
      await state.beginPlacing(name, fetched.entry, fetched.attributes);
      if (!(await this.isUntouched(name, replaces))) return { reason: BUSY };
      await files.rename(fetched.path, name);
      return this.settle(name, fetched);
    });
  }

  async delete({ name, version, replaces }: DeleteLocal): Promise<OperationEnd> {
    const { state, trash, blockSize } = this.round;
    const deleted = { version, content: null, blockSize, stamp: undefined };
    await state.beginPlacing(name, deleted);
    if (!(await trash.take(name, () => this.isUntouched(name, replaces)))) return { reason: BUSY };
    await state.record(name, deleted);
    return 'done';
  }

  /** The temporary file outlives the operation only if the whole sync is interrupted: the next one resumes it. */
  private async withFetched(
    operation: Download | Conflict,
    place: (fetched: FetchedFile) => Promise<OperationEnd>,
  ): Promise<OperationEnd> {
    const { files, temporaries } = this.round;
    const { path, isStarted } = await temporaries.partialFor(operation.name);
    try {
      const end = await place(await this.fetch(operation, path, isStarted));
      if (end !== 'done') await unlessRefused(files.remove(path));
      return end;
    } catch (error) {
      const isOfFile =
        error instanceof MissingBlock || error instanceof StoreRefusal || systemCodeOf(error) !== '';
      if (isOfFile) await unlessRefused(files.remove(path));
      if (error instanceof MissingBlock) return { reason: error.message };
      throw error;
    }
  }

  private async settle(name: string, { path, entry, attributes }: FetchedFile): Promise<'done'> {
    const { files, state } = this.round;
    this.blocks.moved(path, name);
    await files.syncDirectory(parentOf(name));
    // The move has changed its ctime, so the file gets its stamp at the end of the sync.
    await state.record(name, { ...entry, stamp: undefined }, attributes);
    return 'done';
  }

  /** False when another file has the name. The copy of an interrupted attempt is reused. */
  private async makeCopy(name: string, copy: string): Promise<boolean> {
    return (await this.round.temporaries.duplicate(name, copy)) || this.haveSameBytes(name, copy);
  }

  /** Whether the file is still the one that the plan was made for. */
  private async isUntouched(name: string, content: Content): Promise<boolean> {
    const { files, scan } = this.round;
    const scanned = scan.files.get(name);
    if (scanned === undefined || !isSame(scanned.content, content)) return false;
    const stat = await files.stat(name);
    if (!isSameStat(scanned.stat, stat)) return false;
    // The new file gets the permissions that this one had.
    if (scanned.stat.mode !== stat?.mode) return false;
    if (scanned.stamp !== undefined && scanned.stamp.ctimeMs === stat.ctimeMs) return true;
    // The stat is inconclusive, so compare the content. Either the file was changed just before the scan, or its ctime
    // has changed, which the client's own hard link also causes.
    const file = await files.open(name);
    try {
      if (!isSame(await hashesOf(file, scanned.blockSize, scanned.stat.size), content)) return false;
    } finally {
      await file.close();
    }
    const now = await files.stat(name);
    return isSameStatAndCtime(stat, now) && stat.mode === now?.mode;
  }

  /**
   * Creates the parent folders of a new file, and frees the file's name if that loses nothing.
   *
   * @returns undefined on success
   */
  private async clearWay(name: string): Promise<OperationEnd | undefined> {
    const { files, scan, state, arrivals, isFirstSurprise } = this.round;
    const obstacle = parentOf(name) === '' ? undefined : await arrivals?.makeFolder(parentOf(name), true);
    if (obstacle !== undefined) return { reason: obstacle.reason, isBlocked: true };
    const stat = await files.stat(name);
    if (stat === undefined) return undefined;
    if (scan.folders.has(name))
      return (await this.removeEmpty(name))
        ? undefined
        : { reason: this.explainFolder(name), isBlocked: true };
    const paths = (): string[] => [...scan.folders.keys(), ...scan.occupied, ...scan.files.keys()];
    this.folded ??= new Map(paths().map((path) => [foldedName(path), path]));
    const caseVariant = this.folded.get(foldedName(name));
    if (!isFirstSurprise(name))
      return {
        reason:
          caseVariant === undefined
            ? 'the folder has something else of this name'
            : caseVariantReason(caseVariant),
      };
    // The disk treats the name of a never-synced file as this one. Rename it, so that the next plan compares the two.
    const isNew = caseVariant !== undefined && (state.base.get(caseVariant)?.content ?? null) === null;
    if (isNew && scan.files.get(caseVariant)?.stat.inode === stat.inode) {
      await files.rename(caseVariant, name);
      await files.syncDirectory(parentOf(name));
    }
    return 'again';
  }

  /** Names an entry that sync never removes, and that therefore keeps a folder in the place of a file. */
  private explainFolder(folder: string): string {
    const { ignored, held, skipped } = this.round.scan;
    const [first, ...others] = [
      ...ignored.map((name) => ({ name, reason: 'it is ignored' })),
      ...held.map((name) => ({ name, reason: 'it is held back' })),
      ...skipped,
    ].filter(({ name }) => name.startsWith(`${folder}/`));
    if (first === undefined) return FOLDER_HERE;
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    return `${FOLDER_HERE}, which still has ${JSON.stringify(first.name)} (${first.reason})${more}: move that away, or delete it`;
  }

  /** Removes a folder that contains only folders. False when it contains anything else. */
  private async removeEmpty(folder: string): Promise<boolean> {
    const { files, scan } = this.round;
    const isIn = (path: string): boolean => path === folder || path.startsWith(`${folder}/`);
    if ([...scan.files.keys()].some(isIn)) return false;
    for (const path of [...scan.folders.keys()].filter(isIn).sort().reverse())
      if (!(await files.removeDirectory(path))) return false;
    return true;
  }

  /** Writes all blocks to a durable temporary file. @throws MissingBlock */
  private async fetch(
    { name, version, content }: Download | Conflict,
    path: string,
    isStarted: boolean,
  ): Promise<FetchedFile> {
    const { files, scan, state, nowMs, arrivals, temporaries } = this.round;
    const arrival = await arrivals?.forFile(name, version);
    const before = (scan.files.get(name) ?? scan.files.get(this.oldNames.get(name) ?? ''))?.stat;
    const mode =
      arrival?.mode ??
      (before && before.mode | FILE_MODE_MIN) ??
      (isStarted ? await state.usualMode() : undefined);
    const isResumed = isStarted && content.length > 1;
    const prefix = isResumed
      ? await this.blocks.verifiedPrefix(content, path, this.round.blockSize)
      : NO_PREFIX;
    let { blockSize } = prefix;
    await temporaries.write(
      path,
      { mode, owner: before?.owner },
      async (file, needs) => {
        await this.blocks.copy(content, path, prefix, async (block, index) => {
          if (index === 0) blockSize = block.length;
          if (index === prefix.blocks) await needs(blockSize * countOfData(content.slice(index), blockSize));
          await file.write(block);
        });
      },
      prefix.bytes,
    );
    // Backdate the file, so that any later change gives it a different modification time.
    const mtimeMs = arrival?.mtimeMs ?? Math.floor(nowMs()) - 2_000;
    const dated = await unlessRefused(files.setAttributes(path, { mtimeMs }));
    const stat = dated ?? (await files.stat(path));
    const entry = {
      version,
      content,
      // A single block may exceed this client's block size, which would give different hashes next time.
      blockSize: content.length > 1 ? blockSize : Math.max(blockSize, this.round.blockSize),
      stamp: stat && { size: stat.size, mtimeMs: stat.mtimeMs, inode: stat.inode },
    };
    return { path, entry, attributes: stat && arrival?.known(stat) };
  }

  private async haveSameBytes(a: string, b: string): Promise<boolean> {
    const { files } = this.round;
    const first = await files.stat(a);
    const second = await files.stat(b);
    if (first === undefined || second?.kind !== 'file' || first.size !== second.size) return false;
    const one = await files.open(a);
    const other = await files.open(b);
    try {
      for (let offset = 0; offset < first.size; offset += PIECE_BYTES) {
        const pieces = [await one.read(offset, PIECE_BYTES), await other.read(offset, PIECE_BYTES)];
        if (new Set(pieces.map(keyOf)).size !== 1) return false;
      }
      return true;
    } finally {
      await one.close();
      await other.close();
    }
  }
}

/** The number of blocks that take up disk space: all but those that consist of zeros. */
function countOfData(content: Content, blockSize: number): number {
  if (content.length === 1) return 1;
  const zeros = keyOf(new Uint8Array(blockSize));
  return content.filter((hash) => hash !== zeros).length;
}
