import { canonicalJson } from '../../kit/linearizability/index.js';
import { Deadline } from '../../../src/driver/deadline.js';
import { SINGLE, type CommandResult } from '../../../src/protocol/command.js';
import { ServiceError } from '../../../src/protocol/errors.js';
import {
  transactionOutcomeOf,
  type NamedRecord,
  type NameSpace,
  type Step,
  type TransactionOutcome,
} from '../../../src/protocol/records.js';
import { ChangeReader, type ReadLimits } from '../../../src/server/revisions/changeReader.js';
import { attachValues } from '../../../src/server/stateMachine/entry/forms.js';
import type { Command, ClientChange } from '../../../src/server/stateMachine/commandTable.js';
import { commandOf, encodeCommand, urgencyOf } from '../../../src/server/stateMachine/entry/encode.js';
import { completed } from '../../../src/util/slices/sliced.js';
import type { RevisionsPlan } from '../plan.js';
import type { Prng } from '../../kit/prng.js';
import { SafetyViolation } from '../safety.js';
import type { SimCluster } from '../simCluster.js';
import type { VirtualTime } from '../simHost.js';
import { simLogOf } from '../simLog.js';
import type { SimProcess } from '../simServer.js';
import type { Trace } from '../trace.js';
import type { StoreHistory, StoreState } from './storeHistory.js';

/** The events that the summary counts, in the order in which it lists them. */
export const revisionEvents = {
  transactions: ['applied', 'conflicts', 'retries', 'reads of records'],
  'change feeds': ['pages', 'complete copies', 'empty after a wait'],
  'refused cursors': ['too old', 'of another history', 'of a dropped timeline'],
  locks: ['taken', 'renewed', 'writes fenced off', 'keys expired'],
} as const;

/** The same for the condition `history`. */
export const historyEvents = {
  'history reads': ['past listings', 'changes followed', 'listings compacted', 'feeds compacted'],
  'history writes': ['compactions', 'restores', 'prefixes deleted'],
  leases: ['granted', 'renewals', 'renewals too late', 'revoked', 'expired', 'expired after an election'],
} as const;

/** The same for the condition `etcd`. */
export const etcdEvents = {
  'etcd transactions': ['success branches', 'failure branches', 'refused'],
  'etcd deliveries': ['events', 'large revisions', 'progress reports'],
  'etcd watchers': ['full buffers', 'resumed elsewhere', 'canceled by compaction'],
} as const;

type Events = typeof revisionEvents & typeof historyEvents & typeof etcdEvents;

export type RevisionEvent = Events[keyof Events][number];

/** The surroundings shared by the clients of the condition `revisions`. */
export interface RevisionWorld {
  readonly plan: RevisionsPlan;
  readonly cluster: SimCluster;
  readonly time: VirtualTime;
  readonly trace: Trace;
  readonly history: StoreHistory;
  /** Whether the faults have ended, so that clients finish what they have begun. */
  readonly isHealed: boolean;
  count(event: RevisionEvent, times?: number): void;
  /** Ends the run with a violation. */
  fail(error: unknown): void;
}

/** One attempt, as the server sees it. */
export interface Served {
  readonly process: SimProcess;
  readonly reader: ChangeReader;
  /** A linearizable read, after which the state has revisions. */
  readonly read: (limits: ReadLimits) => Promise<void>;
  readonly limits: ReadLimits & { readonly deadline: Deadline };
  /** The latest revision on any server when the call arrived, and when its last wait for a change ended. */
  readonly latest: { readonly onArrival: number; afterWait?: number };
}

const LATENCY_MAX_MS = 3;
const TIMEOUTS_MS = [300, 2_000, 2_000];
/** How much longer than the server's timeout a client waits for any response. */
const SILENCE_MS = 500;
const RETRY_MS = 400;
/** The share of transactions whose request id belongs to no session. Snapshots keep each of those. */
const SINGLE_SHARE = 0.1;

/** Sends each attempt to a random server, where it runs as it would behind the server's API. */
export class RevisionClient {
  /** Abandons the current attempt. */
  hangUp: () => void = () => undefined;
  private sequence = 0;
  private singles = 0;

  /** @param name unique in the run */
  constructor(
    readonly name: string,
    readonly world: RevisionWorld,
    readonly random: Prng,
  ) {}

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.world.time.after(delayMs, resolve));
  }

  /** Waits a random time between two operations. Resolves with false once the faults have ended. */
  async think(factor = 1): Promise<boolean> {
    // After healing, a long pause would count against the deadline for the answers.
    if (!this.world.isHealed) await this.sleep(factor * this.world.plan.thinkMaxMs * this.random.next());
    return !this.world.isHealed;
  }

  /** Waits for feature level 3, below which an older leader ignores some transactions, or until the faults end. */
  async reachHistoryLevel(): Promise<void> {
    for (let isReached: boolean | undefined; isReached === undefined && !this.world.isHealed;)
      isReached = await this.attempt(0, ({ process }) =>
        Promise.resolve(process.state.level.has('history') || undefined),
      );
  }

  /** Sends a change under one request id until its outcome is known. */
  change(command: ClientChange): Promise<CommandResult> {
    const request = this.random.chance(SINGLE_SHARE)
      ? { clientId: `${this.name}.${(this.singles += 1)}`, sequence: SINGLE }
      : { clientId: this.name, sequence: (this.sequence += 1) };
    return this.propose(commandOf(command, request));
  }

  async transact(steps: readonly Step[]): Promise<TransactionOutcome> {
    const result = await this.change({ type: 'transact', steps });
    const outcome = transactionOutcomeOf(result);
    if (outcome === undefined)
      throw new SafetyViolation('a transaction is applied or has a conflict', `${this.name} got "${result}"`);
    this.world.count(outcome.applied ? 'applied' : 'conflicts');
    return outcome;
  }

  /** Sends a command of level 2 or 3 until it has a result. */
  async propose(command: Command): Promise<CommandResult> {
    const text = encodeCommand(command);
    for (;;) {
      const result = await this.attempt(0, async ({ process, limits }) => {
        // An older leader logs the plain form until its level has risen, so any retry may have the other form.
        const attached = process.state.level.has('attachments') ? attachValues(command) : undefined;
        const sent = attached !== undefined && this.random.chance(0.7) ? attached : text;
        const { promise, cancel } = process.router.propose(
          sent,
          limits.deadline.timeoutMs,
          'forward',
          urgencyOf(command),
        );
        limits.caller.onHangUp(cancel);
        return (await promise).result;
      });
      if (result !== undefined) {
        this.note([result.length], () => `${text} is ${result}`);
        return result;
      }
      if (command.type === 'transact') this.world.count('retries');
    }
  }

  /**
   * Makes one call. Resolves with undefined, after a delay for the retry, if the call fails or its answer is lost.
   * @param waitMs how long the call may wait for a change
   */
  attempt<T>(waitMs: number, serve: (served: Served) => Promise<T>): Promise<T | undefined> {
    const { world, random } = this;
    const { time } = world;
    const server = random.pick(world.cluster.servers);
    const timeoutMs = world.isHealed ? 10_000 : random.pick(TIMEOUTS_MS);
    return new Promise((resolve) => {
      const onEnd: (() => void)[] = [];
      let isEnded = false;
      let hasHungUp = false;
      const end = (answer?: T): void => {
        if (isEnded) return;
        isEnded = true;
        for (const listener of onEnd) listener();
        time.after((answer === undefined ? RETRY_MS : LATENCY_MAX_MS) * random.next(), () => resolve(answer));
      };
      const onHangUp: (() => void)[] = [];
      const hangUp = (): void => {
        if (isEnded) return;
        hasHungUp = true;
        end();
        for (const listener of onHangUp) listener();
      };
      this.hangUp = hangUp;
      const breaks = !world.isHealed && random.chance(world.plan.breaks);
      onEnd.push(time.after(breaks ? 30 * random.next() : waitMs + timeoutMs + SILENCE_MS, hangUp));
      time.after(LATENCY_MAX_MS * random.next(), () => {
        const { process } = server;
        if (process === undefined) {
          end();
          return;
        }
        if (!isEnded) onEnd.push(process.host.onKill(() => end()));
        const caller: ReadLimits['caller'] = {
          onHangUp: (listener) => {
            if (hasHungUp) listener();
            else onHangUp.push(() => process.host.perform(listener));
          },
        };
        process.host.perform(() => {
          serve(
            this.servedBy(process, { deadline: new Deadline(timeoutMs, process.host.clock), caller }),
          ).then(end, (error: unknown) => (error instanceof ServiceError ? end() : world.fail(error)));
        });
      });
    });
  }

  /** Adds an event of this client to the trace. */
  note(numbers: readonly number[], detail: () => string): void {
    this.world.trace.note('client', null, numbers, () => `${this.name} ${detail()}`);
  }

  /** Each attempt gets a reader of its own, so that its waits can be observed. Readers keep no state between calls. */
  private servedBy(process: SimProcess, limits: ReadLimits & { readonly deadline: Deadline }): Served {
    const { history } = this.world;
    const { state, router, waiters, host } = process;
    const latest: Served['latest'] = { onArrival: history.latest.revision };
    const log = simLogOf(router);
    // The model of an older release leads at a level without revisions, which no real leader does.
    const read = async (given: ReadLimits): Promise<void> => {
      await log.linearizableRead(given);
      if (!state.revisions.isEnabled) throw new ServiceError('levelTooLow', 'there are no revisions yet');
    };
    const reader = new ChangeReader({
      ...{ state, log: { ...log, linearizableRead: read }, clock: host.clock, inSlices: completed },
      generateId: () => `${this.name}.${this.random.between(0, 1e9)}`,
      waiters: {
        wait: (...parameters) => {
          const { promise, cancel } = waiters.wait(...parameters);
          const ended = (unchangedUntil: number): number => {
            latest.afterWait = history.latest.revision;
            return unchangedUntil;
          };
          return { promise: promise.then(ended), cancel };
        },
      },
    });
    return { process, reader, read, limits, latest };
  }
}

/**
 * The state that an answer claims to show.
 * @param floor the answer must include the changes up to this revision
 * @throws SafetyViolation
 */
export function stateShown(history: StoreHistory, revision: number, floor: number): StoreState {
  const state = history.atRevision(revision);
  if (state === undefined)
    throw new SafetyViolation('an answer has the revision of an entry', `no entry has revision ${revision}`);
  if (revision < floor)
    throw new SafetyViolation(
      'no answer is silently stale',
      `an answer has revision ${revision}, but a server had already applied revision ${floor}`,
    );
  return state;
}

/** @throws SafetyViolation unless the record is that of its name in this state */
export function checkRecord(state: StoreState, of: NameSpace, record: NamedRecord): void {
  const [seen, wanted] = ['removed' in record ? undefined : record, state.records[of].get(record.name)].map(
    (each) => (each === undefined ? 'absent' : canonicalJson({ ...each })),
  );
  if (seen !== wanted)
    throw new SafetyViolation(
      'a record equals the store at its revision',
      `${record.name} is ${seen ?? ''} instead of ${wanted ?? ''} at revision ${state.revision}`,
    );
}
