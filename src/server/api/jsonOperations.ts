// Joins the operations of `protocol/operations` with their services. HTTP and XML-RPC both serve the result.
import type { ServerOptions } from '../../config/options.js';
import type { Principal } from '../../config/tokensFile.js';
import {
  checkTimeout,
  type JsonObject,
  optional,
  requestIdFrom,
  requireMembers,
} from '../../protocol/argumentChecks.js';
import { BACKUP_HEADER, decodeBackupReport } from '../../protocol/backupReport.js';
import type { RequestId } from '../../protocol/command.js';
import { InputError } from '../../protocol/inputError.js';
import { checkMembers } from '../../protocol/operations/members.js';
import {
  memberNamesOf,
  type Operation,
  type OperationName,
  OPERATIONS,
} from '../../protocol/operations/operations.js';
import { HttpCall } from '../../wire/http/httpCall.js';
import { type Caller, deadlineOf, type RequestContext } from '../service/context.js';
import { historyHandlers } from '../service/historyService.js';
import { leaseHandlers } from '../service/leaseService.js';
import { recordHandlers } from '../service/recordService.js';
import type { Services } from '../service/services.js';
import { tokenHandlers } from '../service/tokenService.js';
import { noteOf } from './notes.js';

export interface JsonOperation extends Operation {
  /** The name of the XML-RPC method without its prefix, which is also the label in the metrics. */
  readonly name: string;
  readonly known: readonly string[];
  readonly run: (checked: never, context: RequestContext) => Promise<object>;
}

export function jsonOperations(
  { records, history, leases, tokens }: Pick<Services, 'records' | 'history' | 'leases' | 'tokens'>,
  names: ServerOptions['names'],
): JsonOperation[] {
  const handlers = {
    ...recordHandlers(records, names),
    ...historyHandlers(history, (caller) =>
      decodeBackupReport(caller instanceof HttpCall ? caller.request.headers[BACKUP_HEADER] : undefined),
    ),
    ...leaseHandlers(leases),
    ...tokenHandlers(tokens),
  };
  return Object.entries<Operation>(OPERATIONS).map(([name, operation]) => ({
    ...operation,
    name: name.toLowerCase(),
    known: [...memberNamesOf(operation), 'timeout_ms'],
    run: handlers[name as OperationName],
  }));
}

/**
 * Validates the argument, builds the request context, and runs the operation.
 * @param header the request id of an `Idempotency-Key` header
 * @throws InputError, ServiceError; at once or as a rejection
 */
export function runOperation(
  { name, known, members, effect, run }: JsonOperation,
  given: JsonObject,
  principal: Principal,
  caller: Caller,
  header?: RequestId,
): Promise<object> {
  requireMembers(name, given, known);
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
  const checked = checkMembers(members, given) as never;
  if (effect === 'write') return run(checked, context);
  let warning: string | undefined;
  return run(checked, { ...context, warn: (text) => (warning = text) }).then((result) =>
    warning === undefined ? result : { ...result, warning },
  );
}
