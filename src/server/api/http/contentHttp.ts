import type { OutgoingHttpHeaders } from 'node:http';
import type { Principal } from '../../../config/tokensFile.js';
import { Deadline } from '../../../driver/deadline.js';
import {
  checkRange,
  requireMembers,
  optional,
  checkMoment,
  checkLeaseId,
} from '../../../protocol/argumentChecks.js';
import { checkFileName } from '../../../protocol/fileInput.js';
import type { Moment } from '../../../protocol/history.js';
import { InputError } from '../../../protocol/inputError.js';
import {
  type KeyRecord,
  type KeyStep,
  TTL_MS_MIN,
  TTL_MS_MAX,
  type TransactionOutcome,
} from '../../../protocol/records.js';
import { isShort } from '../../../util/slices/values.js';
import { codingOf } from '../../../wire/http/body.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { bodyStream, sendStream } from '../../../wire/http/streams.js';
import { blockErrorOf } from '../../blocks/clusterBlocks.js';
import { checkKey } from '../../../protocol/keyInput.js';
import { type RequestContext, untimed } from '../../service/context.js';
import { receiveValue } from '../../service/receivedValue.js';
import type { Services } from '../../service/services.js';
import { bytePartsOf } from '../../stateMachine/longValues.js';
import { addHeaders } from '../addedHeaders.js';
import type { Route } from '../apis.js';
import { noteOf } from '../notes.js';
import { conditionOf, entityTag } from './conditions.js';
import {
  answerFailure,
  answerError,
  queryOf,
  sendJsonPieces,
  decoded,
  timeoutIn,
  requestIdOf,
} from './jsonCall.js';
import { SharedJson } from './sharedJson.js';

const VALUES = '/values/';
const FILES = '/files/';
const BYTES = 'application/octet-stream';
const METHODS: ReadonlySet<string | undefined> = new Set(['GET', 'HEAD', 'PUT', 'DELETE']);
/** What users have stored must never run as a page of this origin, which has the dashboard and its token. */
const NO_PAGE = { 'Content-Security-Policy': "sandbox; default-src 'none'" };

/** A parsed request. Only a read has `at`, and only a write has `ifRevision`. */
interface Target {
  readonly name: string;
  readonly at: Moment | undefined;
  readonly ifRevision: number | undefined;
  readonly context: RequestContext;
}

/** The value of a key at `/values/KEY` and the content of a file at `/files/NAME`, as plain bytes, on every server. */
export class ContentHttp implements Route {
  readonly needs = {
    'GET /values/*': 'prefix read',
    'PUT /values/*': 'prefix write',
    'DELETE /values/*': 'prefix write',
    'GET /files/*': 'prefix read',
    'PUT /files/*': 'prefix write',
    'DELETE /files/*': 'prefix write',
  } as const;
  private readonly shared = new SharedJson();

  constructor(
    private readonly services: Pick<Services, 'keys' | 'records' | 'contents'>,
    private readonly bodyBytesMax: number,
  ) {}

  matches(path: string): boolean {
    return path.startsWith(VALUES) || path.startsWith(FILES);
  }

  evaluatesConditions(): boolean {
    return true;
  }

  handle(call: HttpCall, principal: Principal): void {
    const { method } = call.request;
    const isFile = call.path.startsWith(FILES);
    call.begin(isFile ? 'files' : 'values', METHODS.has(method) ? String(method) : 'unknown');
    if (!METHODS.has(method))
      call.text(
        405,
        `Method not allowed; use GET, PUT (curl -T FILE) or DELETE.${isFile ? '' : ' Lists of strings are changed with POST at /keys/KEY.'}`,
        {
          Allow: 'GET, HEAD, PUT, DELETE',
        },
      );
    else
      (isFile ? this.file(call, principal) : this.value(call, principal)).catch((error: unknown) => {
        if (call.isGone) return;
        // The rest of an upload is not read.
        if (isFile && method === 'PUT') addHeaders(call.reply, { Connection: 'close' });
        (blockErrorOf(error) === undefined ? answerFailure : answerError)(call, error);
      });
  }

  private async value(call: HttpCall, principal: Principal): Promise<void> {
    const { keys, records } = this.services;
    const isPut = call.request.method === 'PUT';
    const { name, at, ifRevision, context } = targetOf(
      call,
      principal,
      VALUES,
      isPut ? ['lease', 'ttl_ms'] : [],
    );
    const key = checkKey(name);
    const condition = ifRevision === undefined ? {} : { ifRevision };
    if (call.isRead) {
      const [record] = (await records.getRecords({ files: [], keys: [key] }, at, context)).keys;
      if (record === undefined || 'removed' in record) call.text(404, 'There is no such key.');
      else await this.sendValue(call, record);
    } else if (isPut) {
      const expiry = expiryIn(queryOf(call));
      const body = await untimed(
        new Promise<Buffer | string>((resolve) =>
          call.readBody({ bytesMax: this.bodyBytesMax, format: 'attachment' }, resolve),
        ),
        context,
      );
      if (queryOf(call).has('timeout_ms')) context.deadline?.spend(call.ticket.waitedMs);
      if (typeof body === 'string')
        throw new InputError('the body is not compressed as its Content-Encoding says');
      answerWrite(
        call,
        await records.transact([{ key, ...condition, ...receiveValue(body), ...expiry }], undefined, context),
      );
    } else if (ifRevision !== undefined)
      answerWrite(call, await records.transact([{ key, ifRevision, delete: true }], undefined, context));
    else if (await keys.delete(key, context)) call.nothing();
    else call.text(404, 'There is no such key.');
  }

  private async sendValue(call: HttpCall, { value, encoding, revision }: KeyRecord): Promise<void> {
    const headers = headersOf(revision);
    if (typeof value !== 'string' && encoding === undefined)
      sendJsonPieces(call, 200, this.shared.of(value, call.budgets.caches), headers);
    else {
      const type = encoding === undefined ? 'text/plain; charset=utf-8' : BYTES;
      const parts = (): Iterable<Buffer> => bytePartsOf(value, encoding);
      await call.sendPieces(200, type, isShort(value) ? [...parts()] : parts, headers);
    }
  }

  private async file(call: HttpCall, principal: Principal): Promise<void> {
    const { contents, records } = this.services;
    const { name, at, ifRevision, context } = targetOf(call, principal, FILES, []);
    const file = checkFileName('the name of the file', name);
    const { method, headers } = call.request;
    if (method === 'PUT') {
      if (codingOf(call.request) !== 'identity')
        throw new InputError('send the content without Content-Encoding');
      const upload = { chunks: bodyStream(call), bytes: Number(headers['content-length'] ?? 0), ifRevision };
      answerWrite(call, await contents.write(file, upload, context));
      return;
    }
    const record = await contents.find(file, at, context);
    if (record === undefined && ifRevision === undefined && context.request === undefined)
      call.text(404, 'There is no such file.');
    else if (record === undefined || method === 'DELETE')
      answerWrite(
        call,
        await records.transact(
          [{ file, ...(ifRevision !== undefined && { ifRevision }), delete: true }],
          undefined,
          context,
        ),
      );
    else {
      const contentHeaders = {
        ...headersOf(record.revision),
        'Content-Type': BYTES,
        'Content-Disposition': 'attachment',
      };
      if (!call.answersPrecondition(contentHeaders))
        await sendStream(call, contentHeaders, method === 'HEAD' ? [] : contents.read(record, context));
    }
  }
}

/** Unknown parameters are refused, because a misspelled `at` or `lease` must not be ignored. @throws InputError */
function targetOf(call: HttpCall, principal: Principal, root: string, parameters: readonly string[]): Target {
  const { isRead } = call;
  const query = queryOf(call);
  requireMembers('the query', Object.fromEntries(query), ['timeout_ms', ...(isRead ? ['at'] : parameters)]);
  // RFC 9110, section 14.5: a part must not replace the whole.
  if (call.request.headers['content-range'] !== undefined)
    throw new InputError('an upload cannot be resumed; send it whole, without Content-Range');
  return {
    name: decoded(call.path.slice(root.length), 'the name'),
    // In a query, the plus sign of a time zone reads as a space.
    at: optional(query.get('at')?.replace(' ', '+'), checkMoment),
    ifRevision: isRead ? undefined : conditionOf(call),
    context: {
      principal,
      caller: call,
      deadline: new Deadline(timeoutIn(query)),
      request: isRead ? undefined : requestIdOf(call),
      note: noteOf(call),
    },
  };
}

/** @throws InputError */
function expiryIn(query: URLSearchParams): Pick<KeyStep, 'lease' | 'ttl_ms'> {
  const lease = query.get('lease');
  const ttlMs = query.get('ttl_ms');
  if (lease !== null && ttlMs !== null) throw new InputError('give either lease or ttl_ms, not both');
  if (lease !== null) return { lease: checkLeaseId(lease) };
  return ttlMs === null ? {} : { ttl_ms: checkRange('ttl_ms', Number(ttlMs), TTL_MS_MIN, TTL_MS_MAX) };
}

function answerWrite(call: HttpCall, outcome: TransactionOutcome): void {
  if (!outcome.applied)
    call.text(412, 'The condition in If-Match or If-None-Match is false; nothing was done.');
  else call.nothing(call.request.method === 'PUT' ? entityTag(outcome.revision) : {});
}

function headersOf(revision: number): OutgoingHttpHeaders {
  return { ...entityTag(revision), ...NO_PAGE };
}
