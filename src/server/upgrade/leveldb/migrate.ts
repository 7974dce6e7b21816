import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { newIdentity } from '../../../raft/membership/bootstrap.js';
import { MIGRATED } from '../../../raft/membership/clusterCheck.js';
import type { Entry, Identity } from '../../../raft/types.js';
import { decodeCommand } from '../../stateMachine/entry/forms.js';
import { requireOwner, type DirectoryOwner } from '../../storage/directory.js';
import { DirectoryLock } from '../../storage/directoryLock.js';
import { PRIVATE_DIRECTORY, syncDirectory } from '../../storage/fileSystem.js';
import { idOf } from '../../storage/logMeta.js';
import { WriteAheadLog } from '../../storage/writeAheadLog.js';
import { Corruption, storageErrorOf, unusable } from '../../storage/storage.js';
import { codeOf } from '../../../util/errors.js';
import { LevelDatabase, meaningOf } from './levelDatabase.js';

/** The database folder of release 0.1, and its file with the number of the newest acknowledged group. */
const LEVEL = 'level';
const HIGHWATER = 'highwater';
/** Where both are kept after the migration. */
const KEPT = 'level.26f7e91';
/** Where the new files are built. */
const WORK = 'migrating';

/**
 * Migrates a data directory of release 0.1, a LevelDB, to the current format. Returns the path where the old database
 * is kept, or null if there is nothing to migrate.
 *
 * The new files are built in a separate folder. Then the old database is renamed, which is the commit point. After a
 * crash before that point, the old directory is valid and the next start begins again. After it, the new files are
 * valid and the next start finishes moving them into place.
 * @throws StorageError
 */
export async function migrate(directory: string, claimant: DirectoryOwner): Promise<string | null> {
  // `WriteAheadLog.open` reports any problem with the directory itself.
  if (!isOlder(await readdir(directory).catch(() => []))) return null;
  try {
    const lock = await DirectoryLock.acquire(directory);
    try {
      const names = await namesIn(directory);
      // Another process may have done it in the meantime.
      if (!isOlder(names)) return null;
      if (names.includes(LEVEL)) {
        refuseSecondLog(directory, names);
        await convert(directory, claimant);
        await syncDirectory(directory);
        await rename(join(directory, LEVEL), join(directory, KEPT));
        await syncDirectory(directory);
      } else if (!names.includes(KEPT)) throw new Corruption(`the folder ${LEVEL} is missing`);
      await moveIntoPlace(directory);
      return join(directory, KEPT);
    } finally {
      lock.release();
    }
  } catch (error) {
    throw storageErrorOf(directory, 'migrate', meaningOf(directory, error));
  }
}

function isOlder(names: readonly string[]): boolean {
  return names.includes(LEVEL) || names.includes(WORK);
}

/** With two logs in one directory, only the operator knows which one is valid. */
function refuseSecondLog(directory: string, names: readonly string[]): void {
  const second = names.find((name) => name === KEPT || /^(owner|acknowledged|log-\d+)$/.test(name));
  if (second !== undefined)
    throw unusable(
      directory,
      `it holds ${LEVEL}, the log of an older version, and also ${second}`,
      'move one of the two logs to another place',
    );
}

/** Builds the new files in the folder {@link WORK}. */
async function convert(directory: string, claimant: DirectoryOwner): Promise<void> {
  const work = join(directory, WORK);
  await rm(work, { recursive: true, force: true });
  await mkdir(work, PRIVATE_DIRECTORY);
  const copy = join(work, LEVEL);
  const paths = { level: join(directory, LEVEL), highwater: join(directory, HIGHWATER) };
  try {
    const database = await LevelDatabase.open(directory, paths, copy);
    try {
      if (database.identity !== null) await requireOwner(directory, database.identity, claimant);
      await write(database, join(work, 'new'), claimant);
    } finally {
      await database.close();
    }
    await rm(copy, { recursive: true });
  } catch (error) {
    await rm(work, { recursive: true, force: true });
    throw error;
  }
}

/** Writes the whole content of the database to a directory in the current format. */
async function write(database: LevelDatabase, to: string, claimant: DirectoryOwner): Promise<void> {
  const { hardState, before, snapshot } = database.meta;
  const { server, servers } = database.identity ?? claimant;
  const storage = await WriteAheadLog.open(to, { server, servers });
  try {
    if (snapshot !== null)
      await promisify(storage.stage.bind(storage))({
        last: snapshot.last,
        chunks: database.chunksOf(snapshot, withSingles),
      });
    const first = {
      ...nothingNew,
      hardState,
      identity: identityOf(server, servers.length),
      snapshot: snapshot?.last ?? null,
      compactTo: before.index === 0 ? null : before,
    };
    await promisify(storage.persist.bind(storage))({ ...first, last: before });
    for await (const entries of database.entries())
      await promisify(storage.persist.bind(storage))({
        ...nothingNew,
        appended: entries.map(translated),
        last: idOf(entries.at(-1) ?? before),
      });
  } finally {
    await new Promise((resolve) => storage.close(resolve));
  }
}

const nothingNew = {
  number: 0,
  hardState: null,
  identity: null,
  snapshot: null,
  truncateFrom: null,
  compactTo: null,
  appended: [],
} as const;

/**
 * Clusters of release 0.1 had no id. All their servers derive the same id, so that they recognize each other and a
 * server with an empty directory joins as a learner. The id does not depend on addresses, which may differ between the
 * servers' cluster files. The directory id is derived too: if an old directory is migrated a second time, after its
 * server has acknowledged more entries, it is detected as rolled back.
 */
function identityOf(server: number, serverCount: number): Identity {
  const cluster = `${MIGRATED}${serverCount}`;
  return { ...newIdentity(`${cluster}-${server}`), cluster, standing: 'voter' };
}

/**
 * Marks the requests that open a session. In release 0.1 every client chose its own name and opened its session with
 * request 1, even if the name was all digits, a form that only servers assign now. The mark is part of the command, so
 * that all servers agree regardless of where they get the entry from.
 */
function translated(entry: Entry): Entry {
  const { command } = entry;
  const isOpening = command.endsWith(FIRST) && decodeCommand(command)?.request?.sequence === 1;
  return isOpening ? { ...entry, command: command.slice(0, -FIRST.length) + OPENING } : entry;
}

/** How such a command ends, before and after the translation. */
const FIRST = ',"sequence":1}}';
const OPENING = ',"sequence":1,"opens":true}}';

/** Converts single requests in a snapshot chunk to `n` records. Release 0.1 stored them as sessions with sequence 0. */
function withSingles(chunk: string): string {
  const records = JSON.parse(chunk) as readonly unknown[];
  return JSON.stringify(records.map((record) => (isSingle(record) ? { n: record.s } : record)));
}

function isSingle(record: unknown): record is { readonly s: readonly unknown[] } {
  const isSession = typeof record === 'object' && record !== null && 's' in record;
  return isSession && Array.isArray(record.s) && record.s[1] === 0;
}

/**
 * Moves the new files into place, `owner` last because it makes the directory valid, and moves the remaining old file
 * aside.
 */
async function moveIntoPlace(directory: string): Promise<void> {
  const made = join(directory, WORK, 'new');
  const names = await namesIn(made);
  const inOrder = [...names.filter((name) => name !== 'owner'), ...names.filter((name) => name === 'owner')];
  if ((await namesIn(directory)).includes(HIGHWATER))
    await rename(join(directory, HIGHWATER), join(directory, KEPT, HIGHWATER));
  for (const name of inOrder) {
    if (name === 'owner') await syncDirectory(directory);
    await rename(join(made, name), join(directory, name));
  }
  await syncDirectory(directory);
  await rm(join(directory, WORK), { recursive: true });
  await syncDirectory(directory);
}

async function namesIn(directory: string): Promise<readonly string[]> {
  try {
    return await readdir(directory);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return [];
    throw error;
  }
}
