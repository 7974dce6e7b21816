// The first argument of a client command: a cluster file, a folder, addresses of servers, or the default from the environment.
import { existsSync, readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import type { Command } from 'commander';
import { parseServerAddresses } from '../../client/cluster/addresses.js';
import { discoverServers } from '../../client/cluster/discovery.js';
import type { ServerInfo } from '../../client/index.js';
import { MemberSurvey, type MembersAnswer } from '../../client/cluster/memberSurvey.js';
import { ConfigError, readClusterFile, type ClusterConfig } from '../../config/clusterFile.js';
import { shellWord } from '../../util/shellWord.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { shown } from '../../config/savedText.js';
import { sharedAddresses } from '../../wire/net/addressBook.js';
import { clusterFileIn, isClusterFolder } from './clusterFolder.js';

export const CLUSTER_VARIABLE = 'SURFSTORE_CLUSTER';
export const CLUSTER_HELP = `cluster file, folder of setup, or HOST:PORT or URL of any server (default: $${CLUSTER_VARIABLE})`;

/** How long a command without `--timeout` waits for an answer from the address that it was given. */
export const FIND_MS = 3_000;

/** Arguments that take any text, so that `user:42` may be meant for them. */
const FREE_TEXT: readonly string[] = ['key', 'name', 'prefix'];
const CLUSTER_FILE_NAME = /\.(?:txt|conf|config|cfg|ini|cluster)$|^(?:\.{1,2}|~|\/etc)\//i;
/** A flag that stays behind `--` would be stored as a value. */
const ESCAPE_ADVICE = 'put -- before it, and all flags before the --';
/** A larger file is not read to find out whether it is a cluster file. */
const CLUSTER_FILE_BYTES_MAX = 64 * 1_024;

/** The commands whose first operand was not taken as the cluster, although no `--` precedes it. */
const clusterOmitted = new WeakSet<Command>();

export const clustersRead = new Map<string, ClusterConfig>();

/** The cluster of a command that calls one, once its arguments are parsed; otherwise empty. */
export function clusterArgumentOf(command: Command): string {
  return command.registeredArguments[0]?.description === CLUSTER_HELP ? String(command.processedArgs[0]) : '';
}

/**
 * Reads a cluster file for a command, with a line on stderr for each of its warnings. Later calls return the first
 * result, because a pipe from `<(...)` can be read only once.
 *
 * @throws ConfigError
 */
export function readCluster(config: string): ClusterConfig {
  const known = clustersRead.get(config);
  if (known !== undefined) return known;
  const cluster = readClusterFile(clusterFileIn(config));
  clustersRead.set(config, cluster);
  for (const warning of cluster.warnings ?? []) process.stderr.write(`surfstore: ${warning}\n`);
  return cluster;
}

/**
 * The servers in a cluster file, or those that the server at an address reports.
 *
 * @param requiresAll whether to refuse an address, such as that of a proxy, through which some servers cannot be reached
 * @throws ConfigError, ClientError
 */
export async function findCluster(
  config: string,
  deadlineMs: number,
  { requiresAll = false } = {},
): Promise<ClusterConfig> {
  if (existsSync(config)) return { servers: withoutPlaceholders(readCluster(config).servers) };
  const addresses = parseServerAddresses(config);
  if (addresses === undefined) throw notACluster(config);
  if (requiresAll) await resolveNames(addresses);
  return labelled(await discoverServers(addresses, { deadlineMs, requiresAll }));
}

/** The servers of a cluster, and the newest configuration that one of them has reported. */
export interface FoundMembers extends ClusterConfig {
  readonly newest?: MembersAnswer | undefined;
}

/** Like {@link findCluster}, for a command that addresses every member. @throws ConfigError, ClientError */
export async function findMembers(...args: Parameters<typeof findCluster>): Promise<FoundMembers> {
  return currentMembers(await findCluster(...args));
}

/** The members according to these servers; the servers themselves, unless a command has changed the members. */
export async function currentMembers({ servers }: ClusterConfig): Promise<FoundMembers> {
  await resolveNames(servers);
  const survey = new MemberSurvey();
  try {
    const first = await survey.newest(servers);
    if (first?.isReconfigured !== true) return { servers, newest: first };
    // The given servers may have been removed or be behind, so the members that they name are asked too.
    const second = await survey.newest(await survey.locate(first, servers), first.cluster);
    const newest = second?.cluster === first.cluster && second.index >= first.index ? second : first;
    return { ...labelled(await survey.locate(newest, servers)), newest };
  } finally {
    survey.close();
  }
}

/** Fills the DNS cache, so that a slow resolver does not make servers look silent. */
export async function resolveNames(servers: readonly { readonly host: string }[]): Promise<void> {
  const hosts = [...new Set(servers.map(({ host }) => host))];
  const answered = await Promise.all(hosts.map((host) => sharedAddresses.prefetch(host)));
  const pending = hosts.filter((_host, at) => answered[at] === false);
  if (pending.length > 0)
    process.stderr.write(`surfstore: the DNS resolver has not answered for ${pending.join(', ')}\n`);
}

export function labelled(servers: readonly ServerInfo[]): ClusterConfig {
  return { servers: servers.map((server) => ({ ...server, label: `metadata${server.id}` })) };
}

export function notACluster(text: string): ConfigError {
  if (text.includes('://'))
    return new ConfigError(
      `${text} is not the URL of a server: write http://HOST:PORT or https://HOST:PORT, and put a token in SURFSTORE_TOKEN`,
    );
  if (/^:?\d{1,5}$/.test(text) || text === 'localhost' || isIP(text) !== 0)
    return new ConfigError(`${text} is not a complete address: write HOST:PORT, such as localhost:9001`);
  const source = text === defaultCluster() ? ` (from ${CLUSTER_VARIABLE})` : '';
  const instead = defaultCluster() === '' ? ` first, or set ${CLUSTER_VARIABLE}` : '';
  return new ConfigError(
    `${text}${source}: there is no such file: give the path of a cluster file, or the HOST:PORT or URL of a server${instead}`,
  );
}

/**
 * The operands of a command, preceded by the default cluster if they leave the cluster out. The number of operands
 * decides that where it can, and otherwise the form of the first operand.
 *
 * @param escapeAt the number of operands before `--`, if it is given. An operand after it is not taken as the cluster
 * @throws ConfigError if the cluster is missing, or the first operand is ambiguous
 */
export function withDefaultCluster(command: Command, operands: string[], escapeAt?: number): string[] {
  const isEscaped = escapeAt === 0;
  const declared = command.registeredArguments;
  if (declared[0]?.description !== CLUSTER_HELP) return operands;
  const [first = ''] = operands;
  const needsNone = command.name() === 'export' && command.getOptionValue('fromBackup') !== undefined;
  const withCluster = (cluster: string): string[] => {
    if (!isEscaped) clusterOmitted.add(command);
    return [cluster, ...operands];
  };
  if (needsNone)
    return operands.length > 1 || (!isEscaped && (isClusterFile(first) || isSurelyFolder(first)))
      ? operands
      : withCluster('CLUSTER');
  const cluster = defaultCluster();
  const isShort = operands.length < declared.filter(({ required }) => required).length;
  if (cluster === '') {
    if (
      !isShort ||
      isClusterFile(first) ||
      isClusterFolder(first) ||
      parseServerAddresses(first) !== undefined
    )
      return operands;
    throw new ConfigError(
      'the cluster is missing: give a cluster file, or the HOST:PORT or URL of a server' +
        `${operands.length === 0 ? '' : `, before ${shown(first)}`}, or set ${CLUSTER_VARIABLE}`,
    );
  }
  const isFull = operands.length >= declared.length && declared.at(-1)?.variadic !== true;
  const mayBeText = FREE_TEXT.includes(declared[1]?.name() ?? '');
  const isGiven = !isShort && (isFull || (!isEscaped && namesCluster(first, mayBeText)));
  if (isGiven === true) return operands;
  // A guess could write to the wrong cluster, or send the token to a wrong host. In `lock NAME -- COMMAND`, there is no doubt.
  if (isGiven === undefined && !(command.name() === 'lock' && escapeAt === 1))
    throw new ConfigError(
      `${shown(first)} may be a ${isClusterFolder(first) ? 'cluster' : 'server'} or a name, because ${CLUSTER_VARIABLE} is set: for a name, ${ESCAPE_ADVICE}; ` +
        (isClusterFolder(first)
          ? `for the folder, write ${shellWord(`./${first}`)}`
          : `for a server, begin the command with ${CLUSTER_VARIABLE}=${shellWord(first)}`),
    );
  // A cluster file that is missing or mistyped would silently send the write to the default cluster.
  if (mayBeText && !isShort && !isEscaped && mayBeMeantAsCluster(command, operands, escapeAt))
    throw new ConfigError(
      `${shown(first)} is not a cluster file: if it is the cluster, correct its path; if it is the ` +
        `${declared[1]?.name() ?? ''} in the cluster of ${CLUSTER_VARIABLE}, ${ESCAPE_ADVICE}`,
    );
  return withCluster(cluster);
}

/**
 * For a prefix that has matched nothing. If it was meant as the cluster, an export would be empty, and a comparison
 * would succeed.
 *
 * @throws ConfigError
 */
export function refuseMistakenCluster(command: Command, prefix: string): void {
  if (!clusterOmitted.has(command) || prefix.endsWith('/')) return;
  const isAddress = parseServerAddresses(prefix) !== undefined;
  if (!isAddress && !CLUSTER_FILE_NAME.test(prefix)) return;
  const advice = isAddress ? 'omit it, because --from-backup needs no cluster' : 'correct its path';
  throw new ConfigError(
    `${shown(prefix)} ${isAddress ? 'looks like a server' : 'is not a cluster file'}, so it was taken as the prefix, and no name begins with it: ` +
      `if it is the cluster, ${advice}; if it is the prefix, ${ESCAPE_ADVICE}`,
  );
}

/** Whether this is a write whose operands would also be valid if the first were a cluster file. */
function mayBeMeantAsCluster(command: Command, operands: readonly string[], escapeAt?: number): boolean {
  const [first = '', , third] = operands;
  if (third === undefined || escapeAt === 1 || !CLUSTER_FILE_NAME.test(first)) return false;
  return command.name() === 'update' ? /^\d+$/.test(third) : ['put', 'lock'].includes(command.name());
}

/** Whether {@link findCluster} would look for servers with this text, instead of refusing it. */
export function mayBeCluster(text: string): boolean {
  return existsSync(text) || parseServerAddresses(text) !== undefined;
}

/** Unlike {@link mayBeCluster}, false for a prefix such as `app/` that is also the name of a local folder. */
export function looksLikeCluster(text: string): boolean {
  return (
    isClusterFile(text) ||
    isSurelyFolder(text) ||
    text.startsWith('/dev/') ||
    parseServerAddresses(text) !== undefined
  );
}

/** Beside a default cluster, `prod` may be a name as well as a folder, but `./prod` is a folder. */
function isSurelyFolder(text: string): boolean {
  return isClusterFolder(text) && (defaultCluster() === '' || /^\.{0,2}\/|^\.{1,2}$/.test(text));
}

function defaultCluster(): string {
  return process.env[CLUSTER_VARIABLE]?.trim() ?? '';
}

/** Undefined for text such as `user:42`, which may be an address or a name. */
function namesCluster(text: string, mayBeText: boolean): boolean | undefined {
  // A prefix such as `prod/` keeps its meaning in a directory that has a folder of that name.
  if (mayBeText && text !== defaultCluster() && isClusterFolder(text) && !isSurelyFolder(text))
    return text.endsWith('/') ? false : undefined;
  if (text === defaultCluster() || isClusterFile(text) || isClusterFolder(text)) return true;
  // A pipe from `<(...)` can be read only once.
  if (mayBeText && text.startsWith('/dev/')) return true;
  const [address] = parseServerAddresses(text) ?? [];
  if (address === undefined) return false;
  return !mayBeText || address.host === 'localhost' || isIP(address.host) !== 0 ? true : undefined;
}

/** Also true for a cluster file with mistakes or in another encoding, which must be reported and not be taken for a name. */
function isClusterFile(path: string): boolean {
  try {
    const status = statSync(path);
    return (
      status.isFile() &&
      status.size <= CLUSTER_FILE_BYTES_MAX &&
      /^\s*(?:m\s*:\s*\d|metadata\s*\d+\s*:)/im.test(
        readFileSync(path, 'latin1').replaceAll(/[\0\x80-\xff]/g, ''),
      )
    );
  } catch {
    return false;
  }
}
