import type { HttpCall } from '../../wire/http/httpCall.js';
import { inSlices } from '../../wire/http/inSlices.js';
import { ServiceError } from '../../protocol/errors.js';
import { parseJson } from '../../wire/slices/parseJson.js';
import type { Sliced } from '../../wire/slices/sliced.js';
import type { JsonValue } from '../../protocol/command.js';
import { readJson, requestIdOf, sendJson, sendJsonPieces } from './jsonCall.js';
import {
  checkKey,
  checkKeyQuery,
  checkTimeout,
  InputError,
  notJson,
  TIMEOUT_MS,
  TooLargeError,
} from './commands.js';
import type { KeyValueService, WaitOptions, WriteLimits } from './keyValueService.js';
import { isListOfStrings, SharedJson } from './sharedJson.js';
import type { Route } from './apis.js';

const LIST = '/keys';
const PREFIX = '/keys/';
const NO_SUCH_KEY = 'There is no such key.';
const SESSIONS = '/sessions';
/** The HTTP methods that get their own label in the metrics. */
const METHODS: ReadonlySet<string | undefined> = new Set(['GET', 'HEAD', 'POST', 'DELETE']);

interface Change {
  readonly type: 'PUT' | 'APPEND';
  readonly strings: readonly string[];
}

/**
 * The key/value API of course assignment 000 at `/keys/KEY`, whose values are lists of strings. `/keys` lists the keys,
 * and `/sessions` opens a session for clients that number their writes. Available on every server, not only the leader.
 */
export class KeyValueHttp implements Route {
  readonly needs = {
    'GET /keys': 'read',
    'GET /keys/*': 'read',
    'POST /keys/*': 'write',
    'DELETE /keys/*': 'write',
    'POST /sessions': 'write',
  } as const;
  private readonly shared = new SharedJson();

  constructor(
    private readonly service: KeyValueService,
    private readonly bodyBytesMax: number,
  ) {}

  matches(path: string): boolean {
    return path.startsWith(PREFIX) || path === LIST || path === SESSIONS;
  }

  handle(call: HttpCall): void {
    const fail = (error: unknown): void => this.fail(call, error);
    const { method, url = '' } = call.request;
    const [path, query] = splitOnce(url, '?');
    call.begin('keys', METHODS.has(method) ? String(method) : 'unknown');
    if (path === SESSIONS) {
      if (method === 'POST') this.openSession(call, query).catch(fail);
      else call.text(405, 'A session is opened with POST.', { Allow: 'POST' });
    } else if (path === LIST) {
      if (call.isRead) this.list(call, query).catch(fail);
      else call.text(405, 'Keys are listed with GET; one is changed at /keys/KEY.', { Allow: 'GET, HEAD' });
    } else if (call.isRead) this.get(call).catch(fail);
    else if (method === 'DELETE') this.delete(call).catch(fail);
    else if (method === 'POST')
      readJson(call, this.bodyBytesMax, (text) => void this.change(call, text).catch(fail));
    else
      call.text(405, 'Keys are read with GET, changed with POST and removed with DELETE.', {
        Allow: 'GET, HEAD, POST, DELETE',
      });
  }

  private async get(call: HttpCall): Promise<void> {
    const { key, query } = targetOf(call);
    const limits = limitsOf(call, query);
    const value = isLocal(query) ? this.service.getLocal(key) : await this.service.get(key, limits);
    if (value === undefined) call.text(404, NO_SUCH_KEY);
    else {
      const rendered = this.shared.of(value);
      const { json, isListOfStrings } = rendered instanceof Promise ? await rendered : rendered;
      if (isListOfStrings) sendJsonPieces(call, 200, [...json, '\n']);
      else call.text(400, 'The value under this key is not a list of strings; read it with a JSON message.');
    }
  }

  private async list(call: HttpCall, text: string): Promise<void> {
    // URLSearchParams would substitute U+FFFD for what it cannot decode, and no key would match.
    decoded(text, 'the query');
    const query = new URLSearchParams(text);
    const limits = limitsOf(call, query);
    const asked = checkKeyQuery(listParametersOf(query));
    const page = isLocal(query) ? this.service.listLocal(asked) : await this.service.list(asked, limits);
    sendJsonPieces(call, 200, [JSON.stringify(page), '\n']);
  }

  private async openSession(call: HttpCall, query: string): Promise<void> {
    const clientId = await this.service.openSession(limitsOf(call, new URLSearchParams(query)));
    sendJson(call, 201, { clientId });
  }

  private async change(call: HttpCall, text: string): Promise<void> {
    const { key, query } = targetOf(call);
    const limits = writeLimitsOf(call, query);
    const change = inSlices(changeOf(text));
    const { type, strings } = change instanceof Promise ? await change : change;
    if (type === 'PUT') await this.service.put(key, strings, limits);
    else await this.service.append(key, strings, limits);
    call.nothing();
  }

  private async delete(call: HttpCall): Promise<void> {
    const { key, query } = targetOf(call);
    const limits = writeLimitsOf(call, query);
    if (await this.service.delete(key, limits)) call.nothing();
    else call.text(404, NO_SUCH_KEY);
  }

  private fail(call: HttpCall, error: unknown): void {
    if (error instanceof TooLargeError) call.text(413, error.message);
    else if (error instanceof InputError) call.text(400, error.message);
    else if (error instanceof ServiceError) call.text(statusOf(error), error.message);
    else {
      call.internalError(error);
      call.text(500, 'internal error: the server could not answer this request');
    }
  }
}

/** @throws InputError */
function targetOf({ request: { url = '' } }: HttpCall): { key: string; query: URLSearchParams } {
  const [path, query] = splitOnce(url, '?');
  return { key: checkKey(decoded(path.slice(PREFIX.length), 'the key')), query: new URLSearchParams(query) };
}

function decoded(text: string, what: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new InputError(`${what} is not URL-encoded UTF-8`);
  }
}

/**
 * The listing parameters, in the same form as in a JSON message.
 * @throws InputError
 */
function listParametersOf(query: URLSearchParams): Record<string, unknown> {
  const given = [...query].filter(([name]) => name !== 'timeout_ms' && name !== 'consistency');
  const parameters = Object.fromEntries(
    given.map(([name, text]) => [name, name === 'limit' && /^\d+$/.test(text) ? Number(text) : text]),
  );
  if (Object.keys(parameters).length < given.length) throw new InputError('a parameter is given twice');
  return parameters;
}

function splitOnce(text: string, separator: string): [string, string] {
  const at = text.indexOf(separator);
  return at === -1 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}

function writeLimitsOf(caller: HttpCall, query: URLSearchParams): WriteLimits {
  const { timeoutMs } = limitsOf(caller, query);
  return { timeoutMs, caller, request: requestIdOf(caller) };
}

function limitsOf(caller: HttpCall, query: URLSearchParams): WaitOptions {
  const timeout = query.get('timeout_ms');
  const timeoutMs =
    timeout === null ? TIMEOUT_MS : checkTimeout(/^\d+$/.test(timeout) ? Number(timeout) : NaN);
  return { timeoutMs, caller };
}

function isLocal(query: URLSearchParams): boolean {
  const consistency = query.get('consistency') ?? 'linearizable';
  if (consistency !== 'local' && consistency !== 'linearizable')
    throw new InputError('consistency must be "linearizable" (the default) or "local"');
  return consistency === 'local';
}

/** @throws InputError */
function* changeOf(text: string): Sliced<Change> {
  const { type, value } = yield* fieldsOf(text);
  const wanted = typeof type === 'string' ? type.toUpperCase() : '';
  if (wanted === 'PUT') {
    if (!isListOfStrings(value)) throw new InputError('the value of a PUT must be a list of strings');
    return { type: wanted, strings: value };
  }
  if (wanted === 'APPEND') {
    const strings = typeof value === 'string' ? [value] : value;
    if (!isListOfStrings(strings) || strings.length === 0)
      throw new InputError('the value of an APPEND must be a string, or a list of at least one');
    return { type: wanted, strings };
  }
  throw new InputError('type must be "PUT" or "APPEND"');
}

function* fieldsOf(text: string): Sliced<{ readonly type?: unknown; readonly value?: JsonValue }> {
  let body: unknown;
  try {
    body = yield* parseJson(text);
  } catch (error) {
    throw new InputError(notJson('the body', text, error));
  }
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw new InputError('the body must be an object such as {"type": "PUT", "value": ["cat", "dog"]}');
  return body;
}

/** 503 means that a retry may help; for the other statuses it does not. */
function statusOf({ kind }: ServiceError): number {
  if (kind === 'requestReused') return 422;
  return kind === 'staleRequest' || kind === 'sessionExpired' ? 409 : 503;
}
