import type { Command } from 'commander';
import { MetadataClient, type Moment } from '../client/index.js';
import { isAttributesEntry } from '../protocol/treeNames.js';
import { clientCommand, CommandError, EXIT } from './command.js';
import { fileName, withContents } from './contentCommands.js';
import { MOMENT_HELP, parseMoment } from './moment.js';
import { Reverter } from './revert/reverter.js';

interface Flags {
  readonly timeout: number;
  readonly prefix?: boolean;
  readonly keys?: boolean;
  readonly deleteNewer?: boolean;
  readonly dryRun?: boolean;
}

export function revertCommands(program: Command): void {
  clientCommand(program, 'undelete', 'restore the last version of a deleted file')
    .argument('<name>', 'file name', fileName)
    .option('--dry-run', 'only show the plan')
    .action((config: string, name: string, flags: Flags) =>
      withReverter(config, name, flags, (reverter) => reverter.undelete()),
    );
  clientCommand(program, 'revert', 'restore files or keys to a past moment, by writing new versions')
    .argument('<name>', "name of a file or key; with --prefix, a prefix such as photos/, or '' for all names")
    .requiredOption('--to <when>', MOMENT_HELP, parseMoment)
    .option('--prefix', 'revert all names that begin with NAME')
    .option('--keys', 'revert keys instead of files')
    .option('--delete-newer', 'also delete the names that did not exist then')
    .option('--dry-run', 'only show the plan')
    .action((config: string, name: string, flags: Flags & { to: Moment }) =>
      withReverter(config, name, flags, (reverter) => reverter.revert(flags.to)),
    );
}

function withReverter(
  config: string,
  name: string,
  flags: Flags,
  action: (reverter: Reverter) => Promise<void>,
): Promise<void> {
  const { timeout, prefix = false, keys = false, deleteNewer = false, dryRun = false } = flags;
  if (!prefix && name === '')
    throw new CommandError('the name is empty; to revert all names, add --prefix', EXIT.usage);
  if (!keys && isAttributesEntry(name))
    throw new CommandError(
      'sync keeps attributes in this entry; revert the files or their folder instead',
      EXIT.usage,
    );
  const scope = { of: keys ? 'keys' : 'files', name, isPrefix: prefix, deletesNewer: deleteNewer } as const;
  return withContents(config, timeout, async (contents) => {
    const client = new MetadataClient({ servers: contents.cluster.servers, deadlineMs: timeout });
    try {
      await action(new Reverter(client, contents, scope, dryRun));
    } finally {
      client.close();
    }
  });
}
