import { once } from 'node:events';
import { Prng } from '../lab/kit/prng.js';
import { addressOf } from '../src/wire/net/connections.js';
import { Application, type ApplicationSettings } from './application/application.js';
import { withBusyMachine } from './checks/busyMachine.js';
import { runChecks } from './checks/index.js';
import type { IdleTraffic, RunFacts } from './checks/facts.js';
import { Client } from './clients/client.js';
import { ClientLog, Workload, type Worker } from './clients/workload.js';
import { fileWorkers } from './clients/fileWork.js';
import { KeyPool } from './clients/keyClient.js';
import { keyWorkers } from './clients/keyWork.js';
import { RevisionWork } from './clients/revisionWork.js';
import { ClusterError, type Cluster } from './cluster/cluster.js';
import { FaultControl } from './faults/faultControl.js';
import { countIdle, finalKeyReads, finalRead, finalReplicas } from './finalState.js';
import { measureAllowance, StallWatch } from './machine.js';
import type { Note } from './notes.js';
import { Progress } from './progress.js';
import type { ApplicationRecord, RunMs, RunRecord, ServerId } from '../lab/kit/runRecord.js';
import type { Step } from './scenarios/scenario.js';
import { Evaluator } from './runner/evaluator.js';
import { Expectations } from './runner/expectations.js';
import { Leadership } from './runner/leadership.js';
import { ScenarioRunner } from './runner/scenarioRunner.js';
import { electionsOf, leaderGaps } from './watch/leaderGaps.js';
import { Watcher } from './watch/watcher.js';

/**
 * How long the scenario waits for the first leader, and the last read for a leader. Whether it came in time is checked
 * as for any other election.
 */
const LEADER_MS = 6_000;
/** How long the user's command waits for the first leader. */
const COMMAND_LEADER_MS = 60_000;
/** How long pending calls get after healing. */
const GRACE_MS = 7_000;
const PROBE_OPTIONS = { timeoutMs: 600_000, retryMs: 5_000 };

export interface RunSettings {
  readonly program: string;
  readonly scenario: string;
  readonly shows: string;
  readonly steps: readonly Step[];
  /** Whether the scenario is repeated until the time is up. */
  readonly repeats: boolean;
  /** Whether the scenario is cut short when the time is up; otherwise it runs to its end once. */
  readonly stopsOnTime: boolean;
  readonly seed: number;
  /** Infinity: until the application ends. */
  readonly durationMs: number;
  /** The user's command. The scenario ends when it does. */
  readonly application?: ApplicationSettings | undefined;
  readonly clients: number;
  /** The number of key/value clients, in addition to the file clients. */
  readonly kvClients: number;
  /** Whether to add the workloads of transactions, watchers and a lock. @default false */
  readonly revisions?: boolean;
  /** The files that the clients write. */
  readonly files: readonly string[];
  /** Maps the name of a file, key or client to one that no earlier run has used on these servers. */
  readonly nameFor: (name: string) => string;
  /** Whether the servers must have the hooks. */
  readonly needsHooks: boolean;
  /** False when the servers return no usable map: clients then learn versions from `tester_getversion` alone. */
  readonly readsMap?: boolean;
  /** Whether the run is part of a larger one. If so, it shows no progress, and counts no messages at the end. */
  readonly isPart?: boolean;
  readonly command: string;
  /** Aborted by Ctrl-C: the scenario ends, all faults are healed, and the checks run. */
  readonly interrupted: AbortSignal;
}

interface RunResult {
  readonly record: RunRecord;
  readonly notes: readonly Note[];
}

/**
 * Injects faults into a cluster, heals them, and checks what was observed.
 *
 * @throws ClusterError when the servers do not have what the scenario needs; all faults are still undone
 */
export async function runChaos(cluster: Cluster, settings: RunSettings): Promise<RunResult> {
  const run = new Run(cluster, settings);
  try {
    return await run.perform();
  } finally {
    await run.close();
  }
}

class Run {
  private readonly origin = performance.now();
  private readonly startedAt = new Date().toISOString();
  private readonly stalls = new StallWatch();
  private readonly prng: Prng;
  private readonly allFiles: readonly string[];
  private readonly control: FaultControl;
  private readonly log: ClientLog;
  private readonly watcher: Watcher;
  private readonly leadership: Leadership;
  private readonly expectations: Expectations;
  private readonly evaluator: Evaluator;
  private readonly runner: ScenarioRunner;
  private readonly progress: Progress | undefined;
  private application: Application | undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: RunSettings,
  ) {
    const { now } = this;
    this.prng = new Prng(settings.seed);
    this.allFiles = [...settings.files, ...filesIn(settings.steps).map(settings.nameFor)];
    this.control = new FaultControl(cluster, this.allFiles, now);
    this.log = new ClientLog(now);
    this.watcher = new Watcher(cluster, now);
    this.leadership = new Leadership(this.control.ids, this.watcher, this.control.ledger);
    const newProbe = (): Client => new Client('probe', cluster, this.log, PROBE_OPTIONS);
    const [firstFile = ''] = settings.files;
    this.expectations = new Expectations(this.leadership, newProbe, firstFile, now, this.allowance);
    this.evaluator = new Evaluator(cluster, this.control, this.log, settings.nameFor, this.allFiles, now);
    this.runner = new ScenarioRunner({
      control: this.control,
      leadership: this.leadership,
      expectations: this.expectations,
      evaluator: this.evaluator,
      prng: this.prng.fork(1),
      now,
      allowance: this.allowance,
    });
    this.progress =
      settings.isPart === true
        ? undefined
        : new Progress(() => ({
            at: now(),
            leader: this.leadership.leader,
            down: this.control.ids.filter((id) => !this.control.ledger.isUp(id)),
            operations: this.log.history.size + (this.application?.calls ?? 0),
            doing: this.runner.lines.at(-1)?.text ?? 'starting',
          }));
  }

  async perform(): Promise<RunResult> {
    const { settings, cluster, control, runner } = this;
    if (settings.needsHooks) await control.prepare();
    const findLeader = (): Promise<ServerId | undefined> =>
      this.leadership.wait(LEADER_MS * this.allowance, settings.interrupted).catch(ignoreAbort);
    await (settings.application === undefined ? findLeader() : this.requireLeader());
    const keyPool = new KeyPool(settings.nameFor);
    const revisionWork =
      settings.revisions === true
        ? new RevisionWork(cluster.servers, settings.nameFor, this.prng.fork(4), this.now, (at) =>
            control.ledger.all().some(({ kind, endedAt }) => kind === 'pause' && (endedAt ?? at) >= at),
          )
        : undefined;
    const workload = new Workload([...this.workers(keyPool), ...(revisionWork?.workers() ?? [])]);
    let unhealed: readonly string[];
    let application: ApplicationRecord | undefined;
    try {
      if (settings.application !== undefined) {
        runner.record('start the command');
        this.application = await Application.start(settings.application, this.prng.fork(5), this.now);
      }
      await this.runSteps();
    } finally {
      runner.record('heal everything');
      this.application?.heal();
      unhealed = await control.healAll();
      application = await this.application?.finish(settings.interrupted);
      await workload.end(GRACE_MS * this.allowance);
      this.expectations.close();
    }
    const finalMap =
      settings.readsMap === false ? undefined : await finalRead(cluster, this.log, this.allFiles, findLeader);
    const keys = settings.kvClients === 0 ? [] : keyPool.all;
    await finalKeyReads(cluster, this.log, keys);
    await revisionWork?.readCounter();
    const replicas = await finalReplicas(cluster, this.allFiles, keys);
    // The leases that an application leaves behind keep the servers busy.
    const idle = settings.isPart === true || application !== undefined ? undefined : await this.idle();
    await this.watcher.stop();
    const revisions = revisionWork?.facts;
    return this.evaluate({
      finalMap,
      replicas,
      idle,
      revisions,
      application,
      unhealed: [...unhealed, ...control.deaths()],
    });
  }

  async close(): Promise<void> {
    this.progress?.stop();
    this.stalls.close();
    await this.control.healAll();
    await this.watcher.stop();
    this.evaluator.close();
    this.control.hangUp();
  }

  /** A command that finds no leader at its start would fail through no fault of its own. @throws ClusterError */
  private async requireLeader(): Promise<void> {
    const leader = await this.leadership
      .wait(COMMAND_LEADER_MS, this.settings.interrupted)
      .catch(ignoreAbort);
    if (leader === undefined)
      throw new ClusterError(
        'the command was not started, because the servers have elected no leader: see their logs in the folder of the results',
      );
  }

  private get allowance(): number {
    return this.cluster.allowance ?? 1;
  }

  private idle(): Promise<IdleTraffic | undefined> {
    this.runner.record('nobody calls');
    return countIdle(this.cluster);
  }

  private readonly now = (): RunMs => Math.round((performance.now() - this.origin) * 1_000) / 1_000;

  private workers(keyPool: KeyPool): Worker[] {
    const { settings, allFiles, log } = this;
    const addresses = this.cluster.servers;
    const { clients, kvClients, files, readsMap = true } = settings;
    const leader = (): ServerId | undefined => this.leadership.leader;
    return [
      ...fileWorkers(
        { clients, cluster: this.cluster, files, readsMap, allFiles, prng: this.prng.fork(2) },
        log,
      ),
      ...keyWorkers({ clients: kvClients, addresses, keyPool, leader, prng: this.prng.fork(3) }, log),
    ];
  }

  private async runSteps(): Promise<void> {
    const { steps, repeats, stopsOnTime, durationMs, interrupted } = this.settings;
    // Not `AbortSignal.any` with a timeout signal: Node 20 may collect it before it fires.
    const end = new AbortController();
    const timer = durationMs === Infinity ? undefined : setTimeout(() => end.abort(), durationMs);
    const onInterrupt = (): void => end.abort();
    interrupted.addEventListener('abort', onInterrupt);
    if (interrupted.aborted) end.abort();
    const hasApplication = this.application !== undefined;
    void this.application?.ended.then(() => end.abort());
    try {
      await this.runner.runSteps(steps, stopsOnTime || hasApplication ? end.signal : interrupted);
      while (repeats && !end.signal.aborted) await this.runner.runSteps(steps, end.signal);
      if (hasApplication && !end.signal.aborted) await once(end.signal, 'abort');
    } catch (error) {
      ignoreAbort(error);
    } finally {
      clearTimeout(timer);
      interrupted.removeEventListener('abort', onInterrupt);
    }
  }

  private async evaluate(
    finalState: Pick<RunFacts, 'finalMap' | 'replicas' | 'idle' | 'revisions' | 'application' | 'unhealed'>,
  ): Promise<RunResult> {
    const { settings, cluster, control, watcher } = this;
    const endedAt = this.now();
    const serverCount = cluster.servers.length;
    const faults = control.ledger.all();
    const gaps = leaderGaps(serverCount, faults, watcher.samples, endedAt);
    const operations = this.log.operations();
    const facts: RunFacts = {
      ...finalState,
      serverCount,
      dialect: cluster.dialect,
      faults,
      samples: watcher.samples,
      gaps,
      operations,
      attempts: this.log.calls.attempts,
      crashObservations: control.crashObservations,
      expectations: this.expectations.results,
      pollGapMs: watcher.pollGapMsMax,
      // The monkey passes only what was in time, and leaves it to `withBusyMachine` to excuse the rest.
      allowance: settings.isPart === true ? this.allowance : 1,
      endedAt,
    };
    const checks = runChecks(facts);
    const stalledMs = (from: RunMs, to: RunMs): number =>
      this.stalls.totalBetween(this.origin + from, this.origin + to);
    const machine = {
      stalledMs,
      measureAllowance: async (): Promise<number> => Math.max(this.allowance, await measureAllowance()),
    };
    const record: RunRecord = {
      format: 1,
      program: settings.program,
      scenario: settings.scenario,
      shows: settings.shows,
      seed: settings.seed,
      command: settings.command,
      startedAt: this.startedAt,
      durationMs: endedAt,
      servers: cluster.servers.map((server) => ({ id: server.id, address: addressOf(server) })),
      clients: settings.clients,
      kvClients: settings.kvClients,
      managed: cluster.processes !== undefined,
      durable: cluster.durable,
      steps: this.runner.lines,
      faults,
      samples: watcher.samples,
      elections: electionsOf(gaps),
      // The grader has its own allowance, and repeats a run in which the machine has stalled.
      checks: settings.isPart === true ? checks : await withBusyMachine(checks, facts, machine),
      ...(facts.application && { application: facts.application }),
      operations,
    };
    return { record, notes: this.evaluator.notes };
  }
}

/** The names of files in the steps. */
function filesIn(steps: readonly Step[]): string[] {
  return [...new Set(steps.flatMap((step) => ('put' in step ? [step.put] : [])))];
}

/** @throws the error, unless it is the signal's abort */
function ignoreAbort(error: unknown): undefined {
  if (error instanceof Error && error.name === 'AbortError') return undefined;
  throw error;
}
