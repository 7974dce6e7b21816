// Reads the calls between the servers from their recorded traffic. Each server chooses its own methods and arguments, so
// they are shown as they are, and never interpreted.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ServerId } from '../../../lab/kit/runRecord.js';
import { counted } from '../../../src/util/format.js';
import { decodeBody } from '../../../src/wire/xmlrpc/encoding.js';
import { parseMethodCall, parseMethodResponse } from '../../../src/wire/xmlrpc/parser.js';
import { XmlRpcParseError, type ParsedValue } from '../../../src/wire/xmlrpc/types.js';
import { contentOf, INFLATED_BYTES_MAX, splitMessages, type Message } from './httpMessages.js';
import type { Chunk, PeerTraffic } from './peerTraffic.js';

/** Reading begins this much earlier than the period, so that it does not begin within a message of the period. */
const MARGIN_MS = 1_000;
/** The proxies run in the same thread, and must not wait longer than this. */
const SLICE_MS = 5;
/** At most this much is parsed for one period, which takes about half a second. */
const PARSED_BYTES_MAX = 16 * 1_024 * 1_024;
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
}

/** Whether a text holds something that must not be left out of a long list. */
type IsWanted = (text: string) => boolean;

interface PeerCalls {
  /** In their order. */
  readonly calls: readonly PeerCall[];
  /** The messages up to this moment are missing: the ring has dropped them, or they were too many to parse. */
  readonly droppedUntil: number;
}

/** The calls that were sent in this period. */
export async function readPeerCalls(
  traffic: PeerTraffic,
  { from, to }: { readonly from: number; readonly to: number },
  isWanted: IsWanted,
): Promise<PeerCalls> {
  const readAt = performance.now();
  let { droppedUntil } = traffic;
  const connections = new Map<number, Chunk[]>();
  for (const chunk of traffic.since(from - MARGIN_MS)) {
    const chunks = connections.get(chunk.connection);
    if (chunks !== undefined) chunks.push(chunk);
    else if (chunk.at <= to) connections.set(chunk.connection, [chunk]);
  }
  const pairs = [...connections.values()]
    .flatMap((chunks) => [...pairMessages(chunks)])
    .filter(({ message: { chunk } }) => chunk.at >= from && chunk.at <= to)
    .sort((one, other) => one.message.chunk.at - other.message.chunk.at);
  const calls: PeerCall[] = [];
  const parser = new BodyParser();
  let sliceEnd = readAt + SLICE_MS;
  for (const { message, response } of pairs.reverse()) {
    if (parser.bytes > PARSED_BYTES_MAX) {
      droppedUntil = Math.max(droppedUntil, message.chunk.at);
      break;
    }
    const call = describeRequest(message, parser, isWanted);
    if (message.http === undefined) calls.push({ ...call, answer: undefined, hasFailed: false });
    else if (response !== undefined)
      calls.push({ ...call, ...describeResponse(response, call.at, parser, isWanted) });
    else
      calls.push({
        ...call,
        answer: readAt - call.at < PENDING_MS ? 'no answer so far' : 'no answer',
        hasFailed: true,
      });
    if (performance.now() < sliceEnd) continue;
    await nextTurn();
    sliceEnd = performance.now() + SLICE_MS;
  }
  return { calls: calls.reverse(), droppedUntil };
}

/** Each request of a connection with its response, and the other bytes of both directions on their own. */
function* pairMessages(
  chunks: readonly Chunk[],
): Generator<{ message: Message; response?: Message | undefined }> {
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
  return {
    from: isRequest ? caller : callee,
    to: isRequest ? callee : caller,
    at,
    method: call?.methodName ?? '',
    text: shortened(
      call === undefined
        ? sizeText(message)
        : `${call.methodName}(${call.params.map((param) => valueText(param, isWanted)).join(', ')})`,
    ),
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
  if (parsed === undefined)
    return { answer: shortened(sizeText(message)), response, hasFailed: (message.http?.status ?? 0) >= 400 };
  const text = 'fault' in parsed ? `a fault: ${parsed.fault.faultString}` : valueText(parsed.value, isWanted);
  return { answer: shortened(text), response, hasFailed: 'fault' in parsed };
}

/** Counts the bytes that it has parsed, since a compressed body can be a thousand times as large as it looks. */
class BodyParser {
  bytes = 0;

  parse<T>({ http }: Message, parse: (text: string) => T): T | undefined {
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

function sizeText({ size, http }: Message): string {
  return `${http === undefined ? '' : `${http.firstLine}, `}${counted(size, 'byte')}`;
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

/** Keeps both ends, since an argument after a long one matters as much as one before it. */
function shortened(text: string, charsMax = TEXT_CHARS_MAX): string {
  return text.length <= charsMax ? text : `${text.slice(0, charsMax / 2)} … ${text.slice(-charsMax / 2)}`;
}
