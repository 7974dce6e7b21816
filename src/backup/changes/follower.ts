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
} from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { EMPTY_BLOCK } from '../../protocol/hashLists.js';
import { BlockStoreFullError } from '../../server/blocks/blockStore.js';
import { DirectoryBlockStore } from '../../server/blocks/directoryBlockStore.js';
import { DirectoryLock } from '../../server/storage/directoryLock.js';
import { makeDirectory } from '../../server/storage/directory.js';
import { codeOf, errorOf, messageOf } from '../../util/errors.js';
import { makeBackupDirectory } from '../backupDirectory.js';
import type { BackupSource } from '../backupSource.js';
import { saveBackup } from '../save.js';
import { SavedBlocks } from '../savedBlocks.js';
import { BlockFetcher, type BlockJob, jobsFor } from './blockFetcher.js';
import { ChangeFile, changeNumbersIn, changePathIn, CHANGES_FOLDER } from './changeFile.js';
import { ChangeWriter } from './changeWriter.js';
import { isLastPeriodIntact } from './periods.js';

const POLL_MS = 250;
/** How often the follower records that an idle store is unchanged. */
const CONFIRM_MS = 5_000;
/** A reader holds one file in memory, and a copy of the directory sends the open file again. */
const FILE_BYTES = 16 * 1024 * 1024;
const FILE_MS = 60 * 60 * 1000;
/** Fewer changes are replayed within seconds, whereas a new base reads all blocks of the store. */
const OUTWEIGHING_BYTES_MIN = 64 * 1024 * 1024;
const BASE_PAUSE_MS = { least: 1_000, most: 10 * 60 * 1000 };
/** Always the same name, so that a killed follower leaves only one such file behind. */
const UNFINISHED_BASE = 'unfinished-000000000000';
const NO_RETENTION =
  'warning: files have no retention time, so blocks gc can remove blocks before they are saved, which leaves a gap; set one with: surfstore history keep --files-for 1d';

interface FollowOptions {
  readonly baseEveryMs: number;
  readonly print: (line: string) => void;
  readonly warn: (line: string) => void;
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
    const { folder } = new SavedBlocks(directory);
    const store = await DirectoryBlockStore.open(folder, { isShared: true });
    const report = reporter(`save blocks in ${directory}`, source, options);
    await new Follower(source, directory, new BlockFetcher(source, { store, folder }, report), options).run();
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
  private confirmedAt = -Infinity;
  private hasWarnedOfRetention = false;
  /** The base that is being saved. A gap replaces the attempt, and its backup then stays an ordinary one. */
  private attempt: { base?: Base } | undefined;
  private saving: Promise<void> | undefined;
  private basePauseMs = BASE_PAUSE_MS.least;
  private readonly reportBase;

  constructor(
    private readonly source: BackupSource,
    private readonly directory: string,
    private readonly fetcher: BlockFetcher,
    private readonly options: FollowOptions,
  ) {
    this.reportBase = reporter(`save a base in ${directory}`, source, options);
  }

  async run(): Promise<void> {
    const { signal } = this.source;
    const report = reporter(`record changes in ${this.directory}`, this.source, this.options);
    try {
      await this.resume();
      for (;;) {
        const outcome = await this.step().catch(errorOf);
        if (signal.aborted) return;
        if (outcome instanceof Error && !isTransient(outcome)) throw outcome;
        report(outcome instanceof Error ? outcome : undefined);
        if (outcome !== true) await sleep(POLL_MS);
      }
    } finally {
      this.fetcher.jobs.clear();
      this.source.close();
      await this.saving;
    }
  }

  private async resume(): Promise<void> {
    const { directory } = this;
    this.number = changeNumbersIn(directory).at(-1) ?? 0;
    const file = new ChangeFile(changePathIn(directory, this.number));
    if (this.number > 0 && file.damage !== undefined) this.options.warn(`${file.path} ${file.damage}`);
    this.writer = await ChangeWriter.reopen(directory, file);
    if (this.writer === undefined) {
      this.gap = this.number === 0 ? 'start' : 'damage';
      return;
    }
    this.options.print(`resuming after revision ${this.writer.checkpoint.through.revision}`);
    this.isBaseCutOff = !isLastPeriodIntact(directory);
    const before = completeOf(this.writer.checkpoint);
    for (let each = file; ; each = new ChangeFile(changePathIn(directory, each.header.number - 1))) {
      const pending = [...each.changes('files')].filter(({ revision }) => revision > before.revision);
      this.fetcher.add(jobsFor(pending, before));
      if (each.header === undefined || each.header.through.revision <= before.revision) return;
    }
  }

  /** Reads and records one page. Returns whether the next step should follow at once. */
  private async step(): Promise<boolean> {
    const { fetcher, gap } = this;
    const writer = gap === undefined ? this.writer : undefined;
    // A page can confirm only what was known before it was read.
    const finished = [...fetcher.jobs].filter(({ wanted }) => wanted.size === 0);
    const [base, askedAt] = [this.attempt?.base, new Date().toISOString()];
    const page = await this.source.changes(writer?.checkpoint);
    if ('refusal' in page) {
      if (writer === undefined) throw new BackupError('failed', page.refusal);
      this.gap = page.kind === 'compacted' ? 'history' : 'cluster';
      return true;
    }
    if (page.files_for_ms === 0 && !this.hasWarnedOfRetention) this.options.warn(NO_RETENTION);
    this.hasWarnedOfRetention = page.files_for_ms === 0;
    const absent = finished.flatMap((job) => [...job.absent]);
    if (writer === undefined) await this.beginAnew(page, askedAt);
    else if (absent.some(([hash, revision]) => revision < page.collected && hash !== EMPTY_BLOCK))
      this.gap = 'collection';
    else {
      const isFull = writer.bytes >= FILE_BYTES || performance.now() - writer.createdAt >= FILE_MS;
      const open = isFull ? await this.nextFile(writer) : writer;
      const hasNews = page.records.length + page.timestamps.length + finished.length > 0;
      if (hasNews || base !== undefined || performance.now() - this.confirmedAt >= CONFIRM_MS)
        await this.record(open, page, finished, askedAt);
      await this.tendBase(open, page, base);
      return page.more;
    }
    return true;
  }

  private async record(to: ChangeWriter, page: AllChangesPage, done: BlockJob[], now: string): Promise<void> {
    const { records, timestamps, revision, timeline, more } = page;
    const [{ fetcher }, { through: before }, finished] = [this, to.checkpoint, new Set(done)];
    const jobs = jobsFor(records, before);
    const absent = done.flatMap((job) => [...job.absent.keys()]);
    await to.append([...records, ...timestamps, ...(absent.length > 0 ? [{ absent }] : [])], {
      through: { revision, time: more ? (timestamps.at(-1) ?? before).time : now },
      complete: [...fetcher.jobs, ...jobs].find((job) => !finished.has(job))?.before,
      timeline,
    });
    this.confirmedAt = performance.now();
    for (const job of done) fetcher.jobs.delete(job);
    fetcher.add(jobs);
  }

  private async beginAnew({ revision, timeline }: AllChangesPage, time: string): Promise<void> {
    const { writer, gap = 'start', options } = this;
    await this.open({ gap, through: { revision, time }, timeline, bytes: 0 });
    this.fetcher.jobs.clear();
    [this.gap, this.attempt] = [undefined, undefined];
    const after = writer === undefined ? '' : ` after ${momentText(completeOf(writer.checkpoint))}`;
    if (gap !== 'start')
      options.warn(`warning: there is a gap${after} until the next base, because ${GAPS[gap]}`);
    options.print(`recording the changes after revision ${revision}`);
  }

  private nextFile({ header, checkpoint, bytes }: ChangeWriter, base?: Base): Promise<ChangeWriter> {
    const { through, complete, timeline } = checkpoint;
    const counted = base === undefined ? header.bytes + bytes : 0;
    return this.open({ through, complete, timeline, base: base ?? header.base, bytes: counted });
  }

  private async open(header: Omit<ChangesHeader, 'number'>): Promise<ChangeWriter> {
    const previous = this.writer;
    const writer = await ChangeWriter.create(this.directory, { number: this.number + 1, ...header });
    [this.writer, this.number] = [writer, this.number + 1];
    await previous?.close();
    return writer;
  }

  /** @param saved a base that was finished before this page was read */
  private async tendBase(writer: ChangeWriter, page: AllChangesPage, saved: Base | undefined): Promise<void> {
    const { header, checkpoint, bytes } = writer;
    if (saved !== undefined && saved.revision <= completeOf(checkpoint).revision) {
      await this.nextFile(writer, saved);
      [this.attempt, this.isBaseCutOff] = [undefined, false];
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
    if (!isDue) return;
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
      const [{ revisions, forgotten }, { time }, { size: bytes }] = [state, header, await stat(file)];
      if (!revisions.includes(timeline, revision)) throw new Error(`${file} is from another cluster`);
      attempt.base = { file: basename(file), revision: revisions.current, time, bytes, forgotten };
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

/** An outage of the cluster, or a disk that is full or failing. */
function isTransient(error: unknown): boolean {
  if (error instanceof BackupError) return error.kind === 'noLeader';
  return ['ENOSPC', 'EDQUOT', 'EFBIG', 'EIO', 'EMFILE'].includes(codeOf(error) ?? '');
}

/** Prints a failure that keeps recurring once a minute, and its end. */
function reporter(doing: string, { signal }: BackupSource, to: FollowOptions): (error: unknown) => void {
  let [warnedAt, isFailing] = [-Infinity, false];
  return (error) => {
    if (signal.aborted) return;
    if (error === undefined && isFailing) to.print(`able to ${doing} again`);
    isFailing &&= error !== undefined;
    if (error === undefined || performance.now() - warnedAt < 60_000) return;
    [warnedAt, isFailing] = [performance.now(), true];
    const reason = error instanceof BlockStoreFullError ? 'its disk is nearly full' : messageOf(error);
    to.warn(`warning: cannot ${doing}, and will try again: ${reason}`);
  };
}
