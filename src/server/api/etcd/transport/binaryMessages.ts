import protobuf, { type Type } from 'protobufjs';
import type { Budget } from '../../../../util/budget.js';
import { errorOf } from '../../../../util/errors.js';
import { PREFIX_BYTES } from '../../../../wire/grpc/frames.js';
import { GRPC, GrpcError } from '../../../../wire/grpc/status.js';
import type { Sliced } from '../../../../util/slices/sliced.js';
import { TXN_PARTS_MAX } from '../../../stateMachine/etcdTxn.js';
import { etcdError } from '../errors.js';
import { LongList } from '../method.js';
import {
  type Encode,
  type Fields,
  isShort,
  lengthOf,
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

export const encodeFrame: Encode = (type, response, recent) => {
  if (!isShort(response)) return longFrame(type, response, recent);
  const writer = idleWriter ?? protobuf.Writer.create();
  idleWriter = undefined;
  const frame = type.encode(response, writer.bool(false).fixed32(0)).finish() as Buffer;
  idleWriter = writer.reset();
  frame.writeUInt32BE(frame.length - PREFIX_BYTES, 1);
  return [frame];
};

const eventBatches = new SharedBatches((type, events) => encoded(type, { events }));

/** A frame begins with its length, so long events are measured first, and encoded again when they are sent. */
function* longFrame(type: Type, response: object, recent: Budget): PieceStream {
  const events = longEventsOf(response);
  const pieces = yield* longMessage(
    type,
    events === undefined ? response : { ...response, events: undefined },
  );
  let length = lengthOf(pieces);
  for (const batch of events?.batches ?? []) {
    length += eventBatches.lengthOf(type, batch, recent);
    yield;
  }
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(length, 1);
  yield prefix;
  yield* pieces;
  for (const batch of events?.batches ?? []) yield eventBatches.bytesOf(type, batch, recent);
}

const encodedEvent = oncePerEvent((type, event) => type.encode({ events: [event] }).finish() as Buffer);

/** A message is the concatenation of its fields, and a repeated field is the concatenation of its items. */
function* longMessage(type: Type, message: object): Sliced<Buffer[]> {
  const pieces = new Pieces();
  for (const { name, id, repeated, resolvedType } of type.fieldsArray) {
    const value = (message as Fields)[name];
    if (value === undefined) continue;
    if (value instanceof LongList) {
      for (const batch of value.batches) {
        const items = batch();
        const part = { [name]: items };
        if (items.length > 1) pieces.add(encoded(type, part));
        else for (const piece of yield* longMessage(type, part)) pieces.add(piece);
        yield;
      }
      continue;
    }
    for (const item of (repeated ? value : [value]) as object[])
      if (name === 'events') {
        if (pieces.add(encodedEvent(type, item))) yield;
      } else if (!isShort(item)) {
        // A long item is a message or a field of bytes, which is not copied.
        const inner =
          resolvedType instanceof protobuf.Type ? yield* longMessage(resolvedType, item) : [item as Buffer];
        const head = protobuf.Writer.create()
          .uint32(8 * id + LENGTH_DELIMITED)
          .uint32(lengthOf(inner));
        for (const part of [head.finish(true) as Buffer, ...inner]) pieces.add(part);
      } else if (pieces.add(encoded(type, { [name]: repeated ? [item] : item }))) yield;
  }
  return pieces.flush();
}
