/**
 * Reads [cluster files](../../docs/reference/server.md#cluster-file).
 *
 * @example
 * ```ts
 * import { KeyValueClient } from 'surfstore';
 * import { readClusterFile } from 'surfstore/cluster-file';
 *
 * const { servers } = readClusterFile('myconfig.txt');
 * console.log(servers.length); // -> 5
 * new KeyValueClient({ servers }).close();
 * ```
 *
 * @module surfstore/cluster-file
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { utf8Text } from '../util/utf8.js';
import { shareAcrossBuilds } from '../util/errors.js';
import { addressOf } from '../wire/net/connections.js';
import { redactUrls } from '../wire/net/credentials.js';
import { AddressError, parseAddress } from './address.js';
import { shown } from './savedText.js';

export { addressOf };

/**
 * Thrown when a cluster file or an option cannot be used: the message is one line that says where, what was wrong and
 * what to do. It is meant for the user; a command prints it without a stack and exits with 2.
 */
export class ConfigError extends Error {
  readonly code = 'config';

  constructor(message: string, options?: ErrorOptions) {
    super(redactUrls(message).replaceAll(/\p{Cc}+/gu, ' '), options);
    this.name = 'ConfigError';
  }
}
shareAcrossBuilds(ConfigError, 'ConfigError');

/** One server of a cluster. */
export interface ServerAddress {
  /** The server's id: the position of its metadata line, counted from 0. */
  readonly id: number;
  /** The label as it was written, such as `metadata0`. Labels may repeat. */
  readonly label: string;
  /** A name, an IPv4 address, or an IPv6 address without its brackets. */
  readonly host: string;
  /** 1 to 65535. */
  readonly port: number;
}

/** The content of a cluster file. A client's constructor accepts it as it is. */
export interface ClusterConfig {
  /** By id: `servers[i].id === i`. At least one. */
  readonly servers: readonly ServerAddress[];
  /** Lines that were skipped or may be mistakes, a sentence each. Left out when there are none. */
  readonly warnings?: readonly string[];
}

/**
 * The largest number of servers in a cluster file. A larger M is treated as a typo: every server talks to every other
 * server, so a larger cluster is impractical.
 */
export const clusterSizeMax = 100;

/** Invisible characters that come along when text is pasted from a page or a chat, and the DOS end-of-file mark. */
const UNSEEN = /\p{Default_Ignorable_Code_Point}|\cZ/gu;

/**
 * Parses a cluster file: a line `M: N`, and for each of the N servers a line `metadataI: host:port`.
 *
 * Servers are numbered by the **order of their lines**, as the assignment's starter programs do, whatever the numbers
 * in their labels. Case, byte order mark, line ends, blanks, blank lines and `#` comments do not matter. Lines with
 * other labels are skipped with a warning, except that the `block: host:port` line of older files is skipped silently.
 * Metadata lines beyond the first N are ignored: the starters read N lines and stop, so changing M alone makes the
 * cluster smaller. An IPv6 address is written in brackets: `[::1]:9001`.
 *
 * @param text the contents of the file
 * @param name what to call the file in messages
 * @throws {@link ConfigError} when the text does not describe a cluster
 */
export function parseClusterFile(text: string, name: string): ClusterConfig {
  try {
    return parseLines(text, name);
  } catch (error) {
    // Remove invisible characters only as a fallback. If the file parses with them, removing them could activate a
    // skipped line and renumber the servers.
    const seen = text.replaceAll(UNSEEN, '');
    if (seen === text) throw error;
    return parseLines(seen, name);
  }
}

function parseLines(text: string, name: string): ClusterConfig {
  let size: Line | undefined;
  const metadataLines: Line[] = [];
  const passedOver: Line[] = [];
  for (const line of labelledLines(text, name)) {
    if (/^m$/i.test(line.label)) {
      if (size !== undefined) {
        throw new ConfigError(
          `${line.where}: M is given a second time (first in ${size.where}): keep one line`,
        );
      }
      size = line;
    } else if (/^metadata\s*\d*$/i.test(line.label)) {
      metadataLines.push(line);
    } else if (!/^block/i.test(line.label)) {
      passedOver.push(line);
    }
  }

  if (size === undefined) {
    throw new ConfigError(
      `${name}: there is no line "M: N": add one with the number of servers${notUnderstood(passedOver)}`,
    );
  }
  const count = parseSize(size);
  if (metadataLines.length < count) {
    throw new ConfigError(
      `${size.where}: M is ${count} but there are only ${metadataLines.length} metadata lines: ` +
        'add the missing "metadataI: host:port" lines or lower M' +
        notUnderstood(passedOver),
    );
  }

  const whereFirst = new Map<string, string>();
  const used = metadataLines.slice(0, count);
  const servers = used.map((line, id) => {
    const server: ServerAddress = { id, label: line.label, ...addressIn(line) };
    const address = addressOf(server).toLowerCase();
    const first = whereFirst.get(address);
    if (first !== undefined) {
      throw new ConfigError(
        `${line.where}: ${address} is already used in ${first}: give each server an address of its own`,
      );
    }
    whereFirst.set(address, line.where);
    return server;
  });
  const warnings = passedOver
    .slice(0, NAMED_LINES_MAX)
    .map(
      ({ where }) =>
        `${where}: the label is not understood, so the line is skipped: ` +
        'write "metadataI: host:port" for a server, or begin the line with #',
    );
  return warnings.length === 0 ? { servers } : { servers, warnings };
}

const NAMED_LINES_MAX = 5;

/** The end of a message about a missing setting, listing the lines that were not understood and might contain it. */
function notUnderstood(lines: readonly Line[]): string {
  return lines
    .slice(0, NAMED_LINES_MAX)
    .map(({ number }) => `; the label of line ${number} was not understood`)
    .join('');
}

/**
 * Reads and parses a cluster file in UTF-8.
 *
 * @throws {@link ConfigError} when the file cannot be read, or as {@link parseClusterFile}
 */
export function readClusterFile(path: string): ClusterConfig {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw unreadable(path, error);
  }
  return parseClusterFile(utf8Text(bytes, path, ConfigError), path);
}

/**
 * Returns the server whose id was given on a command line.
 *
 * @param idText the id as it was typed
 * @throws {@link ConfigError} when it is not the id of a server of this cluster
 */
export function serverOf(config: ClusterConfig, idText: string): ServerAddress {
  const server = /^\d{1,9}$/.test(idText)
    ? config.servers.find(({ id }) => id === Number(idText))
    : undefined;
  if (server === undefined) {
    const ids = config.servers.map(({ id }) => id);
    const range =
      ids.length > 1 && ids.at(-1) === ids.length - 1 ? `0 to ${ids.length - 1}` : ids.join(' or ');
    throw new ConfigError(`the server id must be ${range}, got ${shown(idText)}`);
  }
  return server;
}

/**
 * Whether two lists of addresses name the same servers in the same order, possibly by different names of the loopback
 * interface.
 */
export function areSameServers(a: readonly string[], b: readonly string[]): boolean {
  return a.map(withoutLoopbackName).join() === b.map(withoutLoopbackName).join();
}

/** An address with the names of the loopback interface unified, for comparing: `localhost:9001`. */
function withoutLoopbackName(address: string): string {
  return address.toLowerCase().replace(/^(127\.0\.0\.1|\[::1\]):/, 'localhost:');
}

/**
 * The peer-list hash, called `roster` on the wire: a digest of the servers of a cluster and their order. Two cluster
 * files that list the same servers have the same hash, even with different names for the loopback interface.
 *
 * @param name the cluster name, which replaces the addresses when those differ from server to server
 */
export function rosterOf({ servers }: ClusterConfig, name?: string): string {
  const text =
    name === undefined
      ? servers.map((server) => withoutLoopbackName(addressOf(server))).join()
      : `${servers.length} ${name}`;
  return createHash('sha256').update(text).digest('base64url').slice(0, ROSTER_LENGTH);
}

const ROSTER_LENGTH = 12;

/** A line `label: value`, and its location: `FILE:LINE`. No message quotes it, since the file may be one with secrets. */
interface Line {
  readonly where: string;
  readonly number: number;
  readonly label: string;
  readonly value: string;
  /** Whether a `#` is between two digits, where it is more likely a typo than the beginning of a comment. */
  readonly isCutInNumber: boolean;
}

function labelledLines(text: string, name: string): Line[] {
  const lines = text.replace(/^\uFEFF/, '').split(/\r\n|\n|\r/);
  return lines.flatMap((raw, index) => {
    const content = raw.replace(/#.*$/, '').trim();
    if (content === '') return [];
    const where = `${name}:${index + 1}`;
    const colon = content.indexOf(':');
    if (colon < 1) {
      throw new ConfigError(`${where}: expected "M: N" or "metadataI: host:port"`);
    }
    const label = content.slice(0, colon).trim();
    const value = content.slice(colon + 1).trim();
    return [{ where, number: index + 1, label, value, isCutInNumber: /^[^#]*\d#\d/.test(raw) }];
  });
}

function parseSize({ where, value }: Line): number {
  const size = /^\d+$/.test(value) ? Number(value) : NaN;
  if (Number.isNaN(size) || size < 1) {
    throw new ConfigError(`${where}: M must be the number of servers, 1 or more`);
  }
  if (size > clusterSizeMax) {
    throw new ConfigError(
      `${where}: M is too large: a cluster has at most ${clusterSizeMax} servers, 3 or 5 are usual`,
    );
  }
  return size;
}

function addressIn({ where, value, isCutInNumber }: Line): Pick<ServerAddress, 'host' | 'port'> {
  if (isCutInNumber)
    throw new ConfigError(`${where}: a # cuts the port short: remove it, or put a space before the comment`);
  try {
    return parseAddress(value);
  } catch (error) {
    throw error instanceof AddressError ? new ConfigError(`${where}: ${error.message}`) : error;
  }
}

function unreadable(path: string, cause: unknown): ConfigError {
  switch (cause instanceof Error && 'code' in cause ? cause.code : undefined) {
    case 'ENOENT':
    case 'ENOTDIR':
      return new ConfigError(`${path}: there is no such file: give the path of a cluster file`, { cause });
    case 'EISDIR':
      return new ConfigError(`${path}: this is a directory: give the path of a cluster file`, { cause });
    case 'EACCES':
      return new ConfigError(`${path}: no permission to read this file: change its mode or its owner`, {
        cause,
      });
    default:
      return new ConfigError(`${path}: cannot be read: ${String(cause)}`, { cause });
  }
}
