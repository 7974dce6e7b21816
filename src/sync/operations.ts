import { StoreRefusal } from '../client/cluster/httpBlocks.js';
import { forEachOf } from '../util/concurrency.js';
import { Downloads } from './download.js';
import { systemCodeOf, reasonOf } from './folder/fileSystem.js';
import type { LeftFile } from './plan/names.js';
import type { SyncOperation } from './plan/plan.js';
import {
  SMALL_FILE_BYTES,
  SMALL_FILES_AT_ONCE,
  TRANSFERS_AT_ONCE,
  type OperationEnd,
  type Round,
} from './round.js';
import { Uploads } from './upload.js';

/** The outcomes of one plan's operations. */
export interface RoundOutcome {
  readonly done: SyncOperation[];
  /** Files that need another plan. */
  readonly open: string[];
  /** Files that this sync will not try again. */
  readonly failed: LeftFile[];
  /** Files that are worth another attempt once another operation has completed. */
  readonly blocked: LeftFile[];
}

interface Settings {
  readonly smallFilesAtOnce: number | undefined;
  /** Whether a safety check would stop the plan if only these files counted as renamed. */
  readonly isHeld: (renames: ReadonlyMap<string, string>) => boolean;
}

type OperationOf<K extends SyncOperation['kind']> = Extract<SyncOperation, { kind: K }>;

const failures: Readonly<Record<SyncOperation['kind'], string>> = {
  adopt: 'it cannot be recorded',
  upload: 'it cannot be sent',
  download: 'it cannot be written',
  conflict: 'it cannot be written',
  deleteRemote: 'it cannot be deleted in the store',
  deleteLocal: 'it cannot be moved to the trash',
};

/** The reason why one file is skipped. @throws the error itself, unless the disk or the store refused the file */
export function failureOf(failure: string, error: unknown): string {
  return error instanceof StoreRefusal ? `${failure}: ${error.message}` : reasonOf(failure, error);
}

/** Carries out a plan. If the disk or the store refuses an operation, its file is skipped and the others continue. */
export async function carryOut(
  operations: readonly SyncOperation[],
  round: Round,
  settings: Settings,
): Promise<RoundOutcome> {
  const run = new Run(round);
  const uploads = new Uploads(round);
  const downloads = new Downloads(round);
  const of = <K extends SyncOperation['kind']>(kind: K, some = operations): OperationOf<K>[] =>
    some.filter((operation): operation is OperationOf<K> => operation.kind === kind);
  const isSmall = ({ name }: SyncOperation): boolean =>
    (round.scan.files.get(name)?.stat.size ?? 0) <= SMALL_FILE_BYTES;
  await run.each(of('adopt'), (operation) => adopt(operation, round));
  for await (const [group, blocks] of uploads.inGroups(of('upload'))) {
    const upload = (operation: OperationOf<'upload'>): Promise<OperationEnd> =>
      uploads.upload(operation, blocks);
    await run.each(group.filter(isSmall), upload, settings.smallFilesAtOnce ?? SMALL_FILES_AT_ONCE);
    await run.each(
      group.filter((operation) => !isSmall(operation)),
      upload,
    );
  }
  await run.each(of('download'), (operation) => downloads.download(operation));
  await run.each(of('conflict'), (operation) => downloads.resolveConflict(operation));
  const stranded = strandedRenames(round.renames, run.outcome.failed, settings);
  for (const [name, to] of stranded)
    run.outcome.failed.push({ name, reason: `it was renamed to ${JSON.stringify(to)}, which is left alone` });
  const rest = operations.filter(({ name }) => !stranded.has(name));
  await run.each(of('deleteRemote', rest), (operation) => uploads.delete(operation));
  await run.each(of('deleteLocal', rest), (operation) => downloads.delete(operation));
  return run.outcome;
}

/**
 * Renames whose new names could not be synced, if there are so many that deleting the old names would fail the
 * mass-deletion check.
 */
function strandedRenames(
  renames: ReadonlyMap<string, string>,
  failed: readonly LeftFile[],
  { isHeld }: Settings,
): Map<string, string> {
  const names = new Set(failed.map(({ name }) => name));
  const isHarmless = names.size === 0 || !isHeld(new Map([...renames].filter(([, to]) => !names.has(to))));
  return new Map(isHarmless ? [] : [...renames].filter(([, to]) => names.has(to)));
}

async function adopt(
  { name, version, content }: OperationOf<'adopt'>,
  { state, scan, blockSize }: Round,
): Promise<OperationEnd> {
  const scanned = scan.files.get(name);
  const known = { blockSize: scanned?.blockSize ?? blockSize, stamp: scanned?.stamp };
  await state.record(name, { version, content, ...known });
  return 'done';
}

/** Runs operations, several at a time, and collects their outcomes. */
class Run {
  readonly outcome: RoundOutcome = { done: [], open: [], failed: [], blocked: [] };

  constructor(private readonly round: Round) {}

  async each<O extends SyncOperation>(
    operations: readonly O[],
    action: (operation: O) => Promise<OperationEnd>,
    atOnce = TRANSFERS_AT_ONCE,
  ): Promise<void> {
    const crowded: O[] = [];
    await forEachOf(operations, atOnce, async (operation) => {
      if (this.round.isStopping()) return;
      try {
        this.note(operation, await action(operation));
      } catch (error) {
        // Another download may have reserved the space, and then failed to fit.
        const isCrowded = systemCodeOf(error) === 'ENOSPC' && atOnce > 1 && operations.length > 1;
        if (isCrowded && ['download', 'conflict'].includes(operation.kind)) crowded.push(operation);
        else this.note(operation, this.endOf(operation, error));
      }
    });
    if (crowded.length > 0) await this.each(crowded, action, 1);
  }

  private endOf({ kind, name }: SyncOperation, error: unknown): OperationEnd {
    // The user has removed the file since the plan was made, and may have put another one there.
    if (systemCodeOf(error) === 'ENOENT' && this.round.isFirstSurprise(name)) return 'again';
    return { reason: failureOf(failures[kind], error) };
  }

  private note(operation: SyncOperation, end: OperationEnd): void {
    const { done, open, failed, blocked } = this.outcome;
    const { name } = operation;
    if (end === 'done') {
      done.push(operation);
      this.round.emit({ kind: 'done', operation });
      if (operation.kind === 'conflict') open.push(operation.copy);
    } else if (end === 'again') open.push(name);
    else (end.isBlocked ? blocked : failed).push({ name, reason: end.reason });
  }
}
