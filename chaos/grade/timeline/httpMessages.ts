// Splits the recorded bytes of a connection into HTTP messages. Students' servers speak HTTP/1.0 as well as 1.1, and
// some write their own, so this accepts more than the product's parser does, and never fails.
import { gunzipSync, inflateSync } from 'node:zlib';
import type { Ends } from './cutXml.js';
import { END_BYTES, type Chunk } from './peerTraffic.js';

const HEAD_BYTES_MAX = 16 * 1_024;
export const INFLATED_BYTES_MAX = 4 * 1_024 * 1_024;
const FIRST_LINE = /^(?:HTTP\/1\.\d (\d{3})|[A-Z]+ \S+ HTTP\/1\.\d)/;

/** An HTTP message, or a chunk of any other bytes. */
export interface Message {
  /** The chunk in which it begins. */
  readonly chunk: Chunk;
  readonly size: number;
  /** Undefined for other bytes. */
  readonly http: Http | undefined;
}

interface Http {
  readonly firstLine: string;
  /** Undefined for a request. */
  readonly status: number | undefined;
  /** By name in lower case. */
  readonly headers: ReadonlyMap<string, string>;
  /** Undefined if it is incomplete. */
  readonly body: Buffer | undefined;
  /** The ends of a body whose middle the ring has cut out. */
  readonly ends?: Ends;
}

/** @param chunks those of one direction of one connection */
export function* splitMessages(chunks: readonly Chunk[]): Generator<Message> {
  if (chunks.every(({ cutBytes }) => cutBytes === 0)) {
    yield* splitWhole(chunks);
    return;
  }
  // Lengths cannot be followed across a cut, but a message nearly always begins with a chunk.
  const groups: [Chunk, ...Chunk[]][] = [];
  for (const chunk of chunks) {
    const last = groups.at(-1);
    if (last === undefined || FIRST_LINE.test(textAt(chunk.bytes, 0))) groups.push([chunk]);
    else last.push(chunk);
  }
  for (const group of groups)
    if (group.some(({ cutBytes }) => cutBytes > 0)) yield readCutMessage(group);
    else yield* splitWhole(group);
}

export function endsOf(body: Buffer): Ends {
  return { head: body.toString('utf8', 0, END_BYTES), tail: body.subarray(-END_BYTES).toString('utf8') };
}

function readCutMessage(chunks: readonly [Chunk, ...Chunk[]]): Message {
  const kept = Buffer.concat(chunks.map(({ bytes }) => bytes));
  const size = chunks.reduce((sum, { cutBytes }) => sum + cutBytes, kept.length);
  const http = readMessage(kept)?.http;
  return { chunk: chunks[0], size, http: http && { ...http, body: undefined, ends: endsOf(kept) } };
}

function* splitWhole(chunks: readonly Chunk[]): Generator<Message> {
  const stream = Buffer.concat(chunks.map(({ bytes }) => bytes));
  let offset = 0;
  let chunkEnd = 0;
  for (const chunk of chunks) {
    chunkEnd += chunk.bytes.length;
    while (offset < chunkEnd) {
      const { size, http } = readMessage(stream.subarray(offset)) ?? {
        size: chunkEnd - offset,
        http: undefined,
      };
      offset += size;
      // The final response follows an interim one, such as 100 Continue.
      if ((http?.status ?? 200) >= 200) yield { chunk, size, http };
    }
  }
}

/** The bytes of each complete HTTP request among these chunks, which may be of several connections. */
export function wholeRequests(chunks: readonly Chunk[]): Buffer[] {
  return [...new Set(chunks.map(({ connection }) => connection))].flatMap((connection) => {
    const own = chunks.filter((chunk) => chunk.isRequest && chunk.connection === connection);
    if (own.some(({ cutBytes }) => cutBytes > 0)) return [];
    const stream = Buffer.concat(own.map(({ bytes }) => bytes));
    let end = 0;
    return [...splitMessages(own)].flatMap(({ size, http }) => {
      end += size;
      return http?.body === undefined ? [] : [stream.subarray(end - size, end)];
    });
  });
}

/** The body without its compression; undefined if it cannot be read. */
export function contentOf({ headers, body }: Http): Buffer | undefined {
  const coding = headers.get('content-encoding')?.toLowerCase() ?? 'identity';
  if (body === undefined || coding === 'identity') return body;
  try {
    return (coding === 'deflate' ? inflateSync : gunzipSync)(body, { maxOutputLength: INFLATED_BYTES_MAX });
  } catch {
    return undefined;
  }
}

function readMessage(bytes: Buffer): Omit<Message, 'chunk'> | undefined {
  const start = FIRST_LINE.exec(bytes.toString('latin1', 0, 256));
  if (start === null) return undefined;
  const [whole, head] = /^([^]*?)\r?\n\r?\n/.exec(bytes.toString('latin1', 0, HEAD_BYTES_MAX)) ?? [];
  if (whole === undefined || head === undefined) return undefined;
  const [firstLine = '', ...lines] = head.split(/\r?\n/);
  const headers = new Map(
    lines.map((line) => {
      const colon = line.indexOf(':');
      return [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()];
    }),
  );
  const status = start[1] === undefined ? undefined : Number(start[1]);
  const { size, body } = readBody(bytes.subarray(whole.length), headers, status);
  return { size: whole.length + size, http: { firstLine, status, headers, body } };
}

interface Body {
  /** The bytes that it takes on the connection. */
  readonly size: number;
  readonly body: Buffer | undefined;
}

function readBody(rest: Buffer, headers: Http['headers'], status: number | undefined): Body {
  if (/chunked/i.test(headers.get('transfer-encoding') ?? '')) return readChunked(rest);
  const declared = headers.get('content-length') ?? '';
  const endsWithConnection = status !== undefined && status >= 200 && status !== 204 && status !== 304;
  const undeclared = endsWithConnection ? rest.length : 0;
  const size = /^\d+$/.test(declared) ? Number(declared) : undeclared;
  return size > rest.length ? { size: rest.length, body: undefined } : { size, body: rest.subarray(0, size) };
}

function readChunked(rest: Buffer): Body {
  const pieces: Buffer[] = [];
  for (let offset = 0; ;) {
    const [line, digits = ''] = /^(?:\r?\n)?([\da-f]{1,8})[^\n]*\n/i.exec(textAt(rest, offset)) ?? [];
    if (line === undefined) return { size: rest.length, body: undefined };
    const length = parseInt(digits, 16);
    offset += line.length;
    if (length === 0) {
      const [trailer = ''] = /^(?:[^\r\n]+\r?\n)*\r?\n/.exec(textAt(rest, offset)) ?? [];
      return { size: offset + trailer.length, body: Buffer.concat(pieces) };
    }
    pieces.push(rest.subarray(offset, offset + length));
    offset += length;
  }
}

function textAt(bytes: Buffer, offset: number): string {
  return bytes.toString('latin1', offset, offset + 256);
}
