// The only file in which a client reads the text of an error. Most answers carry nothing but their text, and the
// texts of released servers cannot change.
import {
  changeRefusals,
  classifyRefusal,
  type ErrorKind,
  errorTable,
  leaderIn,
} from '../../protocol/errors.js';
import { FETCHING_BLOCKS } from '../../protocol/members.js';
import type { ChangeRefusal } from '../../raft/output.js';

/** The beginnings of the errors that the client itself reports. */
export const CONFLICT = 'conflict: ';
export const NOT_FOUND = 'notFound: ';
export const STORE_FULL = 'the store is full: ';
export const NOTHING_LISTENING = 'nothing is listening at ';

/** The kinds of errors that have no word in the table of the service, or whose word does not come first. */
const PATTERNS = [
  ['conflict', new RegExp(`^${CONFLICT}`)],
  ['notFound', new RegExp(`^${NOT_FOUND}`)],
  ['storeFull', new RegExp(`^${STORE_FULL}`)],
  ['requestTooLarge', /^HTTP status 413/],
  ['unknownPath', /^HTTP status 404/],
  ['nothingListening', new RegExp(`; ${NOTHING_LISTENING}`)],
  ['notAllowed', /notAllowed/],
] as const;

/** What an operation's error is about, in more detail than its code. */
export type ClientErrorKind = ErrorKind | ChangeRefusal | 'fetchingBlocks' | (typeof PATTERNS)[number][0];

export function classifyMessage(message: string): ClientErrorKind | undefined {
  const kind = readKind(message);
  if (kind !== 'notChanged') return kind ?? PATTERNS.find(([, pattern]) => pattern.test(message))?.[0];
  if (message.includes(FETCHING_BLOCKS)) return 'fetchingBlocks';
  const reasons = Object.keys(changeRefusals) as ChangeRefusal[];
  return reasons.find((reason) => message.includes(changeRefusals[reason])) ?? kind;
}

/** The kind of the service's error, whose word begins the message. */
export function readKind(message: string): ErrorKind | undefined {
  return kindOfWord(/^\w+(?=: )/.exec(message)?.[0]);
}

/** The kind of error that a word stands for. If several match, the first: they share a remedy. */
export function kindOfWord(word: string | undefined): ErrorKind | undefined {
  const kinds = Object.keys(errorTable) as ErrorKind[];
  return kinds.find((kind) => errorTable[kind].word === word);
}

export function beginsWithWord(message: string, kind: ErrorKind): boolean {
  return message.startsWith(errorTable[kind].word);
}

/** What the text of the service's error adds to its kind; see `Failure`. */
export function readServiceError(
  kind: ErrorKind,
  message: string,
): { leader: number | undefined; namedAddress: string | undefined; detail?: 'full' | 'unconfirmed' } {
  const named = { leader: leaderIn(message)?.id, namedAddress: /server \d+ at (\S+:\d+)/.exec(message)?.[1] };
  if (kind === 'overloaded' && classifyRefusal(message) === 'full') return { ...named, detail: 'full' };
  // A leader without a majority says `noLeader` to a read, and so does a server that knows no leader.
  const isUnconfirmed =
    kind === 'timedOut' || (kind === 'noLeader' && message.includes('no majority has confirmed'));
  return isUnconfirmed ? { ...named, detail: 'unconfirmed' } : named;
}

/** The system's code for a failed name lookup, or else for a refused connection. */
export function readConnectionCode(message: string): string | undefined {
  return (/\b(?:ENOTFOUND|EAI_[A-Z]+)\b/.exec(message) ?? /ECONNREFUSED/.exec(message))?.[0];
}

/** Whether this is a `notAllowed` message, optionally prefixed with the server's address and the HTTP status. */
export function isNotAllowedText(message: string): boolean {
  return /^(?:\S+:\d+: )?(?:HTTP status 40[13]: )?notAllowed: /.test(message);
}

/** Whether this is how nginx, or a proxy written in Go, answers a plain request on a TLS port. */
export function isTlsDemand(message: string): boolean {
  return /HTTP request (?:was sent )?to (?:an )?HTTPS/.test(message);
}

/** The text for an expired certificate has its own advice. */
export function hasOwnAdvice(message: string): boolean {
  return message.includes('renew it');
}
