import { generateKeyPairSync, type KeyObject, type X509Certificate } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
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
  recordedDays,
  serverCertificate,
  type Authority,
  type ChosenValidity,
} from './issuing.js';
import { createKeyFile, replaceFile } from './ownedFiles.js';

const DAY_MS = 24 * 60 * 60 * 1000;
const AUTHORITY_DAYS = 3650;
/** Health probes and operators on a server's own machine reach it under these names. */
const LOOPBACK_HOSTS = ['localhost', '127.0.0.1', '::1'];
const KEY_BLOCK = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^]*?-----END [A-Z ]*PRIVATE KEY-----/g;
const PRIVATE = { mode: 0o600, flush: true };

/** A certificate that was written. That of a client has no hosts. */
export interface IssuedCertificate {
  readonly hosts: readonly string[];
  readonly endsAt: Date;
  readonly authorityEndsAt: Date;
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
  async create(hosts: readonly string[], days?: number): Promise<IssuedCertificate> {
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
   *
   * @param days by default the length that the current certificate records, or else as long as the authority lasts
   * @param dropped hosts of the current certificate that the new one omits
   */
  async renew(
    hosts: readonly string[],
    days?: number,
    dropped: readonly string[] = [],
  ): Promise<IssuedCertificate> {
    return this.issueServer(this.signer(), this.namesWith(hosts, dropped), days);
  }

  /**
   * Prepares a change of the hosts, so that it can be refused before anything else has changed. The authority stays the
   * same, because the servers may not trust a newer one yet.
   *
   * @returns a function that writes the certificate; undefined if the current one serves
   */
  prepareHosts(hosts: readonly string[], dropped: readonly string[]): (() => Promise<unknown>) | undefined {
    const [current] = this.certificatesAt(this.paths.certificate);
    const names = this.namesWith(hosts, dropped);
    const covers = (name: string): boolean =>
      (isIP(name) === 0 ? current.checkHost(name) : current.checkIP(name)) !== undefined;
    const isComplete = hosts.map(nameOf).every(covers);
    if (isComplete && hostsOf(current).every((host) => names.includes(nameOf(host)))) return undefined;
    const { caKeyPath } = this;
    const issuer = existsSync(caKeyPath)
      ? this.authorities().find(({ certificate }) => isVouchedFor(current, certificate))
      : undefined;
    if (issuer !== undefined) return () => this.issueServer(issuer, this.namesWith(hosts, dropped));
    // A host that is no longer used does not justify a refusal.
    if (isComplete) return undefined;
    throw new ConfigError(
      `${this.paths.certificate} lacks ${hosts.filter((host) => !covers(nameOf(host))).join(', ')}, and the key of its authority is not in ` +
        `${caKeyPath}; nothing was changed: name that file with --ca-key, or get such a certificate from its issuer`,
    );
  }

  /** Writes a client certificate to `STEM.crt`, and a key to `STEM.key` unless that exists. @param days as for {@link renew} */
  async issueClient(name: string, stem: string, days?: number): Promise<IssuedCertificate> {
    const authority = this.signer();
    const paths = { certificate: `${stem}.crt`, key: `${stem}.key` };
    return this.issue(authority, paths, [], days, (key, validity) => {
      if (this.authorities().some((each) => each.key.equals(key)))
        throw new ConfigError(`${paths.key} is the key of the authority; choose another name for the client`);
      return clientCertificate(authority, key, name, validity);
    });
  }

  /** Adds a new authority to those that are trusted. The keys of the earlier ones are not needed. */
  async addAuthority(): Promise<void> {
    const trusted = this.certificatesAt(this.paths.ca);
    if (existsSync(this.caKeyPath)) this.authorities();
    replaceFile(this.paths.ca, [...trusted, await this.makeAuthority()].join(''));
  }

  /**
   * Removes all authorities except the newest from ca.crt.
   *
   * @param check may refuse the change by throwing
   * @returns the number of authorities that were removed
   */
  dropOldAuthorities(check?: (newest: X509Certificate) => void): number {
    const { paths } = this;
    const trusted = this.certificatesAt(paths.ca);
    const newest = trusted.at(-1) ?? trusted[0];
    if (!this.certificatesAt(paths.certificate).some((one) => isVouchedFor(one, newest)))
      throw new ConfigError(
        `${paths.certificate} is still from an old authority, and nothing was changed; run --renew, and copy the files to all servers first`,
      );
    if (trusted.length > 1) check?.(newest);
    replaceFile(paths.ca, newest.toString());
    return trusted.length - 1;
  }

  private namesWith(hosts: readonly string[], dropped: readonly string[]): string[] {
    const { certificate } = this.paths;
    const earlier = existsSync(certificate) ? hostsOf(this.certificatesAt(certificate)[0]).map(nameOf) : [];
    const kept = earlier.filter((name) => !dropped.map(nameOf).includes(name));
    return [...new Set([...hosts.map(nameOf), ...kept, ...LOOPBACK_HOSTS])];
  }

  private async issueServer(
    authority: Authority,
    names: string[],
    days?: number,
  ): Promise<IssuedCertificate> {
    const { paths } = this;
    mkdirSync(this.directory, { recursive: true });
    const issued = await this.issue(authority, paths, names, days, (key, validity) =>
      serverCertificate(authority, key, names, validity),
    );
    if (!existsSync(paths.ca)) replaceFile(paths.ca, authority.certificate.toString());
    return issued;
  }

  private async issue(
    authority: Authority,
    paths: Readonly<Record<'certificate' | 'key', string>>,
    hosts: readonly string[],
    days: number | undefined,
    sign: (key: KeyObject, validity: ChosenValidity) => Promise<string>,
  ): Promise<IssuedCertificate> {
    const hasKey = existsSync(paths.key);
    const key = hasKey ? keyOf(paths.key, textAt(paths.key)) : newKey();
    const length =
      days ??
      (existsSync(paths.certificate) ? recordedDays(this.certificatesAt(paths.certificate)[0]) : undefined);
    const validity = this.validity(length, endOf(authority.certificate));
    const certificate = await sign(key, validity);
    if (!hasKey) createKeyFile(paths.key, pemOf(key), paths.certificate);
    replaceFile(paths.certificate, certificate);
    return { hosts, endsAt: validity.notAfter, authorityEndsAt: new Date(endOf(authority.certificate)) };
  }

  private async makeAuthority(): Promise<string> {
    const key = newKey();
    const { notBefore, notAfter } = this.validity(AUTHORITY_DAYS);
    const certificate = await authorityCertificate(key, { notBefore, notAfter });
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
    if (Date.parse(signer.certificate.validFrom) > this.now)
      throw new ConfigError(
        `the authority is valid only from ${signer.certificate.validFrom}; set this machine's clock, or create a new one with --new-ca`,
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

  /**
   * The validity period. It begins up to a day ago, for machines whose clock is behind. That time and the last second
   * count towards its length, as they do for a verifier that limits the length.
   */
  private validity(days: number | undefined, latestEnd = Infinity): ChosenValidity {
    const lengthMs = (days ?? Infinity) * DAY_MS;
    const startMs = this.now - Math.min(DAY_MS, lengthMs / 24);
    return {
      days,
      notBefore: new Date(startMs),
      notAfter: new Date(Math.min(startMs + lengthMs - 1_000, latestEnd)),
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
