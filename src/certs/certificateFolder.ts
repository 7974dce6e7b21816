import { generateKeyPairSync, type KeyObject, type X509Certificate } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname } from 'node:path';
import { domainToASCII } from 'node:url';
import { ConfigError } from '../config/clusterFile.js';
import { shown } from '../config/savedText.js';
import { certificatesOf, endOf, isVouchedFor, keyOf, tlsPathsIn } from '../config/tlsFiles.js';
import { utf8Text } from '../util/utf8.js';
import {
  authorityCertificate,
  clientCertificate,
  CURVE,
  serverCertificate,
  type Authority,
  type Validity,
} from './issuing.js';

const DAY_MS = 24 * 60 * 60 * 1000;
const AUTHORITY_DAYS = 3650;
/** Health probes and operators on a server's own machine reach it under these names. */
const LOOPBACK_HOSTS = ['localhost', '127.0.0.1', '::1'];
const KEY_BLOCK = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^]*?-----END [A-Z ]*PRIVATE KEY-----/g;
const PRIVATE = { mode: 0o600, flush: true };

/** A server certificate that was written. */
export interface IssuedCertificate {
  readonly hosts: readonly string[];
  readonly endsAt: Date;
}

/**
 * Manages the directory that servers get with `--tls`, and the file next to it that they must not get: the keys of the
 * certificate authorities, each with its certificate. No key is ever replaced or removed. Every method throws either
 * `ConfigError`, before it writes anything, or an error of the file system.
 */
export class CertificateFolder {
  readonly paths: ReturnType<typeof tlsPathsIn>;

  /** @param now in milliseconds since 1970 */
  constructor(
    private readonly directory: string,
    private readonly caKeyPath: string,
    private readonly now = Date.now(),
  ) {
    this.paths = tlsPathsIn(directory);
  }

  /** Creates a certificate authority and issues a server certificate from it. */
  async create(hosts: readonly string[], days: number): Promise<IssuedCertificate> {
    const names = hosts.map(nameOf);
    const taken = [...Object.values(this.paths), this.caKeyPath].find((path) => existsSync(path));
    if (taken !== undefined)
      throw new ConfigError(
        `${taken} exists, and nothing was changed; --renew makes a new certificate, --new-ca a new authority`,
      );
    mkdirSync(this.directory, { recursive: true });
    await this.makeAuthority();
    return this.renew(names, days);
  }

  /**
   * Issues a certificate from the newest authority, for these hosts and for those of the current certificate, because
   * callers may use either name while a server moves. Creates the key and ca.crt if they are missing.
   */
  async renew(hosts: readonly string[], days: number): Promise<IssuedCertificate> {
    const { paths } = this;
    const authority = this.signer();
    const earlier = existsSync(paths.certificate) ? hostsOf(this.certificatesAt(paths.certificate)[0]) : [];
    const names = [...new Set([...hosts, ...earlier, ...LOOPBACK_HOSTS].map(nameOf))];
    const hasKey = existsSync(paths.key);
    const key = hasKey ? keyOf(paths.key, textAt(paths.key)) : newKey();
    const validity = this.validity(days, endOf(authority.certificate));
    const certificate = await serverCertificate(authority, key, names, validity);
    mkdirSync(this.directory, { recursive: true });
    if (!existsSync(paths.ca)) replace(paths.ca, authority.certificate.toString());
    if (!hasKey) writeFileSync(paths.key, pemOf(key), { ...PRIVATE, flag: 'wx' });
    replace(paths.certificate, certificate);
    return { hosts: names, endsAt: validity.notAfter };
  }

  /** Writes a client certificate to `STEM.crt`, and a key to `STEM.key` unless that exists. @returns the expiry */
  async issueClient(name: string, stem: string, days: number): Promise<Date> {
    const authority = this.signer();
    const keyPath = `${stem}.key`;
    const hasKey = existsSync(keyPath);
    const key = hasKey ? keyOf(keyPath, textAt(keyPath)) : newKey();
    if (this.authorities().some((each) => each.key.equals(key)))
      throw new ConfigError(`${keyPath} is the key of the authority; choose another name for the client`);
    const validity = this.validity(days, endOf(authority.certificate));
    const certificate = await clientCertificate(authority, key, name, validity);
    if (!hasKey) writeFileSync(keyPath, pemOf(key), { ...PRIVATE, flag: 'wx' });
    replace(`${stem}.crt`, certificate);
    return validity.notAfter;
  }

  /** Adds a new authority to those that are trusted. The keys of the earlier ones are not needed. */
  async addAuthority(): Promise<void> {
    const trusted = this.certificatesAt(this.paths.ca);
    if (existsSync(this.caKeyPath)) this.authorities();
    replace(this.paths.ca, [...trusted, await this.makeAuthority()].join(''));
  }

  /** Removes all authorities except the newest from ca.crt. @returns the number of authorities that were removed */
  dropOldAuthorities(): number {
    const { paths } = this;
    const trusted = this.certificatesAt(paths.ca);
    const newest = trusted.at(-1) ?? trusted[0];
    if (!this.certificatesAt(paths.certificate).some((one) => isVouchedFor(one, newest)))
      throw new ConfigError(
        `${paths.certificate} is still from an old authority, and nothing was changed; run --renew, and copy the files to all servers first`,
      );
    replace(paths.ca, newest.toString());
    return trusted.length - 1;
  }

  private async makeAuthority(): Promise<string> {
    const key = newKey();
    const certificate = await authorityCertificate(key, this.validity(AUTHORITY_DAYS));
    mkdirSync(dirname(this.caKeyPath), { recursive: true });
    const earlier = existsSync(this.caKeyPath) ? readFileSync(this.caKeyPath) : undefined;
    if (earlier?.includes(0) === true)
      throw new ConfigError(
        `${this.caKeyPath} was saved as UTF-16; save it as UTF-8, so that a key can be added`,
      );
    appendFileSync(
      this.caKeyPath,
      `${earlier === undefined ? '' : '\n'}${certificate}${pemOf(key)}`,
      PRIVATE,
    );
    return certificate;
  }

  /** The last authority in ca.crt. */
  private signer(): Authority {
    const { caKeyPath, paths } = this;
    const advice = 'name its file with --ca-key, or create a new authority with --new-ca';
    if (!existsSync(caKeyPath))
      throw new ConfigError(`the key of the authority is not in ${caKeyPath}; ${advice}`);
    const newest = existsSync(paths.ca) ? this.certificatesAt(paths.ca).at(-1) : undefined;
    const signer = this.authorities().findLast(
      ({ certificate }) => newest?.raw.equals(certificate.raw) ?? true,
    );
    if (signer === undefined)
      throw new ConfigError(`${caKeyPath} lacks the key of the last authority in ${paths.ca}; ${advice}`);
    if (signer.key.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
      throw new ConfigError(`${caKeyPath} was not made by this command; ${advice}`);
    if (endOf(signer.certificate) <= this.now)
      throw new ConfigError(
        `the authority expired on ${signer.certificate.validTo}; create a new one with --new-ca`,
      );
    return signer;
  }

  /** The authorities whose keys are in the key file, oldest first. */
  private authorities(): Authority[] {
    const text = textAt(this.caKeyPath);
    const keys = (text.match(KEY_BLOCK) ?? [text]).map((block) => keyOf(this.caKeyPath, block));
    return certificatesOf(this.caKeyPath, text).flatMap((certificate) =>
      keys.filter((key) => certificate.checkPrivateKey(key)).map((key) => ({ certificate, key })),
    );
  }

  private certificatesAt(path: string): ReturnType<typeof certificatesOf> {
    if (!existsSync(path))
      throw new ConfigError(`there is no ${path}; name the directory that this command has made`);
    return certificatesOf(path, textAt(path));
  }

  /** The validity period. It begins a day ago, for machines whose clock is behind. */
  private validity(days: number, latestEnd = Infinity): Validity {
    return {
      notBefore: new Date(this.now - DAY_MS),
      notAfter: new Date(Math.min(this.now + days * DAY_MS, latestEnd)),
    };
  }
}

/** A host name or address in the form that certificates use. @throws ConfigError */
function nameOf(host: string): string {
  const address = host.replace(/^\[(.*)\]$/, '$1').replace(/%.*/, '');
  if (isIP(address) === 4) return address;
  // The URL parser writes the whole address in hexadecimal. The certificate library misreads `::ffff:1.2.3.4`.
  if (isIP(address) === 6) return new URL(`http://[${address}]`).hostname.slice(1, -1);
  const name = /[\s/:?#\\@]/.test(host) ? '' : domainToASCII(host.replace(/\.$/, ''));
  if (/^(?:\*\.)?[\w-]+(?:\.[\w-]+)*$/.test(name)) return name;
  throw new ConfigError(
    `${shown(host)} is neither the name of a host nor an address; write it without a port`,
  );
}

function hostsOf({ subjectAltName = '' }: X509Certificate): string[] {
  return subjectAltName.split(', ').flatMap((entry) => /^(?:DNS|IP Address):(.+)$/.exec(entry)?.[1] ?? []);
}

function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: CURVE }).privateKey;
}

function pemOf(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }).toString();
}

function textAt(path: string): string {
  return utf8Text(readFileSync(path), path, ConfigError);
}

/** A running server reads the old file or the new one, never a part. */
function replace(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { flush: true });
  renameSync(`${path}.new`, path);
}
