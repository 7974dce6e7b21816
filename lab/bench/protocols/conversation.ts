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
