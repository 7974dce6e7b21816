// Reads the calls between the servers from their recorded traffic. Each server chooses its own methods and arguments, so
// they are shown as they are, and never interpreted.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ServerId } from '../../../lab/kit/runRecord.js';
import { counted } from '../../../src/util/format.js';
import { decodeBody } from '../../../src/wire/xmlrpc/encoding.js';
import { parseMethodCall, parseMethodResponse } from '../../../src/wire/xmlrpc/parser.js';
import { XmlRpcParseError, type ParsedValue } from '../../../src/wire/xmlrpc/types.js';
import { shortened } from '../shortened.js';
import { cutXmlText } from './cutXml.js';
import { contentOf, endsOf, INFLATED_BYTES_MAX, splitMessages, type Message } from './httpMessages.js';
import { END_BYTES, type Chunk, type PeerTraffic } from './peerTraffic.js';

/** Reading begins this much earlier than the period, so that it does not begin within a message of the period. */
const MARGIN_MS = 1_000;
/** The proxies run in the same thread, and must not wait longer than this. */
const SLICE_MS = 5;
/** After this much of one period, which takes about half a second, only the ends of long messages are read. */
const PARSED_BYTES_MAX = 16 * 1_024 * 1_024;
/** The same for a search for faults, and the number of faults at which it ends. */
const FAULTS_BYTES_MAX = 512 * 1_024;
const FAULTS_MAX = 1_000;
/** A call that is younger than this when it is read may still be answered. */
const PENDING_MS = 2_000;
/** Of a longer list, this many items are shown at each end. */
const ITEMS_AT_END = 3;
const STRING_CHARS_MAX = 240;
const TEXT_CHARS_MAX = 900;

export interface PeerCall {
  readonly from: ServerId;
  readonly to: ServerId;
  readonly at: number;
  /** Empty for a message that is not XML-RPC. */
  readonly method: string;
  /** For example `surfstore.requestVote(2, 0, 7, 1)`, or `120 bytes`. */
  readonly text: string;
  /** Undefined for bytes that are not HTTP, which cannot be paired with an answer. */
  readonly answer: string | undefined;
  /** Undefined if no answer was seen. */
  readonly response?: { readonly delayMs: number; readonly hasCallerClosed: boolean };
  /** Whether it ended in a fault, or got no answer. */
  readonly hasFailed: boolean;
  /** The part of it that the grader has held back or repeated. */
  readonly late?: 'request' | 'answer';
}

/** Whether a text holds something that must not be left out of a long list. */
type IsWanted = (text: string) => boolean;

interface PeerCalls {
  /** In their order. */
  readonly calls: readonly PeerCall[];
  /** The messages up to this moment are missing, because the ring has dropped them. */
  readonly droppedUntil: number;
}

interface Period {
  readonly from: number;
  readonly to: number;
}

interface Exchange {
  readonly message: Message;
  readonly response?: Message | undefined;
}

/** The calls that were sent in this period. */
export async function readPeerCalls(
  traffic: PeerTraffic,
  period: Period,
  isWanted: IsWanted,
): Promise<PeerCalls> {
  const readAt = performance.now();
  const { droppedUntil } = traffic;
  const calls: PeerCall[] = [];
  const parser = new BodyParser();
  let sliceEnd = readAt + SLICE_MS;
  // The latest calls are the first to be parsed in full.
  for (const exchange of exchangesIn(connectionsIn(traffic, period), period).reverse()) {
    calls.push(describeCall(exchange, readAt, parser, isWanted));
    if (performance.now() < sliceEnd) continue;
    await nextTurn();
    sliceEnd = performance.now() + SLICE_MS;
  }
  return { calls: calls.reverse(), droppedUntil };
}

/** The calls of this period that ended in a fault. Few bytes are parsed for this, so it need not let the proxies run. */
export function readPeerFaults(traffic: PeerTraffic, period: Period): PeerCall[] {
  const hasFault = (bytes: Buffer | undefined): boolean => bytes?.includes('faultCode') === true;
  const connections = connectionsIn(traffic, period).filter((chunks) =>
    chunks.some(({ isRequest, bytes }) => !isRequest && hasFault(bytes)),
  );
  const parser = new BodyParser(FAULTS_BYTES_MAX);
  return exchangesIn(connections, period)
    .filter(({ response }) => hasFault(response?.http?.body) || response?.http?.ends !== undefined)
    .slice(0, FAULTS_MAX)
    .map((exchange) => describeCall(exchange, period.to, parser, () => false))
    .filter(({ hasFailed }) => hasFailed);
}

function connectionsIn(traffic: PeerTraffic, { from, to }: Period): Chunk[][] {
  const connections = new Map<number, Chunk[]>();
  for (const chunk of traffic.since(from - MARGIN_MS)) {
    const chunks = connections.get(chunk.connection);
    if (chunks !== undefined) chunks.push(chunk);
    else if (chunk.at <= to) connections.set(chunk.connection, [chunk]);
  }
  return [...connections.values()];
}

function exchangesIn(connections: readonly (readonly Chunk[])[], { from, to }: Period): Exchange[] {
  return connections
    .flatMap((chunks) => [...pairMessages(chunks)])
    .filter(({ message: { chunk } }) => chunk.at >= from && chunk.at <= to)
    .sort((one, other) => one.message.chunk.at - other.message.chunk.at);
}

function describeCall(
  { message, response }: Exchange,
  readAt: number,
  parser: BodyParser,
  isWanted: IsWanted,
): PeerCall {
  const lateChunk = [message, response].find((each) => each?.chunk.isLate === true)?.chunk;
  const call = {
    ...describeRequest(message, parser, isWanted),
    ...(lateChunk && { late: lateChunk === message.chunk ? ('request' as const) : ('answer' as const) }),
  };
  if (message.http === undefined) return { ...call, answer: undefined, hasFailed: false };
  if (response !== undefined) return { ...call, ...describeResponse(response, call.at, parser, isWanted) };
  return {
    ...call,
    answer: readAt - call.at < PENDING_MS ? 'no answer so far' : 'no answer',
    hasFailed: true,
  };
}

/** Each request of a connection with its response, and the other bytes of both directions on their own. */
function* pairMessages(chunks: readonly Chunk[]): Generator<Exchange> {
  const answers = [...splitMessages(chunks.filter(({ isRequest }) => !isRequest))];
  const responses = answers.filter(({ http }) => http !== undefined);
  const requests = [...splitMessages(chunks.filter(({ isRequest }) => isRequest))];
  // Other bytes before the first HTTP message of a connection are the rest of a message that was dropped.
  const httpTimes = [...requests, ...responses]
    .filter(({ http }) => http !== undefined)
    .map(({ chunk }) => chunk.at);
  const beginning = httpTimes.length === 0 ? -Infinity : httpTimes.reduce((first, at) => Math.min(first, at));
  let next = 0;
  for (const message of requests.filter(({ chunk }) => chunk.at >= beginning)) {
    // A response that precedes the request belongs to one that was dropped from the ring.
    while ((responses[next]?.chunk.at ?? Infinity) < message.chunk.at) next += 1;
    if (message.http === undefined) yield { message };
    else {
      yield { message, response: responses[next] };
      next += 1;
    }
  }
  for (const message of answers)
    if (message.http === undefined && message.chunk.at >= beginning) yield { message };
}

function describeRequest(
  message: Message,
  parser: BodyParser,
  isWanted: IsWanted,
): Pick<PeerCall, 'from' | 'to' | 'at' | 'method' | 'text'> {
  const { caller, callee, isRequest, at } = message.chunk;
  const call = parser.parse(message, parseMethodCall);
  const { method, text } =
    call === undefined
      ? describeUnparsed(message)
      : {
          method: call.methodName,
          text: `${call.methodName}(${call.params.map((param) => valueText(param, isWanted)).join(', ')})`,
        };
  return {
    from: isRequest ? caller : callee,
    to: isRequest ? callee : caller,
    at,
    method,
    text: shortened(text, TEXT_CHARS_MAX),
  };
}

function describeResponse(
  message: Message,
  sentAt: number,
  parser: BodyParser,
  isWanted: IsWanted,
): Pick<PeerCall, 'answer' | 'response' | 'hasFailed'> {
  const { at, hasCallerClosed } = message.chunk;
  const response = { delayMs: at - sentAt, hasCallerClosed };
  const parsed = parser.parse(message, parseMethodResponse);
  if (parsed === undefined) {
    const { text } = describeUnparsed(message);
    const isFault = text.includes('"faultCode": ');
    const hasFailed = isFault || (message.http?.status ?? 0) >= 400;
    return { answer: shortened(isFault ? `a fault: ${text}` : text, TEXT_CHARS_MAX), response, hasFailed };
  }
  const text = 'fault' in parsed ? `a fault: ${parsed.fault.faultString}` : valueText(parsed.value, isWanted);
  return { answer: shortened(text, TEXT_CHARS_MAX), response, hasFailed: 'fault' in parsed };
}

/** Counts the bytes that it has parsed, since a compressed body can be a thousand times as large as it looks. */
class BodyParser {
  private bytes = 0;

  constructor(private readonly bytesMax = PARSED_BYTES_MAX) {}

  parse<T>({ http }: Message, parse: (text: string) => T): T | undefined {
    const isCheap = http?.headers.has('content-encoding') === false && !isLong(http.body);
    if (this.bytes > this.bytesMax && !isCheap) return undefined;
    const content = http && contentOf(http);
    // A body that cannot be inflated may have been inflated up to the limit first.
    this.bytes +=
      content?.length ?? (http?.headers.has('content-encoding') === true ? INFLATED_BYTES_MAX : 0);
    if (content === undefined) return undefined;
    try {
      return parse(decodeBody(content, http?.headers.get('content-type')));
    } catch (error) {
      if (error instanceof XmlRpcParseError) return undefined;
      throw error;
    }
  }
}

function isLong(body: Buffer | undefined): body is Buffer {
  return body !== undefined && body.length > 2 * END_BYTES;
}

/** A long message by its ends, and any other by its size. */
function describeUnparsed({ size, http }: Message): Pick<PeerCall, 'method' | 'text'> {
  const ends = isLong(http?.body) ? endsOf(http.body) : http?.ends;
  const sizeText = `${http === undefined ? '' : `${http.firstLine}, `}${counted(size, 'byte')}`;
  return (ends && cutXmlText(ends, size)) ?? { method: '', text: sizeText };
}

/** In Python's notation, which students know. */
function valueText(value: ParsedValue, isWanted: IsWanted): string {
  if (value === null) return 'None';
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  if (typeof value === 'string') return JSON.stringify(shortened(value, STRING_CHARS_MAX));
  if (typeof value !== 'object') return String(value);
  if (value instanceof Uint8Array) return `<${counted(value.length, 'byte')}>`;
  if (Array.isArray(value))
    return listText(
      value.map((item) => valueText(item, isWanted)),
      isWanted,
    );
  if (!(value instanceof Map)) return value.text;
  const members = [...value].map(
    ([name, member]) => `${JSON.stringify(name)}: ${valueText(member, isWanted)}`,
  );
  return `{${members.join(', ')}}`;
}

function listText(items: readonly string[], isWanted: IsWanted): string {
  if (items.length <= 2 * ITEMS_AT_END + 1) return `[${items.join(', ')}]`;
  const parts: string[] = [];
  let skipped = 0;
  for (const [index, item] of items.entries()) {
    if (index >= ITEMS_AT_END && index < items.length - ITEMS_AT_END && !isWanted(item)) skipped += 1;
    else {
      parts.push(...(skipped > 0 ? [`… ${skipped} more`] : []), item);
      skipped = 0;
    }
  }
  return `[${parts.join(', ')}]`;
}
