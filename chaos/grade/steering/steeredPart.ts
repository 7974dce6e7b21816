import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../../lab/kit/prng.js';
import { ClusterError } from '../../cluster/cluster.js';
import type { GradingRun, SteeringOutcome } from '../gradingRun.js';
import { provableIds } from '../history/proofs.js';
import type { Proof } from '../scorecard.js';
import { RpcHarness, StepEnded } from '../steps/rpcHarness.js';
import { randomElections, scenarios, type Scenario } from './scenarios.js';
import { OUT_OF_TIME, Steering } from './steering.js';

/** The part of the budget that is left for stopping the servers. */
const MARGIN_MS = 3_000;
/** No scenario starts with less time than this. */
export const SCENARIO_MS = 5_000;
/** No random round starts after this time of the run, or after this time of random rounds. */
const RANDOM_MS = { until: 174_000, most: 15_000 };
/** A later run of `--best-of` needs this much more than its duration, because its last step must be sure to fit. */
const RERUN_MARGIN_MS = 15_000;

/** Plays the steered scenarios. They can only fail assertions that already have a result, and only with a proof. */
export class SteeredPart {
  /** The moment by which all steering must be over. */
  readonly endsAt: number;
  private readonly unmeasured: string[] = [];
  private hasProvedFailure = false;
  private played = 0;
  private outOfTime = 0;
  private cannotStart = false;

  constructor(private readonly run: GradingRun) {
    this.endsAt = performance.now() + run.timeLeftMs - MARGIN_MS - this.computeReserveMs();
  }

  async play(): Promise<SteeringOutcome> {
    const { run, unmeasured } = this;
    const since = performance.now();
    let randomSince: number | undefined;
    const goesOn = (): boolean =>
      run.elapsedMs < RANDOM_MS.until && run.elapsedMs - (randomSince ??= run.elapsedMs) < RANDOM_MS.most;
    const ofFive = [...scenarios[5], randomElections(new Prng(run.options.seed), goesOn)];
    await this.playOn(3, scenarios[3]);
    await this.playOn(5, ofFive);
    const { hasProvedFailure, played, outOfTime } = this;
    const counts = { total: scenarios[3].length + ofFive.length, played, outOfTime };
    return {
      durationMs: performance.now() - since,
      counts,
      hasProvedFailure,
      isOutOfTime: outOfTime > 0,
      unmeasured,
    };
  }

  /** Whether there is nothing more to learn: a loss is proved, or no assertion is left that a proof could fail. */
  private get isDecided(): boolean {
    const { card, hasEnded } = this.run;
    if (hasEnded || this.cannotStart || card.statusOf('nothing-lost') === 'fail') return true;
    return !provableIds.some((id) => card.canFail(id));
  }

  private async playOn(size: number, list: readonly Scenario[]): Promise<void> {
    if (this.isDecided) return;
    const { run } = this;
    const options = run.clusterOptions(size, `steered-${size}`);
    const preparing = RpcHarness.prepare(options, {
      isSteered: true,
      filePrefix: `s${size}-`,
    });
    await run.withHarness(preparing, async (harness) => {
      const steering = new Steering(harness, () => run.hasEnded || performance.now() > this.endsAt);
      for (const scenario of list) {
        if (this.isDecided) return;
        run.listener.onStep(scenario.title);
        this.judge(scenario, harness, await this.attempt(scenario, steering, harness));
        await run.card.drawDiagrams();
      }
    });
  }

  /** @param reason why the scenario was not played to its end, if so */
  private judge({ title }: Scenario, harness: RpcHarness, reason: string | undefined): void {
    const setting = `${harness.subjects.length} servers, in the scenario "${title}"`;
    const proofs = harness
      .findProofs()
      .map(([id, finding]): Proof => [id, { ...finding, details: [setting, ...finding.details] }]);
    if (reason === OUT_OF_TIME) this.outOfTime += 1;
    const isProved = this.run.card.recordProofs(proofs);
    if (isProved || reason === undefined) this.played += 1;
    if (isProved) this.hasProvedFailure = true;
    else {
      this.run.listener.onScenario(reason);
      if (reason !== undefined) this.unmeasured.push(`"${title}" was not measured, because ${reason}.`);
    }
  }

  /** @returns why the scenario was not played to its end */
  private async attempt(
    scenario: Scenario,
    steering: Steering,
    harness: RpcHarness,
  ): Promise<string | undefined> {
    const leftMs = this.endsAt - performance.now();
    if (leftMs < SCENARIO_MS) return OUT_OF_TIME;
    const played = scenario.play(steering).then(
      () => harness.audit().then(() => undefined),
      async (error: unknown) => {
        const reason = reasonOf(error);
        if (error instanceof ClusterError) this.cannotStart = true;
        else await steering.abandon().catch(reasonOf);
        return reason;
      },
    );
    return withinTime(played, leftMs);
  }

  /** A run that has already lost points leaves the time for the further runs of `--best-of` that fit. */
  private computeReserveMs(): number {
    const { card, options, timeLeftMs, elapsedMs } = this.run;
    const { points, pointsMax } = card.score();
    if (points >= pointsMax) return 0;
    return (
      Math.min(options.laterRuns ?? 0, Math.floor(timeLeftMs / elapsedMs)) * (elapsedMs + RERUN_MARGIN_MS)
    );
  }
}

/** The outcome of a scenario, or `OUT_OF_TIME`. */
export function withinTime<T>(played: Promise<T>, leftMs: number): Promise<T | typeof OUT_OF_TIME> {
  const ended = new AbortController();
  const timeUp = sleep<typeof OUT_OF_TIME>(Math.max(0, leftMs), OUT_OF_TIME, { signal: ended.signal });
  return Promise.race([played, timeUp]).finally(() => ended.abort());
}

/** @throws the error, unless the servers have caused it */
export function reasonOf(error: unknown): string | undefined {
  if (!(error instanceof StepEnded) && !(error instanceof ClusterError)) throw error;
  return error.message.split('\n')[0];
}
