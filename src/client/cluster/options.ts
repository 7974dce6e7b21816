import { NOTE_CHARS_MAX } from '../../protocol/authors.js';
import { addressOf, type Endpoint } from '../../wire/net/connections.js';
import { redactUrls } from '../../wire/net/credentials.js';
import { parseServerAddress } from './addresses.js';
import type { CredentialOptions } from './credentials.js';
import type { ServerInfo } from './leaderFinder.js';
import type { BackoffOptions } from './operation.js';
import { requireArgumentCount, requireKnownOptions } from './optionNames.js';
import { described, isPlainObject } from './values.js';
import { isObject } from '../../util/objects.js';

/** The options of all clients, apart from the servers. */
export interface ClientSettings extends CredentialOptions {
  /**
   * How long one operation may take in total, including retries. With `Infinity`, it waits through any outage.
   * The default deadline is extended while a transfer makes progress. An explicit value is never extended in this way.
   *
   * @default 30000
   */
  readonly deadlineMs?: number;
  /**
   * How long to wait for a server to begin its answer before trying the next server. A request of more than 64 KiB gets
   * four more seconds per MiB. A renewal gets more time after each timeout. The default
   * is also extended while a large request may still be in transit to a server that is ready.
   *
   * @default 3000
   */
  readonly attemptMs?: number;
  /**
   * The delay after all servers have been tried. It doubles from `minMs` to `maxMs`; `random` supplies its jitter.
   *
   * @default `{ minMs: 50, maxMs: 1000, random: Math.random }`
   */
  readonly backoff?: Partial<BackoffOptions>;
}

/** The options of {@link connect}. */
export interface ConnectOptions extends ClientSettings {
  /**
   * A [note](../../../docs/reference/history.md#authors-and-notes) of up to 100 characters, which the history keeps with
   * each change of this client. Without this option, only a revert sends a note. With an empty string, no call sends a
   * note.
   */
  readonly note?: string | undefined;
}

/** {@link ClientSettings} with the complete list of servers. The client needs no discovery. */
export interface SurfStoreClientOptions extends ClientSettings {
  /** All servers of the cluster, as {@link "surfstore/cluster-file"!readClusterFile | readClusterFile} returns them. */
  readonly servers: readonly ServerInfo[];
  /**
   * Whether to ask a follower to forward the calls while the leader cannot be reached, for example when the client
   * connects through a forwarded port. `MetadataClient` does not need to reach the leader, even without this option.
   *
   * @default false
   */
  readonly forwarding?: boolean;
}

/** @inline */
interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/**
 * One or more addresses of a cluster, in any order. A string is `HOST:PORT`, `[::1]:9001`, a URL such as
 * `http://HOST:PORT/RPC2`, or several of these separated by commas. An `https://` URL turns TLS on for all servers, and
 * trusts Node's default CAs unless `ca` is set. Without TLS, a token is sent only to the loopback interface, or to an
 * `http://` URL and the servers that it names.
 *
 * One address is enough, even that of a follower or of a load balancer: the first operation asks it for the other
 * servers. With more addresses, a program can also start while one of the servers is down. If the servers' own
 * addresses do not work from the client's machine, as with containers, give a working address for each server.
 */
export type Addresses = string | { readonly href: string } | HostAndPort | readonly Addresses[];

/** The first argument of a client's constructor: addresses, alone or together with the settings. */
export type ClusterLocation =
  Addresses | (ClientSettings & HostAndPort) | (ClientSettings & { readonly servers: Addresses });

/** The arguments of a constructor, in one form. */
export interface ResolvedOptions extends SurfStoreClientOptions, ConnectOptions {
  /** The ids of `servers` are provisional, and servers may be missing. */
  readonly needsDiscovery?: boolean;
}

const EXAMPLES =
  "'localhost:9001', 'a:9001,b:9001', 'https://HOST:PORT' or { host: 'localhost', port: 9001 }";

const SETTINGS = ['token', 'ca', 'deadlineMs', 'attemptMs', 'backoff', 'forwarding', 'note'];

/**
 * Brings the arguments of a client's constructor into one form. The first argument
 * is a {@link ClusterLocation}. The second holds settings, which override those in the first.
 *
 * @throws TypeError
 */
export function resolveOptions(...args: readonly unknown[]): ResolvedOptions {
  const [location, settings = {}] = args;
  const fields = Object(location) as Fields;
  const listedServers = readServers(fields);
  if (!isObject(settings))
    throw new TypeError(
      `the second argument must be an object such as { deadlineMs: 5000 }, not ${described(settings)}`,
    );

  const isUrl = typeof fields['href'] === 'string' && parseServerAddress(fields['href']) !== undefined;
  const mayHoldSettings = isObject(location) && !isUrl;
  const options: ConnectOptions = {
    ...(mayHoldSettings && pickSettings(fields)),
    ...pickSettings(settings),
  };
  const addresses = mayHoldSettings && 'servers' in fields ? listedServers : location;

  const servers = resolveServers(addresses);

  // A server's `id` and `label`, and the `warnings` of a cluster file, come from `readClusterFile`.
  const addressMembers = addresses === location ? ['host', 'port', 'id', 'label'] : ['servers', 'warnings'];
  if (mayHoldSettings) requireKnownOptions(location, [...addressMembers, ...SETTINGS]);
  else if (isPlainObject(location)) requireKnownOptions(location, ['href']);
  requireArgumentCount("a client's constructor", args, 2);
  requireKnownOptions(settings, SETTINGS);
  requireKnownOptions(options.backoff ?? {}, ['minMs', 'maxMs', 'random']);
  if (String(options.note).trim().length > NOTE_CHARS_MAX)
    throw new TypeError(`shorten the note to ${NOTE_CHARS_MAX} characters`);
  return { ...options, ...servers };
}

/** Returns the member `servers`, and turns a set into an array. */
function readServers({ servers }: Fields): unknown {
  return servers instanceof Set ? [...(servers as Set<unknown>)] : servers;
}

/** A list with ids is the whole cluster. Other addresses get provisional ids until discovery. @throws TypeError */
function resolveServers(addresses: unknown): Pick<ResolvedOptions, 'servers' | 'needsDiscovery'> {
  if (hasIds(addresses)) return { servers: requireServers(addresses), needsDiscovery: false };
  const servers = endpointsOf(addresses).map((endpoint, id) => ({ ...endpoint, id }));
  if (servers.length === 0) throw new TypeError(`a cluster has at least one server: write ${EXAMPLES}`);
  return { servers, needsDiscovery: true };
}

function hasIds(servers: unknown): servers is readonly unknown[] {
  return Array.isArray(servers) && servers.some((server) => isObject(server) && 'id' in server);
}

/** Reads each setting by name, because a spread would miss the getters and the inherited members of a configuration object. */
function pickSettings(fields: Fields): Fields {
  return Object.fromEntries(SETTINGS.filter((name) => name in fields).map((name) => [name, fields[name]]));
}

function endpointsOf(given: unknown): Endpoint[] {
  if (Array.isArray(given)) return given.flatMap(endpointsOf);
  if (typeof given === 'string') return given.split(',').map(endpointIn);
  if (!isObject(given))
    throw new TypeError(`the address of a server is ${described(given)}: write ${EXAMPLES}`);
  const { href, host, port } = given;
  if (typeof href === 'string') return [endpointIn(href)];
  const isComplete = typeof host === 'string' && typeof port === 'number';
  const endpoint = isComplete ? parseServerAddress(addressOf({ host, port })) : undefined;
  if (endpoint !== undefined) return [endpoint];
  // The other members may be secret.
  const found =
    host === undefined && port === undefined
      ? `the object { ${Object.keys(given).join(', ')} } has neither servers nor a host and a port`
      : `${redactUrls(JSON.stringify({ host, port }))} needs a host name and a port number from 1 to 65535`;
  throw new TypeError(`${found}: write ${EXAMPLES}`);
}

function endpointIn(text: string): Endpoint {
  const endpoint = parseServerAddress(text);
  if (endpoint !== undefined) return endpoint;
  // Several words may be the content of a file, such as the tokens.
  const given = /\S\s+\S/.test(text) ? 'a text with spaces' : redactUrls(JSON.stringify(text));
  throw new TypeError(`${given} is not the address of a server: ${adviceFor(text)}`);
}

function adviceFor(text: string): string {
  if (text.includes('@')) return 'remove the user and the password, and pass the option token';
  if (/\.(?:txt|conf|cfg)$/.test(text))
    return "give connect() the path of an existing cluster file, or pass readClusterFile(path) from 'surfstore/cluster-file'";
  return `write ${EXAMPLES}`;
}

/**
 * A server without an address would look like one that never answers, and one without an id could never be recognized
 * as the leader.
 *
 * @throws TypeError
 */
function requireServers(servers: readonly unknown[]): readonly ServerInfo[] {
  for (const [at, server] of servers.entries()) {
    const { id, host, port } = isObject(server) ? server : {};
    if (Number.isInteger(id) && typeof host === 'string' && Number.isInteger(port)) continue;
    throw new TypeError(
      `servers[${at}] is ${redactUrls(isObject(server) || typeof server === 'string' ? JSON.stringify(server) : described(server))}: give an object with an id (its number in the cluster file), a host (text) and a port (a whole number)`,
    );
  }
  return servers as readonly ServerInfo[];
}

type Fields = Readonly<Record<string, unknown>>;
