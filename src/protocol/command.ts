// The values, request ids and results of commands. The client library takes its types from here, so this file imports
// nothing.

/** Any value that JSON can carry. */
export type JsonValue =
  null | boolean | number | string | readonly JsonValue[] | { readonly [name: string]: JsonValue };

/**
 * A hash list, kept exactly as the client sent it: opaque to the service. XML-RPC types that JSON lacks are represented
 * as tagged objects: `base64`, `i8` and `double` hold the value as text, and `struct` holds the members in order.
 */
export type HashList =
  | string
  | number
  | boolean
  | readonly HashList[]
  | { readonly base64: string }
  | { readonly i8: string }
  | { readonly double: string }
  | { readonly struct: readonly (readonly [string, HashList])[] };

/** A page of keys, ordered by code point. */
export interface KeyPage {
  readonly keys: readonly string[];
  /** The `after` of the next page; null when no more keys follow. */
  readonly next: string | null;
}

/** The sequence number of a standalone request, whose `clientId` is an idempotency key instead of a session id. */
export const SINGLE = 0;

/**
 * Identifies one request of one client across retries (section 8: "serial numbers"). The client id is either a session
 * id (see `OpenSession`) or a name that the client chose (see {@link mayBeClientChosen}). A client's sequence numbers
 * increase from 1, and it has one request in flight at a time. With sequence {@link SINGLE}, the client id identifies
 * the request itself and belongs to no session.
 */
export interface RequestId {
  readonly clientId: string;
  readonly sequence: number;
  /**
   * Set in the log on a first request that implicitly opens its session. `true` means that the client chose its own id.
   * A number means that a server generated the session id after applying that index, so no earlier entry can belong to
   * the session. The flag is stored in the entry because earlier versions refused such requests, and the entries in
   * their logs must still be refused on replay. Clients cannot set it.
   */
  readonly opens?: true | number;
}

/**
 * The result of a change:
 * - `applied`: it took effect
 * - `refused`: the version of the update, or the epoch, is not exactly one above the stored one; or the cluster's level
 *   does not fit the command
 * - `epochMoved`: the update carries an epoch that is not the stored one
 * - `notAList`, `tooLarge`: the value under the key cannot be appended to
 * - `missing`: there is no such key to delete, or no such tombstone to purge
 * - `stale`: the client has sent a later request; this one takes no effect now, though it may have taken effect before
 * - `reused`: the request id was that of another command, and this one took no effect
 * - `sessionExpired`: the session is unknown or was evicted, so the server cannot tell whether this is a retry; no
 *   effect now
 * - `none`: not a command of this service
 */
export type ChangeResult = (typeof changeResults)[number];

/** The session that a command has opened, by its id. */
type OpenedSession = `opened:${string}`;

/**
 * The revision of a transaction that took effect, or the position of the first step whose condition failed. For the
 * removal of a prefix or a lease, `applied` has the number of keys instead. `txn` is the result of `kvTxn`.
 */
type TransactionResult = `applied:${number}` | `conflict:${number}` | `txn:${string}`;

/** The result of a command that may have a request id. A session stores it, and returns it for a retry. */
export type RequestResult = ChangeResult | TransactionResult;

export type CommandResult = RequestResult | OpenedSession;

const changeResults = [
  'applied',
  'refused',
  'epochMoved',
  'notAList',
  'tooLarge',
  'missing',
  'stale',
  'reused',
  'sessionExpired',
  'none',
] as const;

export function isRequestResult(value: unknown): value is RequestResult {
  if ((changeResults as readonly unknown[]).includes(value)) return true;
  return typeof value === 'string' && /^(?:(?:applied|conflict):\d{1,16}|txn:[\w:]+)$/.test(value);
}

export function isCommandResult(value: unknown): value is CommandResult {
  // An index of up to 16 digits, and up to 20 digits of salt.
  return isRequestResult(value) || (typeof value === 'string' && /^opened:[1-9]\d{0,35}$/.test(value));
}

/** The result of the command that opened this session. */
export function openedSession(sessionId: string): OpenedSession {
  return `opened:${sessionId}`;
}

/** Id of the session that was opened, undefined for any other result. */
export function sessionIn(result: CommandResult): string | undefined {
  return isRequestResult(result) ? undefined : result.slice('opened:'.length);
}

/** The salt of session ids in clusters that no client outlives. */
export const NO_SALT = '0000000000';

/** Whether a client may have chosen this name. Longer numbers are the ids of sessions that servers have opened. */
export function mayBeClientChosen(clientId: string): boolean {
  return clientId.length <= NO_SALT.length || /[^0-9]/.test(clientId);
}

/** The `request` property of a command as it is written to the log. */
export function named(request: RequestId | undefined): { readonly request?: RequestId } {
  if (request === undefined) return {};
  const { clientId, sequence } = request;
  const opens = request.opens ?? ((sequence === 1 && mayBeClientChosen(clientId)) || undefined);
  return { request: { clientId, sequence, ...(opens === undefined ? {} : { opens }) } };
}

export function isRequestId(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { clientId, sequence, opens } = value as Partial<Readonly<Record<keyof RequestId, unknown>>>;
  return (
    typeof clientId === 'string' &&
    Number.isSafeInteger(sequence) &&
    Number(sequence) >= SINGLE &&
    (opens === undefined || opens === true || (Number.isSafeInteger(opens) && Number(opens) >= 0))
  );
}

/** The default and the maximum for the time that a call may take. */
export const TIMEOUT_MS = 10_000;
export const TIMEOUT_MS_MAX = 600_000;
