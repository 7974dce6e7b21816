// The certificates that `certs --client` has written. No server knows them before their clients connect.
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { findServerFolder, pathsIn } from '../config/serverFolder.js';
import { endOf, isVouchedFor } from '../config/tlsFiles.js';
import { isCommonName, watchedTokens } from '../config/tokensFile.js';
import { clientStemOf } from './privatePaths.js';

/**
 * When the certificate of a client expires, in milliseconds since 1970.
 *
 * @param folder the folder of `setup`, or its subfolder for the servers
 * @returns undefined if the folder does not have that certificate
 */
export function clientCertificateExpiry(folder: string, name: string): number | undefined {
  const paths = findServerFolder(folder);
  const certificate = paths && clientCertificateOf(paths.tls, name);
  return certificate && endOf(certificate);
}

/**
 * The clients that may be refused once only this authority is trusted. In the folder of `setup`, the `cert:` lines say
 * which clients are in use, even if their files have been moved away. Elsewhere, only the files can say that.
 *
 * @param directory the directory of `--tls`
 */
export function clientsOfOtherAuthorities(directory: string, authority: X509Certificate): string[] {
  const { tokens } = pathsIn(join(directory, '..'));
  const isListed = basename(directory) === 'tls' && existsSync(tokens);
  const names = isListed ? [...watchedTokens(tokens).current.certified.keys()] : namesOfFiles(directory);
  return names.filter(isCommonName).filter((name) => {
    const certificate = clientCertificateOf(directory, name);
    if (certificate === undefined) return isListed;
    return endOf(certificate) > Date.now() && !isVouchedFor(certificate, authority);
  });
}

function namesOfFiles(directory: string): string[] {
  const stem = clientStemOf(directory, '');
  return readdirSync(dirname(stem))
    .filter((file) => file.startsWith(basename(stem)) && file.endsWith('.crt'))
    .map((file) => file.slice(basename(stem).length, -'.crt'.length));
}

function clientCertificateOf(directory: string, name: string): X509Certificate | undefined {
  try {
    const certificate = new X509Certificate(readFileSync(`${clientStemOf(directory, name)}.crt`));
    return certificate.subject.split('\n').includes(`CN=${name}`) ? certificate : undefined;
  } catch {
    return undefined;
  }
}
