import type { Command } from 'commander';
import type { Client } from '../../client/api/connect.js';
import {
  type JsonValue,
  type Step,
  type TransactionOptions,
  isConflict,
  isNotFound,
} from '../../client/index.js';
import { messageOf } from '../../util/errors.js';
import {
  CommandError,
  print,
  writeCommand,
  type ClientFlags,
  UsageError,
  withClient,
} from '../shared/command.js';
import { newFileName } from './contentCommands.js';
import { givenJsonOrLines } from '../shared/givenValues.js';

export function revisionCommands(program: Command): void {
  writeCommand(program, 'transact', 'change several files and keys at once, if their revisions match')
    .requiredOption(
      '--file <file>',
      'JSON: a list of steps, a step on each line, or {"steps": [...]}; - is stdin',
    )
    .action(async (config: string, flags: ClientFlags & { file: string }) => {
      const {
        steps,
        timeout_ms: timeout,
        ...options
      } = transactionIn(await givenJsonOrLines(flags.file, config));
      const limited = timeout === undefined ? flags : { ...flags, timeout, isTimeoutDefault: false };
      await withClient(config, limited, async ({ client }) => {
        const outcome = await client.transact(steps, options);
        print(JSON.stringify(outcome));
        if (!outcome.applied)
          throw new CommandError(`the condition of step ${outcome.failed} has failed; nothing was changed`);
      });
    });
  writeCommand(program, 'mv', 'rename a file atomically; the new name must not be in use')
    .argument('<old>', 'name of the file')
    .argument('<new>', 'its new name', newFileName)
    .action((config: string, from: string, to: string, flags: ClientFlags) =>
      withClient(config, flags, ({ client }) => rename(client, from, to)),
    );
}

/** The body of `POST /transactions`. */
interface Transaction extends Pick<TransactionOptions, 'epoch' | 'request'> {
  readonly steps: readonly Step[];
  readonly timeout_ms?: number;
}

/** The server validates the steps, the epoch and the request id. @throws CommandError */
function transactionIn(json: JsonValue): Transaction {
  const given = Object(Array.isArray(json) ? { steps: json } : json) as Readonly<Record<string, unknown>>;
  if ('key' in given || 'file' in given) return transactionIn([json]);
  const { steps, timeout_ms: timeoutMs = 0, ...options } = given;
  const areKnown = Object.keys(options).every((name) => name === 'epoch' || name === 'request');
  if (Array.isArray(steps) && typeof timeoutMs === 'number' && areKnown) return given as { steps: Step[] };
  throw new UsageError(
    'a transaction is a list of steps such as [{"key": "a", "ifRevision": 0, "value": 1}], a step on each line, or an ' +
      'object with the members steps and, optionally, epoch, request and the number timeout_ms',
  );
}

async function rename(client: Client, from: string, to: string): Promise<void> {
  if (from === to) throw new UsageError('the old name and the new name are the same');
  await client.files.move(from, to).catch((error: unknown) => {
    throw isConflict(error) || isNotFound(error)
      ? new CommandError(messageOf(error).replace(/^\w+: /, ''))
      : error;
  });
}
