// Responses as etcd's gateway writes them: no zero values, 64-bit numbers as strings, bytes in Base64, enums by name.
import protobuf, { type Field, type Type } from 'protobufjs';
import { inSlices } from '../../../../wire/slices/inSlices.js';
import type { Sliced } from '../../../../wire/slices/sliced.js';
import { type Encode, type Fields, isShort, lengthOf, oncePerEvent, Pieces } from './pieces.js';

/** Some clients parse each HTTP chunk on its own, so a message up to this size is sent as one chunk. */
const ONE_CHUNK_BYTES = 256 * 1024;

export const encodeJson = encoderBetween('', '');
export const encodeJsonResult = encoderBetween('{"result":', '}\n');

function encoderBetween(before: string, after: string): Encode {
  function* long(type: Type, response: object): Sliced<Buffer[]> {
    const pieces = new Pieces();
    pieces.add(Buffer.from(before));
    for (const part of partsOf(type, response))
      if (pieces.add(typeof part === 'string' ? Buffer.from(part) : part)) yield;
    pieces.add(Buffer.from(after));
    const all = pieces.flush();
    return lengthOf(all) > ONE_CHUNK_BYTES ? all : [Buffer.concat(all)];
  }
  return (type, response) =>
    isShort(response)
      ? [Buffer.from(before + messageText(type, response) + after)]
      : inSlices(long(type, response));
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
    const text = Array.isArray(value)
      ? `[${value.map((item) => valueText(field, item)).join()}]`
      : valueText(field, value);
    return `"${field.name}":${text}`;
  });
  return `{${members.join()}}`;
}

function valueText({ resolvedType, long }: Field, value: unknown): string {
  if (resolvedType instanceof protobuf.Type) return messageText(resolvedType, value as object);
  if (Buffer.isBuffer(value)) return `"${value.toString('base64')}"`;
  return long ? `"${String(value)}"` : JSON.stringify(resolvedType?.valuesById[value as number] ?? value);
}

const encodedEvent = oncePerEvent((type, event) => Buffer.from(messageText(type, event)));

function* partsOf(type: Type, message: object): Generator<string | Buffer> {
  yield '{';
  for (const [position, field] of presentFields(type, message).entries()) {
    const { name, repeated, resolvedType } = field;
    const value = (message as Fields)[name];
    yield `${position > 0 ? ',' : ''}"${name}":${repeated ? '[' : ''}`;
    for (const [at, item] of ((repeated ? value : [value]) as object[]).entries()) {
      if (at > 0) yield ',';
      if (name === 'events') yield encodedEvent(resolvedType as Type, item);
      else if (resolvedType instanceof protobuf.Type && !isShort(item)) yield* partsOf(resolvedType, item);
      else yield valueText(field, item);
    }
    if (repeated) yield ']';
  }
  yield '}';
}
