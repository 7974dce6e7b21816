import { crc32 } from 'node:zlib';
import { followPages } from '../../client/api/feed.js';
import { ClientError, isUnsupported, type ChangePage, type RecordOf } from '../../client/index.js';
import { hashListOf } from '../../protocol/hashLists.js';
import { OWN_FOLDER } from '../../protocol/treeNames.js';
import {
  readBytes,
  systemCodeOf,
  systemError,
  unlessRefused,
  type FileSystem,
} from '../folder/fileSystem.js';
import type { RemoteFile } from '../plan/plan.js';
import { addFile, type ForeignFile, type RemoteMap } from './store.js';
import { reserveOf } from '../folder/temporaries.js';

export const CACHE_FILE = `${OWN_FOLDER}/remote`;
const FORMAT = 1;

/** The file is rewritten once it has more than two lines for each name, plus this many. */
const SPARE_LINES = 1_000;
/** The file is written in pieces of about this length. */
const PIECE_CHARS = 1024 * 1024;
const NEWLINE = 0x0a;

/** A file, or a name that was removed. A hash list that this client cannot interpret is recorded as null. */
type FileLine = readonly [name: string, version?: number, hashList?: unknown];

/** Ends a group of lines: with them, the copy has reached this cursor. */
interface CursorLine {
  readonly format: number;
  readonly prefix: string;
  readonly cursor: string;
  /** The checksum of all earlier lines and the cursor. */
  readonly crc: number;
}

/** Where the cache gets the store's files. */
export interface MapSource {
  /** A page of `getchanges` for the cache's prefix. */
  page(cursor: string | undefined): Promise<ChangePage<RecordOf<'files'>>>;
  /** The whole map in one call; undefined if it is too large for that. */
  whole(): Promise<RemoteMap | undefined>;
}

/**
 * A copy of the store's files under a prefix, which the change feed keeps up to date. Between runs the copy is kept in
 * `.surfstore/remote`: JSON lines, to which each sync appends what has changed. That file is only a cache. If it is
 * missing, torn or for another prefix, or if the servers refuse its cursor, the files are listed again.
 */
export class MapCache {
  /** The cursor at the end of the last {@link read}. */
  lastRead: string | undefined;
  private readonly map = { files: new Map<string, RemoteFile>(), foreign: new Map<string, ForeignFile>() };
  private cursor: string | undefined;
  private isLoaded = false;
  /** What the file holds, and the names that have changed since; undefined if the file must be rewritten. */
  private saved: { bytes: number; lines: number; crc: number; readonly changed: Set<string> } | undefined;
  private isChanged = false;
  private isRefusedByDisk = false;
  /** See {@link RemoteMap.takeChanges}. */
  private untaken: Set<string> | undefined;

  constructor(
    private readonly files: FileSystem,
    readonly prefix: string,
  ) {}

  /** The store's files at a moment during this call. The next call changes the result in place. */
  async read(source: MapSource): Promise<RemoteMap> {
    if (!this.isLoaded) await this.load();
    const hadCursor = this.cursor !== undefined;
    try {
      return await this.catchUp(source);
    } catch (error) {
      // The cursor may be too old, from another cluster, or malformed.
      const isRefusal = error instanceof ClientError && error.code === 'refused' && !isUnsupported(error);
      if (!hadCursor || !isRefusal) throw error;
      this.clear();
      return this.catchUp(source);
    }
  }

  /** Writes what has changed. The cache gives way to the user's files: on a full disk it is removed. */
  async save(): Promise<void> {
    const { files, cursor } = this;
    if (!this.isChanged || cursor === undefined || this.isRefusedByDisk) return;
    try {
      await this.write(cursor);
      const space = await files.space(CACHE_FILE);
      if (space !== undefined && space.freeBytes < reserveOf(space)) throw systemError('ENOSPC', 'no room');
      this.isChanged = false;
    } catch (error) {
      if (systemCodeOf(error) === '') throw error;
      this.saved = undefined;
      this.isRefusedByDisk = true;
      await unlessRefused(files.remove(CACHE_FILE));
    }
  }

  private async catchUp(source: MapSource): Promise<RemoteMap> {
    let mayFit = true;
    let whole: RemoteMap | undefined;
    for await (const page of followPages((cursor) => source.page(cursor), this.cursor)) {
      if (page.isReset) this.clear();
      for (const record of page.records) {
        this.apply('removed' in record ? [record.name] : [record.name, record.version, record.hashlist]);
        this.saved?.changed.add(record.name);
        this.untaken?.add(record.name);
      }
      this.cursor = page.cursor;
      // An older cursor is as good, unless it would take several calls to pass the changes under other prefixes again.
      this.isChanged ||= page.isReset || page.more || page.records.length > 0;
      if (page.isOutpaced && mayFit) {
        whole = await source.whole();
        mayFit = false;
      }
      if (!page.more || whole !== undefined) break;
    }
    this.lastRead = this.cursor;
    return whole ?? { ...this.map, takeChanges: () => this.takeChanges() };
  }

  private takeChanges(): Set<string> | undefined {
    const { untaken } = this;
    this.untaken = new Set();
    return untaken;
  }

  private clear(): void {
    this.map.files.clear();
    this.map.foreign.clear();
    this.untaken = undefined;
    this.cursor = undefined;
    this.saved = undefined;
  }

  private apply([name, version, hashList]: FileLine): void {
    this.map.files.delete(name);
    this.map.foreign.delete(name);
    if (version !== undefined) addFile(this.map, name, version, hashList);
  }

  private lineOf(name: string): FileLine {
    const file = this.map.files.get(name);
    const foreign = this.map.foreign.get(name);
    if (file !== undefined) return [name, file.version, hashListOf(file.content)];
    return foreign === undefined ? [name] : [name, foreign.version, null];
  }

  private async load(): Promise<void> {
    const read = (await unlessRefused(readBytes(this.files, CACHE_FILE))) ?? new Uint8Array();
    this.isLoaded = true;
    const bytes = Buffer.from(read.buffer, read.byteOffset, read.length);
    const lastAt = bytes.lastIndexOf(NEWLINE, -2) + 1;
    const { format, prefix, cursor, crc } = cursorLineIn(bytes.toString('utf8', lastAt));
    if (format !== FORMAT || prefix !== this.prefix || typeof cursor !== 'string') return;
    const earlier = crc32(bytes.subarray(0, lastAt));
    if (crc !== crc32(cursor, earlier)) return;
    let lines = 0;
    for (let at = 0; at < bytes.length; lines += 1) {
      const end = bytes.indexOf(NEWLINE, at);
      const line = JSON.parse(bytes.toString('utf8', at, end)) as FileLine | CursorLine;
      if (!('cursor' in line)) this.apply(line);
      at = end + 1;
    }
    this.cursor = cursor;
    this.saved = {
      bytes: bytes.length,
      lines,
      crc: crc32(bytes.subarray(lastAt), earlier),
      changed: new Set(),
    };
  }

  private async write(cursor: string): Promise<void> {
    const { files, map, saved, prefix } = this;
    const mayAppend =
      saved !== undefined &&
      saved.lines <= 2 * (map.files.size + map.foreign.size) + SPARE_LINES &&
      (await files.stat(CACHE_FILE))?.size === saved.bytes;
    if (!mayAppend && (await files.stat(CACHE_FILE)) !== undefined) await files.remove(CACHE_FILE);
    const file = mayAppend ? saved : { bytes: 0, lines: 0, crc: 0, changed: new Set<string>() };
    const journal = await files.journal(CACHE_FILE);
    const count = (line: FileLine | CursorLine): string => {
      const text = `${JSON.stringify(line)}\n`;
      file.bytes += Buffer.byteLength(text);
      file.lines += 1;
      file.crc = crc32(text, file.crc);
      return text;
    };
    try {
      let piece = '';
      for (const name of mayAppend ? saved.changed : [...map.files.keys(), ...map.foreign.keys()]) {
        piece += count(this.lineOf(name));
        if (piece.length < PIECE_CHARS) continue;
        await journal.append(piece);
        piece = '';
      }
      await journal.append(piece + count({ format: FORMAT, prefix, cursor, crc: crc32(cursor, file.crc) }));
    } finally {
      await journal.close();
    }
    file.changed.clear();
    this.saved = file;
  }
}

/** No members unless the text is a complete line of JSON. */
function cursorLineIn(text: string): Partial<CursorLine> {
  try {
    return text.endsWith('\n') ? { ...(JSON.parse(text) as object) } : {};
  } catch {
    return {};
  }
}
