import { constants, createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { domainToASCII } from 'node:url';
import { certificatesIn } from '../wire/net/pem.js';
import { certificateErrorText, tryHandshake, WRONG_NAME } from '../wire/net/tlsClient.js';
import { pathWord } from './advice.js';
import { ConfigError } from './clusterFile.js';
import { WatchedFiles } from './watchedFiles.js';

/** The contents of the directory of `--tls`. */
export interface TlsFiles {
  /** The server's key and certificate. */
  readonly context: SecureContext;
  /** The same with the authorities, for handshakes that ask for a client certificate. */
  readonly verifyingContext: () => SecureContext;
  /** The authorities that it trusts when it calls its peers, in PEM. */
  readonly ca: string;
  /** The serial number of the certificate, in hexadecimal. */
  readonly serial: string;
  /** When the certificate or its issuer's certificate expires, in milliseconds since 1970. */
  readonly endsAt: number;
  /** When the last of the trusted authorities expires. */
  readonly authorityEndsAt: number;
}

/** The files in the directory of `--tls`; the names are those in a TLS secret of Kubernetes. */
export function tlsPathsIn(directory: string): Readonly<Record<'certificate' | 'key' | 'ca', string>> {
  return {
    certificate: join(directory, 'tls.crt'),
    key: join(directory, 'tls.key'),
    ca: join(directory, 'ca.crt'),
  };
}

const WHAT_CA_HOLDS =
  'it must hold the root certificate at the top of the chain in tls.crt; if the issuer delivers none, as with ACME, ' +
  "download the issuer's root certificate, or copy the system's bundle, such as /etc/ssl/certs/ca-certificates.crt";

/**
 * Reads and watches the directory of `--tls`. Changed files replace those in use unless they do worse in a test
 * handshake. At startup, however, a failed test handshake is not fatal: the clock may be wrong for a while, and peers
 * may know this server under another name.
 *
 * @param host the name of this server in the cluster file
 *
 * @throws ConfigError
 */
export function watchTlsFiles(directory: string, host: string): WatchedFiles<TlsFiles> {
  const paths = tlsPathsIn(directory);
  return new WatchedFiles(
    [paths.certificate, paths.key, paths.ca],
    ([certificate = '', key = '', ca = '']) => parse(paths, { certificate, key, ca }),
    {
      adviceIfBinary: '; if it is DER, convert it to PEM with openssl',
      adviceIfMissing: { [paths.ca]: WHAT_CA_HOLDS },
      verify: async (files, inUse) => {
        const flaw = await flawOf(files, host);
        if (flaw === undefined) return;
        const present = await flawOf(inUse, host);
        if (present === undefined || (present.isNameOnly && !flaw.isNameOnly))
          throw new ConfigError(`${directory}: ${flaw.reason}`);
      },
    },
  );
}

/** Why peers with the same files would refuse the certificate now. */
interface TlsFlaw {
  readonly reason: string;
  /** Whether the chain is valid, and only the host name does not match. */
  readonly isNameOnly: boolean;
}

/** Tries the files in a handshake between this server and the client that its peers use. */
export async function flawOf({ context, ca }: TlsFiles, host: string): Promise<TlsFlaw | undefined> {
  const error = await tryHandshake(context, domainToASCII(host) || host, ca);
  if (error === undefined) return undefined;
  const advice = /ISSUER|VERIFY_LEAF|SELF_SIGNED/.test(error.code ?? '')
    ? `; check ca.crt: ${WHAT_CA_HOLDS}`
    : '';
  return {
    reason: `a handshake with these files fails: ${certificateErrorText(error)}${advice}`,
    isNameOnly: error.code === WRONG_NAME,
  };
}

type Three = ReturnType<typeof tlsPathsIn>;

function parse(paths: Three, texts: Three): TlsFiles {
  const chain = certificatesOf(paths.certificate, texts.certificate);
  const authorities = certificatesOf(paths.ca, texts.ca);
  const [leaf] = chain;
  if (!leaf.checkPrivateKey(keyOf(paths.key, texts.key)))
    throw new ConfigError(
      `${paths.key} is not the key of the first certificate in ${paths.certificate}; copy both together`,
    );
  const vouching = authorities.filter((authority) => chain.some((one) => isVouchedFor(one, authority)));
  // If an authority's validity was extended, the file may contain both its old and its new certificate.
  const vouchedUntil = vouching.length === 0 ? Infinity : Math.max(...vouching.map(endOf));
  const endsAt = Math.min(...chain.map(endOf), vouchedUntil);
  let verifying: SecureContext | undefined;
  // Without a session id context, OpenSSL fails the handshake of a client that resumes a session.
  const verifyingContext = (): SecureContext =>
    (verifying ??= contextOf(paths, texts, { ca: texts.ca, sessionIdContext: 'surfstore' }));
  return {
    context: contextOf(paths, texts),
    verifyingContext,
    ca: texts.ca,
    serial: leaf.serialNumber,
    endsAt,
    authorityEndsAt: Math.max(...authorities.map(endOf)),
  };
}

/** Whether the certificate is signed by the authority, or is trusted by itself. */
export function isVouchedFor(certificate: X509Certificate, authority: X509Certificate): boolean {
  return (
    certificate.raw.equals(authority.raw) ||
    (certificate.checkIssued(authority) && certificate.verify(authority.publicKey))
  );
}

export function endOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** @throws ConfigError that names the file */
export function certificatesOf(path: string, text: string): ReturnType<typeof certificatesIn> {
  try {
    return certificatesIn(text);
  } catch (error) {
    throw new ConfigError(`${path} ${(error as Error).message}`);
  }
}

/** @throws ConfigError that names the file */
export function keyOf(path: string, text: string): KeyObject {
  try {
    return createPrivateKey(text);
  } catch {
    const plain = pathWord(`${path}.plain`);
    throw new ConfigError(
      text.includes('ENCRYPTED')
        ? `${path} is protected by a passphrase; remove it with: openssl pkey -in ${pathWord(path)} -out ${plain} && mv ${plain} ${pathWord(path)}`
        : `${path} holds no private key in PEM, or a damaged one`,
    );
  }
}

function contextOf(
  paths: Three,
  { certificate, key }: Three,
  more: SecureContextOptions = {},
): SecureContext {
  try {
    // Disable renegotiation, because it would bypass the limit on concurrent handshakes.
    return createSecureContext({
      cert: certificate,
      key,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
      ...more,
    });
  } catch (error) {
    throw new ConfigError(`${paths.certificate} cannot be used: ${(error as Error).message}`);
  }
}
