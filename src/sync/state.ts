import type { KnownAttributes } from './attributeMerge.js';
import {
  type FileStat,
  type FileSystem,
  type Journal,
  isSameStat,
  readText,
  replaceText,
  unlessRefused,
} from './fileSystem.js';
import { OWN_FOLDER, type Profile } from './names.js';
import type { BaseFile, Content } from './plan.js';

/** The stat of a file when its content was known: as long as it is the same, the content need not be read. */
export interface Stamp {
  readonly size: number;
  readonly mtimeMs: number;
  readonly inode: string;
  /** Missing in a base written by an earlier version: the file is then read once. */
  readonly ctimeMs?: number | undefined;
}

/** A file of the base, and how its content was cut into blocks. */
export interface BaseEntry extends BaseFile {
  readonly blockSize: number;
  /** Undefined when the file could have changed since without a change of its stat. */
  readonly stamp: Stamp | undefined;
}

/** The new record of each path; null for a path that no longer needs one. */
export type NextRecords = readonly (readonly [path: string, next: KnownAttributes | null])[];

/** An update that may have been sent. The next sync first sends it again, with the same request id. */
interface Intent {
  readonly version: number;
  readonly content: Content | null;
  readonly blockSize: number;
  readonly request: string;
  readonly epoch: number | undefined;
  /** For an update of attributes: the records that hold once it has been applied. */
  readonly records?: NextRecords;
}

/** The record of the folder itself, besides its files. */
interface Header {
  /** The folder's own id. */
  readonly id: string;
  readonly profile: Profile;
  /** The subfolder of the store that the base describes; undefined for the whole store. */
  readonly prefix?: string | undefined;
  readonly cluster: string | undefined;
  /** Addresses of all servers, so that any one of them is enough next time. */
  readonly servers: readonly string[];
  /** Missing in a base written by an earlier version. */
  readonly origin?: Origin | undefined;
  /** Subfolders that are mount points. */
  readonly mounts?: readonly string[] | undefined;
  /** The cluster's id and its tombstone purge counter when the base was last compared with the store. */
  readonly forgotten?: { readonly names: number; readonly cluster: string } | undefined;
}

/** The facts about `.surfstore/id` that a copy of the folder does not preserve. */
interface Origin {
  readonly inode: string;
  readonly ctimeMs: number | undefined;
  readonly birthtimeMs: number | undefined;
}

const BASE_FILE = `${OWN_FOLDER}/base`;
const MARKER_FILE = `${OWN_FOLDER}/id`;
const GIT_IGNORE_FILE = `${OWN_FOLDER}/.gitignore`;

/** Releases without `--prefix` refuse format 2. They would compare such a base with the wrong files. */
function formatOf({ prefix }: Header): number {
  return prefix === undefined ? 1 : 2;
}

interface Line {
  readonly format?: number;
  readonly header?: Header;
  readonly name?: string;
  readonly entry?: BaseEntry;
  /** A pending update. Null means that it was abandoned, and `told` that an update of attributes was applied. */
  readonly intent?: Intent | null | 'told';
  /** The file's next entry, valid once the download is in place; null for a folder. */
  readonly placing?: BaseEntry | null;
  /** Accompanies `entry` or `placing` for a file, and stands alone for a folder. */
  readonly attributes?: KnownAttributes;
  /** Written on a line of its own, which earlier releases skip. */
  readonly ignored?: true;
}

/** The next state of a file or folder that is about to be changed here. */
interface PendingChange {
  readonly entry: BaseEntry | null;
  readonly attributes: KnownAttributes | undefined;
}

/** The state found in a folder. */
interface LoadedState {
  readonly state: SyncState;
  /** The id that the marker has, undefined without one. */
  readonly marker: string | undefined;
  /** Why there is no base although the folder was synced before. */
  readonly problem: string | undefined;
}

/**
 * The base and all other state that must outlive the client, in `.surfstore/base`: JSON lines, where the last line for
 * a file wins. Lines are appended while the client works, and the file is rewritten at the end. A torn last line comes
 * from a killed client and is ignored.
 */
export class SyncState {
  readonly base = new Map<string, BaseEntry>();
  readonly intents = new Map<string, Intent>();
  /** By path; a folder's path ends with a slash. */
  readonly attributes = new Map<string, KnownAttributes>();
  /** The paths of the store that an ignore rule covered at the last sync. */
  readonly ignored = new Set<string>();
  /** Downloads that are about to be moved into place, or were when the last client ended. */
  private readonly placings = new Map<string, PendingChange>();
  private journal: Promise<Journal> | undefined;
  private usual: Promise<number> | undefined;
  private isChanged = false;
  private readonly isTree: boolean;

  private constructor(
    private readonly files: FileSystem,
    private current: Header,
  ) {
    this.isTree = current.profile === 'tree';
  }

  /** @param fresh the header of a folder that was never synced */
  static async load(files: FileSystem, fresh: Header): Promise<LoadedState> {
    const marker = (await readText(files, MARKER_FILE))?.trim().match(/.+/)?.[0];
    const text = await readText(files, BASE_FILE);
    const state = new SyncState(files, marker === undefined ? fresh : { ...fresh, id: marker });
    if (text === undefined) {
      state.isChanged = true;
      return { state, marker, problem: marker === undefined ? undefined : 'it is missing' };
    }
    const problem = state.read(text);
    if (problem === undefined) await state.settlePlacings();
    else {
      state.base.clear();
      state.intents.clear();
      state.attributes.clear();
      state.isChanged = true;
    }
    return { state, marker: marker ?? (problem === undefined ? state.header.id : undefined), problem };
  }

  get header(): Header {
    return this.current;
  }

  /** The origin that the folder has now; undefined before its first sync. */
  async origin(): Promise<Origin | undefined> {
    const stat = await this.files.stat(MARKER_FILE);
    // Every release records whole milliseconds here.
    return (
      stat && {
        inode: stat.inode,
        ctimeMs: stat.ctimeMs && Math.floor(stat.ctimeMs),
        birthtimeMs: stat.birthtimeMs,
      }
    );
  }

  /** The stat of the base's own file. */
  stat(): Promise<FileStat | undefined> {
    return this.files.stat(BASE_FILE);
  }

  /** Saves the base as belonging to this particular folder, and hides it from git. */
  async settleIn(): Promise<void> {
    await this.save();
    this.setHeader({ origin: await this.origin() });
    await this.save();
    if ((await this.files.stat(GIT_IGNORE_FILE)) === undefined)
      await unlessRefused(replaceText(this.files, GIT_IGNORE_FILE, '*\n'));
  }

  setHeader(changes: Partial<Header>): void {
    const header = { ...this.current, ...changes };
    if (JSON.stringify(header) === JSON.stringify(this.current)) return;
    this.current = header;
    this.isChanged = true;
  }

  /**
   * The file is the same on both sides from now on.
   *
   * @param attributes of a download
   */
  async record(name: string, entry: BaseEntry, attributes?: KnownAttributes): Promise<void> {
    const line = { name, entry, ...(attributes === undefined ? {} : { attributes }) };
    this.take(line);
    await this.append(line);
  }

  /**
   * Must be called before a downloaded file is moved into place. Otherwise a client that is killed between the move and
   * the record would later mistake the file for the user's, and upload it again if the store has deleted it since.
   *
   * @param entry its stamp identifies the file; null for a folder
   */
  async beginPlacing(name: string, entry: BaseEntry | null, attributes?: KnownAttributes): Promise<void> {
    this.placings.set(name, { entry, attributes });
    await this.append(placingLine(name, entry, attributes));
  }

  /** The default permissions of a new file in this folder, taken from the client's own file. */
  usualMode(): Promise<number> {
    this.usual ??= this.stat().then((stat) => stat?.mode ?? 0o644);
    return this.usual;
  }

  /** The client has made a folder. */
  async recordFolder(name: string, attributes: KnownAttributes): Promise<void> {
    this.placings.delete(name);
    this.attributes.set(name, attributes);
    await this.append({ name, attributes });
  }

  /** Undefined: the file or folder no longer exists. The change is durable only after the next rewrite. */
  setAttributes(name: string, attributes: KnownAttributes | undefined): void {
    this.placings.delete(name);
    if (JSON.stringify(attributes) === JSON.stringify(this.attributes.get(name))) return;
    if (attributes === undefined) this.attributes.delete(name);
    else this.attributes.set(name, attributes);
    this.isChanged = true;
  }

  /** Sets the new records of these paths; they are durable once the state has been written again. */
  takeRecords(records: NextRecords): void {
    for (const [path, next] of records) this.setAttributes(path, next ?? undefined);
  }

  /** Must be called before the update is sent. */
  async begin(name: string, intent: Intent): Promise<void> {
    this.intents.set(name, intent);
    await this.append({ name, intent });
  }

  /** The update of attributes was applied. */
  async attributesApplied(name: string): Promise<void> {
    this.take({ name, intent: 'told' });
    await this.append({ name, intent: 'told' });
  }

  /** The update was definitely not applied, and will not be. */
  async abandon(name: string): Promise<void> {
    this.intents.delete(name);
    await this.append({ name, intent: null });
  }

  /** Renews the stamp of a file; it is durable only after the next rewrite. */
  restamp(name: string, entry: BaseEntry): void {
    this.base.set(name, entry);
    this.isChanged = true;
  }

  /** The change is durable only after the next rewrite. */
  setIgnored(path: string, isIgnored: boolean): void {
    if (isIgnored === this.ignored.has(path)) return;
    if (isIgnored) this.ignored.add(path);
    else this.ignored.delete(path);
    this.isChanged = true;
  }

  /**
   * Replaces or removes the entry of a name, for example after the store has purged its tombstone. A pending update of
   * that name is dropped, because its version may belong to another file by now. The change is durable only after the
   * next rewrite.
   */
  rebase(name: string, entry: BaseEntry | undefined): void {
    if (entry === undefined) this.base.delete(name);
    else this.base.set(name, entry);
    this.intents.delete(name);
    this.isChanged = true;
  }

  /**
   * Keeps these files only; an update that was meant for another store is not sent again. Attributes are merged without
   * a base, so that no folder is removed.
   */
  forgetBase(kept: ReadonlyMap<string, BaseFile>): void {
    this.attributes.clear();
    for (const name of [...this.base.keys()]) if (!kept.has(name)) this.base.delete(name);
    for (const name of [...this.intents.keys()]) if (!kept.has(name)) this.intents.delete(name);
    this.isChanged = true;
  }

  /** Rewrites the file if anything has changed, durably and atomically. */
  async save(): Promise<void> {
    const { journal } = this;
    this.journal = undefined;
    await closeJournal(journal);
    if (this.isChanged) await this.rewrite();
  }

  private async rewrite(): Promise<void> {
    const lines: Line[] = [{ format: formatOf(this.current), header: this.current }];
    for (const [name, entry] of this.base) lines.push({ name, entry });
    for (const [name, attributes] of this.attributes) lines.push({ name, attributes });
    for (const [name, intent] of this.intents) lines.push({ name, intent });
    for (const name of this.ignored) lines.push({ name, ignored: true });
    // An error may have occurred after the file was moved into place.
    for (const [name, { entry, attributes }] of this.placings)
      lines.push(placingLine(name, entry, attributes));
    await this.files.makeDirectory(OWN_FOLDER);
    await replaceText(this.files, BASE_FILE, lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
    if ((await readText(this.files, MARKER_FILE))?.trim() !== this.current.id)
      await replaceText(this.files, MARKER_FILE, `${this.current.id}\n`);
    this.isChanged = false;
  }

  private async append(line: Line): Promise<void> {
    const opening = (this.journal ??= this.openJournal());
    try {
      const journal = await opening;
      this.isChanged = true;
      await journal.append(`${JSON.stringify(line)}\n`);
    } catch (error) {
      // The line may be torn, as on a full disk: rewrite the file before the next append.
      this.isChanged = true;
      if (this.journal === opening) {
        this.journal = undefined;
        await closeJournal(opening);
      }
      throw error;
    }
  }

  /** Lines are appended only to an intact file with a header. */
  private async openJournal(): Promise<Journal> {
    if (this.isChanged) await this.rewrite();
    return this.files.journal(BASE_FILE);
  }

  /** @returns why the text is not a valid base; undefined when it is */
  private read(text: string): string | undefined {
    const lines = text.split('\n');
    const torn = lines.pop();
    if (torn !== '') this.isChanged = true;
    for (const [index, line] of lines.entries()) {
      if (index > 0 && line.trim() === '') continue;
      const parsed = parsedLine(line);
      if (parsed === undefined) return `line ${index + 1} of ${BASE_FILE} is damaged`;
      if (index === 0) {
        if (parsed.header === undefined || parsed.format !== formatOf(parsed.header))
          return `${BASE_FILE} has no header of this version of the client`;
        this.current = parsed.header;
      } else this.take(parsed);
    }
    return lines.length === 0 ? `${BASE_FILE} is empty` : undefined;
  }

  /** Downloads that were moved into place join the base; the others change nothing. */
  private async settlePlacings(): Promise<void> {
    for (const [name, { entry, attributes }] of this.placings) {
      const stat = await unlessRefused(this.files.stat(name.replace(/\/$/, '')));
      this.isChanged = true;
      if (stat === undefined) continue;
      if (entry !== null) {
        if (entry.stamp === undefined) continue;
        if (!isSameStat(stat, { ...stat, kind: 'file', ...entry.stamp })) continue;
        // The file's time may be too recent to reveal a later edit, so the file is read again.
        this.base.set(name, { ...entry, stamp: undefined });
      }
      if (attributes?.seen.mode === stat.mode) this.attributes.set(name, attributes);
      else if (entry !== null && attributes !== undefined) this.takeTime(name, attributes);
    }
    this.placings.clear();
  }

  /** The permissions were chosen by the user, or were about to be changed: their record stays as it is. */
  private takeTime(name: string, { stored: { time }, seen: { ms } }: KnownAttributes): void {
    const known = this.attributes.get(name);
    this.attributes.set(name, {
      stored: { mode: known?.stored.mode, time },
      seen: { mode: known?.seen.mode, ms },
    });
  }

  private take({ name, entry, intent, placing, attributes, ignored }: Line): void {
    if (name === undefined) return;
    if (ignored === true) this.ignored.add(name);
    if (placing !== undefined) {
      this.placings.set(name, { entry: placing, attributes });
      return;
    }
    if (entry !== undefined) {
      // An uploaded file keeps its local modification time, whatever the store has for its old content.
      const known = this.attributes.get(name);
      if (this.isTree && this.intents.has(name))
        this.attributes.set(name, { stored: known?.stored ?? {}, seen: { mode: known?.seen.mode } });
      this.base.set(name, entry);
      this.intents.delete(name);
      this.placings.delete(name);
    } else if (intent === 'told') {
      this.takeRecords(this.intents.get(name)?.records ?? []);
      this.intents.delete(name);
    } else if (intent === null) this.intents.delete(name);
    else if (intent !== undefined) this.intents.set(name, intent);
    if (attributes === undefined) return;
    this.attributes.set(name, attributes);
    this.placings.delete(name);
  }
}

/** A failure of the journal loses nothing: the file is rewritten next. */
async function closeJournal(opening: Promise<Journal> | undefined): Promise<void> {
  if (opening !== undefined) await unlessRefused(opening.then((journal) => journal.close()));
}

function placingLine(name: string, placing: BaseEntry | null, attributes?: KnownAttributes): Line {
  return { name, placing, ...(attributes === undefined ? {} : { attributes }) };
}

function parsedLine(text: string): Line | undefined {
  try {
    const line: unknown = JSON.parse(text);
    return typeof line === 'object' && line !== null && isSound(line) ? line : undefined;
  } catch {
    return undefined;
  }
}

/** Whether a line, which may have been edited by hand, has the fields that every reader relies on. */
function isSound({ header, entry, placing, intent, attributes }: Line): boolean {
  const isFile = (file: Partial<BaseEntry> | null): boolean =>
    Number.isInteger(file?.version) &&
    Number(file?.blockSize) >= 1 &&
    (file?.content === null || Array.isArray(file?.content));
  const has = (value: unknown, member: string): boolean =>
    value === undefined || (typeof value === 'object' && value !== null && member in value);
  const files = [entry, placing ?? undefined, intent === 'told' ? undefined : (intent ?? undefined)];
  return (
    files.every((file) => file === undefined || isFile(file)) &&
    has(header, 'id') &&
    has(header, 'servers') &&
    has(attributes, 'stored') &&
    has(attributes, 'seen')
  );
}
