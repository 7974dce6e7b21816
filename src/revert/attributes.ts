// Reverts the permissions, times and empty folders that `sync --tree` records in one entry per folder.
import {
  type AttributeLines,
  type Attributes,
  encodeEntry,
  formatLines,
  isEqual,
  isPrivate,
  noAttributes,
  type ParsedLines,
  parseLines,
  TEXT_BYTES_MAX,
} from '../protocol/attributeLines.js';
import { versionsOf, type Version } from '../protocol/pagedReads.js';
import { liveRecord, type NamedRecord, versionOf } from '../protocol/records.js';
import { attributesEntryOf, directoryOf, isAttributesEntry } from '../protocol/treeNames.js';
import { forEachOf } from '../util/concurrency.js';
import { messageOf } from '../util/errors.js';
import { AuthorLines } from './authorLines.js';
import { type Comparison, covers, namesIn, type Plan } from './plan.js';
import { CONCURRENT_WRITE, type Report } from './report.js';
import { bytesOf, type Past, RevertError, type RevertStore } from './store.js';
import { selectorOf } from './selection.js';

const FOLDERS_AT_ONCE = 16;
/** How often an entry is written again because a sync client has replaced it. */
const ATTEMPTS_MAX = 10;
/** Sync writes the attributes of a file after its content. They are looked for in this many later versions of the entry. */
const LATER_VERSIONS_MAX = 20;

/** The change of one line. */
interface Edit {
  readonly path: string;
  readonly from: Attributes;
  readonly to: Attributes;
  readonly isEarly?: true;
}

/**
 * All of the past is read before the first write. The hold does not account for the entries, so they are written after
 * the files where possible, when they cannot evict anything that the revert still needs.
 */
export class AttributeRevert {
  /** Whether `sync --tree` has recorded any of the folders. */
  isSynced = false;
  /** The subfolders that the examined entries list after the revert. */
  readonly folders = new Set<string>();
  private readonly edits = new Map<string, readonly Edit[]>();
  /** For each folder, the files of the scope that it had at the target revision, and the subfolders that lead to such files. */
  private readonly pastPaths = new Map<string, Set<string>>();
  /** For the revert of one author: the folders in which that author has changed a file. */
  private readonly authoredFolders: ReadonlySet<string>;

  constructor(
    private readonly store: RevertStore,
    private readonly comparison: Comparison,
    private readonly files: Plan,
    private readonly report: Report,
  ) {
    this.authoredFolders = new Set([...(comparison.past.authored?.keys() ?? [])].map(directoryOf));
  }

  get hasEdits(): boolean {
    return this.edits.size > 0;
  }

  async plan(): Promise<void> {
    const { comparison, pastPaths } = this;
    const { authored } = comparison.past;
    for (const name of [comparison.name, ...namesIn(comparison)]) {
      // An entry that one author has written last does not show that its folder would exist without that author.
      const isAuthors =
        isAttributesEntry(name) && authored?.has(name) === true && authored.get(name) === undefined;
      const existed = !isAuthors && liveRecord(comparison.past.records.get(name)) !== undefined;
      for (let path = name; path !== '/'; path = `${directoryOf(path)}/`) {
        const paths = pastPaths.get(directoryOf(path)) ?? new Set();
        pastPaths.set(directoryOf(path), existed && !isAttributesEntry(path) ? paths.add(path) : paths);
      }
    }
    await this.forEachFolder(pastPaths, async (directory, paths) => {
      const edits = await this.editsIn(directory, [...paths]);
      if (edits.length > 0) this.edits.set(directory, edits);
    });
  }

  /** Reports the edits, except for those that belong to the step of a file. */
  reportEdits(edits = [...this.edits.values()].flat()): void {
    for (const { path } of edits) if (!this.files.steps.has(path)) this.report.add('attributes', path);
  }

  /** Before the files, only the permissions of private paths that return are written, so that no download is readable. */
  async write(when: 'before' | 'after'): Promise<void> {
    await this.forEachFolder(this.edits, async (directory, all) => {
      const edits = when === 'after' ? all : all.flatMap((edit) => this.earlyEdit(edit));
      for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts += 1)
        if (edits.length === 0 || (await this.tryWrite(attributesEntryOf(directory), edits))) return;
      throw new RevertError(CONCURRENT_WRITE);
    });
  }

  /** After the first write: whether the file would be readable, because its permissions or a folder's were not stored. */
  wouldExpose(name: string): boolean {
    for (let path = name; path !== '/'; path = `${directoryOf(path)}/`) {
      const directory = directoryOf(path);
      if (!this.report.hasFailed(attributesEntryOf(directory))) continue;
      const edit = this.edits.get(directory)?.find((each) => each.path === path);
      if (edit !== undefined && this.earlyEdit(edit).length > 0) return true;
    }
    return false;
  }

  private earlyEdit({ path, from, to: { mode } }: Edit): Edit[] {
    const isLive = liveRecord(this.comparison.present.records.get(path)) !== undefined;
    const returns = path.endsWith('/') ? from.mode === undefined : this.files.steps.has(path) && !isLive;
    return returns && isPrivate(path, mode) ? [{ path, from, to: { mode }, isEarly: true }] : [];
  }

  private async editsIn(directory: string, paths: readonly string[]): Promise<Edit[]> {
    const { comparison } = this;
    const { past, present } = comparison;
    const name = attributesEntryOf(directory);
    const isListed = covers(comparison, name);
    const current = isListed ? present.records.get(name) : await this.currentEntry(name);
    const isNewer = (record: NamedRecord | undefined): boolean => (record?.revision ?? 0) > past.revision;
    const old = isListed ? past.records.get(name) : await past.file(name);
    if (versionOf(current) + versionOf(old) === 0) return [];
    this.isSynced = true;
    const hasChanged = isNewer(current) || paths.some((path) => isNewer(present.records.get(path)));
    if (!hasChanged && !comparison.deletesNewer && past.backup === undefined) return [];
    const now = (await this.read(current)).lines;
    const then =
      past.authored === undefined
        ? await this.pastLines(name, old, paths)
        : await this.linesWithoutAuthor(directory, current);
    if (then === undefined) {
      for (const path of now.keys()) if (path.endsWith('/')) this.folders.add(path);
      return [];
    }
    return [...new Set([...then.keys(), ...now.keys()])].flatMap((path) => {
      const from = now.get(path) ?? noAttributes;
      const to = this.lineFor(path, then, from);
      if (path.endsWith('/') && to.mode !== undefined) this.folders.add(path);
      return from.mode === to.mode && isEqual(from.time, to.time) ? [] : [{ path, from, to }];
    });
  }

  private async pastLines(
    name: string,
    old: NamedRecord | undefined,
    paths: readonly string[],
  ): Promise<AttributeLines> {
    const { past } = this.comparison;
    const lines = new Map((await this.read(old, past)).lines);
    if (past.backup === undefined) await this.addLateLines(name, paths, lines);
    return lines;
  }

  /** Undefined if the author has changed neither the entry nor a file of its folder. */
  private async linesWithoutAuthor(
    directory: string,
    current: NamedRecord | undefined,
  ): Promise<AttributeLines | undefined> {
    const { past } = this.comparison;
    const matches = selectorOf(this.comparison);
    const isByAuthor = (version: Version): boolean => version.revision > past.revision && matches(version);
    const versions: Version[] = [];
    const name = attributesEntryOf(directory);
    const newest = current?.revision ?? 0;
    const recorded = past.backup?.later?.versionsOfEntry(name);
    if (current !== undefined && newest > (recorded?.[0]?.revision ?? Infinity)) recorded?.unshift(current);
    for await (const version of recorded ?? versionsOf(this.store.client, 'files', name)) {
      if (version.revision <= newest) versions.push(version);
      if (version.revision <= past.revision) break;
    }
    if (!this.authoredFolders.has(directory) && !versions.some(isByAuthor)) return undefined;
    const merged = new AuthorLines((path) => versionOf(past.records.get(path)));
    for (const version of versions.reverse())
      merged.add((await this.read(version, past)).lines, isByAuthor(version));
    return merged.lines;
  }

  /** Adds the lines that describe the past content of these paths, but were written after the target revision. */
  private async addLateLines(
    name: string,
    paths: readonly string[],
    lines: Map<string, Attributes>,
  ): Promise<void> {
    const missing = new Set(paths.filter((path) => !this.describesPast(path, lines.get(path))));
    if (missing.size === 0) return;
    const later: NamedRecord[] = [];
    for await (const version of versionsOf(this.store.client, 'files', name)) {
      if (version.revision <= this.comparison.past.revision) break;
      if (later.unshift(version) > LATER_VERSIONS_MAX) later.pop();
    }
    for (const version of later) {
      for (const [path, line] of (await this.read(version)).lines)
        if (this.describesPast(path, line) && missing.delete(path)) lines.set(path, line);
      if (missing.size === 0) return;
    }
  }

  private describesPast(path: string, line: Attributes | undefined): boolean {
    if (line?.mode === undefined) return false;
    return path.endsWith('/') || line.time?.version === versionOf(this.comparison.past.records.get(path));
  }

  /** The line of a file or folder after the revert. */
  private lineFor(path: string, pastLines: AttributeLines, now: Attributes): Attributes {
    const { comparison } = this;
    const then = pastLines.get(path);
    const existed = this.pastPaths.get(directoryOf(path))?.has(path) === true;
    // Outside the scope, only a deleted parent folder gets its line back.
    if (!covers(comparison, path)) return existed && now.mode === undefined ? (then ?? now) : now;
    if (path.endsWith('/') && then !== undefined) return then;
    if (this.files.skipped.has(path) || this.files.refused.has(path)) return now;
    if (!existed) {
      const { unknown, authored } = comparison.past;
      const isKnown =
        this.files.steps.has(path) ||
        (unknown === undefined && (authored === undefined || path.endsWith('/')));
      return comparison.deletesNewer && isKnown ? noAttributes : now;
    }
    const pastVersion = versionOf(comparison.past.records.get(path));
    const version = this.versionAfter(path);
    const mode = then?.mode ?? now.mode;
    if (then?.time?.version === pastVersion) return { mode, time: { ms: then.time.ms, version } };
    // The past line is of an earlier content.
    return version === pastVersion ? now : { mode, time: now.time };
  }

  private versionAfter(path: string): number {
    return versionOf(this.comparison.present.records.get(path)) + (this.files.steps.has(path) ? 1 : 0);
  }

  /** False if another client has replaced the entry in the meantime. */
  private async tryWrite(name: string, edits: readonly Edit[]): Promise<boolean> {
    const { report } = this;
    const record = await this.currentEntry(name);
    const { lines, ignored } = await this.read(record);
    for (const edit of edits)
      if (!report.hasFailed(edit.path) && this.conflicts(edit, lines.get(edit.path)))
        report.fail(edit.path, CONCURRENT_WRITE);
    const applicable = edits.filter(({ path }) => !report.hasFailed(path));
    const next = new Map([...lines, ...applicable.map(({ path, to }) => [path, to] as const)]);
    const isWritten =
      formatLines(next) === formatLines(lines) ||
      (await this.store.writeVersion(name, versionOf(record) + 1, encodeEntry({ lines: next, ignored })));
    if (isWritten) this.reportEdits(applicable.filter(({ isEarly }) => isEarly !== true));
    return isWritten;
  }

  /** A sync client that downloads a restored file publishes a time, and a mode if there was none. Neither is a conflict. */
  private conflicts({ path, from, to }: Edit, { mode, time } = noAttributes): boolean {
    if (!isEqual(time, from.time) && (time?.version ?? 0) > this.versionAfter(path)) return true;
    return from.mode !== undefined && mode !== from.mode && mode !== to.mode;
  }

  private async currentEntry(name: string): Promise<NamedRecord | undefined> {
    return (await this.store.client.getRecords({ files: [name] })).files[0];
  }

  private async read(
    record: NamedRecord | undefined,
    source: Pick<Past, 'read'> = this.store,
  ): Promise<ParsedLines> {
    const file = liveRecord(record);
    if (file === undefined || !('hashlist' in file)) return { lines: new Map(), ignored: [] };
    return parseLines(
      new TextDecoder().decode(await bytesOf(source.read(file), TEXT_BYTES_MAX)),
      directoryOf(file.name),
    );
  }

  /** An entry that is unreadable, or outside the prefix of the token, does not stop the revert of the others. */
  private forEachFolder<T>(
    folders: ReadonlyMap<string, T>,
    action: (directory: string, item: T) => Promise<void>,
  ): Promise<void> {
    return forEachOf(folders, FOLDERS_AT_ONCE, ([directory, item]) =>
      action(directory, item).catch((error: unknown) => {
        const name = attributesEntryOf(directory);
        const kind = this.store.kindOf(error);
        if (error instanceof RevertError || kind === 'ofFile') this.report.fail(name, messageOf(error));
        else if (kind !== 'denied' || covers(this.comparison, name)) throw error;
        else if ([...(this.pastPaths.get(directory) ?? [])].some((path) => this.files.steps.has(path)))
          this.report.listener.warning(
            `the token does not cover ${JSON.stringify(name)}, so permissions and times in that folder are not reverted`,
          );
      }),
    );
  }
}
