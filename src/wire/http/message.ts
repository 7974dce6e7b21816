import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';

/** The headers of a reply that needs none of its own. */
export const NO_HEADERS: OutgoingHttpHeaders = {};

/** Our clients send this header. A web page cannot, because browsers reserve the names that begin with `Sec-`. */
export const CLIENT_HEADER = 'sec-surfstore-client';

/** On every answer to GET and HEAD, so that a page of another site cannot embed it without CORS, such as by a script tag. */
export const NO_EMBEDDING = {
  'Cross-Origin-Resource-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
} as const;

/** Adds or removes a listener. */
interface ListenerMethod {
  (event: 'data', listener: (chunk: Buffer) => void): unknown;
  (event: 'error', listener: (error: Error) => void): unknown;
  (event: 'end' | 'close' | 'drain', listener: () => void): unknown;
}

/** The part of a request that the APIs use. Both node:http and the fast path implement it. */
export interface ServerRequest {
  readonly method?: string | undefined;
  url?: string | undefined;
  /** Not set on the fast path, which accepts only HTTP/1.1. */
  readonly httpVersion?: string;
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  /** The complete body, if it has already arrived; such a request emits no events, and its reply emits no errors. */
  readonly wholeBody?: Buffer;
  /** Whether the body has arrived. Not set on the fast path. */
  readonly complete?: boolean;
  readonly on: ListenerMethod;
  readonly once: ListenerMethod;
  readonly off: ListenerMethod;
  pause(): unknown;
  resume(): unknown;
}

/** The part of a response that the APIs use. */
export interface ServerReply {
  readonly statusCode: number;
  /** The reason phrase in place of the usual one, in ASCII; to be set before `writeHead`. */
  statusMessage?: string | undefined;
  readonly headersSent: boolean;
  readonly destroyed: boolean;
  writeHead(status: number, headers?: OutgoingHttpHeaders): this;
  /** False when the client reads more slowly than the server writes; `drain` signals when it has caught up. */
  write(chunk: string | Uint8Array): boolean;
  end(chunk?: string | Uint8Array): unknown;
  /** Buffers all writes until `uncork`, and then sends them together. */
  cork(): void;
  uncork(): void;
  readonly on: ListenerMethod;
  readonly once: ListenerMethod;
  readonly off: ListenerMethod;
}

/** The refusal of a request of any kind, with its reason. */
export interface Refusal {
  readonly status: 400 | 403 | 405 | 408 | 411 | 413 | 415 | 421 | 431 | 503;
  /** One human-readable sentence. */
  readonly reason: string;
}

/** The refusal of a body that is larger than the limit, in bytes. */
export function tooLarge(bodyBytesMax: number): Refusal {
  return {
    status: 413,
    reason: `The request body is larger than the ${bodyBytesMax} bytes that are allowed.`,
  };
}

/** The refusal of a POST that does not say where its body ends. */
export const lengthMissing: Refusal = {
  status: 411,
  reason: 'A POST with a body needs the header Content-Length, the number of its bytes.',
};

/** The refusal of a body that was evicted from the memory budget for incomplete requests. */
export const noRoom: Refusal = {
  status: 503,
  reason: 'The server holds too many unfinished requests, and this one took the longest; send it again.',
};

/** The refusal of a body that is compressed in a way that this server does not know. */
export function unknownCoding(contentEncoding: string | undefined): Refusal {
  return {
    status: 415,
    reason: `The request body is compressed as ${String(contentEncoding).slice(0, 40)}; use gzip, deflate or nothing.`,
  };
}

const MEMO_SIZE_MAX = 256;
const MEMO_CHARS_MAX = 1024;

/** Memoizes the parsing of short texts: most clients and peers send the same headers again and again. */
export class Memo<Meaning> {
  private readonly known = new Map<string, Meaning>();

  /** @param read must be a pure function, and its results must not be modified */
  constructor(private readonly read: (text: string) => Meaning) {}

  of(text: string): Meaning {
    const known = this.known.get(text);
    if (known !== undefined) return known;
    const meaning = this.read(text);
    if (text.length > MEMO_CHARS_MAX) return meaning;
    if (this.known.size === MEMO_SIZE_MAX) this.known.clear();
    this.known.set(text, meaning);
    return meaning;
  }
}

const mediaTypes = new Memo((contentType) => contentType.split(';', 1)[0]?.trim().toLowerCase());

/** The type in the Content-Type header, in lower case and without parameters. */
export function mediaTypeOf({ 'content-type': contentType }: IncomingHttpHeaders): string | undefined {
  return contentType === undefined ? undefined : mediaTypes.of(contentType);
}

/** A longer head is left to node:http, with its own limit. */
const HEAD_BYTES_MAX = 8 * 1024;

/** The request line and headers of a request that the fast path accepts. */
export interface RequestHead {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  /** Where the body begins, and how long it is. */
  readonly bodyFrom: number;
  readonly bodyBytes: number;
}

const END_OF_HEAD = Buffer.from('\r\n\r\n');
const REQUEST_LINE = /^(GET|POST|PUT|DELETE) (\/[\x21-\x7e]*) HTTP\/1\.1\r\n/;
const NAME = /^[A-Za-z0-9-]+$/;
const VALUE = /^[\t\x20-\x7e]*$/;
const LENGTH = /^\d{1,9}$/;

/** Headers that count as usual only with these values. node:http treats a trailing tab as part of a value. */
const USUAL_VALUES: ReadonlyMap<string, RegExp> = new Map([
  ['content-length', /^[^\t]*$/],
  ['connection', /^ *(?:[Kk]eep-[Aa]live|close)$/],
]);

/**
 * Headers that change how a request is read, or how its connection is used, and one that node:http turns into a list.
 */
const UNUSUAL: ReadonlySet<string> = new Set([
  'transfer-encoding',
  'content-encoding',
  'keep-alive',
  'proxy-connection',
  'upgrade',
  'expect',
  'te',
  'trailer',
  'http2-settings',
  'set-cookie',
]);

/**
 * Parses the head of a request if it has exactly the shape that the fast path accepts: GET, POST, PUT or DELETE of a
 * path, HTTP/1.1, one Host, one numeric Content-Length (optional for GET and DELETE), no repeated headers, and nothing
 * that changes the framing.
 *
 * Anything else is left to node:http, so that only one parser interprets unusual input. The only requirement is that
 * node:http would interpret everything accepted here in the same way.
 *
 * @returns null for a head that is not complete, `'unusual'` for any other shape
 */
export function readHead(bytes: Buffer): RequestHead | 'unusual' | null {
  const end = bytes.indexOf(END_OF_HEAD);
  if (end < 0) return bytes.length > HEAD_BYTES_MAX || hasBareLineFeed(bytes) ? 'unusual' : null;
  if (end > HEAD_BYTES_MAX) return 'unusual';
  const text = bytes.toString('latin1', 0, end);
  const line = REQUEST_LINE.exec(text);
  const method = line?.[1];
  const url = line?.[2];
  if (line === null || method === undefined || url === undefined) return 'unusual';
  const headers = usualHeaders.of(text.slice(line[0].length));
  const length = headers?.['content-length'] ?? (method === 'GET' || method === 'DELETE' ? '0' : '');
  if (headers?.host === undefined || !LENGTH.test(length)) return 'unusual';
  return { method, url, headers, bodyFrom: end + END_OF_HEAD.length, bodyBytes: Number(length) };
}

/** Null when one of the headers is not of the usual shape. */
function readUsualHeaders(lines: string): IncomingHttpHeaders | null {
  const headers: Record<string, string> = Object.create(null) as Record<string, string>;
  for (const line of lines.split('\r\n')) {
    const colon = line.indexOf(':');
    const name = line.slice(0, Math.max(colon, 0)).toLowerCase();
    const value = line.slice(colon + 1);
    if (!NAME.test(name) || !VALUE.test(value) || UNUSUAL.has(name) || name in headers) return null;
    if (USUAL_VALUES.get(name)?.test(value) === false) return null;
    headers[name] = trimmed(value);
  }
  return Object.freeze(headers);
}

const usualHeaders = new Memo(readUsualHeaders);

/** A line that ends without a carriage return: the expected end of the head may never arrive. */
function hasBareLineFeed(bytes: Buffer): boolean {
  for (let at = bytes.indexOf(10); at >= 0; at = bytes.indexOf(10, at + 1))
    if (bytes[at - 1] !== 13) return true;
  return false;
}

/** Without leading and trailing spaces and tabs. */
function trimmed(value: string): string {
  return value.charCodeAt(0) === 32 && value.charCodeAt(1) > 32 && value.charCodeAt(value.length - 1) > 32
    ? value.slice(1)
    : value.trim();
}

/** The answer of a server. Header names are in lower case. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

/** The state of a response, given the bytes so far. */
export type ResponsePart =
  | { readonly type: 'more' }
  /** The whole response. `reusable`: the connection may carry another request. */
  | { readonly type: 'response'; readonly response: HttpResponse; readonly reusable: boolean }
  /** Larger than the limit; `status` is that of its head. */
  | { readonly type: 'too large'; readonly status: number }
  | { readonly type: 'not HTTP'; readonly reason: string };

/** A well-behaved server stays within these limits for the response head and for a chunk-size line. */
const RESPONSE_HEAD_BYTES_MAX = 64 * 1024;
const CHUNK_LINE_BYTES_MAX = 1024;

const MORE: ResponsePart = { type: 'more' };
const LINE_FEED = 10;
const NO_BYTES = Buffer.alloc(0);

interface Head {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly keepsAlive: boolean;
  /** How the body ends: after this many bytes, by its chunks, or with the connection. */
  readonly framing: number | 'chunked' | 'close';
}

/** Reads the response to one request (RFC 9112). Each request needs a new reader. */
export class ResponseReader {
  /** The bytes after a complete response, unless that response closes the connection. */
  rest: Buffer | undefined;
  private head: Head | null = null;
  private pieces: Buffer[] = [];
  /** The bytes in `pieces`. */
  private held = 0;
  /** The part of a chunked body that has arrived. */
  private readonly chunks: Buffer[] = [];
  private chunkBytes = 0;

  /** @param bodyBytesMax the size limit of the body, by status */
  constructor(private readonly bodyBytesMax: (status: number) => number) {}

  /** Whether the head has arrived. */
  get hasHead(): boolean {
    return this.head !== null;
  }

  add(bytes: Buffer): ResponsePart {
    this.pieces.push(bytes);
    this.held += bytes.length;
    if (this.head === null) {
      const problem = this.readHead();
      if (problem !== null) return problem;
    }
    const { head } = this;
    return head === null ? MORE : this.readBody(head);
  }

  /** Takes what has arrived of an incomplete body with status 200; the response will hold only the rest. */
  takeBody(): Buffer[] {
    const { head } = this;
    if (head?.status !== 200) return [];
    if (head.framing === 'chunked') {
      this.chunkBytes = 0;
      return this.chunks.splice(0);
    }
    if (head.framing !== 'close') this.head = { ...head, framing: head.framing - this.held };
    this.held = 0;
    return this.pieces.splice(0);
  }

  /** The connection has ended. This completes a body that is delimited by the close. */
  end(): ResponsePart {
    if (this.head?.framing !== 'close') return MORE;
    return this.complete({ ...this.head, keepsAlive: false }, this.joined(), NO_BYTES);
  }

  /** Null when the head is complete and read. */
  private readHead(): ResponsePart | null {
    const bytes = this.joined();
    if (!'HTTP/'.startsWith(bytes.toString('latin1', 0, Math.min(5, bytes.length))))
      return { type: 'not HTTP', reason: 'the answer does not begin with HTTP/' };
    const end = bytes.indexOf(END_OF_HEAD);
    if (end < 0)
      return bytes.length > RESPONSE_HEAD_BYTES_MAX
        ? { type: 'not HTTP', reason: 'its head has no end' }
        : MORE;
    const head = heads.of(bytes.toString('latin1', 0, end));
    if (typeof head === 'string') return { type: 'not HTTP', reason: head };
    this.pieces = [bytes.subarray(end + END_OF_HEAD.length)];
    this.held -= end + END_OF_HEAD.length;
    // An interim response: the final one follows.
    if (head.status >= 100 && head.status < 200) return this.readHead();
    this.head = head;
    return null;
  }

  private readBody(head: Head): ResponsePart {
    const bytesMax = this.bodyBytesMax(head.status);
    if (head.framing === 'chunked') return this.readChunks(head, bytesMax);
    const length = head.framing === 'close' ? this.held : head.framing;
    if (length > bytesMax) return { type: 'too large', status: head.status };
    if (head.framing === 'close' || this.held < length) return MORE;
    const bytes = this.joined();
    return this.complete(
      head,
      bytes.subarray(0, length),
      this.held === length ? NO_BYTES : bytes.subarray(length),
    );
  }

  private readChunks(head: Head, bytesMax: number): ResponsePart {
    for (;;) {
      const bytes = this.joined();
      const lineEnd = bytes.indexOf(LINE_FEED);
      if (lineEnd < 0)
        return bytes.length > CHUNK_LINE_BYTES_MAX
          ? { type: 'not HTTP', reason: 'a chunk has no size' }
          : MORE;
      const size = /^\s*([0-9a-f]{1,8})\s*(;.*)?\r?$/i.exec(bytes.toString('latin1', 0, lineEnd))?.[1];
      if (size === undefined) return { type: 'not HTTP', reason: 'a chunk has no size' };
      const length = parseInt(size, 16);
      if (length === 0) return this.readTrailer(head, bytes.subarray(lineEnd + 1));
      if (this.chunkBytes + length > bytesMax) return { type: 'too large', status: head.status };
      const from = lineEnd + 1;
      if (bytes.length < from + length + 2) return MORE;
      if (bytes.toString('latin1', from + length, from + length + 2) !== '\r\n')
        return { type: 'not HTTP', reason: 'a chunk is longer than its size' };
      this.chunks.push(bytes.subarray(from, from + length));
      this.chunkBytes += length;
      this.pieces = [bytes.subarray(from + length + 2)];
      this.held = bytes.length - from - length - 2;
    }
  }

  /** Skips the headers after the last chunk, which are unused, and the empty line. */
  private readTrailer(head: Head, bytes: Buffer): ResponsePart {
    const isEmpty = bytes.toString('latin1', 0, 2) === '\r\n';
    const end = isEmpty ? 2 : bytes.indexOf(END_OF_HEAD) + END_OF_HEAD.length;
    if (end < END_OF_HEAD.length && !isEmpty)
      return bytes.length > RESPONSE_HEAD_BYTES_MAX
        ? { type: 'not HTTP', reason: 'its trailer has no end' }
        : MORE;
    return this.complete(head, Buffer.concat(this.chunks, this.chunkBytes), bytes.subarray(end));
  }

  private complete({ status, headers, keepsAlive }: Head, body: Buffer, rest: Buffer): ResponsePart {
    if (keepsAlive) this.rest = rest;
    // Unless a request is pipelined, bytes after the answer belong to no request.
    return {
      type: 'response',
      response: { status, headers, body },
      reusable: keepsAlive && rest.length === 0,
    };
  }

  private joined(): Buffer {
    const [first] = this.pieces;
    if (this.pieces.length === 1 && first !== undefined) return first;
    const joined = Buffer.concat(this.pieces, this.held);
    this.pieces = [joined];
    return joined;
  }
}

/** The parsed head, or the reason why the text is not one. */
function headOf(text: string): Head | string {
  const [first = '', ...lines] = text.split('\r\n');
  const [, minor, code] = /^HTTP\/1\.([01]) (\d{3})(?: .*)?$/.exec(first) ?? [];
  if (minor === undefined || code === undefined) return 'its status line is not valid HTTP/1.1';
  const headers: Record<string, string> = {};
  for (const line of lines) {
    const colon = line.indexOf(':');
    if (colon <= 0) return 'a header line is malformed';
    const name = line.slice(0, colon).toLowerCase();
    const value = line.slice(colon + 1).trim();
    headers[name] = name in headers ? `${headers[name] ?? ''}, ${value}` : value;
  }
  const status = Number(code);
  const framing = framingOf(status, headers);
  if (framing === null) return 'its Content-Length is not a number';
  return { status, headers: Object.freeze(headers), keepsAlive: keepsAlive(minor, headers), framing };
}

const heads = new Memo(headOf);

/** RFC 9112, section 6.3; null when the length is invalid. */
function framingOf(status: number, headers: Readonly<Record<string, string>>): Head['framing'] | null {
  if (status < 200 || status === 204 || status === 304) return 0;
  if (/\bchunked\s*$/i.test(headers['transfer-encoding'] ?? '')) return 'chunked';
  const length = headers['content-length'];
  if (length === undefined) return 'close';
  return /^\d{1,15}$/.test(length) ? Number(length) : null;
}

function keepsAlive(minor: string, headers: Readonly<Record<string, string>>): boolean {
  const connection = headers['connection']?.toLowerCase() ?? '';
  return minor === '1' ? !/\bclose\b/.test(connection) : /\bkeep-alive\b/.test(connection);
}
