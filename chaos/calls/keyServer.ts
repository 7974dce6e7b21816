import { type Agent, request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { lookupOptions } from '../../src/wire/net/lookup.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import { agentFor, headersFor, isSecure, type CalledServer } from './agent.js';
import { errorOfExchange, GaveUpError, NoAnswerError, Refusal } from './outcome.js';

/** The id under which a write can be sent any number of times and is applied once. */
export interface RequestId {
  /** The id of an open session. */
  readonly clientId: string;
  /** Starts at 1. */
  readonly sequence: number;
}

/** A change of the list under a key. */
export type Change =
  | { readonly type: 'PUT'; readonly value: readonly string[] }
  | { readonly type: 'APPEND'; readonly value: string };

export interface KeyCallLimits {
  /** The server must answer within this time, if only to say that it failed. */
  readonly deadlineMs: number;
  /** The client closes the connection after this long. */
  readonly timeoutMs: number;
}

/** The time limit for calls that a server answers without its peers. */
const OWN_CALL_MS = 2_000;

interface Exchange {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly timeoutMs: number;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * The key/value service of one server, over a connection of its own; one call at a time. It uses only Node's `http`, so
 * that a misunderstanding shared by our client and server cannot go unnoticed. All calls throw Refusal, NotSentError or
 * NoAnswerError.
 */
export class KeyServer {
  readonly id: ServerId;
  private readonly agent: Agent;

  constructor(private readonly address: CalledServer) {
    this.agent = agentFor(address.credentials);
    this.id = address.id;
  }

  /** The id of a new session. */
  async openSession({ deadlineMs, timeoutMs }: KeyCallLimits): Promise<string> {
    const text = await this.answer({
      method: 'POST',
      path: `/sessions?timeout_ms=${deadlineMs}`,
      timeoutMs,
    });
    const id = /^\{"clientId":"([^"]+)"\}\s*$/.exec(text)?.[1];
    if (id === undefined) throw new NoAnswerError(`the answer contains no session id: ${text.slice(0, 200)}`);
    return id;
  }

  async change(key: string, change: Change, name: RequestId, limits: KeyCallLimits): Promise<void> {
    const { clientId, sequence } = name;
    await this.answer({
      method: 'POST',
      path: `${pathOf(key)}?timeout_ms=${limits.deadlineMs}`,
      timeoutMs: limits.timeoutMs,
      body: JSON.stringify(change),
      headers: {
        'Content-Type': 'application/json',
        'Idempotency-Key': `"${clientId}"; sequence=${sequence}`,
      },
    });
  }

  /** The list, undefined when there is no such key. */
  async get(key: string, { deadlineMs, timeoutMs }: KeyCallLimits): Promise<readonly string[] | undefined> {
    return this.list({ method: 'GET', path: `${pathOf(key)}?timeout_ms=${deadlineMs}`, timeoutMs });
  }

  /** The list as this particular server has applied it. */
  async localList(key: string): Promise<readonly string[] | undefined> {
    return this.list({
      method: 'GET',
      path: `${pathOf(key)}?consistency=local`,
      timeoutMs: OWN_CALL_MS,
    });
  }

  /** Posts a JSON body, and returns the parsed answer. */
  async postJson(
    path: string,
    body: object,
    timeoutMs: number,
    headers: Readonly<Record<string, string>>,
  ): Promise<unknown> {
    const text = await this.answer({
      ...{ method: 'POST', path, timeoutMs, body: JSON.stringify(body) },
      headers: { 'Content-Type': 'application/json', ...headers },
    });
    try {
      return JSON.parse(text);
    } catch {
      throw new NoAnswerError(`the answer is not JSON: ${text.slice(0, 200)}`);
    }
  }

  /** Closes the connection, which aborts any call in flight. */
  hangUp(): void {
    this.agent.destroy();
  }

  private async list(exchange: Exchange): Promise<readonly string[] | undefined> {
    try {
      return asList(await this.answer(exchange));
    } catch (error) {
      if (error instanceof Refusal && error.status === 404) return undefined;
      throw error;
    }
  }

  /** The body of a successful answer. */
  private async answer(exchange: Exchange): Promise<string> {
    const { status, text } = await this.send(exchange);
    if (![200, 201, 204].includes(status)) throw new Refusal(status, text.trimEnd());
    return text;
  }

  private send({
    method,
    path,
    timeoutMs,
    body = '',
    headers = {},
  }: Exchange): Promise<{ status: number; text: string }> {
    const { host, port, credentials } = this.address;
    const length = { 'Content-Length': String(Buffer.byteLength(body)) };
    return new Promise((resolve, reject) => {
      const fail = (error: Error): void => {
        clearTimeout(timer);
        reject(error);
      };
      const onError = (error: unknown): void => fail(errorOfExchange(error));
      const timer = setTimeout(() => {
        fail(new GaveUpError(timeoutMs));
        this.hangUp();
      }, timeoutMs);
      const options = {
        host,
        port,
        method,
        path,
        agent: this.agent,
        headers: { ...headers, ...headersFor(credentials), ...length },
        ...lookupOptions(host),
      };
      const call = (isSecure(this.agent) ? httpsRequest : httpRequest)(options, (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (part: string) => (text += part));
        response.on('error', onError);
        response.on('end', () => {
          clearTimeout(timer);
          resolve({ status: response.statusCode ?? 0, text });
        });
      });
      call.on('error', onError);
      call.end(body);
    });
  }
}

function pathOf(key: string): string {
  return `/keys/${encodeURIComponent(key)}`;
}

/** @throws NoAnswerError for anything but a list: an answer that cannot be understood tells nothing */
function asList(text: string): readonly string[] {
  const malformed = new NoAnswerError(`the answer is not a list of strings: ${text.slice(0, 200)}`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw malformed;
  }
  if (!Array.isArray(value) || !value.every((item) => typeof item === 'string')) throw malformed;
  return value;
}
