// Finds, reads and verifies the files of changes.
import { isUtf8 } from 'node:buffer';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { ChangeRecord, ChangesHeader, ChangesTimestamp, Checkpoint } from '../../protocol/allChanges.js';
import type { AbsentLine } from '../../protocol/backupFormat.js';
import type { NameSpace } from '../../protocol/records.js';
import { blocksOf } from '../../server/blocks/referencedBlocks.js';
import { codeOf, messageOf } from '../../util/errors.js';
import { EncodingError } from '../../util/utf8.js';
import { notUtf8, objectIn } from '../backupFile.js';
import { linesIn, readOuterLines } from '../outerLines.js';
import { ifMissing } from '../savedBlocks.js';

export const CHANGES_FOLDER = 'changes';
export const CHANGES_FORMAT = { format: 'surfstore-changes', version: 1 } as const;
/** The same lines, of a cluster that has tokens. */
export const VERSION_WITH_TOKENS = 2;

const NAME = /^\d{10}\.jsonl$/;
const CHECKPOINT = '{"through":';
const CHECKPOINT_START = /^\{"through":\{"revision":\d+,"time":"/;
const CHECKSUM_CHARS = ',"crc":"00000000"}'.length;
/** The longest text that Node.js can hold is a little longer. */
const FILE_BYTES_MAX = 500 * 1024 * 1024;

/** What a file holds up to its last intact checkpoint. */
export class ChangeFile {
  header: ChangesHeader | undefined;
  /** Undefined only if the header is. */
  checkpoint: Checkpoint | undefined;
  checkpointLine = '';
  /** Why the rest of the file cannot be read. Lines that merely lack their checkpoint are not damage. */
  damage: string | undefined;
  /** Whether that is because the file is not UTF-8. */
  isNotUtf8 = false;
  /** With `isHeaderOnly`: the last line if it looks like a checkpoint. Its checksum has not been verified. */
  unverifiedEnd: Checkpoint | undefined;
  private readonly lines: string[];
  private intact = 0;

  /** @throws an error of the file system, unless the error concerns only this file */
  constructor(
    readonly path: string,
    { isHeaderOnly = false } = {},
  ) {
    this.lines = this.read(isHeaderOnly);
    this.damage ??= this.verify();
    // A torn last line is no damage, whatever its bytes are.
    this.isNotUtf8 &&= this.damage !== undefined;
    if (this.isNotUtf8) this.damage = notUtf8(path);
  }

  /** Parses only the selected lines. */
  changes(of?: NameSpace, prefix = ''): Iterable<ChangeRecord> {
    return this.parsed(of === undefined ? '{"of":' : JSON.stringify({ of, name: prefix }).slice(0, -2));
  }

  timestamps(): ChangesTimestamp[] {
    return [...this.parsed<ChangesTimestamp>('{"revision":')];
  }

  /** The blocks that the cluster did not have. They may belong to the changes of an earlier file. */
  absent(): string[] {
    return [...this.parsed<AbsentLine>('{"absent":')].flatMap(({ absent }) => absent);
  }

  private *parsed<Line>(beginning: string): Generator<Line, void, undefined> {
    for (let at = 0; at < this.intact; at += 1) {
      const line = this.lines[at] ?? '';
      if (line.startsWith(beginning)) yield JSON.parse(line) as Line;
    }
  }

  /** As for a backup, other line endings and blank lines are not corruption. */
  private read(isHeaderOnly: boolean): string[] {
    try {
      if (statSync(this.path).size > FILE_BYTES_MAX) this.damage = `is larger than ${FILE_BYTES_MAX} bytes`;
      else if (isHeaderOnly) {
        const [first, last] = readOuterLines(this.path);
        if (CHECKPOINT_START.test(last)) this.unverifiedEnd = objectIn(last) as Checkpoint | undefined;
        return first === '' ? [] : [first];
      } else {
        const bytes = readFileSync(this.path);
        this.isNotUtf8 = !isUtf8(bytes) || bytes.subarray(0, 2).includes(0);
        return linesIn(bytes);
      }
    } catch (error) {
      this.isNotUtf8 = error instanceof EncodingError;
      if (!this.isNotUtf8 && !['ENOENT', 'EISDIR', 'EIO'].includes(codeOf(error) ?? '')) throw error;
      this.damage = codeOf(error) === 'ENOENT' ? 'is missing' : `cannot be read: ${messageOf(error)}`;
    }
    return [];
  }

  private verify(): string | undefined {
    const { lines } = this;
    const version = /^\{"format":"surfstore-changes","version":(\d+),/.exec(lines[0] ?? '')?.[1];
    if (lines.length === 0) return 'is empty';
    if (version === undefined) return 'is damaged at line 1, or is not a file of changes';
    if (Number(version) > VERSION_WITH_TOKENS)
      return `has format version ${version}, which only a newer version of SurfStore can read`;
    for (const [at, line] of lines.entries()) {
      if (at > 0 && !line.startsWith(CHECKPOINT)) continue;
      const text = lines.slice(this.intact, at + 1).join('\n');
      if (!line.endsWith(checksumOf(text.slice(0, -CHECKSUM_CHARS), this.checkpointLine))) {
        const isTorn = at > 0 && at === lines.length - 1 && !/"crc":.*\}$/.test(line);
        const where = at === this.intact ? `at line ${at + 1}` : `in lines ${this.intact + 1} to ${at + 1}`;
        return isTorn ? undefined : `is damaged ${where}: the checksum is wrong`;
      }
      this.intact = at + 1;
      this.checkpointLine = line;
      this.checkpoint = JSON.parse(line) as Checkpoint;
      this.header ??= this.checkpoint as ChangesHeader;
    }
    return undefined;
  }
}

/**
 * The checksum of a checkpoint continues that of the previous one. It covers the lines between them, and the checkpoint's
 * own text up to its last member, `crc`. Returns that member, with the final brace.
 */
export function checksumOf(text: string, previousCheckpoint: string): string {
  const crc = crc32(text, Number.parseInt(previousCheckpoint.slice(-10, -2) || '0', 16));
  return `,"crc":"${crc.toString(16).padStart(8, '0')}"}`;
}

export function blocksOfChange(change: ChangeRecord): string[] {
  return 'hashlist' in change ? blocksOf(change.hashlist) : [];
}

export function changePathIn(directory: string, number: number): string {
  return join(directory, CHANGES_FOLDER, `${String(number).padStart(10, '0')}.jsonl`);
}

export function isChangeFile(relativePath: string): boolean {
  return dirname(relativePath) === CHANGES_FOLDER && NAME.test(basename(relativePath));
}

/** The numbers of the files of changes in a directory of backups, in order. Any other path has none. */
export function changeNumbersIn(directory: string): number[] {
  try {
    const names = readdirSync(join(directory, CHANGES_FOLDER)).filter((name) => NAME.test(name));
    return names.sort().map((name) => Number.parseInt(name, 10));
  } catch (error) {
    ifMissing(error);
    return [];
  }
}

/** An empty file at this path says that a prune has deleted the files after that number, and has kept later ones. */
export function endMarkIn(directory: string, number: number): string {
  return changePathIn(directory, number).replace(/jsonl$/, 'end');
}

/** An empty file at this path says that a prune is deleting files. */
export function pruneMarkIn(directory: string): string {
  return join(directory, CHANGES_FOLDER, 'pruning');
}

export function hasEndMark(directory: string, number: number): boolean {
  return existsSync(endMarkIn(directory, number));
}

/**
 * The number of the first file in an empty directory. It rises with the time, faster than a follower begins files, so
 * that the files of a follower on a new disk do not replace the earlier ones in a copy.
 */
export function firstNumberAt(nowMs: number): number {
  return Math.min(Math.max(1, Math.floor((nowMs - Date.UTC(2020, 0)) / 100)), 9_900_000_000);
}
