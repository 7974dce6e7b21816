import type { Listing } from '../../protocol/pagedReads.js';
import { type Command, Option } from 'commander';
import { backupPast } from '../../backup/backupPast.js';
import { SavedBlocks } from '../../backup/savedBlocks.js';
import { readContent } from '../../client/api/contents.js';
import { ClientError, MetadataClient, type Moment } from '../../client/index.js';
import { treatOutputAs } from '../../process/stdio.js';
import { type FileRecord, type KeyRecord, liveRecord, NOUNS } from '../../protocol/records.js';
import { contentOf, covers, type Scope } from '../../revert/plan.js';
import { messageOf } from '../../util/errors.js';
import { counted } from '../../util/format.js';
import { withContents } from '../data/contentCommands.js';
import { refuseMistakenCluster } from '../shared/clusterArgument.js';
import { clientCommand, type ClientFlags, CommandError, EXIT, print, warn } from '../shared/command.js';
import type { FileContents } from '../shared/fileContents.js';
import { MOMENT_HELP, parseMoment } from '../shared/moment.js';
import { KeyFile } from './keyFile.js';
import { type KeyFileFlags, withKeyFileFlags } from './keyFileFlags.js';
import {
  BACKUP_HELP,
  listCluster,
  openBackup,
  prefixScope,
  quoteName,
  selectPermanent,
  verifyBackup,
} from './listings.js';
import { createPatch, printPatch, type Side } from './patches.js';

interface Flags extends ClientFlags, KeyFileFlags {
  readonly keys?: boolean;
  readonly at?: Moment;
  readonly fromBackup?: string;
  readonly file?: string;
  readonly patch?: boolean;
  readonly json?: boolean;
  readonly failOnEmpty?: boolean;
}

interface Source extends Side {
  readonly permanent: ReadonlyMap<string, FileRecord | KeyRecord>;
  /** Whether the scope has no name, not even an expiring key. */
  readonly isEmpty: boolean;
  /** @throws if names that are equal may still lack their contents */
  readonly requireWhole?: () => Promise<void>;
}

export function diffCommand(program: Command): void {
  const command = clientCommand(
    program,
    'diff',
    'list the files or keys that were added, changed or deleted since a moment, a backup or an export; exits with 1 if there are any',
  )
    .argument(
      '[prefix]',
      'only names that begin with this; with --prefix, the default is the value of that flag',
      '',
    )
    .option('--keys', 'compare keys instead of files')
    .option('--at <when>', `compare with ${MOMENT_HELP}`, parseMoment)
    .option('--from-backup <path>', `compare with ${BACKUP_HELP}`)
    .addOption(
      new Option('--file <file>', 'compare the keys with a file that kv import could read; - is stdin')
        .conflicts(['at', 'fromBackup'])
        .implies({ keys: true }),
    );
  withKeyFileFlags(command)
    .option('--patch', 'also show a unified diff of each text')
    .option('--json', 'print each difference as a line of JSON')
    .option('--fail-on-empty', 'exit with 2 if neither side has a name to compare')
    .action((...args: Parameters<typeof diff>) => diff(...args).catch(failAsDiff));
}

/** As with diff(1), the exit code 1 means only that there is a difference. */
function failAsDiff(error: unknown): never {
  const hasOwnCode =
    error instanceof ClientError
      ? error.code === 'noLeader' || error.code === 'deadline'
      : error instanceof CommandError && error.exitCode !== EXIT.failure;
  throw hasOwnCode ? error : new CommandError(messageOf(error), EXIT.usage);
}

async function diff(config: string, given: string, flags: Flags, command: Command): Promise<void> {
  if ((flags.at ?? flags.fromBackup ?? flags.file) === undefined)
    throw new CommandError('say what to compare with: --at, --from-backup or --file', EXIT.usage);
  if (flags.file === undefined && (flags.format ?? flags.prefix ?? flags.stripPrefix) !== undefined)
    throw new CommandError(
      '--format, --prefix and --strip-prefix need --file; to compare only some names, give their prefix as an argument',
      EXIT.usage,
    );
  const prefix = command.args.length > 1 ? given : (flags.prefix ?? '');
  if (!prefix.startsWith(flags.prefix ?? '') && flags.prefix?.startsWith(prefix) === false)
    throw new CommandError(
      `no name of the file can begin with ${JSON.stringify(prefix)}, because --prefix is put in front of them first`,
      EXIT.usage,
    );
  treatOutputAs('comparison');
  const scope = prefixScope(flags.keys === true ? 'keys' : 'files', prefix);
  await withContents(config, flags, async (contents) => {
    const before = await readOtherSide(contents, scope, flags);
    const after = await readCluster(contents, scope);
    const names = [...new Set([...before.permanent.keys(), ...after.permanent.keys()])];
    const differing = names.filter(
      (name) => contentOf(before.permanent.get(name)) !== contentOf(after.permanent.get(name)),
    );
    for (const name of differing.sort()) await printDifference(name, before, after, flags);
    await before.requireWhole?.();
    if (before.isEmpty && after.isEmpty) refuseMistakenCluster(command, prefix);
    const noun = NOUNS[scope.of];
    const hint = names.length === 0 && scope.of === 'files' ? '; to compare keys, add --keys' : '';
    if (names.length === 0 && flags.failOnEmpty === true)
      throw new CommandError(
        `nothing was compared, because neither side has a ${noun}${prefix === '' ? '' : ` that begins with ${JSON.stringify(prefix)}`}${hint}`,
      );
    if (names.length === 0 && prefix !== '')
      warn(`warning: ${JSON.stringify(prefix)} is neither a cluster file nor the prefix of any ${noun}`);
    warn(`${counted(differing.length, 'difference')} in ${counted(names.length, noun)}${hint}`);
    if (differing.length > 0) process.exitCode = EXIT.failure;
  });
}

async function readOtherSide(contents: FileContents, scope: Scope, flags: Flags): Promise<Source> {
  const { at, fromBackup, file } = flags;
  if (fromBackup !== undefined) {
    const backup = await openBackup(fromBackup, scope, at);
    const past = backupPast(backup, await SavedBlocks.beside(backup.file), contents.blocks, scope);
    return {
      ...toSide(contents, past.records, 'the backup'),
      read: (record) => past.read(record),
      ...(scope.of === 'files' && { requireWhole: () => verifyBackup(backup, scope, at) }),
    };
  }
  if (file === undefined) return readCluster(contents, scope, at);
  const { records, title, whyIncomplete } = await KeyFile.read(file, flags);
  if (whyIncomplete !== undefined) warn(`warning: ${whyIncomplete}`);
  for (const name of records.keys()) if (!covers(scope, name)) records.delete(name);
  return toSide(contents, records, title);
}

async function readCluster(contents: FileContents, scope: Scope, at?: Moment): Promise<Source> {
  const { records, revision } = await listCluster(new MetadataClient(contents.session.connection), scope, at);
  return toSide(contents, records, at === undefined ? 'the cluster' : `revision ${revision}`);
}

function toSide({ blocks }: FileContents, records: Listing['records'], source: string): Source {
  return {
    permanent: selectPermanent(records, source),
    isEmpty: ![...records.values()].some(liveRecord),
    find: (name) => liveRecord(records.get(name)),
    read: ({ name, hashlist }) => readContent(blocks, name, hashlist),
  };
}

async function printDifference(name: string, before: Side, after: Side, flags: Flags): Promise<void> {
  const change = before.find(name) ? (after.find(name) ? 'changed' : 'deleted') : 'added';
  const patch = flags.patch === true ? await createPatch(name, before, after) : undefined;
  if (flags.json === true) print(JSON.stringify({ change, name, patch }));
  else {
    print(`${change} ${quoteName(name)}`);
    if (patch !== undefined) printPatch(patch);
  }
}
