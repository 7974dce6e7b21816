import protobuf, { type Type } from 'protobufjs';
import { pushAll } from '../../../../util/arrays.js';
import type { Budget } from '../../../../util/budget.js';
import { errorOf } from '../../../../util/errors.js';
import { PREFIX_BYTES } from '../../../../wire/grpc/frames.js';
import { GRPC, GrpcError } from '../../../../wire/grpc/status.js';
import type { Sliced } from '../../../../util/slices/sliced.js';
import { TXN_PARTS_MAX } from '../../../stateMachine/etcdTxn.js';
import { etcdError } from '../errors.js';
import { LongBytes, LongList } from '../method.js';
import {
  type Encode,
  type Fields,
  isShort,
  longEventsOf,
  oncePerEvent,
  Pieces,
  type PieceStream,
  SharedBatches,
} from './pieces.js';

const REQUEST_BYTES_MAX = 1.5 * 1024 * 1024;
/** More than the largest transaction has. Without this limit, one request could create 750,000 objects. */
export const FIELDS_MAX = 16 * TXN_PARTS_MAX;
const LENGTH_DELIMITED = 2;
const PARTS_PER_SLICE = 256;

/** @throws GrpcError */
export function decodeRequest(type: Type, bytes: Buffer): object {
  if (bytes.length > REQUEST_BYTES_MAX) throw etcdError('requestTooLarge');
  try {
    return type.decode(bytes.length > FIELDS_MAX ? new CountingReader(bytes) : bytes);
  } catch (error) {
    if (error instanceof GrpcError) throw error;
    throw new GrpcError(GRPC.internal, `grpc: error unmarshalling request: ${errorOf(error).message}`);
  }
}

class CountingReader extends protobuf.BufferReader {
  private fields = 0;

  override tag(): number {
    if ((this.fields += 1) > FIELDS_MAX) throw etcdError('tooManyOperations');
    return super.tag();
  }
}

export function encoded(type: Type, message: object): Buffer {
  return type.encode(message).finish(true) as Buffer;
}

/** Reused, because a new writer would grow its buffer several times for each response. */
let idleWriter: protobuf.Writer | undefined;

export const encodeFrame: Encode = (type, response, recent, tryCache = () => true) => {
  if (!isShort(response)) return longFrame(type, response, recent, tryCache);
  const writer = idleWriter ?? protobuf.Writer.create();
  idleWriter = undefined;
  const frame = type.encode(response, writer.bool(false).fixed32(0)).finish() as Buffer;
  idleWriter = writer.reset();
  frame.writeUInt32BE(frame.length - PREFIX_BYTES, 1);
  return [frame];
};

const eventBatches = new SharedBatches((type, events) => encoded(type, { events }));

/** Bytes of a message, or their length and a function that encodes them again. */
type Part = Buffer | { readonly length: number; encode(): Iterable<Buffer> };

type TryCache = (bytes: Buffer) => boolean;

/** A frame begins with its length, so a long message is measured first. What is not cached then is encoded again. */
function* longFrame(type: Type, response: object, recent: Budget, tryCache: TryCache): PieceStream {
  const events = longEventsOf(response);
  const parts = yield* partsOf(
    type,
    events === undefined ? response : { ...response, events: undefined },
    tryCache,
  );
  let length = lengthOf(parts);
  for (const batch of events?.batches ?? []) {
    length += eventBatches.lengthOf(type, batch, recent);
    yield;
  }
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(length, 1);
  const pieces = new Pieces();
  pieces.add(prefix);
  for (const bytes of bytesOf(parts)) if (pieces.add(bytes)) yield* pieces.take();
  yield* pieces.flush().splice(0);
  for (const batch of events?.batches ?? []) yield eventBatches.bytesOf(type, batch, recent);
}

const encodedEvent = oncePerEvent((type, event) => type.encode({ events: [event] }).finish() as Buffer);

/** A message is the concatenation of its fields, and a repeated field is the concatenation of its items. */
function* partsOf(type: Type, message: object, tryCache: TryCache): Sliced<Part[]> {
  const parts: Part[] = [];
  for (const { name, id, repeated, resolvedType } of type.fieldsArray) {
    const value = (message as Fields)[name];
    if (value === undefined) continue;
    if (value instanceof LongList) {
      for (const batch of value.batches) {
        pushAll(parts, yield* partsOfBatch(type, () => ({ [name]: batch() }), tryCache));
        yield;
      }
      continue;
    }
    for (const item of (repeated ? value : [value]) as object[]) {
      if (name === 'events') parts.push(encodedEvent(type, item));
      else if (isShort(item)) parts.push(encoded(type, { [name]: repeated ? [item] : item }));
      else {
        // A long item is a message or a field of bytes, which is not copied.
        const inner =
          resolvedType instanceof protobuf.Type
            ? yield* partsOf(resolvedType, item, tryCache)
            : yield* partsOfBytes(item as Buffer | LongBytes, tryCache);
        const head = protobuf.Writer.create()
          .uint32(8 * id + LENGTH_DELIMITED)
          .uint32(lengthOf(inner));
        parts.push(head.finish(true) as Buffer);
        pushAll(parts, inner);
      }
      if (parts.length % PARTS_PER_SLICE === 0) yield;
    }
  }
  return parts;
}

/** @param build gives a message with one repeated field */
function* partsOfBatch(
  type: Type,
  build: () => Readonly<Record<string, readonly object[]>>,
  tryCache: TryCache,
): Sliced<Part[]> {
  const message = build();
  const [items = []] = Object.values(message);
  const parts = items.length > 1 ? [encoded(type, message)] : yield* partsOf(type, message, tryCache);
  // The parts of a long value are not held anyway.
  if (items.some((item) => (item as Fields)['value'] instanceof LongBytes)) return parts;
  if (parts.every((part) => Buffer.isBuffer(part) && tryCache(part))) return parts;
  return [encodedAgain(lengthOf(parts), type, build)];
}

/** A function of its own, so that the result does not keep the first encoding alive. */
function encodedAgain(length: number, type: Type, build: () => object): Part {
  return { length, encode: () => [encoded(type, build())] };
}

function* partsOfBytes(bytes: Buffer | LongBytes, tryCache: TryCache): Sliced<Part[]> {
  if (!(bytes instanceof LongBytes)) return [bytes];
  let cached: Buffer[] | undefined = [];
  let length = 0;
  for (const part of bytes.parts()) {
    length += part.length;
    if (cached !== undefined && tryCache(part)) cached.push(part);
    else cached = undefined;
    yield;
  }
  return cached ?? [{ length, encode: bytes.parts.bind(bytes) }];
}

function* bytesOf(parts: readonly Part[]): Generator<Buffer, void, undefined> {
  for (const part of parts)
    if (Buffer.isBuffer(part)) yield part;
    else yield* part.encode();
}

function lengthOf(parts: readonly Part[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0);
}
