// What the two encodings of long responses have in common.
import type { Type } from 'protobufjs';
import type { Budget } from '../../../../util/budget.js';
import { type Batch, LongBytes, LongList } from '../method.js';

export type Fields = Readonly<Record<string, unknown>>;

/** The pieces of a long response, each encoded on demand. `undefined` ends a slice that has not completed a piece. */
export type PieceStream = Generator<Buffer | undefined, void, undefined>;

/**
 * Encodes and frames a response. Long responses may share pieces.
 * @param recent holds the encodings of the latest batches of events. A watcher that is further behind encodes them again.
 * @param tryCache counts bytes that were encoded to measure them, and returns false if they must be encoded again instead
 */
export type Encode = (
  type: Type,
  response: object,
  recent: Budget,
  tryCache?: (bytes: Buffer) => boolean,
) => Buffer[] | PieceStream;

const SHORT_BYTES = 8 * 1024;
const FIELD_BYTES = 16;
/** The objects around a piece, and the pool of buffers that a short piece keeps in memory. */
const PIECE_OVERHEAD_BYTES = Buffer.poolSize;
const PIECE_BYTES = 64 * 1024;

/** Whether a message is encoded in one step. */
export function isShort(message: object): boolean {
  return roomAfter(message, SHORT_BYTES) >= 0;
}

function roomAfter(value: unknown, budgetBytes: number): number {
  let left = budgetBytes - FIELD_BYTES;
  if (typeof value !== 'object') return left;
  if (value instanceof LongList || value instanceof LongBytes) return -1;
  if (value instanceof Uint8Array) return left - value.length;
  if (Array.isArray(value))
    for (let at = 0; at < value.length && left >= 0; at += 1) left = roomAfter(value[at], left);
  else for (const name in value) left = roomAfter((value as Fields)[name], left);
  return left;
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

/** The events of a response, if they are to be encoded only as fast as the client reads them. */
export function longEventsOf(response: object): LongList | undefined {
  const { events } = response as Fields;
  return events instanceof LongList ? events : undefined;
}

/** Encodes batches of events. Their watchers share the length of each, and its bytes while it is recent. */
export class SharedBatches {
  private readonly known = new WeakMap<Batch, { readonly length: number; bytes: Buffer | undefined }>();

  constructor(private readonly encode: (type: Type, events: readonly object[]) => Buffer) {}

  lengthOf(type: Type, batch: Batch, recent: Budget): number {
    return (this.known.get(batch) ?? this.bytesOf(type, batch, recent)).length;
  }

  bytesOf(type: Type, batch: Batch, recent: Budget): Buffer {
    const known = this.known.get(batch)?.bytes;
    if (known !== undefined) return known;
    const bytes = this.encode(type, batch());
    this.known.set(batch, keep(bytes, recent));
    return bytes;
  }
}

function keep(bytes: Buffer, recent: Budget): { readonly length: number; bytes: Buffer | undefined } {
  const entry: ReturnType<typeof keep> = { length: bytes.length, bytes };
  recent.open({ evict: () => (entry.bytes = undefined) }).hold(PIECE_OVERHEAD_BYTES + entry.length);
  return entry;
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

  /** Removes and returns the completed pieces. */
  take(): Buffer[] {
    return this.pieces.splice(0);
  }
}
