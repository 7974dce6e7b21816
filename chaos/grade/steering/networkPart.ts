import type { GradingRun, SteeringOutcome } from '../gradingRun.js';
import { NO_TIME_FOR_NETWORK, type Finding, type Proof } from '../scorecard.js';
import { RpcHarness } from '../steps/rpcHarness.js';
import { provedIf, type Harness, type Step } from '../steps/step.js';
import { Excerpt } from '../timeline/excerpt.js';
import { networkScenarios, type NetworkScenario, type Violation } from './networkScenarios.js';
import { reasonOf, SCENARIO_MS, withinTime } from './steeredPart.js';
import { OUT_OF_TIME, Steering } from './steering.js';

/** A part that earns no points must not make a grading much longer. */
const UNCOUNTED_MS = 50_000;
/** Servers that fail one of these would fail the scenarios for the same reason. */
const PREREQUISITES = ['nothing-lost', 'cut-stands-still', 'cut-update-waits'];

/** Of the proofs in its history, it offers only the loss of an acknowledged update to the other parts. */
interface ScenarioHarness extends Harness {
  readonly servers: RpcHarness;
}

/**
 * Plays the scenarios with cut links and late messages, each with servers of its own. A scenario that the servers do not
 * follow, or for which there is no time, is not measured. But a part that counts must not drop out of the total for lack of
 * time, since a grade book would take its points as lost without any warning.
 *
 * @param latestEnd by `performance.now()`
 * @param blocker an assertion without which no scenario can be steered, if it has not passed
 * @returns what `--best-of` must know to compare runs, which is only a lost update if the part has no points
 */
export async function playNetworkPart(
  run: GradingRun,
  latestEnd: number,
  blocker: string | undefined,
): Promise<Pick<SteeringOutcome, 'hasProvedFailure' | 'isOutOfTime'>> {
  const { rubric, only } = run.options;
  const counts = rubric.points['network'] !== 0;
  const limitMs = counts || only !== undefined ? Infinity : UNCOUNTED_MS * run.allowance;
  const endsAt = Math.min(latestEnd, performance.now() + limitMs);
  const failed = blocker ?? PREREQUISITES.find((id) => run.card.statusOf(id) === 'fail');
  const wanted = networkScenarios.filter(({ assertionId }) => !run.card.hasResult(assertionId));
  const isNothingMeasured = (): boolean =>
    wanted.every(({ assertionId }) => !['pass', 'fail'].includes(run.card.statusOf(assertionId) ?? ''));
  for (const scenario of wanted) {
    const ids = [scenario.assertionId];
    if (failed !== undefined) run.notReached(ids, untestedText(failed), failed);
    else if (endsAt - performance.now() >= SCENARIO_MS)
      await run.withHarness(prepare(run, scenario), (harness) =>
        run.perform(stepOf(scenario, run, endsAt), harness),
      );
    else if (counts && isNothingMeasured()) run.notReached(ids, NO_TIME_FOR_NETWORK);
    else run.notMeasured(ids, unmeasuredText(OUT_OF_TIME));
  }
  const statuses = counts ? wanted.map(({ assertionId }) => run.card.statusOf(assertionId)) : [];
  return {
    hasProvedFailure:
      statuses.includes('fail') || (failed === undefined && run.card.statusOf('nothing-lost') === 'fail'),
    isOutOfTime: statuses.includes('notMeasured') && endsAt - performance.now() < SCENARIO_MS,
  };
}

async function prepare(run: GradingRun, { assertionId, size }: NetworkScenario): Promise<ScenarioHarness> {
  const servers = await RpcHarness.prepare(run.clusterOptions(size, assertionId), {
    isSteered: true,
    filePrefix: `${assertionId}-`,
  });
  const { cluster } = servers;
  const findProofs = (): Proof[] => servers.findProofs().filter(([id]) => id === 'nothing-lost');
  return { servers, cluster, findProofs, reset: () => servers.reset() };
}

function stepOf(scenario: NetworkScenario, run: GradingRun, endsAt: number): Step<ScenarioHarness> {
  const { assertionId: id, title } = scenario;
  return {
    title,
    assertionIds: [id],
    async perform({ servers, cluster: { network } }, results) {
      const steering = new Steering(servers, () => run.hasEnded || performance.now() > endsAt);
      // The audit comes before the verdict, because a loss fails the scenario too.
      const played = scenario.play(steering, network).then(
        (violation) => servers.audit().then(() => violation),
        async (error: unknown) => {
          const reason = reasonOf(error);
          network.heal();
          await steering.abandon().catch(reasonOf);
          return reason;
        },
      );
      const outcome: Violation | string | undefined = await withinTime(played, endsAt - performance.now());
      const allowsStaleReads = run.options.consistency === 'eventual';
      // A wrong answer of a hook says nothing about the rule of this scenario.
      const ignored = ['crash-state', ...(allowsStaleReads ? ['linearizable'] : [])];
      const [rule, proof] = servers.findProofs().find(([broken]) => !ignored.includes(broken)) ?? [];
      // Servers that break this rule without any network fault may do so here for the same reason.
      if (rule !== undefined && run.card.statusOf(rule) === 'fail')
        results.ruleOut([id], untestedText(rule), rule);
      else if (proof !== undefined) results.record(id, withWholeScenario(proof));
      else if (outcome === undefined) results.pass(id, 'No answer was wrong.');
      else if (typeof outcome === 'string') results.notMeasured(id, unmeasuredText(outcome));
      else results.fail(id, outcome.summary, provedIf(false, outcome.reply));
    },
  };
}

/** The cut or the held message may precede the first call of a proof. */
function withWholeScenario(proof: Finding): Finding {
  if (proof.excerpt === undefined) return proof;
  const { timeline, calls, marked, to } = proof.excerpt;
  const excerpt = new Excerpt(timeline, {
    calls,
    marked: calls.filter((call) => marked.has(call.id)),
    period: { from: timeline.checkStarts.at(-1) ?? timeline.origin, to },
  });
  return { status: 'fail', summary: proof.summary, details: excerpt.lines(), excerpt, provedBy: 'calls' };
}

function untestedText(failedId: string): string {
  return `This is not tested until ${failedId} passes.`;
}

function unmeasuredText(reason: string): string {
  return `The scenario was not played to its end, because ${reason === OUT_OF_TIME ? 'the time for this part was used up' : reason}.`;
}
