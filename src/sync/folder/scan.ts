import {
  INDEX_FILE,
  isAttributesEntry,
  isIgnoreFile,
  isOutside,
  isTemporary,
  OWN_FOLDER,
  type Profile,
} from '../../protocol/treeNames.js';
import {
  systemCodeOf,
  isSameStatAndCtime,
  hashesOf,
  parentOf,
  unlessRefused,
  type FileStat,
  type FileSystem,
} from './fileSystem.js';
import { forEachOf } from '../../util/concurrency.js';
import { pushAll } from '../../util/arrays.js';
import type { IgnoreRules } from './ignoreRules.js';
import type { LeftFile } from '../plan/names.js';
import { isSame, type BaseFile, type LocalFile } from '../plan/plan.js';
import { NeedsFullRound, type Scope } from '../plan/scope.js';
import type { Spellings } from './spellings.js';
import type { BaseEntry, Stamp } from './baseFormat.js';

/** A file as it was found. */
interface ScannedFile extends LocalFile {
  readonly stat: FileStat;
  readonly blockSize: number;
  readonly stamp: Stamp | undefined;
}

/** The files of the folder, as one scan found them. */
export interface Scan {
  readonly files: ReadonlyMap<string, ScannedFile>;
  /** The permissions of each subfolder, in a tree only. */
  readonly folders: ReadonlyMap<string, number>;
  /** Entries that are skipped on both sides in this round: they are unreadable, are being changed, or are not files. */
  readonly skipped: readonly LeftFile[];
  /** Ignored because a rule almost matches them. */
  readonly nearMisses: readonly LeftFile[];
  /** The ignore files in the directories that were listed, including ignored ones. */
  readonly ruleFiles: readonly string[];
  /** The ignored entries, without the content of ignored folders. A folder's path ends with a slash, here and in `held`. */
  readonly ignored: readonly string[];
  /** The entries that were not read, because they are held back. */
  readonly held: readonly string[];
  /** The subfolders that a flat sync skips: no file from the store can take these names. */
  readonly occupied: ReadonlySet<string>;
  /** Subfolders that are mount points, including former ones that are missing now. */
  readonly mounts: readonly string[];
  /** Subfolders whose file system is not mounted now: their files are absent, not deleted. */
  readonly unmounted: readonly string[];
  /** Subfolders whose content is unknown. */
  readonly closed: readonly string[];
  /** Files that a killed client has left among the user's. */
  readonly temporaries: readonly string[];
  /** Whether a name is skipped on both sides, because of the user's rules or because its folder cannot be read. */
  readonly isIgnored: (name: string) => boolean;
}

interface ScanOptions extends IgnoreRules {
  readonly profile: Profile;
  readonly blockSize: number;
  readonly base: ReadonlyMap<string, BaseEntry>;
  readonly spellings: Spellings;
  /** The mount points that the last sync saw. */
  readonly mounts: readonly string[];
  readonly nowMs: () => number;
  readonly scope?: Scope;
  /** Whether a path that is not ignored must not be uploaded. */
  readonly isHeldBack: (path: string) => boolean;
}

type FileOptions = Pick<ScanOptions, 'base' | 'blockSize' | 'nowMs'>;

const FILES_AT_ONCE = 8;

/** File system clocks tick every few milliseconds; those that record whole seconds, up to every two seconds. */
const FINE_TICK_MS = 50;
const COARSE_TICK_MS = 2_000;
/** A timer may fire slightly early by the wall clock. */
const WAIT_MARGIN_MS = 5;

/** A longer list of hashes would not fit into a request to the servers, which take 8 MiB of XML by default. */
const BLOCKS_MAX = 65_536;

/** The block size of a file of `size` bytes: the wanted one, doubled until there are few enough blocks. */
export function blockSizeFor(size: number, wanted: number): number {
  let blockSize = wanted;
  while (size > blockSize * BLOCKS_MAX) blockSize *= 2;
  return blockSize;
}

const NOT_UTF8 = 'the name is not UTF-8';

const UNMOUNTED =
  'another disk was mounted here at the last sync: mount it, or fetch its files again with --allow other-folder';

export const NOT_A_FILE = 'it is neither a file nor a folder';

/** Why a file has to wait. */
export const BUSY = 'it is being changed at this moment';

/** The content of every file of the folder; those whose stat is the one in the base are not read again. */
export async function scanFolder(files: FileSystem, options: ScanOptions): Promise<Scan> {
  const findings = noFindings();
  const { skipped, closed, others, mounts } = findings;
  const device = options.profile === 'tree' ? (await files.stat(''))?.device : undefined;
  await findFiles(files, '', device, options, findings);
  const found = await readFiles(files, findings, options);
  const missedIn = foldersWithMissingFiles(options.base, found);
  // A folder that was moved to another disk often leaves a link behind: its files are hidden, not deleted.
  pushAll(
    closed,
    others.filter((name) => missedIn.has(name)),
  );
  const hidden = new Set(closed);
  const isIgnored = (name: string): boolean => options.isIgnored(name) || isInside(name, hidden);
  const missed = options.mounts.filter((folder) => !mounts.includes(folder) && missedIn.has(folder));
  const unmounted = missed.filter((folder) => options.profile === 'tree' && !isIgnored(`${folder}/`));
  pushAll(closed, unmounted);
  for (const folder of unmounted) hidden.add(folder);
  pushAll(
    skipped,
    unmounted.map((name) => ({ name, reason: UNMOUNTED })),
  );
  return { ...findings, files: found, mounts: [...mounts, ...missed].sort(), unmounted, isIgnored };
}

/**
 * Like {@link scanFolder}, for the scope in these directories, without the content of their subfolders.
 *
 * @throws NeedsFullRound if a directory cannot be read, or a directory or mount on its path has changed
 */
export async function scanScope(
  files: FileSystem,
  directories: readonly string[],
  options: ScanOptions & { readonly scope: Scope },
): Promise<Scan> {
  const { mounts, isIgnored } = options;
  const findings = noFindings();
  const deviceOf = async (path: string): Promise<string | undefined> => {
    const stat = await files.stat(path);
    const isMount = path !== '' && stat?.device !== (await deviceOf(parentOf(path)));
    if (stat?.kind !== 'directory' || isMount !== mounts.includes(path)) throw new NeedsFullRound();
    return stat.device;
  };
  try {
    for (const directory of directories)
      await findFiles(files, directory, await deviceOf(directory), options, findings);
  } catch (error) {
    throw systemCodeOf(error) === '' ? error : new NeedsFullRound();
  }
  return { ...findings, files: await readFiles(files, findings, options), mounts, unmounted: [], isIgnored };
}

function isInside(name: string, folders: ReadonlySet<string>): boolean {
  if (folders.size === 0) return false;
  for (let at = parentOf(name); at !== ''; at = parentOf(at)) if (folders.has(at)) return true;
  return false;
}

function noFindings(): Findings {
  return {
    ...{ names: [], folders: new Map(), skipped: [], nearMisses: [], ruleFiles: [], occupied: new Set() },
    ...{ ignored: [], held: [], closed: [], others: [], mounts: [], temporaries: [] },
  };
}

async function readFiles(
  files: FileSystem,
  { names, others, skipped }: Findings,
  options: FileOptions,
): Promise<Map<string, ScannedFile>> {
  const found = new Map<string, ScannedFile>();
  for (const name of others) skipped.push({ name, reason: NOT_A_FILE });
  await forEachOf(names, FILES_AT_ONCE, async (name) => {
    const outcome = await scanFile(files, name, options).catch(outcomeOf);
    if (typeof outcome === 'string') skipped.push({ name, reason: outcome });
    else if (outcome !== undefined) found.set(name, outcome);
  });
  return found;
}

/** The folders, at any depth, of the files that are in the base but missing locally. */
export function foldersWithMissingFiles(
  base: ReadonlyMap<string, BaseFile>,
  here: ReadonlyMap<string, unknown>,
): Set<string> {
  const folders = new Set<string>();
  for (const [name, { content }] of base) {
    if (content === null || here.has(name) || isAttributesEntry(name)) continue;
    for (let at = parentOf(name); at !== ''; at = parentOf(at)) folders.add(at);
  }
  return folders;
}

/**
 * Reads files again that were changed too recently for a stamp, as every download is: giving a file its name changes
 * the ctime, so an edit in the same clock tick would be invisible. Waits for that tick to end first.
 *
 * @returns the files that could be read
 */
export async function rescanFiles(
  files: FileSystem,
  names: Iterable<string>,
  options: FileOptions & {
    readonly sleep: (ms: number) => Promise<void>;
    readonly isStopping: () => boolean;
  },
): Promise<Map<string, ScannedFile>> {
  const { nowMs, sleep, isStopping } = options;
  const due: string[] = [];
  let waitMs = 0;
  for (const name of names) {
    const stat = await unlessRefused(files.stat(name));
    const remainingMs = stat === undefined ? Infinity : racyUntilMs(stat) + WAIT_MARGIN_MS - nowMs();
    // The file is gone, or is dated in the future.
    if (remainingMs > COARSE_TICK_MS + 2 * WAIT_MARGIN_MS) continue;
    due.push(name);
    waitMs = Math.max(waitMs, remainingMs);
  }
  if (waitMs > 0 && !isStopping()) await sleep(waitMs);
  const found = new Map<string, ScannedFile>();
  await forEachOf(due, FILES_AT_ONCE, async (name) => {
    const outcome = isStopping() ? undefined : await scanFile(files, name, options).catch(outcomeOf);
    if (typeof outcome === 'object') found.set(name, outcome);
  });
  return found;
}

/** The stat by which a file's content can be recognized later. Undefined if another change could leave it the same. */
function stampOf(stat: FileStat, nowMs: number): Stamp | undefined {
  const { size, mtimeMs, inode, ctimeMs } = stat;
  return nowMs > racyUntilMs(stat) ? { size, mtimeMs, inode, ctimeMs } : undefined;
}

/** The time until which another change could get the same timestamps. On FAT, the ctime alone proves nothing. */
function racyUntilMs({ mtimeMs, ctimeMs = mtimeMs }: FileStat): number {
  const tickEndMs = (ms: number): number => ms + (ms % 1000 === 0 ? COARSE_TICK_MS : FINE_TICK_MS);
  return Math.max(tickEndMs(mtimeMs), tickEndMs(ctimeMs));
}

interface Findings {
  readonly names: string[];
  readonly folders: Map<string, number>;
  readonly skipped: LeftFile[];
  readonly nearMisses: LeftFile[];
  readonly ruleFiles: string[];
  readonly ignored: string[];
  readonly held: string[];
  readonly occupied: Set<string>;
  readonly closed: string[];
  /** Neither files nor folders. */
  readonly others: string[];
  readonly mounts: string[];
  readonly temporaries: string[];
}

async function findFiles(
  files: FileSystem,
  directory: string,
  device: string | undefined,
  options: ScanOptions,
  findings: Findings,
): Promise<void> {
  const { profile, isIgnored, doubtAbout } = options;
  const entries = await files.list(directory);
  for (const { name: part, kind } of entries) {
    const listed = directory === '' ? part : `${directory}/${part}`;
    if (isIgnoreFile(part)) findings.ruleFiles.push(listed);
    if (options.scope?.has(listed) === false) continue;
    const known = options.spellings.otherFormOf(listed);
    const name = known !== undefined && (await isOneFile(files, listed, known, entries)) ? known : listed;
    if (profile === 'tree' && isAttributesEntry(name))
      findings.skipped.push({
        name,
        reason: 'the name is reserved: the store keeps permissions and times under it',
      });
    if (kind === 'file' && isTemporary(name)) findings.temporaries.push(name);
    const path = kind === 'directory' ? `${name}/` : name;
    const isSkippedFolder = kind === 'directory' && profile === 'classic';
    if (isSkippedFolder && name !== OWN_FOLDER && name !== INDEX_FILE && !isIgnored(path))
      findings.occupied.add(name);
    else if (isOutside(name, profile)) continue;
    else if (isIgnored(path)) {
      findings.ignored.push(path);
      const reason = isSkippedFolder ? undefined : doubtAbout?.(path);
      if (reason !== undefined) findings.nearMisses.push({ name, reason });
    } else if (options.isHeldBack(path)) {
      findings.held.push(path);
      if (kind === 'directory') findings.closed.push(name);
    } else if (kind === 'file') findings.names.push(name);
    else if (kind === 'other') findings.others.push(name);
    else await findInFolder(files, name, device, options, findings);
  }
}

async function findInFolder(
  files: FileSystem,
  name: string,
  parentDevice: string | undefined,
  options: ScanOptions,
  findings: Findings,
): Promise<void> {
  try {
    const stat = await files.stat(name);
    if (stat === undefined) {
      if (isUnreadable(name)) findings.skipped.push({ name, reason: NOT_UTF8 });
      return;
    }
    findings.folders.set(name, stat.mode);
    if (stat.device !== parentDevice) findings.mounts.push(name);
    if (options.scope === undefined) await findFiles(files, name, stat.device, options, findings);
  } catch (error) {
    if (systemCodeOf(error) === '') throw error;
    findings.skipped.push({ name, reason: cannotBeRead(systemCodeOf(error)) });
    findings.closed.push(name);
  }
}

/** Whether the file system treats two Unicode forms of a name as one. @param entries the directory of `listed` */
async function isOneFile(
  files: FileSystem,
  listed: string,
  known: string,
  entries: readonly { readonly name: string }[],
): Promise<boolean> {
  const stat = await unlessRefused(files.stat(known));
  if (stat === undefined) return false;
  const part = known.slice(known.lastIndexOf('/') + 1);
  // Not every file system has inode numbers that can be compared.
  if (parentOf(known) === parentOf(listed)) return !entries.some(({ name }) => name === part);
  return stat.inode === (await unlessRefused(files.stat(listed)))?.inode;
}

/** The file, or why it is skipped; undefined when it is gone. */
async function scanFile(
  files: FileSystem,
  name: string,
  { base, blockSize: wanted, nowMs }: FileOptions,
): Promise<ScannedFile | string | undefined> {
  const stat = await files.stat(name);
  if (stat === undefined) return isUnreadable(name) ? NOT_UTF8 : undefined;
  if (stat.kind !== 'file') return BUSY;
  const blockSize = blockSizeFor(stat.size, wanted);
  const entry = base.get(name);
  const { mtimeMs } = stat;
  if (entry !== undefined && isStamped(entry, stat)) {
    const { content } = entry;
    if (content !== null) return { content, mtimeMs, stat, blockSize: entry.blockSize, stamp: entry.stamp };
  }
  // Reading starts now. If the clock has ticked since the last change, any later change gets a different time.
  const stamp = stampOf(stat, nowMs());
  const file = await files.open(name);
  try {
    let usedSize = entry?.blockSize ?? blockSize;
    let content = await hashesOf(file, usedSize, stat.size);
    // A different block size alone is not a change; only a changed file is split again.
    if (usedSize !== blockSize && !isSame(content, entry?.content ?? null)) {
      usedSize = blockSize;
      content = await hashesOf(file, usedSize, stat.size);
    }
    if (!isSameStatAndCtime(stat, await files.stat(name))) return BUSY;
    return { content, mtimeMs, stat, blockSize: usedSize, stamp };
  } finally {
    await file.close();
  }
}

function outcomeOf(error: unknown): string | undefined {
  const code = systemCodeOf(error);
  if (code === 'ENOENT') return undefined;
  if (code === 'ELOOP') return BUSY;
  if (code === '') throw error;
  return cannotBeRead(code);
}

function cannotBeRead(code: string): string {
  return `it cannot be read (${code})`;
}

/** Whether a name that cannot be found may contain invalid UTF-8, which Node.js replaces with U+FFFD. */
function isUnreadable(name: string): boolean {
  return name.includes('\ufffd');
}

/** Whether a file is certain to have the content of its entry. */
export function isStamped({ stamp }: BaseEntry, { size, mtimeMs, inode, ctimeMs }: FileStat): boolean {
  return (
    stamp?.size === size && stamp.mtimeMs === mtimeMs && stamp.inode === inode && stamp.ctimeMs === ctimeMs
  );
}
