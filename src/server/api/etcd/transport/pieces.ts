// What the two encodings of long responses have in common.
import type { Type } from 'protobufjs';

export type Fields = Readonly<Record<string, unknown>>;

/** Encodes and frames a response. A long response is encoded in slices, and may share pieces with others. */
export type Encode = (type: Type, response: object) => Buffer[] | Promise<Buffer[]>;

const SHORT_BYTES = 8 * 1024;
const FIELD_BYTES = 16;
const PIECE_BYTES = 64 * 1024;

/** Whether a message is encoded in one step. */
export function isShort(message: object): boolean {
  return roomAfter(message, SHORT_BYTES) >= 0;
}

function roomAfter(value: unknown, room: number): number {
  let left = room - FIELD_BYTES;
  if (typeof value !== 'object') return left;
  if (value instanceof Uint8Array) return left - value.length;
  if (Array.isArray(value))
    for (let at = 0; at < value.length && left >= 0; at += 1) left = roomAfter(value[at], left);
  else for (const name in value) left = roomAfter((value as Fields)[name], left);
  return left;
}

export function lengthOf(pieces: readonly Buffer[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

/** Remembers the encoding of each event, which all watchers of that event then share. */
export function oncePerEvent(encode: (type: Type, event: object) => Buffer): typeof encode {
  const known = new WeakMap<object, Buffer>();
  return (type, event) => {
    let bytes = known.get(event);
    if (bytes === undefined) known.set(event, (bytes = encode(type, event)));
    return bytes;
  };
}

/** Joins short parts into pieces that are worth a write. Long parts are not copied. */
export class Pieces {
  private readonly pieces: Buffer[] = [];
  private parts: Buffer[] = [];
  private partBytes = 0;

  /** @returns whether a piece was completed, which is the time to end a slice */
  add(part: Buffer): boolean {
    if (part.length > SHORT_BYTES) {
      this.flush().push(part);
      return true;
    }
    this.parts.push(part);
    this.partBytes += part.length;
    if (this.partBytes < PIECE_BYTES) return false;
    this.flush();
    return true;
  }

  /** Returns all pieces so far. */
  flush(): Buffer[] {
    if (this.partBytes > 0) this.pieces.push(Buffer.concat(this.parts, this.partBytes));
    this.parts = [];
    this.partBytes = 0;
    return this.pieces;
  }
}
