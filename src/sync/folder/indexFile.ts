import { contentIn, hashListOf } from '../../protocol/hashLists.js';
import { INDEX_FILE } from '../../protocol/treeNames.js';
import { EncodingError } from '../../util/utf8.js';
import { readText, reasonOf, replaceText, unlessRefused, type FileSystem } from './fileSystem.js';
import type { LeftFile } from '../plan/names.js';
import type { BaseFile } from '../plan/plan.js';
import type { Temporaries } from './temporaries.js';

/** A longer text does not fit into a string. */
const INDEX_BYTES_MAX = 500_000_000;

const HASH = /^(?:[0-9a-f]{56,64}|[a-z0-9+/]{43}=)$/i;

const FOREIGN =
  'sync clients keep their list of files under this name, and this file is not such a list: it is kept and not synced; rename it';

/** One line of the index. */
interface IndexLine {
  readonly name: string;
  readonly file: BaseFile;
  /** Without a hash, the line could just as well be the user's own text: `Chapter 1`. */
  readonly hasHash: boolean;
}

/**
 * `index.txt`, the base as clients of the course keep it: a line `name version h0 h1 ...` for each file. A user may
 * have a file of this name, too, which is neither trusted nor replaced.
 */
export class IndexFile {
  /** The names that base or store have had in this sync. */
  private readonly names = new Set<string>();

  /** @param last the text that an earlier sync of the same watch has written, which need not be parsed */
  constructor(
    private readonly files: FileSystem,
    private readonly temporaries: Temporaries,
    private readonly last: { text?: string | undefined } = {},
  ) {}

  know(...lists: readonly Iterable<string>[]): void {
    for (const names of lists) for (const name of names) this.names.add(name);
  }

  /** The base that a client of the course has left; undefined when there is none. @throws EncodingError */
  async read(namesInStore: () => Promise<Iterable<string>>): Promise<Map<string, BaseFile> | undefined> {
    const text = await unlessRefused(indexText(this.files));
    const lines = text === undefined ? undefined : parseIndex(text);
    if (lines === undefined) return undefined;
    if (!this.isOfClient(lines)) this.know(await namesInStore());
    return this.isOfClient(lines) ? new Map(lines.map(({ name, file }) => [name, file])) : undefined;
  }

  /** Writes the file if `mayWrite`, unless it is up to date or is the user's. @returns the file, if it is skipped */
  async update(base: ReadonlyMap<string, BaseFile>, mayWrite: boolean): Promise<LeftFile[]> {
    const { files } = this;
    try {
      const wanted = mayWrite ? formatIndex(base) : undefined;
      if ((await files.stat(INDEX_FILE)) !== undefined) {
        const text = await indexText(files);
        if (text !== undefined && text === wanted) return [];
        if (text === undefined || !this.mayReplace(text, base))
          return [{ name: INDEX_FILE, reason: FOREIGN }];
      }
      if (wanted !== undefined)
        await replaceText(files, INDEX_FILE, wanted, await this.temporaries.pathFor(INDEX_FILE));
      this.last.text = wanted;
      return [];
    } catch (error) {
      if (error instanceof EncodingError) return [{ name: INDEX_FILE, reason: error.message }];
      return [{ name: INDEX_FILE, reason: reasonOf('it cannot be brought up to date', error) }];
    }
  }

  private mayReplace(text: string, base: ReadonlyMap<string, BaseFile>): boolean {
    if (text === this.last.text) return true;
    this.know(base.keys());
    // Later years of the course write `name,version,h0 h1 ...`.
    const lines = parseIndex(text) ?? parseIndex(text.replaceAll(/,(\d+),/g, ' $1 '));
    return lines !== undefined && this.isOfClient(lines);
  }

  private isOfClient(lines: readonly IndexLine[]): boolean {
    return lines.every(({ name, hasHash }) => hasHash || this.names.has(name));
  }
}

/** Whether the folder has an index that some client has written, and not a user's file of that name. */
export async function hasClientIndex(files: FileSystem): Promise<boolean> {
  const text = await unlessRefused(indexText(files));
  const lines = text === undefined ? undefined : parseIndex(text);
  return (
    lines !== undefined &&
    (lines.length === 0 || lines.some(({ hasHash, file }) => hasHash || file.content === null))
  );
}

/** Undefined for anything that is not a file, or is too large. @throws EncodingError */
async function indexText(files: FileSystem): Promise<string | undefined> {
  return ((await files.stat(INDEX_FILE))?.size ?? 0) > INDEX_BYTES_MAX
    ? undefined
    : readText(files, INDEX_FILE);
}

/** Undefined when any line is not an index line. Names may contain spaces, so the name ends where the rest matches. */
function parseIndex(text: string): IndexLine[] | undefined {
  const lines: IndexLine[] = [];
  for (const line of text.split(/\r?\n|\r/)) {
    if (line.trim() === '') continue;
    // The name of a deleted file may be any that the store has: empty, or ending in a space.
    const found =
      /^(?<name>.*(?= \d+ 0$)|.*?\S) (?<version>\d{1,15})(?<hashes>(?: (?:[0-9a-f]{56,64}|[a-z0-9+/]{43}=|0|-1))*)$/is.exec(
        line.trimEnd(),
      );
    const { name, version, hashes = '' } = found?.groups ?? {};
    if (name === undefined || version === undefined) return undefined;
    const items = hashes.split(' ').filter((hash) => hash !== '');
    const content = contentIn(items);
    if (content !== null && 'reason' in content) return undefined;
    lines.push({ name, file: { version: Number(version), content }, hasHash: HASH.test(items[0] ?? '') });
  }
  return lines;
}

/** Leaves out names that contain line breaks. */
function formatIndex(base: ReadonlyMap<string, BaseFile>): string {
  return [...base]
    .filter(([name]) => !/[\r\n]/.test(name))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { version, content }]) => `${[name, version, ...hashListOf(content)].join(' ')}\n`)
    .join('');
}
