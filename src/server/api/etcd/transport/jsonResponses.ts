// Responses as etcd's gateway writes them: no zero values, 64-bit numbers as strings, bytes in Base64, enums by name.
import protobuf, { type Field, type Type } from 'protobufjs';
import type { Budget } from '../../../../util/budget.js';
import { LongBytes, LongList } from '../method.js';
import {
  type Encode,
  type Fields,
  isShort,
  oncePerEvent,
  Pieces,
  type PieceStream,
  SharedBatches,
} from './pieces.js';

/** Some clients parse each HTTP chunk on its own, so a message up to this size is sent as one chunk. */
const ONE_CHUNK_BYTES = 256 * 1024;

export const encodeJson = encoderBetween('', '');
export const encodeJsonResult = encoderBetween('{"result":', '}\n');

function encoderBetween(before: string, after: string): Encode {
  function* long(type: Type, response: object, recent: Budget): PieceStream {
    const pieces = new Pieces();
    let length = before.length + after.length;
    pieces.add(Buffer.from(before));
    for (const part of partsOf(type, response, recent)) {
      length += part.length;
      if (!pieces.add(typeof part === 'string' ? Buffer.from(part) : part)) continue;
      if (length > ONE_CHUNK_BYTES) yield* pieces.take();
      else yield;
    }
    pieces.add(Buffer.from(after));
    yield* length > ONE_CHUNK_BYTES ? pieces.flush() : [Buffer.concat(pieces.flush())];
  }
  return (type, response, recent) =>
    isShort(response)
      ? [Buffer.from(before + messageText(type, response) + after)]
      : long(type, response, recent);
}

function presentFields({ fieldsArray }: Type, message: object): Field[] {
  return fieldsArray.filter(({ name, long }) => {
    const value = (message as Fields)[name];
    return Boolean(value) && (long ? String(value) !== '0' : (value as Fields)['length'] !== 0);
  });
}

function messageText(type: Type, message: object): string {
  const members = presentFields(type, message).map((field) => {
    const value = (message as Fields)[field.name];
    const text = Array.isArray(value) ? `[${listText(field, value)}]` : valueText(field, value);
    return `"${field.name}":${text}`;
  });
  return `{${members.join()}}`;
}

function listText(field: Field, items: readonly unknown[]): string {
  return items.map((item) => valueText(field, item)).join();
}

function valueText({ resolvedType, long }: Field, value: unknown): string {
  if (resolvedType instanceof protobuf.Type) return messageText(resolvedType, value as object);
  if (Buffer.isBuffer(value)) return `"${value.toString('base64')}"`;
  return long ? `"${String(value)}"` : JSON.stringify(resolvedType?.valuesById[value as number] ?? value);
}

const encodedEvent = oncePerEvent((type, event) => Buffer.from(messageText(type, event)));
const eventBatches = new SharedBatches((type, events) =>
  Buffer.from(events.map((event) => messageText(type, event)).join()),
);

function* partsOf(type: Type, message: object, recent: Budget): Generator<string | Buffer> {
  yield '{';
  for (const [position, field] of presentFields(type, message).entries()) {
    const { name, repeated, resolvedType } = field;
    const value = (message as Fields)[name];
    yield `${position > 0 ? ',' : ''}"${name}":${repeated ? '[' : ''}`;
    if (value instanceof LongList)
      for (const [at, batch] of value.batches.entries()) {
        if (at > 0) yield ',';
        if (name === 'events') yield eventBatches.bytesOf(resolvedType as Type, batch, recent);
        else {
          const items = batch();
          const [first = {}] = items;
          if ((first as Fields)['value'] instanceof LongBytes)
            yield* partsOf(resolvedType as Type, first, recent);
          else yield listText(field, items);
        }
      }
    else
      for (const [at, item] of ((repeated ? value : [value]) as object[]).entries()) {
        if (at > 0) yield ',';
        if (name === 'events') yield encodedEvent(resolvedType as Type, item);
        else if (item instanceof LongBytes) yield* base64Parts(item);
        else if (resolvedType instanceof protobuf.Type && !isShort(item))
          yield* partsOf(resolvedType, item, recent);
        else yield valueText(field, item);
      }
    if (repeated) yield ']';
  }
  yield '}';
}

function* base64Parts(bytes: LongBytes): Generator<string> {
  yield '"';
  let rest: Buffer = Buffer.alloc(0);
  for (const part of bytes.parts()) {
    const joined = rest.length === 0 ? part : Buffer.concat([rest, part]);
    const end = joined.length - (joined.length % 3);
    rest = Buffer.from(joined.subarray(end));
    yield joined.toString('base64', 0, end);
  }
  yield `${rest.toString('base64')}"`;
}
