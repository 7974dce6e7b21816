import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  readFileSync,
  realpathSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { withFolderLock } from '../../certs/folderLock.js';
import { findServerFolder } from '../../config/serverFolder.js';
import { parseTokens, type TokenLine, watchedTokens } from '../../config/tokensFile.js';
import { endsInWord, separatorProblem } from '../../protocol/prefixes.js';
import { parseGrant } from '../../util/grants.js';
import { utf8Text } from '../../util/utf8.js';
import { retyped } from '../shared/advice.js';
import { parseInterval } from '../shared/duration.js';
import {
  addOutputFlags,
  asCommandError,
  CommandError,
  print,
  terminalText,
  UsageError,
  warn,
} from '../shared/command.js';
import { table } from '../shared/table.js';

const FOLDER_HELP = 'the folder that setup has written';

export function generateToken(): string {
  return randomBytes(16).toString('hex');
}

export function tokenCommand(program: Command): void {
  const token = program
    .command('token')
    .description("add, list and remove the tokens in the servers' folder");
  token
    .command('add')
    .description('create a token, and print it')
    .argument('<folder>', FOLDER_HELP)
    .argument('<name>', 'the name under which the history and the log show its holder', parseName)
    .argument(
      '<permissions>',
      'monitor, read, write or operate; or prefixes, as in write:keys=app/,read:files=docs/',
      parsePermissions,
    )
    .option(
      '--expires <when>',
      'refuse the token after an age such as 90d, or from a date such as 2030-01-31, in UTC',
      parseExpiry,
    )
    .option('--allow-siblings', 'accept a prefix such as app, which also covers app-admin/')
    .action(add);
  addOutputFlags(
    token
      .command('list')
      .description('list the tokens, without their secrets')
      .argument('<folder>', FOLDER_HELP),
  ).action(list);
  token
    .command('remove')
    .description('remove the tokens of this name')
    .argument('<folder>', FOLDER_HELP)
    .argument('<name>', 'the name of the token')
    .action(remove);
}

async function add(
  folder: string,
  name: string,
  permissions: string,
  { expires, allowSiblings = false }: { expires?: string; allowSiblings?: boolean },
): Promise<void> {
  if (!allowSiblings) requireSeparators(folder, name, permissions);
  const token = generateToken();
  const line = `${permissions}${expires === undefined ? '' : `,expires=${expires}`} ${token} ${name}`;
  await editTokens(folder, (texts, lines) => {
    if (lines.some((each) => each.name === name))
      throw new UsageError(`there is a token named ${name} already: remove it first, or choose another name`);
    return [...texts, line];
  });
  if (expires !== undefined) warn(`the token expires at ${expires}`);
  print(token);
}

/** @throws UsageError with the command that has a slash after each prefix that lacks a separator */
function requireSeparators(folder: string, name: string, permissions: string): void {
  const prefixOf = (part: string): string => {
    const grant = parseGrant(part);
    return typeof grant === 'string' ? '' : grant.prefix;
  };
  const parts = permissions.split(',');
  const problem = parts.map((part) => separatorProblem(prefixOf(part))).find(Boolean);
  if (problem === undefined) return;
  const corrected = parts.map((part) => (endsInWord(prefixOf(part)) ? `${part}/` : part)).join(',');
  throw new UsageError(
    `${problem}, as in: ${retyped({}, [folder, name, corrected])}; for a single key or file, or to reach all such names, add --allow-siblings instead`,
  );
}

function remove(folder: string, name: string): Promise<void> {
  return editTokens(folder, (texts, lines) => {
    const numbers = lines.filter((each) => each.name === name.normalize()).map(({ number }) => number);
    if (numbers.length === 0)
      throw new CommandError('there is no token of that name; token list shows the names');
    return texts.filter((_text, at) => !numbers.includes(at + 1));
  });
}

function list(folder: string, { output }: { readonly output: 'table' | 'json' }): void {
  const tokens = watchedTokens(tokensFileIn(folder)).current.lines.map(
    ({ name, permissions, expiresAt }) => ({
      name,
      permissions,
      expires: expiresAt === undefined ? null : timeText(expiresAt),
      isExpired: (expiresAt ?? Infinity) <= Date.now(),
    }),
  );
  const rows = tokens.map(({ name, permissions, expires, isExpired }) => [
    terminalText(name),
    terminalText(permissions),
    `${expires ?? 'never'}${isExpired ? ' (expired)' : ''}`,
  ]);
  print(output === 'json' ? JSON.stringify(tokens) : table(['NAME', 'PERMISSIONS', 'EXPIRES'], rows));
}

function tokensFileIn(path: string): string {
  const folder = findServerFolder(path);
  if (folder === undefined) throw new UsageError(`${path} is not a directory: give ${FOLDER_HELP}`);
  return folder.tokens;
}

/** Replaces the file in one step, and only by a valid one. A server that runs as its owner can still read it. */
async function editTokens(
  folder: string,
  edit: (texts: readonly string[], lines: readonly TokenLine[]) => readonly string[],
): Promise<void> {
  const given = tokensFileIn(folder);
  try {
    const path = realpathSync(given);
    await withFolderLock(dirname(path), () => {
      const before = utf8Text(readFileSync(path), given, UsageError);
      const texts = edit(before.trimEnd().split(/\r\n|\r|\n/), parseTokens(before, given).lines);
      const after = `${texts.join('\n')}\n`;
      parseTokens(after, `nothing was changed, because the new ${given}`);
      const { mode, uid, gid } = statSync(path);
      const next = `${path}.new`;
      writeFileSync(next, after, { mode: 0o600, flush: true });
      chownSync(next, uid, gid);
      chmodSync(next, mode);
      renameSync(next, path);
    });
  } catch (error) {
    throw asCommandError(error);
  }
  warn(`copy ${given} to each machine; a server uses its new file within 5 s`);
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

function parseExpiry(text: string): string {
  const isDate = /^\d{4}-\d\d-\d\d(?:T[\d:]+Z)?$/.test(text);
  const endMs = isDate ? Date.parse(text) : Date.now() + parseInterval(text);
  if (endMs > Date.now() && (!isDate || timeText(endMs).startsWith(text.slice(0, 10))))
    return timeText(Math.ceil(endMs / 1_000) * 1_000);
  throw new InvalidArgumentError('Write an age such as 90d, or a date in the future such as 2030-01-31.');
}

function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}
