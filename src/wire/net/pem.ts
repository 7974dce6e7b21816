import { X509Certificate } from 'node:crypto';

/**
 * Parses the certificates in a PEM text, in order. OpenSSL would silently skip a corrupt one and all that follow it.
 *
 * @throws Error if the text holds no certificate or a corrupt one; the caller prefixes the message with the subject
 */
export function certificatesIn(pem: string): [X509Certificate, ...X509Certificate[]] {
  const [first, ...others] = pem
    .split(BEGIN)
    .slice(1)
    .map((rest, at) => {
      try {
        return new X509Certificate(`${BEGIN}${rest}`);
      } catch (cause) {
        throw new Error(`is damaged or incomplete in its certificate number ${at + 1}`, { cause });
      }
    });
  if (first === undefined) throw new Error(`holds no certificate in PEM, which begins with ${BEGIN}`);
  return [first, ...others];
}

export const BEGIN = '-----BEGIN CERTIFICATE-----';
