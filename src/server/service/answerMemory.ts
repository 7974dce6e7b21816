// Builds a large answer within the memory that all answers share.
import type { Caller } from '../../node/pendingRequests.js';
import { ServiceError } from '../../protocol/errors.js';
import { TooLargeError } from '../../protocol/inputError.js';
import { alwaysInSlices, whenReady } from '../../util/slices/inSlices.js';
import { checkingEachSlice, type Sliced } from '../../util/slices/sliced.js';
import type { Reserve } from '../revisions/keyView.js';

/** A caller with its transport's share of that memory. Streams have none, and their answers have only a few keys. */
interface Recipient extends Caller {
  readonly answerMemory?:
    { reserve(bytes: number): boolean; waitFor(bytes: number): Promise<boolean> } | undefined;
  readonly isOver?: boolean;
}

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
  caller: Recipient,
  build: (reserve: Reserve) => Sliced<Answer>,
  reserved = 0,
): Answer | Promise<Answer> {
  const attempt = { bytes: 0, reserved, fits: true };
  const reserve: Reserve = (bytes) => {
    attempt.bytes += bytes;
    if (attempt.bytes > ANSWER_BYTES_MAX)
      throw new TooLargeError(
        `an answer can take at most ${ANSWER_BYTES_MAX} bytes; read the range in pages, with a limit`,
      );
    if (attempt.bytes - attempt.reserved < RESERVED_STEP_BYTES) return attempt.fits;
    // For gRPC, reserving nothing still ends the work for a client that is gone.
    const added = attempt.fits ? attempt.bytes - attempt.reserved : 0;
    if (caller.answerMemory?.reserve(added) === false) attempt.fits = false;
    attempt.reserved = attempt.bytes;
    return attempt.fits;
  };
  const again = async (): Promise<Answer> => {
    if ((await caller.answerMemory?.waitFor(attempt.bytes)) !== true)
      throw new ServiceError(
        'overloaded',
        'the server holds too many replies that their clients have not read yet; try again later',
      );
    return buildAnswer(caller, build, attempt.bytes);
  };
  const work = checkingEachSlice(build(reserve), () => requireWaiting(caller));
  return whenReady(alwaysInSlices(work), (answer) => (attempt.fits ? answer : again()));
}

/** A call that is over has released its memory, so nothing would limit the answers that are still being built. */
function requireWaiting({ isOver }: Recipient): void {
  if (isOver === true) throw new ServiceError('overloaded', 'the call ended before its answer was ready');
}
