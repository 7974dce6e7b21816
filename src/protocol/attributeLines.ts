// The format of the entry in which `sync --tree` stores a folder's permissions and times. Browsers import this module too.
import { directoryOf, isOutside, problemOfName } from './treeNames.js';

/** When a file was last changed. */
export interface ChangeTime {
  /** Whole milliseconds since 1970. */
  readonly ms: number;
  /** The version of the file in the store whose content was written then. */
  readonly version: number;
}

/** The permissions and modification time of a file or folder. A field is missing until some folder has published it. */
export interface Attributes {
  /** 0 to 0o777. A folder without a mode does not exist. */
  readonly mode?: number | undefined;
  /** Files only. */
  readonly time?: ChangeTime | undefined;
}

export const noAttributes: Attributes = {};

/** Whether two permissions, or two times, are the same. */
export function isEqual(a: number | ChangeTime | undefined, b: number | ChangeTime | undefined): boolean {
  if (typeof a !== 'object' || typeof b !== 'object') return a === b;
  return a.ms === b.ms && a.version === b.version;
}

/** The last moment with a four-digit year. */
export const LATEST_MS = Date.UTC(9999, 11, 31, 23, 59, 59, 999);

/** The attributes of the files and folders in one folder, by path; the path of a folder ends with a slash. */
export type AttributeLines = ReadonlyMap<string, Attributes>;

/** The result of parsing an entry's text. */
export interface ParsedLines {
  readonly lines: AttributeLines;
  /** Lines that are malformed or unsafe to follow. */
  readonly ignored: readonly string[];
}

const LINE =
  /^(?<mode>[0-7]{3}|-) (?:(?<time>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z) (?<version>\d{1,15})|- -) (?<name>.+)$/;

/**
 * One line per file and folder, sorted by name: permissions, modification time in UTC, the version of the content that
 * this time belongs to, and the name.
 *
 *     755 - - docs/
 *     644 2026-11-28T14:03:00.120Z 7 notes.txt
 */
export function formatLines(lines: AttributeLines): string {
  const texts: string[] = [];
  for (const [path, { mode, time }] of [...lines].sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (mode === undefined && time === undefined) continue;
    const permissions = mode === undefined ? '-' : mode.toString(8).padStart(3, '0');
    const change = time === undefined ? '- -' : `${new Date(time.ms).toISOString()} ${time.version}`;
    texts.push(`${permissions} ${change} ${path.slice(directoryOf(path).length).replace(/^\//, '')}\n`);
  }
  return texts.join('');
}

/** @param directory the folder of the files, without a trailing slash */
export function parseLines(text: string, directory: string): ParsedLines {
  const lines = new Map<string, Attributes>();
  const ignored: string[] = [];
  for (const line of text.split('\n')) {
    if (line === '') continue;
    const { mode, time, version, name = '' } = LINE.exec(line)?.groups ?? {};
    const ms = time === undefined ? undefined : Date.parse(time);
    const path = directory === '' ? name : `${directory}/${name}`;
    if (!isPathInFolder(name, path) || !isMoment(ms) || (name.endsWith('/') && (mode ?? '-') === '-'))
      ignored.push(line);
    else
      lines.set(path, {
        mode: mode === undefined || mode === '-' ? undefined : Number.parseInt(mode, 8),
        time: ms === undefined ? undefined : { ms, version: Number(version) },
      });
  }
  return { lines, ignored };
}

/** The modification time as it is synced; undefined when it is before 1970, or too far in the future for a date. */
export function syncedTimeMs(mtimeMs: number): number | undefined {
  const ms = Math.floor(mtimeMs);
  return isMoment(ms) ? ms : undefined;
}

/** Names come from other clients, and may be hostile. */
function isPathInFolder(name: string, path: string): boolean {
  const bare = name.replace(/\/$/, '');
  if (bare === '' || bare.includes('/')) return false;
  const barePath = path.replace(/\/$/, '');
  return problemOfName(barePath, 'tree') === undefined && !isOutside(barePath, 'tree');
}

function isMoment(ms: number | undefined): boolean {
  return ms === undefined || (ms >= 0 && ms <= LATEST_MS);
}

/** Enough for a folder of a hundred thousand files. A larger entry is neither read nor written. */
export const TEXT_BYTES_MAX = 32 * 1024 * 1024;

/** All clients use this block size, so that equal lines produce equal blocks. */
export const BLOCK_BYTES = 65_536;

export function blocksOfEntry(bytes: Uint8Array): Uint8Array[] {
  const blocks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) blocks.push(bytes.subarray(at, at + BLOCK_BYTES));
  return blocks;
}

/** The blocks of an entry that keeps the lines which were not understood. */
export function encodeEntry({ lines, ignored }: ParsedLines): Uint8Array[] {
  return blocksOfEntry(
    new TextEncoder().encode(formatLines(lines) + ignored.map((line) => `${line}\n`).join('')),
  );
}

/** Whether group or others may do less with a file, or a folder that ends with a slash, than under the usual umask. */
export function isPrivate(path: string, mode: number | undefined): boolean {
  return mode !== undefined && ((path.endsWith('/') ? 0o055 : 0o044) & ~mode) !== 0;
}
