import { isUtf8 } from 'node:buffer';
import { clusterSizeMax } from '../../../config/clusterFile.js';
import { requestIdFrom } from '../../../protocol/argumentChecks.js';
import type { HashList, RequestId } from '../../../protocol/command.js';
import { keyFrom } from '../../../protocol/hashLists.js';
import { InputError } from '../../../protocol/inputError.js';
import { XmlRpcDouble, type ParsedValue } from '../../../wire/xmlrpc/index.js';
import type { Members } from '../../peers/members.js';
import { invalidParams, typeOf, type Parameter, type TypeName } from './method.js';
import { hashListFromXml } from './fileXml.js';
import { checkFileName } from '../../../protocol/fileInput.js';

export function flag(name: string): Parameter<boolean> {
  return parameter(name, 'boolean', (value) => {
    if (typeof value !== 'boolean') throw wrongType(name, 'boolean', value);
    return value;
  });
}

/** A parameter that a call may leave out, together with all later ones. */
export function optional<T>(required: Parameter<T>): Parameter<T | undefined> {
  return { ...required, isOptional: true };
}

export function wholeNumber(name: string): Parameter<number> {
  return parameter(name, 'int', (value) => {
    if (typeof value !== 'number') throw wrongType(name, 'int', value);
    if (value < 0) throw invalidParams(`${name} must not be negative, got ${value}`);
    return value;
  });
}

export function text(name: string): Parameter<string> {
  return parameter(name, 'string', (value) => {
    if (typeof value !== 'string') throw wrongType(name, 'string', value);
    return value;
  });
}

/** A peer's text, which comes as base64 if it has attachments, and then has a line feed before them. */
export function textOrBytes(name: string): Parameter<string | Buffer> {
  const asText = text(name);
  return parameter(name, 'string', (value) =>
    Buffer.isBuffer(value) && value.includes('\n') ? value : asText.check(value),
  );
}

/** Accepts any text, because a file name that cannot be stored is harmless in a read. */
export function anyFileName(name: string): Parameter<string> {
  return parameter(name, 'string', (value) => nameText(name, value));
}

/** A file name that can be stored: 1 to 4096 bytes, only characters that XML can carry. */
export function fileName(name: string): Parameter<string> {
  return parameter(name, 'string', (given) => checkedInput(() => checkFileName(name, nameText(name, given))));
}

/**
 * Converts a name to text. Clients that guess types (XMLRPC::Lite for Perl) send a non-ASCII name as the base64 of its
 * UTF-8, and an all-digit name as a number.
 */
export function nameText(name: string, value: ParsedValue): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' || typeof value === 'bigint') return String(value);
  if (value instanceof XmlRpcDouble) return value.text;
  if (!(value instanceof Uint8Array)) throw wrongType(name, 'string', value);
  const decoded = textOfUtf8(value);
  if (decoded === undefined) throw invalidParams(`${name} is base64 of bytes that are not UTF-8`);
  return decoded;
}

function textOfUtf8(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? Buffer.from(bytes).toString('utf8') : undefined;
}

/** A block hash, in the client's form (which the response repeats) and in the store's form. */
interface BlockHash {
  readonly given: string | Uint8Array;
  /** SHA-256 as 64 lower-case hex digits, for a hash in one of the forms that clients use. */
  readonly key: string;
}

/** A SHA-256 as a string in one of the forms that {@link keyFrom} reads, or as 32 bytes of base64. */
export function blockHash(name: string): Parameter<BlockHash> {
  return parameter(name, 'string', (value) => blockHashOf(name, value));
}

function blockHashOf(name: string, value: ParsedValue): BlockHash {
  if (typeof value === 'string') return { given: value, key: keyFrom(value) ?? value };
  if (!(value instanceof Uint8Array)) throw wrongType(name, 'string', value);
  if (value.length !== HASH_BYTES)
    throw invalidParams(
      `${name} as base64 must be the ${HASH_BYTES} bytes of a SHA-256, got ${value.length}`,
    );
  return { given: value, key: Buffer.from(value).toString('hex') };
}

const HASH_BYTES = 32;

/** A version number. No file can reach a version beyond 2^53, so such a value is clamped to one that never matches. */
export function version(name: string): Parameter<number> {
  return parameter(name, 'int', (value) => {
    if (typeof value === 'bigint') return value > 0 ? Number.MAX_SAFE_INTEGER : Number.MIN_SAFE_INTEGER;
    if (typeof value !== 'number') throw wrongType(name, 'int', value);
    return value;
  });
}

/** Opaque: an array with most clients, a bare string or int for a deleted file with a few. */
export function hashList(name: string): Parameter<HashList> {
  return parameter(name, 'array', hashListFromXml);
}

export function bytes(name: string): Parameter<Uint8Array> {
  return parameter(name, 'base64', (value) => {
    if (!(value instanceof Uint8Array)) throw wrongType(name, 'base64', value);
    return value;
  });
}

export function arrayOfBlockHashes(name: string): Parameter<BlockHash[]> {
  return parameter(name, 'array', (value) => {
    if (!Array.isArray(value)) throw wrongType(name, 'array', value);
    return value.map((item) => {
      if (typeof item !== 'string' && !(item instanceof Uint8Array))
        throw invalidParams(`${name} must hold strings or base64 only, it holds ${typeOf(item)}`);
      return blockHashOf(name, item);
    });
  });
}

/** Ids of servers of this cluster. */
export function arrayOfServers(name: string, members: Members): Parameter<number[]> {
  return parameter(name, 'array', (value) => {
    if (!Array.isArray(value)) throw wrongType(name, 'array', value);
    return value.map((item) => {
      if (typeof item !== 'number' || !members.has(item))
        throw invalidParams(`${name} must hold numbers of servers, ${rangeOf(members.ids)}`);
      return item;
    });
  });
}

export function anyArray(name: string): Parameter<ParsedValue[]> {
  return parameter(name, 'array', (value) => {
    if (!Array.isArray(value)) throw wrongType(name, 'array', value);
    return value;
  });
}

export function struct(name: string): Parameter<Map<string, ParsedValue>> {
  return parameter(name, 'struct', (value) => {
    if (!(value instanceof Map)) throw wrongType(name, 'struct', value);
    return value;
  });
}

/** Optional: the garbage collection epoch in which the client was told that the blocks are stored. */
export function epoch(name: string): Parameter<number | undefined> {
  return {
    name,
    type: 'int',
    isOptional: true,
    check: (value) => {
      if (value === null) return undefined;
      if (typeof value !== 'number' || value < 0)
        throw invalidParams(`${name} must be a whole number from 0 on, got ${typeOf(value)}`);
      return value;
    },
  };
}

/** Optional: a unique name for this request, or a struct of client id and sequence number. */
export function requestId(name: string): Parameter<RequestId | undefined> {
  return {
    name,
    type: 'string',
    isOptional: true,
    isRequestId: true,
    check: (value) => {
      if (value === null) return undefined;
      if (typeof value !== 'string' && !(value instanceof Map))
        throw invalidParams(`${name} must be of type string or struct, got ${typeOf(value)}`);
      return checkedInput(() => requestIdFrom(value instanceof Map ? Object.fromEntries(value) : value));
    },
  };
}

/** The id of a server of this cluster. */
export function serverOf(name: string, members: Members): Parameter<number> {
  return parameter(name, 'int', (value) => {
    if (typeof value !== 'number') throw wrongType(name, 'int', value);
    if (!members.has(value))
      throw invalidParams(`${name} must be the number of a server, ${rangeOf(members.ids)}`);
    return value;
  });
}

/** Any id that a server can have, whether or not this server knows of such a member. */
export function serverId(name: string): Parameter<number> {
  return parameter(name, 'int', (value) => {
    if (typeof value !== 'number') throw wrongType(name, 'int', value);
    if (value < 0 || value >= clusterSizeMax)
      throw invalidParams(`${name} must be the number of a server, from 0 to ${clusterSizeMax - 1}`);
    return value;
  });
}

function rangeOf(ids: readonly number[]): string {
  return ids.at(-1) === ids.length - 1 ? `from 0 to ${ids.length - 1}` : `one of ${ids.join(', ')}`;
}

/** Converts an `InputError` into an invalid-parameters fault. */
function checkedInput<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw error instanceof InputError ? invalidParams(error.message) : error;
  }
}

function parameter<T>(name: string, type: TypeName, check: (value: ParsedValue) => T): Parameter<T> {
  return { name, type, check };
}

function wrongType(name: string, expected: TypeName, value: ParsedValue): Error {
  return invalidParams(`${name} must be of type ${expected}, got ${typeOf(value)}`);
}
