import { randomBytes } from 'node:crypto';
import { mkdir, open, readdir, readFile, readlink, rename, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import { printableWord } from '../../config/advice.js';
import type { ConfigurationRecord } from '../../raft/membership/configuration.js';
import type { Entry } from '../../raft/types.js';
import { utf8Text } from '../../util/utf8.js';
import { codeOf } from '../../util/errors.js';
import {
  ACKNOWLEDGED,
  isLockName,
  isSystemName,
  NEW_OWNER,
  OWNER,
  segmentsAmong,
  snapshotsAmong,
} from './fileNames.js';
import { PRIVATE_DIRECTORY, PRIVATE_FILE, syncDirectory } from './fileSystem.js';
import { Corruption, unusable } from './storage.js';

/**
 * The data format at feature level 0; formats 1 and 2 were LevelDB databases. Each feature level adds one, so that a
 * version that would misread the directory refuses to open it.
 */
const FORMAT = 3;

/** The owner of a data directory: the server's id, and the "host:port" of every server in the cluster, in order. */
export interface DirectoryOwner {
  readonly server: number;
  readonly servers: readonly string[];
  /** Whether two lists name the same servers; by default they are compared as strings. */
  readonly areSame?: (stored: readonly string[], given: readonly string[]) => boolean;
  /** Whether the lists differ only because servers have moved, so that the new list is stored. By default never. */
  readonly isMove?: (stored: readonly string[], given: readonly string[]) => boolean;
  /** Whether another list is acceptable for a log with this configuration, and is stored. By default never. */
  readonly fits?: (stored: readonly string[], configuration: ConfigurationRecord) => boolean;
  /** Whether the server's state machine knows the command of an entry; by default it knows all. */
  readonly isKnown?: (entry: Entry) => boolean;
  /** The highest feature level that this version supports. @default 0 */
  readonly level?: number;
  /** The feature level required by a command, or by the snapshot that begins with this chunk. By default 0. */
  readonly levelIn?: (text: string) => number;
}

/** The content of the file `owner`. */
interface StoredOwner extends Pick<DirectoryOwner, 'server' | 'servers'> {
  readonly format: number;
  /** The id of the log. */
  readonly log: string;
}

/** Names that this storage ignores: the block folder, and the remains of an older version's directory. */
const IGNORED_NAMES: ReadonlySet<string> = new Set(['blocks', 'level.26f7e91']);

/** The log of an older version, and the folder in which it is migrated. */
const OLDER = ['level', 'migrating'];
const LOG_ID_BYTES = 12;

/**
 * Creates the directory if it is missing, and rejects one that does not belong to this storage. A directory with an
 * `owner` file is a data directory whatever else it contains; any other must hold nothing that could be overwritten.
 * @throws StorageError, Corruption, or a file system error
 */
export async function prepareDirectory(path: string, claimant: DirectoryOwner): Promise<void> {
  await makeDirectory(resolve(path));
  const names = (await readdir(path)).filter((name) => !isSystemName(name));
  if (OLDER.some((name) => names.includes(name)))
    throw unusable(
      path,
      'an older version wrote it, in another format',
      'start its server once to migrate it',
    );
  const hasLog = segmentsAmong(names).length > 0;
  const stored = await readOwner(path).catch((error: unknown) => {
    // Without a log beside it, this is an unrelated file of the same name.
    if (error instanceof Corruption && !hasLog) return null;
    throw error;
  });
  const newest = FORMAT + (claimant.level ?? 0);
  if (stored === null) refuseForeign(path, names, hasLog, claimant);
  else if (stored.format < FORMAT || stored.format > newest)
    throw unusable(
      path,
      `a newer version wrote it, in format ${stored.format}, and this one reads format ${newest}`,
      'start the newer version, and keep this directory',
    );
}

/** The first segment is the first file that is created: without a segment, no other file can be ours. */
function refuseForeign(
  path: string,
  names: readonly string[],
  hasLog: boolean,
  claimant: DirectoryOwner,
): void {
  const isOfLog = (name: string): boolean =>
    [ACKNOWLEDGED, NEW_OWNER].includes(name) ||
    segmentsAmong([name]).length + snapshotsAmong([name]).length > 0;
  const foreign = names.filter(
    (name) => !isLockName(name) && !IGNORED_NAMES.has(name) && !(hasLog && isOfLog(name)),
  );
  if (foreign[0] === undefined) return;
  const below = `server${claimant.server}`;
  throw unusable(
    path,
    `it holds other files, such as ${foreign[0]}`,
    foreign.includes(below)
      ? `if the command cluster made it, this server's directory is ${join(path, below)}`
      : 'name an empty or a new directory',
  );
}

export function acknowledgedPathOf(directory: string): string {
  return join(directory, ACKNOWLEDGED);
}

/**
 * Reads the `owner` file; null if there is none. In that case no write was ever acknowledged from this directory,
 * because writing that file is the last step of creating it.
 * @throws Corruption
 */
export async function readOwner(path: string): Promise<StoredOwner | null> {
  const bytes = await readIfExists(join(path, OWNER));
  if (bytes === null) return null;
  // It is text: editors, Git and FTP may add a byte order mark or change its line ending without changing its content.
  const text = utf8Text(bytes, join(path, OWNER), Corruption).trim();
  const json = text.slice(text.indexOf(' ') + 1);
  if (text !== `${checksumOf(json)} ${json}`)
    throw new Corruption(
      `the checksum of the file ${OWNER} is wrong (if it was edited, undo that: --cluster-name lets servers move)`,
    );
  return JSON.parse(json) as StoredOwner;
}

/** What a log says about the cluster of its directory. */
export interface LogSummary {
  /** Whether the directory never joined a cluster and holds no entry. */
  readonly isUnused: boolean;
  /** The newest configuration, if the directory belongs to a cluster that has one. */
  readonly configuration?: ConfigurationRecord | undefined;
}

/**
 * Verifies that the stored owner of a directory is this server.
 * @param summarize reads the log; called only if the lists of servers differ
 * @returns whether the new list should be stored, as the baseline for the next change
 * @throws StorageError
 */
export async function requireOwner(
  path: string,
  { server, servers }: Pick<DirectoryOwner, 'server' | 'servers'>,
  claimant: DirectoryOwner,
  summarize: () => Promise<LogSummary> = () => Promise.resolve({ isUnused: false }),
): Promise<boolean> {
  const areSame = claimant.areSame ?? ((stored, given) => stored.join() === given.join());
  const hasChanged = !areSame(servers, claimant.servers);
  if (hasChanged && claimant.isMove?.(servers, claimant.servers) !== true) {
    const { isUnused, configuration } = await summarize();
    if (configuration === undefined || claimant.fits?.(servers, configuration) !== true)
      throw unusable(
        path,
        `it belongs to a cluster of ${servers.join(', ')}, not of ${claimant.servers.join(', ')}`,
        isUnused ? NEVER_JOINED : adviceFor(servers, claimant.servers, configuration),
      );
  }
  if (server !== claimant.server)
    throw unusable(
      path,
      `it belongs to server ${server} and this is server ${claimant.server}`,
      'give every server a directory of its own',
    );
  return hasChanged;
}

function adviceFor(
  stored: readonly string[],
  given: readonly string[],
  configuration: ConfigurationRecord | undefined,
): string {
  if (configuration === undefined && stored.length !== given.length) return OTHER_SIZE;
  if ((configuration?.members ?? stored).length === 1) return ONLY_SERVER;
  return configuration === undefined ? OTHER_ADDRESSES : otherMembersAdvice(stored, configuration);
}

/** The advice spares `blocks`: a server accepts blocks even without a cluster, and may have the only copy. */
const NEVER_JOINED =
  'it never joined a cluster, and its log is empty: if this cluster file is the right one, remove everything in the ' +
  'directory but the folder blocks, and start again';

const OTHER_SIZE =
  'give the cluster file it was made with: the number of servers of a cluster cannot change by its file alone, but ' +
  'only with surfstore member add and surfstore member remove';

const ONLY_SERVER =
  'give the cluster file it was last used with; if this server has moved, start it with --cluster-name NAME from now ' +
  'on; when you add servers, start all of them with the same --cluster-name';

const OTHER_ADDRESSES =
  'give the cluster file it was last used with, in the same order, and change fewer than half of the addresses at a ' +
  'time; if more servers have moved, or that file was wrong, start all of them with the same --cluster-name';

/** The given file may be that of another cluster, so the advice asks the members that the directory knows. */
function otherMembersAdvice(stored: readonly string[], { members }: ConfigurationRecord): string {
  const addresses = printableWord(
    members.flatMap(({ id, address }) => address ?? stored[id] ?? []).join(','),
  );
  return (
    `give the cluster file it was last used with, or the one that surfstore member list ${addresses} --file prints, in ` +
    'the same order; run surfstore member move before a server changes its address, or change fewer than half of the ' +
    'addresses at a time; if more servers have moved, start all of them with the same --cluster-name'
  );
}

/** Generates a random id for a log, which no other log will ever have. */
export function newLogId(): string {
  return randomBytes(LOG_ID_BYTES).toString('base64url');
}

/** Writes the `owner` file atomically. This is the last step of creating a directory. */
export async function writeOwner(
  path: string,
  { server, servers }: DirectoryOwner,
  log: string,
  format = FORMAT,
): Promise<void> {
  const json = JSON.stringify({ format, server, servers, log });
  const handle = await open(join(path, NEW_OWNER), 'w', PRIVATE_FILE);
  try {
    await handle.writeFile(`${checksumOf(json)} ${json}\n`);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await syncDirectory(path);
  await rename(join(path, NEW_OWNER), join(path, OWNER));
  await syncDirectory(path);
}

/** Durably raises the format number, so that versions below this feature level refuse to open the directory. */
export async function raiseFormat(path: string, level: number): Promise<void> {
  const stored = await readOwner(path);
  if (stored === null) throw new Corruption(`the file ${OWNER} is missing`);
  if (stored.format < FORMAT + level) await writeOwner(path, stored, stored.log, FORMAT + level);
}

function checksumOf(json: string): string {
  return crc32(json).toString(16).padStart(8, '0');
}

async function readIfExists(path: string): Promise<Buffer | null> {
  try {
    return await readFile(path);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

/**
 * Creates a directory and its ancestors one by one. The recursive `mkdir` of Node.js loops forever where the system
 * answers "no such file" inside an existing directory, as in /proc, and reports a read-only file system with the same
 * error.
 *
 * Ancestors get the default mode, as with `mkdir -p -m`: root may create a directory and then give it to another user.
 */
export async function makeDirectory(path: string, mode = PRIVATE_DIRECTORY): Promise<void> {
  try {
    await makeOne(path, mode);
  } catch (error) {
    if (codeOf(error) === 'ENOTDIR') throw unusable(path, 'it is not a directory', 'name a directory', error);
    const parent = dirname(path);
    if (codeOf(error) !== 'ENOENT' || parent === path) throw error;
    await makeDirectory(parent, 0o777);
    await makeOne(path, mode);
  }
}

async function makeOne(path: string, mode: number): Promise<void> {
  try {
    await mkdir(path, mode);
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
    await requireDirectory(path);
    return;
  }
  await syncDirectory(dirname(path));
}

/** The target of a symbolic link is not created: it may be on a disk that is not mounted. */
async function requireDirectory(path: string): Promise<void> {
  try {
    if ((await stat(path)).isDirectory()) return;
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
    const what = `it is not a directory, but a link to ${await readlink(path)}, which is not there`;
    throw unusable(path, what, 'mount its disk, or make that directory', error);
  }
  throw unusable(path, 'it is not a directory', 'name a directory');
}
