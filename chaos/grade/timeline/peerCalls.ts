// Reads the calls between the servers from their recorded traffic. Each server chooses its own methods and arguments, so
// they are shown as they are, and never interpreted.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ServerId } from '../../../lab/kit/runRecord.js';
import { counted } from '../../../src/util/format.js';
import { decodeBody } from '../../../src/wire/xmlrpc/encoding.js';
import { parseMethodCall, parseMethodResponse } from '../../../src/wire/xmlrpc/parser.js';
import { XmlRpcParseError, type ParsedValue } from '../../../src/wire/xmlrpc/types.js';
import { seconds } from '../../format.js';
import { contentOf, splitMessages, type Message } from './httpMessages.js';
import type { Chunk, PeerTraffic } from './peerTraffic.js';
import { WAITED_MS } from './timeline.js';

/** Reading begins this much earlier than the period, so that it does not begin within a message of the period. */
const MARGIN_MS = 1_000;
/** The proxies run in the same thread, and must not wait longer than this. */
const SLICE_MS = 5;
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
  /** Whether it ended in a fault, or got no answer. */
  readonly hasFailed: boolean;
}

/** Whether a text holds something that must not be left out of a long list. */
type IsWanted = (text: string) => boolean;

/** The calls that were sent in this period, in their order. */
export async function readPeerCalls(
  traffic: PeerTraffic,
  { from, to }: { readonly from: number; readonly to: number },
  isWanted: IsWanted,
): Promise<PeerCall[]> {
  const connections = new Map<number, Chunk[]>();
  for (const chunk of traffic.since(from - MARGIN_MS)) {
    const chunks = connections.get(chunk.connection);
    if (chunks !== undefined) chunks.push(chunk);
    else if (chunk.at <= to) connections.set(chunk.connection, [chunk]);
  }
  const calls: PeerCall[] = [];
  let sliceEnd = performance.now() + SLICE_MS;
  for (const chunks of connections.values())
    for (const { message, response } of pairMessages(chunks)) {
      if (message.chunk.at >= from && message.chunk.at <= to)
        calls.push(describeCall(message, response, isWanted));
      if (performance.now() < sliceEnd) continue;
      await nextTurn();
      sliceEnd = performance.now() + SLICE_MS;
    }
  return calls.sort((one, other) => one.at - other.at);
}

/** Each request of a connection with its response, and the other bytes of both directions on their own. */
function* pairMessages(
  chunks: readonly Chunk[],
): Generator<{ message: Message; response?: Message | undefined }> {
  const answers = [...splitMessages(chunks.filter(({ isRequest }) => !isRequest))];
  const responses = answers.filter(({ http }) => http !== undefined);
  let next = 0;
  for (const message of splitMessages(chunks.filter(({ isRequest }) => isRequest))) {
    // A response that precedes the request belongs to one that was dropped from the ring.
    while ((responses[next]?.chunk.at ?? Infinity) < message.chunk.at) next += 1;
    if (message.http === undefined) yield { message };
    else {
      yield { message, response: responses[next] };
      next += 1;
    }
  }
  for (const message of answers) if (message.http === undefined) yield { message };
}

function describeCall(message: Message, response: Message | undefined, isWanted: IsWanted): PeerCall {
  const { caller, callee, isRequest, at } = message.chunk;
  const call = parse(message, parseMethodCall);
  const sent = {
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
  if (message.http === undefined) return { ...sent, answer: undefined, hasFailed: false };
  if (response === undefined) return { ...sent, answer: 'no answer', hasFailed: true };
  const { text, hasFailed } = describeAnswer(response, isWanted);
  const delayMs = response.chunk.at - at;
  const closed = response.chunk.hasCallerClosed ? ', when the caller had closed the connection' : '';
  const delay = delayMs > WAITED_MS ? `, after ${seconds(delayMs, 1)}${closed}` : '';
  return { ...sent, answer: shortened(text) + delay, hasFailed };
}

function describeAnswer(response: Message, isWanted: IsWanted): { text: string; hasFailed: boolean } {
  const parsed = parse(response, parseMethodResponse);
  if (parsed === undefined)
    return { text: sizeText(response), hasFailed: (response.http?.status ?? 0) >= 400 };
  if ('fault' in parsed) return { text: `a fault: ${parsed.fault.faultString}`, hasFailed: true };
  return { text: valueText(parsed.value, isWanted), hasFailed: false };
}

function parse<T>({ http }: Message, parser: (text: string) => T): T | undefined {
  const content = http && contentOf(http);
  if (content === undefined) return undefined;
  try {
    return parser(decodeBody(content, http?.headers.get('content-type')));
  } catch (error) {
    if (error instanceof XmlRpcParseError) return undefined;
    throw error;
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
