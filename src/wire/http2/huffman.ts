// The Huffman code of HPACK (RFC 7541, section 5.2). The code is canonical, so the lengths determine the code words.
import { ConnectionError, ERROR } from './frames.js';

/** The length of each byte's code word in bits, from appendix B. */
const LENGTHS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28,
  28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7,
  8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19,
  13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13,
  28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21,
  22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23,
  22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25,
  25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
];
const BITS_MAX = 30;

/** The bytes in the order of their code words. The end-of-string symbol, which must not occur, would be the next. */
const SYMBOLS = [...LENGTHS.keys()].sort((a, b) => (LENGTHS[a] ?? 0) - (LENGTHS[b] ?? 0));
const COUNTS = Array.from(
  { length: BITS_MAX + 1 },
  (_, bits) => LENGTHS.filter((each) => each === bits).length,
);

let decoded = Buffer.alloc(0);

/** Returns the bytes as Latin-1 text. @throws ConnectionError */
export function decodeHuffman(source: Buffer, from: number, to: number): string {
  if (decoded.length < 2 * (to - from)) decoded = Buffer.alloc(2 * (to - from));
  let length = 0;
  let bits = 0;
  /** The distance of the bits so far from the first code word of their length, and the position of that word. */
  let offset = 0;
  let first = 0;
  for (let at = from; at < to; at += 1)
    for (let shift = 7; shift >= 0; shift -= 1) {
      offset = 2 * offset + (((source[at] ?? 0) >> shift) & 1);
      const count = COUNTS[(bits += 1)] ?? 0;
      if (offset < count) {
        decoded[length++] = SYMBOLS[first + offset] ?? 0;
        bits = offset = first = 0;
      } else if (bits === BITS_MAX) throw new ConnectionError(ERROR.compression, 'EOS in a string');
      else {
        offset -= count;
        first += count;
      }
    }
  const padding = (1 << bits) - 1;
  if (bits > 7 || ((source[to - 1] ?? 0) & padding) !== padding)
    throw new ConnectionError(ERROR.compression, 'invalid padding of a string');
  return decoded.toString('latin1', 0, length);
}
