import { partsOfText, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { carriedByXml, escapeText } from '../xml/text.js';
import { PrebuiltXml, XmlRpcDouble, type XmlRpcStruct, type XmlRpcValue } from './types.js';

/*
 * The dialect that is written: `<int>` within 32 bits and `<i8>` beyond, `<boolean>` as 0 or 1, `<string>` always
 * explicit, base64, array and struct; entities and never CDATA; no white space between tags; never `<nil/>`, and
 * `<double>` only to return a double that a client sent. No function here throws: a value that this dialect cannot
 * express is written as the closest string. (The exception is a PrebuiltXml: an error thrown while producing its pieces
 * propagates to the caller.)
 */

const HEADER = '<?xml version="1.0"?>';
const RESPONSE_OPENING = `${HEADER}<methodResponse><params><param>`;
const RESPONSE_CLOSING = '</param></params></methodResponse>';

/** A `<methodCall>`. */
export function serializeMethodCall(name: string, params: readonly XmlRpcValue[]): string {
  return joined(methodCallBody(name, params));
}

/** {@link serializeMethodCall} in pieces. The bytes of prebuilt values are shared, and not copied. */
export function methodCallBody(name: string, params: readonly XmlRpcValue[]): (string | Uint8Array)[] {
  const body: (string | Uint8Array)[] = [];
  let text = `${HEADER}<methodCall><methodName>${escapeText(name)}</methodName><params>`;
  for (const param of params) {
    const short = shortXml(param);
    if (short !== null) text += `<param>${short}</param>`;
    else
      for (const piece of writePieces('<param>', param, '</param>'))
        if (typeof piece === 'string') text += piece;
        else {
          body.push(text, piece);
          text = '';
        }
  }
  body.push(`${text}</params></methodCall>`);
  return body;
}

/** A `<methodResponse>` that holds a value. */
export function serializeMethodResponse(value: XmlRpcValue): string {
  return shortMethodResponse(value) ?? joined(methodResponsePieces(value));
}

/** {@link serializeMethodResponse} for a value that {@link shortXml} writes; null for anything else. */
export function shortMethodResponse(value: XmlRpcValue): string | null {
  const short = shortXml(value);
  return short === null ? null : RESPONSE_OPENING + short + RESPONSE_CLOSING;
}

/** A scalar, or a table of scalars, that fits into one piece; null for anything else. It needs no generator. */
function shortXml(value: XmlRpcValue, depth = 0): string | null {
  let xml: string | null = null;
  if (Array.isArray(value) && depth < 2) {
    xml = '<value><array><data>';
    for (const item of value as readonly XmlRpcValue[]) {
      const short = xml.length > PIECE_LENGTH ? null : shortXml(item, depth + 1);
      if (short === null) return null;
      xml += short;
    }
    xml += '</data></array></value>';
  } else if (typeof value !== 'string' || value.length <= PIECE_LENGTH) xml = scalarXml(value);
  return xml !== null && xml.length <= PIECE_LENGTH ? xml : null;
}

/** A `<methodResponse>` that holds a fault. */
export function serializeFault(faultCode: number, faultString: string): string {
  const fault = new Map<string, XmlRpcValue>([
    ['faultCode', faultCode],
    ['faultString', faultString],
  ]);
  return `${HEADER}<methodResponse><fault>${serializeValue(fault)}</fault></methodResponse>`;
}

/** A `<value>`. */
export function serializeValue(value: XmlRpcValue): string {
  return joined(serializeValuePieces(value));
}

/**
 * The text of {@link serializeMethodResponse} in pieces of about 16 KiB, produced lazily; those of a long string are
 * longer. The value must not change in between.
 */
export function methodResponsePieces(value: XmlRpcValue): Iterable<string | Uint8Array> {
  return writePieces(RESPONSE_OPENING, value, RESPONSE_CLOSING);
}

/** The text of {@link serializeValue} in pieces, as with {@link methodResponsePieces}. */
export function serializeValuePieces(value: XmlRpcValue): Iterable<string | Uint8Array> {
  return writePieces('', value, '');
}

/** The bytes of JSON as it appears in a `<string>`. @param pieces each ends with a whole character */
export function* jsonAsXml(pieces: Iterable<string>): Sliced<Buffer[]> {
  const bytes: Buffer[] = [];
  for (const piece of pieces) {
    bytes.push(Buffer.from(escapeText(carriedByXml(piece))));
    yield;
  }
  return bytes;
}

/** A `<string>` of parts that are already escaped. */
export function stringOfParts(parts: readonly (string | Uint8Array)[]): PrebuiltXml {
  const pieces = ['<value><string>', ...parts, '</string></value>'];
  return new PrebuiltXml(
    () => pieces,
    pieces.reduce((sum, { length }) => sum + length, 0),
  );
}

function joined(pieces: Iterable<string | Uint8Array>): string {
  let text = '';
  for (const piece of pieces) text += typeof piece === 'string' ? piece : Buffer.from(piece).toString();
  return text;
}

/** The length at which a piece is emitted, in UTF-16 code units. */
const PIECE_LENGTH = 16 * 1024;
/** A multiple of three, so that the Base64 of the parts can be concatenated. */
const BASE64_PART_BYTES = 48 * 1024;
/** How deep arrays and structs are written; a deeper one is replaced by a string that says so. */
const WRITE_DEPTH_MAX = 512;

const INT_MIN = -0x80000000;
const INT_MAX = 0x7fffffff;
const LONG_MIN = -(2n ** 63n);
const LONG_MAX = 2n ** 63n - 1n;

/**
 * Yields `opening`, the value and `closing` in pieces of about 16 KiB, and bytes of a prebuilt value as they are. The
 * stack is explicit: depth costs no call frames, and the caller can stop between any two pieces.
 */
function* writePieces(
  opening: string,
  value: XmlRpcValue,
  closing: string,
): Generator<string | Uint8Array, void, undefined> {
  const output = new Output(opening);
  try {
    output.add(value);
    while (output.step()) {
      if (output.piece.length >= PIECE_LENGTH || output.bytes !== undefined || output.takesTime)
        yield output.take();
      output.takesTime = false;
      if (output.bytes === undefined) continue;
      yield output.bytes;
      output.bytes = undefined;
    }
    yield output.take() + closing;
  } finally {
    output.abandon();
  }
}

/** An array, struct, long string or prebuilt value that has been partly written. */
interface Frame {
  /** Writes the next child, or the end. False once the end is written. */
  step(output: Output): boolean;
  /** Called when nothing more will be written. */
  abandon?(): void;
}

/** The text that is being built, and what is still to be written after it. */
class Output {
  /** Prebuilt bytes that come after the piece. */
  bytes: Uint8Array | undefined;
  /** The last step was long, although nothing may have been written. */
  takesTime = false;
  private readonly frames: Frame[] = [];

  constructor(public piece: string) {}

  /** Writes a scalar, or the start of anything else. */
  add(value: XmlRpcValue): void {
    if (typeof value === 'string' && value.length > SLICE_CHARS) {
      this.frames.push(new PiecesFrame(textParts(value)));
      return;
    }
    const scalar = scalarXml(value);
    if (scalar === null) this.addObject(value);
    else this.piece += scalar;
  }

  /** Writes a little more. False when everything is written. */
  step(): boolean {
    const frame = this.frames.at(-1);
    if (frame === undefined) return false;
    if (!frame.step(this)) this.frames.pop();
    return true;
  }

  /** Returns what has been written since the last call. */
  take(): string {
    const piece = this.piece;
    this.piece = '';
    return piece;
  }

  abandon(): void {
    for (const frame of this.frames.splice(0)) frame.abandon?.();
  }

  private addObject(value: XmlRpcValue): void {
    if (value instanceof Uint8Array && value.length > BASE64_PART_BYTES)
      this.frames.push(new PiecesFrame(base64Parts(value)));
    else if (value instanceof Uint8Array) this.piece += `<value><base64>${base64Of(value)}</base64></value>`;
    else if (value instanceof XmlRpcDouble)
      this.piece += `<value><double>${escapeText(value.text)}</double></value>`;
    else if (this.frames.length >= WRITE_DEPTH_MAX) this.add('[nested too deeply]');
    else if (value instanceof PrebuiltXml) this.frames.push(new PiecesFrame(value.pieces()));
    else if (Array.isArray(value)) this.enter('<value><array><data>', new ArrayFrame(value));
    else if (value instanceof Map) this.enter('<value><struct>', new StructFrame(value));
    else this.add('[not a value of XML-RPC]');
  }

  private enter(opening: string, frame: Frame): void {
    this.piece += opening;
    this.frames.push(frame);
  }
}

class ArrayFrame implements Frame {
  private index = 0;

  constructor(private readonly items: readonly XmlRpcValue[]) {}

  step(output: Output): boolean {
    const item = this.items[this.index];
    if (item === undefined) {
      output.piece += '</data></array></value>';
      return false;
    }
    this.index += 1;
    output.add(item);
    return true;
  }
}

class StructFrame implements Frame {
  private readonly entries: Iterator<[string, XmlRpcValue]>;
  private closing = '';

  constructor(struct: XmlRpcStruct) {
    this.entries = struct.entries();
  }

  step(output: Output): boolean {
    output.piece += this.closing;
    this.closing = '</member>';
    const entry = this.entries.next();
    if (entry.done === true) {
      output.piece += '</struct></value>';
      return false;
    }
    const [name, value] = entry.value;
    output.piece += `<member><name>${escapeText(name)}</name>`;
    output.add(value);
    return true;
  }
}

class PiecesFrame implements Frame {
  private readonly pieces: Iterator<string | Uint8Array>;

  constructor(pieces: Iterable<string | Uint8Array>) {
    this.pieces = pieces[Symbol.iterator]();
  }

  step(output: Output): boolean {
    const piece = this.pieces.next();
    if (piece.done === true) return false;
    if (typeof piece.value === 'string') output.piece += piece.value;
    else output.bytes = piece.value;
    output.takesTime = piece.value.length === 0;
    return true;
  }

  abandon(): void {
    this.pieces.return?.();
  }
}

/** Null for anything but a string, a number or a boolean. */
function scalarXml(value: XmlRpcValue): string | null {
  if (typeof value === 'string') return `<value><string>${escapeText(value)}</string></value>`;
  if (typeof value === 'number') return numberXml(value);
  if (typeof value === 'boolean') return `<value><boolean>${value ? 1 : 0}</boolean></value>`;
  return typeof value === 'bigint' ? bigintXml(value) : null;
}

function numberXml(value: number): string {
  if (value >= INT_MIN && value <= INT_MAX && Number.isInteger(value))
    return `<value><int>${value}</int></value>`;
  return Number.isInteger(value) ? bigintXml(BigInt(value)) : `<value><string>${value}</string></value>`;
}

function bigintXml(value: bigint): string {
  if (value >= INT_MIN && value <= INT_MAX) return `<value><int>${value}</int></value>`;
  const type = value >= LONG_MIN && value <= LONG_MAX ? 'i8' : 'string';
  return `<value><${type}>${value}</${type}></value>`;
}

function* textParts(text: string): Generator<string, void, undefined> {
  yield '<value><string>';
  for (const part of partsOfText(text)) yield escapeText(part);
  yield '</string></value>';
}

function* base64Parts(bytes: Uint8Array): Generator<string, void, undefined> {
  yield '<value><base64>';
  for (let at = 0; at < bytes.length; at += BASE64_PART_BYTES)
    yield base64Of(bytes.subarray(at, at + BASE64_PART_BYTES));
  yield '</base64></value>';
}

function base64Of({ buffer, byteOffset, byteLength }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString('base64');
}
