import { lstat, readdir, readFile, realpath, stat } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import { doubtAboutLine, isRule, linesOf } from '../../protocol/ignoreLines.js';
import { folderOf, IGNORE_FILE, isIgnoreFile, OWN_FOLDER } from '../../protocol/treeNames.js';
import { EncodingError, utf8Text } from '../../util/utf8.js';
import { systemCodeOf, unlessRefused } from './fileSystem.js';

/** An ignore file, or a file that was meant to be one. */
export interface RuleFile {
  readonly name: string;
  readonly lines: readonly string[];
  /** Why the file cannot be trusted, and what to do. */
  readonly problem?: string | undefined;
  /** Rules that match at least what the doubtful lines were meant for. */
  readonly suspects: readonly string[];
  /** The file behind a symbolic link; relative to the synced folder. */
  readonly linkTarget?: string | undefined;
}

/** Finds, reads and checks the ignore files of a synced folder. */
export class RuleFiles {
  constructor(private readonly folder: string) {}

  /** As in git, letter case counts unless the disk ignores it. */
  async ignoresCase(): Promise<boolean> {
    const names = [IGNORE_FILE, OWN_FOLDER].map((name) => join(this.folder, name.toUpperCase()));
    return (await Promise.all(names.map((name) => unlessRefused(stat(name))))).some(Boolean);
  }

  /** The paths of directories and subfolders end with a slash. The scan reports those that cannot be read. */
  async findIn(directories: readonly string[]): Promise<{ files: RuleFile[]; subfolders: string[] }> {
    const files: RuleFile[] = [];
    const subfolders: string[] = [];
    for (const directory of directories) {
      const entries = await unlessRefused(readdir(join(this.folder, directory), { withFileTypes: true }));
      for (const entry of entries ?? []) {
        if (entry.isDirectory()) subfolders.push(`${directory}${entry.name}/`);
        if (isIgnoreFile(entry.name)) files.push(await this.read(directory + entry.name));
      }
    }
    return { files, subfolders };
  }

  async read(name: string): Promise<RuleFile> {
    const path = join(this.folder, name);
    const isLink = (await unlessRefused(lstat(path)))?.isSymbolicLink() === true;
    try {
      // Reading a pipe would never end.
      if (!(await stat(path)).isFile()) return unreadable(name, `${name} cannot be read: it is not a file`);
      const target = isLink ? relative(await realpath(this.folder), await realpath(path)) : undefined;
      return { ...(await this.parse(name, await readFile(path))), linkTarget: target?.replaceAll(sep, '/') };
    } catch (error) {
      const code = systemCodeOf(error);
      if (code === '') throw error;
      const why =
        isLink && code === 'ENOENT'
          ? 'it is a symbolic link to a missing file; restore that file, or remove the link'
          : code;
      return unreadable(name, `${name} cannot be read: ${why}`);
    }
  }

  /** @param bytes undefined if the store's file cannot be fetched */
  async parse(name: string, bytes: Buffer | undefined): Promise<RuleFile> {
    if (bytes === undefined)
      return unreadable(name, `${name} in the store cannot be read: run blocks verify, or store it again`);
    let lines: string[];
    try {
      lines = linesOf(utf8Text(bytes, name));
    } catch (error) {
      if (error instanceof EncodingError) return unreadable(name, error.message);
      throw error;
    }
    const proper = folderOf(name) + IGNORE_FILE;
    if (name !== proper) {
      const problem = `${name} is not read as rules: move those that you need to ${proper}, and delete that file`;
      return { name, lines: [], problem, suspects: lines.filter(isRule).map(widened) };
    }
    let problem: string | undefined;
    const suspects: string[] = [];
    for (const [index, line] of lines.entries()) {
      const doubt = doubtAboutLine(line) ?? (await this.doubtAboutRoot(line));
      if (doubt === undefined) continue;
      problem ??= `line ${index + 1} of ${name} ${doubt}`;
      suspects.push(widened(line));
    }
    return { name, lines, problem, suspects };
  }

  /** An absolute path that leads into the folder looks like an anchored rule. */
  private async doubtAboutRoot(line: string): Promise<string | undefined> {
    if (!line.startsWith('/')) return undefined;
    for (
      let end = line.indexOf('/', 1);
      end !== -1 && end < line.length - 1;
      end = line.indexOf('/', end + 1)
    )
      if ((await unlessRefused(realpath(line.slice(0, end)))) === this.folder)
        return 'is an absolute path: write the path from the folder of this file, without the first /';
    return undefined;
  }
}

function unreadable(name: string, problem: string): RuleFile {
  return { name, lines: [], problem, suspects: ['*'] };
}

/** The last part of a rule's path, without a comment, and with a wildcard for everything else that is doubtful. */
function widened(line: string): string {
  const parts = line.replace(/\s#.*/, '').split(/[/\\]/);
  const name = parts.findLast((part) => /[\p{L}\p{N}]/u.test(part)) ?? '*';
  return name.replaceAll(/(?:\{.*\}|[\s\p{Cc}\p{Cf}"'“”‘’*])+/gu, '*');
}
