import { OWN_FOLDER } from '../../protocol/treeNames.js';
import { EncodingError, utf8Text } from '../../util/utf8.js';
import type { KnownAttributes } from '../attributes/attributeMerge.js';
import {
  formatOf,
  parsedLine,
  placingLine,
  type BaseEntry,
  type Header,
  type Intent,
  type Line,
  type NextRecords,
  type Origin,
} from './baseFormat.js';
import {
  type FileStat,
  type FileSystem,
  type Journal,
  isSameStat,
  isSameStatAndCtime,
  readBytes,
  readText,
  replaceText,
  unlessRefused,
} from './fileSystem.js';
import type { BaseFile } from '../plan/plan.js';
import { PathMap } from '../plan/scope.js';
import { UncoveredPaths } from './uncoveredPaths.js';

const BASE_FILE = `${OWN_FOLDER}/base`;
const MARKER_FILE = `${OWN_FOLDER}/id`;
const GIT_IGNORE_FILE = `${OWN_FOLDER}/.gitignore`;

const HEADER_BYTES_MAX = 1024 * 1024;
const LINE_FEED = 0x0a;

/** No line removes the attributes of a file, but a reader drops this empty record once it finds that the file is gone. */
const NO_ATTRIBUTES: KnownAttributes = { stored: {}, seen: {} };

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
 * a file wins. Lines are appended while the client works, and the file is compacted at the end. A torn last line comes
 * from a killed client and is ignored.
 */
export class SyncState {
  readonly base = new PathMap<BaseEntry>();
  readonly intents = new Map<string, Intent>();
  /** By path; a folder's path ends with a slash. */
  readonly attributes = new PathMap<KnownAttributes>();
  /** The paths of the store that an ignore rule covered at the last sync. */
  readonly ignored = new Set<string>();
  readonly uncovered: UncoveredPaths;
  /** The downloads and deletions that are about to change the folder, or were when the last client ended. */
  private readonly placings = new Map<string, PendingChange>();
  private journal: Promise<Journal> | undefined;
  private usual: Promise<number> | undefined;
  /** Whether the file must be rewritten, because it is torn or no line can express a change. */
  private isChanged = false;
  /** The paths whose changes have not been appended yet. */
  private readonly unsaved = { entries: new Set<string>(), attributes: new Set<string>() };
  /** The length of the file when it was last compact, and of the lines since. */
  private bytes = { compact: 0, appended: 0 };
  /** The stats of the file and of the marker when the state was last saved. */
  private savedStats: readonly (FileStat | undefined)[] | undefined;
  private readonly isTree: boolean;

  private constructor(
    private readonly files: FileSystem,
    private current: Header,
  ) {
    this.uncovered = new UncoveredPaths(files);
    this.isTree = current.profile === 'tree';
  }

  /**
   * @param fresh the header of a folder that was never synced
   * @param known the state of an earlier sync, which is used if it is still current
   */
  static async load(files: FileSystem, fresh: Header, known?: SyncState): Promise<LoadedState> {
    if (known !== undefined && (await known.isCurrent()))
      return { state: known, marker: known.header.id, problem: undefined };
    const marker = (await readText(files, MARKER_FILE))?.trim().match(/.+/)?.[0];
    const bytes = await readBytes(files, BASE_FILE);
    const state = new SyncState(files, marker === undefined ? fresh : { ...fresh, id: marker });
    await state.uncovered.load();
    if (bytes === undefined) {
      state.isChanged = true;
      return { state, marker, problem: marker === undefined ? undefined : 'it is missing' };
    }
    const problem = state.read(bytes);
    if (problem === undefined) await state.settlePlacings();
    else {
      state.base.clear();
      state.intents.clear();
      state.attributes.clear();
      state.isChanged = true;
    }
    return { state, marker: marker ?? (problem === undefined ? state.header.id : undefined), problem };
  }

  /** What the last sync has recorded about the folder; undefined if that cannot be read. */
  static async headerIn(files: FileSystem): Promise<Header | undefined> {
    const bytes = await readBytes(files, BASE_FILE, HEADER_BYTES_MAX);
    const lines = bytes && completeLines(bytes);
    return Array.isArray(lines) ? parsedLine(lines[0] ?? '')?.header : undefined;
  }

  /** Whether loading the state again would change nothing. */
  async isCurrent(): Promise<boolean> {
    const { savedStats } = this;
    if (savedStats === undefined || this.isChanged || this.placings.size > 0) return false;
    return (await this.stats()).every(
      (stat, at) => stat !== undefined && isSameStatAndCtime(stat, savedStats[at]),
    );
  }

  get hasDoubled(): boolean {
    return this.bytes.appended > this.bytes.compact;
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
   * Must be called before a downloaded file is moved into place, or a deleted file into the trash. Otherwise a client that
   * is killed between the move and the record would later mistake the change for the user's, and repeat it in the store if
   * the store has undone it since.
   *
   * @param entry its stamp identifies a downloaded file; null for a folder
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

  /** The client has made or changed a folder. */
  async recordFolder(name: string, attributes: KnownAttributes): Promise<void> {
    this.placings.delete(name);
    this.attributes.set(name, attributes);
    await this.append({ name, attributes });
  }

  /** Undefined: the file or folder no longer exists. The change is durable only after the next save. */
  setAttributes(name: string, attributes: KnownAttributes | undefined): void {
    if (this.hasAttributes(name, attributes)) return;
    this.placings.delete(name);
    if (attributes === undefined) this.attributes.delete(name);
    else this.attributes.set(name, attributes);
    this.unsaved.attributes.add(name);
    this.isChanged ||= attributes === undefined && name.endsWith('/');
  }

  /** Sets the new records of these paths; they are durable once the state has been written again. */
  takeRecords(records: NextRecords): void {
    for (const [path, next] of records) this.setAttributes(path, next ?? undefined);
  }

  /** Must be called before the update is sent. */
  async begin(name: string, update: Intent): Promise<void> {
    const records = update.records?.filter(
      ([path, next]) => this.unsaved.attributes.has(path) || !this.hasAttributes(path, next ?? undefined),
    );
    const intent = records === undefined ? update : { ...update, records };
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

  /** Renews the stamp of a file; it is durable only after the next save. */
  restamp(name: string, entry: BaseEntry): void {
    this.base.set(name, entry);
    this.unsaved.entries.add(name);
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

  /** Makes all changes durable, by appending to the file if possible. */
  async save(): Promise<void> {
    await this.closeJournal();
    if (this.hasUnsaved && !this.isChanged) await unlessRefused(this.append());
    await this.closeJournal();
    // Another program may have replaced the file.
    const { compact, appended } = this.bytes;
    if (this.isChanged || (await this.stat())?.size !== compact + appended) await this.rewrite();
    this.savedStats ??= await this.stats();
  }

  /** Like {@link save}, but leaves no outdated lines in the file. */
  compact(): Promise<void> {
    this.isChanged ||= this.bytes.appended > 0 || this.hasUnsaved;
    return this.save();
  }

  private get hasUnsaved(): boolean {
    return this.unsaved.entries.size + this.unsaved.attributes.size > 0;
  }

  private hasAttributes(name: string, attributes: KnownAttributes | undefined): boolean {
    return (
      !this.placings.has(name) && JSON.stringify(attributes) === JSON.stringify(this.attributes.get(name))
    );
  }

  private async stats(): Promise<(FileStat | undefined)[]> {
    return [await this.stat(), await this.files.stat(MARKER_FILE)];
  }

  /** Replaces the file, durably and atomically. */
  private async rewrite(): Promise<void> {
    const lines: Line[] = [{ format: formatOf(this.current), header: this.current }];
    for (const [name, entry] of this.base) lines.push({ name, entry });
    for (const [name, attributes] of this.attributes) lines.push({ name, attributes });
    for (const [name, intent] of this.intents) lines.push({ name, intent });
    for (const name of this.ignored) lines.push({ name, ignored: true });
    // An error may have occurred after the file was moved into place.
    for (const [name, { entry, attributes }] of this.placings)
      lines.push(placingLine(name, entry, attributes));
    this.takeUnsaved();
    // Changes that are made during the write are saved next time.
    this.isChanged = false;
    this.savedStats = undefined;
    this.bytes = { compact: 0, appended: 0 };
    try {
      await this.files.makeDirectory(OWN_FOLDER);
      await replaceText(this.files, BASE_FILE, this.textsOf(lines, 'compact'));
      if ((await readText(this.files, MARKER_FILE))?.trim() !== this.current.id)
        await replaceText(this.files, MARKER_FILE, `${this.current.id}\n`);
    } catch (error) {
      this.isChanged = true;
      throw error;
    }
  }

  private *textsOf(lines: readonly Line[], part: 'compact' | 'appended'): Iterable<string> {
    for (const line of lines) {
      const text = `${JSON.stringify(line)}\n`;
      this.bytes[part] += Buffer.byteLength(text);
      yield text;
    }
  }

  /** Attributes come first, because the base's entry for a folder's attributes implies that they are all recorded. */
  private takeUnsaved(): Line[] {
    const { entries, attributes } = this.unsaved;
    const lines: Line[] = [...attributes].map((name) => ({
      name,
      attributes: this.attributes.get(name) ?? NO_ATTRIBUTES,
    }));
    for (const name of entries) {
      const entry = this.base.get(name);
      if (entry !== undefined) lines.push({ name, entry });
    }
    entries.clear();
    attributes.clear();
    return lines;
  }

  private async append(...lines: Line[]): Promise<void> {
    const opening = (this.journal ??= this.openJournal());
    try {
      const journal = await opening;
      if (lines.length > 0) await journal.append([...this.textsOf(lines, 'appended')].join(''));
    } catch (error) {
      // The line may be torn, as on a full disk: rewrite the file before the next append.
      this.isChanged = true;
      if (this.journal === opening) await this.closeJournal();
      throw error;
    }
  }

  /** Lines are appended only to an intact file that has all earlier changes. */
  private async openJournal(): Promise<Journal> {
    const { entries, attributes } = this.unsaved;
    // Replaying the line of a name would cancel its pending change.
    const isPending = (name: string): boolean => this.intents.has(name) || this.placings.has(name);
    if (this.isChanged || [...entries, ...attributes].some(isPending)) await this.rewrite();
    const text = [...this.textsOf(this.takeUnsaved(), 'appended')].join('');
    this.savedStats = undefined;
    const journal = await this.files.journal(BASE_FILE);
    try {
      if (text !== '') await journal.append(text);
      return journal;
    } catch (error) {
      await unlessRefused(journal.close());
      throw error;
    }
  }

  /** A failure of the journal loses nothing: the file is rewritten next. */
  private async closeJournal(): Promise<void> {
    const closing = this.journal?.then((journal) => journal.close()).then(() => true);
    this.journal = undefined;
    if (closing !== undefined && (await unlessRefused(closing)) !== true) this.isChanged = true;
  }

  /** @returns why the bytes are not a valid base; undefined when they are */
  private read(bytes: Uint8Array): string | undefined {
    const lines = completeLines(bytes);
    if (lines instanceof EncodingError) return lines.message;
    if (bytes.at(-1) !== LINE_FEED) this.isChanged = true;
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
    this.takeUnsaved();
    const isCompact = lines.length <= 1 + this.base.size + this.attributes.size + this.ignored.size;
    this.bytes[isCompact ? 'compact' : 'appended'] = bytes.length;
    return lines.length === 0 ? `${BASE_FILE} is empty` : undefined;
  }

  /** The downloads and deletions that were carried out join the base; the others change nothing. */
  private async settlePlacings(): Promise<void> {
    for (const [name, { entry, attributes }] of this.placings) {
      const found = await unlessRefused(this.files.stat(name.replace(/\/$/, '')).then((stat) => ({ stat })));
      this.isChanged = true;
      if (found === undefined) continue;
      const { stat } = found;
      if (stat === undefined && entry?.content === null) this.base.set(name, entry);
      if (stat === undefined) continue;
      // A download has its attributes before it is placed, so other permissions are a change by the user.
      const isDownload = entry !== null && entry.version !== this.base.get(name)?.version;
      if (entry !== null) {
        if (entry.stamp === undefined) continue;
        if (!isSameStat(stat, { ...stat, kind: 'file', ...entry.stamp })) continue;
        // The file's time may be too recent to reveal a later edit, so the file is read again.
        this.base.set(name, { ...entry, stamp: undefined });
      }
      if (attributes === undefined) continue;
      if (isDownload || attributes.seen.mode === stat.mode) this.attributes.set(name, attributes);
      else if (entry !== null) this.takeTime(name, attributes);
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
        this.attributes.set(name, {
          ...known,
          stored: known?.stored ?? {},
          seen: { mode: known?.seen.mode },
        });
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

/** The lines of a base without a torn last one, which may end in the middle of a character. */
function completeLines(bytes: Uint8Array): string[] | EncodingError {
  try {
    return utf8Text(bytes.subarray(0, bytes.lastIndexOf(LINE_FEED) + 1), BASE_FILE)
      .split('\n')
      .slice(0, -1);
  } catch (error) {
    if (error instanceof EncodingError) return error;
    throw error;
  }
}
