import { join, resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { hasRecordedChanges, isDirectory } from '../../backup/backupAt.js';
import { BackupSource } from '../../backup/backupSource.js';
import { type BackupSummary, readFiles, summarizeBackup } from '../../backup/backupSummary.js';
import { type ClusterId, otherClusterWarnings, readCatalog } from '../../backup/catalog.js';
import { latestEntry } from '../../backup/changes/moments.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { extractBackup } from '../../backup/extract.js';
import { FIRST_REVISION_MAX, describeTimeline } from '../../backup/newTimeline.js';
import { pruneBackups } from '../../backup/prune.js';
import { restoreBackup, type RestoreTarget } from '../../backup/restore.js';
import { adoptNewestTokens, describeTokens } from '../../backup/restoredTokens.js';
import { saveBackup } from '../../backup/save.js';
import { blocksText, namesUsing, SavedBlocks } from '../../backup/savedBlocks.js';
import { blockLocationOf } from '../../config/bucketLocation.js';
import { type ClusterConfig, serverOf } from '../../config/clusterFile.js';
import { shellWord } from '../../util/shellWord.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import type { Moment } from '../../protocol/history.js';
import { BlockStoreFullError } from '../../server/blocks/blockStore.js';
import { BlocksUnavailableError } from '../../server/blocks/clusterBlocks.js';
import { S3BlockStore } from '../../server/blocks/s3BlockStore.js';
import { makeDirectory } from '../../server/storage/directory.js';
import { StorageError } from '../../server/storage/storage.js';
import { messageOf } from '../../util/errors.js';
import { counted } from '../../util/format.js';
import { parseAge, parseDuration, parseInterval } from '../shared/duration.js';
import { CLUSTER_HELP, findMembers, readCluster } from '../shared/clusterArgument.js';
import { CommandError, EXIT, print, warn, UsageError } from '../shared/command.js';
import { MOMENT_HELP, parseMoment, timeText } from '../shared/moment.js';
import { withProgress } from '../shared/progress.js';
import { type AbsentFlags, absentOption, requireContents } from './absentBlocks.js';
import {
  checkDirectory,
  type CheckFlags,
  followCluster,
  foundText,
  readMoment,
  requireRevision,
  retireFollower,
} from './followCommand.js';

interface SaveFlags extends AbsentFlags {
  readonly timeout: number;
}

interface PruneFlags {
  readonly keepLast?: number;
  readonly keepWithin?: number;
  readonly dryRun?: boolean;
}

interface RestoreFlags extends AbsentFlags {
  readonly dataDir: string;
  readonly at?: Moment;
  readonly blocks?: string;
  readonly reusePrefix?: boolean;
  readonly firstRevision?: number;
}

const EXIT_CODES = {
  damaged: EXIT.failure,
  failed: EXIT.failure,
  usage: EXIT.usage,
  noLeader: EXIT.noLeader,
} as const;

export function backupCommand(program: Command): void {
  const backup = program
    .command('backup')
    .description(
      'save or follow a running cluster with its blocks, check or prune backups, extract files, or make a new cluster from one',
    );
  backup
    .command('save')
    .description('add a backup to a directory, with the blocks that are not there yet')
    .argument('<config>', CLUSTER_HELP)
    .argument('<folder>', 'directory of the backups')
    .addOption(
      new Option('--timeout <duration>', 'give up when no server can answer for this long')
        .argParser(parseDuration)
        .default(30_000, '30s'),
    )
    .option('--allow-missing-blocks', 'skip blocks whose only copy may be on a server that is down')
    .addOption(absentOption())
    .action((config: string, folder: string, flags: SaveFlags) =>
      explained(`cannot save to ${folder}`, () => save(config, folder, flags)),
    );
  backup
    .command('follow')
    .description(
      'record every change of the cluster into a backup directory until stopped, so that any moment can be restored',
    )
    .argument('<config>', CLUSTER_HELP)
    .argument('<folder>', 'directory of the backups')
    .addOption(
      new Option('--base-every <age>', 'save a new base (a full backup) at least this often')
        .argParser(parseInterval)
        .default(86_400_000, '1d'),
    )
    .option('--allow-missing-blocks', 'skip blocks whose only copy may be on a server that is down')
    .action((config: string, folder: string, flags: { baseEvery: number; allowMissingBlocks?: boolean }) =>
      explained(`cannot record in ${folder}`, () => followCluster(config, folder, flags)),
    );
  backup
    .command('retire')
    .description(
      'tell the servers that backup follow has been stopped permanently, so that they stop warning that the backup is behind',
    )
    .argument('<config>', CLUSTER_HELP)
    .action((config: string) => retireFollower(config));
  backup
    .command('check')
    .description('read a backup and all its blocks; exit code 1 when anything is missing or corrupt')
    .argument('<backup>', 'its .jsonl file, or the directory of backup follow')
    .option(
      '--max-age <duration>',
      'also fail if the last restorable moment, or the newest backup in a directory, is older than this, such as 5m',
      parseDuration,
    )
    .option(
      '--quick',
      'only list the periods that backup follow has recorded, without reading the full backups and their blocks',
    )
    .addOption(absentOption())
    .action((path: string, flags: CheckFlags) => explained(`cannot check ${path}`, () => check(path, flags)));
  backup
    .command('extract')
    .description('write the files of a backup into a directory; exit code 1 when any cannot be written')
    .argument('<backup>', 'its .jsonl file, or a directory of backups to take the newest')
    .argument('[prefix]', 'only the files whose names begin with this text', '')
    .requiredOption(
      '--to <dir>',
      'the directory; it is created if necessary, and nothing in it is overwritten',
    )
    .addOption(momentOption())
    .action((file: string, prefix: string, { to, at }: { readonly to: string; readonly at?: Moment }) =>
      explained(`cannot extract to ${to}`, () => extract(file, prefix, to, at)),
    );
  backup
    .command('prune')
    .description(
      'delete old backups, and the blocks that no remaining backup needs; the latest backup of each cluster is always kept',
    )
    .argument('<folder>', 'directory of the backups')
    .option('--keep-last <count>', 'keep this many of the latest backups', parseCount)
    .option(
      '--keep-within <duration>',
      'keep every backup and every restorable moment up to this age, such as 30d',
      parseAge,
    )
    .option('--dry-run', 'only print what would be deleted')
    .action((folder: string, flags: PruneFlags) =>
      explained(`cannot prune ${folder}`, () => prune(folder, flags)),
    );
  backup
    .command('restore')
    .description('make the data directories of a new cluster, of any number of servers, from a backup')
    .argument('<backup>', 'its .jsonl file, or the directory of backup follow')
    .argument('<config>', 'cluster file of the new cluster')
    .argument('<id>', 'number of the one server to restore, or "all"')
    .requiredOption(
      '--data-dir <dir>',
      'an empty or new directory; with "all", server N gets serverN inside it',
    )
    .option(
      '--blocks <url>',
      'put the blocks into an object store; the URL is the same as for server --blocks',
    )
    .option(
      '--reuse-prefix',
      'with --blocks: accept a prefix that already holds blocks; use this only if no other cluster will use that prefix again',
    )
    .option('--allow-missing-blocks', 'restore even if blocks of the backup are missing or damaged')
    .addOption(absentOption())
    .addOption(firstRevisionOption())
    .addOption(momentOption())
    .action((file: string, config: string, id: string, flags: RestoreFlags) =>
      explained(`cannot restore to ${flags.dataDir}`, () => restore(file, config, id, flags)),
    );
}

function momentOption(): Option {
  return new Option('--at <when>', `use an earlier moment instead of the latest: ${MOMENT_HELP}`).argParser(
    parseMoment,
  );
}

export function firstRevisionOption(): Option {
  return new Option(
    '--first-revision <number>',
    'the first revision of the new cluster, which must be higher than every revision of the lost cluster (default: derived from the clock)',
  ).argParser((text) => {
    if (/^[1-9]\d*$/.test(text) && Number(text) <= FIRST_REVISION_MAX) return Number(text);
    throw new InvalidArgumentError(`Write a whole number from 1 to ${FIRST_REVISION_MAX}.`);
  });
}

async function save(config: string, folder: string, flags: SaveFlags): Promise<void> {
  const { timeout: timeoutMs, allowMissingBlocks = false } = flags;
  const { servers } = await findMembers(config, timeoutMs);
  const source = new BackupSource(servers, { timeoutMs, allowMissingBlocks });
  try {
    const saved = await withProgress('saving', 'blocks', (progress) => saveBackup(source, folder, progress));
    warnOfOtherClusters(folder, saved.header.cluster);
    print(`${saved.file}: ${contentText(saved, saved.blocks)} (${saved.fetched} new)`);
    requireContents(
      await namesUsing(readFiles(saved.file), saved.absent),
      flags,
      'everything else is saved, but ',
    );
  } finally {
    source.close();
  }
}

function warnOfOtherClusters(folder: string, currentCluster: ClusterId): void {
  try {
    for (const text of otherClusterWarnings(readCatalog(folder), currentCluster)) warn(text);
  } catch (error) {
    // The save has succeeded, even if this user cannot read the files of a follower.
    if (!isOfSystem(error)) throw error;
  }
}

/** Runs an action on the blocks of a backup, with a progress bar. */
function withBlocks<Result>(
  file: string,
  label: string,
  unit: string,
  action: (saved: SavedBlocks) => Promise<Result>,
): Promise<Result> {
  return withProgress(label, unit, async (progress) => action(await SavedBlocks.beside(file, progress)));
}

async function check(path: string, flags: CheckFlags): Promise<void> {
  const { maxAge: maxAgeMs, quick } = flags;
  if (hasRecordedChanges(path)) return checkDirectory(path, flags);
  const file = maxAgeMs !== undefined && isDirectory(path) ? newestIn(path) : path;
  if (file === undefined || quick === true)
    throw new CommandError(
      `${path} has no recorded changes; start backup follow, and name its directory${file === undefined ? '' : ', or omit --quick'}`,
    );
  const backup = await withProgress('reading the backup', '', () => summarizeBackup(file));
  const { folder } = await SavedBlocks.beside(file);
  const { blocks, bytes, lost, absent } = await withBlocks(file, 'checking', 'blocks', (saved) =>
    saved.readAll(backup),
  );
  if (lost.size > 0)
    throw new BackupError(
      'damaged',
      `${file} lacks ${await blocksText(readFiles(file), lost)}: missing or damaged in ${folder}; use another backup`,
    );
  const incomplete = await namesUsing(readFiles(file), absent);
  // The files of a backup that comes through a pipe cannot be read again.
  requireContents(absent.size > 0 && incomplete.length === 0 ? [...absent] : incomplete, flags);
  const { time } = backup.header;
  if (Math.abs(Date.now() - Date.parse(time)) > (maxAgeMs ?? Infinity))
    throw new CommandError(
      `${file} was saved at ${timeText(time)}; check that backup save runs, and the clock`,
    );
  print(
    `${file} is whole${absent.size > 0 ? ', except for those contents' : ''}: ${contentText(backup, blocks)} (${counted(bytes, 'byte')})`,
  );
}

function newestIn(directory: string): string | undefined {
  const name = latestEntry(readCatalog(directory))?.backup?.name;
  return name === undefined ? undefined : join(directory, name);
}

async function extract(path: string, prefix: string, to: string, at: Moment | undefined): Promise<void> {
  if (to === '') throw new UsageError('--to needs a directory');
  const backup = await readMoment(path, at, '--at', at === undefined);
  if ('period' in backup || at !== undefined) warn(foundText(backup));
  else if (backup.file !== path) warn(`using the newest backup, ${backup.file}`);
  const { written, unchanged, skipped } = await withBlocks(backup.file, 'extracting', 'files', (saved) =>
    extractBackup(backup, saved, prefix, to),
  );
  for (const { name, reason } of skipped) warn(`skipped ${JSON.stringify(name)}: ${reason}`);
  const keys = backup.state.keys.size;
  if (keys > 0 && prefix === '')
    warn(
      `extract writes only files; to get the backup's ${counted(keys, 'key')}, use backup restore or revert --from-backup`,
    );
  print(
    `extracted ${counted(written, 'file')} to ${to}${unchanged === 0 ? '' : `; ${unchanged} already there`}`,
  );
  if (skipped.length > 0) throw new CommandError(`${counted(skipped.length, 'file')} could not be extracted`);
}

async function prune(folder: string, flags: PruneFlags): Promise<void> {
  if (flags.keepLast === undefined && flags.keepWithin === undefined)
    throw new UsageError('say which backups to keep: give --keep-last, --keep-within or both');
  const { files, changes, blocks, bytes, kept, unreadable, damage, spared } = await pruneBackups(
    folder,
    flags,
  );
  const deleted = flags.dryRun === true ? 'would delete' : 'deleted';
  for (const file of files) print(`${deleted} ${file}`);
  if (changes > 0) print(`${deleted} ${counted(changes, 'file')} of changes that no kept moment needs`);
  print(
    `${deleted} ${counted(files.length, 'backup')} and ${counted(blocks, 'block')} (${counted(bytes, 'byte')}); ` +
      `${counted(kept, 'backup')} kept`,
  );
  for (const { name, reason } of spared)
    warn(
      `warning: kept ${join(folder, name)}, ${reason}; if you no longer need it, delete that file, and prune again`,
    );
  if (damage !== undefined)
    throw new CommandError(
      `the blocks are kept, because ${damage}; copy that file back, or prune again after it has expired`,
    );
  const [first, ...others] = unreadable;
  if (first !== undefined)
    warn(
      `warning: the blocks are kept, because ${JSON.stringify(first)}${others.length > 0 ? ` and ${counted(others.length, 'other file')}` : ''} ` +
        `may hold a backup that is packed, encrypted or out of reach; to free unused blocks, move such files out of ${folder}, and prune again`,
    );
}

function parseCount(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new InvalidArgumentError('Write a whole number, at least 1.');
  return Number(text);
}

async function restore(file: string, config: string, id: string, flags: RestoreFlags): Promise<void> {
  const { blocks, reusePrefix, allowMissingBlocks, firstRevision } = flags;
  if (reusePrefix === true && blocks === undefined) throw new UsageError('--reuse-prefix needs --blocks');
  const cluster = readCluster(config);
  const directories = directoriesOf(cluster, id, flags.dataDir);
  const bucket = blocks === undefined ? undefined : new S3BlockStore(blockLocationOf(blocks, process.env));
  try {
    const isChosen = flags.at !== undefined || hasRecordedChanges(file);
    if (!isChosen && isDirectory(file))
      throw new UsageError(`${file} is a directory; name one of the .jsonl files in it`);
    const backup = await readMoment(file, flags.at, '--at', allowMissingBlocks !== true);
    if (flags.at === undefined && 'period' in backup)
      requireRevision(backup, backup.period.end.through.revision, '--at');
    if (isChosen) warn(foundText(backup));
    const saved = await withProgress('reading the tokens', '', () => adoptNewestTokens(backup, warn));
    // With "all", this directory is only the parent of the data directories, and would otherwise get the default mode.
    await makeDirectory(resolve(flags.dataDir));
    const target = { cluster, directories, bucket, reusePrefix, allowMissingBlocks, firstRevision };
    const result = await withBlocks(backup.file, 'restoring', 'blocks', (savedBlocks) =>
      restoreBackup(backup, savedBlocks, target),
    );
    const { files, keys, tokens } = backup.state;
    if (result.lost.size > 0) warn(`restored without ${await blocksText([files.list()], result.lost)}`);
    if (backup.header.bucket && blocks === undefined)
      warn(
        'the blocks are in the data directory now: do not give these servers the --blocks of the old cluster',
      );
    const content = contentText({ header: backup.header, files: files.size, keys: keys.size }, result.blocks);
    print(`restored ${content} as the new cluster ${result.cluster}`);
    print(describeTimeline(result.firstRevision));
    for (const line of describeTokens(
      tokens,
      `after ${saved.file} was saved, at ${timeText(saved.header.time)},`,
    ))
      print(line);
    print(whatToDo(config, id, flags, directories.size < withoutPlaceholders(cluster.servers).length));
    requireContents(
      await namesUsing([files.list()], result.absent),
      flags,
      'everything else is restored, and the cluster can start, but ',
    );
  } finally {
    bucket?.close();
  }
}

function directoriesOf(cluster: ClusterConfig, id: string, dataDir: string): RestoreTarget['directories'] {
  if (id !== 'all') return new Map([[serverOf(cluster, id), dataDir]]);
  return new Map(
    withoutPlaceholders(cluster.servers).map((server) => [server, join(dataDir, `server${server.id}`)]),
  );
}

function whatToDo(config: string, id: string, { dataDir, blocks }: RestoreFlags, isAlone: boolean): string {
  const start = [
    ...(id === 'all' ? ['surfstore', 'cluster', config] : ['surfstore', 'server', config, id]),
    ...['--data-dir', dataDir],
    ...(blocks === undefined ? [] : ['--blocks', blocks]),
  ];
  const others = isAlone
    ? '\nRestore no other server: start them on empty directories, with --join and this cluster file. They join as learners.' +
      `\nServer ${id} serves at once as the only voter: writes rest on its disk alone until the others have caught up.`
    : '';
  return `Stop the old cluster, then, with your usual flags (such as --tls and --tokens): ${start.map(shellWord).join(' ')}${others}`;
}

function contentText(
  { header, files, keys }: Pick<BackupSummary, 'header' | 'files' | 'keys'>,
  blocks: number,
): string {
  const parts = [counted(files, 'file'), counted(keys, 'key'), counted(blocks, 'block')];
  return `entry ${header.index}, ${parts.join(', ')}`;
}

/** Ends the command with one line for every error that is not a bug. */
export async function explained<Result>(doing: string, action: () => Promise<Result>): Promise<Result> {
  try {
    return await action();
  } catch (error) {
    if (error instanceof BackupError) throw new CommandError(error.message, EXIT_CODES[error.kind]);
    if (error instanceof BlockStoreFullError)
      throw new CommandError(
        `${doing}: there is not enough space for the blocks; free some space, and run it again`,
      );
    if (error instanceof BlocksUnavailableError || isOfSystem(error))
      throw new CommandError(`${doing}: ${messageOf(error)}`);
    throw error;
  }
}

function isOfSystem(error: unknown): boolean {
  if (!(error instanceof Error) || error instanceof StorageError) return false;
  return 'syscall' in error || isOfSystem(error.cause);
}
