import { randomUUID, webcrypto, type KeyObject, type X509Certificate, createPublicKey } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';

/** Every TLS library supports this curve, and its handshakes cost a server far less than those with RSA. */
export const CURVE = 'P-256';
const ALGORITHM = { name: 'ECDSA', namedCurve: CURVE, hash: 'SHA-256' };

/** The validity period of a certificate. */
interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** The validity period of a server's or client's certificate. */
export interface ChosenValidity extends Validity {
  /** The length that the user has asked for. The subject records it, for the next renewal. */
  readonly days?: number | undefined;
}

/** The length that a certificate records; undefined if it was to last as long as its authority. */
export function recordedDays({ subject }: X509Certificate): number | undefined {
  const days = /^OU=(\d+) days$/m.exec(subject)?.[1];
  return days === undefined ? undefined : Number(days);
}

/** A certificate authority that can sign. */
export interface Authority {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

/** The certificate of a new authority, in PEM. Strict verifiers require each of its extensions (RFC 5280, section 4.2). */
export async function authorityCertificate(key: KeyObject, validity: Validity): Promise<string> {
  const publicKey = publicKeyOf(key);
  // Two authorities are trusted while one replaces the other, and some verifiers tell them apart by name alone.
  const name = `CN=SurfStore CA ${randomUUID().slice(0, 8)}`;
  return signed(key, {
    ...{ subject: name, issuer: name, publicKey, ...validity },
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
}

/** A certificate for servers, in PEM. @param hosts names in ASCII, and addresses */
export function serverCertificate(
  authority: Authority,
  key: KeyObject,
  hosts: readonly string[],
  validity: ChosenValidity,
): Promise<string> {
  return leafCertificate(authority, key, 'CN=SurfStore server', validity, [
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    new x509.SubjectAlternativeNameExtension(
      hosts.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
    ),
  ]);
}

/** A certificate for a client, in PEM. Its holder cannot pose as a server. */
export function clientCertificate(
  authority: Authority,
  key: KeyObject,
  name: string,
  validity: ChosenValidity,
): Promise<string> {
  return leafCertificate(authority, key, `CN=${name}`, validity, [
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]),
  ]);
}

async function leafCertificate(
  authority: Authority,
  key: KeyObject,
  commonName: string,
  { days, ...validity }: ChosenValidity,
  purpose: readonly x509.Extension[],
): Promise<string> {
  const publicKey = publicKeyOf(key);
  const subject = days === undefined ? commonName : `OU=${days} days, ${commonName}`;
  const issuer = new x509.X509Certificate(authority.certificate.toString());
  return signed(authority.key, {
    ...{ subject, issuer: issuer.subjectName, publicKey, ...validity },
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      ...purpose,
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
}

async function signed(
  key: KeyObject,
  fields: Omit<x509.X509CertificateCreateWithKeyParams, 'signingKey'>,
): Promise<string> {
  const bytes = key.export({ type: 'pkcs8', format: 'der' });
  const signingKey = await webcrypto.subtle.importKey('pkcs8', bytes, ALGORITHM, false, ['sign']);
  const certificate = await x509.X509CertificateGenerator.create({
    ...fields,
    signingKey,
    signingAlgorithm: ALGORITHM,
  });
  return `${certificate.toString('pem')}\n`;
}

function publicKeyOf(key: KeyObject): x509.PublicKey {
  return new x509.PublicKey(createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString());
}
