import type { Principal } from '../../../config/tokensFile.js';
import { Deadline } from '../../../driver/deadline.js';
import { checkKeyQuery } from '../../../protocol/argumentChecks.js';
import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { Sliced } from '../../../util/slices/sliced.js';
import type { KeyStep } from '../../../protocol/records.js';
import { deadlineOf, type RequestContext } from '../../service/context.js';
import { refuseForeignOptions } from '../foreignOptions.js';
import { noteOf } from '../notes.js';
import { entityTag, conditionOf } from './conditions.js';
import {
  answerFailure,
  jsonObjectOf,
  readJson,
  requestIdOf,
  sendJson,
  sendJsonPieces,
  sendLongJson,
  timeoutIn,
  decoded,
} from './jsonCall.js';
import { checkKey } from '../../../protocol/keyInput.js';
import type { KeyValueService } from '../../service/keyValueService.js';
import type { RecordService } from '../../service/recordService.js';
import { isListOfStrings, SharedJson } from './sharedJson.js';
import type { Route } from '../apis.js';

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
    'GET /keys': 'prefix read',
    'GET /keys/*': 'prefix read',
    'POST /keys/*': 'prefix write',
    'DELETE /keys/*': 'prefix write',
    'POST /sessions': 'prefix write',
  } as const;
  private readonly shared = new SharedJson();

  constructor(
    private readonly service: KeyValueService,
    private readonly records: Pick<RecordService, 'revisionOfKey' | 'transact'>,
    private readonly bodyBytesMax: number,
  ) {}

  matches(path: string): boolean {
    return path.startsWith(PREFIX) || path === LIST || path === SESSIONS;
  }

  evaluatesConditions(path: string): boolean {
    return path.startsWith(PREFIX);
  }

  handle(call: HttpCall, principal: Principal): void {
    const fail = (error: unknown): void => answerFailure(call, error);
    const { method, url = '' } = call.request;
    const [path, query] = splitOnce(url, '?');
    call.begin('keys', METHODS.has(method) ? String(method) : 'unknown');
    if (path === SESSIONS) {
      if (method === 'POST') this.openSession(call, principal, query).catch(fail);
      else call.text(405, 'A session is opened with POST.', { Allow: 'POST' });
    } else if (path === LIST) {
      if (call.isRead) this.list(call, principal, query).catch(fail);
      else
        call.text(
          405,
          'Keys are listed with GET; PUT a plain value to /values/KEY, or POST a list to /keys/KEY.',
          { Allow: 'GET, HEAD' },
        );
    } else if (call.isRead) this.get(call, principal).catch(fail);
    else if (method === 'DELETE') this.delete(call, principal).catch(fail);
    else if (method === 'POST')
      readJson(
        call,
        this.bodyBytesMax,
        (text) => void this.change(call, principal, text).catch(fail),
        ' PUT a plain value to /values/KEY.',
      );
    else
      call.text(
        405,
        'Keys are read with GET, changed with POST and removed with DELETE; PUT a plain value to /values/KEY.',
        {
          Allow: 'GET, HEAD, POST, DELETE',
        },
      );
  }

  private async get(call: HttpCall, principal: Principal): Promise<void> {
    const { key, query } = targetOf(call);
    const context = contextOf(call, principal, query);
    await (isLocal(query) ? this.service.whenReplayed() : this.service.linearizeRead(key, context));
    const value = this.service.getLocal(key, context);
    if (value === undefined) call.text(404, NO_SUCH_KEY);
    else {
      const revision = this.records.revisionOfKey(key, context);
      const headers = revision === undefined ? undefined : entityTag(revision);
      if (isListOfStrings(value))
        sendJsonPieces(call, 200, this.shared.of(value, call.budgets.caches, '', '\n'), headers);
      else
        call.text(
          400,
          'The value under this key is not a list of strings; read it at /values/KEY, with POST /records or with a JSON message.',
        );
    }
  }

  private async list(call: HttpCall, principal: Principal, text: string): Promise<void> {
    // URLSearchParams would substitute U+FFFD for what it cannot decode, and no key would match.
    decoded(text, 'the query');
    const query = new URLSearchParams(text);
    const context = contextOf(call, principal, query);
    const asked = checkKeyQuery(listParametersOf(query));
    if (isLocal(query)) await this.service.whenReplayed();
    const page = isLocal(query)
      ? this.service.listLocal(asked, context)
      : await this.service.list(asked, context);
    sendLongJson(call, page);
  }

  private async openSession(call: HttpCall, principal: Principal, query: string): Promise<void> {
    const clientId = await this.service.openSession(contextOf(call, principal, checkQuery(query)));
    sendJson(call, 201, { clientId });
  }

  private async change(call: HttpCall, principal: Principal, text: string): Promise<void> {
    const { key, query } = targetOf(call);
    const context = writeContextOf(call, principal, query);
    const change = call.ticket.run(changeOf(text));
    const { type, strings } = change instanceof Promise ? await change : change;
    const ifRevision = conditionOf(call);
    if (ifRevision !== undefined) {
      if (type === 'APPEND')
        throw new InputError('an APPEND cannot be conditional; read the list, and PUT it with If-Match');
      await this.writeIf(call, { key, ifRevision, value: strings }, context);
      return;
    }
    if (type === 'PUT') await this.service.put(key, strings, context);
    else await this.service.append(key, strings, context);
    call.nothing();
  }

  private async delete(call: HttpCall, principal: Principal): Promise<void> {
    const { key, query } = targetOf(call);
    const context = writeContextOf(call, principal, query);
    const ifRevision = conditionOf(call);
    if (ifRevision !== undefined) await this.writeIf(call, { key, ifRevision, delete: true }, context);
    else if (await this.service.delete(key, context)) call.nothing();
    else call.text(404, NO_SUCH_KEY);
  }

  /** A conditional write is a transaction of one step. */
  private async writeIf(call: HttpCall, step: KeyStep, context: RequestContext): Promise<void> {
    const outcome = await this.records.transact([step], undefined, context);
    const isCreation = step.ifRevision === 0;
    if (!outcome.applied)
      call.text(412, `The key ${isCreation ? 'exists' : 'does not have this revision'}; nothing was done.`);
    else if (step.delete === undefined) call.nothing(entityTag(outcome.revision));
    else if (isCreation) call.text(404, NO_SUCH_KEY);
    else call.nothing();
  }
}

/** @throws InputError */
function targetOf({ request: { url = '' } }: HttpCall): { key: string; query: URLSearchParams } {
  const [path, query] = splitOnce(url, '?');
  return { key: checkKey(decoded(path.slice(PREFIX.length), 'the key')), query: checkQuery(query) };
}

/** @throws InputError */
function checkQuery(text: string): URLSearchParams {
  const query = new URLSearchParams(text);
  if (text !== '') refuseForeignOptions(Object.fromEntries(query), ['timeout_ms', 'consistency']);
  return query;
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

function writeContextOf(caller: HttpCall, principal: Principal, query: URLSearchParams): RequestContext {
  const deadline = deadlineOf(caller, query.has('timeout_ms') ? timeoutIn(query) : undefined);
  return { principal, caller, deadline, request: requestIdOf(caller), note: noteOf(caller) };
}

function contextOf(caller: HttpCall, principal: Principal, query: URLSearchParams): RequestContext {
  return { principal, caller, deadline: new Deadline(timeoutIn(query)) };
}

function isLocal(query: URLSearchParams): boolean {
  const consistency = query.get('consistency') ?? 'linearizable';
  if (consistency !== 'local' && consistency !== 'linearizable')
    throw new InputError('consistency must be "linearizable" (the default) or "local"');
  return consistency === 'local';
}

/** @throws InputError */
function* changeOf(text: string): Sliced<Change> {
  const body = yield* jsonObjectOf(text, '{"type": "PUT", "value": ["cat", "dog"]}');
  refuseForeignOptions(body);
  const { type, value } = body;
  const wanted = typeof type === 'string' ? type.toUpperCase() : '';
  if (wanted === 'PUT') {
    if (!isListOfStrings(value))
      throw new InputError('the value of a PUT must be a list of strings; PUT a plain value to /values/KEY');
    return { type: wanted, strings: value };
  }
  if (wanted === 'APPEND') {
    const strings = typeof value === 'string' ? [value] : value;
    if (!isListOfStrings(strings) || strings.length === 0)
      throw new InputError('the value of an APPEND must be a string, or a list of at least one');
    return { type: wanted, strings };
  }
  throw new InputError('type must be "PUT" or "APPEND"; PUT a plain value to /values/KEY');
}
