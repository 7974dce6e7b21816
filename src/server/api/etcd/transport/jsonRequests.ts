// Translates the JSON of the gateway to protobuf, so that both transports have the same defaults and limits.
import protobuf, { type Field, type Type } from 'protobufjs';
import { InputError } from '../../../../protocol/inputError.js';
import { errorOf } from '../../../../util/errors.js';
import { etcdError } from '../errors.js';
import { encoded, FIELDS_MAX } from './binaryMessages.js';
import type { Fields } from './pieces.js';

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],]|[\w.+-]+/g;
const TOKENS_MAX = 4 * FIELDS_MAX;

/** The requests in a body, which for a stream is a sequence of JSON values. @throws InputError, GrpcError */
export function* requestsIn(body: string, type: Type): Generator<Buffer, undefined> {
  let text = '';
  let from = 0;
  let depth = 0;
  let tokens = 0;
  for (const { 0: token, index } of body.matchAll(TOKEN)) {
    if (token === '{' || token === '[') depth += 1;
    else if (token === '}' || token === ']') depth -= 1;
    if ((tokens += 1) > TOKENS_MAX || depth > 1.5 * protobuf.util.recursionLimit)
      throw etcdError('tooManyOperations');
    // `JSON.parse` would round the id of a lease.
    text += body.slice(from, index) + (/^-?\d{16,20}$/.test(token) ? `"${token}"` : token);
    from = index + token.length;
    if (depth > 0) continue;
    yield requestIn(text, type);
    text = '';
    tokens = 0;
  }
  if (depth > 0 || body.slice(from).trim() !== '') throw new InputError('unexpected EOF');
}

function requestIn(text: string, type: Type): Buffer {
  try {
    return encoded(type, messageIn(JSON.parse(text) ?? {}, type));
  } catch (error) {
    throw new InputError(errorOf(error).message);
  }
}

/** Unknown members are ignored, and a name may be in camel case. */
function messageIn(json: unknown, type: Type): Fields {
  if (typeof json !== 'object' || json === null || Array.isArray(json))
    throw new InputError(`a ${type.name} must be a JSON object`);
  const message: Record<string, unknown> = {};
  for (const field of type.fieldsArray) {
    const { name, repeated } = field;
    const value = (json as Fields)[protobuf.util.jsonName(name)] ?? (json as Fields)[name];
    if (value === undefined || value === null) continue;
    if (!repeated) message[name] = valueIn(value, field);
    else if (Array.isArray(value)) message[name] = value.map((item) => valueIn(item, field));
    else throw new InputError(`${name} must be an array`);
  }
  return message;
}

function valueIn(json: unknown, field: Field): unknown {
  const { name, type, resolvedType } = field;
  const value = resolvedType instanceof protobuf.Type ? messageIn(json, resolvedType) : scalarIn(json, field);
  if (value === undefined)
    throw new InputError(`${name} must be ${type === 'bytes' ? 'in Base64' : `a valid ${type}`}`);
  return value;
}

function scalarIn(json: unknown, { type, long, resolvedType }: Field): unknown {
  if (long)
    return typeof json === 'string' || typeof json === 'number' ? integerIn(String(json), type) : undefined;
  if (type === 'bool') return typeof json === 'boolean' ? json : undefined;
  if (resolvedType instanceof protobuf.Enum)
    return typeof json === 'number' && json === (json | 0)
      ? json
      : Object.entries(resolvedType.values).find(([name]) => name === json)?.[1];
  if (typeof json !== 'string') return undefined;
  if (type === 'string') return json;
  // The program `base64` breaks its lines.
  const text = json.replace(/[\r\n]+/g, '');
  return text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text)
    ? Buffer.from(text, 'base64')
    : undefined;
}

function integerIn(text: string, type: string): string | undefined {
  if (!/^-?\d{1,20}$/.test(text)) return undefined;
  const number = BigInt(text);
  return number === (type === 'int64' ? BigInt.asIntN(64, number) : BigInt.asUintN(64, number))
    ? text
    : undefined;
}
