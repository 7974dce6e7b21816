import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerOptions } from '../../config/options.js';
import { systemClock, systemDefer } from '../../node/clock.js';
import type { RequestId } from '../../protocol/command.js';
import { ServiceError } from '../../protocol/errors.js';
import { TooLargeError, InputError } from '../../protocol/inputError.js';
import type { ChangePage, Records, Step, TransactionOutcome } from '../../protocol/records.js';
import type { Caller } from '../../wire/http/httpCall.js';
import { inSlices } from '../../wire/slices/inSlices.js';
import { reserveForReply } from '../../wire/http/longReply.js';
import { tooMuchUnread } from '../../wire/http/message.js';
import type { Replica } from '../replica/replica.js';
import { ChangeReader } from '../revisions/changeReader.js';
import { ChangeWaiters } from '../revisions/changeWaiters.js';
import { ExpiryTimer } from '../revisions/expiry.js';
import { recordOf } from '../stateMachine/changeFeed.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { checkRange, checkTimeout, requestIdFrom, TIMEOUT_MS, TIMEOUT_MS_MAX } from './commands.js';
import type { KeyValueService, WaitOptions, WriteLimits } from './keyValueService.js';
import { checkChangeQuery, checkNames, checkSteps, requireMembers, type Members } from './revisionInput.js';

/** The size of the records in one answer of `getrecords`. A single record may be larger. */
const RECORDS_BYTES_MAX = 16 * 1024 * 1024;
/** The memory of a record's object. Its name and value are shared with the state. */
const RECORD_OBJECT_BYTES = 64;
const TIMELINE_ID_BYTES = 9;
/** While removals are overdue by more than this, transactions that write several expiring keys wait. */
const OVERDUE_MS_MAX = 250;
const OVERDUE_POLL_MS = 50;

/**
 * `getrecords`, `getchanges` and `transact` on any server, with arguments and results in their JSON form. Each method
 * rejects with a ServiceError or an InputError.
 */
export class RevisionService {
  constructor(
    private readonly state: ServiceState,
    private readonly reader: ChangeReader,
    private readonly writer: Pick<KeyValueService, 'transact'>,
    private readonly names: ServerOptions['names'],
    private readonly expiry: Pick<ExpiryTimer, 'overdueMs'>,
  ) {}

  async getRecords(given: Members, caller: Caller): Promise<Records> {
    requireMembers('getrecords', given, ['files', 'keys', 'timeout_ms']);
    const { files, keys } = checkNames(given);
    await this.reader.confirm(limitsOf(given, caller));
    const { state } = this;
    const bytes =
      files.reduce((sum, name) => sum + state.files.bytesAt(name), 0) +
      keys.reduce((sum, name) => sum + state.keys.bytesAt(name), 0);
    if (bytes > RECORDS_BYTES_MAX && files.length + keys.length > 1)
      throw new TooLargeError(
        `these records take ${bytes} bytes; at most ${RECORDS_BYTES_MAX} are allowed; ask for fewer names`,
      );
    admit(caller, files.length + keys.length);
    return {
      revision: state.revisions.current,
      files: files.map((name) => recordOf(state, 'files', name)) as Records['files'],
      keys: keys.map((name) => recordOf(state, 'keys', name)) as Records['keys'],
    };
  }

  async getChanges(given: Members, caller: Caller): Promise<ChangePage> {
    requireMembers('getchanges', given, ['of', 'prefix', 'name', 'cursor', 'limit', 'wait_ms', 'timeout_ms']);
    const waitMs = checkRange('wait_ms', given['wait_ms'] ?? 0, 0, TIMEOUT_MS_MAX);
    return this.reader.page(checkChangeQuery(given), waitMs, limitsOf(given, caller));
  }

  /** @param header the request id of an `Idempotency-Key` header */
  async transact(given: Members, caller: Caller, header?: RequestId): Promise<TransactionOutcome> {
    requireMembers('transact', given, ['steps', 'epoch', 'request', 'timeout_ms']);
    const [epoch, request] = [given['epoch'] ?? undefined, given['request'] ?? undefined];
    if (request !== undefined && header !== undefined)
      throw new InputError('give the request id either as "request" or as Idempotency-Key, not as both');
    const limits = {
      ...limitsOf(given, caller),
      request: request === undefined ? header : requestIdFrom(request),
    };
    const steps = inSlices(checkSteps(given['steps'], this.names));
    return this.run(
      steps instanceof Promise ? await steps : steps,
      epoch === undefined ? undefined : checkRange('epoch', epoch, 0, Number.MAX_SAFE_INTEGER),
      limits,
    );
  }

  /** Runs a transaction whose steps are valid. */
  async run(
    steps: readonly Step[],
    epoch: number | undefined,
    limits: WriteLimits,
  ): Promise<TransactionOutcome> {
    if (this.reader.isEnabled && !this.outpacesExpiry(steps))
      return this.writer.transact(steps, epoch, limits);
    const endsAt = performance.now() + limits.timeoutMs;
    await this.reader.confirm(limits);
    while (this.outpacesExpiry(steps)) {
      if (performance.now() + OVERDUE_POLL_MS >= endsAt)
        throw new ServiceError('overloaded', 'keys expire faster than they can be removed; try again later');
      await sleep(OVERDUE_POLL_MS, undefined, { ref: false });
    }
    const timeoutMs = Math.max(1, Math.round(endsAt - performance.now()));
    return this.writer.transact(steps, epoch, { ...limits, timeoutMs });
  }

  /** The revision of an existing key in this server's state; undefined below feature level 2. */
  revisionOfKey(key: string): number | undefined {
    const { keys, revisions } = this.state;
    return revisions.isEnabled ? revisions.of(keys.recordOf(key) ?? {}) : undefined;
  }

  /** A lock writes a single key, and so never waits. */
  private outpacesExpiry(steps: readonly Step[]): boolean {
    return this.expiry.overdueMs > OVERDUE_MS_MAX && steps.filter((step) => 'ttl_ms' in step).length > 1;
  }
}

/** Builds the service with its waiting calls and the expiry timer, and makes these two follow the replica. */
export function buildRevisionService(
  replica: Pick<Replica, 'node' | 'router' | 'state' | 'onChange' | 'status'>,
  writer: Pick<KeyValueService, 'transact'>,
  names: ServerOptions['names'],
): { readonly revisions: RevisionService; readonly waiters: ChangeWaiters; readonly expiry: ExpiryTimer } {
  const { node, router, state } = replica;
  const clock = systemClock;
  const requireRunning = (): void => node.requireRunning();
  const waiters = new ChangeWaiters({ changes: state.changes, clock, defer: systemDefer, requireRunning });
  const generateId = (): string => randomBytes(TIMELINE_ID_BYTES).toString('base64url');
  const { members } = replica.status;
  const membersIndex = (): number => members.announcedIndex ?? 0;
  const reader = new ChangeReader({
    state,
    router,
    waiters,
    clock,
    generateId,
    inSlices,
    membersIndex,
    admit,
  });
  members.onChange(() => {
    if (membersIndex() > 0) waiters.wakeAll();
  });
  const expiry = new ExpiryTimer(state.keys, node, clock);
  replica.onChange(() => {
    waiters.reconsider();
    expiry.reconsider();
  });
  return { revisions: new RevisionService(state, reader, writer, names, expiry), waiters, expiry };
}

/** @throws ServiceError */
function admit(caller: Caller, records: number): void {
  if (!reserveForReply(caller, records * RECORD_OBJECT_BYTES))
    throw new ServiceError('overloaded', tooMuchUnread);
}

function limitsOf(given: Members, caller: Caller): WaitOptions {
  return { timeoutMs: checkTimeout(given['timeout_ms'] ?? TIMEOUT_MS), caller };
}
