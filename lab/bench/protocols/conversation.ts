/**
 * One connection's side of a protocol: the bytes of its calls, and the checking of their replies. Calls are made one at
 * a time, so a conversation may keep what the next request depends on.
 */
export interface Conversation {
  /** Opens the connection and is answered once, before the first call. */
  readonly greeting?: Buffer;
  /** Sent before the connection is closed, for servers that would keep a session otherwise. */
  readonly farewell?: Buffer;
  /** The bytes of the next call. */
  nextRequest(): Buffer;
  /** The length of the reply at the start of `received`; undefined while it is incomplete. */
  replyLength(received: Buffer): number | undefined;
  /** Consumes a complete reply; true when the call succeeded. */
  takeReply(reply: Buffer): boolean;
}

/** The size of the values that are written and read when systems are compared. */
export const VALUE_BYTES = 300;

/** The key that every reader of a key reads. */
export const BENCH_KEY = 'bench';

/** A value of {@link VALUE_BYTES} bytes that is unique to the call. */
export function valueOf(call: number): string {
  return String(call).padStart(VALUE_BYTES, 'v');
}

/** The keys that are listed begin with this. */
export const LISTED_PREFIX = 'listed/';

export function listedKey(number: number): string {
  return LISTED_PREFIX + String(number).padStart(8, '0');
}

/** The key whose changes are delivered to watchers. */
export const WATCHED_KEY = 'watched';

/** How a system lists keys and reports their changes. */
export interface FeedProtocol {
  /** Writes this many keys to be listed, in the returned number of calls. */
  fill(keys: number): readonly [Conversation, calls: number];
  /** Each call reads the next page, and updates `progress`. */
  list(limit: number, progress: { listed: number; more: boolean }): Conversation;
  /** Writes to {@link WATCHED_KEY}. */
  write(): Conversation;
  /** The first call begins to watch {@link WATCHED_KEY}, and each later call ends with its next change. */
  watch(): Conversation;
}
