import { readFileSync } from 'node:fs';
import { ConfigError } from '../../config/clusterFile.js';
import { messageOf } from '../../util/errors.js';
import { EncodingError, utf8Text } from '../../util/utf8.js';
import { canBeToken, type Credentials } from '../../wire/net/credentials.js';
import { BEGIN, certificatesIn } from '../../wire/net/pem.js';

/** The credentials for a cluster that was started with `--tokens` or `--tls`. An empty string means none. */
export interface CredentialOptions {
  /**
   * A token from the servers' token file. A function is called before each request, so the token can be rotated.
   * Without TLS, the token is sent only to the loopback interface, or to an `http://` URL and the servers that it names.
   *
   * @default the environment variable SURFSTORE_TOKEN
   */
  readonly token?: string | (() => string) | undefined;
  /**
   * The cluster's `ca.crt`, as a path or as PEM text. If set, all calls use TLS. A file is reread for each new
   * connection, so the CA can be rotated.
   *
   * @default the environment variable SURFSTORE_CA
   */
  readonly ca?: string | undefined;
}

let defaults: CredentialOptions = {};

/** For the command line: these credentials take the place of those in the environment. */
export function setDefaultCredentials(credentials: CredentialOptions): void {
  defaults = credentials;
}

/**
 * The credentials from these options, falling back to the environment.
 *
 * @throws ConfigError if the token or the CA certificate is unusable
 */
export function credentialsOf({ token, ca }: CredentialOptions = {}): Credentials {
  const { SURFSTORE_TOKEN = '', SURFSTORE_CA = '' } = process.env;
  const caPath = ca ?? defaults.ca;
  return {
    token: tokenOf(
      token ?? defaults.token ?? SURFSTORE_TOKEN,
      token === undefined ? 'SURFSTORE_TOKEN' : 'the option token',
    ),
    ca: authorityOf(caPath ?? SURFSTORE_CA, caPath === undefined ? 'SURFSTORE_CA' : 'the option ca'),
    protectsToken: true,
  };
}

/** A token that was read from a file often ends with a line break. */
function tokenOf(given: string | (() => string), source: string): Credentials['token'] {
  if (typeof given === 'function') return () => given().trim() || undefined;
  const token = given.trim();
  if (token === '') return undefined;
  if (canBeToken(token)) return () => token;
  throw new ConfigError(
    `${source} has a space or a character outside ASCII: give the token alone, without its level and name`,
  );
}

function authorityOf(given: string, source: string): Credentials['ca'] {
  if (given === '') return undefined;
  const isText = given.includes(BEGIN);
  let usable: string | undefined;
  const read = (): string => {
    try {
      const text = isText ? given : textAt(given);
      if (text !== usable) certificatesIn(text);
      return (usable = text);
    } catch (error) {
      // The file may be in the middle of being replaced.
      if (usable !== undefined) return usable;
      if (error instanceof EncodingError) throw new ConfigError(`${source}: ${error.message}`);
      const what = isText || given.includes('\n') ? source : `${source}: ${given}`;
      throw new ConfigError(`${what} ${messageOf(error)}; give the file ca.crt of the cluster`);
    }
  };
  read();
  return read;
}

function textAt(path: string): string {
  try {
    return utf8Text(readFileSync(path), path);
  } catch (cause) {
    if (cause instanceof EncodingError) throw cause;
    throw new Error(`cannot be read (${(cause as NodeJS.ErrnoException).code ?? 'no reason'})`, { cause });
  }
}
