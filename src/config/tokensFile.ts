import { hash } from 'node:crypto';
import { statSync } from 'node:fs';
import { type Grant, isGranted, parseGrant } from '../util/grants.js';
import { ConfigError } from './clusterFile.js';
import { WatchedFiles } from './watchedFiles.js';
import { pathWord } from './advice.js';

/** The levels of access. Each level includes those before it. */
export const accessLevels = ['open', 'monitor', 'read', 'write', 'operate', 'peer'] as const;

export type AccessLevel = (typeof accessLevels)[number];

export function isAtLeast(level: AccessLevel, needs: AccessLevel): boolean {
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
}

/** Every caller of a server without `--tokens`. */
export const UNRESTRICTED: Principal = { level: 'peer', grants: [], name: EVERYBODY };

/** The contents of the file of `--tokens`. */
export interface Tokens {
  /** The permissions of a caller without a token. */
  readonly everybody: Principal;
  /** The token that this server sends to its peers: the first of that level. Undefined when there is only `peer *`. */
  readonly peerToken: string | undefined;
  /** The holders of client certificates, by common name. Only the etcd API and `/metrics` accept certificates. */
  readonly certified: ReadonlyMap<string, Principal>;
  /** The lines that grant something, in order. */
  readonly lines: readonly TokenLine[];
  /** Equal for two files that admit the same callers. It could confirm a guess of all tokens, so only peers get it. */
  readonly digest: string;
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
  readonly name: string;
  /** The first word, without the expiry. */
  readonly permissions: string;
  /** In milliseconds since 1970. */
  readonly expiresAt?: number | undefined;
}

interface Line extends Principal, TokenLine {
  readonly token: string;
  readonly isNamed: boolean;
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
 * permissions in place of the level. No message quotes a line: in a line that is wrong,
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
  // Tokens are looked up by their digests, so the lookup time reveals nothing about a token.
  const holders = new Map(
    secret.map((line) => [
      digestOf(line.token),
      { principal: principalOf(line, everybody), expiresAt: line.expiresAt },
    ]),
  );
  return {
    everybody,
    peerToken: secret.find(({ level }) => level === 'peer')?.token,
    certified: new Map(certificates.map((line) => [line.token, principalOf(line, everybody)])),
    lines: all.map(({ number, name, permissions, expiresAt }) => ({ number, name, permissions, expiresAt })),
    digest: digestOf(
      all
        .map(({ permissions, expiresAt, token }) => JSON.stringify([permissions, expiresAt, token]))
        .sort()
        .join(),
    ),
    hasSecrets: secret.length > 0,
    guessableLines,
    warnings,
    holderOf: (token) => {
      const { principal, expiresAt } = holders.get(digestOf(token)) ?? {};
      return expiresAt !== undefined && expiresAt <= Date.now() ? undefined : principal;
    },
  };
}

function principalOf(
  { level, grants: lineGrants, name, token, isNamed, isCertificate }: Line,
  everybody: Principal,
): Principal {
  const grants = isAtLeast(level, 'write') ? [] : [...lineGrants, ...everybody.grants];
  // The name outlasts a rotation of the token, which the number of a line may not.
  const scope = isNamed ? `name ${name}` : `token ${digestOf(token)}`;
  return {
    level: isAtLeast(level, everybody.level) ? level : everybody.level,
    grants,
    name,
    author: { kind: isCertificate === true ? 'certificate' : isNamed ? 'token' : 'unnamed-token', name },
    requestScope: grants.length > 0 ? scope : undefined,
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

function digestOf(token: string): string {
  return hash('sha256', token, 'base64');
}

/** Undefined for a line that is blank or a comment. */
function lineOf(text: string, number: number, source: string): Line | undefined {
  const wrong = (reason: string): ConfigError => new ConfigError(`${source}:${number}: ${reason}`);
  const words = text.trim().split(/\s+/);
  const commentAt = words.findIndex((word) => word.startsWith('#'));
  const [firstWord = '', token, ...rest] = commentAt < 0 ? words : words.slice(0, commentAt);
  if (firstWord === '') return undefined;
  const permissions = firstWord.replace(EXPIRY, '');
  const end = EXPIRY.exec(firstWord)?.[1];
  const expiresAt = end === undefined ? undefined : Date.parse(end);
  if (expiresAt !== undefined && new Date(expiresAt).toJSON() !== end?.replace(/Z$/, '.000Z'))
    throw wrong('write the expiry as in write,expires=2030-01-31T00:00:00Z');
  const first = permissions.replace(CERTIFICATE_MARK, '');
  const isLimited = /^(?:read|write):/i.test(first) || GRANT_PART.test(first);
  const level = isLimited
    ? 'open'
    : accessLevels.find((each) => each !== 'open' && each === first.toLowerCase());
  if (level === undefined) throw wrong(`${FORM}, and its level is monitor, read, write, operate or peer`);
  const grants = (isLimited ? first.split(',') : []).map((part, at) => {
    const grant = parseGrant(part);
    if (typeof grant === 'string') throw wrong(`permission ${at + 1} is not valid: ${grant}`);
    return grant;
  });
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
  if (isLimited && hasStraySpace(token ?? '', rest))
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
    name: name === '' ? `line ${number}` : name,
    isNamed: name !== '',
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
  for (const { token, number } of lines) {
    const first = firstLines.get(token);
    if (first !== undefined)
      throw new ConfigError(`${source}:${number}: line ${first} has the same token; keep one of them`);
    firstLines.set(token, number);
  }
  for (const { name, number } of lines) {
    const words = name.split(' ');
    // A long word after a level is the token of a second line whose line break is missing.
    const isToken = (word: string, at: number): boolean =>
      word.length >= TOKEN_CHARS_MIN &&
      (firstLines.has(word) || accessLevels.some((level) => words[at - 1]?.endsWith(level)));
    if (words.some(isToken))
      throw new ConfigError(
        `${source}:${number}: the name holds a token, and names are shown; add the missing line break, or shorten the name: ${FORM}`,
      );
  }
}
