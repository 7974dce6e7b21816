import { completed, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { XmlRpcFault, XmlRpcDateTime, XmlRpcDouble, type ParsedValue } from './types.js';
import { XmlScanner } from './scanner.js';
import { isBlank, trimSpace } from '../xml/text.js';

/** Limits on the cost of reading a document. A document beyond a limit is refused with -32600. */
interface ParserLimits {
  /** How deep arrays and structs may be nested. */
  readonly depthMax: number;
  /** How many elements (start tags) the document may have. */
  readonly elementsMax: number;
}

/** Limits of a call: as many elements as a body of 8 MiB full of hashes needs, read in about 50 ms. */
export const CALL_LIMITS: ParserLimits = { depthMax: 64, elementsMax: 250_000 };

/** Limits of a response: the caller has asked for it, so a listing may be as large as its bytes allow. */
const RESPONSE_LIMITS: ParserLimits = { depthMax: 128, elementsMax: 20_000_000 };

/** How many characters of a malformed fault the error quotes. */
const FAULT_TEXT_MAX = 200;

/** A call as it was read. */
export interface MethodCall {
  readonly methodName: string;
  readonly params: ParsedValue[];
}

/** A response as it was read: a value or a fault. */
type MethodResponse = { readonly value: ParsedValue } | { readonly fault: XmlRpcFault };

/**
 * Reads a `<methodCall>`.
 *
 * @throws XmlRpcParseError for anything wrong with the text.
 */
export function parseMethodCall(text: string): MethodCall {
  return completed(readMethodCall(text));
}

/** {@link parseMethodCall} in slices. */
export function* readMethodCall(text: string): Sliced<MethodCall> {
  const reader = new DocumentReader(text, CALL_LIMITS);
  // The reader's constructor has already scanned every character.
  if (text.length > SLICE_CHARS) yield;
  return yield* reader.methodCall();
}

/**
 * Reads a `<methodResponse>`.
 *
 * @throws XmlRpcParseError for anything wrong with the text.
 */
export function parseMethodResponse(text: string): MethodResponse {
  return completed(new DocumentReader(text, RESPONSE_LIMITS).methodResponse());
}

/** Values whose start tag has been read, and whose rest may take many slices. All others need no generator. */
const ARRAY = Symbol('array');
const STRUCT = Symbol('struct');
const LONG_STRING = Symbol('string');
type UnfinishedValue = typeof ARRAY | typeof STRUCT | typeof LONG_STRING;

/** The grammar of XML-RPC by recursive descent, one method per element; `depthMax` bounds the recursion. */
class DocumentReader {
  private readonly scanner: XmlScanner;
  private readonly depthMax: number;

  constructor(text: string, limits: ParserLimits) {
    this.scanner = new XmlScanner(text, limits.elementsMax);
    this.depthMax = limits.depthMax;
  }

  *methodCall(): Sliced<MethodCall> {
    this.rootNamed('methodCall');
    this.childNamed('methodName');
    const methodName = trimSpace(this.leaf('methodName'));
    if (methodName === '') throw this.scanner.invalid('the method name is empty');
    const next = this.scanner.child();
    if (next !== undefined && next !== 'params') throw this.scanner.unexpected(next, '<params>');
    const params = next === undefined ? [] : yield* this.params();
    this.scanner.close('methodCall');
    this.scanner.end();
    return { methodName, params };
  }

  *methodResponse(): Sliced<MethodResponse> {
    this.rootNamed('methodResponse');
    const content = this.scanner.child();
    const response = yield* content === 'fault' ? this.fault() : this.result(content);
    this.scanner.close('methodResponse');
    this.scanner.end();
    return response;
  }

  private *result(content: string | undefined): Sliced<MethodResponse> {
    if (content === undefined) throw this.scanner.invalid('the response has neither <params> nor <fault>');
    if (content !== 'params') throw this.scanner.unexpected(content, '<params> or <fault>');
    const values = yield* this.params();
    const [value] = values;
    if (value === undefined || values.length > 1) {
      throw this.scanner.invalid(`the response has ${values.length} values instead of one`);
    }
    return { value };
  }

  private *fault(): Sliced<MethodResponse> {
    this.childNamed('value');
    const begun = this.value();
    const value = typeof begun === 'symbol' ? yield* this.rest(begun, 0) : begun;
    this.scanner.close('fault');
    const code = value instanceof Map ? value.get('faultCode') : undefined;
    const faultString = value instanceof Map ? value.get('faultString') : undefined;
    // Some servers send the number as a string.
    const faultCode = typeof code === 'string' ? readInt(code) : code;
    if (typeof faultCode !== 'number' || typeof faultString !== 'string') {
      const said =
        typeof faultString === 'string' ? `; it says: ${faultString.slice(0, FAULT_TEXT_MAX)}` : '';
      throw this.scanner.invalid(
        `the fault is not a struct with an integer faultCode and a string faultString${said}`,
      );
    }
    return { fault: new XmlRpcFault(faultCode, faultString) };
  }

  private *params(): Sliced<ParsedValue[]> {
    const params: ParsedValue[] = [];
    for (let name = this.scanner.child(); name !== undefined; name = this.scanner.child()) {
      if (name !== 'param') throw this.scanner.unexpected(name, '<param>');
      this.childNamed('value');
      const value = this.value();
      params.push(typeof value === 'symbol' ? yield* this.rest(value, 0) : value);
      this.scanner.close('param');
      if (this.scanner.hasReadSlice()) yield;
    }
    this.scanner.close('params');
    return params;
  }

  /**
   * Reads a value after its `<value>` tag, through `</value>` unless it is left to {@link rest}. White space is
   * significant only in an untyped value.
   */
  private value(): ParsedValue | UnfinishedValue {
    const text = this.scanner.characters();
    if (this.scanner.atEnd()) {
      this.scanner.close('value');
      return text;
    }
    if (!isBlank(text)) throw this.scanner.invalid('<value> holds both text and an element');
    const type = this.scanner.child();
    const value = this.typed(type ?? '');
    if (typeof value !== 'symbol') this.scanner.close('value');
    return value;
  }

  private *rest(begun: UnfinishedValue, depth: number): Sliced<ParsedValue> {
    let value: ParsedValue;
    if (begun === ARRAY) value = yield* this.array(this.deeper(depth));
    else if (begun === STRUCT) value = yield* this.struct(this.deeper(depth));
    else value = yield* this.longString();
    this.scanner.close('value');
    return value;
  }

  private typed(type: string): ParsedValue | UnfinishedValue {
    switch (type) {
      case 'string':
        return this.scanner.hasLongText() ? LONG_STRING : this.leaf(type);
      case 'int':
      case 'i4':
        return this.scalar(type, readInt, 'an integer of 32 bits');
      case 'array':
        return ARRAY;
      case 'struct':
        return STRUCT;
      case 'boolean':
        return this.scalar(type, readBoolean, 'a boolean');
      case 'base64':
        return this.scalar(type, readBase64, 'base64');
      case 'i8':
      case 'ex:i8':
      case 'biginteger':
      case 'ex:biginteger':
        return this.scalar(type, readLong, 'an integer of 64 bits');
      case 'i2':
      case 'ex:i2':
        return this.scalar(type, (text) => readSmallInt(text, 16), 'an integer of 16 bits');
      case 'i1':
      case 'ex:i1':
        return this.scalar(type, (text) => readSmallInt(text, 8), 'an integer of 8 bits');
      case 'double':
        return this.scalar(type, readDouble, 'a decimal number');
      case 'dateTime.iso8601':
        return this.scalar(type, readDateTime, 'a date and time');
      case 'nil':
      case 'ex:nil':
        this.scanner.close(type);
        return null;
      default:
        throw this.scanner.unexpected(type, 'a type of XML-RPC');
    }
  }

  private *longString(): Sliced<string> {
    const parts: string[] = [];
    while (this.scanner.hasLongText()) {
      parts.push(this.scanner.someCharacters());
      yield;
    }
    parts.push(this.leaf('string'));
    return parts.join('');
  }

  private *array(depth: number): Sliced<ParsedValue[]> {
    const items: ParsedValue[] = [];
    this.childNamed('data');
    for (let name = this.scanner.child(); name !== undefined; name = this.scanner.child()) {
      if (name !== 'value') throw this.scanner.unexpected(name, '<value>');
      const item = this.value();
      items.push(typeof item === 'symbol' ? yield* this.rest(item, depth) : item);
      if (this.scanner.hasReadSlice()) yield;
    }
    this.scanner.close('data');
    this.scanner.close('array');
    return items;
  }

  private *struct(depth: number): Sliced<Map<string, ParsedValue>> {
    const members = new Map<string, ParsedValue>();
    for (let name = this.scanner.child(); name !== undefined; name = this.scanner.child()) {
      if (name !== 'member') throw this.scanner.unexpected(name, '<member>');
      this.childNamed('name');
      const key = this.leaf('name');
      this.childNamed('value');
      const value = this.value();
      members.set(key, typeof value === 'symbol' ? yield* this.rest(value, depth) : value);
      this.scanner.close('member');
      if (this.scanner.hasReadSlice()) yield;
    }
    this.scanner.close('struct');
    return members;
  }

  private deeper(depth: number): number {
    if (depth >= this.depthMax) {
      throw this.scanner.invalid(`arrays and structs are nested deeper than ${this.depthMax} levels`);
    }
    return depth + 1;
  }

  private scalar<T>(type: string, read: (text: string) => T | undefined, kind: string): T {
    const value = read(this.leaf(type));
    if (value === undefined) throw this.scanner.invalid(`<${type}> does not hold ${kind}`);
    return value;
  }

  /** The text of an element that holds nothing else, through its end tag. */
  private leaf(name: string): string {
    const text = this.scanner.characters();
    this.scanner.close(name);
    return text;
  }

  private rootNamed(name: string): void {
    const root = this.scanner.root();
    if (root !== name) throw this.scanner.unexpected(root, `<${name}>`);
  }

  private childNamed(name: string): void {
    const child = this.scanner.child();
    if (child === undefined) throw this.scanner.invalid(`<${name}> is missing`);
    if (child !== name) throw this.scanner.unexpected(child, `<${name}>`);
  }
}

const MINUS = 0x2d;
const PLUS = 0x2b;
const ZERO = 0x30;
const NINE = 0x39;
/** The most digits that are always exact in a double. */
const EXACT_DIGITS_MAX = 15;
/** The number of digits of the largest 64-bit integer. */
const LONG_DIGITS_MAX = 19;

const INT_MIN = -0x80000000;
const INT_MAX = 0x7fffffff;
const LONG_MIN = -(2n ** 63n);
const LONG_MAX = 2n ** 63n - 1n;

const DOUBLE = /^[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?$/;
const DATE_TIME =
  /^[0-9]{4}-?[0-9]{2}-?[0-9]{2}T[0-9]{2}(?::?[0-9]{2}){0,2}(?:[.,][0-9]+)?(?:Z|[+-][0-9]{2}(?::?[0-9]{2})?)?$/;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** The value of `<int>` or `<i4>`; undefined when the text is not an integer of 32 bits. */
function readInt(text: string): number | undefined {
  const value = readLong(text);
  return typeof value === 'number' && value >= INT_MIN && value <= INT_MAX ? value : undefined;
}

/** The value of `<i1>` or `<i2>`; undefined when the text is not an integer of `bits` bits. */
function readSmallInt(text: string, bits: 8 | 16): number | undefined {
  const value = readInt(text);
  const limit = 2 ** (bits - 1);
  return value !== undefined && value >= -limit && value < limit ? value : undefined;
}

/**
 * The value of `<i8>`, a bigint only when a number would not be exact; undefined when it is not an integer of 64 bits.
 */
function readLong(text: string): number | bigint | undefined {
  const trimmed = trimSpace(text);
  const sign = trimmed.charCodeAt(0);
  const negative = sign === MINUS;
  let from = negative || sign === PLUS ? 1 : 0;
  if (from === trimmed.length) return undefined;
  while (from < trimmed.length - 1 && trimmed.charCodeAt(from) === ZERO) from += 1;
  if (trimmed.length - from > LONG_DIGITS_MAX) return undefined;
  let magnitude = 0;
  for (let index = from; index < trimmed.length; index += 1) {
    const digit = trimmed.charCodeAt(index);
    if (!(digit >= ZERO && digit <= NINE)) return undefined;
    magnitude = magnitude * 10 + (digit - ZERO);
  }
  if (trimmed.length - from > EXACT_DIGITS_MAX) return readBigLong(trimmed.slice(from), negative);
  return negative && magnitude !== 0 ? -magnitude : magnitude;
}

function readBigLong(digits: string, negative: boolean): number | bigint | undefined {
  const value = negative ? -BigInt(digits) : BigInt(digits);
  if (value < LONG_MIN || value > LONG_MAX) return undefined;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

/** The value of `<boolean>`: 0 or 1, and also the words that some clients write. */
function readBoolean(text: string): boolean | undefined {
  switch (trimSpace(text)) {
    case '1':
    case 'true':
      return true;
    case '0':
    case 'false':
      return false;
    default:
      return undefined;
  }
}

/** The value of `<double>`: decimal, with an optional exponent; no infinities and no NaN. */
export function readDouble(text: string): XmlRpcDouble | undefined {
  const trimmed = trimSpace(text);
  return DOUBLE.test(trimmed) ? new XmlRpcDouble(Number(trimmed), trimmed) : undefined;
}

/** The value of `<dateTime.iso8601>`; only its syntax is checked. */
function readDateTime(text: string): XmlRpcDateTime | undefined {
  const trimmed = trimSpace(text);
  return DATE_TIME.test(trimmed) ? new XmlRpcDateTime(trimmed) : undefined;
}

/** The bytes of `<base64>`. White space may appear anywhere; alphabet and padding must be valid. */
function readBase64(text: string): Buffer | undefined {
  const bytes = Buffer.from(text, 'base64');
  // Encoding again is many times faster than the patterns below.
  if (bytes.toString('base64') === text) return bytes;
  const compact = text.replace(/[\t\n\r ]+/g, '');
  if (compact.length % 4 !== 0 || !BASE64.test(compact)) return undefined;
  return Buffer.from(compact, 'base64');
}
