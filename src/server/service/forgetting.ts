import { waitFor } from '../../node/pendingRequests.js';
import { inSlices } from '../../wire/slices/inSlices.js';
import type { Sliced } from '../../wire/slices/sliced.js';
import type { CallContext, XmlRpcValue } from '../../wire/xmlrpc/index.js';
import type { Replica } from '../replica/replica.js';
import type { Command } from '../stateMachine/commandTable.js';
import { encodeCommand } from '../stateMachine/commandText.js';
import type { FileMetadata } from '../stateMachine/fileMetadata.js';
import { method, type Method } from '../api/xmlrpc/method.js';
import { flag, wholeNumber } from '../api/xmlrpc/validate.js';

/**
 * The size of the names in one entry, in UTF-16 code units. Even with a maximum-length name added and every character
 * escaped, the entry fits the smallest allowed request body.
 */
const ENTRY_CHARS = 3_000;
const NAMES_PER_SLICE = 5_000;

/** The methods that purge ("forget") the tombstones of deleted files, and report how many were purged. */
export function forgettingMethods(replica: Replica): Method[] {
  const { node, state } = replica;
  return [
    method(
      'surfstore.forgetDeleted',
      'operate',
      [wholeNumber('seconds'), flag('isDryRun')],
      'int',
      'Removes from the map the files that were deleted at least this many seconds ago, and gives their number; a dry ' +
        'run only counts. Such a name starts again at version 1. On the leader only, from feature level 1 on.',
      ([seconds, isDryRun], call) => forgetDeleted(replica, seconds * 1000, isDryRun, call),
    ),
    method(
      'surfstore.getforgotten',
      'read',
      [],
      'struct',
      'How many names were ever forgotten (names), the highest version that one of them had (version), and the id of ' +
        'the cluster that counts them (cluster). On the leader only; waits for a majority, without a limit.',
      (_args, call) =>
        waitFor(node.read(), call).then(() => {
          const { forgotten: names, version } = state.files.forgotten;
          const cluster = node.status.core.cluster ?? '';
          return new Map<string, XmlRpcValue>(Object.entries({ names, version, cluster }));
        }),
    ),
  ];
}

/** Purges tombstones in many small entries, so that clients are served in between and a retry continues the work. */
async function forgetDeleted(
  { node, state, levels }: Replica,
  ageMs: number,
  isDryRun: boolean,
  call: CallContext,
): Promise<number> {
  const { files } = state;
  const propose = (command: Command): Promise<unknown> => waitFor(node.propose(encodeCommand(command)), call);
  await waitFor(node.read(), call);
  if (state.level.current < 1) throw levels.tooLow('forgetting deleted files', 1);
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
