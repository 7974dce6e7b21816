import { hash } from 'node:crypto';
import { statSync } from 'node:fs';
import { type Grant, isGranted, parseGrant } from '../util/grants.js';
import { digestOfToken } from '../util/tokenDigest.js';
import { ConfigError } from './clusterFile.js';
import { WatchedFiles } from './watchedFiles.js';
import { pathWord } from './advice.js';

/** The levels of access. Each level includes those before it, except that `write` does not include `backup`. */
export const accessLevels = ['open', 'monitor', 'read', 'backup', 'write', 'operate', 'peer'] as const;

export type AccessLevel = (typeof accessLevels)[number];

export function isAtLeast(level: AccessLevel, needs: AccessLevel): boolean {
  if (level === 'write' && needs === 'backup') return false;
  return accessLevels.indexOf(level) >= accessLevels.indexOf(needs);
}

/** The token that stands for every caller. */
const EVERYBODY = '*';

/** An authenticated caller: the holder of a token, or everybody who has none. */
export interface Principal {
  /** The level for the whole store and the cluster. A limited token has only the level of everybody. */
  readonly level: AccessLevel;
  /** The permissions by prefix that it has in addition. */
  readonly grants: readonly Grant[];
  /** Set if its writes are limited to prefixes. Only principals with the same scope share request ids. */
  readonly requestScope?: string | undefined;
  /** For messages and metrics; it is no secret. */
  readonly name: string;
  /** As the history records it. Absent for a caller without a credential. */
  readonly author?: { readonly kind: 'token' | 'certificate' | 'unnamed-token'; readonly name: string };
  /** The digest of its token, if the cluster can revoke that. So a peer has none. */
  readonly digest?: string | undefined;
  /** Identifies its token or line in the record of uses; see {@link credentialOf}. */
  readonly credential?: string;
}

/** The holder of a token, which may have expired. */
export interface Holder {
  /** Whether the token itself has the level `peer`. */
  readonly isPeer: boolean;
  readonly principal: Principal;
  /** In milliseconds since 1970. */
  readonly expiresAt: number | undefined;
}

/** Every caller of a server without `--tokens`. */
export const UNRESTRICTED: Principal = { level: 'peer', grants: [], name: EVERYBODY };

/** The contents of the file of `--tokens`. */
export interface Tokens {
  /** The permissions of a caller without a token. */
  readonly everybody: Principal;
  /** The token that this server sends to its peers: the first of that level. Undefined when there is only `peer *`. */
  readonly peerToken: string | undefined;
  /** All tokens of that level, in order. */
  readonly peerTokens: readonly string[];
  /** The holders of tokens, by digest. So the time of a lookup reveals nothing about a token. */
  readonly holders: ReadonlyMap<string, Holder>;
  /** The holders of client certificates, by common name. Only the etcd API and `/metrics` accept certificates. */
  readonly certified: ReadonlyMap<string, Principal>;
  /** The lines that grant something, in order. */
  readonly lines: readonly TokenLine[];
  /**
   * Equal for two files that admit the same callers. It could confirm a guess of all tokens, so only peers get it.
   * @param isInCluster whether the cluster has added or revoked a client's token, so that its line has no effect
   */
  digest(isInCluster: (digest: string) => boolean): string;
  /** False for a file that has only the line `peer *` and lines for certificates. */
  readonly hasSecrets: boolean;
  /** The numbers of the lines whose token can be guessed. */
  readonly guessableLines: readonly number[];
  /** Warnings for the operator. They never contain a token. */
  readonly warnings: readonly string[];
  /**
   * Undefined for a token that is not in the file, or has expired. A token holder has at least the permissions of anonymous callers.
   */
  holderOf(token: string): Principal | undefined;
}

/** What may be shown of a line. */
export interface TokenLine {
  readonly number: number;
  /** Such as `line 3` if the line names nobody. */
  readonly name: string;
  readonly isNamed: boolean;
  /** Whether the line holds only the digest of its token. */
  readonly isDigest?: boolean | undefined;
  /** The SHA-256 of its token. Absent for the line with `*`, and for the line of a certificate. */
  readonly digest?: string | undefined;
  /** The first word, without the mark of a digest and the expiry. */
  readonly permissions: string;
  /** In milliseconds since 1970. */
  readonly expiresAt?: number | undefined;
}

/** A client's token as the cluster has it; see `protocol/tokens.ts`. */
interface TokenRecord {
  readonly digest: string;
  readonly name: string;
  readonly permissions: string;
  readonly expires_at?: number;
}

interface Line extends Principal, TokenLine {
  /** The token or its digest. */
  readonly token: string;
  /** The line is for a client certificate, and `token` is its common name. */
  readonly isCertificate?: true;
}

const FORM = 'a line is "LEVEL TOKEN NAME"';
/** A server answers thousands of guesses a second. */
const TOKEN_CHARS_MIN = 16;
const DISTINCT_CHARS_MIN = 5;
/** It must fit into the head of a request, in Base64. */
const TOKEN_CHARS_MAX = 1024;
const NAME_CHARS_MAX = 64;
const LIMITED_FORM = '"write:keys=app-a/,read:files=shared/ TOKEN NAME"';
const GRANT_PART = /\b(?:keys|files)=/i;
/** The expiry is part of the first word, so that a server which does not know it refuses the line instead of ignoring it. */
const EXPIRY = /,expires=([^,]*)$/i;
/** Precedes the expiry. It is in the first word, so that neither release 1.0 nor a script takes the digest for the token. */
const DIGEST_MARK = /,sha256=([^,]*)$/i;
const DIGEST = /^[0-9a-f]{64}$/;
const UNKNOWN_LEVEL = 'its level is monitor, read, backup, write, operate or peer';
const WRITE_ALL: readonly Grant[] = [
  { right: 'write', of: 'keys', prefix: '' },
  { right: 'write', of: 'files', prefix: '' },
];
const PLAIN_WORDS = /^[a-z]+(?:[-_.@][a-z]+)+$/;
const CERTIFICATE_MARK = /^cert:/i;
const MAKE_ONE = '`openssl rand -hex 16` makes one';

/** @throws ConfigError with the line and the reason */
export function watchedTokens(path: string): WatchedFiles<Tokens> {
  return new WatchedFiles<Tokens>([path], ([text = '']) => {
    const tokens = parseTokens(text, path);
    return { ...tokens, warnings: [...modeWarnings(path), ...tokens.warnings] };
  });
}

function modeWarnings(path: string): string[] {
  const isPrivate = process.platform === 'win32' || (statSync(path).mode & 0o006) === 0;
  return isPrivate
    ? []
    : [`all users of this machine have access to the tokens: run chmod o-rw ${pathWord(path)}`];
}

/**
 * Reads lines of `LEVEL TOKEN NAME`; the name may be left out, and `#` begins a comment. A limited token has its
 * permissions in place of the level, and `LEVEL,sha256=DIGEST NAME` has only the digest of its token. No message quotes a line: in a line that is wrong,
 * any word may be a secret.
 *
 * @param source the name of the file, for messages
 * @throws ConfigError
 */
export function parseTokens(text: string, source: string): Tokens {
  const all = text.split(/\r\n|\r|\n/).flatMap((line, at) => lineOf(line, at + 1, source) ?? []);
  const lines = all.filter(({ isCertificate }) => !isCertificate);
  const certificates = all.filter(({ isCertificate }) => isCertificate);
  if (lines.length === 0)
    throw new ConfigError(`${source} has no tokens: ${FORM}, such as "peer TOKEN servers"`);
  const secret = lines.filter(({ token }) => token !== EVERYBODY);
  refuseAmbiguity(lines, source);
  refuseAmbiguousCertificates(certificates, secret, source);
  if (!lines.some(({ level }) => level === 'peer'))
    throw new ConfigError(
      `${source} has no token of level peer, which the servers need: add "peer TOKEN servers"`,
    );
  const { level = 'open', grants = [] } = lines.find(({ token }) => token === EVERYBODY) ?? {};
  const everybody = {
    level,
    grants,
    name: EVERYBODY,
    credential: EVERYBODY,
    requestScope: grants.length > 0 ? EVERYBODY : undefined,
  };
  const guessableLines = secret.filter(({ token }) => isGuessable(token)).map(({ number }) => number);
  const warnings = guessableLines.map(
    (number) =>
      `${source}:${number}: a token of plain words or repeated characters can be guessed; ${MAKE_ONE}`,
  );
  for (const { number } of [...secret, ...certificates].filter((line) => isRaised(line, everybody)))
    warnings.push(
      `${source}:${number}: this token is limited to prefixes, but the line with * grants more to every caller, including this one`,
    );
  if (everybody.level === 'peer')
    warnings.push(
      `${source} lets everybody do everything: remove "peer *" when all servers and clients have tokens`,
    );
  const peerTokens = secret.filter(({ level }) => level === 'peer').map(({ token }) => token);
  const holders = new Map(
    secret.map((line) => [
      line.digest ?? '',
      { principal: principalOf(line, everybody), expiresAt: line.expiresAt, isPeer: line.level === 'peer' },
    ]),
  );
  return {
    everybody,
    peerToken: peerTokens[0],
    peerTokens,
    holders,
    certified: new Map(certificates.map((line) => [line.token, principalOf(line, everybody)])),
    lines: all.map(({ number, name, isNamed, isDigest, digest, permissions, expiresAt }) => ({
      number,
      isDigest,
      name,
      isNamed,
      digest,
      permissions,
      expiresAt,
    })),
    digest: (isInCluster) =>
      hash(
        'sha256',
        all
          .filter(({ level, digest }) => level === 'peer' || digest === undefined || !isInCluster(digest))
          .map(({ permissions, expiresAt, token }) => JSON.stringify([permissions, expiresAt, token]))
          .sort()
          .join(),
        'base64',
      ),
    hasSecrets: secret.length > 0,
    guessableLines,
    warnings,
    holderOf: (token) => {
      const { principal, expiresAt } = holders.get(digestOfToken(token)) ?? {};
      return expiresAt !== undefined && expiresAt <= Date.now() ? undefined : principal;
    },
  };
}

/** The line of the file for a client's token. It holds the digest, and not the token. */
export function digestLineOf({ digest, name, permissions, expires_at }: TokenRecord): string {
  const expiry =
    expires_at === undefined ? '' : `,expires=${new Date(expires_at).toJSON().replace(/\.\d+Z$/, 'Z')}`;
  return `${permissions},sha256=${digest}${expiry} ${name}`.trimEnd();
}

/** Why the cluster cannot have a token with this name and these permissions; undefined if it can. It quotes neither. */
export function problemOfRecord({
  name,
  permissions,
}: Pick<TokenRecord, 'name' | 'permissions'>): string | undefined {
  const rights = /\s|^cert:|,expires=/i.test(permissions)
    ? 'the permissions must be one word, without cert: and the expiry'
    : rightsOf(permissions);
  if (typeof rights === 'string') return rights;
  if (rights.level === 'peer') return 'a token of level peer can only be in the file of tokens';
  if (name.length > NAME_CHARS_MAX || /\p{Cc}/u.test(name) || !name.isWellFormed())
    return `a name has up to ${NAME_CHARS_MAX} visible characters`;
  if (name !== name.normalize().trim().replace(/\s+/g, ' ') || /(?:^| )#/.test(name))
    return 'a name must be in Unicode form NFC, with single spaces between its words, none of which begins with #';
  return undefined;
}

/** The holder of a token of the cluster. Permissions that this release does not know grant nothing. */
export function holderOfRecord(record: TokenRecord, everybody: Principal): Holder {
  const { digest, name, permissions, expires_at: expiresAt } = record;
  const found = rightsOf(permissions);
  const rights: Rights =
    typeof found === 'string' || found.level === 'peer' ? { level: 'open', grants: [] } : found;
  const line = { ...rights, digest, name: name === '' ? 'unnamed' : name, isNamed: name !== '' };
  return { principal: principalOf(line, everybody), expiresAt, isPeer: false };
}

/** What a line admits: the digest of a token, `cert:NAME`, or `*`. */
export function credentialOf({ digest, permissions, name }: TokenLine): string {
  return digest ?? (CERTIFICATE_MARK.test(permissions) ? `cert:${name}` : EVERYBODY);
}

type Rights = Pick<Principal, 'level' | 'grants'>;

/** Parses a level, or a list of permissions by prefix. Returns the reason for invalid text. */
function rightsOf(word: string): Rights | string {
  if (!/^(?:read|write):/i.test(word) && !GRANT_PART.test(word)) {
    const level = accessLevels.find((each) => each !== 'open' && each === word.toLowerCase());
    return level === undefined ? UNKNOWN_LEVEL : { level, grants: [] };
  }
  const grants: Grant[] = [];
  for (const part of word.split(',')) {
    const grant = parseGrant(part);
    if (typeof grant === 'string') return `permission ${grants.length + 1} is not valid: ${grant}`;
    grants.push(grant);
  }
  return { level: 'open', grants };
}

function principalOf(
  {
    level,
    grants: lineGrants,
    name,
    digest,
    isNamed,
    isCertificate,
  }: Rights & Pick<Line, 'name' | 'digest' | 'isNamed' | 'isCertificate'>,
  everybody: Principal,
): Principal {
  // No level below `operate` includes both `backup` and `write`.
  const isBoth = level === 'backup' && everybody.level === 'write';
  const grants = isAtLeast(level, 'write') ? [] : [...lineGrants, ...(isBoth ? WRITE_ALL : everybody.grants)];
  // The name outlasts a rotation of the token, which the number of a line may not.
  const scope = isNamed ? `name ${name}` : `token ${Buffer.from(digest ?? '', 'hex').toString('base64')}`;
  return {
    level: isBoth || isAtLeast(level, everybody.level) ? level : everybody.level,
    grants,
    name,
    author: { kind: isCertificate === true ? 'certificate' : isNamed ? 'token' : 'unnamed-token', name },
    requestScope: grants.length > 0 ? scope : undefined,
    digest: level === 'peer' ? undefined : digest,
    credential: digest ?? `cert:${name}`,
  };
}

/** Whether a limited token reaches more than its line suggests. */
function isRaised({ grants }: Line, everybody: Principal): boolean {
  return (
    grants.length > 0 &&
    (isAtLeast(everybody.level, 'read') ||
      everybody.grants.some(({ right, of, prefix }) => !isGranted(grants, right, of, prefix)))
  );
}

function isGuessable(token: string): boolean {
  return PLAIN_WORDS.test(token) || new Set(token).size < DISTINCT_CHARS_MIN;
}

/** Undefined for a line that is blank or a comment. */
function lineOf(text: string, number: number, source: string): Line | undefined {
  const wrong = (reason: string): ConfigError => new ConfigError(`${source}:${number}: ${reason}`);
  const words = text.trim().split(/\s+/);
  const commentAt = words.findIndex((word) => word.startsWith('#'));
  const [firstWord = '', ...others] = commentAt < 0 ? words : words.slice(0, commentAt);
  if (firstWord === '') return undefined;
  const marked = firstWord.replace(EXPIRY, '');
  const permissions = marked.replace(DIGEST_MARK, '');
  const digest = DIGEST_MARK.exec(marked)?.[1];
  const isDigest = digest !== undefined;
  const [token, ...rest] = isDigest ? [digest, ...others] : others;
  const end = EXPIRY.exec(firstWord)?.[1];
  const expiresAt = end === undefined ? undefined : Date.parse(end);
  if (expiresAt !== undefined && new Date(expiresAt).toJSON() !== end?.replace(/Z$/, '.000Z'))
    throw wrong('write the expiry as in write,expires=2030-01-31T00:00:00Z');
  const first = permissions.replace(CERTIFICATE_MARK, '');
  const rights = rightsOf(first);
  if (typeof rights === 'string') throw wrong(rights === UNKNOWN_LEVEL ? `${FORM}, and ${rights}` : rights);
  const { level, grants } = rights;
  if (isDigest && (level === 'peer' || first !== permissions))
    throw wrong('the token of the servers and the line of a certificate cannot be a digest');
  if (isDigest && !DIGEST.test(token ?? ''))
    throw wrong('after sha256= comes the SHA-256 of the token, as 64 lowercase hexadecimal digits');
  if (level === 'backup' && token === EVERYBODY) throw wrong('the line with * cannot have the level backup');
  if (end !== undefined && (level === 'peer' || token === EVERYBODY || first !== permissions))
    throw wrong('the token of the servers, the line with * and the line of a certificate cannot expire');
  if (first !== permissions) {
    if (level === 'peer') throw wrong('a client certificate cannot have the level peer');
    const commonName = token === undefined || rest.length > 0 ? undefined : parseCommonName(token);
    if (commonName === undefined)
      throw wrong(
        `a line for a client certificate is "cert:LEVEL NAME", with a common name of ${COMMON_NAME_FORM}; percent-encode other characters, such as %20 for a space`,
      );
    return {
      number,
      permissions,
      level,
      grants,
      token: commonName,
      name: commonName,
      isNamed: true,
      isCertificate: true,
    };
  }
  if (grants.length > 0 && !isDigest && hasStraySpace(token ?? '', rest))
    throw wrong(
      `the permissions must be one word, as in ${LIMITED_FORM}: write a space in a prefix as %20, choose a token that does not end with a slash, and a name that does not look like a token`,
    );
  if ([token ?? '', ...rest].some((word) => GRANT_PART.test(word) || /\bexpires=/i.test(word)))
    throw wrong(`the permissions and the expiry must be in the first word, as in ${LIMITED_FORM}`);
  if (token === undefined) throw wrong(`the token is missing: ${FORM}; ${MAKE_ONE}`);
  if (!/^[\x21-\x7e]+$/.test(token) || token.length > TOKEN_CHARS_MAX)
    throw wrong(`a token has up to ${TOKEN_CHARS_MAX} visible characters of ASCII; ${MAKE_ONE}`);
  if (/^["']/.test(token)) throw wrong('write the token without quotes');
  if (token === 'TOKEN') throw wrong(`put a secret in place of the word TOKEN; ${MAKE_ONE}`);
  if (/^\$(?:[A-Z_]\w*$|[{(])/i.test(token))
    throw wrong(`the token is the name of a shell variable; put its value there`);
  // An empty shell variable leaves the name in the token's place.
  if (token !== EVERYBODY && token.length < TOKEN_CHARS_MIN)
    throw wrong(`a token needs at least ${TOKEN_CHARS_MIN} characters: ${FORM}; ${MAKE_ONE}`);
  if (rest.length === 0 && PLAIN_WORDS.test(token))
    throw wrong(`the token is missing, or is made of plain words: ${FORM}; ${MAKE_ONE}`);
  const name = rest.join(' ').normalize();
  if (name.length > NAME_CHARS_MAX || /\p{Cc}/u.test(name))
    throw wrong(`a name has up to ${NAME_CHARS_MAX} visible characters: ${FORM}`);
  // Names are shown, so a token must not be mistaken for one.
  if (token === EVERYBODY && rest.some((word) => word.length >= TOKEN_CHARS_MIN))
    throw wrong(`the name looks more like a token than the token does: ${FORM}`);
  return {
    number,
    permissions,
    expiresAt,
    level,
    grants,
    token,
    digest: token === EVERYBODY ? undefined : isDigest ? token : digestOfToken(token),
    name: name === '' ? `line ${number}` : name,
    isNamed: name !== '',
    isDigest,
  };
}

export const COMMON_NAME_FORM = `up to ${NAME_CHARS_MAX} letters, digits and characters of _.:@-`;

export function isCommonName(name: string): boolean {
  return name.length <= NAME_CHARS_MAX && /^[\w.:@-]+$/.test(name);
}

/** A common name as it is written in a line. */
export function commonNameText(name: string): string {
  return name.replace(/[^\w.:@-]+/g, (text) =>
    Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&'),
  );
}

/** Parses {@link commonNameText}. Undefined for invalid text. */
function parseCommonName(text: string): string | undefined {
  if (!/^[\w.:@%-]+$/.test(text)) return undefined;
  try {
    const name = decodeURIComponent(text);
    return name.length <= NAME_CHARS_MAX && !/\p{Cc}/u.test(name) ? name : undefined;
  } catch {
    return undefined;
  }
}

function refuseAmbiguousCertificates(
  certificates: readonly Line[],
  secret: readonly Line[],
  source: string,
): void {
  const taken = new Map(secret.map(({ token, number }) => [token, number]));
  for (const { name, number } of certificates) {
    const other = taken.get(name);
    if (other !== undefined)
      throw new ConfigError(`${source}:${number}: line ${other} has the same second word; keep one of them`);
    taken.set(name, number);
  }
}

/** A space inside the permissions would shorten a prefix, and make the next word the token and the secret a name. */
function hasStraySpace(token: string, name: readonly string[]): boolean {
  if (token.endsWith('/') || token.startsWith(',') || [token, ...name].some((word) => GRANT_PART.test(word)))
    return true;
  const isDoubtful = token.includes('/') || isGuessable(token);
  return name.some((word) => !isGuessable(word) && (isDoubtful || /[a-z0-9+/]{20}/i.test(word)));
}

function refuseAmbiguity(lines: readonly Line[], source: string): void {
  const firstLines = new Map<string, number>();
  for (const { token, digest = token, number } of lines) {
    const first = firstLines.get(digest);
    if (first !== undefined)
      throw new ConfigError(`${source}:${number}: line ${first} has the same token; keep one of them`);
    firstLines.set(digest, number);
  }
  for (const { name, number } of lines) {
    const words = name.split(' ');
    // A long word after a level is the token of a second line whose line break is missing.
    const isToken = (word: string, at: number): boolean =>
      word.length >= TOKEN_CHARS_MIN &&
      (firstLines.has(digestOfToken(word)) || accessLevels.some((level) => words[at - 1]?.endsWith(level)));
    if (words.some(isToken))
      throw new ConfigError(
        `${source}:${number}: the name holds a token, and names are shown; add the missing line break, or shorten the name: ${FORM}`,
      );
  }
}
