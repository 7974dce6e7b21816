import { dirname } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { endsInWord, separatorProblem } from '../../protocol/prefixes.js';
import { parseGrant } from '../../util/grants.js';
import { retyped } from '../shared/advice.js';
import { folderAround } from '../shared/clusterFolder.js';
import { addOutputFlags, clientCommand, UsageError } from '../shared/command.js';
import { parseInterval } from '../shared/duration.js';
import { addToken, importTokens, removeToken, showTokens, type TokenFlags } from './tokenActions.js';
import { timeText } from './tokenTable.js';

const FILE_HELP = 'use only the file of tokens in the folder, without the cluster';

export function tokenCommand(program: Command): void {
  const token = program.command('token').description('add, list and remove the tokens of a cluster');
  clientCommand(token, 'add', 'create a token, and print it')
    .argument('<name>', 'the name under which the history and the log show its holder', parseName)
    .argument(
      '<permissions>',
      'monitor, read, backup, write or operate; or prefixes, as in write:keys=app/,read:files=docs/',
      parsePermissions,
    )
    .option(
      '--expires <when>',
      'refuse the token after an age such as 90d, or from a date such as 2030-01-31, in UTC',
      parseExpiry,
    )
    .option('--allow-siblings', 'accept a prefix such as app, which also covers app-admin/')
    .option('--file', FILE_HELP, false)
    .action(inFolder(add));
  addOutputFlags(clientCommand(token, 'list', 'list who has access, and when each token was last used'))
    .option('--file', FILE_HELP, false)
    .action(inFolder(showTokens));
  clientCommand(token, 'remove', 'revoke the tokens of this name for ever')
    .argument('<name>', 'the name of the token')
    .option('--id <id>', 'only the token with this id, which token list shows')
    .option('--file', FILE_HELP, false)
    .action(inFolder(removeToken));
  clientCommand(
    token,
    'import',
    "move the clients' tokens from the file in a folder into the cluster",
  ).action(inFolder(importTokens));
}

/** The cluster file of admin.env stands for its folder, which has the peer token. */
function inFolder<Rest extends unknown[]>(
  action: (config: string, ...rest: Rest) => Promise<void>,
): (config: string, ...rest: Rest) => Promise<void> {
  return (config, ...rest) => {
    const folder = folderAround(config);
    return action(folder === undefined ? config : dirname(folder.clusterFile), ...rest);
  };
}

function add(
  config: string,
  name: string,
  permissions: string,
  flags: TokenFlags & { readonly expires?: number; readonly allowSiblings?: boolean },
): Promise<void> {
  const { expires, allowSiblings = false } = flags;
  if (!allowSiblings) requireSeparators(name, permissions);
  return addToken(
    config,
    { name, permissions, ...(expires !== undefined && { expires_at: expires }) },
    flags,
  );
}

/** @throws UsageError with the command that has a slash after each prefix that lacks a separator */
function requireSeparators(name: string, permissions: string): void {
  const prefixOf = (part: string): string => {
    const grant = parseGrant(part);
    return typeof grant === 'string' ? '' : grant.prefix;
  };
  const parts = permissions.split(',');
  const problem = parts.map((part) => separatorProblem(prefixOf(part))).find(Boolean);
  if (problem === undefined) return;
  const corrected = parts.map((part) => (endsInWord(prefixOf(part)) ? `${part}/` : part)).join(',');
  throw new UsageError(
    `${problem}, as in: ${retyped({}, [name, corrected])}; for a single key or file, or to reach all such names, add --allow-siblings instead`,
  );
}

function parseName(text: string): string {
  if (/^[\p{L}\p{N}][\p{L}\p{M}\p{N}_.@:-]{0,63}$/u.test(text)) return text.normalize();
  throw new InvalidArgumentError('Write up to 64 letters, digits and characters of _.@:-');
}

function parsePermissions(text: string): string {
  if (/,expires=/i.test(text)) throw new InvalidArgumentError('Give the expiry with --expires.');
  if (/^(?!cert:)\S+$/i.test(text) && !text.startsWith('#')) return text;
  throw new InvalidArgumentError(
    'Write a level such as write, or prefixes such as write:keys=app/, with %20 for a space.',
  );
}

function parseExpiry(text: string): number {
  const isDate = /^\d{4}-\d\d-\d\d(?:T[\d:]+Z)?$/.test(text);
  const endMs = isDate ? Date.parse(text) : Date.now() + parseInterval(text);
  if (endMs > Date.now() && (!isDate || timeText(endMs).startsWith(text.slice(0, 10))))
    return Math.ceil(endMs / 1_000) * 1_000;
  throw new InvalidArgumentError('Write an age such as 90d, or a date in the future such as 2030-01-31.');
}
