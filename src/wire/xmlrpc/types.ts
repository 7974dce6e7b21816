/**
 * The values of XML-RPC as this service sees them: what it writes ({@link XmlRpcValue}) and what it reads
 * ({@link ParsedValue}). The two differ on purpose: it writes a small dialect that every client understands and reads
 * everything that clients are known to send.
 */

/** A struct to be written: member names in the order in which they are written. */
export type XmlRpcStruct = ReadonlyMap<string, XmlRpcValue>;

/**
 * A value to be written. A `number` stands for an integer; one that is not an integer is written as its decimal text in
 * a `<string>`, because the dialect has no `<double>`; only a double that a client sent is written back as one. A
 * `bigint` outside 64 bits is written as a `<string>` as well.
 */
export type XmlRpcValue =
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | XmlRpcDouble
  | PrebuiltXml
  | readonly XmlRpcValue[]
  | XmlRpcStruct;

/**
 * A value that was read. `<int>`, `<i4>` and `<i8>` are a `number` when that is exact, else a `bigint`; `<base64>` is a
 * `Buffer`; `<nil/>` is `null`. A struct is always a `Map`, so that no member name has a special meaning; of members
 * with the same name the last one wins. Strings may share memory with the document they were read from.
 */
export type ParsedValue =
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | null
  | XmlRpcDouble
  | XmlRpcDateTime
  | ParsedValue[]
  | Map<string, ParsedValue>;

/** A `<double>`, kept apart from integers so that `1.0` is not mistaken for `1`. */
export class XmlRpcDouble {
  /** @param text the decimal number as it was written: some clients take a hash such as `1e5` for a double */
  constructor(
    readonly value: number,
    readonly text = String(value),
  ) {}
}

/**
 * A `<dateTime.iso8601>` as it was written: the format names no time zone, so it is not turned into a point in time.
 */
export class XmlRpcDateTime {
  constructor(readonly text: string) {}
}

/**
 * A value whose XML, `<value>...</value>` with everything inside it, is prebuilt. The pieces are requested once per
 * serialisation and are written unchanged; their producer must make them well-formed. Bytes are UTF-8 that must not
 * change: all replies that hold them share them. An empty piece lets other work run in between.
 */
export class PrebuiltXml {
  /** @param bytes the approximate total size */
  constructor(
    readonly pieces: () => Iterable<string | Uint8Array>,
    readonly bytes = 0,
  ) {}
}

/** The codes of the XML-RPC fault interop convention that this library and its users need. */
export const FAULT_CODES = {
  /** The document is not well-formed XML. */
  NOT_WELL_FORMED: -32700,
  /** The document is in an encoding that is not supported. */
  UNSUPPORTED_ENCODING: -32701,
  /** The document is well-formed XML but not valid XML-RPC. */
  INVALID_REQUEST: -32600,
  METHOD_NOT_FOUND: -32601,
  INVALID_PARAMS: -32602,
  INTERNAL_ERROR: -32603,
} as const;

/**
 * A fault: thrown by a dispatch function to answer a call with `faultCode` and `faultString`, and given to the caller
 * of a client when the server answered with one.
 */
export class XmlRpcFault extends Error {
  constructor(
    readonly faultCode: number,
    readonly faultString: string,
  ) {
    super(faultString);
    this.name = 'XmlRpcFault';
  }
}

/** The fault codes that reading a document can produce. */
type ParseFaultCode =
  | typeof FAULT_CODES.NOT_WELL_FORMED
  | typeof FAULT_CODES.UNSUPPORTED_ENCODING
  | typeof FAULT_CODES.INVALID_REQUEST;

/**
 * Thrown when a document cannot be read: -32700 when it is not well-formed XML or its bytes do not fit its encoding,
 * -32701 when the encoding is not supported, -32600 when it is well-formed but not valid XML-RPC or exceeds a limit.
 * The document is read once from front to back and the first error decides. `message` is one sentence that says what
 * was wrong and where.
 */
export class XmlRpcParseError extends Error {
  constructor(
    readonly faultCode: ParseFaultCode,
    message: string,
  ) {
    super(message);
    this.name = 'XmlRpcParseError';
  }
}
