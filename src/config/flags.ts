import { isIP } from 'node:net';

interface FlagBase {
  /** Its line in `--help`. */
  readonly text: string;
  /** The environment variable that can set the flag. */
  readonly env?: string;
}

interface NumberFlag extends FlagBase {
  readonly kind: 'number';
  readonly default?: number;
  /** @default 1 */
  readonly min?: number;
  /** @default Number.MAX_SAFE_INTEGER */
  readonly max?: number;
}

interface ChoiceFlag extends FlagBase {
  readonly kind: 'choice';
  /** The word for its value in `--help`. */
  readonly placeholder: string;
  readonly choices: readonly string[];
  readonly default: string;
}

interface TextFlag extends FlagBase {
  readonly kind: 'text';
  readonly placeholder: string;
  readonly default?: undefined;
  /** The end of the sentence "--flag must be ..." for a value that is refused. */
  readonly complaint?: (value: string) => string | undefined;
}

/** A boolean flag. If it is on by default, it is written `--no-NAME`. */
interface SwitchFlag extends FlagBase {
  readonly kind: 'switch';
  readonly default: boolean;
}

export type ServerFlag = NumberFlag | ChoiceFlag | TextFlag | SwitchFlag;

const MIB = 1024 * 1024;

/** Far more than any cluster needs, and far below the 2^31 - 1 ms beyond which Node's timers fire immediately. */
const DURATION_MS_MAX = 60 * 60 * 1000;

/** A body is read into one string, and V8's strings are limited to 512 MiB. */
export const BODY_BYTES_LIMIT = 256 * MIB;

/**
 * The flags of a server, in the order of `--help`. The command line, `ServerOptions`, the defaults and the checks come
 * from this table. A flag is written as its name in kebab case: `--heartbeat-ms`.
 */
export const serverFlags = {
  logLevel: {
    kind: 'choice',
    placeholder: 'level',
    choices: ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
    default: 'info',
    env: 'SURFSTORE_LOG_LEVEL',
    text: 'lowest level that is logged, to stderr',
  },
  logFormat: {
    kind: 'choice',
    placeholder: 'format',
    choices: ['json', 'pretty'],
    default: 'json',
    text: 'log format: JSON, or human-readable lines',
  },
  names: {
    kind: 'choice',
    placeholder: 'characters',
    choices: ['all', 'bmp'],
    default: 'all',
    text: 'characters allowed in file names and hashes; use bmp (Basic Multilingual Plane) for clients built on libxmlrpc-c, which cannot read other characters',
  },
  bind: {
    kind: 'text',
    placeholder: 'address',
    complaint: (value) =>
      /^\S+$/.test(value) ? undefined : `an address or a host name, got ${JSON.stringify(value)}`,
    text: 'address to listen on (default: 127.0.0.1 and ::1 for a loopback host, else all)',
  },
  // `majority` is the assignment's rule, `commit` the paper's.
  replyAfter: {
    kind: 'choice',
    placeholder: 'moment',
    choices: ['majority', 'commit'],
    default: 'majority',
    text: 'when updatefile replies: once a majority knows that the update is committed, or as soon as the leader commits it',
  },
  tokens: {
    kind: 'text',
    placeholder: 'file',
    complaint: (value) => (value === '' ? 'the path of a file' : undefined),
    text: 'serve only callers that present a token from this file; each line is LEVEL TOKEN NAME, and the file is reread every 5 s',
  },
  allowOrigins: {
    kind: 'text',
    placeholder: 'origins',
    complaint: (value) => value.split(',').map(originComplaint).find(Boolean),
    text: 'origins of other web pages that may call this server (CORS): http://localhost:3000,https://example.org',
  },
  allowedHosts: {
    kind: 'text',
    placeholder: 'names',
    complaint: (value) =>
      value.split(',').every((name) => isIP(name) !== 0 || /^[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.-]*$/u.test(name))
        ? undefined
        : `host names without scheme, port or wildcard, separated by commas, got ${JSON.stringify(value)}`,
    text: 'further host names under which browsers and HTTP clients without a token may call this server, such as that of a proxy',
  },
  tls: {
    kind: 'text',
    placeholder: 'dir',
    complaint: (value) => (value === '' ? 'the path of a directory' : undefined),
    text: 'use only TLS, with tls.crt, tls.key and ca.crt from this directory; the files may be replaced while the server runs; see the command certs',
  },
  tlsOnly: {
    kind: 'switch',
    default: false,
    text: 'refuse plain connections, as --tls does by default',
  },
  allowPlain: {
    kind: 'switch',
    default: false,
    text: 'with --tls, while a cluster moves to TLS: also serve plain connections, and call peers that have no TLS, without a token; without --tls: let tokens cross the network in plain text',
  },
  etcd: {
    kind: 'switch',
    default: false,
    text: 'also serve the etcd v3 API, as gRPC and as JSON at /v3/; its first call turns on the history of keys',
  },
  grpcPort: {
    kind: 'number',
    max: 65_535,
    text: 'with --etcd, also listen on this port, which serves only gRPC: for proxies that offer both HTTP/1.1 and HTTP/2',
  },
  chaosHooks: {
    kind: 'switch',
    default: true,
    text: 'do not offer the calls that crash this server or cut it off from others, as with a folder of setup',
  },
  // Off by default, because the assignment requires a leader without a majority to keep its clients waiting.
  checkQuorum: {
    kind: 'switch',
    default: false,
    text: 'a leader without a majority steps down instead of keeping its clients waiting',
  },
  heartbeatMs: {
    kind: 'number',
    default: 250,
    max: DURATION_MS_MAX,
    text: 'time between heartbeats of an idle leader to each follower',
  },
  electionMinMs: { kind: 'number', default: 600, max: DURATION_MS_MAX, text: 'shortest election timeout' },
  electionMaxMs: { kind: 'number', default: 1200, max: DURATION_MS_MAX, text: 'longest election timeout' },
  tickMs: { kind: 'number', default: 10, max: DURATION_MS_MAX, text: 'resolution of all protocol timers' },
  rpcTimeoutMs: {
    kind: 'number',
    default: 500,
    max: DURATION_MS_MAX,
    text: 'a peer that is silent for this time counts as unreachable; kept below --election-min-ms',
  },
  waitingCallsMax: {
    kind: 'number',
    default: 10_000,
    text: 'maximum number of calls that may wait for a majority',
  },
  uncommittedBytesMax: {
    kind: 'number',
    default: 64 * MIB,
    text: 'maximum size of the uncommitted log entries, in bytes',
  },
  stateBytesMax: {
    kind: 'number',
    text: 'memory that files and keys may take; writes that need more are refused (default: a quarter of the heap, nearly half with --data-dir)',
  },
  bodyBytesMax: {
    kind: 'number',
    default: 8 * MIB,
    // Large enough for a file of reasonable size.
    min: 65_536,
    max: BODY_BYTES_LIMIT,
    text: 'largest request body, in bytes',
  },
  clusterName: {
    kind: 'text',
    placeholder: 'name',
    env: 'SURFSTORE_CLUSTER_NAME',
    text: 'set the same name on all servers when their cluster files differ: peers compare it instead of the addresses',
  },
  dataDir: {
    kind: 'text',
    placeholder: 'dir',
    complaint: (value) => (value === '' ? 'the path of a directory' : undefined),
    text: 'keep term, vote, log and snapshot in this directory (default: in memory)',
  },
  inMemory: {
    kind: 'switch',
    default: false,
    text: 'accept that a restart loses all data; --etcd, --tokens, --tls and --blocks need this or --data-dir',
  },
  join: {
    kind: 'switch',
    default: false,
    text: 'with an empty data directory, wait for the cluster, or for surfstore init, instead of bootstrapping',
  },
  levelAfter: {
    kind: 'number',
    default: 3600,
    min: 0,
    text: 'for a release that adds a feature level: seconds for which all servers must have run it before the level rises, which rules out a downgrade',
  },
  snapshotEntries: {
    kind: 'number',
    default: 20_000,
    text: 'take a snapshot when the log has grown by this many entries',
  },
  snapshotBytes: {
    kind: 'number',
    default: 8 * MIB,
    text: 'also take a snapshot when the log has grown by this many bytes',
  },
  // Checked by `blockLocationOf`, together with the credentials.
  blocks: {
    kind: 'text',
    placeholder: 'url',
    text: 'keep blocks in an object store, the same for all servers: s3://bucket/prefix?endpoint=URL',
  },
  blockStoreBytesMax: {
    kind: 'number',
    text: 'total size of stored blocks (default: 256 MiB in memory, the whole disk with --data-dir)',
  },
} as const satisfies Record<string, ServerFlag>;

export type FlagName = keyof typeof serverFlags;

/** The table as a list, for code that treats all flags alike. */
export const allFlags = Object.entries(serverFlags) as readonly (readonly [FlagName, ServerFlag])[];

/** How a flag is written on the command line. */
export function spellingOf(name: FlagName): string {
  const { default: byDefault }: ServerFlag = serverFlags[name];
  const words = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return byDefault === true ? `--no-${words}` : `--${words}`;
}

function originComplaint(text: string): string | undefined {
  const origin = /^https?:/i.test(text) && URL.canParse(text) ? new URL(text).origin : undefined;
  if (origin !== undefined && text.toLowerCase() === origin) return undefined;
  return (
    'origins such as http://localhost:3000, separated by commas, ' +
    `got ${JSON.stringify(text)}${origin === undefined ? '' : `: write ${origin}`}`
  );
}
