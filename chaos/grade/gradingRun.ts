import type { RunRecord } from '../../lab/kit/runRecord.js';
import type { Assertion, Consistency } from './assertions/assertion.js';
import { StallWatch } from '../machine.js';
import type { Rubric } from './rubric.js';
import type { AssertionResult } from './score.js';
import { Scorecard } from './scorecard.js';
import type { IdleLimits } from './steps/idle.js';
import { performStep, type Step, type Harness } from './steps/step.js';
import { ServerLog } from './subject/serverLog.js';
import type { SubjectClusterOptions } from './subject/subjectCluster.js';
import type { Submission } from './subject/template.js';
import type { Wire } from './keyValue/messagesServer.js';

const START_MS = 15_000;
/** A step is repeated only if this much of the budget is left: the other steps need their time too. */
const REPEAT_MS = 100_000;

export interface GradingOptions {
  readonly submission: Submission;
  readonly rubric: Rubric;
  readonly budgetMs: number;
  /** Time lost to a slow or stalling machine is added to the budget, up to this much. */
  readonly extraMsMax: number;
  readonly seed: number;
  /** How many runs of `--best-of` may follow this one. */
  readonly laterRuns?: number;
  readonly limits: IdleLimits;
  readonly consistency: Consistency;
  /** The wire format of servers of JSON messages; undefined: it is detected. */
  readonly wire: Wire | undefined;
  /** Only these assertions are checked; undefined: all. */
  readonly only: readonly string[] | undefined;
  /** Where logs and the report of the concurrent part go. */
  readonly out: string;
  readonly command: string;
  /** Ends everything; the results so far are kept. */
  readonly interrupted: AbortSignal;
}

/** Receives the progress of a grading run. */
export interface GradingListener {
  onMachine(allowance: number): void;
  onRun(number: number, of: number): void;
  /** No server started, so everything is tried again in this folder, which encloses the whole submission. */
  onEnclosed(folder: string): void;
  onStep(title: string): void;
  /** The step is repeated, because the machine stalled for this long while something failed. */
  onRepeat(stallMs: number): void;
  /** A steered scenario has proved no failure. @param reason why it was not played to its end, if so */
  onScenario(reason: string | undefined): void;
  onAssertion(assertion: Assertion, result: AssertionResult): void;
}

export interface ScenarioCounts {
  readonly total: number;
  /** The steered scenarios that ran to their end, or proved a failure. */
  readonly played: number;
  /** Those that did not fit into the budget. */
  readonly outOfTime: number;
}

/** What became of the steered part of a run. */
export interface SteeringOutcome {
  readonly durationMs: number;
  readonly counts: ScenarioCounts;
  readonly hasProvedFailure: boolean;
  /** Whether a scenario did not fit into the budget. */
  readonly isOutOfTime: boolean;
  /** One line for each scenario that did not arise, or did not fit into the budget. */
  readonly unmeasured: readonly string[];
}

/** One grading run in progress: its scorecard, its clusters, and the remaining time. */
export class GradingRun {
  readonly card: Scorecard;
  concurrent: RunRecord | undefined;
  steering: SteeringOutcome | undefined;
  /** How long the part with one client took; undefined: it has not ended, or there is no such part. */
  oneClientMs: number | undefined;
  private readonly harnesses = new Set<Harness>();
  private readonly stalls = new StallWatch();
  private readonly logFiles = new Set<string>();
  /** The time spent on discarded attempts, without the stalls in them. */
  private repeatedMs = 0;
  private isOver = false;
  /** The assertion whose failure has ended the suite. */
  private stoppedBy: string | undefined;

  constructor(
    readonly options: GradingOptions,
    /** The factor by which all time limits are stretched on this machine. */
    readonly allowance: number,
    readonly listener: GradingListener,
    /** When the budget began to run, by `performance.now()`. */
    private readonly since: number,
  ) {
    this.card = new Scorecard(options.rubric, (assertion, result) => listener.onAssertion(assertion, result));
    this.card.leaveOutAllBut(options.only);
  }

  get timeLeftMs(): number {
    return this.options.budgetMs + this.extraMs - this.elapsedMs;
  }

  /** The time that was added to the budget so far. */
  get extraMs(): number {
    // Each call that hangs takes longer by the allowance.
    const stretchMs = this.options.budgetMs * (this.allowance - 1);
    return Math.min(this.options.extraMsMax, stretchMs + this.repeatedMs + this.stalls.totalMs);
  }

  /** The logs that are not empty. */
  get logs(): string[] {
    return [...this.logFiles].filter((file) => new ServerLog(file).size > 0);
  }

  get elapsedMs(): number {
    return performance.now() - this.since;
  }

  get hasEnded(): boolean {
    return this.isOver;
  }

  isWanted(ids: readonly string[]): boolean {
    return this.options.only === undefined || ids.some((id) => this.options.only?.includes(id) === true);
  }

  /** An assertion that was left out has not failed. */
  hasFailed(id: string): boolean {
    return !['pass', 'notMeasured'].includes(this.card.statusOf(id) ?? '');
  }

  /** Whether this assertion has failed, which is then the reason why the remaining ones are not reached. */
  isStoppedBy(id: string): boolean {
    if (this.hasFailed(id)) this.stoppedBy ??= id;
    return this.hasFailed(id);
  }

  /** @param mayFollowFrom the assertion whose failure is the reason, if there is one */
  notReached(ids: readonly string[], summary: string, mayFollowFrom?: string): void {
    const result = { status: 'notReached', summary, details: [], remarks: [] } as const;
    for (const id of ids)
      this.card.record(id, { ...result, ...(mayFollowFrom !== undefined && { mayFollowFrom }) });
  }

  notMeasured(ids: readonly string[], summary: string): void {
    for (const id of ids) this.card.record(id, { status: 'notMeasured', summary, details: [], remarks: [] });
  }

  /** The options of a cluster whose logs get a folder of this name. */
  clusterOptions(size: number, name: string): SubjectClusterOptions {
    const { submission, out } = this.options;
    const { allowance } = this;
    return { submission, size, allowance, logDir: `${out}/logs/${name}`, startMs: START_MS * allowance };
  }

  /** Closes a harness after its use, however that ends, and immediately when the time is up. */
  async withHarness<R extends Harness>(
    preparing: Promise<R>,
    use: (harness: R) => Promise<void>,
  ): Promise<void> {
    const harness = await preparing;
    if (this.isOver) return harness.cluster.close();
    this.harnesses.add(harness);
    for (const { id } of harness.cluster.servers) this.logFiles.add(harness.cluster.log(id).file);
    await use(harness);
    await harness.cluster.close();
    this.harnesses.delete(harness);
  }

  async perform<R extends Harness>(step: Step<R>, harness: R): Promise<void> {
    if (this.isOver || !this.isWanted([...step.assertionIds, ...(step.alsoChecks ?? [])])) return;
    this.listener.onStep(step.title);
    let stalledBefore = this.stalls.totalMs;
    await performStep(step, harness, this.card, {
      stalledSince: (moment) => this.stalls.longestSince(moment),
      hasTime: () => !this.isOver && this.timeLeftMs + this.options.extraMsMax - this.extraMs > REPEAT_MS,
      onRepeat: (stallMs, lostMs) => {
        const { totalMs } = this.stalls;
        this.repeatedMs += Math.max(0, lostMs - (totalMs - stalledBefore));
        stalledBefore = totalMs;
        if (stallMs > 0) this.listener.onRepeat(stallMs);
        else this.listener.onStep(`${step.title} (again, because the leader changed)`);
      },
    });
    await this.card.drawDiagrams();
  }

  /** Neither results nor errors count after this, and no process is left. */
  end(reason: string): void {
    this.isOver = true;
    this.stalls.close();
    for (const harness of this.harnesses) this.card.recordProofs(harness.findProofs?.() ?? []);
    this.card.close(reason, this.stoppedBy);
    for (const { cluster } of this.harnesses) cluster.killNow();
  }
}
