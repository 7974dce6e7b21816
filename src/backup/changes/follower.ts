// Records every change of a cluster in a directory of backups, and saves the bases from which those changes continue.
import { existsSync } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type AllChangesPage,
  type Base,
  type ChangesHeader,
  completeOf,
  GAPS,
  momentText,
  type Timestamp,
} from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { EMPTY_BLOCK } from '../../protocol/hashLists.js';
import type { BackupReport } from '../../protocol/backupReport.js';
import type { DirectoryBlockStore } from '../../server/blocks/directoryBlockStore.js';
import { DirectoryLock } from '../../server/storage/directoryLock.js';
import { makeDirectory } from '../../server/storage/directory.js';
import { codeOf, errorOf, messageOf } from '../../util/errors.js';
import { makeBackupDirectory } from '../backupDirectory.js';
import type { BackupSource } from '../backupSource.js';
import { readFiles } from '../backupSummary.js';
import { type Catalog, otherClusterWarnings, readCatalog, replacementWarning } from '../catalog.js';
import { openBlockStore, saveBackup } from '../save.js';
import { blocksText, namesText, SavedBlocks } from '../savedBlocks.js';
import { saveTokens } from '../savedTokens.js';
import { BlockFetcher } from './blockFetcher.js';
import {
  ChangeFile,
  changePathIn,
  CHANGES_FOLDER,
  firstNumberAt,
  VERSION_WITH_TOKENS,
} from './changeFile.js';
import { ChangeWriter } from './changeWriter.js';
import {
  completeMoments,
  markReplaced,
  type PendingVersion,
  pendingIn,
  versionsIn,
} from './pendingVersions.js';
import { isIntactAfterBase, lastMomentOf } from './periods.js';
import { type Damage, findDamage, refetch } from './repair.js';
import { type Output, reporter, WARN_EVERY_MS } from './reporter.js';

const POLL_MS = 250;
/** How often the follower records that an idle store is unchanged. */
const CONFIRM_MS = 5_000;
/** A reader holds one file in memory, and a copy of the directory sends the open file again. */
const FILE_BYTES = 16 * 1024 * 1024;
const FILE_MS = 60 * 60 * 1000;
/** Fewer changes are replayed within seconds, whereas a new base reads all blocks of the store. */
const OUTWEIGHING_BYTES_MIN = 64 * 1024 * 1024;
const REPAIR_PAUSE_MS = 10_000;
const BASE_PAUSE_MS = { least: 1_000, most: 10 * 60 * 1000 };
/** Always the same name, so that a killed follower leaves only one such file behind. */
const UNFINISHED_BASE = 'unfinished-000000000000';
const NO_RETENTION =
  'warning: files have no retention time, so blocks gc --discard-versions can remove blocks before they are saved, which leaves a gap; set one with: surfstore history keep --files-for 1d';

interface FollowOptions extends Output {
  readonly baseEveryMs: number;
}

/**
 * Runs until the source is closed. Outages and full disks are only reported.
 *
 * @throws BackupError, or an error of the file system
 */
export async function follow(source: BackupSource, directory: string, options: FollowOptions): Promise<void> {
  // A cluster that can never be followed must not leave a directory behind that looks like a continuous backup.
  const first = await source.changes(undefined).catch((error: unknown) => {
    if (!source.signal.aborted && !isTransient(error)) throw error;
  });
  if (first !== undefined && 'refusal' in first) throw new BackupError('failed', first.refusal);
  await makeBackupDirectory(directory);
  await makeDirectory(join(directory, CHANGES_FOLDER));
  const inUse = (holder: string): Error =>
    new BackupError('usage', `another follower${holder} writes to ${directory}; stop that one first`);
  const lock = await DirectoryLock.acquire(join(directory, CHANGES_FOLDER), inUse).catch((error: unknown) => {
    if (error instanceof BackupError) throw error;
    const reason = messageOf(errorOf(error).cause ?? error);
    throw new BackupError('usage', `cannot lock ${directory}: ${reason}; name a writable local directory`);
  });
  try {
    await new Follower(source, directory, await openBlockStore(directory), options).run();
  } finally {
    lock.release();
  }
}

class Follower {
  private writer: ChangeWriter | undefined;
  private number = 0;
  /** Why the recording must begin again at the current revision. */
  private gap: ChangesHeader['gap'];
  /** Whether damage separates the last base from the present. */
  private isBaseCutOff = false;
  /** The revision up to which this process has saved the tokens; undefined while the cluster has none. */
  private tokensSavedAt: number | undefined;
  private confirmedAt = -Infinity;
  private hasWarnedOfRetention = false;
  /** The base that is being saved. A gap replaces the attempt, and its backup then stays an ordinary one. */
  private attempt: { base?: Base } | undefined;
  private saving: Promise<void> | undefined;
  private basePauseMs = BASE_PAUSE_MS.least;
  /** The last complete moment of this cluster, or else the beginning of the recording. */
  private last: Timestamp | undefined;
  private replacement: string | undefined;
  private warnedOfAbsentAt = -Infinity;
  private readonly reportBase;
  private readonly saved: SavedBlocks;
  private readonly fetcher: BlockFetcher;

  constructor(
    private readonly source: BackupSource,
    private readonly directory: string,
    private readonly store: DirectoryBlockStore,
    private readonly options: FollowOptions,
  ) {
    const reportBlocks = reporter(`save blocks in ${directory}`, source.signal, options);
    this.reportBase = reporter(`save a base in ${directory}`, source.signal, options);
    this.saved = new SavedBlocks(directory);
    this.fetcher = new BlockFetcher(source, { store, folder: this.saved.folder }, reportBlocks);
  }

  async run(): Promise<void> {
    const { signal } = this.source;
    const report = reporter(`record changes in ${this.directory}`, signal, this.options);
    let repairing: Promise<void> | undefined;
    try {
      await this.resume(readCatalog(this.directory));
      repairing = this.repair();
      for (;;) {
        const outcome = await this.step().catch(errorOf);
        if (signal.aborted) return;
        if (outcome instanceof Error && !isTransient(outcome)) throw outcome;
        report(outcome instanceof Error ? outcome : undefined);
        if (outcome !== true) await sleep(POLL_MS);
      }
    } finally {
      this.fetcher.versions.clear();
      this.source.close();
      await Promise.all([this.saving, repairing]);
    }
  }

  private async resume({ chains, entries }: Catalog): Promise<void> {
    const { directory, fetcher } = this;
    const { number, period } = chains.at(-1)?.at(-1) ?? { number: 0 };
    this.number = number || firstNumberAt(Date.now()) - 1;
    const file = new ChangeFile(changePathIn(directory, number));
    if (number > 0 && file.damage !== undefined) this.options.warn(`${file.path} ${file.damage}`);
    this.writer = period && (await ChangeWriter.reopen(directory, file));
    if (this.writer === undefined || period === undefined) {
      this.gap = number === 0 ? 'start' : 'damage';
      return;
    }
    this.options.print(`resuming after revision ${this.writer.checkpoint.through.revision}`);
    this.isBaseCutOff = !isIntactAfterBase(period);
    const { lineage } = entries.find((entry) => entry.period === period) ?? {};
    const periodsOfLineage = entries.flatMap((entry) =>
      entry.lineage === lineage ? (entry.period ?? []) : [],
    );
    this.last = lastMomentOf(periodsOfLineage) ?? periodsOfLineage[0]?.headers[0]?.through;
    // The fetcher reports a failure when it looks for these blocks again.
    fetcher.add(await pendingIn(period, (versions) => fetcher.skipSaved(versions).catch(() => undefined)));
  }

  /** Never fails, and tries again until it has succeeded. */
  private async repair(): Promise<void> {
    const { source, directory, saved, store, options } = this;
    const report = reporter(`repair ${directory}`, source.signal, options);
    let damage: Damage | undefined;
    while (!source.signal.aborted)
      try {
        if (damage === undefined) {
          damage = await findDamage(readCatalog(directory).periods, saved, source.signal);
          this.isBaseCutOff ||= damage.bases.includes(this.writer?.header.base?.file ?? '');
        }
        await refetch(damage.lacks, source, { store, saved }, options);
        report(undefined);
        return;
      } catch (error) {
        report(error);
        await sleep(REPAIR_PAUSE_MS, undefined, { signal: source.signal }).catch(() => undefined);
      }
  }

  private get report(): BackupReport | undefined {
    const { last, replacement } = this;
    return last && { ageMs: Date.now() - Date.parse(last.time), isReplacement: replacement !== undefined };
  }

  /** Reads and records one page. Returns whether the next step should follow at once. */
  private async step(): Promise<boolean> {
    const { fetcher, gap } = this;
    const writer = gap === undefined ? this.writer : undefined;
    // An outcome is recorded only after a later page has shown that it concerns the same cluster.
    const finished = [...fetcher.versions].filter(({ wanted }) => wanted.size === 0);
    const base = this.attempt?.base;
    const askedAt = new Date().toISOString();
    const page = await this.source.changes(writer?.checkpoint, writer && this.report);
    if ('refusal' in page) {
      if (writer === undefined) throw new BackupError('failed', page.refusal);
      this.gap = page.kind === 'compacted' ? 'history' : 'cluster';
      this.tokensSavedAt = undefined;
      return true;
    }
    if (page.files_for_ms === 0 && !this.hasWarnedOfRetention) this.options.warn(NO_RETENTION);
    this.hasWarnedOfRetention = page.files_for_ms === 0;
    await this.tendTokens(page);
    if (writer === undefined) await this.beginAnew(page, askedAt);
    else if (finished.some((version) => version.revision < page.collected && lacksContents(version)))
      this.gap = 'collection';
    else {
      const isFull = writer.bytes >= FILE_BYTES || performance.now() - writer.createdAt >= FILE_MS;
      const hidesTokens = this.tokensSavedAt !== undefined && writer.header.version !== VERSION_WITH_TOKENS;
      const open = isFull || hidesTokens ? await this.nextFile(writer) : writer;
      const hasNews = page.records.length + page.timestamps.length + finished.length > 0;
      if (hasNews || base !== undefined || performance.now() - this.confirmedAt >= CONFIRM_MS)
        await this.record(open, page, finished, askedAt);
      await this.tendBase(open, page, base);
      return page.more;
    }
    return true;
  }

  /** Precedes the checkpoint of the page, so that a recorded moment never has a revocation that the directory lacks. */
  private async tendTokens({ revision, tokens_revision: changedAt }: AllChangesPage): Promise<void> {
    if (changedAt === undefined || changedAt <= (this.tokensSavedAt ?? -1)) return;
    await saveTokens(this.source, this.directory);
    this.tokensSavedAt = Math.max(changedAt, revision);
  }

  private async record(
    to: ChangeWriter,
    page: AllChangesPage,
    done: PendingVersion[],
    now: string,
  ): Promise<void> {
    const { records, timestamps, revision, timeline, more } = page;
    const { fetcher } = this;
    const { through: before } = to.checkpoint;
    const finished = new Set(done);
    const through = { revision, time: more ? (timestamps.at(-1) ?? before).time : now };
    const added = versionsIn(records, before);
    const pending = [...fetcher.versions, ...added].filter((version) => !finished.has(version));
    markReplaced(pending, records, through);
    const absent = [...new Set(done.flatMap((version) => version.absent))];
    const end = { through, ...completeMoments(pending, through), timeline };
    // The warning comes first, because a follower that is restarted does not look at recorded versions again.
    this.warnOfAbsent(done);
    await to.append([...records, ...timestamps, ...(absent.length > 0 ? [{ absent }] : [])], end);
    this.confirmedAt = performance.now();
    if (to.header.base !== undefined && !this.isBaseCutOff)
      this.last = lastMomentOf([{ bases: [to.header.base], end }]);
    for (const version of done) fetcher.versions.delete(version);
    fetcher.add(added);
  }

  private warnOfAbsent(versions: readonly PendingVersion[]): void {
    const names = versions.filter(lacksContents).map(({ name }) => name);
    if (names.length === 0 || performance.now() - this.warnedOfAbsentAt < WARN_EVERY_MS) return;
    this.warnedOfAbsentAt = performance.now();
    this.options.warn(absentWarning(`blocks of ${namesText(names)}`));
  }

  private async beginAnew({ revision, timeline }: AllChangesPage, time: string): Promise<void> {
    const { writer, gap = 'start', options } = this;
    await this.open({ gap, through: { revision, time }, timeline, bytes: 0 });
    this.fetcher.versions.clear();
    if (gap === 'cluster' || this.last === undefined) this.last = { revision, time };
    this.gap = undefined;
    this.attempt = undefined;
    const after = writer === undefined ? '' : ` after ${momentText(completeOf(writer.checkpoint))}`;
    if (gap !== 'start')
      options.warn(`warning: there is a gap${after} until the next base, because ${GAPS[gap]}`);
    options.print(`recording the changes after revision ${revision}`);
  }

  private nextFile({ header, checkpoint, bytes }: ChangeWriter, base?: Base): Promise<ChangeWriter> {
    const { through, complete, recent, timeline } = checkpoint;
    const counted = base === undefined ? header.bytes + bytes : 0;
    return this.open({ through, complete, recent, timeline, base: base ?? header.base, bytes: counted });
  }

  private async open(header: Omit<ChangesHeader, 'number'>): Promise<ChangeWriter> {
    const previous = this.writer;
    const version = this.tokensSavedAt !== undefined && { version: VERSION_WITH_TOKENS };
    const writer = await ChangeWriter.create(this.directory, {
      ...version,
      number: this.number + 1,
      ...header,
    });
    this.writer = writer;
    this.number = this.number + 1;
    await previous?.close();
    const replacement = replacementWarning(readCatalog(this.directory));
    if (replacement !== undefined && this.replacement === undefined) this.options.warn(replacement);
    this.replacement = replacement;
    return writer;
  }

  /** @param saved a base that was finished before this page was read */
  private async tendBase(writer: ChangeWriter, page: AllChangesPage, saved: Base | undefined): Promise<void> {
    const { header, checkpoint, bytes } = writer;
    if (saved !== undefined && saved.revision <= checkpoint.through.revision) {
      await this.nextFile(writer, saved);
      this.attempt = undefined;
      this.isBaseCutOff = false;
      this.options.print(`${saved.file} is the base from revision ${saved.revision} on`);
    }
    if (saved !== undefined || this.attempt !== undefined || this.saving !== undefined) return;
    const { base } = header;
    const isDue =
      base === undefined ||
      this.isBaseCutOff ||
      base.forgotten !== page.forgotten ||
      Math.abs(Date.now() - Date.parse(base.time)) >= this.options.baseEveryMs ||
      header.bytes + bytes > Math.max(base.bytes, OUTWEIGHING_BYTES_MIN) ||
      !existsSync(join(this.directory, base.file));
    // The base would need the same blocks, and fill the disk with a part of them.
    if (!isDue || this.fetcher.isStuck) return;
    // With a new file, a prune can later delete all changes before this base.
    if (base !== undefined && this.basePauseMs === BASE_PAUSE_MS.least) await this.nextFile(writer);
    this.saving = this.saveBase(page).finally(() => (this.saving = undefined));
  }

  /** Never fails, and ends only when the next base may begin. */
  private async saveBase({ timeline, revision }: AllChangesPage): Promise<void> {
    const { source, directory } = this;
    const attempt: Follower['attempt'] = (this.attempt = {});
    try {
      const unfinished = join(directory, UNFINISHED_BASE);
      // After a kill, that name may be a second link to a finished base.
      await rm(unfinished, { force: true });
      const { file, header, ...state } = await saveBackup(source, directory, undefined, unfinished);
      const { revisions, forgotten } = state;
      const { time } = header;
      const { size: bytes } = await stat(file);
      if (!revisions.includes(timeline, revision)) throw new Error(`${file} is from another cluster`);
      attempt.base = { file: basename(file), revision: revisions.current, time, bytes, forgotten };
      const absent = new Set([...state.absent].filter((hash) => hash !== EMPTY_BLOCK));
      if (absent.size > 0) this.options.warn(absentWarning(await blocksText(readFiles(file), absent)));
      for (const text of otherClusterWarnings(readCatalog(directory), header.cluster))
        this.options.warn(text);
      this.basePauseMs = BASE_PAUSE_MS.least;
      this.reportBase(undefined);
    } catch (error) {
      this.attempt = undefined;
      this.basePauseMs = Math.min(2 * this.basePauseMs, BASE_PAUSE_MS.most);
      this.reportBase(error);
    }
    await sleep(this.basePauseMs, undefined, { signal: source.signal }).catch(() => undefined);
  }
}

/** The follower goes on, because every later change would be lost if it stopped. `backup check` fails instead. */
function absentWarning(what: string): string {
  return (
    `warning: the backup lacks ${what}, which the cluster could not provide; ` +
    'unless the clients keep their blocks elsewhere, run surfstore blocks verify, and then restart backup follow'
  );
}

/** An outage of the cluster, or a disk that is full or failing. */
function isTransient(error: unknown): boolean {
  if (error instanceof BackupError) return error.kind === 'noLeader';
  return ['ENOSPC', 'EDQUOT', 'EFBIG', 'EIO', 'EMFILE'].includes(codeOf(error) ?? '');
}

/** Clients do not always store the empty block. */
function lacksContents({ absent }: PendingVersion): boolean {
  return absent.some((hash) => hash !== EMPTY_BLOCK);
}
