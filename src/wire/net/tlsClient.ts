import { X509Certificate } from 'node:crypto';
import { isIP, type Socket, type TcpNetConnectOpts } from 'node:net';
import { Duplex, PassThrough } from 'node:stream';
import { connect, createSecureContext, TLSSocket, type PeerCertificate, type SecureContext } from 'node:tls';

/** Cached, because a context takes almost a millisecond to create and a process rarely trusts several sets of CAs. */
let latest: { readonly ca: string | undefined; readonly context: SecureContext } | undefined;

/**
 * Connects with TLS. Writes are held back until the server's certificate has been verified. Session resumption is never
 * used: Node does not check the host name of a resumed session, and the session would outlive a CA rotation.
 *
 * @param ca the only trusted CA certificates, in PEM; undefined for the CAs that Node trusts by default
 */
export function connectSecurely(
  options: TcpNetConnectOpts & { host: string; socket?: Duplex },
  ca: string | undefined,
): Socket {
  if (latest === undefined || latest.ca !== ca) latest = { ca, context: createSecureContext({ ca }) };
  const socket = connect({
    ...options,
    // The SNI server name must not be an IP address (RFC 6066, section 3).
    ...(isIP(options.host) === 0
      ? { servername: options.host.replace(/\.$/, '') }
      : { checkServerIdentity: checkAddress }),
    secureContext: latest.context,
    // Overrides NODE_TLS_REJECT_UNAUTHORIZED.
    rejectUnauthorized: true,
  });
  // Unlike `net.connect`, `tls.connect` ignores these options.
  socket.setNoDelay(options.noDelay).setKeepAlive(options.keepAlive, options.keepAliveInitialDelay);
  socket.cork();
  return socket.once('secureConnect', () => socket.uncork());
}

/** The error code of a valid certificate for another host. */
export const WRONG_NAME = 'ERR_TLS_CERT_ALTNAME_INVALID';

/** Replaces Node's own check, which in some releases matches no IPv6 address. */
function checkAddress(address: string, { raw }: PeerCertificate): Error | undefined {
  const certificate = new X509Certificate(raw);
  if (certificate.checkIP(address.replace(/%.*/, '')) !== undefined) return undefined;
  const error = new Error(`it is not for ${address}, but for ${certificate.subjectAltName ?? 'no name'}`);
  return Object.assign(error, { code: WRONG_NAME });
}

/** Performs an in-memory handshake with a server that uses this context. Resolves to the error if it fails. */
export function tryHandshake(
  secureContext: SecureContext,
  host: string,
  ca: string,
): Promise<NodeJS.ErrnoException | undefined> {
  const up = new PassThrough();
  const down = new PassThrough();
  const server = new TLSSocket(Duplex.from({ readable: up, writable: down }), {
    isServer: true,
    secureContext,
  });
  const client = connectSecurely(
    { host, port: 0, socket: Duplex.from({ readable: down, writable: up }) },
    ca,
  );
  return new Promise<Error | undefined>((resolve) => {
    server.on('error', resolve);
    client.on('error', resolve).once('secureConnect', () => resolve(undefined));
  }).finally(() => {
    client.destroy();
    server.destroy();
  });
}

/** Why a certificate was refused. Its dates are compared with the local clock, so either may be wrong. */
export function certificateErrorText({ code, message }: NodeJS.ErrnoException): string {
  const clock = `the caller's clock, which says ${new Date().toISOString()}`;
  if (code === 'CERT_HAS_EXPIRED')
    return `${message}; renew it (surfstore certs --renew), or correct ${clock}`;
  return code === 'CERT_NOT_YET_VALID' ? `${message}; check ${clock}` : message.trim();
}

/** OpenSSL's errors for an answer in plain text, before and since its version 3.2. */
const PLAIN_ANSWER_CODES: readonly unknown[] = [
  'ERR_SSL_WRONG_VERSION_NUMBER',
  'ERR_SSL_PACKET_LENGTH_TOO_LONG',
];

/** A handshake failure that a retry would not fix. */
interface HandshakeRefusal {
  readonly code: 'ECERT' | 'ENOTLS';
  readonly reason: string;
}

/** Undefined for an error of the network, and for a socket without TLS. */
export function handshakeRefusalOf(
  socket: Socket,
  error: NodeJS.ErrnoException,
): HandshakeRefusal | undefined {
  if (!(socket instanceof TLSSocket)) return undefined;
  if (PLAIN_ANSWER_CODES.includes(error.code))
    return { code: 'ENOTLS', reason: 'it does not speak TLS: it was started without --tls' };
  // Null until a certificate is rejected, despite its declared type.
  if ((socket.authorizationError as Error | null) === null) return undefined;
  return { code: 'ECERT', reason: `its certificate is not trusted: ${certificateErrorText(error)}` };
}
