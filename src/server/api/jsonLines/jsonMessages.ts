import { isDeepStrictEqual } from 'node:util';
import { UNRESTRICTED } from '../../../config/tokensFile.js';
import { checkKeyQuery, checkTimeout, requestIdFrom, optional } from '../../../protocol/argumentChecks.js';
import { InputError } from '../../../protocol/inputError.js';
import { addressOf } from '../../../wire/net/connections.js';
import type { ClientCall } from '../../../wire/http/clientCall.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { ReplyBody } from '../../../wire/http/slicedWrite.js';
import { errorTable, ServiceError, type LeaderAddress } from '../../../protocol/errors.js';
import { parseJson } from '../../../util/slices/parseJson.js';
import type { Sliced } from '../../../util/slices/sliced.js';
import { type JsonValue, type KeyPage, type RequestId } from '../../../protocol/command.js';
import type { KeyQuery } from '../../stateMachine/sortedKeys.js';
import type { Members } from '../../peers/members.js';
import { type Access, type Needs, refuse } from '../access.js';
import { refuseForeignOptions } from '../foreignOptions.js';
import { whenElsewhereOf } from '../forwarding.js';
import { jsonLine, readJson, requestIdOf, sendJsonPieces } from '../http/jsonCall.js';
import { checkKey, checkValue } from '../../../protocol/keyInput.js';
import { exposeRounding, notJson } from '../../../protocol/valueInput.js';
import { deadlineOf } from '../../service/context.js';
import type { KeyValueService } from '../../service/keyValueService.js';
import { SharedJson } from '../http/sharedJson.js';
import type { Route } from '../apis.js';
import { isObject } from '../../../util/objects.js';
import { noteOf } from '../notes.js';

/** The reply to a message (course assignment 001). In a `fail`, `error` and `outcome` are machine-readable. */
type JsonReply =
  | {
      readonly code: 'success';
      readonly payload?:
        | { readonly key: string; readonly value: JsonValue; readonly encoding?: 'base64' }
        | { readonly clientId: string }
        | KeyPage;
    }
  | {
      readonly code: 'fail';
      readonly payload: {
        readonly message: string;
        readonly key?: string;
        readonly error: string;
        readonly outcome: 'notDone' | 'unknown';
      };
    }
  | {
      readonly code: 'redirect';
      readonly payload: { readonly message: string; readonly leader: LeaderAddress };
    };

/** The parts of one server that its messages use. */
interface JsonMessagesParts {
  readonly service: KeyValueService;
  readonly members: Pick<Members, 'addressOf'>;
  readonly bodyBytesMax: number;
  readonly access?: Access | undefined;
}

/** The permission that each type of message requires. */
export const messageLevels: Readonly<Record<Message['type'], Needs>> = {
  get: 'prefix read',
  list: 'prefix read',
  put: 'prefix write',
  append: 'prefix write',
  delete: 'prefix write',
  openSession: 'prefix write',
};

type Fields = Readonly<Record<string, unknown>>;

const EXAMPLE = 'a message is {"type": "put", "payload": {"key": "k", "value": "v"}}';

/** Thrown for input that is not a JSON object, or has no payload. */
class NoMessageError extends InputError {
  override readonly name = 'NoMessageError';
}

/**
 * The key/value API of course assignment 001: one reply per JSON message, by `POST /messages` or as lines over TCP.
 * Values may be any JSON. A server that is not the leader redirects to the leader.
 */
export class JsonMessages implements Route {
  readonly needs = { 'POST /messages': 'prefix read' } as const;
  readonly lineBytesMax: number;
  private readonly shared = new SharedJson();

  constructor(private readonly parts: JsonMessagesParts) {
    this.lineBytesMax = parts.bodyBytesMax;
  }

  matches(path: string): boolean {
    return path === '/messages';
  }

  handle(call: HttpCall): void {
    if (call.request.method !== 'POST') {
      call.text(405, 'Messages are sent with POST.', { Allow: 'POST' });
      return;
    }
    readJson(call, this.parts.bodyBytesMax, (text) => {
      const read = postedMessageOf(text, call);
      void this.reply(read, call, 'messages').then(({ status, reply, refusal }) => {
        if (refusal !== undefined) refuse(call, refusal);
        else if (!call.isGone) sendJsonPieces(call, status, this.lineOf(reply, call));
      });
    });
  }

  /** Answers one line. */
  async answer(line: string, call: ClientCall): Promise<ReplyBody> {
    const { reply } = await this.reply(messageOf(line), call, 'lines');
    return this.lineOf(reply, call);
  }

  /** The reply as a line of JSON. A long value is serialized once for all its readers. */
  private lineOf(reply: JsonReply, { budgets }: ClientCall): ReplyBody {
    if (reply.code !== 'success' || reply.payload === undefined || !('value' in reply.payload))
      return jsonLine(reply);
    const { key, value, encoding } = reply.payload;
    const head = `{"code":"success","payload":{"key":${JSON.stringify(key)},"value":`;
    const tail = encoding === undefined ? '}}\n' : `,"encoding":"${encoding}"}}\n`;
    return this.shared.of(value, budgets.caches, head, tail);
  }

  private async reply(
    read: Sliced<Message>,
    call: ClientCall,
    surface: 'messages' | 'lines',
  ): Promise<{ status: 200 | 400; reply: JsonReply; refusal: ServiceError | undefined }> {
    const attempted = call.ticket.run(attempt(read));
    const { message, error } =
      attempted instanceof Promise
        ? await attempted.catch((refusal: unknown) => ({ message: undefined, error: refusal }))
        : attempted;
    call.begin(surface, message?.type ?? 'none');
    let refusal: ServiceError | undefined;
    const reply =
      message === undefined
        ? failureOf(call, error, undefined)
        : await this.perform(message, call).catch((reason: unknown) => {
            if (reason instanceof ServiceError && reason.kind === 'notAllowed') refusal = reason;
            return (
              redirectOf(reason, this.parts.members) ??
              failureOf(call, reason, message.type === 'get' ? message.key : undefined)
            );
          });
    call.answered(outcomeOf(reply));
    return { status: error instanceof NoMessageError ? 400 : 200, reply, refusal };
  }

  private async perform(message: Message, caller: ClientCall): Promise<JsonReply> {
    const { service, access } = this.parts;
    const principal =
      access?.check(caller, messageLevels[message.type], `the message ${message.type}`) ?? UNRESTRICTED;
    if (principal instanceof ServiceError) throw principal;
    const subject = 'key' in message ? message.key : 'query' in message ? message.query : undefined;
    const whenElsewhere = whenElsewhereOf(caller);
    const request = 'request' in message ? message.request : undefined;
    const deadline = deadlineOf(caller, message.timeoutMs);
    const context = { principal, caller, deadline, request, whenElsewhere, note: noteOf(caller) };
    if (whenElsewhere === 'redirect')
      await service.requireLeading('request' in message ? 'write' : 'read', subject, context);
    switch (message.type) {
      case 'openSession':
        return { code: 'success', payload: { clientId: await service.openSession(context) } };
      case 'list':
        return { code: 'success', payload: await service.list(message.query, context) };
      case 'put':
        await service.put(message.key, message.value, context);
        return { code: 'success' };
      case 'append':
        await service.append(message.key, [message.value], context);
        return { code: 'success' };
      case 'delete': {
        const { key } = message;
        const existed = await service.delete(key, context);
        return existed ? { code: 'success' } : noSuchKey(key);
      }
      case 'get': {
        const { key } = message;
        const found = await service.get(key, context);
        return found === undefined ? noSuchKey(key) : { code: 'success', payload: { key, ...found } };
      }
    }
  }
}

function redirectOf(error: unknown, members: JsonMessagesParts['members']): JsonReply | undefined {
  const leader =
    error instanceof ServiceError && error.leader !== null ? members.addressOf(error.leader) : undefined;
  if (leader === undefined) return undefined;
  const { id, host, port } = leader;
  const message = `this server does not lead; server ${id} at ${addressOf(leader)} does`;
  return { code: 'redirect', payload: { message, leader: { id, host, port } } };
}

function failureOf(call: ClientCall, error: unknown, key: string | undefined): JsonReply {
  if (error instanceof InputError) return failure(error.message, 'invalid', 'notDone', key);
  if (error instanceof ServiceError)
    return failure(error.message, errorTable[error.kind].word, error.outcome, key);
  call.internalError(error);
  return failure('the server could not answer this message', 'internal', 'unknown', key);
}

type Message = { readonly timeoutMs: number | undefined } & (
  | { readonly type: 'openSession' }
  | { readonly type: 'list'; readonly query: KeyQuery }
  | { readonly type: 'get'; readonly key: string }
  | { readonly type: 'delete'; readonly key: string; readonly request: RequestId | undefined }
  | {
      readonly type: 'put' | 'append';
      readonly key: string;
      readonly value: JsonValue;
      readonly request: RequestId | undefined;
    }
);

function* attempt(read: Sliced<Message>): Sliced<{ readonly message?: Message; readonly error?: unknown }> {
  try {
    return { message: yield* read };
  } catch (error) {
    return { error };
  }
}

function outcomeOf(reply: JsonReply): string {
  if (reply.code === 'fail') return reply.payload.error;
  return reply.code === 'success' ? 'ok' : reply.code;
}

/** @throws InputError */
function* postedMessageOf(text: string, call: HttpCall): Sliced<Message> {
  const query = (call.request.url ?? '').slice(call.path.length);
  if (query !== '') refuseForeignOptions(Object.fromEntries(new URLSearchParams(query)));
  return yield* messageOf(text, () => requestIdOf(call));
}

/**
 * @param named returns the request id from the Idempotency-Key header
 * @throws InputError
 */
function* messageOf(text: string, named: () => RequestId | undefined = () => undefined): Sliced<Message> {
  const fields = yield* parsed(text);
  refuseForeignOptions(fields, ['request', 'timeout_ms']);
  const type = typeof fields['type'] === 'string' ? fields['type'].toLowerCase() : undefined;
  if (type === 'opensession')
    return { type: 'openSession', timeoutMs: optional(fields['timeout_ms'], checkTimeout) };
  const payload = fields['payload'];
  if (!isObject(payload)) throw new NoMessageError(`the payload must be an object; ${EXAMPLE}`);
  if (type === 'list')
    return {
      type,
      query: checkKeyQuery(payload),
      timeoutMs: optional(fields['timeout_ms'], checkTimeout),
    };
  if (type !== 'get' && type !== 'put' && type !== 'append' && type !== 'delete')
    throw new InputError('type must be "get", "put", "append", "delete", "list" or "openSession"');
  refuseForeignOptions(payload);
  const common = {
    key: checkKey(payload['key']),
    timeoutMs: optional(fields['timeout_ms'], checkTimeout),
  };
  const request = requestOf(fields['request'], named());
  if (type === 'get') return { ...common, type };
  if (type === 'delete') return { ...common, type, request };
  return { ...common, type, request, value: checkValue(payload['value']) };
}

/**
 * The request id, which may be in the message, in the header, or in both.
 * @throws InputError when they differ
 */
function requestOf(within: unknown, beside: RequestId | undefined): RequestId | undefined {
  // Some libraries write null for a member that is not set.
  if (within === undefined || within === null) return beside;
  const request = requestIdFrom(within);
  if (beside !== undefined && !isDeepStrictEqual(request, beside))
    throw new InputError('Idempotency-Key and the request in the message differ: send only one of them');
  return request;
}

/** @throws NoMessageError */
function* parsed(text: string): Sliced<Fields> {
  let value: unknown;
  try {
    value = yield* parseJson(text, exposeRounding);
  } catch (error) {
    throw new NoMessageError(notJson('the message', text, error));
  }
  if (!isObject(value)) throw new NoMessageError(`a message must be an object; ${EXAMPLE}`);
  return value;
}

function noSuchKey(key: string): JsonReply {
  return failure('there is no such key', 'notFound', 'notDone', key);
}

function failure(
  message: string,
  error: string,
  outcome: 'notDone' | 'unknown',
  key: string | undefined,
): JsonReply {
  return { code: 'fail', payload: { message, ...(key === undefined ? {} : { key }), error, outcome } };
}
