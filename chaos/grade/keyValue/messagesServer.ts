import { inWords } from '../subject/reply.js';
import { GRADER, type TimedCall, type Timeline } from '../timeline/timeline.js';
import { httpExchange, lineExchange, parsedJson, type Exchange } from './exchange.js';

/** How messages are carried: a line on a TCP connection, or the body of a POST to this path. */
export type Wire = { readonly kind: 'lines' } | { readonly kind: 'http'; readonly path: string };

/** Tried in this order when the format is not given. */
export const knownWires: readonly Wire[] = [
  { kind: 'lines' },
  { kind: 'http', path: '/' },
  { kind: 'http', path: '/messages' },
];

export function wireText(wire: Wire): string {
  return wire.kind === 'lines' ? 'lines of JSON over TCP' : `POST ${wire.path}`;
}

/** The outcome of one message to one server. */
export type MessageReply =
  | { readonly kind: 'success'; readonly payload: unknown; readonly ms: number }
  | { readonly kind: 'fail'; readonly text: string; readonly ms: number }
  /** A redirect to another server: this one, if it can be identified. */
  | {
      readonly kind: 'redirect';
      readonly target: number | undefined;
      readonly text: string;
      readonly ms: number;
    }
  /** None of these codes. */
  | { readonly kind: 'unclear'; readonly text: string; readonly ms: number }
  | { readonly kind: 'refused' | 'silent'; readonly text: string; readonly ms: number };

export type Message =
  | { readonly type: 'put'; readonly payload: { readonly key: string; readonly value: string } }
  | { readonly type: 'get'; readonly payload: { readonly key: string } };

interface Ports {
  /** The ports on which the servers accept messages, by id. */
  readonly ports: readonly number[];
  /** The ports on which they may talk to each other, by id. */
  readonly peerPorts: readonly number[];
}

/** One server of JSON messages. */
export class MessagesServer {
  constructor(
    readonly id: number,
    private readonly known: Ports,
    private readonly timeline: Timeline,
  ) {}

  /** @param message any other value tests how the server takes what is not a message of the assignment */
  async send(
    message: unknown,
    wire: Wire,
    timeoutMs: number,
    { client = GRADER, kind = 'call' }: Partial<Pick<TimedCall, 'client' | 'kind'>> = {},
  ): Promise<MessageReply> {
    const call = this.timeline.begin({ client, server: this.id, text: inWords(message), kind });
    const exchange = await this.exchange(message, wire, timeoutMs);
    const reply = replyOf(exchange, performance.now() - call.sentAt, this.known);
    this.timeline.end(call, reply, { text: messageText(reply), isResult: reply.kind === 'success' });
    return reply;
  }

  /** Whether it answers with any JSON at all in this wire format. */
  async speaks(wire: Wire, timeoutMs: number): Promise<boolean> {
    const message: Message = { type: 'get', payload: { key: 'nothing is stored under this key' } };
    const exchange = await this.exchange(message, wire, timeoutMs);
    return exchange.kind === 'answer' && exchange.status !== 404 && isObject(parsedJson(exchange.text));
  }

  private exchange(body: unknown, wire: Wire, timeoutMs: number): Promise<Exchange> {
    const port = this.known.ports[this.id] ?? 0;
    return wire.kind === 'lines'
      ? lineExchange(port, JSON.stringify(body), timeoutMs)
      : httpExchange({ port, method: 'POST', path: wire.path, body, timeoutMs });
  }
}

export function messageText(reply: MessageReply): string {
  switch (reply.kind) {
    case 'success':
      return isObject(reply.payload) ? `success ${inWords(reply.payload)}` : 'success';
    case 'fail':
      return `fail ${reply.text}`.trim();
    case 'redirect':
      return `redirect to ${reply.target === undefined ? 'an unknown server' : `server ${reply.target}`} ${reply.text}`;
    case 'unclear':
      return reply.text;
    case 'refused':
    case 'silent':
      return `no answer: ${reply.text}`;
  }
}

function replyOf(exchange: Exchange, ms: number, known: Ports): MessageReply {
  if (exchange.kind === 'refused') return { kind: 'refused', text: 'the connection was refused', ms };
  if (exchange.kind === 'silent') return { kind: 'silent', text: exchange.text, ms };
  const { status, location, text } = exchange;
  if (status >= 300 && status < 400 && location !== undefined)
    return { kind: 'redirect', target: targetIn(location, known), text: location, ms };
  const value = parsedJson(text);
  if (!isObject(value)) return { kind: 'unclear', text: inWords(text), ms };
  const { code, type, payload, ...rest } = value;
  const summary = inWords(isObject(payload) || typeof payload === 'string' ? payload : rest);
  if (code === 'success') return { kind: 'success', payload, ms };
  const words = [code, type].map((word) => String(word).toLowerCase());
  if (words.some((word) => word.includes('redirect')))
    return { kind: 'redirect', target: targetIn(value, known), text: summary, ms };
  if (code === 'fail') {
    // Some servers name the leader in a plain failure.
    const target = targetIn(leaderIn(value), known);
    return target === undefined
      ? { kind: 'fail', text: summary, ms }
      : { kind: 'redirect', target, text: summary, ms };
  }
  return { kind: 'unclear', text: inWords(value), ms };
}

/**
 * The server that a redirect names. The assignment leaves its form to students, so any address, port or number in it is
 * accepted.
 */
export function targetIn(value: unknown, { ports, peerPorts }: Ports): number | undefined {
  const leaves = leavesOf(value);
  for (const each of leaves) {
    const [, digits] = /(?:^|:)(\d{2,5})(?:\/\S*)?$/.exec(String(each)) ?? [];
    for (const list of [ports, peerPorts]) {
      const id = list.indexOf(Number(digits ?? NaN));
      if (id >= 0) return id;
    }
  }
  const ids = leaves.filter((each) => /^\d+$/.test(String(each))).map(Number);
  return ids.find((id) => id < ports.length);
}

/** The value of a member whose name refers to a leader. */
function leaderIn(value: unknown): unknown {
  if (!isObject(value)) return undefined;
  const named = Object.entries(value).map(([name, member]) =>
    /leader|redirect/i.test(name) ? member : leaderIn(member),
  );
  return named.find((each) => each !== undefined && each !== null);
}

/** All strings and numbers in a value, in order. */
function leavesOf(value: unknown): (string | number)[] {
  if (typeof value === 'string' || typeof value === 'number') return [value];
  if (typeof value !== 'object' || value === null) return [];
  return Object.values(value).flatMap(leavesOf);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
