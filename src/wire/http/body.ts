import { promisify } from 'node:util';
import { constants, crc32, deflateRaw } from 'node:zlib';
import type { ServerRequest } from './message.js';

/** The approximate memory overhead of one piece of a body. */
const PIECE_BYTES = 128;

/**
 * Reads the body of a request or response, and calls `done` once, with the body or with `'too large'`. It never buffers
 * more than the limit. Nothing is called if the connection closes first.
 * @param held called with the memory held so far, the latest chunk, and the length received
 * @returns a function that stops reading; nothing is called afterwards
 */
export function readBody(
  message: ServerRequest,
  bytesMax: number,
  done: (body: Buffer | 'too large') => void,
  held?: (bytes: number, chunk: Buffer, received: number) => void,
): () => void {
  const { wholeBody } = message;
  if (wholeBody !== undefined) {
    done(wholeBody.length <= bytesMax ? wholeBody : 'too large');
    return () => undefined;
  }
  const chunks: Buffer[] = [];
  let length = 0;
  const stop = (): void => {
    message.off('data', onData);
    message.off('end', onEnd);
  };
  const onData = (chunk: Buffer): void => {
    length += chunk.length;
    if (length <= bytesMax) {
      chunks.push(chunk);
      held?.(length + chunks.length * PIECE_BYTES, chunk, length);
      return;
    }
    stop();
    done('too large');
  };
  const onEnd = (): void => {
    stop();
    const [first] = chunks;
    done(chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks, length));
  };
  message.on('data', onData);
  message.on('end', onEnd);
  return stop;
}

/** A piece of a body as it is sent; text is encoded as UTF-8. */
export function bytesOf(piece: string | Uint8Array): Uint8Array {
  return typeof piece === 'string' ? Buffer.from(piece) : piece;
}

/** How the body of a request is compressed; undefined for a coding that this server does not know. */
export function codingOf({ headers }: ServerRequest): 'identity' | 'zipped' | undefined {
  const coding = (headers['content-encoding'] ?? 'identity').trim().toLowerCase();
  if (coding === 'identity' || coding === '') return 'identity';
  return coding === 'gzip' || coding === 'x-gzip' || coding === 'deflate' ? 'zipped' : undefined;
}

/** A smaller piece costs more to compress than it saves. */
const COMPRESSED_BYTES_MIN = 1024;
/** The longest block that deflate stores as it is (RFC 1951, section 3.2.4). */
const STORED_BYTES_MAX = 0xffff;
/** RFC 1952: magic number, deflate, no flags, no time, fastest, unknown system. */
const GZIP_HEAD = Buffer.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 4, 255);
/** An empty final block. */
const LAST_BLOCK = Buffer.of(0x03, 0x00);

/** Caches the compressed form of each piece for as long as the piece itself lives. */
const compressed = new WeakMap<Uint8Array, Promise<Buffer>>();

/**
 * The pieces as one gzip stream. Each piece is compressed separately, once for all streams that contain it: when a body
 * changes in one place, only one piece is compressed again.
 *
 * @param pieces must never change
 */
export async function gzipped(pieces: readonly Uint8Array[]): Promise<Buffer[]> {
  const stream: Buffer[] = [GZIP_HEAD];
  let checksum = 0;
  let length = 0;
  for (const piece of pieces) {
    stream.push(piece.length < COMPRESSED_BYTES_MIN ? stored(piece) : await compressedOf(piece));
    checksum = crc32(piece, checksum);
    length += piece.length;
  }
  const tail = Buffer.alloc(8);
  tail.writeUInt32LE(checksum, 0);
  tail.writeUInt32LE(length % 2 ** 32, 4);
  stream.push(LAST_BLOCK, tail);
  return stream;
}

/** Byte-aligned, non-final blocks, so that others can follow. */
function compressedOf(piece: Uint8Array): Promise<Buffer> {
  const known = compressed.get(piece);
  if (known !== undefined) return known;
  const options = { level: constants.Z_BEST_SPEED, finishFlush: constants.Z_SYNC_FLUSH };
  const made = promisify(deflateRaw)(piece, options);
  compressed.set(piece, made);
  return made;
}

function stored(piece: Uint8Array): Buffer {
  if (piece.length > STORED_BYTES_MAX) throw new Error('too long for one stored block');
  const block = Buffer.alloc(5 + piece.length);
  block.writeUInt16LE(piece.length, 1);
  block.writeUInt16LE(STORED_BYTES_MAX - piece.length, 3);
  block.set(piece, 5);
  return block;
}
