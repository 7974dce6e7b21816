import { join } from 'node:path';
import { createFolder, writeRun } from '../../output/files.js';
import { runChaos } from '../../run.js';
import type { CheckResult, VerdictName } from '../../../lab/kit/runRecord.js';
import type { Step as ScenarioStep } from '../../scenarios/scenario.js';
import type { GradingRun } from '../gradingRun.js';
import { lossRules, rules } from '../history/rules.js';
import type { Finding } from '../scorecard.js';
import type { Step } from './step.js';

const CLIENTS = 6;
const FILES = 3;
const DETAILS_MAX = 12;

/** All faults that a server of the assignment must survive, and one that it is not told about: a pause. */
const scenarioSteps: readonly ScenarioStep[] = [
  { wait: 1.5 },
  { crash: 'leader' },
  { wait: 3 },
  { restore: 'all' },
  { wait: 1.5 },
  { crash: 'follower' },
  { wait: 1.5 },
  { restore: 'all' },
  { wait: 1 },
  { crash: 'enoughFollowers' },
  { wait: 3 },
  { restore: 'all' },
  { wait: 1.5 },
  { pause: 'leader' },
  { wait: 3 },
  { resume: 'all' },
  { wait: 2 },
  { crash: 'all' },
  { wait: 0.5 },
  { restore: 'all' },
  { wait: 3 },
];

/** For each check of the monkey, the assertion that it decides. */
const decides: Partial<Record<VerdictName, string>> = {
  linearizable: 'linearizable',
  'nothing acknowledged is lost': 'nothing-lost',
  'calls are answered': 'calls-answered',
  'nothing is answered without a majority': 'no-early-answers',
  'one leader at a time': 'one-leader',
  'a leader within 5 s': 'leader-in-time',
  'replicas are equal': 'replicas-equal',
};
/** For each of these checks, an assertion of the part with one client that it can fail. */
const canFail: Partial<Record<VerdictName, string>> = {
  'crashed servers stand still': 'stands-still',
  'blocked calls finish': 'waiting-ends',
};

/** The checks that only a wrong answer can fail. */
const wrongAnswers: readonly VerdictName[] = [
  'linearizable',
  'nothing is answered without a majority',
  'crashed servers stand still',
];

/**
 * How a failure is recorded if the answers are not linearizable, which no delay can explain. Without that, a loss may only
 * mean that the servers had no leader at the end, and lagged.
 */
const proofs: Partial<Record<VerdictName, Pick<Finding, 'provedBy' | 'rules'>>> = {
  'nothing acknowledged is lost': {
    provedBy: 'manyClients',
    rules: [rules.waitingCalls, rules.checkVersion, ...lossRules],
  },
};

/** Many clients under faults, verified by the checks of the chaos monkey. */
export function manyClients(run: GradingRun): Step {
  return {
    title: 'Many clients under faults',
    assertionIds: Object.values(decides),
    async perform(harness, results) {
      const { seed, command, interrupted, out } = run.options;
      // The linked page belongs to the last attempt, unless an earlier one has proved a failure.
      if (run.concurrent?.checks.some(isProof) !== true) run.concurrent = undefined;
      for (const { id } of harness.subjects) await harness.cluster.start(id);
      await harness.leader();
      const { record } = await runChaos(harness.cluster, {
        program: 'surfstore grade',
        scenario: 'many clients under faults',
        shows:
          'Clients write and read continuously. The leader, a follower and a majority are crashed and restored, the leader is ' +
          'paused for three seconds, and all servers are crashed at once.',
        steps: scenarioSteps,
        repeats: false,
        stopsOnTime: false,
        seed,
        durationMs: 60_000,
        clients: CLIENTS,
        kvClients: 0,
        files: Array.from({ length: FILES }, (_, number) => `shared${number}.txt`),
        nameFor: (name) => name,
        needsHooks: true,
        // Clients learn versions elsewhere when the map cannot be read. Garbled hash lists would look like lost updates.
        readsMap: !run.hasFailed('map-form') && !run.hasFailed('hashes-returned'),
        isPart: true,
        command,
        interrupted,
      });
      if (run.concurrent === undefined) {
        const folder = join(out, 'many-clients');
        createFolder(folder);
        writeRun(folder, record);
        run.concurrent = record;
      }
      results.recordTogether(judgeChecks(record.checks, harness.cluster.lastWords()));
    },
  };
}

/**
 * The results of the assertions that the checks of the chaos monkey decide.
 *
 * @param lastWords the ends of the servers' logs, which may show why there was no leader
 */
export function judgeChecks(
  checks: readonly CheckResult[],
  lastWords: readonly string[],
): Map<string, Finding> {
  const isProved = checks.some((check) => check.name === 'linearizable' && isProof(check));
  return new Map(checks.flatMap((check) => findingsOf(check, lastWords, isProved)));
}

function isProof({ name, verdict }: Pick<CheckResult, 'name' | 'verdict'>): boolean {
  return verdict === 'fail' && wrongAnswers.includes(name);
}

function findingsOf(
  { name, verdict, summary, details }: CheckResult,
  lastWords: readonly string[],
  isProved: boolean,
): (readonly [id: string, finding: Finding])[] {
  const evidence = [...details.slice(0, DETAILS_MAX), ...(name === 'a leader within 5 s' ? lastWords : [])];
  const status = verdict === 'unknown' ? 'notReached' : verdict;
  const finding: Finding = {
    status,
    summary,
    details: verdict === 'pass' ? [] : evidence,
    ...(isProof({ name, verdict }) && { provedBy: 'manyClients' }),
    ...(verdict === 'fail' && isProved && proofs[name]),
  };
  const id = decides[name] ?? (verdict === 'fail' ? canFail[name] : undefined);
  if (id === undefined) return [];
  // Whether clients asked a leader without a majority is up to them, not to the servers.
  const isUnasked = id === 'no-early-answers' && verdict === 'unknown';
  return [[id, isUnasked ? { ...finding, status: 'notMeasured' } : finding]];
}
