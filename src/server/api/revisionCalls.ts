import type { ServerOptions } from '../../config/options.js';
import type { Principal } from '../../config/tokensFile.js';
import type { Caller } from '../../node/pendingRequests.js';
import { TIMEOUT_MS_MAX, type RequestId, TIMEOUT_MS } from '../../protocol/command.js';
import { InputError } from '../../protocol/inputError.js';
import type { Records, ChangePage, TransactionOutcome } from '../../protocol/records.js';
import { inSlices } from '../../wire/slices/inSlices.js';
import { checkRange, requestIdFrom, checkTimeout } from '../service/commands.js';
import {
  type Members,
  requireMembers,
  checkNames,
  checkChangeQuery,
  checkSteps,
} from '../service/revisionInput.js';
import type { RevisionService } from '../service/revisionService.js';

/** Parses the arguments of `getrecords`, `getchanges` and `transact` in their JSON form, which HTTP and XML-RPC share. */
export class RevisionCalls {
  constructor(
    private readonly service: RevisionService,
    private readonly names: ServerOptions['names'],
  ) {}

  getRecords(given: Members, principal: Principal, caller: Caller): Promise<Records> {
    requireMembers('getrecords', given, ['files', 'keys', 'timeout_ms']);
    return this.service.getRecords(checkNames(given), { principal, caller, timeoutMs: timeoutIn(given) });
  }

  getChanges(given: Members, principal: Principal, caller: Caller): Promise<ChangePage> {
    requireMembers('getchanges', given, ['of', 'prefix', 'name', 'cursor', 'limit', 'wait_ms', 'timeout_ms']);
    const waitMs = checkRange('wait_ms', given['wait_ms'] ?? 0, 0, TIMEOUT_MS_MAX);
    return this.service.getChanges(checkChangeQuery(given), waitMs, {
      principal,
      caller,
      timeoutMs: timeoutIn(given),
    });
  }

  /** @param header the request id of an `Idempotency-Key` header */
  async transact(
    given: Members,
    principal: Principal,
    caller: Caller,
    header?: RequestId,
  ): Promise<TransactionOutcome> {
    requireMembers('transact', given, ['steps', 'epoch', 'request', 'timeout_ms']);
    const [epoch, request] = [given['epoch'] ?? undefined, given['request'] ?? undefined];
    if (request !== undefined && header !== undefined)
      throw new InputError('give the request id either as "request" or as Idempotency-Key, not as both');
    const context = {
      principal,
      caller,
      timeoutMs: timeoutIn(given),
      request: request === undefined ? header : requestIdFrom(request),
    };
    const steps = inSlices(checkSteps(given['steps'], this.names));
    return this.service.transact(
      steps instanceof Promise ? await steps : steps,
      epoch === undefined ? undefined : checkRange('epoch', epoch, 0, Number.MAX_SAFE_INTEGER),
      context,
    );
  }
}

function timeoutIn(given: Members): number {
  return checkTimeout(given['timeout_ms'] ?? TIMEOUT_MS);
}
