import { sliceQueue } from '../../util/slices/sliceQueue.js';
import { bytesOf } from './body.js';
import type { HttpCall, Caller } from './httpCall.js';
import { UnfinishedReply } from './limits.js';

/** The first piece of a reply does not count towards the limit while the rest is built, unless it exceeds this. */
export const UNCOUNTED_BYTES = 16 * 1024;

/** Reserves memory for the objects of a reply, without waiting. Returns false if there is no room. */
export function reserveForReply(call: Caller, bytes: number): boolean {
  return bytes <= UNCOUNTED_BYTES || call.answerMemory?.reserve(bytes) !== false;
}

/** Each of these must answer the call, to which nothing has been sent. */
interface ReplyFailures {
  /** The limit on unread replies is reached. */
  readonly overloaded: () => void;
  /** A piece could not be produced. */
  readonly fail: (error: unknown) => void;
}

/**
 * Answers with the concatenated pieces. They are produced in slices, between which the event loop runs, and only until
 * the client goes away. Each counts towards the limit on unread replies as soon as it exists.
 *
 * @param pieces text, or bytes that other replies share
 */
export function replyInSlices(
  call: HttpCall,
  contentType: string,
  pieces: Iterator<string | Uint8Array>,
  { overloaded, fail }: ReplyFailures,
): void {
  const made: Uint8Array[] = [];
  let isShared = false;
  let held = call.reserved;
  // A reply that has been granted memory for its objects uses it for its pieces too, and so is not refused halfway.
  let prepaid = held?.bytes ?? 0;
  const add = (piece: Uint8Array): boolean => {
    made.push(piece);
    // Many replies are one short piece.
    if (made.length === 1 && piece.length <= UNCOUNTED_BYTES) return true;
    if ((prepaid -= piece.length) >= 0) return true;
    held ??= new UnfinishedReply(call.budgets.replies);
    return held.add(piece);
  };
  const giveUp = (): false => {
    held?.release();
    pieces.return?.();
    return false;
  };
  const slice = (): boolean => {
    if (call.isGone) return giveUp();
    try {
      const piece = pieces.next();
      if (piece.done !== true) {
        // Bytes that many replies share are not copied.
        if (typeof piece.value !== 'string') isShared = true;
        const bytes = bytesOf(piece.value);
        if (bytes.length === 0 || add(bytes)) return true;
        overloaded();
        return giveUp();
      }
    } catch (error) {
      held?.release();
      fail(error);
      return false;
    }
    held?.release();
    if (!call.sendPieces(200, contentType, made, isShared)) overloaded();
    return false;
  };
  sliceQueue.begin(slice);
}
