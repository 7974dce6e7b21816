import { addressOf, type Endpoint } from './connections.js';

/** A caller's token and trusted CAs. Both are read on each use, so they can be rotated at any time. */
export interface Credentials {
  /** The token of the next request; undefined for none. */
  readonly token?: (() => string | undefined) | undefined;
  /** All tokens that a server may accept. A request that gets the status 401 is repeated with each of them. */
  readonly alternatives?: (() => readonly string[]) | undefined;
  /** The CA certificates, in PEM, that the next connection trusts. If set, connections use TLS. */
  readonly ca?: (() => string) | undefined;
  /**
   * If set, a server that answers the TLS handshake in plain HTTP is called without TLS, and this callback receives its
   * address. An untrusted certificate never causes such a fallback.
   */
  readonly onPlain?: ((address: string) => void) | undefined;
  /** Set for clients, and not for servers; see {@link exposureOf}. */
  readonly protectsToken?: boolean;
}

const LOOPBACK = /^(?:localhost\.?|127(?:\.\d{1,3}){3}|::1)$/i;

/** Why a client must not send its token to this server; undefined if it may. */
export function exposureOf(server: Endpoint, { ca, protectsToken }: Credentials = {}): string | undefined {
  if (protectsToken !== true || ca !== undefined || server.isTls === true) return undefined;
  if (server.isPlain === true || LOOPBACK.test(server.host)) return undefined;
  return `the token is not sent without TLS: set SURFSTORE_CA (option ca), or give the cluster as http://${addressOf(server)} to send it in plain text`;
}

/** For a caller that has sent its token without TLS to a server that requires TLS. */
export const TOKEN_EXPOSED = 'the token was exposed in plain text: rotate it';

/** Whether the text is valid in an Authorization header. */
export function canBeToken(text: string): boolean {
  return /^[\x21-\x7e]+$/.test(text);
}

/** The text with `***` in place of the user and password of each URL in it, also of a URL that lacks its scheme. */
export function redactUrls(text: string): string {
  return text.replaceAll(
    /(?<=:\/\/)(?:(?!:\/\/)\S)+@|(?<![^\s"'])[^\s"'/@:]*:(?!\/\/)\S+@(?=[\w.[\]:-]+:\d)/g,
    '***@',
  );
}
