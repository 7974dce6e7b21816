import { basename } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { backupPast } from '../../backup/backupPast.js';
import { type ClusterId, clusterText } from '../../backup/catalog.js';
import { SavedBlocks } from '../../backup/savedBlocks.js';
import type { Moment, Client } from '../../client/index.js';
import { revertStore } from '../../client/api/revertStore.js';
import { momentText } from '../../protocol/allChanges.js';
import { isFiltering, revertNote, UNDELETE_NOTE } from '../../protocol/authors.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import { NOT_REVERTIBLE, requestFor, type RevertFlags } from '../../revert/request.js';
import { Reverter, type RevertRequest } from '../../revert/reverter.js';
import { RevisionSet } from '../../revert/revisionSet.js';
import type { Selection } from '../../revert/selection.js';
import { NothingFoundError, RevertError } from '../../revert/store.js';
import { explained } from '../operate/backupCommand.js';
import { foundText, readMoment } from '../operate/followCommand.js';
import { FIND_MS, findMembers } from '../shared/clusterArgument.js';
import {
  CommandError,
  print,
  showsValues,
  terminalText,
  UsageError,
  warn,
  writeCommand,
  type ClientFlags,
} from '../shared/command.js';
import { withContents, fileName } from '../data/contentCommands.js';
import type { FileContents } from '../shared/fileContents.js';
import { hasHistory, otherSpaceHint } from '../shared/hints.js';
import { MOMENT_HELP, parseMoment, timeText } from '../shared/moment.js';
import { addAuthorFlags } from './authorFlags.js';
import { RevertOutput } from './revertOutput.js';
import { transactionKeysOption } from './transactionKeys.js';
import { WriteLedger } from './writeLedger.js';

interface Flags extends RevertFlags, Selection, ClientFlags {
  /** Required by `revert`, except with a backup, or for keys with a note. */
  readonly to?: Moment | undefined;
  readonly fromBackup?: string;
  readonly allowOtherCluster?: boolean;
  readonly allowEmpty?: boolean;
  readonly prefix?: boolean;
  readonly keys?: boolean;
  readonly values?: boolean;
  readonly atomic?: boolean;
  readonly transactionKeys?: number;
}

export function revertCommands(program: Command): void {
  writeCommand(program, 'undelete', 'restore the last version of a deleted file or key')
    .argument('<name>', 'name of a file or key', fileName)
    .option('--keys', 'restore a key instead of a file')
    .option('--dry-run', 'only show the plan')
    .action((config: string, name: string, flags: Flags) =>
      withReverter(config, requestOf(name, flags), flags, (reverter) => reverter.undelete()),
    );
  const description = 'restore files or keys to a past moment, by writing new versions';
  addAuthorFlags(writeCommand(program, 'revert', description))
    .argument('<name>', "name of a file or key; with --prefix, a prefix such as photos/, or '' for all names")
    .option(
      '--to <when>',
      `${MOMENT_HELP}; use log --prefix to find the revision. Without it, --keys --by-note undoes a whole commit`,
      parseMoment,
    )
    .option('--prefix', 'revert all names that begin with NAME')
    .option('--keys', 'revert keys instead of files')
    .addOption(
      new Option('--only-revisions <list>', 'only the changes with these revisions, such as 12-15,19')
        .argParser(parseRevisions)
        .conflicts('fromBackup'),
    )
    .option('--delete-newer', 'also delete the files or keys that did not exist at the target revision')
    .option(
      '--overwrite-expiring',
      'also restore keys that were permanent at the target revision, but now have a lease or a time to live',
    )
    .option(
      '--from-backup <path>',
      'restore from a backup file, or from a directory of backups at the moment given by --to',
    )
    .option(
      '--allow-other-cluster',
      'accept a backup of another cluster, or of this one before it was restored',
    )
    .addOption(
      new Option(
        '--partial',
        'if the target revision is older than the history, restore the versions that are still available',
      ).conflicts('fromBackup'),
    )
    .addOption(
      new Option(
        '--atomic',
        'revert all keys in one transaction, or none; the undo of a commit without --to always does',
      ).conflicts('partial'),
    )
    .addOption(transactionKeysOption('the undo of a commit'))
    .option(
      '--allow-empty',
      'succeed if there is nothing to undo, as for a commit that did not touch the prefix',
    )
    .option('--dry-run', 'only show the plan')
    .option('--values', 'with --dry-run: show the present and the restored values, also outside a terminal')
    .action(revert);
}

function parseRevisions(text: string): RevisionSet {
  const revisions = RevisionSet.parse(text);
  if (revisions !== undefined) return revisions;
  throw new InvalidArgumentError(
    'Write revisions or ascending ranges, separated by commas, such as 12-15,19.',
  );
}

async function revert(config: string, name: string, flags: Flags): Promise<void> {
  const { to, fromBackup } = flags;
  const request = requestOf(name, flags);
  if (fromBackup !== undefined && isFiltering(flags) && to === undefined)
    throw new UsageError('--by and --by-note need --to, the moment before the changes');
  if (typeof to === 'string') warn(`--to means ${timeText(to)}`);
  if (fromBackup !== undefined) await revertToBackup(config, request, flags, fromBackup);
  else if (to !== undefined) await withReverter(config, request, flags, (reverter) => reverter.revert(to));
  else {
    requireCommit(flags);
    await withReverter(config, { ...request, deletesNewer: true, isAtomic: true }, flags, (reverter) =>
      reverter.revertCommit(),
    );
  }
}

/** The note of a file is the host name of a sync, so its undo would delete all files from that host. */
function requireCommit({ keys, byNote, partial, onlyRevisions }: Flags): void {
  if (keys !== true || byNote === undefined || (partial ?? onlyRevisions) !== undefined)
    throw new UsageError(
      'give --to with the moment before the changes, which log --prefix shows; to undo a whole commit of keys, give --keys --by-note instead, without --partial or --only-revisions',
    );
}

async function revertToBackup(
  config: string,
  request: RevertRequest,
  flags: Flags,
  fromBackup: string,
): Promise<void> {
  const { to } = flags;
  await explained(`cannot restore from ${fromBackup}`, async () => {
    const backup = await readMoment(fromBackup, to, '--to', to === undefined && request.of === 'files');
    const { file } = backup;
    const saved = await SavedBlocks.beside(backup.file);
    if (!('period' in backup) && isFiltering(flags))
      throw new UsageError(
        `${file} has no authors, which only backup follow records: omit --by and --by-note`,
      );
    if (flags.allowOtherCluster !== true)
      await requireSameCluster(config, backup.header.cluster, flags.timeout);
    const advice = '; if that is after the damage, select an earlier backup with --to';
    warn(foundText(backup) + (to === undefined && file !== fromBackup ? advice : ''));
    if ('period' in backup && backup.isFollowed && isFiltering(flags))
      warn(
        `warning: a gap follows ${momentText(backup.period.end.through)}, so the later changes of this author stay`,
      );
    const source = 'period' in backup ? { to: backup.revision } : { fromBackup: file, to: undefined };
    await withReverter(config, request, { ...flags, ...source }, (reverter, { blocks }) =>
      reverter.revertToBackup(backupPast(backup, saved, blocks, request)),
    );
  });
}

async function requireSameCluster(config: string, cluster: ClusterId, timeoutMs = FIND_MS): Promise<void> {
  const { newest } = await findMembers(config, timeoutMs);
  const currentCluster = newest?.cluster === '' ? null : newest?.cluster;
  if (currentCluster === cluster) return;
  const current =
    currentCluster === undefined
      ? 'this cluster has not told its id'
      : `this is ${clusterText(currentCluster)}`;
  throw new UsageError(
    `${current}, and the backup is of ${clusterText(cluster)}; nothing was changed: to use it anyway, add --allow-other-cluster`,
  );
}

function requestOf(name: string, flags: Flags): RevertRequest {
  const { prefix = false, keys = false, overwriteExpiring = false } = flags;
  if (!prefix && name === '') throw new UsageError('the name is empty; to revert all names, add --prefix');
  if (!keys && isAttributesEntry(name)) throw new UsageError(NOT_REVERTIBLE);
  if (!keys && overwriteExpiring) throw new UsageError('only keys expire: --overwrite-expiring needs --keys');
  if (!keys && flags.atomic === true)
    throw new UsageError('files are reverted in parts: --atomic needs --keys');
  return {
    ...requestFor({ of: keys ? 'keys' : 'files', name, isPrefix: prefix }, flags),
    hasPreviews: showsValues(flags),
    onlyRevisions: flags.onlyRevisions,
    isAtomic: flags.atomic,
    transactionKeys: flags.transactionKeys,
  };
}

function withReverter(
  config: string,
  request: RevertRequest,
  { timeout, to, fromBackup, allowOtherCluster, allowEmpty, note: given }: Flags,
  action: (reverter: Reverter, contents: FileContents) => Promise<void>,
): Promise<void> {
  const { of } = request;
  const target = to ?? (fromBackup === undefined ? undefined : basename(fromBackup));
  const isUndelete = target === undefined && request.byNote === undefined;
  const note = given ?? (isUndelete ? UNDELETE_NOTE : revertNote(target, request));
  return withContents(config, { timeout, note }, async (contents) => {
    const { client } = contents.session;
    const ledger = new WriteLedger(contents.session.connection);
    const output = new RevertOutput({ ...request, to, fromBackup, allowOtherCluster, note: given }, ledger);
    const reverter = new Reverter(revertStore(ledger.client, contents.blocks), request, output);
    let canUndo = false;
    try {
      canUndo = fromBackup === undefined || (await client.call('getHistory', {}))[of].bytes_max > 0;
      await ledger.run(() => action(reverter, contents));
    } catch (error) {
      // A refusal before the first write leaves nothing to continue.
      if (!(error instanceof RevertError) || ledger.undoTarget(0) !== undefined) output.interrupted(canUndo);
      if (!(error instanceof RevertError)) throw error;
      if (!(error instanceof NothingFoundError)) throw new CommandError(error.message);
      const mayAccept = !(await lacksKeysFlag(client, request));
      if (mayAccept && allowEmpty === true) {
        print(`nothing to undo: ${terminalText(error.message)}`);
        return;
      }
      const hint = await otherSpaceHint(client, request, of === 'keys' ? 'omit --keys' : 'add --keys');
      const advice =
        mayAccept && isFiltering(request) ? '; if there may be nothing to undo, add --allow-empty' : '';
      throw new CommandError(error.message + hint + advice);
    }
    output.end(reverter.report, canUndo);
  });
}

/** Whether a revert of files has found nothing only because its names are keys. */
async function lacksKeysFlag(client: Client, request: RevertRequest): Promise<boolean> {
  return (
    request.of === 'files' &&
    (await hasHistory(client, { ...request, of: 'keys' })) &&
    !(await hasHistory(client, request))
  );
}
