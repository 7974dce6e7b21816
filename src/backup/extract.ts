import { mkdir } from 'node:fs/promises';
import {
  noAttributes,
  type Attributes,
  parseLines,
  type AttributeLines,
} from '../protocol/attributeLines.js';
import { BackupError } from '../protocol/backupFormat.js';
import { siblingProblem } from '../protocol/prefixes.js';
import { attributesEntryOf, isAttributesEntry, isOutside, directoryOf } from '../protocol/treeNames.js';
import { generateId } from '../server/storage/dataDirectory.js';
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from '../server/storage/fileSystem.js';
import { FILE_MODE_MIN, FOLDER_MODE_MIN } from '../sync/attributes/attributeEntries.js';
import { parentOf, reasonOf, unlessRefused, type FileSystem } from '../sync/folder/fileSystem.js';
import { checkNames, temporaryName, type LeftFile } from '../sync/plan/names.js';
import { NodeFileSystem } from '../sync/folder/nodeFileSystem.js';
import type { Content, RemoteFile } from '../sync/plan/plan.js';
import { remoteMapOf } from '../sync/remote/store.js';
import { Temporaries } from '../sync/folder/temporaries.js';
import { codeOf } from '../util/errors.js';
import type { Backup } from './backupFile.js';
import type { SavedBlocks } from './savedBlocks.js';

/** What became of the selected files. */
interface ExtractResult {
  readonly written: number;
  /** The files that were already there, with the same content. */
  readonly unchanged: number;
  readonly skipped: readonly LeftFile[];
}

/** Ends the extraction of one file. The message is the reason. */
class Skipped extends Error {}

/**
 * Writes the files of a backup whose names begin with `prefix` into a directory, under their full names and with the
 * permissions and times that `sync --tree` has stored. Names are checked as by the sync client. Nothing is overwritten,
 * no symbolic link is followed, and a file appears only once all its blocks are verified.
 *
 * @throws BackupError, or an error of the file system that concerns the whole directory
 */
export async function extractBackup(
  { state }: Backup,
  saved: SavedBlocks,
  prefix: string,
  directory: string,
): Promise<ExtractResult> {
  const { files, foreign } = remoteMapOf(state.files.list());
  const isSelected = (name: string): boolean => name.startsWith(prefix) && !isAttributesEntry(name);
  const remote = new Map([...files].filter(([name, { content }]) => content !== null && isSelected(name)));
  const problem = siblingProblem(prefix, remote.keys());
  if (problem !== undefined) throw new BackupError('usage', problem);
  const { trees, refused } = checkNames({ remote, local: new Map(), base: new Map() }, 'tree');
  const skipped: LeftFile[] = [
    ...refused,
    ...[...foreign].flatMap(([name, { reason }]) => (isSelected(name) ? { name, reason } : [])),
    ...[...remote.keys()].flatMap((name) =>
      isOutside(name, 'tree') ? { name, reason: "the name is reserved for the sync client's own files" } : [],
    ),
  ];
  if (prefix !== '' && trees.remote.size + skipped.length === 0)
    throw new BackupError(
      'usage',
      `the backup has no file whose name begins with ${JSON.stringify(prefix)}${keyHint(state, prefix)}`,
    );
  await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY }).catch((error: unknown) => {
    if (codeOf(error) !== 'EEXIST' && codeOf(error) !== 'ENOTDIR') throw error;
    throw new BackupError('usage', `${directory} is not a directory; name a directory, or a new path`);
  });
  const extractor = new Extractor(new NodeFileSystem(directory), saved, files);
  const counts = { written: 0, unchanged: 0 };
  await saved.forEach([...trees.remote], async ([name, file]) => {
    try {
      const outcome = await extractor.extract(name, file);
      counts[outcome] += 1;
    } catch (error) {
      skipped.push({
        name,
        reason: error instanceof Skipped ? error.message : reasonOf('it cannot be written', error),
      });
    }
  });
  await extractor.syncFolders();
  return {
    ...counts,
    skipped: [...skipped, ...extractor.damaged].sort((a, b) => (a.name < b.name ? -1 : 1)),
  };
}

function keyHint({ keys }: Backup['state'], prefix: string): string {
  if (keys.withPrefix(prefix, 1)?.length === 0) return '';
  const what = keys.recordOf(prefix) === undefined ? 'a prefix of keys' : 'a key';
  return `; that is ${what}, and extract writes only files: to read keys, use backup restore and then kv get`;
}

/** Writes files with safe names into one directory. */
class Extractor {
  /** The entries with attributes that could not be read. */
  readonly damaged: LeftFile[] = [];
  private readonly id = generateId();
  private count = 0;
  private readonly temporaries: Temporaries;
  /** The folders that exist or are being created; the empty path is the directory itself. */
  private readonly folders = new Map([['', Promise.resolve()]]);
  private readonly attributes = new Map<string, Promise<AttributeLines | undefined>>();

  /** @param stored all files of the backup, including the entries with their attributes */
  constructor(
    private readonly files: FileSystem,
    private readonly saved: SavedBlocks,
    private readonly stored: ReadonlyMap<string, RemoteFile>,
  ) {
    this.temporaries = new Temporaries(files, generateId);
  }

  /** @throws Skipped, or an error of the file system */
  async extract(name: string, { version, content }: RemoteFile): Promise<'written' | 'unchanged'> {
    const { files, temporaries } = this;
    const taken = new Skipped('something else exists under this name, and was kept');
    await this.folder(parentOf(name));
    const existing = await files.stat(name);
    if (existing?.kind === 'file' && (await this.hasContent(name, content ?? []))) return 'unchanged';
    if (existing !== undefined) throw taken;
    const { mode, time } = await this.attributesOf(name);
    this.count += 1;
    const path = name.slice(0, name.lastIndexOf('/') + 1) + temporaryName(this.id, this.count, name);
    try {
      await temporaries.write(
        path,
        { mode: mode === undefined ? undefined : mode | FILE_MODE_MIN },
        async (file) => {
          for (const hash of content ?? []) await file.write(await this.block(hash));
        },
      );
      if (time?.version === version) await unlessRefused(files.setAttributes(path, { mtimeMs: time.ms }));
      if (!(await temporaries.place(path, name))) throw taken;
      return 'written';
    } finally {
      await unlessRefused(files.remove(path));
    }
  }

  /** Makes the new names durable. */
  async syncFolders(): Promise<void> {
    for (const [path, made] of this.folders)
      if (
        await made.then(
          () => true,
          () => false,
        )
      )
        await this.files.syncDirectory(path);
  }

  private folder(path: string): Promise<void> {
    const made = this.folders.get(path) ?? this.makeFolder(path);
    this.folders.set(path, made);
    return made;
  }

  /** Creates a folder and its parents one by one, because a symbolic link on the way could lead anywhere. */
  private async makeFolder(path: string): Promise<void> {
    const { files } = this;
    await this.folder(parentOf(path));
    const existing = await files.stat(path);
    if (existing?.kind === 'directory') return;
    if (existing !== undefined)
      throw new Skipped(`${JSON.stringify(path)} is a file or a link, not a folder`);
    const { mode } = await this.attributesOf(`${path}/`);
    await files.makeDirectory(path);
    if (mode !== undefined) await unlessRefused(files.setAttributes(path, { mode: mode | FOLDER_MODE_MIN }));
  }

  private async hasContent(name: string, content: Content): Promise<boolean> {
    const file = await this.files.open(name);
    try {
      let offset = 0;
      for (const hash of content) {
        const block = await this.block(hash);
        if (!block.equals(await file.read(offset, block.length))) return false;
        offset += block.length;
      }
      return (await file.read(offset, 1)).length === 0;
    } finally {
      await file.close();
    }
  }

  /** @param path that of a folder ends with a slash */
  private async attributesOf(path: string): Promise<Attributes> {
    const directory = directoryOf(path);
    const lines = this.attributes.get(directory) ?? this.readAttributes(directory);
    this.attributes.set(directory, lines);
    const known = await lines;
    return known === undefined ? { ...noAttributes, mode: PRIVATE_FILE } : (known.get(path) ?? noAttributes);
  }

  /** A damaged entry must not keep intact files from being extracted, but they may be private, so only their owner gets access. */
  private async readAttributes(directory: string): Promise<AttributeLines | undefined> {
    const blocks: Buffer[] = [];
    for (const hash of this.stored.get(attributesEntryOf(directory))?.content ?? []) {
      const block = await this.saved.read(hash);
      if (block === undefined) {
        this.damaged.push({
          name: attributesEntryOf(directory),
          reason: 'it is damaged, so the files of its folder are private, and have new times',
        });
        return undefined;
      }
      blocks.push(block);
    }
    return parseLines(Buffer.concat(blocks).toString(), directory).lines;
  }

  private async block(hash: string): Promise<Buffer> {
    const block = await this.saved.read(hash);
    if (block === undefined)
      throw new Skipped(`its block ${hash} is missing or damaged in ${this.saved.folder}`);
    return block;
  }
}
