import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { InvalidArgumentError, Option, type Command } from 'commander';
import { StoreRefusal } from '../../client/cluster/httpBlocks.js';
import { ConfigError, readClusterFile } from '../../config/clusterFile.js';
import { SYNC_BLOCK_BYTES } from '../../protocol/blocks.js';
import type { Profile } from '../../protocol/treeNames.js';
import { EncodingError } from '../../util/utf8.js';
import { impliedProfile } from '../../sync/plan/profile.js';
import { ClientError, type ServerInfo } from '../../client/index.js';
import { safetyCheckKinds, type SafetyCheckKind } from '../../sync/plan/safetyChecks.js';
import { Limiter } from '../../sync/remote/blockTransport.js';
import { parseServerAddresses } from '../../client/cluster/addresses.js';
import { Connection } from '../../client/cluster/connection.js';
import { ClusterStore, addressesOf, findServers } from '../../sync/remote/clusterStore.js';
import { systemCodeOf, unlessRefused } from '../../sync/folder/fileSystem.js';
import { FolderError, folderRegistry, lockFolder, openFolder } from '../../sync/folder/folder.js';
import { treatOutputAs } from '../../process/stdio.js';
import { tuneV8 } from '../../process/v8.js';
import { FolderWatcher } from '../../sync/watch/folderWatcher.js';
import { ignoreRules, type IgnoreRules } from '../../sync/folder/ignoreRules.js';
import { IncrementalState } from '../../sync/watch/incremental.js';
import { MapCache } from '../../sync/remote/mapCache.js';
import { NodeFileSystem } from '../../sync/folder/nodeFileSystem.js';
import { problemOfPrefix } from '../../sync/remote/prefix.js';
import { otherSpellingInFeed, otherSpellingInMap } from '../../sync/remote/prefixSpelling.js';
import { fetchOuterFiles } from '../../sync/remote/storedRules.js';
import { TRANSFERS_AT_ONCE } from '../../sync/round.js';
import { StampSweep } from '../../sync/watch/stampSweep.js';
import { SyncState } from '../../sync/folder/state.js';
import { syncFolder } from '../../sync/syncFolder.js';
import type { SyncOptions, SyncResult } from '../../sync/syncOptions.js';
import { RELEASE, type Release } from '../../sync/folder/uncoveredPaths.js';
import { SyncSchedule, WATCH_TIMES, watchStore } from '../../sync/watch/watch.js';
import { retyped } from '../shared/advice.js';
import { CLUSTER_HELP, notACluster, readCluster } from '../shared/clusterArgument.js';
import { EXIT, CommandError, NOTE_HELP, parseNote, UsageError } from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { jsonReport, textReport, type SyncReport } from './syncOutput.js';

/** Exit codes of a sync, besides those of all commands. The contract lists these names; `brake` is a safety check. */
const SYNC_EXIT = { brake: 4, conflicts: 5, incomplete: 6, interrupted: 130 } as const;

/** A block travels in one request of at most 8 MiB. */
const BLOCK_SIZE_MAX = 8 * 1024 * 1024;

/** How long `--watch` waits before it retries a failed sync, unless a change triggers a sync earlier. */
const RETRY_MS = 30_000;

/** The interval at which an idle watch looks for changes that cause no event. */
const SWEEP_MS = 2_000;

const ALLOW_CHOICES = [...safetyCheckKinds, RELEASE] as const;

interface SyncFlags {
  readonly allow: readonly (SafetyCheckKind | Release)[];
  readonly deadline?: number;
  readonly dryRun?: boolean;
  readonly fetchMissing?: boolean;
  readonly flat?: boolean;
  readonly json?: boolean;
  readonly limit?: number;
  readonly note?: string;
  readonly prefix?: string;
  readonly trashDays: number;
  readonly tree?: boolean;
  readonly verbose?: boolean;
  readonly watch?: boolean;
}

/** The arguments of the command. */
interface SyncArguments {
  readonly server: string;
  readonly blockSize: number;
  readonly flags: SyncFlags;
}

/** A running command, and what its syncs share. */
interface SyncJob extends SyncArguments {
  /** The folder as the user named it. */
  readonly path: string;
  readonly profile: Profile;
  readonly cache: MapCache;
  /** The store of the last sync, if the next one may reuse it. */
  kept?: { readonly store: ClusterStore; readonly addresses: string } | undefined;
  connection?: Connection;
  /** A watch fetches missing files and releases paths only at its start: the flags are not meant for later changes. */
  hasSynced?: true;
  watch?: { readonly watcher: FolderWatcher; readonly incremental: IncrementalState };
  /** The rules of the last incremental round. They cache a result for each name, so a full round discards them. */
  rules?: IgnoreRules | undefined;
}

export function syncCommand(program: Command): void {
  program
    .command('sync')
    .description('synchronize a folder with the store in both directions; see docs/teams/files.md')
    .argument('<server>', CLUSTER_HELP)
    .argument('<folder>', 'the folder, which remembers --tree or --flat; a new one is synced as a tree')
    .argument('[blocksize]', 'block size in bytes', parseBlockSize, SYNC_BLOCK_BYTES)
    .option('-n, --dry-run', 'print what would be done, and change nothing')
    .addOption(
      new Option(
        '--allow <what...>',
        `sync even if this safety check fails; ${RELEASE}[=PATH] uploads local files that are no longer ignored because the ignore rules changed in the store`,
      )
        .choices(ALLOW_CHOICES)
        .argParser(parseAllow)
        .default([], 'none'),
    )
    .option(
      '--deadline <duration>',
      'give up after this time, such as 500ms, 5s or 2m (default: wait)',
      parseDuration,
    )
    .option(
      '--fetch-missing',
      'download the files that were deleted here, instead of deleting them in the store',
    )
    .option('--limit <rate>', 'limit the transfer rate, such as 2MB/s', parseRate)
    .option('--trash-days <days>', 'keep replaced and deleted files for this many days', parseDays, 30)
    .option('--tree', 'sync subfolders, permissions and times, and permit new dotfiles')
    .addOption(new Option('--flat', 'skip all of those, as the clients of the course do').conflicts('tree'))
    .option('--prefix <subfolder>', 'sync only this subfolder of the store, such as photos/', parsePrefix)
    .option('--note <text>', `${NOTE_HELP} (default: the name of this host)`, parseNote)
    .option('--json', 'print the report as lines of JSON')
    .option('-v, --verbose', 'print a line for every file')
    .addOption(
      new Option('-w, --watch', 'sync again after each change on either side, until Ctrl-C').conflicts([
        'dryRun',
        'deadline',
      ]),
    )
    .action((server: string, path: string, blockSize: number, flags: SyncFlags) =>
      run(path, { server, blockSize, flags }),
    );
}

async function run(path: string, args: SyncArguments): Promise<void> {
  const { flags } = args;
  const stopper = new Stopper(flags.deadline, reportFor(flags));
  try {
    const folder = await openFolder(path);
    // Read the file here only to print its warnings.
    if (existsSync(args.server)) readCluster(args.server);
    const files = new NodeFileSystem(folder);
    const profile =
      flags.flat === true ? 'classic' : flags.tree === true ? 'tree' : await impliedProfile(files);
    const release =
      flags.dryRun === true ? undefined : await lockFolder(folder, (reason) => stopper.lose(reason));
    const job: SyncJob = { ...args, path, profile, cache: new MapCache(files, flags.prefix ?? '') };
    try {
      process.exitCode = await (flags.watch === true ? keepInSync : syncAndReport)(folder, job, stopper);
    } finally {
      job.kept?.store.close();
      job.connection?.close();
      await release?.();
    }
  } catch (error) {
    if (isOfFolder(error)) throw new UsageError(error.message);
    throw stopper.explain(error);
  } finally {
    stopper.end();
  }
}

function reportFor({ json, verbose, dryRun }: SyncFlags): SyncReport {
  return json === true ? jsonReport() : textReport(verbose === true, dryRun === true);
}

/** One sync and its report; returns the exit code. */
async function syncAndReport(folder: string, job: SyncJob, stopper: Stopper): Promise<number> {
  const { report } = stopper;
  const result = await syncOnce(folder, job, stopper);
  for (const check of result.failedChecks) report.safetyCheck(check);
  const exitCode = exitCodeOf(result, job.flags);
  if (result.failedChecks.length === 0) report.result(result, exitCode);
  return exitCode;
}

/** One sync of a watched folder. An error that ends it, such as an unreadable ignore file, does not end the watch. */
async function syncOrReportError(folder: string, job: SyncJob, stopper: Stopper): Promise<number> {
  try {
    return await syncAndReport(folder, job, stopper);
  } catch (error) {
    const isOfFile = isOfFolder(error) || error instanceof ConfigError || error instanceof CommandError;
    if (stopper.signal.aborted || !(isOfFile || isExpected(error))) throw error;
    stopper.report.note(`this sync has failed, and the watch continues: ${error.message}`);
    return EXIT.failure;
  }
}

function isOfFolder(error: unknown): error is Error {
  return error instanceof FolderError || error instanceof EncodingError;
}

/** Whether the error comes from the cluster or the operating system, and so is not a bug in this program. */
function isExpected(error: unknown): error is Error {
  return error instanceof ClientError || error instanceof StoreRefusal || systemCodeOf(error) !== '';
}

const watchClock = {
  nowMs: () => performance.now(),
  after: (delayMs: number, run: () => void) => {
    const timer = setTimeout(run, delayMs);
    return () => clearTimeout(timer);
  },
};

/** Syncs after each change on either side, until the user stops it or a safety check fails. Returns the exit code. */
async function keepInSync(folder: string, job: SyncJob, stopper: Stopper): Promise<number> {
  tuneV8();
  const schedule = new SyncSchedule(WATCH_TIMES, watchClock);
  const incremental = new IncrementalState();
  const onChanged = (name?: string): void => {
    incremental.changedHere(name);
    schedule.changedHere();
  };
  const watcher = new FolderWatcher(folder, {
    isDeep: job.profile === 'tree',
    givenPath: job.path,
    onChanged,
    onNote: (message) => stopper.report.note(message),
    onLost: (reason) => stopper.lose(reason),
  });
  const sweep = new StampSweep(new NodeFileSystem(folder));
  const sweeps = setInterval(() => {
    if (!stopper.isIdle || watcher.isPolling || incremental.state === undefined) return;
    void sweep.step(incremental.state).then((names) => names.forEach(onChanged));
  }, SWEEP_MS);
  job.watch = { watcher, incremental };
  try {
    return await syncOnSchedule(folder, job, stopper, schedule);
  } finally {
    clearInterval(sweeps);
    await watcher.close();
    const { state } = incremental;
    if (!stopper.signal.aborted && state !== undefined && (await unlessRefused(state.isCurrent())) === true)
      await unlessRefused(state.compact());
  }
}

async function syncOnSchedule(
  folder: string,
  job: SyncJob,
  stopper: Stopper,
  schedule: SyncSchedule,
): Promise<number> {
  const { flags } = job;
  const firstCode = await syncAndReport(folder, job, stopper);
  if (firstCode === SYNC_EXIT.brake || firstCode === SYNC_EXIT.interrupted) return firstCode;
  treatOutputAs('stream');
  const connection = await connectJob(job, new NodeFileSystem(folder), stopper.signal, (reason) =>
    stopper.waiting(reason),
  );
  const ended = new AbortController();
  const storeWatch = watchStore(connection, () => schedule.changedThere(), ended.signal, job.cache);
  let cancelRetry = (): void => undefined;
  try {
    let exitCode = firstCode;
    while (exitCode !== SYNC_EXIT.brake && !stopper.isStopping) {
      const isTime = await stopper.whileIdle(
        () => schedule.stop(),
        () => schedule.next(),
      );
      stopper.signal.throwIfAborted();
      if (!isTime) break;
      stopper.report = quietWhenEqual(reportFor(flags));
      exitCode = await syncOrReportError(folder, job, stopper);
      cancelRetry();
      if (exitCode === EXIT.failure) cancelRetry = watchClock.after(RETRY_MS, () => schedule.changedThere());
    }
    return exitCode === SYNC_EXIT.brake ? exitCode : SYNC_EXIT.interrupted;
  } finally {
    cancelRetry();
    ended.abort();
    await storeWatch;
  }
}

/** Most syncs of a watched folder find nothing to do; this report prints no result for them. */
function quietWhenEqual(report: SyncReport): SyncReport {
  return {
    ...report,
    result: (result, exitCode) => {
      if (result.operations.length + result.left.length > 0) report.result(result, exitCode);
    },
  };
}

async function syncOnce(folder: string, job: SyncJob, stopper: Stopper): Promise<SyncResult> {
  const { blockSize, flags, profile, cache, watch } = job;
  const files = new NodeFileSystem(folder);
  const onWaiting = (reason: string | undefined): void => stopper.waiting(reason);
  const connection = await connectJob(job, files, stopper.signal, onWaiting);
  const limiter = new Limiter(
    flags.limit,
    () => performance.now(),
    (ms, signal) => sleep(ms, undefined, { signal }),
  );
  const newId = (): string => randomUUID();
  const addresses = addressesOf(connection.servers).join();
  if (job.kept?.addresses !== addresses) job.kept?.store.close();
  const store =
    job.kept?.addresses === addresses
      ? job.kept.store
      : new ClusterStore({ connection, signal: stopper.signal, limiter, cache, onWaiting, newId });
  let isReusable = false;
  try {
    const rules = await ignoreRules(
      folder,
      profile,
      job.rules,
      await fetchOuterFiles(flags.prefix ?? '', store),
    );
    await watch?.watcher.follow(rules);
    if (watch?.watcher.isPolling === true) watch.incremental.changedHere();
    const options: SyncOptions = {
      files,
      store,
      cache,
      prefix: flags.prefix,
      otherSpellingOf: (prefix) =>
        store.hasFeed
          ? otherSpellingInFeed(prefix, connection, stopper.signal)
          : otherSpellingInMap(prefix, store),
      profile,
      isProfileImplied: flags.tree !== true && flags.flat !== true,
      commandWithTree: retyped({ '--tree': true }),
      blockSize,
      host: hostname(),
      allowed: new Set(flags.allow.filter((what) => !isRelease(what))),
      releases: job.hasSynced === true ? [] : flags.allow.filter(isRelease),
      fetchesMissing: flags.fetchMissing === true && job.hasSynced !== true,
      isDryRun: flags.dryRun === true,
      ...rules,
      smallFilesAtOnce: flags.limit === undefined ? undefined : TRANSFERS_AT_ONCE,
      trashDays: flags.trashDays,
      servers: addressesOf(connection.servers),
      registry: folderRegistry(folder),
      nowMs: () => Date.now(),
      sleep,
      newId,
      emit: (event) =>
        event.kind === 'note' ? stopper.report.note(event.text) : stopper.report.event(event),
      isStopping: () => stopper.isStopping,
    };
    const result = await syncFolder(options, watch?.incremental);
    job.hasSynced = true;
    job.rules = result.isIncremental && rules;
    if (result.isIncremental !== true) watch?.watcher.watchFiles(watch.incremental.linked);
    // A new store asks the servers what they support. That costs more than one change.
    isReusable = store.hasFeed;
    return result;
  } finally {
    job.kept = isReusable ? { store, addresses } : undefined;
    if (!isReusable) store.close();
  }
}

/** The connection of all syncs and of the watch of the store, with the servers for the next sync. */
async function connectJob(
  job: SyncJob,
  files: NodeFileSystem,
  signal: AbortSignal,
  onWaiting: (reason: string | undefined) => void,
): Promise<Connection> {
  // After a change of the members, the server at the given address may be gone.
  if (job.connection?.members.isFollowing === true && !existsSync(job.server)) return job.connection;
  const servers = await givenServers(job.server, files, signal, onWaiting);
  job.connection ??= new Connection({ servers, note: job.flags.note ?? hostname(), forwarding: true });
  job.connection.members.give(servers);
  return job.connection;
}

async function givenServers(
  text: string,
  files: NodeFileSystem,
  signal: AbortSignal,
  onWaiting: (reason: string | undefined) => void,
): Promise<readonly ServerInfo[]> {
  // Each sync of a watch reads a regular file again, because the file may have been edited.
  if (existsSync(text)) return (statSync(text).isFile() ? readClusterFile : readCluster)(text).servers;
  if (parseServerAddresses(text) === undefined) throw notACluster(text);
  return findServers(text, (await SyncState.headerIn(files))?.servers ?? [], signal, onWaiting);
}

function exitCodeOf(
  { failedChecks, isStopped, left, operations }: SyncResult,
  { dryRun }: SyncFlags,
): number {
  if (failedChecks.length > 0) return SYNC_EXIT.brake;
  if (isStopped) return SYNC_EXIT.interrupted;
  if (left.length > 0) return SYNC_EXIT.incomplete;
  const hasConflict = dryRun !== true && operations.some(({ kind }) => kind === 'conflict');
  return hasConflict ? SYNC_EXIT.conflicts : EXIT.ok;
}

/** Tracks the reasons to end a sync early: Ctrl-C, the deadline, or a lost lock. */
class Stopper {
  isStopping = false;
  private readonly controller = new AbortController();
  private readonly timer: NodeJS.Timeout | undefined;
  private reason: string | undefined;
  /** Why the folder or its lock was lost. */
  private loss: string | undefined;
  private stopIdling: (() => void) | undefined;

  constructor(
    deadlineMs: number | undefined,
    /** The report of the running sync. */
    public report: SyncReport,
  ) {
    // Every request in flight listens to this signal, and there may be many.
    setMaxListeners(0, this.signal);
    if (deadlineMs !== undefined) this.timer = setTimeout(() => this.controller.abort(), deadlineMs);
    process.on('SIGINT', this.onSignal);
    process.on('SIGTERM', this.onSignal);
  }

  get signal(): AbortSignal {
    return this.controller.signal;
  }

  get isIdle(): boolean {
    return this.stopIdling !== undefined;
  }

  waiting(reason: string | undefined): void {
    this.reason = reason;
    this.report.waiting(reason);
    // The user asked to stop, and the files in progress cannot be finished while the cluster is unavailable.
    if (this.isStopping && reason !== undefined) this.exit();
  }

  lose(reason: string): void {
    this.loss = reason;
    this.controller.abort();
    this.stopIdling?.();
  }

  /** Waits for something. A signal or a lost lock during the wait calls `stop`, because no file is in progress. */
  async whileIdle<T>(stop: () => void, wait: () => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    this.report.end();
    this.stopIdling = stop;
    try {
      return await wait();
    } finally {
      this.stopIdling = undefined;
    }
  }

  end(): void {
    this.report.end();
    clearTimeout(this.timer);
    process.off('SIGINT', this.onSignal);
    process.off('SIGTERM', this.onSignal);
  }

  /** The error for the user: what ended the sync. */
  explain(error: unknown): Error {
    if (!this.signal.aborted) {
      if (isExpected(error)) return new CommandError(error.message);
      return error instanceof Error ? error : new Error(String(error));
    }
    const waited = this.reason === undefined ? '' : `: ${this.reason}`;
    if (this.loss === undefined)
      return new CommandError(`the deadline has passed${waited}; run it again to continue`, EXIT.noLeader);
    return new CommandError(`${this.loss}; nothing was lost`);
  }

  private readonly onSignal = (): void => {
    // No file in progress can be finished while the client is waiting.
    if (this.isStopping || this.reason !== undefined) this.exit();
    this.isStopping = true;
    if (this.stopIdling !== undefined) this.stopIdling();
    else this.report.note('finishing the files in progress; press Ctrl-C again to stop at once');
  };

  private exit(): never {
    // Restore the cursor, which the progress bar has hidden.
    this.report.end();
    process.exit(SYNC_EXIT.interrupted);
  }
}

function isRelease(text: string): text is Release {
  return text === RELEASE || text.startsWith(`${RELEASE}=`);
}

function parseAllow(text: string, earlier: SyncFlags['allow']): SyncFlags['allow'] {
  const what = isRelease(text) ? text : safetyCheckKinds.find((kind) => kind === text);
  if (what === undefined) throw new InvalidArgumentError(`Allowed choices are ${ALLOW_CHOICES.join(', ')}.`);
  return [...earlier, what];
}

function parseBlockSize(text: string): number {
  const size = Number(text);
  if (!/^\d{1,9}$/.test(text) || size < 1 || size > BLOCK_SIZE_MAX)
    throw new InvalidArgumentError(`Write a whole number of bytes from 1 to ${BLOCK_SIZE_MAX}.`);
  return size;
}

function parsePrefix(text: string): string {
  const problem = problemOfPrefix(text);
  if (problem === undefined) return text;
  throw new InvalidArgumentError(`Write a subfolder of the store, such as photos/ (${problem}).`);
}

function parseDays(text: string): number {
  if (!/^\d{1,5}$/.test(text)) throw new InvalidArgumentError('Write a whole number of days.');
  return Number(text);
}

const unitBytes: Readonly<Record<string, number>> = { '': 1, k: 1e3, m: 1e6, g: 1e9 };

/** Bytes per second. */
function parseRate(text: string): number {
  const found = /^(\d+(?:\.\d+)?)\s*([kmg]?)b?(?:\/s)?$/i.exec(text);
  const rate = Number(found?.[1]) * (unitBytes[found?.[2]?.toLowerCase() ?? ''] ?? 1);
  if (!(rate > 0)) throw new InvalidArgumentError('Write a rate such as 500kB/s or 2MB/s.');
  return rate;
}
