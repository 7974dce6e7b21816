import type { ForgetPreview } from '../../protocol/history.js';
import { InputError } from '../../protocol/inputError.js';
import { counted } from '../../util/format.js';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { Replica } from '../replica/replica.js';
import { versionsBefore } from '../revisions/store.js';
import type { Command } from '../stateMachine/commandTable.js';
import type { FileMetadata } from '../stateMachine/fileMetadata.js';
import type { RequestContext } from './context.js';
import type { ReplicatedLog } from './replicatedLog.js';

/**
 * The size of the names in one entry, in UTF-16 code units. Even with a maximum-length name added and every character
 * escaped, the entry fits the smallest allowed request body.
 */
const ENTRY_CHARS = 3_000;
const NAMES_PER_SLICE = 5_000;

/** A request to purge the tombstones of at least this age. */
export interface Purge {
  readonly ageMs: number;
  readonly isDryRun: boolean;
  readonly ignoreRetention: boolean;
}

/** Purges tombstones in many small entries, so that clients are served in between and a retry continues the work. */
export async function forgetDeleted(
  replica: Pick<Replica, 'state' | 'wallClock'>,
  log: ReplicatedLog,
  { ageMs, isDryRun, ignoreRetention }: Purge,
  context: RequestContext,
): Promise<number> {
  const { files } = replica.state;
  const propose = (command: Command): Promise<unknown> => log.proposeAsLeader(command, context);
  await log.readAsLeader(context);
  const retained = ignoreRetention ? 0 : (await previewForget(replica, ageMs)).retained;
  if (retained > 0)
    throw new InputError(
      `this would also discard ${counted(retained, 'old version')} of files within the retention time; nothing was changed: ` +
        'give an age of at least that time, or add --ignore-retention (ignoreRetention in a program)',
    );
  const atMs = Date.now();
  const deletedByMs = atMs - ageMs;
  if (!isDryRun && files.hasUndatedDeletions) await propose({ type: 'dateDeletions', atMs });
  // A dry run also counts the tombstones that a real run would timestamp first.
  const batches = await inSlices(dueNames(files, deletedByMs, isDryRun ? atMs : Infinity));
  if (isDryRun) return batches.reduce((sum, names) => sum + names.length, 0);
  const before = files.forgotten.forgotten;
  for (const names of batches) await propose({ type: 'forgetFiles', deletedByMs, names });
  return files.forgotten.forgotten - before;
}

/** What the history would lose if the tombstones of at least this age were purged now. */
export async function previewForget(
  { state, wallClock }: Pick<Replica, 'state' | 'wallClock'>,
  ageMs: number,
): Promise<ForgetPreview> {
  const revision = (await inSlices(state.reading(lastDueDeletion(state.files, ageMs)))) + 1;
  const { history } = state.files;
  const expired =
    history.retention.forMs === 0 ? revision : history.expiredBefore(wallClock.now().earliestMs);
  const versions = versionsBefore(state.files, revision);
  return { versions, retained: versions - versionsBefore(state.files, Math.min(revision, expired)) };
}

/** The revision of the last deletion that a purge would include, which takes the history up to there with it; or 0. */
function* lastDueDeletion(files: FileMetadata, ageMs: number): Sliced<number> {
  const atMs = Date.now();
  let last = 0;
  for (const names of yield* dueNames(files, atMs - ageMs, atMs)) {
    for (const name of names) last = Math.max(last, files.recordOf(name)?.revision ?? 0);
    yield;
  }
  return last;
}

/**
 * The names of the files that were deleted by `deletedByMs`, in batches of one entry each.
 * @param undatedMs the time assumed for tombstones that have no timestamp
 */
function* dueNames(files: FileMetadata, deletedByMs: number, undatedMs: number): Sliced<string[][]> {
  const batches: string[][] = [];
  let chars = Infinity;
  let visited = 0;
  for (const [name, { deletion }] of files.view()) {
    if (visited++ % NAMES_PER_SLICE === 0) yield;
    if (deletion === undefined || (deletion.byMs ?? undatedMs) > deletedByMs) continue;
    if (chars > ENTRY_CHARS) {
      batches.push([]);
      chars = 0;
    }
    batches.at(-1)?.push(name);
    chars += name.length + 3;
  }
  return batches;
}
