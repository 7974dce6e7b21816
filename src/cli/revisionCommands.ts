import { once } from 'node:events';
import type { Command } from 'commander';
import { MetadataClient, type JsonValue, type Step, type WatchBatch } from '../client/index.js';
import { isTombstone } from '../server/stateMachine/fileMetadata.js';
import { treatOutputAs } from '../server/process/stdio.js';
import { clientCommand, CommandError, EXIT, print, withClientOf } from './command.js';
import { givenValue } from './givenValues.js';

interface WatchFlags {
  readonly timeout: number;
  readonly keys?: boolean;
  readonly cursor?: string;
}

export function revisionCommands(program: Command): void {
  clientCommand(program, 'watch', 'list files or keys, and then print each change, as JSON lines')
    .argument('[prefix]', 'only names that begin with this', '')
    .option('--keys', 'watch keys instead of files')
    .option('--cursor <cursor>', 'continue after this cursor, instead of listing')
    .action((config: string, prefix: string, { timeout, keys, cursor }: WatchFlags) =>
      withMetadataClient(config, timeout, async (client) => {
        treatOutputAs('stream');
        // A watch waits through outages, so a cluster that is down from the start is reported beforehand.
        await client.getRecords({});
        for await (const batch of client.watch({ of: keys === true ? 'keys' : 'files', prefix, cursor }))
          await printBatch(batch);
      }),
    );
  clientCommand(program, 'transact', 'change several files and keys at once, if their revisions match')
    .requiredOption('--file <file>', 'JSON with a list of steps, or with {"steps": [...]}; - is stdin')
    .action(async (config: string, flags: { timeout: number; file: string }) => {
      const { steps, epoch } = transactionIn(await givenValue([], { file: flags.file, json: true }));
      await withMetadataClient(config, flags.timeout, async (client) => {
        const outcome = await client.transact(steps, { epoch });
        print(JSON.stringify(outcome));
        if (!outcome.applied)
          throw new CommandError(`the condition of step ${outcome.failed} has failed; nothing was changed`);
      });
    });
  clientCommand(program, 'mv', 'rename a file atomically; the new name must not be in use')
    .argument('<old>', 'name of the file')
    .argument('<new>', 'its new name')
    .action((config: string, from: string, to: string, { timeout }: { timeout: number }) =>
      withMetadataClient(config, timeout, (client) => rename(client, from, to)),
    );
}

export function withMetadataClient(
  config: string,
  deadlineMs: number,
  action: (client: MetadataClient) => Promise<void>,
): Promise<void> {
  return withClientOf(MetadataClient, config, deadlineMs, ({ client }) => action(client));
}

async function printBatch({ records, revision, cursor, isReset, isComplete }: WatchBatch): Promise<void> {
  for (const line of [...(isReset ? [{ isReset }] : []), ...records, { revision, cursor, isComplete }]) {
    print(JSON.stringify(line));
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  }
}

/** The server validates the steps and the epoch. @throws CommandError */
function transactionIn(json: JsonValue): { readonly steps: readonly Step[]; readonly epoch?: number } {
  const given = (Array.isArray(json) ? { steps: json } : (json ?? {})) as Readonly<Record<string, unknown>>;
  const isTransaction =
    Array.isArray(given['steps']) && Object.keys(given).every((name) => name === 'steps' || name === 'epoch');
  if (isTransaction) return given as { steps: Step[] };
  throw new CommandError(
    'a transaction is a list of steps such as [{"key": "a", "ifRevision": 0, "value": 1}], or an object with the ' +
      'members steps and, optionally, epoch',
    EXIT.usage,
  );
}

async function rename(client: MetadataClient, from: string, to: string): Promise<void> {
  if (from === to) throw new CommandError('the old name and the new name are the same', EXIT.usage);
  const [file] = (await client.getRecords({ files: [from] })).files;
  if (file === undefined || 'removed' in file || isTombstone(file.hashlist))
    throw new CommandError(`there is no file ${JSON.stringify(from)}`);
  const outcome = await client.transact([
    { file: from, ifRevision: file.revision, delete: true },
    { file: to, ifRevision: 0, hashlist: file.hashlist },
  ]);
  if (outcome.applied) return;
  const reason =
    outcome.failed === 0 ? `${JSON.stringify(from)} has just changed` : `${JSON.stringify(to)} exists`;
  throw new CommandError(`${reason}; nothing was renamed`);
}
