import { type ByteString, encodeBase64 } from './byteStrings.js';

/** A multiple of three, so that the Base64 of the parts can be concatenated. */
const PART_BYTES = 48 * 1024;

/** Stands for a Base64 string in a JSON value, and holds only the bytes. Every writer of JSON writes that string. */
export class BinaryValue {
  constructor(readonly bytes: ByteString) {}

  get base64Length(): number {
    return 4 * Math.ceil(this.bytes.length / 3);
  }

  toJSON(): string {
    return encodeBase64(this.bytes);
  }

  *jsonPieces(): Generator<string, void, undefined> {
    yield '"';
    for (let at = 0; at < this.bytes.length; at += PART_BYTES)
      yield encodeBase64(this.bytes.slice(at, at + PART_BYTES));
    yield '"';
  }
}
