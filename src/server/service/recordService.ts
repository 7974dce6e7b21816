import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerOptions } from '../../config/options.js';
import { isAtLeast } from '../../config/tokensFile.js';
import { systemClock, systemDefer } from '../../driver/clock.js';
import { Deadline } from '../../driver/deadline.js';
import { TIMEOUT_MS } from '../../protocol/command.js';
import { ServiceError } from '../../protocol/errors.js';
import { doubtfulTimeText, type Moment, REMOVED_KEYS_MAX } from '../../protocol/history.js';
import { InputError, TooLargeError } from '../../protocol/inputError.js';
import { siblingProblem } from '../../protocol/prefixes.js';
import {
  type ChangePage,
  type Records,
  type Step,
  type TransactionOutcome,
  type NameSpace,
  type UnchangedPrefix,
  NAMES_MAX,
} from '../../protocol/records.js';
import { inSlices } from '../../util/slices/inSlices.js';
import { FREE_REPLY_BYTES } from '../../wire/replyMemory.js';
import type { Replica } from '../replica/replica.js';
import { ChangeReader } from '../revisions/changeReader.js';
import { ChangeWaiters } from '../revisions/changeWaiters.js';
import { ExpiryTimer } from '../revisions/expiry.js';
import { referToRecords } from '../revisions/referredValues.js';
import { recordOf, type ChangeQuery, selectorOf } from '../stateMachine/changeFeed.js';
import { revisionOfMoment, versionAt } from '../stateMachine/pastReads.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { buildAnswer } from './answerMemory.js';
import { removedCountIn } from './commandResults.js';
import { type RequestContext, runJob } from './context.js';
import { type Handlers, selectNames } from './handlers.js';
import { type KeyValueService, leasesIn } from './keyValueService.js';
import { requireAnyPrefix, requireName, permits, requireLease } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';
import { findDoubtfulChange, requireCertainTime } from './doubtfulTimes.js';
import { checkSteps, checkUnchanged } from './stepInput.js';

/** The size of the records in one answer of `getrecords`. A single record may be larger. */
const RECORDS_BYTES_MAX = 16 * 1024 * 1024;
/** The memory of a record's object. Its name and value are shared with the state. */
const RECORD_OBJECT_BYTES = 64;
const TIMELINE_ID_BYTES = 9;
/** While removals are overdue by more than this, transactions that write several expiring keys wait. */
const OVERDUE_MS_MAX = 250;
const OVERDUE_POLL_MS = 50;

/** Records, the change feed and transactions, on any server. Each method fails with a ServiceError or an InputError. */
export class RecordService {
  constructor(
    private readonly state: ServiceState,
    private readonly reader: ChangeReader,
    private readonly log: Pick<ReplicatedLog, 'propose' | 'linearizableRead'>,
    private readonly keys: Pick<KeyValueService, 'transact'>,
    private readonly expiry: Pick<ExpiryTimer, 'overdueMs'>,
  ) {}

  async getRecords(
    { files, keys }: Readonly<Record<NameSpace, readonly string[]>>,
    at: Moment | undefined,
    context: RequestContext,
  ): Promise<Records> {
    requireAnyPrefix(context, 'read');
    for (const name of files) requireName(context, 'read', 'files', name);
    for (const name of keys) requireName(context, 'read', 'keys', name);
    const objectBytes = (files.length + keys.length) * RECORD_OBJECT_BYTES;
    await this.log.linearizableRead(context);
    if (objectBytes > FREE_REPLY_BYTES) await context.caller.ticket?.reply.reserve(objectBytes);
    const state = this.state.requireContents();
    const records =
      at === undefined
        ? presentRecords(state, { files, keys })
        : await this.pastRecords({ files, keys }, at, context);
    referToRecords(context.caller, state.files, records.files);
    referToRecords(context.caller, state.keys, records.keys);
    return records;
  }

  /** The next page of a listing or change feed. With nothing to report, waits up to `waitMs` for a change. */
  async getChanges(query: ChangeQuery, waitMs: number, context: RequestContext): Promise<ChangePage> {
    const { state } = this;
    const { of, at } = query;
    requireName(context, 'read', of, query.prefix);
    // A busy prefix has a change close to every time, so a listing is not refused: it is the state of a revision.
    if (typeof at === 'string' && query.cursor === undefined) {
      await this.log.linearizableRead(context);
      const revision = await findDoubtfulChange(state, of, selectorOf(query), at, context);
      if (revision !== undefined) context.warn?.(doubtfulTimeText(revision, at));
    }
    const page = await this.reader.page(query, waitMs, context);
    if (of === 'files') referToRecords(context.caller, state.files, page.records);
    else referToRecords(context.caller, state.keys, page.records);
    return page;
  }

  /** Runs a transaction whose steps are valid. */
  async transact(
    steps: readonly Step[],
    epoch: number | undefined,
    context: RequestContext,
    unchanged?: UnchangedPrefix,
  ): Promise<TransactionOutcome> {
    requireAnyPrefix(context, 'write');
    if (unchanged !== undefined) await this.requireArchive(unchanged, context);
    if (!isAtLeast(context.principal.level, 'write')) for (const step of steps) requireStep(context, step);
    const leases = permits(context.principal, 'write', 'keys', '') ? [] : leasesIn(steps);
    if (leases.length === 0 && !this.outpacesExpiry(steps))
      return this.keys.transact(steps, epoch, context, unchanged);
    const { deadline = new Deadline(TIMEOUT_MS) } = context;
    const limited = { ...context, deadline };
    await this.log.linearizableRead(limited);
    for (const id of leases) requireLease(context, 'write', this.state.keys.leasedTo(id));
    while (this.outpacesExpiry(steps)) {
      if (deadline.leftMs <= OVERDUE_POLL_MS)
        throw new ServiceError('overloaded', 'keys expire faster than they can be removed; try again later');
      await sleep(OVERDUE_POLL_MS, undefined, { ref: false });
    }
    return this.keys.transact(steps, epoch, limited, unchanged);
  }

  /** An archive also proves that all servers know the condition. */
  private async requireArchive({ prefix }: UnchangedPrefix, context: RequestContext): Promise<void> {
    requireName(context, 'read', 'keys', prefix);
    await this.log.linearizableRead(context);
    if (this.state.keys.history.archived === undefined)
      throw new InputError(
        'the condition "unchanged" needs a history of keys with an archive; see history status',
      );
  }

  /** Atomically deletes the keys with a prefix, and returns their number. */
  async deletePrefix(prefix: string, context: RequestContext): Promise<number> {
    requireName(context, 'write', 'keys', prefix);
    if (prefix !== '' && !prefix.endsWith('/')) {
      await this.log.linearizableRead(context);
      const problem = siblingProblem(prefix, this.state.keys.withPrefix(prefix, REMOVED_KEYS_MAX) ?? []);
      if (problem !== undefined) throw new InputError(`${problem}. Nothing was deleted`);
    }
    const result = await this.log.propose({ type: 'kvDeletePrefix', prefix }, context);
    if (result === 'tooLarge')
      throw new TooLargeError(
        `more than ${REMOVED_KEYS_MAX} keys have this prefix, and none was deleted; delete longer prefixes first`,
      );
    return removedCountIn(result);
  }

  beginTimeline(context: RequestContext): Promise<void> {
    return this.reader.beginTimeline(context);
  }

  /** The revision of an existing key in this server's state; undefined while the state has no revisions. */
  revisionOfKey(key: string, context: RequestContext): number | undefined {
    requireName(context, 'read', 'keys', key);
    const { keys, revisions } = this.state;
    return revisions.isEnabled ? revisions.of(keys.recordOf(key) ?? {}) : undefined;
  }

  private async pastRecords(
    names: Readonly<Record<NameSpace, readonly string[]>>,
    at: Moment,
    context: RequestContext,
  ): Promise<Records> {
    const { state } = this;
    const spaces = ['files', 'keys'] as const;
    const named = spaces.filter((of) => names[of].length > 0);
    for (const of of named) {
      const selected = new Set(names[of]);
      await requireCertainTime(state, of, (name) => selected.has(name), at, context);
    }
    const revision = revisionOfMoment(state, named, at);
    const [files = [], keys = []] = spaces.map((of) =>
      names[of].map((name) => versionAt(state, of, name, revision)),
    );
    checkSize(
      files.length + keys.length,
      [...files, ...keys].reduce((sum, { bytes }) => sum + bytes, 0),
    );
    return {
      revision,
      files: files.map(({ record }) => record()),
      keys: keys.map(({ record }) => record()),
    } as Records;
  }

  /** A lock writes a single key, and so never waits. */
  private outpacesExpiry(steps: readonly Step[]): boolean {
    return this.expiry.overdueMs > OVERDUE_MS_MAX && steps.filter((step) => 'ttl_ms' in step).length > 1;
  }
}

/** Builds the service with its waiting calls and the expiry timer, and makes these two follow the replica. */
export function buildRecordService(
  replica: Pick<Replica, 'node' | 'state' | 'onChange' | 'status'>,
  log: ReplicatedLog,
  keys: Pick<KeyValueService, 'transact'>,
): { readonly records: RecordService; readonly waiters: ChangeWaiters; readonly expiry: ExpiryTimer } {
  const { node, state } = replica;
  const clock = systemClock;
  const requireRunning = (): void => node.requireRunning();
  const waiters = new ChangeWaiters({ changes: state.changes, clock, defer: systemDefer, requireRunning });
  const generateId = (): string => randomBytes(TIMELINE_ID_BYTES).toString('base64url');
  const { members } = replica.status;
  const membersIndex = (): number => members.announcedIndex ?? 0;
  const reader = new ChangeReader({
    state,
    log,
    waiters,
    clock,
    generateId,
    inSlices,
    membersIndex,
    build: buildAnswer,
  });
  members.onChange(() => {
    if (membersIndex() > 0) waiters.wakeAll();
  });
  const expiry = new ExpiryTimer(state.keys, node, log.proposeOwn, clock);
  replica.onChange(() => {
    waiters.reconsider();
    expiry.reconsider();
  });
  return { records: new RecordService(state, reader, log, keys, expiry), waiters, expiry };
}

function presentRecords(
  state: ServiceState,
  { files, keys }: Readonly<Record<NameSpace, readonly string[]>>,
): Records {
  const bytes =
    files.reduce((sum, name) => sum + state.files.bytesAt(name), 0) +
    keys.reduce((sum, name) => sum + state.keys.bytesAt(name), 0);
  checkSize(files.length + keys.length, bytes);
  return {
    revision: state.revisions.current,
    files: files.map((name) => recordOf(state, 'files', name)) as Records['files'],
    keys: keys.map((name) => recordOf(state, 'keys', name)) as Records['keys'],
  };
}

function checkSize(records: number, bytes: number): void {
  if (bytes > RECORDS_BYTES_MAX && records > 1)
    throw new TooLargeError(
      `these records take ${bytes} bytes; at most ${RECORDS_BYTES_MAX} are allowed; ask for fewer names`,
    );
}

const CONDITION_MEMBERS = ['file', 'key', 'binary_name', 'ifRevision'];

/** A step that is only a condition reads its name. Any further member makes it a write. @throws PermissionError */
function requireStep(context: RequestContext, step: Step): void {
  const right = Object.keys(step).every((member) => CONDITION_MEMBERS.includes(member)) ? 'read' : 'write';
  if ('file' in step) requireName(context, right, 'files', step.file);
  else requireName(context, right, 'keys', step.key);
}

export function recordHandlers(service: RecordService, names: ServerOptions['names']): Handlers<'records'> {
  return {
    getRecords: ({ files, keys, at }, context) => {
      const count = files.length + keys.length;
      if (count > NAMES_MAX)
        throw new InputError(`this call has ${count} names; at most ${NAMES_MAX} are allowed`);
      return service.getRecords({ files, keys }, at, context);
    },
    getChanges: ({ of, prefix, name, cursor, limit, at, archive, ...others }, context) => {
      const { every_change: isEveryChange, partial: isPartial, binary_names: withBinary } = others;
      const query = { of, cursor, limit, at, archive, isEveryChange, isPartial, withBinary };
      return service.getChanges(Object.assign(query, selectNames(prefix, name)), others.wait_ms, context);
    },
    transact: async ({ steps: given, epoch, unchanged }, context) => {
      const steps = runJob(context.caller, checkSteps(given, names));
      return service.transact(
        steps instanceof Promise ? await steps : steps,
        epoch,
        context,
        checkUnchanged(unchanged),
      );
    },
    deletePrefix: async ({ prefix, all }, context) => {
      if (prefix === '' && all !== true)
        throw new InputError('the prefix is empty; to delete every key, also set all to true');
      return { deleted: await service.deletePrefix(prefix, context) };
    },
  };
}
