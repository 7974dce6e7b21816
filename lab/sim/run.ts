import { ServiceError } from '../../src/protocol/errors.js';
import { LEVEL } from '../../src/protocol/levels.js';
import { bugOf } from './bugs.js';
import { Prng } from '../kit/prng.js';
import { SafetyViolation } from './safety.js';
import type { ClientCounts } from './attempts.js';
import { afterRollback, transferMs, catchUpMs } from './conditions.js';
import { contentsOf } from './effects.js';
import { Liveness, type LivenessCounts } from './liveness.js';
import type { HistoryResult } from './historyCheck.js';
import {
  KeyNames,
  REVISION_PREFIX,
  answerTo,
  commandOf,
  isSuccess,
  type SimOperation,
  type RequestOutcome,
} from './requests.js';
import type { ClientPlan, Plan } from './plan.js';
import { RevisionWorkload, type RevisionCounts, type Rollback } from './revisions/revisionWorkload.js';
import { SimClient, type ClientEvents, type ClientWorld } from './simClient.js';
import { SimCluster, type ClusterCounts } from './simCluster.js';
import type { SimServer } from './simServer.js';
import { Trace } from './trace.js';
import { VirtualTime } from './simHost.js';

/** The result of a run. */
export interface RunResult {
  readonly plan: Plan;
  /** Null: nothing wrong was seen. */
  readonly violation: {
    readonly rule: string;
    readonly message: string;
    readonly lastEvents: readonly string[];
  } | null;
  readonly traceHash: string;
  readonly traceEvents: number;
  readonly simulatedMs: number;
  readonly counts: ClusterCounts;
  readonly clientCounts: ClientCounts;
  readonly livenessCounts: LivenessCounts;
  /** Undefined without the condition `revisions`. */
  readonly revisionCounts: RevisionCounts | undefined;
  readonly operations: readonly SimOperation[];
  /** The result of the history check; null if the check did not run, or found a violation. */
  readonly historyResult: HistoryResult | null;
}

/** How a run is watched. */
export interface RunOptions {
  /** Called with every event as a line; slows the run down. */
  readonly onTraceLine?: (line: string) => void;
  /** Checks the clients' history, given the writes that took effect in log order. @throws SafetyViolation */
  readonly checkHistory: (operations: readonly SimOperation[], effects: readonly string[]) => HistoryResult;
  /** A bug that is planted in all servers, by its id. @default none */
  readonly bug?: string | undefined;
  /**
   * Called with the run before the servers start. The function that it returns is called and awaited after every event.
   */
  readonly record?: (run: Run) => () => Promise<void> | undefined;
  /** Called before the servers start; a test of the checkers breaks something here. */
  readonly prepare?: (cluster: SimCluster) => void;
}

const LAST_EVENTS = 60;
const LEADER_WITHIN_MS = 5_000;
const QUIET_WITHIN_MS = 10_000;
const PROBE_CLIENT = -1;
/** Probes while faults last carry this client number and those below it. */
const FIRST_PROBER = -10;
const NOT_CHECKED: LivenessCounts = { connectedMs: 0, probes: 0 };
/** The client that reads every key at the end. */
const LAST_READER = -2;

/**
 * Runs a plan in three phases: faults, with safety checked after every event; healing, after which the cluster must
 * recover fully; and the check of the clients' history.
 */
export async function runPlan(plan: Plan, options: RunOptions): Promise<RunResult> {
  const time = new VirtualTime();
  const trace = new Trace(() => time.nowMs, LAST_EVENTS, options.onTraceLine);
  const run = new Run(plan, time, trace);
  let violation: RunResult['violation'] = null;
  let historyResult: RunResult['historyResult'] = null;
  try {
    const bug = options.bug === undefined ? undefined : bugOf(options.bug);
    run.cluster.onStarted = (process, id) => bug?.plant(process, id);
    options.prepare?.(run.cluster);
    run.afterEvent = options.record?.(run);
    await run.chaos();
    await run.healing();
    historyResult = options.checkHistory(run.operations, run.cluster.effects.inOrder);
    await run.rollBack();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const rule = error instanceof SafetyViolation ? error.rule : error.name;
    violation = { rule, message: error.message, lastEvents: trace.lastLines() };
  }
  return {
    plan,
    violation,
    traceHash: trace.hash,
    traceEvents: trace.events,
    simulatedMs: time.nowMs,
    counts: run.cluster.counts,
    clientCounts: run.clientCounts,
    livenessCounts: run.livenessCounts,
    revisionCounts: run.revisions?.counts,
    operations: run.operations,
    historyResult,
  };
}

/** A client that performs only the operations that it is given, without timeouts or broken connections. */
const probeClientPlan: ClientPlan = {
  operations: 0,
  thinkMinMs: 0,
  thinkMaxMs: 0,
  patienceMs: null,
  reads: 0,
  wrongVersions: 0,
  breaks: 0,
  keyed: 0,
  puts: 0,
  deletes: 0,
  routed: 0,
  routedMs: QUIET_WITHIN_MS,
  isNumbered: false,
  attemptMs: null,
};

/** Awaiting this lets the continuations of settled promises run, one link of a chain at a time. */
const settled = Promise.resolve();
/** More links than the longest promise chain, which leads from the log through a router to the client. */
const LINKS_MAX = 10;
/** The same with revisions, whose readers and clients add async functions to the chain. */
const REVISION_LINKS_MAX = 20;

class MissedDeadline extends SafetyViolation {}

/** A cluster with its clients, and the steps that a run is made of. */
export class Run {
  readonly cluster: SimCluster;
  readonly operations: SimOperation[] = [];
  readonly clients: readonly SimClient[];
  /** Records what clients do. */
  readonly record: ClientEvents;
  readonly clientCounts: ClientCounts = { repeats: 0, repeatedAndDone: 0, routed: 0, opened: 0, expired: 0 };
  /** Called after every event, and awaited. @default none */
  afterEvent: (() => Promise<void> | undefined) | undefined;
  readonly revisions: RevisionWorkload | undefined;
  private readonly world: ClientWorld;
  private readonly liveness: Liveness | undefined;
  private probers = FIRST_PROBER;

  /** @param restored the disks to start from. @default empty disks */
  constructor(
    private readonly plan: Plan,
    private readonly time: VirtualTime,
    private readonly trace: Trace,
    restored?: Rollback,
  ) {
    this.cluster = new SimCluster(plan, time, trace);
    this.revisions =
      plan.revisions && new RevisionWorkload(plan, plan.revisions, this.cluster, time, trace, restored);
    this.record = this.recorder();
    this.world = {
      files: Array.from({ length: plan.files }, (_, index) => `f${index}`),
      keys: new KeyNames(plan.keys),
      itemChars: plan.itemChars,
      servers: this.cluster.servers,
      time,
      events: this.record,
      counts: this.clientCounts,
    };
    this.clients = plan.clients.map((_, id) => this.client(id));
    if (plan.isLivenessJudged === true)
      this.liveness = new Liveness(this.cluster, time, (server) => this.probeAt(server), transferMs(plan));
    this.cluster.onChange = () => this.liveness?.changed();
  }

  get nowMs(): number {
    return this.time.nowMs;
  }

  /** A hash of everything that has happened. */
  get traceHash(): string {
    return this.trace.hash;
  }

  get livenessCounts(): LivenessCounts {
    return this.liveness?.counts ?? NOT_CHECKED;
  }

  async chaos(): Promise<void> {
    this.cluster.startAll();
    for (const fault of this.plan.faults) this.cluster.schedule(fault);
    for (const client of this.clients) client.start();
    this.revisions?.start();
    this.liveness?.start();
    await this.advance(this.plan.chaosMs);
  }

  /** Ends all faults, and checks that the cluster recovers within the deadlines. */
  async healing(): Promise<void> {
    this.cluster.heal();
    for (const client of this.clients) client.stop();
    this.revisions?.heal();
    this.liveness?.stop();
    try {
      await this.recovery();
      this.readAllKeys();
    } catch (error) {
      if (!(error instanceof MissedDeadline) || !this.cluster.configurations.needsRecovery) throw error;
      this.cluster.counts.stalls = 1;
    }
    this.checkOutcomes();
  }

  private async recovery(): Promise<void> {
    const quietAt = this.time.nowMs + QUIET_WITHIN_MS + catchUpMs(this.plan, this.clientCounts.repeats);
    const left = (): number => quietAt - this.time.nowMs;
    await this.until(
      LEADER_WITHIN_MS,
      'a leader within 5 s of healing',
      () => this.cluster.currentLeader() !== undefined,
    );
    await this.until(left(), 'a fresh write and read succeed after healing', () => this.probe());
    await this.until(left(), 'blocked calls are answered after healing', () =>
      this.operations.every(({ returnedAt }) => returnedAt !== null),
    );
    // A cluster that is still busy at the deadline must become quiet in the next step.
    await this.until(
      left(),
      'equal logs and states within 10 s of healing',
      () => this.isQuiet() || (left() < 1 && this.revisions?.isKeepingUp === true),
    );
    await this.until(
      QUIET_WITHIN_MS + catchUpMs(this.plan),
      'all members become voters after healing',
      () => this.cluster.isComplete && this.isQuiet(),
    );
    if (this.plan.levels !== undefined) await this.levelRises(this.plan.levels.afterMs);
    if (this.revisions !== undefined) {
      await this.revisions.finish((withinMs, rule, holds) => this.until(withinMs, rule, holds));
      await this.until(QUIET_WITHIN_MS, 'equal logs and states in the end', () => this.isQuiet());
    }
  }

  /**
   * If the plan says so, puts all disks back to their copies. That loses acknowledged writes, so a second run with checks
   * of its own continues from the copies. Its watchers resume cursors of this run.
   */
  async rollBack(): Promise<void> {
    const { plan, time, trace, cluster, revisions } = this;
    const restored = revisions?.rollback;
    if (revisions === undefined || restored === undefined || cluster.counts.stalls > 0) return;
    cluster.counts.faults.set('rollbackAll', 1);
    trace.note('fault', null, [], () => `all disks are put back to entry ${restored.copy.committed.length}`);
    for (const server of cluster.places) server.kill();
    const next = new Run(afterRollback(plan, revisions.plan, time.nowMs), time, trace, restored);
    next.cluster.onStarted = cluster.onStarted;
    await next.chaos();
    await next.healing();
  }

  private async levelRises(afterMs: number): Promise<void> {
    const { cluster } = this;
    await this.until(
      afterMs + QUIET_WITHIN_MS,
      'the level rises once all servers run the newer version',
      () => cluster.members.every(({ process }) => process?.state.level.current === LEVEL) && this.isQuiet(),
    );
    await this.until(
      QUIET_WITHIN_MS,
      'an upgraded cluster gets a configuration',
      () => cluster.configurations.committed.index > 0 && cluster.isComplete && this.isQuiet(),
    );
  }

  private isQuiet(): boolean {
    const { members } = this.cluster;
    const [first] = members;
    if (first === undefined) return true;
    const logOf = (server: typeof first): string => `${server.log.length} ${server.log.at(-1)?.term ?? 0}`;
    const areApplied = members.every(
      (server) => logOf(server) === logOf(first) && server.process?.state.lastApplied === server.log.length,
    );
    // Their states may be large, so they are compared last.
    if (!areApplied || first.process === undefined) return false;
    const contents = contentsOf(first.process.state);
    return members.every(
      ({ process }) =>
        process !== undefined &&
        contentsOf(process.state) === contents &&
        this.cluster.effects.isHeldBy(process.state),
    );
  }

  /**
   * Whether a write, a read, and a read through some server that began after healing have succeeded; tries again when a
   * leader was replaced meanwhile.
   */
  private probe(): boolean {
    const probes = this.operations.filter(({ client }) => client === PROBE_CLIENT);
    const latest = probes.slice(-3).map(({ outcome }) => outcome);
    if (latest.some((outcome) => outcome === null)) return false;
    if (latest.length > 0 && latest.every(isSuccess)) return true;
    const client = this.client(PROBE_CLIENT);
    const content = `probe${probes.length}`;
    client.perform({ kind: 'update', file: content, version: 1, content }, 'direct');
    client.perform({ kind: 'readMap' }, 'direct');
    client.perform({ kind: 'readMap' }, 'routed');
    return false;
  }

  /** Has a fresh file written at one server, whatever the outcome. */
  private probeAt({ id, process }: SimServer): void {
    if (process === undefined) return;
    const name = `probe${this.probers}`;
    const write = { kind: 'update', file: name, version: 1, content: name } as const;
    const operation = this.record.invoked(this.probers, write);
    this.probers -= 1;
    const arrivedMs = this.time.nowMs;
    const end = (outcome: RequestOutcome): void => {
      if (this.operations[operation]?.outcome === null) this.record.returned(operation, outcome);
    };
    const fail = (error: unknown): void => {
      if (!(error instanceof ServiceError)) throw error;
      end({ kind: error.outcome === 'notDone' ? 'failed' : 'unknown', reason: error.message });
    };
    process.host.onKill(() => end({ kind: 'unknown', reason: 'the connection was lost' }));
    process.host.perform(() => {
      try {
        process.gate.propose(commandOf(write)).promise.then((result) => {
          this.record.answered(id, arrivedMs);
          end({ kind: 'updated', applied: result === 'applied' });
        }, fail);
      } catch (error) {
        fail(error);
      }
    });
  }

  /** Adds a read of every key's final value to the history. */
  private readAllKeys(): void {
    const state = this.cluster.members[0]?.process?.state;
    if (state === undefined) return;
    for (const key of this.cluster.effects.keys) {
      if (key.startsWith(REVISION_PREFIX)) continue;
      const request = { kind: 'kvGet', key } as const;
      this.record.returned(this.record.invoked(LAST_READER, request), answerTo(request, state));
    }
  }

  /** Acknowledged writes have had their effect, once; failed and refused ones have had none. */
  private checkOutcomes(): void {
    for (const { request, outcome } of this.operations) this.cluster.effects.checkOutcome(request, outcome);
  }

  /** @throws SafetyViolation of `rule` when it does not hold in time */
  async until(withinMs: number, rule: string, holds: () => boolean): Promise<void> {
    const endsAt = this.time.nowMs + withinMs;
    while (!holds()) {
      if (this.time.nowMs >= endsAt)
        throw new MissedDeadline(rule, `still not satisfied after ${Math.round(withinMs)} ms`);
      await this.advance(Math.min(endsAt, this.time.nowMs + 50));
    }
  }

  /** Lets everything happen that is due by `untilMs`; promises settle between events, as they do in a process. */
  async advance(untilMs: number): Promise<void> {
    const links = this.revisions === undefined ? LINKS_MAX : REVISION_LINKS_MAX;
    while (this.time.step(untilMs)) {
      for (let link = 0; link < links; link += 1) await settled;
      if (this.cluster.violation !== undefined) throw this.cluster.violation;
      if (this.afterEvent !== undefined) await this.afterEvent();
    }
  }

  private client(id: number): SimClient {
    const { plan, world } = this;
    return new SimClient(id, plan.clients[id] ?? probeClientPlan, world, new Prng(plan.seed).fork(1000 + id));
  }

  private recorder(): ClientEvents {
    const { time, trace, cluster } = this;
    return {
      invoked: (client, request) => {
        const operation: SimOperation = {
          id: this.operations.length,
          client,
          request,
          invokedAt: time.nowMs,
          returnedAt: null,
          outcome: null,
        };
        this.operations.push(operation);
        trace.note(
          'invoke',
          null,
          [client, operation.id],
          () => `op ${operation.id} client ${client} ${JSON.stringify(request)}`,
        );
        return operation.id;
      },
      returned: (number, outcome) => {
        const operation = this.operations[number];
        if (operation === undefined) throw new Error(`there is no operation ${number}`);
        operation.returnedAt = time.nowMs;
        operation.outcome = outcome;
        trace.note(
          'return',
          null,
          [number, outcome.kind.length],
          () => `op ${number} ${describeOutcome(outcome)}`,
        );
      },
      answered: (server, arrivedMs) => cluster.checkAnswer(server, arrivedMs),
    };
  }
}

function describeOutcome(outcome: RequestOutcome): string {
  return outcome.kind === 'read'
    ? `read ${JSON.stringify([...outcome.files].map(([file, { version }]) => [file, version]))}`
    : JSON.stringify(outcome);
}
