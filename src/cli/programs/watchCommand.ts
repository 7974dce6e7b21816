import type { Command } from 'commander';
import { watchRecords } from '../../client/api/recordCalls.js';
import type { Client } from '../../client/index.js';
import { onEachStopSignal } from '../../process/signals.js';
import { treatOutputAs } from '../../process/stdio.js';
import { siblingProblem } from '../../protocol/prefixes.js';
import { ChildCommand, shellCodeOf, exitAs } from '../data/child/childCommand.js';
import {
  clientCommand,
  CommandError,
  printJsonLines,
  refuseIf,
  UsageError,
  warn,
  withClient,
} from '../shared/command.js';
import { acceptProgram } from '../surfstoreCommand.js';
import { KeyCopy, type PrefixKeys, settleOption } from './keyCopy.js';
import { environmentWith } from './variables.js';

interface Flags {
  readonly timeout: number;
  readonly keys?: boolean;
  readonly cursor?: string;
  readonly everyChange?: boolean;
  readonly binaryNames?: boolean;
  readonly settle: number;
}

export function watchCommand(program: Command): void {
  const command = clientCommand(
    program,
    'watch',
    'list files or keys, and then print each change, as JSON lines; or run the command after -- at the start ' +
      'and after each burst of changes, with all keys of the prefix as one JSON object on stdin',
  )
    .argument('[prefix]', 'only names that begin with this', '')
    .option('--keys', 'watch keys instead of files')
    .option('--cursor <cursor>', 'continue after this cursor, instead of listing')
    .option(
      '--every-change',
      'print every intermediate value, and fail if a change has already been discarded from the history',
    )
    .option('--binary-names', 'include the keys whose names are not valid UTF-8')
    .addOption(settleOption());
  const programWords = acceptProgram(command);
  command.action((config: string, prefix: string, flags: Flags) => {
    const words = programWords();
    if (words.length > 0 && (flags.keys !== true || (flags.cursor ?? flags.everyChange) !== undefined))
      throw new UsageError(
        'a command gets the present keys: give --keys, and omit --cursor and --every-change',
      );
    return withClient(config, flags, ({ client }) =>
      words.length === 0 ? printChanges(client, prefix, flags) : runOnChanges(client, prefix, words, flags),
    );
  });
}

async function printChanges(client: Client, prefix: string, flags: Flags): Promise<void> {
  const { keys = false, cursor, everyChange, binaryNames } = flags;
  treatOutputAs('stream');
  // A watch waits through outages, so a cluster that is down from the start is reported beforehand.
  await client.call('getRecords', {});
  const batches = watchRecords(client.records, {
    of: keys ? 'keys' : 'files',
    prefix,
    cursor,
    everyChange,
    binaryNames,
  });
  for await (const { records, isReset, ...end } of batches) {
    if (!keys && prefix !== '' && isReset && records.length === 0)
      warn(
        `watching files, of which none begins with ${JSON.stringify(prefix)} yet; to watch keys, add --keys`,
      );
    await printJsonLines([...(isReset ? [{ isReset }] : []), ...records, end]);
  }
}

async function runOnChanges(
  client: Client,
  prefix: string,
  words: readonly string[],
  { binaryNames = false, settle }: Flags,
): Promise<void> {
  const stopping = new AbortController();
  const { signal } = stopping;
  const command = new ChildCommand(words, (name) => stopping.abort(name));
  const copy = await KeyCopy.read(client, [prefix], (all) =>
    binaryNames ? all : all.map(withoutBinaryNames),
  );
  onEachStopSignal((name) => command.stop(name));
  /** The input of the last run, if that has succeeded. */
  let applied: string | undefined;
  try {
    for (let isFirst = true; ; isFirst = false) {
      for (const { keys } of copy.prefixes) refuseIf(siblingProblem(prefix, keys.keys()));
      const input = jsonOf(copy);
      const code = input === applied ? 0 : shellCodeOf(await command.run({ env: environmentWith(), input }));
      signal.throwIfAborted();
      applied = code === 0 ? input : undefined;
      if (code !== 0 && isFirst)
        throw new CommandError(`the command has failed with exit code ${code}`, code);
      if (code !== 0)
        warn(`the command has failed with exit code ${code}; it runs again after the next change`);
      await copy.awaitBurst(settle, signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
    exitAs(signal.reason as NodeJS.Signals);
  }
}

function withoutBinaryNames({ prefix, keys }: PrefixKeys): PrefixKeys {
  return { prefix, keys: new Map([...keys].filter(([name]) => name.isWellFormed())) };
}

/** The keys in order, so that equal states give equal text. */
function jsonOf({ prefixes }: KeyCopy): string {
  const members = prefixes
    .flatMap(({ keys }) => [...keys.values()])
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .map(({ name, value, encoding }) => [name, encoding === undefined ? value : { value, encoding }]);
  return `${JSON.stringify(Object.fromEntries(members))}\n`;
}
