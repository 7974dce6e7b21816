/**
 * One connection's side of a protocol: the bytes of its calls, and the checking of their replies. Calls are made one at
 * a time, so a conversation may keep what the next request depends on.
 */
export interface Conversation {
  /** The bytes of the next call. */
  nextRequest(): Buffer;
  /** The length of the reply at the start of `received`; undefined while it is incomplete. */
  replyLength(received: Buffer): number | undefined;
  /** Consumes a complete reply; true when the call succeeded. */
  takeReply(reply: Buffer): boolean;
}

/** The key that every reader of a key reads. */
export const BENCH_KEY = 'bench';
