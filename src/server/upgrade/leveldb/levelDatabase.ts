import { copyFile, link, mkdir, readdir, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
// eslint-disable-next-line no-restricted-imports -- only a type; the build bundles the package
import type { ClassicLevel } from 'classic-level';
import { levelDbModule } from '../../../config/builtFiles.js';
import type { Entry, EntryId, SnapshotChunks } from '../../../raft/types.js';
import { Corruption, isSame, unusable } from '../../storage/storage.js';
import { codeOf } from '../../../util/errors.js';
import { isIntactTable } from './levelTable.js';
import {
  chunkIn,
  entryAfter,
  entryKey,
  identityIn,
  metaIn,
  type LevelIdentity,
  type LevelMeta,
  type LevelSnapshot,
} from './levelRecords.js';

/** The data format of release 0.1. Format 2 was never released. */
const FORMAT = 1;

const SLOT_BYTES = 16;
const NUMBER_BYTES = 8;

/** The minimum that LevelDB accepts. LevelDB keeps every open 2 MB table mapped in memory. */
const OPEN_FILES_MAX = 74;

/** The most that is read from the database at once. */
const SLICE_BYTES = 256 * 1024;
const SLICE_RECORDS = 1_000;

/** The paths of the files that a server of release 0.1 left behind. */
interface LevelPaths {
  readonly level: string;
  /**
   * The file with the number of the newest acknowledged group. It was created last, so if it is missing, no group was
   * ever acknowledged.
   */
  readonly highwater: string;
}

/** Reads and verifies the log, snapshot, term and vote in a LevelDB of release 0.1. */
export class LevelDatabase {
  private constructor(
    private readonly db: ClassicLevel,
    /** Null when the server exited before it had initialized its directory; nothing was stored then. */
    readonly identity: LevelIdentity | null,
    readonly meta: LevelMeta,
  ) {}

  /**
   * Copies the database to the folder `copy` and opens the copy, because LevelDB writes to any database that it opens.
   * @param directory the data directory, for error messages
   * @throws StorageError, Corruption, or a LevelDB or file system error: see {@link meaningOf}
   */
  static async open(directory: string, paths: LevelPaths, copy: string): Promise<LevelDatabase> {
    const Level = loadClassicLevel(directory);
    const acknowledged = await acknowledgedIn(paths.highwater);
    await copyDatabase(paths.level, copy, acknowledged !== null);
    const db = new Level(copy, {
      createIfMissing: acknowledged === null,
      compression: false,
      maxOpenFiles: OPEN_FILES_MAX,
    });
    await db.open();
    try {
      const isEmpty = acknowledged === null && (await db.keys({ limit: 1 }).all()).length === 0;
      if (isEmpty) return new LevelDatabase(db, null, NOTHING);
      const get = (key: string): string | undefined => db.getSync(key);
      const identity = identityIn(get);
      if (identity.format !== FORMAT)
        throw unusable(
          directory,
          `it is a LevelDB of format ${identity.format}, not ${FORMAT}`,
          'start the version that wrote it, on all servers',
        );
      const meta = metaIn(get);
      if (meta.generation < (acknowledged ?? 0))
        throw new Corruption(`group ${meta.generation + 1} of the log, which was acknowledged, is missing`);
      if (acknowledged === null && meta.generation > 0) throw new Corruption('the file highwater is missing');
      return new LevelDatabase(db, identity, meta);
    } catch (error) {
      await db.close();
      throw error;
    }
  }

  /**
   * The log, in slices of a few hundred entries.
   * @throws Corruption when an entry is missing or corrupt, or the log is inconsistent with the snapshot
   */
  async *entries(): AsyncGenerator<readonly Entry[], void, undefined> {
    const { before, last, snapshot } = this.meta;
    if (last.index < before.index) throw new Corruption('the log ends before it begins');
    if (snapshot === null && before.index > 0)
      throw new Corruption(`the log begins after entry ${before.index} and there is no snapshot`);
    let isHeld = snapshot === null || isSame(before, snapshot.last);
    let previous: EntryId = before;
    for await (const slice of this.slicesBetween(before.index, last.index)) {
      const entries = slice.map(([key, value]) => {
        const entry = entryAfter(previous, key, value);
        previous = entry;
        isHeld ||= snapshot !== null && isSame(entry, snapshot.last);
        return entry;
      });
      yield entries;
    }
    if (previous.index !== last.index) throw new Corruption(`entry ${previous.index + 1} is missing`);
    if (previous.term !== last.term)
      throw new Corruption(`entry ${last.index} is of term ${previous.term} instead of term ${last.term}`);
    if (!isHeld)
      throw new Corruption(
        `the log does not fit the snapshot, which ends with entry ${snapshot?.last.index ?? 0}`,
      );
  }

  /**
   * The chunks of the snapshot, each passed through `translate` when it is read.
   * @throws Corruption when a chunk is missing or corrupt
   */
  chunksOf({ id, chunkCount, digest }: LevelSnapshot, translate: (chunk: string) => string): SnapshotChunks {
    const get = (key: string): string | undefined => this.db.getSync(key);
    let found = 0;
    for (let chunk = 0; chunk < chunkCount; chunk += 1) found = crc32(chunkIn(get, id, chunk), found);
    if (found !== digest) throw new Corruption('the snapshot is not the one that was written');
    const at = (chunk: number): string => translate(chunkIn(get, id, chunk));
    return {
      length: chunkCount,
      at: (chunk) => (chunk < 0 || chunk >= chunkCount ? undefined : at(chunk)),
      *[Symbol.iterator]() {
        for (let chunk = 0; chunk < chunkCount; chunk += 1) yield at(chunk);
      },
    };
  }

  close(): Promise<void> {
    return this.db.close();
  }

  private async *slicesBetween(
    before: number,
    last: number,
  ): AsyncGenerator<[key: string, value: string][], void, undefined> {
    const range = { gte: entryKey(before + 1), lte: entryKey(last) };
    const iterator = this.db.iterator({ ...range, highWaterMarkBytes: SLICE_BYTES, fillCache: false });
    try {
      for (;;) {
        const slice = await iterator.nextv(SLICE_RECORDS);
        if (slice.length === 0) return;
        yield slice;
      }
    } finally {
      await iterator.close();
    }
  }
}

const NOTHING: LevelMeta = {
  generation: 0,
  hardState: { term: 0, votedFor: null },
  before: { term: 0, index: 0 },
  last: { term: 0, index: 0 },
  snapshot: null,
};

/** Loads the build's copy of `classic-level` or, on a platform without a prebuilt binary, the installed package. */
function loadClassicLevel(directory: string): typeof ClassicLevel {
  let failure: unknown;
  for (const name of [levelDbModule, 'classic-level'])
    try {
      return (createRequire(import.meta.url)(name) as { ClassicLevel: typeof ClassicLevel }).ClassicLevel;
    } catch (error) {
      failure = error;
    }
  throw unusable(
    directory,
    'release 0.1 wrote it, and the package classic-level, which reads it, has no binary for this platform',
    'compile it with "npm rebuild classic-level" in a checkout, or "npm install classic-level" beside the installed package, then start the server again',
    failure,
  );
}

/**
 * Makes a copy that LevelDB may write to. Tables are immutable, so hard links are enough for them. The lock file is
 * linked too, so that the copy is locked if a server is running on the original. Corrupt tables are left out: a killed
 * process may have left unfinished tables behind, and LevelDB reports an error if it needs a missing one.
 */
async function copyDatabase(level: string, copy: string, hasData: boolean): Promise<void> {
  await mkdir(copy);
  const names = await readdir(level);
  const holdsData = hasData || names.some((name) => /\.(log|ldb|sst)$/.test(name));
  // LevelDB would start a new database without this file.
  if (holdsData && !names.includes('CURRENT')) throw new Corruption('the file level/CURRENT is missing');
  const foreign = names.find((name) => !/^(CURRENT|LOCK|LOG(\.old)?|MANIFEST-\d+|\d+\.dbtmp)$/.test(name));
  if (!holdsData && foreign !== undefined)
    throw unusable(
      dirname(level),
      `it holds other files, such as level/${foreign}`,
      'name an empty or a new directory',
    );
  for (const name of names) {
    const from = join(level, name);
    const to = join(copy, name);
    if (name === 'LOCK') await linkOrCopy(from, to);
    else if (/\.(ldb|sst)$/.test(name)) {
      if (isIntactTable(await readFile(from))) await linkOrCopy(from, to);
    } else if (/^(CURRENT|MANIFEST-\d+|\d+\.log)$/.test(name)) await copyFile(from, to);
  }
}

async function linkOrCopy(from: string, to: string): Promise<void> {
  try {
    await link(from, to);
  } catch {
    // Not every file system has links.
    await copyFile(from, to);
  }
}

/** Translates a LevelDB error into an error about the data directory; other errors are returned unchanged. */
export function meaningOf(directory: string, error: unknown): unknown {
  // classic-level wraps the error that LevelDB raised while opening.
  const reason = codeOf(error) === 'LEVEL_DATABASE_NOT_OPEN' && error instanceof Error ? error.cause : error;
  if (codeOf(reason) === 'LEVEL_LOCKED')
    return unusable(directory, 'it is in use by another process', 'stop that process', error);
  const message = reason instanceof Error ? reason.message : '';
  if (codeOf(reason) === 'LEVEL_CORRUPTION') return new Corruption(message);
  // LevelDB reports system errors only as text. A missing or truncated database file counts as corruption, and so does
  // anything that LevelDB cannot parse.
  const isCorruption =
    /^(Invalid argument|Not implemented|NotFound): /.test(message) ||
    /^IO error: .*(No such file|[Nn]ot a directory|Is a directory|Invalid argument|truncated)/s.test(message);
  return isCorruption ? new Corruption(message) : reason;
}

/**
 * The number of the newest acknowledged group, or null if the file is missing. The file has two slots, each with a
 * number and its CRC-32.
 * @throws Corruption
 */
async function acknowledgedIn(path: string): Promise<number | null> {
  let bytes: Buffer;
  try {
    bytes = await readFile(path);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  }
  const slots = [bytes.subarray(0, SLOT_BYTES), bytes.subarray(SLOT_BYTES, 2 * SLOT_BYTES)];
  const numbers = slots
    .filter(
      (slot) =>
        slot.length === SLOT_BYTES &&
        slot.readUInt32BE(NUMBER_BYTES) === crc32(slot.subarray(0, NUMBER_BYTES), 1),
    )
    .map((slot) => Number(slot.readBigUInt64BE()));
  if (numbers.length === 0) throw new Corruption('the file highwater is not readable');
  return Math.max(...numbers);
}
