import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../../lab/sim/prng.js';
import { ClusterError } from '../../cluster/cluster.js';
import type { GradingRun, SteeringOutcome } from '../gradingRun.js';
import { provableIds } from '../history/proofs.js';
import { RpcHarness, StepEnded } from '../steps/rpcHarness.js';
import { randomElections, scenarios, type Scenario } from './scenarios.js';
import { Steering } from './steering.js';

/** The part of the budget that is left for stopping the servers. */
const MARGIN_MS = 3_000;
/** No scenario starts with less time than this. */
const SCENARIO_MS = 5_000;
/** No random round starts after this time of the run, or after this time of random rounds. */
const RANDOM_MS = { until: 135_000, most: 15_000 };
/** A later run of `--best-of` needs this much more than its duration, because its last step must be sure to fit. */
const RERUN_MARGIN_MS = 15_000;

/** Plays the steered scenarios. They can only fail assertions that already have a result, and only with a proof. */
export class SteeredPart {
  private readonly endsAt: number;
  private readonly unmeasured: string[] = [];
  private hasProvedFailure = false;

  constructor(private readonly run: GradingRun) {
    this.endsAt = performance.now() + run.timeLeftMs - MARGIN_MS - this.computeReserveMs();
  }

  async play(): Promise<SteeringOutcome> {
    const { run, unmeasured } = this;
    const since = performance.now();
    let randomSince: number | undefined;
    const goesOn = (): boolean =>
      run.elapsedMs < RANDOM_MS.until && run.elapsedMs - (randomSince ??= run.elapsedMs) < RANDOM_MS.most;
    await this.playOn(3, scenarios[3]);
    await this.playOn(5, [...scenarios[5], randomElections(new Prng(run.options.seed), goesOn)]);
    return { durationMs: performance.now() - since, hasProvedFailure: this.hasProvedFailure, unmeasured };
  }

  /** Whether there is nothing more to learn: a loss is proved, or all that `--only` asks for has failed. */
  private get isDecided(): boolean {
    const { card, options, hasEnded } = this.run;
    const asked = provableIds.filter((id) => options.only?.includes(id) ?? id === 'nothing-lost');
    return hasEnded || asked.every((id) => card.statusOf(id) === 'fail');
  }

  private async playOn(size: number, list: readonly Scenario[]): Promise<void> {
    if (this.isDecided) return;
    const { run } = this;
    const options = run.clusterOptions(size, `steered-${size}`);
    await run.withHarness(
      RpcHarness.prepare(options, run.allowance, { isSteered: true }),
      async (harness) => {
        const steering = new Steering(harness, () => run.hasEnded || performance.now() > this.endsAt);
        for (const scenario of list) {
          if (this.isDecided) return;
          run.listener.onStep(scenario.title);
          const reason = await this.attempt(scenario, steering);
          if (run.card.recordProofs(harness.findProofs())) this.hasProvedFailure = true;
          else run.listener.onScenario(reason);
          if (reason !== undefined) this.unmeasured.push(`${scenario.title}: ${reason}.`);
        }
      },
    );
  }

  /** @returns why the scenario was not played to its end */
  private async attempt(scenario: Scenario, steering: Steering): Promise<string | undefined> {
    const [leftMs, noTime] = [this.endsAt - performance.now(), 'the budget was used up'];
    if (leftMs < SCENARIO_MS) return noTime;
    const played = scenario.play(steering).then(
      () => undefined,
      async (error: unknown) => {
        const reason = reasonOf(error);
        await steering.abandon().catch(reasonOf);
        return reason;
      },
    );
    const ended = new AbortController();
    return Promise.race([played, sleep(leftMs, noTime, { signal: ended.signal })]).finally(() =>
      ended.abort(),
    );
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

/** @throws the error, unless the servers have caused it */
function reasonOf(error: unknown): string | undefined {
  if (!(error instanceof StepEnded) && !(error instanceof ClusterError)) throw error;
  return error.message.split('\n')[0];
}
