// What the subcommands of `token` do. A client's token belongs in the cluster, and everything else in the file.
import { kindOf } from '../../client/cluster/errors.js';
import { ClientError, type Client } from '../../client/index.js';
import { digestLineOf, problemOfRecord, type TokenLine } from '../../config/tokensFile.js';
import type { ListedToken, TokenList, TokenRecord } from '../../protocol/tokens.js';
import { digestOfToken } from '../../util/tokenDigest.js';
import { messageOf } from '../../util/errors.js';
import { commandLine, retyped } from '../shared/advice.js';
import {
  adminTokenFor,
  clusterFileIn,
  isClusterFolder,
  useFolderCredentials,
} from '../shared/clusterFolder.js';
import { CommandError, EXIT, print, refuseIf, UsageError, warn, withClient } from '../shared/command.js';
import { askForCopies, editLines, generateToken, isClientToken, listedLine, readLines } from './tokenFile.js';
import { idOf, nameOf, timeText, tokensText } from './tokenTable.js';

export interface TokenFlags {
  readonly timeout: number;
  readonly file?: boolean;
}

/** The servers' health checks and `init` use these tokens of `setup` before the cluster has a leader. */
const NEEDED_WITHOUT_LEADER = ['admin', 'monitor'];
const NOT_YET =
  'the cluster holds no tokens, because it has no data directories or its feature level is still below 7';

/** A cluster that replicates tokens, and those that are valid in it. */
interface Replicating {
  readonly client: Client;
  readonly tokens: readonly ListedToken[];
  readonly unanswered: readonly number[];
}

/** Runs the action with the cluster, or without one if only the file counts. */
async function withTokens(
  config: string,
  flags: TokenFlags,
  action: (cluster: Replicating | undefined) => Promise<void> | void,
): Promise<void> {
  if (flags.file === true) return action(undefined);
  useFolderCredentials(config, 'peer');
  await withClient(config, flags, async ({ client }) => {
    const list = await listOf(client, 'file' in flags && isClusterFolder(config));
    if (list?.replicated === true)
      return action({ ...list, client, tokens: list.tokens.filter(({ revoked }) => !revoked) });
    if (!isClusterFolder(config))
      throw new CommandError(`${NOT_YET}; give the folder that setup has written`);
    warn(NOT_YET);
    return action(undefined);
  });
}

/** Undefined if the server runs a release without the call. */
async function listOf(client: Client, hasFile: boolean): Promise<TokenList | undefined> {
  try {
    return await client.tokens.list();
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (kindOf(error) === 'unknownPath') return undefined;
    if (!hasFile || !['noLeader', 'deadline', 'unreachable'].includes(error.code)) throw error;
    throw new CommandError(
      `${error.message}; nothing was changed; start the servers, or use only the file of tokens: ${retyped({ '--file': true })}`,
      EXIT.noLeader,
    );
  }
}

export async function addToken(
  config: string,
  given: Omit<TokenRecord, 'digest'>,
  flags: TokenFlags,
): Promise<void> {
  const token = generateToken();
  const record = { ...given, digest: digestOfToken(token) };
  const isClient = isClientToken(record);
  if (isClient) refuseIf(problemOfRecord(given));
  await withTokens(config, isClient ? flags : { ...flags, file: true }, async (cluster) => {
    const others = cluster?.tokens ?? readLines(config).map(listedLine);
    if (cluster === undefined) {
      requireKnownLevel(config, given, flags);
      await appendLine(config, record, token);
    } else await cluster.client.tokens.add([record]);
    print(token);
    if (
      others.some(({ name, digest }) => name === '*' && digest === undefined) &&
      given.permissions.includes(':')
    )
      warn('the token also has the permissions of the line with *, which token list shows');
    if (given.expires_at !== undefined) warn(`the token expires at ${timeText(given.expires_at)}`);
    for (const old of others.filter(({ name, digest }) => name === given.name && digest !== undefined)) {
      const removal = commandLine('token remove', [old.name], { '--id': idOf(old) });
      warn(`an older token has this name too; once nobody uses it, run: ${removal}`);
    }
  });
}

/** A server of release 1.0 would refuse the whole file, and could not start. */
function requireKnownLevel(folder: string, given: Omit<TokenRecord, 'digest'>, flags: TokenFlags): void {
  if (given.permissions.toLowerCase() !== 'backup' || readLines(folder).some(({ isDigest }) => isDigest))
    return;
  const problem = 'a server of release 1.0 refuses a file with the permission backup';
  if (flags.file === true) warn(problem);
  else throw new CommandError(`${problem}; use operate, or add --file if no server will run 1.0 again`);
}

/** Release 1.0 refuses a file with digests, so only a file that has one gets another. */
async function appendLine(folder: string, record: TokenRecord, token: string): Promise<void> {
  const expiry = record.expires_at === undefined ? '' : `,expires=${timeText(record.expires_at)}`;
  const inClear = `${record.permissions}${expiry} ${token} ${record.name}`;
  await editLines(
    folder,
    (_line, text) => [text],
    (lines) => [
      lines.some(({ isDigest }) => isDigest) && isClientToken(record) ? digestLineOf(record) : inClear,
    ],
  );
  askForCopies(folder);
}

export function removeToken(
  config: string,
  name: string,
  flags: TokenFlags & { readonly id?: string },
): Promise<void> {
  const isMeant = (token: ListedToken): boolean =>
    nameOf(token) === name.normalize() && (flags.id === undefined || idOf(token) === flags.id);
  const isMeantLine = (line: TokenLine): boolean => isMeant(listedLine(line));
  return withTokens(config, flags, async (cluster) => {
    const lines =
      cluster === undefined || isClusterFolder(config) ? readLines(config).filter(isMeantLine) : [];
    const meant = [...(cluster?.tokens.filter(isMeant) ?? []), ...lines.map(listedLine)];
    if (meant.length === 0)
      throw new CommandError(
        `there is no token of that name${flags.id === undefined ? '' : ' and id'}; token list shows the names`,
      );
    const revoked = meant.filter(isClientToken).map(({ digest }) => digest);
    if (cluster !== undefined) await cluster.client.tokens.remove([...new Set(revoked)]);
    const isFinal = cluster !== undefined && revoked.length === meant.length;
    if (lines.length > 0)
      await editLines(config, (line, text) => (isMeantLine(line) ? [] : [text])).catch((error: unknown) => {
        if (!isFinal) throw error;
        warn(`the token is revoked, but its line stays in the file: ${messageOf(error)}`);
      });
    const admin = isClusterFolder(config) ? adminTokenFor(clusterFileIn(config)) : undefined;
    if (admin !== undefined && revoked.includes(digestOfToken(admin)))
      warn('admin.env holds this token, and commands take it from there: put in a new one that may operate');
    if (isFinal) return;
    if (cluster !== undefined && lines.length === 0 && !isClusterFolder(config))
      throw new UsageError('only the file of tokens holds this line: give the folder that setup has written');
    askForCopies(config);
    if (cluster === undefined && revoked.length > 0)
      warn(
        'the cluster has not revoked the token, so it stays valid if the cluster or an older copy of the file has it',
      );
  });
}

export function showTokens(
  config: string,
  flags: TokenFlags & { readonly output: 'table' | 'json' },
): Promise<void> {
  return withTokens(config, flags, (cluster) => {
    const tokens = cluster?.tokens ?? readLines(config).map(listedLine);
    print(tokensText(config, tokens, { output: flags.output, knowsUses: cluster !== undefined }));
    for (const id of cluster?.unanswered ?? [])
      warn(`server ${id} does not answer, so the lines of its file and the uses there are missing`);
  });
}

/** The cluster skips a token that it has revoked, so an old copy of the file brings none back. */
export function importTokens(folder: string, flags: TokenFlags): Promise<void> {
  const lines = readLines(folder).filter(isClientToken);
  return withTokens(folder, flags, async (cluster) => {
    if (cluster === undefined)
      throw new CommandError('nothing was imported; after an upgrade, status shows when the level rises');
    const { client, tokens } = cluster;
    const held = new Set(tokens.filter(({ in_cluster }) => in_cluster).map(({ digest }) => digest));
    const records = lines.map(recordOf).filter(({ digest }) => !held.has(digest));
    await client.tokens.add(records);
    const valid = new Set(
      (await client.tokens.list()).tokens.flatMap((each) => (each.revoked ? [] : each.digest)),
    );
    const moved = new Set(lines.map(({ digest }) => digest));
    await editLines(folder, (line, text) => {
      if (!isClientToken(line) || !moved.has(line.digest)) return [text];
      const isKept = NEEDED_WITHOUT_LEADER.includes(line.name) && valid.has(line.digest);
      return isKept ? [digestLineOf(recordOf(line))] : [];
    });
    print(`${records.filter(({ digest }) => valid.has(digest)).length} imported`);
    askForCopies(folder, "until then, its old file still shows the clients' tokens");
  });
}

function recordOf(line: TokenLine & { readonly digest: string }): TokenRecord {
  const { name, permissions, expires_at } = listedLine(line);
  return { digest: line.digest, name, permissions, ...(expires_at !== undefined && { expires_at }) };
}
