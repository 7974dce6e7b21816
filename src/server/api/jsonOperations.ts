// The operations whose arguments and results have one JSON form. HTTP and XML-RPC both serve this table.
import type { ServerOptions } from '../../config/options.js';
import type { Principal } from '../../config/tokensFile.js';
import { ALL_CHANGES } from '../../protocol/allChanges.js';
import { BACKUP_HEADER, decodeBackupReport } from '../../protocol/backupReport.js';
import { type RequestId, TIMEOUT_MS_MAX } from '../../protocol/command.js';
import { HISTORY_BYTES_MAX, RENEWED_LEASES_MAX } from '../../protocol/history.js';
import { InputError } from '../../protocol/inputError.js';
import { TTL_MS_MIN, TTL_MS_MAX } from '../../protocol/records.js';
import { HttpCall } from '../../wire/http/httpCall.js';
import type { WaitKind } from '../admission/waitPolicy.js';
import {
  checkTimeout,
  requestIdFrom,
  checkRange,
  checkBound,
  checkPageLimit,
} from '../service/argumentChecks.js';
import { type Caller, deadlineOf, type RequestContext, runJob } from '../service/context.js';
import type { HistoryService } from '../service/historyService.js';
import type { LeaseService } from '../service/leaseService.js';
import {
  type JsonObject,
  requireMembers,
  checkNames,
  optional,
  checkMoment,
  checkArchivedNames,
  checkChangeQuery,
  checkSteps,
  checkUnchanged,
  checkVersionQuery,
  checkSpace,
  checkLeaseId,
  checkActivityQuery,
  checkChangesPosition,
} from '../service/revisionInput.js';
import type { RecordService } from '../service/recordService.js';
import type { Services } from '../service/services.js';
import type { Needs } from './access.js';
import { noteOf } from './notes.js';
import type { TokenService } from '../service/tokenService.js';

export interface JsonOperation {
  /** The name of the XML-RPC method without its prefix, which is also the label in the metrics. */
  readonly name: string;
  /** The name of that method's only parameter. */
  readonly parameter: string;
  /** The path that takes the same argument by POST. */
  readonly path: `/${string}`;
  readonly needs: Needs;
  /** How the call waits for memory. @default like any other */
  readonly waitsAs?: WaitKind;
  /** The members of the argument, besides `timeout_ms`. Only an operation with `request` takes a request id. */
  readonly members: readonly string[];
  /** A valid argument, for error messages. */
  readonly example: string;
  readonly help: string;
  readonly run: (given: JsonObject, context: RequestContext) => Promise<object>;
}

/**
 * Builds the request context, and runs the operation.
 * @param header the request id of an `Idempotency-Key` header
 * @throws InputError, ServiceError; at once or as a rejection
 */
export function runOperation(
  { name, members, run }: JsonOperation,
  given: JsonObject,
  principal: Principal,
  caller: Caller,
  header?: RequestId,
): Promise<object> {
  requireMembers(name, given, [...members, 'timeout_ms']);
  const request = given['request'] ?? undefined;
  if (request !== undefined && header !== undefined)
    throw new InputError('give the request id either as "request" or as Idempotency-Key, not as both');
  const deadline = deadlineOf(caller, optional(given['timeout_ms'], checkTimeout));
  const context = {
    principal,
    caller,
    deadline,
    note: noteOf(caller),
    request: request === undefined ? header : requestIdFrom(request),
  };
  if (members.includes('request')) return run(given, context);
  let warning: string | undefined;
  return run(given, { ...context, warn: (text) => (warning = text) }).then((result) =>
    warning === undefined ? result : { ...result, warning },
  );
}

export function jsonOperations(
  { records, history, leases, tokens }: Pick<Services, 'records' | 'history' | 'leases' | 'tokens'>,
  names: ServerOptions['names'],
): JsonOperation[] {
  return [
    ...revisionOperations(records, names),
    ...historyOperations(history),
    ...leaseOperations(leases),
    ...tokenOperations(tokens),
  ];
}

function revisionOperations(service: RecordService, names: ServerOptions['names']): JsonOperation[] {
  return [
    {
      name: 'getrecords',
      parameter: 'names',
      path: '/records',
      needs: 'prefix read',
      members: ['files', 'keys', 'at'],
      example: '{"files": ["a.txt"], "keys": ["color"]}',
      help:
        'Takes {files, keys}, lists of names, and gives {revision, files, keys} with a record for each name, all of one ' +
        'moment, which at may put into the past. A revision is a decimal string, and the value of a key is JSON text.',
      run: (given, context) =>
        service.getRecords(checkNames(given), optional(given['at'], checkMoment), context),
    },
    {
      name: 'getchanges',
      parameter: 'query',
      path: '/feed',
      needs: 'prefix read',
      members: [
        'of',
        'prefix',
        'name',
        'cursor',
        'limit',
        'wait_ms',
        'at',
        'every_change',
        'binary_names',
        'partial',
        'archive',
      ],
      example: '{"of": "keys", "prefix": "config/"}',
      help:
        'Takes {of, prefix or name, cursor, limit, wait_ms}, where of is "files" or "keys", and gives {records, revision, cursor, ' +
        'more}. Without a cursor it lists the prefix; with the last cursor it continues, and then gives what has ' +
        'changed. Whenever more is false, the records so far equal the store at that revision. With at it lists the past, ' +
        'and with every_change it skips no intermediate value.',
      run: (given, context) =>
        service.getChanges(
          checkChangeQuery(given),
          checkRange('wait_ms', given['wait_ms'] ?? 0, 0, TIMEOUT_MS_MAX),
          context,
        ),
    },
    {
      name: 'transact',
      parameter: 'transaction',
      path: '/transactions',
      needs: 'prefix write',
      members: ['steps', 'epoch', 'unchanged', 'request'],
      example: '{"steps": [{"key": "color", "ifRevision": 0, "value": "red"}]}',
      help:
        'Takes {steps, epoch, request}, and performs all steps or none. A step has file or key, may have the condition ' +
        'ifRevision, and has at most one action: hashlist, value (JSON text, perhaps with ttl_ms or lease), restore, delete ' +
        'or renew. Gives {applied, revision}, or {applied, failed} with the position of the failed step.',
      run: async (given, context) => {
        const steps = runJob(context.caller, checkSteps(given['steps'], names));
        return service.transact(
          steps instanceof Promise ? await steps : steps,
          numberIn(given, 'epoch', Number.MAX_SAFE_INTEGER),
          context,
          checkUnchanged(given['unchanged']),
        );
      },
    },
    {
      name: 'deleteprefix',
      parameter: 'query',
      path: '/delete-prefix',
      needs: 'prefix write',
      members: ['prefix', 'all', 'request'],
      example: '{"prefix": "jobs/"}',
      help: 'Takes {prefix, all, request}, atomically deletes the keys with that prefix, and gives {deleted}, their number.',
      run: async ({ prefix, all }, context) => {
        if (prefix === '' && all !== true)
          throw new InputError('the prefix is empty; to delete every key, also set all to true');
        return { deleted: await service.deletePrefix(checkBound('prefix', prefix), context) };
      },
    },
  ];
}

function historyOperations(service: HistoryService): JsonOperation[] {
  return [
    {
      name: 'getversions',
      parameter: 'query',
      path: '/versions',
      needs: 'prefix read',
      members: ['of', 'name', 'before', 'limit'],
      example: '{"of": "files", "name": "a.txt"}',
      help: 'Takes {of, name, before, limit}, and gives {versions, more, oldest}: the records of one name, newest first.',
      run: (given, context) => service.versions(checkVersionQuery(given), context),
    },
    {
      name: 'getactivity',
      parameter: 'query',
      path: '/history/activity',
      needs: 'prefix read',
      members: ['of', 'prefix', 'since', 'limit', 'by', 'by_kind', 'by_note'],
      example: '{"of": "files", "prefix": "photos/"}',
      help: 'Takes {of, prefix, since, limit, by, by_kind, by_note}, and gives {bursts, more, oldest, truncated}: a summary of the recent changes, newest first.',
      run: (given, context) => service.activity(checkActivityQuery(given), context),
    },
    {
      ...ALL_CHANGES,
      parameter: 'query',
      needs: 'backup',
      members: ['after', 'timeline'],
      example: '{}',
      help: 'Takes {after, timeline} of the previous page, or {} to begin now, and gives {records, timestamps, revision, timeline, more}: every change of files and keys, in order.',
      run: (given, context) => {
        const header =
          context.caller instanceof HttpCall ? context.caller.request.headers[BACKUP_HEADER] : undefined;
        return service.allChanges(checkChangesPosition(given), context, decodeBackupReport(header));
      },
    },
    {
      name: 'previewforget',
      parameter: 'query',
      path: '/history/preview-forget',
      needs: 'operate',
      members: ['seconds'],
      example: '{"seconds": 7776000}',
      help: 'Takes {seconds}, and gives {versions, retained}: the old versions of files that forgetDeleted with this age would discard.',
      run: ({ seconds }, context) =>
        service.previewForget(1000 * checkRange('seconds', seconds, 0, 2 ** 31 - 1), context),
    },
    {
      name: 'gethistory',
      parameter: 'options',
      path: '/history',
      needs: 'prefix read',
      members: ['prefix', 'name', 'noted'],
      example: '{}',
      help: 'Takes {prefix or name, noted}, and gives {revision, files, keys, files_for_ms}: the budget, size and oldest revision of each history.',
      run: (given, context) => service.status(context, checkArchivedNames(given)),
    },
    {
      name: 'keephistory',
      parameter: 'settings',
      path: '/history/keep',
      needs: 'operate',
      members: ['files_bytes', 'keys_bytes', 'files_for_ms', 'keys_for_ms', 'request'],
      example: '{"files_bytes": 16777216, "keys_bytes": 16777216}',
      help: 'Takes {files_bytes, keys_bytes, files_for_ms, keys_for_ms, request}, changes the given settings, and answers as gethistory.',
      run: (given, context) => {
        const settings = {
          files_bytes: numberIn(given, 'files_bytes', HISTORY_BYTES_MAX),
          keys_bytes: numberIn(given, 'keys_bytes', HISTORY_BYTES_MAX),
          files_for_ms: numberIn(given, 'files_for_ms', Number.MAX_SAFE_INTEGER),
          keys_for_ms: numberIn(given, 'keys_for_ms', Number.MAX_SAFE_INTEGER),
        };
        if (Object.values(settings).every((value) => value === undefined))
          throw new InputError('give at least one of files_bytes, keys_bytes, files_for_ms and keys_for_ms');
        return service.keep(settings, context);
      },
    },
    {
      name: 'compacthistory',
      parameter: 'query',
      path: '/history/compact',
      needs: 'operate',
      members: ['of', 'at'],
      example: '{"of": "keys", "at": 120}',
      help: 'Takes {of, at}, discards the history before that moment, by default all of it, and answers as gethistory.',
      // Here null does not count as omitted, because a missing limit would discard more than was meant.
      run: ({ of, at }, context) =>
        service.compact(
          of === undefined ? ['files', 'keys'] : [checkSpace(of)],
          at === undefined ? at : checkMoment(at),
          context,
        ),
    },
    {
      name: 'holdhistory',
      parameter: 'query',
      path: '/history/hold',
      needs: 'prefix write',
      members: ['of', 'prefix', 'name', 'at'],
      example: '{"of": "files", "prefix": "photos/", "at": 120}',
      help: 'Takes {of, prefix or name, at}, keeps that moment readable while these names are reverted, and gives {revision, for_ms}.',
      run: (given, context) => service.hold(checkChangeQuery(given), checkMoment(given['at']), context),
    },
  ];
}

function leaseOperations(service: LeaseService): JsonOperation[] {
  const example = '{"id": "7587869213154821"}';
  return [
    {
      name: 'grantlease',
      parameter: 'lease',
      path: '/leases/grant',
      needs: 'prefix write',
      members: ['ttl_ms', 'request'],
      example: '{"ttl_ms": 10000}',
      help: 'Takes {ttl_ms, request}, and gives {id, ttl_ms}. The keys of a lease vanish together when it is not renewed in time.',
      run: (given, context) =>
        service.grant(checkRange('ttl_ms', given['ttl_ms'], TTL_MS_MIN, TTL_MS_MAX), context),
    },
    {
      name: 'renewlease',
      parameter: 'lease',
      path: '/leases/renew',
      needs: 'prefix write',
      members: ['id'],
      example,
      help: 'Takes {id}, restarts the time to live of that lease, and gives {id, ttl_ms}.',
      run: ({ id }, context) => service.renew(checkLeaseId(id), context),
    },
    {
      name: 'renewleases',
      parameter: 'leases',
      path: '/leases/renew-many',
      needs: 'prefix write',
      waitsAs: 'renewal',
      members: ['ids'],
      example: '{"ids": ["7587869213154821"]}',
      help: 'Takes {ids}, renews these leases, and gives {ended}, the ids of those that no longer exist.',
      run: async (given, context) => {
        const list = given['ids'];
        if (!Array.isArray(list) || list.length > RENEWED_LEASES_MAX)
          throw new InputError(`ids must be a list of at most ${RENEWED_LEASES_MAX} lease ids`);
        const ids = list.map((id) => checkLeaseId(id));
        const times = await service.renewAll(ids, context);
        return { ended: ids.filter((_id, at) => times[at] === undefined) };
      },
    },
    {
      name: 'revokelease',
      parameter: 'lease',
      path: '/leases/revoke',
      needs: 'prefix write',
      members: ['id', 'request'],
      example,
      help: 'Takes {id, request}, removes that lease with its keys, and gives {deleted}, the number of those keys.',
      run: async ({ id }, context) => ({ deleted: await service.revoke(checkLeaseId(id), context) }),
    },
    {
      name: 'getleases',
      parameter: 'query',
      path: '/leases',
      needs: 'prefix read',
      members: ['id', 'after', 'limit'],
      example,
      help: 'Takes {after, limit} for a page of leases, or {id} for one lease with its keys, and gives {leases, more}.',
      run: async ({ id = null, after, limit }, context) =>
        id === null
          ? service.list(optional(after, checkLeaseId), checkPageLimit(limit), context)
          : { leases: [await service.get(checkLeaseId(id), context)], more: false },
    },
  ];
}

function tokenOperations(service: TokenService): JsonOperation[] {
  const digest = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08';
  return [
    {
      name: 'gettokens',
      parameter: 'options',
      path: '/tokens',
      needs: 'peer',
      members: [],
      example: '{}',
      help: 'Takes {}, and gives {replicated, tokens, unanswered}: the tokens of the cluster and of the files of its servers, with their last uses.',
      run: (_given, context) => service.list(context),
    },
    {
      name: 'addtokens',
      parameter: 'query',
      path: '/tokens/add',
      needs: 'peer',
      members: ['tokens'],
      example: `{"tokens": [{"digest": "${digest}", "name": "laptop", "permissions": "write"}]}`,
      help: 'Takes {tokens}, each with digest, name, permissions and perhaps expires_at, adds or replaces those that are not revoked, and gives {applied}.',
      run: ({ tokens }, context) => service.add(tokens, context).then(() => ({ applied: true })),
    },
    {
      name: 'removetokens',
      parameter: 'query',
      path: '/tokens/remove',
      needs: 'peer',
      members: ['digests'],
      example: `{"digests": ["${digest}"]}`,
      help: 'Takes {digests}, revokes these tokens for ever, also if they are lines of a file, and gives {applied}.',
      run: ({ digests }, context) => service.remove(digests, context).then(() => ({ applied: true })),
    },
  ];
}

function numberIn(given: JsonObject, name: string, most: number): number | undefined {
  const value = given[name] ?? undefined;
  return value === undefined ? value : checkRange(name, value, 0, most);
}
