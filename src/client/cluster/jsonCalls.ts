// The calls that travel as JSON over HTTP: messages to the key/value service, and the routes that use revisions.
import { noteHeaders } from '../../protocol/authors.js';
import { OPERATIONS } from '../../protocol/operations/operations.js';
import { HttpError } from '../../wire/http/client.js';
import { lineOf } from '../../wire/http/idleTimeoutRequest.js';
import { errorTable, type FailureOutcome } from '../../protocol/errors.js';
import type { Step, UnchangedPrefix } from '../../protocol/records.js';
import type { RequestId, JsonValue, KeyPage } from '../../protocol/command.js';
import type { Protocol } from './caller.js';
import { denialOf } from './denials.js';
import { kindOfWord, readKind } from './errorText.js';
import {
  errorPage,
  lostCall,
  refusal,
  serviceFailure,
  tooLarge,
  type Attempt,
  type AttemptLimits,
  type Failure,
} from './failures.js';
import { warnOnce } from './warnings.js';
import type { ServerInfo } from './leaderFinder.js';
import { type ConnectionPool, extendLimits, type Page } from './pool.js';
import { jsonOf, type KeyPageQuery, unexpected } from './values.js';
import { isObject } from '../../util/objects.js';

/** The longest that a server lets a message wait. */
const SERVER_TIMEOUT_MS_MAX = 600_000;

/** A message to the key/value service. */
export type KeyValueMessage =
  | { readonly type: 'openSession' }
  | { readonly type: 'list'; readonly query: KeyPageQuery }
  | { readonly type: 'get'; readonly key: string }
  | { readonly type: 'delete'; readonly key: string; readonly request: RequestId | undefined }
  | {
      readonly type: 'put' | 'append';
      readonly key: string;
      /** The value as JSON, so that every attempt sends the same value even if the caller changes it in between. */
      readonly json: string;
      /** Undefined for servers that offer no sessions. */
      readonly request: RequestId | undefined;
    };

/** Messages, and transactions for the writes that a message cannot express. */
export const keyProtocol: Protocol<KeyValueMessage | RecordCall, MessageAnswer> = {
  attempt: (pool, server, call, limits) =>
    'path' in call ? sendRecordCall(pool, server, call, limits) : sendMessage(pool, server, call, limits),
  openSession: { type: 'openSession' },
  sessionIdIn,
};

export const recordProtocol: Protocol<RecordCall, MessageAnswer> = {
  attempt: sendRecordCall,
  openSession: { path: '/sessions', members: '' },
  sessionIdIn: (answer) => sessionIdIn((answer as { clientId: string }).clientId),
};

async function sendMessage(
  pool: ConnectionPool,
  server: ServerInfo,
  message: KeyValueMessage,
  usual: AttemptLimits,
): Promise<Attempt<MessageAnswer>> {
  const limits = extendLimits('json' in message ? message.json.length : 0, usual);
  const page = await pool.postJson(server, '/messages', textOf(message, limits.headMs), limits);
  if (!(page instanceof HttpError)) return readReply(page, message.type);
  if (page.code === 'EMSGSIZE')
    return { failure: tooLarge(page, 'read the key over HTTP, and split its value') };
  return { failure: denialOf(page) ?? lostCall(page) };
}

function textOf(message: KeyValueMessage, timeoutMs: number): string {
  const limits = `"timeout_ms":${serverTimeoutMs(timeoutMs)}`;
  if (message.type === 'openSession') return `{"type":"openSession","payload":{},${limits}}`;
  if (message.type === 'list') return `{"type":"list","payload":${JSON.stringify(message.query)},${limits}}`;
  const { type, key } = message;
  const value = 'json' in message ? `,"value":${message.json}` : '';
  const id = 'request' in message ? message.request : undefined;
  const request = id === undefined ? '' : `"request":${JSON.stringify(id)},`;
  return `{"type":"${type}","payload":{"key":${JSON.stringify(key)}${value}},${request}${limits}}`;
}

/** A call of a path that every server answers, whether it leads or not. */
export interface RecordCall {
  /** The note of this call alone. */
  readonly note?: string | undefined;
  readonly path: string;
  /** The members of the body as JSON, without the braces, so that every attempt sends the same values. */
  readonly members: string;
  readonly request?: RequestId | string | undefined;
  /** How long the server may wait for a change, in addition to the time limit of the attempt. */
  readonly waitMs?: number;
}

/** A member that every result of a path has. `/sessions` is the only other path. */
const RESULT_MEMBERS = new Map<string, string>(
  Object.values(OPERATIONS).map(({ path, result }) => [path, result.member]),
);

async function sendRecordCall(
  pool: ConnectionPool,
  server: ServerInfo,
  { path, members, request, note, waitMs = 0 }: RecordCall,
  usual: AttemptLimits,
): Promise<Attempt<MessageAnswer>> {
  const limits = extendLimits(members.length, usual);
  const timeoutMs = serverTimeoutMs(Math.min(limits.headMs, limits.timeoutMs - waitMs));
  const others = JSON.stringify({
    request,
    wait_ms: waitMs === 0 ? undefined : waitMs,
    timeout_ms: timeoutMs,
  });
  const target = path === '/sessions' ? `${path}?timeout_ms=${timeoutMs}` : path;
  const text = members === '' ? others : `{${members},${others.slice(1)}`;
  const page = await pool.postJson(
    server,
    target,
    text,
    { ...limits, headMs: limits.headMs + waitMs },
    noteHeaders(note),
  );
  if (page instanceof HttpError) return { failure: denialOf(page) ?? lostCall(page) };
  if (page.status !== 200 && page.status !== 201) return { failure: failedCall(page) };
  const result = parsed(page.text);
  if (!isObject(result) || !((RESULT_MEMBERS.get(path) ?? 'clientId') in result))
    throw unexpected(`a result of ${path}`);
  if ('warning' in result) warnOnce(String(result['warning']));
  return { value: result as MessageAnswer };
}

/**
 * Builds the call of a transaction for a request id.
 * @throws TypeError if JSON cannot represent the steps
 */
export function transactionCall(
  steps: readonly Step[],
  epoch?: number,
  unchanged?: UnchangedPrefix,
): (request: RecordCall['request']) => RecordCall {
  const guard = unchanged === undefined ? '' : `,"unchanged":${jsonOf(unchanged, 'unchanged')}`;
  const condition = epoch === undefined ? '' : `,"epoch":${jsonOf(epoch, 'epoch')}`;
  const members = `"steps":${jsonOf(steps, 'steps')}${condition}${guard}`;
  return (request) => ({ path: '/transactions', members, request });
}

/** The service's errors are plain text that begins with the error's word. */
function failedCall(page: Page): Failure {
  const error = new Error(page.text.trim());
  const kind = readKind(error.message);
  if (kind === undefined || kind === 'notAllowed') return failedPage(page);
  // A word such as `isCrashed` does not say whether the call had been accepted.
  const mayBeDone = Object.values(errorTable).some(
    (each) => each.word === errorTable[kind].word && each.outcome === 'unknown',
  );
  return serviceFailure(kind, error, mayBeDone ? 'unknown' : 'notDone');
}

/** Slightly shorter than the client's timeout, because the server's error is more informative than a timeout. */
function serverTimeoutMs(timeoutMs: number): number {
  return Math.min(SERVER_TIMEOUT_MS_MAX, Math.max(1, Math.floor(0.9 * timeoutMs)));
}

/** How much of an error page is shown. */
const ERROR_TEXT_LENGTH = 400;

/**
 * The content of a reply to a message. For a get, the value, or undefined for a missing key; undefined for a put or an
 * append; for a delete, whether the key existed; for a list, the page; for an opened session, its id.
 */
export type MessageAnswer = JsonValue | undefined;

type MessageType = KeyValueMessage['type'];

type Fields = Readonly<Record<string, unknown>>;

/**
 * Interprets the response to a message.
 *
 * @throws TypeError when it is not a reply of this service
 */
function readReply(page: Page, type: MessageType): Attempt<MessageAnswer> {
  const reply = replyIn(page);
  if (reply === undefined) return { failure: failedPage(page) };
  const payload = isObject(reply['payload']) ? reply['payload'] : undefined;
  switch (reply['code']) {
    case 'success':
      return { value: answerIn(payload, type) };
    case 'fail':
      if (payload?.['error'] !== 'notFound' || (type !== 'get' && type !== 'delete'))
        return { failure: failureIn(payload, type) };
      return { value: type === 'delete' ? false : undefined };
    case 'redirect':
      return { failure: redirectIn(payload) };
    default:
      throw unexpected('a reply to a message');
  }
}

/** The reply of the service, or undefined for any other response. A message that is refused has status 400. */
function replyIn({ status, text }: Page): Fields | undefined {
  if (status !== 200 && status !== 400) return undefined;
  const reply = parsed(text);
  if (isObject(reply)) return reply;
  if (status === 200) throw unexpected('a reply to a message');
  return undefined;
}

function failedPage({ status, text }: Page): Failure {
  const reason = lineOf(text, ERROR_TEXT_LENGTH);
  const error = new Error(reason === '' ? `HTTP status ${status}` : `HTTP status ${status}: ${reason}`);
  return denialOf(error, status) ?? errorPage(error, status);
}

/** The id in the answer to the opening of a session. @throws TypeError */
function sessionIdIn(answer: MessageAnswer): string {
  if (typeof answer !== 'string') throw unexpected('a session');
  return answer;
}

/** The page in the answer to a list. @throws TypeError */
export function pageIn(answer: MessageAnswer): KeyPage {
  const { keys, next } = isObject(answer) ? answer : {};
  const areKeys = Array.isArray(keys) && keys.every((key): key is string => typeof key === 'string');
  if (!areKeys || (next !== null && typeof next !== 'string')) throw unexpected('a page of keys');
  return { keys, next };
}

function answerIn(payload: Fields | undefined, type: MessageType): MessageAnswer {
  if (type === 'put' || type === 'append') return undefined;
  if (type === 'delete') return true;
  if (type === 'list') return payload as MessageAnswer;
  if (payload?.['encoding'] !== undefined)
    throw new TypeError('the value is bytes that are not UTF-8: read it with keys.getBytes of connect()');
  const value = payload?.[type === 'get' ? 'value' : 'clientId'];
  if (value === undefined) throw unexpected(type === 'get' ? 'a value' : 'a session');
  return value as JsonValue;
}

function failureIn(payload: Fields | undefined, type: MessageType): Failure {
  const { message, error, outcome } = payload ?? {};
  // Another implementation may have its own way of saying that it does not know this message type.
  if (type === 'openSession' && error === undefined)
    return refusal(new Error('the server opens no sessions'), 'notDone');
  if (typeof message !== 'string' || typeof error !== 'string' || !isOutcome(outcome))
    throw unexpected('a reply that says what failed');
  const kind = kindOfWord(error);
  return kind === undefined
    ? refusal(new Error(message), outcome)
    : serviceFailure(kind, new Error(message), outcome);
}

function redirectIn(payload: Fields | undefined): Failure {
  const { message, leader } = payload ?? {};
  const id = isObject(leader) ? leader['id'] : undefined;
  if (typeof message !== 'string' || typeof id !== 'number')
    throw unexpected('a redirection that names the leader');
  return { ...serviceFailure('notLeader', new Error(message), 'notDone'), leader: id };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function isOutcome(value: unknown): value is FailureOutcome {
  return value === 'notDone' || value === 'unknown';
}
