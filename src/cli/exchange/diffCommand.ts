import type { Listing } from '../../protocol/pagedReads.js';
import { type Command, Option } from 'commander';
import type { FoundBackup } from '../../backup/backupAt.js';
import { backupPast } from '../../backup/backupPast.js';
import { SavedBlocks } from '../../backup/savedBlocks.js';
import { readContent } from '../../client/api/contents.js';
import { ClientError, type Moment } from '../../client/index.js';
import { treatOutputAs } from '../../process/stdio.js';
import {
  type FileRecord,
  type KeyRecord,
  liveRecord,
  type NameSpace,
  NOUNS,
} from '../../protocol/records.js';
import { contentOf, covers, type Scope } from '../../revert/plan.js';
import { messageOf } from '../../util/errors.js';
import { counted } from '../../util/format.js';
import { withContents } from '../data/contentCommands.js';
import { type AbsentFlags, absentOption } from '../operate/absentBlocks.js';
import { refuseMistakenCluster } from '../shared/clusterArgument.js';
import {
  clientCommand,
  type ClientFlags,
  CommandError,
  EXIT,
  print,
  warn,
  UsageError,
} from '../shared/command.js';
import type { FileContents } from '../shared/fileContents.js';
import { MOMENT_HELP, parseMoment } from '../shared/moment.js';
import { KeyFile } from './keyFile.js';
import { type KeyFileFlags, withKeyFileFlags } from './keyFileFlags.js';
import {
  archiveUseAt,
  BACKUP_HELP,
  listCluster,
  openBackup,
  prefixScope,
  quoteName,
  selectPermanent,
  verifyBackup,
} from './listings.js';
import { createPatch, printPatch, type Side } from './patches.js';

interface Flags extends ClientFlags, KeyFileFlags, AbsentFlags {
  readonly files?: boolean;
  readonly keys?: boolean;
  readonly at?: Moment;
  readonly fromBackup?: string;
  readonly file?: string;
  readonly patch?: boolean;
  readonly json?: boolean;
}

interface Source extends Side {
  /** A file of settings without any key says that there should be none, so the prefix is not a mistake. */
  readonly isBlankFile?: boolean;
  readonly permanent: ReadonlyMap<string, FileRecord | KeyRecord>;
  /** Whether the scope has no name, not even an expiring key. */
  readonly isEmpty: boolean;
}

export function diffCommand(program: Command): void {
  const command = clientCommand(
    program,
    'diff',
    'list the files and keys that were added, changed or deleted since a moment, a backup or an export; exits with 1 if there are any',
  )
    .argument(
      '[prefix]',
      'only names that begin with this; with --prefix, the default is the value of that flag',
      '',
    )
    .option('--files', 'compare only files')
    .option('--keys', 'compare only keys')
    .option('--at <when>', `compare with ${MOMENT_HELP}`, parseMoment)
    .option('--from-backup <path>', `compare with ${BACKUP_HELP}`)
    .addOption(
      new Option('--file <file>', 'compare the keys with a file that kv import could read; - is stdin')
        .conflicts(['at', 'fromBackup', 'files'])
        .implies({ keys: true }),
    );
  withKeyFileFlags(command)
    .option('--patch', 'also show a unified diff of each text')
    .option('--json', 'print each difference as a line of JSON')
    .addOption(absentOption())
    .option('--fail-on-empty', 'exit with 2 if neither side has a name to compare, which is the default')
    .action((...args: Parameters<typeof diff>) => diff(...args).catch((error: unknown) => failAsDiff(error)));
}

/** As with diff(1), the exit code 1 means only that there is a difference. */
function failAsDiff(error: unknown, advice = ''): never {
  const hasOwnCode =
    error instanceof ClientError
      ? error.code === 'noLeader' || error.code === 'deadline'
      : error instanceof CommandError && error.exitCode !== EXIT.failure;
  throw hasOwnCode ? error : new UsageError(messageOf(error) + advice);
}

async function diff(config: string, given: string, flags: Flags, command: Command): Promise<void> {
  if ((flags.at ?? flags.fromBackup ?? flags.file) === undefined)
    throw new UsageError('say what to compare with: --at, --from-backup or --file');
  if (flags.file === undefined && (flags.format ?? flags.prefix ?? flags.stripPrefix) !== undefined)
    throw new UsageError(
      '--format, --prefix and --strip-prefix need --file; to compare only some names, give their prefix as an argument',
    );
  const prefix = command.args.length > 1 ? given : (flags.prefix ?? '');
  if (!prefix.startsWith(flags.prefix ?? '') && flags.prefix?.startsWith(prefix) === false)
    throw new UsageError(
      `no name of the file can begin with ${JSON.stringify(prefix)}, because --prefix is put in front of them first`,
    );
  treatOutputAs('comparison');
  const chosen = (['files', 'keys'] as const).filter((of) => flags[of] === true);
  const spaces = chosen.length === 0 ? (['files', 'keys'] as const) : chosen;
  const { at, fromBackup } = flags;
  await withContents(config, flags, async (contents) => {
    const backup =
      fromBackup === undefined ? undefined : await openBackup(fromBackup, spaces[0] === 'files', at);
    const comparisons: { of: NameSpace; before: Source; after: Source }[] = [];
    for (const of of spaces)
      try {
        const scope = prefixScope(of, prefix);
        const before = await readOtherSide(contents, scope, backup, flags);
        comparisons.push({ of, before, after: await readCluster(contents, scope) });
      } catch (error) {
        // The token or the history may cover only the other kind.
        failAsDiff(
          error,
          spaces.length === 1
            ? ''
            : `; to compare only ${of === 'keys' ? 'files, add --files' : 'keys, add --keys'}`,
        );
      }
    const summaries: string[] = [];
    for (const { of, before, after } of comparisons) {
      const names = [...new Set([...before.permanent.keys(), ...after.permanent.keys()])];
      const differing = names.filter(
        (name) => contentOf(before.permanent.get(name)) !== contentOf(after.permanent.get(name)),
      );
      for (const name of differing.sort())
        await printDifference(name, before, after, flags, spaces.length === 1 ? undefined : of);
      if (names.length > 0 || before.isBlankFile === true)
        summaries.push(`${counted(differing.length, 'difference')} in ${counted(names.length, NOUNS[of])}`);
      if (differing.length > 0) process.exitCode = EXIT.failure;
    }
    if (backup !== undefined && spaces[0] === 'files') await verifyBackup(backup, prefix, flags);
    if (summaries.length > 0) {
      warn(summaries.join(', and '));
      return;
    }
    if (comparisons.every(({ before, after }) => before.isEmpty && after.isEmpty))
      refuseMistakenCluster(command, prefix);
    throw new CommandError(
      `nothing was compared, because neither side has a ${spaces.map((of) => NOUNS[of]).join(' or a ')}` +
        (prefix === '' ? '' : ` that begins with ${JSON.stringify(prefix)}; correct the prefix`),
    );
  });
}

async function readOtherSide(
  contents: FileContents,
  scope: Scope,
  backup: FoundBackup | undefined,
  flags: Flags,
): Promise<Source> {
  const { at, file } = flags;
  if (backup !== undefined) {
    const past = backupPast(backup, await SavedBlocks.beside(backup.file), contents.blocks, scope);
    return { ...toSide(contents, past.records, 'the backup'), read: (record) => past.read(record) };
  }
  if (file === undefined) return readCluster(contents, scope, at);
  const { records, title } = await KeyFile.read(file, flags);
  const isBlankFile = records.size === 0 && flags.format !== undefined;
  for (const name of records.keys()) if (!covers(scope, name)) records.delete(name);
  return { ...toSide(contents, records, title), isBlankFile };
}

async function readCluster(contents: FileContents, scope: Scope, at?: Moment): Promise<Source> {
  const { client } = contents.session;
  const { records, revision } = await listCluster(client.records, scope, at, await archiveUseAt(client, at));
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

/** @param of present if both files and keys are compared */
async function printDifference(
  name: string,
  before: Side,
  after: Side,
  flags: Flags,
  of?: NameSpace,
): Promise<void> {
  const change = before.find(name) ? (after.find(name) ? 'changed' : 'deleted') : 'added';
  const patch = flags.patch === true ? await createPatch(name, before, after) : undefined;
  if (flags.json === true) print(JSON.stringify({ change, of, name, patch }));
  else {
    print(`${change} ${quoteName(name)}`);
    if (patch !== undefined) printPatch(patch);
  }
}
