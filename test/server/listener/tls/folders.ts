import { webcrypto, KeyObject, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { CertificateFolder } from '../../../../src/certs/certificateFolder.js';

export const DAY_MS = 24 * 60 * 60 * 1000;

const made: string[] = [];

/** The files of `surfstore certs`, in a folder that {@link removeFolders} removes. */
export class TestFolder extends CertificateFolder {
  private constructor(
    readonly path: string,
    readonly caKey: string,
    now?: number,
  ) {
    super(path, caKey, now);
  }

  static empty(now?: number): TestFolder {
    const parent = mkdtempSync(join(tmpdir(), 'surfstore-tls-'));
    made.push(parent);
    return new TestFolder(join(parent, 'tls'), join(parent, 'ca.key'), now);
  }

  static async filled(hosts: readonly string[] = [], now?: number): Promise<TestFolder> {
    const folder = TestFolder.empty(now);
    await folder.create(hosts, 30);
    return folder;
  }

  text(name: keyof TestFolder['paths']): string {
    return readFileSync(this.paths[name], 'utf8');
  }

  get certificate(): X509Certificate {
    return new X509Certificate(this.text('certificate'));
  }
}

/** Gives the folder a certificate for localhost that an intermediate has signed; returns the intermediate, in PEM. */
export async function issueThroughIntermediate({ paths }: TestFolder): Promise<string> {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const issue = async (name: string, extension: x509.Extension, issuer?: Issuer): Promise<Issuer> => {
    const { publicKey, privateKey: key } = await webcrypto.subtle.generateKey(algorithm, true, [
      'sign',
      'verify',
    ]);
    const certificate = await x509.X509CertificateGenerator.create({
      ...{ subject: `CN=${name}`, issuer: `CN=${issuer?.name ?? name}`, publicKey, extensions: [extension] },
      ...{
        signingKey: issuer?.key ?? key,
        signingAlgorithm: algorithm,
        notBefore: new Date(Date.now() - DAY_MS),
      },
    });
    return { name, key, pem: `${certificate.toString('pem')}\n` };
  };
  const authority = new x509.BasicConstraintsExtension(true);
  const root = await issue('root', authority);
  const intermediate = await issue('intermediate', authority, root);
  const names = new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: 'localhost' }]);
  const leaf = await issue('leaf', names, intermediate);
  writeFileSync(paths.certificate, leaf.pem + intermediate.pem);
  writeFileSync(paths.key, KeyObject.from(leaf.key).export({ type: 'pkcs8', format: 'pem' }));
  writeFileSync(paths.ca, root.pem);
  return intermediate.pem;
}

interface Issuer {
  readonly name: string;
  readonly key: webcrypto.CryptoKey;
  readonly pem: string;
}

export function removeFolders(): void {
  for (const folder of made.splice(0)) rmSync(folder, { recursive: true, force: true });
}

/** The error that the action ends in. */
export async function errorOf(action: () => unknown): Promise<Error> {
  try {
    await action();
  } catch (error) {
    return error as Error;
  }
  throw new Error('it did not fail');
}
