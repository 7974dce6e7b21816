// Reverts the permissions, times and empty folders that `sync --tree` records in one entry per folder.
import { ClientError, type MetadataClient, type NamedRecord } from '../../client/index.js';
import {
  type Attributes,
  isEqual,
  noAttributes,
  type AttributeLines,
  blocksOfEntry,
  formatLines,
  type ParsedLines,
  parseLines,
  TEXT_BYTES_MAX,
} from '../../protocol/attributeLines.js';
import { liveRecord } from '../../protocol/records.js';
import { attributesEntryOf, isAttributesEntry, directoryOf } from '../../protocol/treeNames.js';
import { forEachOf } from '../../util/concurrency.js';
import { CommandError, EXIT, warn } from '../command.js';
import type { FileContents } from '../fileContents.js';
import { versionsOf } from '../records.js';
import { type Comparison, covers, namesIn, type Plan } from './plan.js';
import { CONCURRENT_WRITE, type Report } from './report.js';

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
}

/**
 * All of the past is read before the first write, and the entries are written after the files. These writes therefore
 * cannot evict anything that the revert still needs, although the hold does not account for them.
 */
export class AttributeRevert {
  private readonly edits = new Map<string, readonly Edit[]>();
  /** For each folder, the files of the scope that it had at the target revision, and the subfolders that lead to such files. */
  private readonly pastPaths = new Map<string, Set<string>>();

  constructor(
    private readonly client: MetadataClient,
    private readonly contents: FileContents,
    private readonly comparison: Comparison,
    private readonly steps: Plan['steps'],
    private readonly report: Report,
  ) {}

  get hasEdits(): boolean {
    return this.edits.size > 0;
  }

  async plan(): Promise<void> {
    const { comparison, pastPaths } = this;
    for (const name of [comparison.name, ...namesIn(comparison)]) {
      const existed = liveRecord(comparison.past.records.get(name)) !== undefined;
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
    for (const { path } of edits) if (!this.steps.has(path)) this.report.add('attributes', path);
  }

  async write(): Promise<void> {
    await this.forEachFolder(this.edits, async (directory, edits) => {
      for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts += 1)
        if (await this.tryWrite(attributesEntryOf(directory), edits)) return;
      throw new CommandError(CONCURRENT_WRITE);
    });
  }

  private async editsIn(directory: string, paths: readonly string[]): Promise<Edit[]> {
    const { comparison, client } = this;
    const { past, present } = comparison;
    const name = attributesEntryOf(directory);
    const isListed = covers(comparison, name);
    const current = isListed ? present.records.get(name) : await this.currentEntry(name);
    const isNewer = (record: NamedRecord | undefined): boolean => (record?.revision ?? 0) > past.revision;
    const changed = new Set(paths.filter((path) => isNewer(present.records.get(path))));
    if (versionOf(current) === 0 || (!isNewer(current) && changed.size === 0 && !comparison.deletesNewer))
      return [];
    const [old] = isListed
      ? [past.records.get(name)]
      : (await client.getVersions({ of: 'files', name, before: past.revision + 1, limit: 1 })).versions;
    const now = (await this.read(current)).lines;
    const then = new Map((await this.read(old)).lines);
    const needed = paths.filter((path) => (path.endsWith('/') ? !now.has(path) : changed.has(path)));
    await this.addLateLines(name, needed, then);
    return [...new Set([...then.keys(), ...now.keys()])].flatMap((path) => {
      const from = now.get(path) ?? noAttributes;
      const to = this.lineFor(path, then, from);
      return from.mode === to.mode && isEqual(from.time, to.time) ? [] : [{ path, from, to }];
    });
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
    for await (const version of versionsOf(this.client, 'files', name)) {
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
    if (!existed) return comparison.deletesNewer ? noAttributes : now;
    const [pastVersion, version] = [versionOf(comparison.past.records.get(path)), this.versionAfter(path)];
    const mode = then?.mode ?? now.mode;
    if (then?.time?.version === pastVersion) return { mode, time: { ms: then.time.ms, version } };
    // The past line is of an earlier content.
    return version === pastVersion ? now : { mode, time: now.time };
  }

  private versionAfter(path: string): number {
    return versionOf(this.comparison.present.records.get(path)) + (this.steps.has(path) ? 1 : 0);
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
    const text = formatLines(new Map([...lines, ...applicable.map(({ path, to }) => [path, to] as const)]));
    const blocks = blocksOfEntry(Buffer.from(text + ignored.map((line) => `${line}\n`).join('')));
    const isWritten =
      text === formatLines(lines) || (await this.contents.writeVersion(name, versionOf(record) + 1, blocks));
    if (isWritten) this.reportEdits(applicable);
    return isWritten;
  }

  /** A sync client that downloads a restored file publishes a time, and a mode if there was none. Neither is a conflict. */
  private conflicts({ path, from, to }: Edit, { mode, time } = noAttributes): boolean {
    if (!isEqual(time, from.time) && (time?.version ?? 0) > this.versionAfter(path)) return true;
    return from.mode !== undefined && mode !== from.mode && mode !== to.mode;
  }

  private async currentEntry(name: string): Promise<NamedRecord | undefined> {
    return (await this.client.getRecords({ files: [name] })).files[0];
  }

  private async read(record: NamedRecord | undefined): Promise<ParsedLines> {
    if (record === undefined || !('hashlist' in record)) return { lines: new Map(), ignored: [] };
    const blocks: Uint8Array[] = [];
    let bytes = 0;
    for await (const block of this.contents.readList(record.name, record.hashlist) ?? []) {
      if ((bytes += block.length) > TEXT_BYTES_MAX)
        throw new CommandError('it is too large for the attributes of a folder');
      blocks.push(block);
    }
    return parseLines(Buffer.concat(blocks).toString(), directoryOf(record.name));
  }

  /** An entry that is unreadable, or outside the prefix of the token, does not stop the revert of the others. */
  private forEachFolder<T>(
    folders: ReadonlyMap<string, T>,
    action: (directory: string, item: T) => Promise<void>,
  ): Promise<void> {
    return forEachOf(folders, FOLDERS_AT_ONCE, ([directory, item]) =>
      action(directory, item).catch((error: unknown) => {
        const name = attributesEntryOf(directory);
        if (error instanceof CommandError && error.exitCode === EXIT.failure)
          this.report.fail(name, error.message);
        else if (!(error instanceof ClientError) || error.code !== 'denied' || covers(this.comparison, name))
          throw error;
        else if ([...(this.pastPaths.get(directory) ?? [])].some((path) => this.steps.has(path)))
          warn(
            `the token does not cover ${JSON.stringify(name)}, so permissions and times in that folder are not reverted`,
          );
      }),
    );
  }
}

/** 0 for a file that was never written. */
function versionOf(record: NamedRecord | undefined): number {
  return record !== undefined && 'hashlist' in record ? record.version : 0;
}
