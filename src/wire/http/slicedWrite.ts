import { sliceQueue } from '../../util/slices/sliceQueue.js';
import type { ServerReply } from './message.js';

/** Long bodies are written in slices of about this size. */
const SLICE_BYTES = 64 * 1024;
/** A write reports only its end, so longer ones would hide the progress of a slow reader. */
const WRITE_BYTES_MAX = 128 * 1024;

export type Piece = string | Uint8Array;

/** Pieces that exist already, or a function that produces the same pieces each time. Pieces must not change. */
export type ReplyBody = readonly Piece[] | (() => Iterable<Piece>);

/** The connections on which a long body is being measured or written. A client that half-closes one still gets all of it. */
export const finishing = new WeakSet<object>();

/** The part of a reply, or of a socket, that {@link writeInSlices} uses. */
type Output = Pick<ServerReply, 'destroyed' | 'write' | 'cork' | 'uncork' | 'on' | 'off'>;

/**
 * Writes the pieces as fast as the client reads them. A slice is one system call, which copies it, and on a loopback
 * connection also delivers it.
 *
 * @param body unless it is an array, its pieces are produced only when they are written; it must not throw. An empty
 *   piece ends a slice
 * @param finish called after the last piece, unless the client is gone by then
 */
export function writeInSlices(output: Output, body: Iterable<Piece>, finish: () => void): void {
  const pieces = splitEach(body);
  let next = pieces.next();
  const slice = (): boolean => {
    if (output.destroyed) return false;
    let bytes = 0;
    let hasRoom = true;
    output.cork();
    for (; next.done !== true && bytes < SLICE_BYTES; next = pieces.next()) {
      bytes += next.value.length || SLICE_BYTES;
      if (next.value.length > 0) hasRoom = output.write(next.value);
    }
    if (next.done === true) finish();
    output.uncork();
    if (next.done === true) return false;
    if (hasRoom) return true;
    awaitDrain(output, () => sliceQueue.add(slice));
    return false;
  };
  // Producing the pieces may have used up the time budget of this event-loop iteration.
  if (!Array.isArray(body) || lengthOf(body) > SLICE_BYTES || slice()) sliceQueue.add(slice);
}

function* splitEach(pieces: Iterable<Piece>): Generator<Piece, void, undefined> {
  for (const piece of pieces)
    if (piece.length <= WRITE_BYTES_MAX) yield piece;
    else yield* splitForWriting(piece);
}

function awaitDrain(output: Output, resume: () => void): void {
  const settle = (): void => {
    output.off('drain', drained);
    output.off('close', settle);
  };
  const drained = (): void => {
    settle();
    resume();
  };
  output.on('drain', drained);
  output.on('close', settle);
}

export function lengthOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, piece) => sum + Buffer.byteLength(piece), 0);
}

/** The same bytes, in parts that are short enough for one write. */
export function splitForWriting(piece: Piece): Piece[] {
  if (typeof piece === 'string' || piece.length <= WRITE_BYTES_MAX) return [piece];
  return Array.from({ length: Math.ceil(piece.length / WRITE_BYTES_MAX) }, (_part, at) =>
    piece.subarray(at * WRITE_BYTES_MAX, (at + 1) * WRITE_BYTES_MAX),
  );
}
