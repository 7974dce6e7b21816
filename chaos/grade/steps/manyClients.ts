import { join } from 'node:path';
import { createFolder, writeRun } from '../../output/files.js';
import type { ObservedServer } from '../../calls/server.js';
import type { Cluster } from '../../cluster/cluster.js';
import { runChaos } from '../../run.js';
import type { CheckResult, RunRecord, VerdictName } from '../../../lab/kit/runRecord.js';
import type { Step as ScenarioStep } from '../../scenarios/scenario.js';
import type { GradingRun } from '../gradingRun.js';
import { lossRules, rules } from '../history/rules.js';
import type { Finding } from '../scorecard.js';
import { recordCall } from '../subject/rpcCalls.js';
import type { SubjectCluster } from '../subject/subjectCluster.js';
import { Excerpt } from '../timeline/excerpt.js';
import { GRADER, type Timeline } from '../timeline/timeline.js';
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
      const origin = performance.now();
      const { record } = await runChaos(withRecordedCalls(harness.cluster), {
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
      const { cluster } = harness;
      const excerptFor = (check: CheckResult): Excerpt => excerptOf(check, record, cluster.timeline, origin);
      results.recordTogether(judgeChecks(record.checks, cluster.lastWords(), excerptFor));
    },
  };
}

/** The same cluster, but each call of the chaos monkey goes into its timeline. */
function withRecordedCalls(cluster: SubjectCluster): Cluster {
  const { timeline, dialect, allowance, durable } = cluster;
  const servers = cluster.servers.map((address): ObservedServer => ({
    ...address,
    observerFor:
      (client = GRADER) =>
      (name, params, outcome) => {
        const method = name.replace(/^surfstore\./, '');
        const isPoll = method !== 'updatefile' && method !== 'getfileinfomap';
        recordCall(timeline, { client, server: address.id, method, params, isPoll }, outcome);
      },
  }));
  return {
    ...{ servers, dialect, allowance, durable, processes: cluster },
    messageCounts: () => cluster.messageCounts(),
    close: () => cluster.close(),
  };
}

/**
 * A check that names neither operations nor a period has judged the state after the last step, which heals all faults.
 *
 * @param origin the moment from which the record counts its times
 */
function excerptOf(check: CheckResult, record: RunRecord, timeline: Timeline, origin: number): Excerpt {
  const ids = check.operations ?? check.evidence?.operations ?? [];
  const calls = record.operations
    .filter(({ id }) => ids.includes(id))
    .flatMap((operation) => timeline.callOfOperation(operation, origin) ?? []);
  const { from, to } = check.evidence?.period ?? {
    from: record.steps.at(-1)?.at ?? 0,
    to: record.durationMs,
  };
  const period = calls.length > 0 ? undefined : { from: origin + from, to: origin + to };
  // The polls ask for versions, which say nothing about leaders.
  return new Excerpt(timeline, {
    calls,
    marked: calls,
    period,
    origin,
    showsPolls: !check.name.includes('leader'),
  });
}

/**
 * The results of the assertions that the checks of the chaos monkey decide.
 *
 * @param lastWords the ends of the servers' logs, which may show why there was no leader
 */
export function judgeChecks(
  checks: readonly CheckResult[],
  lastWords: readonly string[],
  excerptFor: (check: CheckResult) => Excerpt | undefined,
): Map<string, Finding> {
  const isProved = checks.some((check) => check.name === 'linearizable' && isProof(check));
  return new Map(
    checks.flatMap((check) =>
      findingsOf(check, lastWords, isProved, check.verdict === 'fail' ? excerptFor(check) : undefined),
    ),
  );
}

function isProof({ name, verdict }: Pick<CheckResult, 'name' | 'verdict'>): boolean {
  return verdict === 'fail' && wrongAnswers.includes(name);
}

function findingsOf(
  { name, verdict, summary, details }: CheckResult,
  lastWords: readonly string[],
  isProved: boolean,
  excerpt: Excerpt | undefined,
): (readonly [id: string, finding: Finding])[] {
  const evidence = [
    ...(excerpt === undefined
      ? details.slice(0, DETAILS_MAX)
      : [`${excerpt.timeline.size} servers, in the part with many clients`, ...excerpt.lines()]),
    ...(name === 'a leader within 5 s' ? (excerpt?.timeline.output.lastWordsIn(excerpt) ?? lastWords) : []),
  ];
  const status = verdict === 'unknown' ? 'notReached' : verdict;
  const finding: Finding = {
    status,
    summary,
    details: verdict === 'pass' ? [] : evidence,
    ...(excerpt && { excerpt }),
    ...(isProof({ name, verdict }) && { provedBy: 'manyClients' }),
    ...(verdict === 'fail' && isProved && proofs[name]),
  };
  const id = decides[name] ?? (verdict === 'fail' ? canFail[name] : undefined);
  if (id === undefined) return [];
  // Whether clients asked a leader without a majority is up to them, not to the servers.
  const isUnasked = id === 'no-early-answers' && verdict === 'unknown';
  return [[id, isUnasked ? { ...finding, status: 'notMeasured' } : finding]];
}
