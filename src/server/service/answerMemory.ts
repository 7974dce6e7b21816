// Builds a large answer within the memory that all answers share.
import { ServiceError } from '../../protocol/errors.js';
import { TooLargeError } from '../../protocol/inputError.js';
import { inSlices, whenReady } from '../../util/slices/inSlices.js';
import { checkingEachSlice, type Sliced } from '../../util/slices/sliced.js';
import type { Reserve } from '../revisions/keyView.js';
import type { Caller } from './context.js';

const ANSWER_BYTES_MAX = 256 * 1024 * 1024;
/** The memory of an answer is reserved in steps of this size, so a small answer reserves none. */
const RESERVED_STEP_BYTES = 64 * 1024;

/**
 * Runs `build` in slices. If memory runs short, the rest of that attempt only measures the answer. The call then waits
 * for the whole amount while it holds none, and builds the answer again.
 *
 * @param reserved what an earlier attempt has waited for
 * @throws TooLargeError; ServiceError if no memory comes free, or if the call ends first
 */
export function buildAnswer<Answer>(
  caller: Caller,
  build: (reserve: Reserve) => Sliced<Answer>,
  reserved = 0,
): Answer | Promise<Answer> {
  const { ticket } = caller;
  const attempt = { bytes: 0, sharedBytes: 0, reserved, fits: true };
  const reserve: Reserve = (bytes, sharedBytes = 0) => {
    attempt.bytes += bytes;
    attempt.sharedBytes += sharedBytes;
    if (attempt.bytes + attempt.sharedBytes > ANSWER_BYTES_MAX)
      throw new TooLargeError(
        `an answer can take at most ${ANSWER_BYTES_MAX} bytes; read the range in pages, with a limit`,
      );
    if (attempt.bytes - attempt.reserved < RESERVED_STEP_BYTES) return attempt.fits;
    if (attempt.fits && ticket?.reply.tryReserve(attempt.bytes - attempt.reserved) === false) {
      attempt.fits = false;
      ticket.reply.unreserve(attempt.reserved);
    }
    attempt.reserved = attempt.bytes;
    return attempt.fits;
  };
  const again = async (): Promise<Answer> => {
    await ticket?.reply.reserve(attempt.bytes);
    return buildAnswer(caller, build, attempt.bytes);
  };
  const work = checkingEachSlice(build(reserve), () => requireWaiting(caller));
  return whenReady(inSlices(work), (answer) => (attempt.fits ? answer : again()));
}

/** A call that is over has released its memory, so nothing would limit the answers that are still being built. */
function requireWaiting({ ticket }: Caller): void {
  if (ticket?.isOpen === false)
    throw new ServiceError('overloaded', 'the call ended before its answer was ready');
}
