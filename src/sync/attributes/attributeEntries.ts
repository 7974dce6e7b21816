import {
  noAttributes,
  type Attributes,
  type AttributeLines,
  formatLines,
  parseLines,
  syncedTimeMs,
  TEXT_BYTES_MAX,
  BLOCK_BYTES,
  blocksOfEntry,
} from '../../protocol/attributeLines.js';
import { attributesEntryOf, OWN_FOLDER, foldedName, directoryOf } from '../../protocol/treeNames.js';
import type { KnownAttributes } from './attributeMerge.js';
import { parentOf, unlessRefused, type FileStat, type FileSystem } from '../folder/fileSystem.js';
import { keyOf } from '../../protocol/blocks.js';
import { isSame, type Content, type RemoteFile, type SyncEvent } from '../plan/plan.js';
import type { Scan } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';
import type { NextRecords } from '../folder/baseFormat.js';
import type { RemoteMap, Store, UpdateResult } from '../remote/store.js';

/** The entry of one folder as it was read. */
export interface FolderEntry {
  readonly lines: AttributeLines;
  readonly text: string;
  /** Why part of it is ignored; undefined when nothing is. */
  readonly problem: string | undefined;
}

interface EntriesOptions {
  readonly store: Store;
  readonly state: SyncState;
  readonly newId: () => string;
  readonly emit: (event: SyncEvent) => void;
}

const nothing: FolderEntry = { lines: new Map(), text: '', problem: undefined };

/** A snapshot of the store's attribute entries, one per folder. */
export class AttributeEntries {
  /** The cached entries by name. Several downloads may need the same entry at the same time. */
  private readonly read = new Map<
    string,
    { readonly content: Content; readonly entry: Promise<FolderEntry | string> }
  >();

  private map: RemoteMap = { files: new Map(), foreign: new Map() };

  constructor(private readonly options: EntriesOptions) {}

  /** Entries that were read stay cached until they change in the store. */
  renew(map: RemoteMap): void {
    this.map = map;
  }

  /** The line of a file or folder; empty when there is none or it cannot be read. */
  async lineOf(path: string): Promise<Attributes> {
    const entry = await this.in(directoryOf(path));
    return (typeof entry === 'string' ? undefined : entry.lines.get(path)) ?? noAttributes;
  }

  /** The entry of a folder, or why it cannot be read. */
  async in(directory: string): Promise<FolderEntry | string> {
    const name = attributesEntryOf(directory);
    const content = this.map.files.get(name)?.content ?? null;
    if (content === null) return this.map.foreign.get(name)?.reason ?? nothing;
    let known = this.read.get(name);
    if (known === undefined || !isSame(known.content, content)) {
      known = { content, entry: this.fetch(content, directory) };
      this.read.set(name, known);
    }
    return known.entry;
  }

  /**
   * Replaces the entry of a folder; one without lines is deleted.
   *
   * @param records the records of the folder's files after the update
   * @returns the entry as the store has it now, or why it was not replaced
   */
  async write(
    directory: string,
    lines: AttributeLines,
    records: NextRecords,
  ): Promise<RemoteFile | Exclude<UpdateResult, 'applied'>> {
    const { store, state, newId } = this.options;
    const name = attributesEntryOf(directory);
    const version = (this.map.files.get(name)?.version ?? 0) + 1;
    const bytes = new TextEncoder().encode(formatLines(lines));
    if (bytes.length > TEXT_BYTES_MAX)
      return { reason: 'the folder has too many files for their attributes' };
    const blocks = blocksOfEntry(bytes);
    const content = blocks.length === 0 ? null : blocks.map(keyOf);
    let epoch: number | undefined;
    if (content !== null) {
      const known = await store.storedBlocks(content);
      ({ epoch } = known);
      for (const block of blocks) if (!known.stored.has(keyOf(block))) await this.send(block);
    }
    const request = newId();
    // Otherwise a client that is killed now would later mistake its own update for another folder's.
    await state.begin(name, { version, content, blockSize: BLOCK_BYTES, request, epoch, records });
    const result = await store.update({ name, version, content, request, epoch });
    if (result === 'applied') {
      await state.attributesApplied(name);
      return { version, content };
    }
    await state.abandon(name);
    return result;
  }

  private async send(block: Uint8Array): Promise<void> {
    await this.options.store.putBlock(keyOf(block), block);
    this.options.emit({ kind: 'bytes', direction: 'up', bytes: block.length });
  }

  private async fetch(content: Content, directory: string): Promise<FolderEntry | string> {
    const blocks: Uint8Array[] = [];
    let size = 0;
    for (const [index, hash] of content.entries()) {
      const block = await this.options.store.getBlock(hash);
      if (block === undefined || keyOf(block) !== hash)
        return `block ${index} of ${content.length} is on no server that answers`;
      this.options.emit({ kind: 'bytes', direction: 'down', bytes: block.length });
      blocks.push(block);
      size += block.length;
      if (size > TEXT_BYTES_MAX) return 'it is too large for the attributes of a folder';
    }
    const text = Buffer.concat(blocks).toString();
    const { lines, ignored } = parseLines(text, directory);
    const [first = ''] = ignored;
    const problem = `${ignored.length} of its lines are not understood, such as ${JSON.stringify(first.slice(0, 100))}`;
    return { lines, text, problem: ignored.length === 0 ? undefined : problem };
  }
}

/** The attributes that a download has when it is moved into place. */
interface Arrival {
  /** Undefined: the system's default for a new file. */
  readonly mode: number | undefined;
  /** Undefined: the time of the download. */
  readonly mtimeMs: number | undefined;
  /** @param stat the stat of the new file, which may lack some of the requested attributes */
  readonly known: (stat: FileStat) => KnownAttributes;
}

/** Why a folder cannot be made. */
interface Obstacle {
  readonly reason: string;
  /** The existing folder whose name the disk treats as the same. */
  readonly caseVariant?: string;
}

/** A client that cannot read its files or enter its folders could no longer sync them. */
export const FILE_MODE_MIN = 0o400;
export const FOLDER_MODE_MIN = 0o700;

/** Gives the files and folders that the client creates the attributes that the store has for them. */
export class Arrivals {
  /** The local folders, by their case-folded names. */
  private folders: Map<string, string> | undefined;
  private readonly made = new Set<string>();
  private readonly restricted = new Map<string, Promise<void>>();
  /**
   * Serializes folder creation by case-folded name. On a disk that ignores case, two spellings of a folder must not be
   * created at the same time.
   */
  private readonly queues = new Map<string, Promise<unknown>>();

  constructor(
    private readonly files: FileSystem,
    private readonly state: SyncState,
    private readonly scan: Scan,
    private readonly entries: AttributeEntries,
    private readonly arrived: Set<string>,
    private readonly onRestricted: (path: string) => void,
  ) {}

  /**
   * The attributes for a file that is being downloaded. The store may already have the new content but not yet its
   * modification time. Such a file gets the time of the download, which does not count as a local change. With the time
   * of its old content, other programs would not notice that the file has changed.
   */
  async forFile(name: string, version: number): Promise<Arrival> {
    this.arrived.add(name);
    for (let folder = parentOf(name); folder !== ''; folder = parentOf(folder)) {
      const restricting = this.restricted.get(folder) ?? this.restrict(folder);
      this.restricted.set(folder, restricting);
      await restricting;
    }
    const line = await this.entries.lineOf(name);
    const known = this.state.attributes.get(name);
    const mode = this.scan.files.get(name)?.stat.mode;
    const isModeOurs = known !== undefined && mode !== undefined && mode !== known.seen.mode;
    // The permissions of a file that was uploaded from here count as a change if they are not the default.
    const usual = await this.state.usualMode();
    const lastMode = known?.seen.mode ?? (mode === usual ? undefined : usual);
    // A line that cannot be read may say that the file is private.
    const isUnknown = typeof (await this.entries.in(directoryOf(name))) === 'string';
    const wanted = isModeOurs ? mode : (line.mode ?? mode ?? (isUnknown ? usual & 0o700 : undefined));
    return {
      mode: wanted === undefined ? undefined : wanted | FILE_MODE_MIN,
      mtimeMs: line.time?.version === version ? line.time.ms : undefined,
      known: (stat) => ({
        stored: { mode: isModeOurs ? known.stored.mode : line.mode, time: line.time },
        seen: { mode: isModeOurs ? lastMode : stat.mode, ms: syncedTimeMs(stat.mtimeMs) },
      }),
    };
  }

  /**
   * Creates a folder and its parents, one by one: a symbolic link on the way could lead anywhere.
   *
   * @param mayRespell whether a folder without files whose name the disk treats as the same may be renamed to this one
   * @returns the obstacle, undefined on success
   */
  async makeFolder(path: string, mayRespell = false): Promise<Obstacle | undefined> {
    for (let end = path.indexOf('/'); ; end = path.indexOf('/', end + 1)) {
      const folder = end === -1 ? path : path.slice(0, end);
      const provide = (): Promise<Obstacle | undefined> => this.provide(folder, mayRespell);
      const queued = this.queues.get(foldedName(folder))?.then(provide, provide) ?? provide();
      this.queues.set(foldedName(folder), queued);
      const obstacle = await queued;
      if (obstacle !== undefined || end === -1) return obstacle;
    }
  }

  private async provide(folder: string, mayRespell: boolean): Promise<Obstacle | undefined> {
    const { files, scan, made } = this;
    this.folders ??= new Map([OWN_FOLDER, ...scan.folders.keys()].map((name) => [foldedName(name), name]));
    const stat = await files.stat(folder);
    if (stat === undefined) await this.make(folder);
    else if (stat.kind !== 'directory') return { reason: `${folder} is not a folder here` };
    else if (!made.has(folder) && !scan.folders.has(folder)) {
      const caseVariant = this.folders.get(foldedName(folder));
      if (caseVariant === undefined || (await files.stat(caseVariant))?.inode !== stat.inode)
        return undefined;
      // Files in this folder would be listed under the other spelling, and would appear to have been renamed.
      if (!mayRespell || !this.isWithoutFiles(caseVariant)) {
        const names = `${JSON.stringify(folder)} and ${JSON.stringify(caseVariant)}`;
        return {
          reason: `this disk takes the folders ${names} to be the same: rename one of them`,
          caseVariant,
        };
      }
      await files.rename(caseVariant, folder);
      await this.make(folder);
    }
    this.folders.set(foldedName(folder), folder);
    made.add(folder);
    return undefined;
  }

  /** If another client has made an existing folder more private, it becomes so before anything is downloaded into it. */
  private async restrict(folder: string): Promise<void> {
    const { files, state, scan } = this;
    const path = `${folder}/`;
    const here = scan.folders.get(folder);
    const known = state.attributes.get(path);
    if (here === undefined || here !== known?.seen.mode) return;
    const stored = await this.entries.lineOf(path);
    if (stored.mode === undefined || stored.mode === known.stored.mode) return;
    const mode = stored.mode | FOLDER_MODE_MIN;
    if ((here & ~mode) === 0) return;
    await state.beginPlacing(path, null, { stored, seen: { mode } });
    const stat = await unlessRefused(files.setAttributes(folder, { mode }, { mode: here }));
    await state.recordFolder(path, stat === undefined ? known : { stored, seen: { mode: stat.mode } });
    if (stat !== undefined) this.onRestricted(path);
  }

  private isWithoutFiles(folder: string): boolean {
    const { scan, made } = this;
    const names = [...scan.files.keys(), ...scan.skipped.map(({ name }) => name)];
    return (
      scan.folders.has(folder) && !made.has(folder) && !names.some((name) => name.startsWith(`${folder}/`))
    );
  }

  /** Creates one folder. Its initial attributes do not count as a change, even if the store has no line for it yet. */
  private async make(folder: string): Promise<void> {
    this.arrived.add(`${folder}/`);
    const stored = await this.entries.lineOf(`${folder}/`);
    const mode = stored.mode === undefined ? undefined : stored.mode | FOLDER_MODE_MIN;
    if (mode !== undefined) await this.state.beginPlacing(`${folder}/`, null, { stored, seen: { mode } });
    await this.files.makeDirectory(folder, mode);
    // If the stat were taken later, a change by the user would look like permissions that this file system cannot hold.
    const set =
      mode === undefined ? undefined : await unlessRefused(this.files.setAttributes(folder, { mode }));
    const stat = set ?? (await this.files.stat(folder));
    await this.state.recordFolder(`${folder}/`, { stored, seen: { mode: stat?.mode } });
  }
}
