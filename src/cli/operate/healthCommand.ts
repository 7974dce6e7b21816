import type { Command } from 'commander';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConnectionPool } from '../../client/cluster/pool.js';
import { Denials } from '../../client/cluster/denials.js';
import { ClientError } from '../../client/cluster/errors.js';
import { serverOf, type ServerAddress } from '../../config/clusterFile.js';
import type { ClusterReport } from '../../protocol/clusterReport.js';
import { ANSWER_MS, readSample, reasonOf, RESTART_CHECK_MS } from '../../health/sampleAnswers.js';
import { HealthCheck, type SampleAnswer } from '../../health/healthCheck.js';
import type { HealthStatus } from '../../protocol/sample.js';
import { messageOf } from '../../util/errors.js';
import { addressOf } from '../../wire/net/connections.js';
import {
  CLUSTER_HELP,
  currentMembers,
  findCluster,
  FIND_MS,
  labelled,
  type FoundMembers,
} from '../shared/clusterArgument.js';
import { addOutputFlags, EXIT, print, terminalText, type ExitCode, UsageError } from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { askListed, nonMembersAmong, splitAmong } from '../shared/listedClusters.js';
import { SampleRelay } from './sampleRelay.js';
import { withCluster } from '../shared/advice.js';

/** The pause between two rounds of polling. */
const POLL_PAUSE_MS = 250;
/** The pause after a restart check that has failed: each check makes every server call all others. */
const RESTART_CHECK_PAUSE_MS = 1_000;

const exitCodes: Readonly<Record<HealthStatus['level'], ExitCode>> = {
  healthy: EXIT.ok,
  degraded: EXIT.failure,
  down: EXIT.noLeader,
  unknown: EXIT.usage,
};

interface HealthFlags {
  readonly server?: string;
  readonly wait?: number;
  readonly allowFull?: boolean;
  readonly output: 'text' | 'json';
}

export function healthCommand(program: Command): void {
  addOutputFlags(program.command('health'), 'text')
    .description(
      'check the health of a cluster; exit code 0: healthy, so a server may be restarted, 1: degraded, 3: down',
    )
    .argument('<config>', CLUSTER_HELP)
    .option('--server <id>', 'check only this server: whether it is a voter and has caught up')
    .option('--wait <duration>', 'wait until it is healthy, at most this time, such as 60s', parseDuration)
    .option(
      '--allow-full',
      'count a full store or heap as healthy, so that the servers can be restarted with larger heaps',
    )
    .action((config: string, flags: HealthFlags) => reportHealth(config, flags));
}

/** The cluster to check, and the way to its servers: directly, or through one server that relays the calls. */
interface Target {
  /** The command's argument, for messages. */
  readonly config: string;
  /** The servers that the argument leads to, which need not be the current members. */
  readonly listed: FoundMembers;
  readonly connections: Pick<ConnectionPool, 'attempt'>;
  readonly findMembers: (known: FoundMembers) => Promise<FoundMembers>;
}

async function reportHealth(config: string, flags: HealthFlags): Promise<void> {
  const { wait: waitMs = 0, output } = flags;
  const endsAt = performance.now() + waitMs;
  const pool = new ConnectionPool();
  try {
    const target = await findTarget(config, Math.max(FIND_MS, waitMs), pool).catch(rethrowDenialAsUsage);
    const status = await pollHealth(target, flags, endsAt);
    print(output === 'json' ? JSON.stringify(status) : formatStatus(status));
    process.exitCode = exitCodes[status.level];
  } finally {
    pool.close();
  }
}

async function findTarget(config: string, findMs: number, pool: ConnectionPool): Promise<Target> {
  const relay = await SampleRelay.open(config, findMs, pool);
  const listed = relay ? labelled([relay.entry]) : await findCluster(config, findMs, { requiresAll: true });
  return {
    config,
    listed,
    connections: relay ?? pool,
    findMembers: (known) => relay?.members(known) ?? currentMembers(known),
  };
}

/**
 * Samples the servers until they are healthy or the wait is over. The restart checks are costly, so they run only when
 * the samples alone would end the command.
 *
 * @param endsAt the end of the wait, on the clock of `performance.now`
 */
async function pollHealth(
  { config, listed, connections, findMembers }: Target,
  { server, allowFull }: HealthFlags,
  endsAt: number,
): Promise<HealthStatus> {
  let cluster = await findMembers(listed);
  const onlyId = server === undefined ? undefined : serverOf(cluster, server).id;
  const healthCheck = new HealthCheck(onlyId, allowFull);
  const isFinal = (status: HealthStatus | undefined): status is HealthStatus =>
    status !== undefined && (status.level === 'healthy' || performance.now() >= endsAt);
  for (;;) {
    const [answers, reports] = await Promise.all([
      sampleAll(connections, cluster),
      askListed(listed.servers),
    ]);
    const sampledAt = performance.now();

    // If the members have changed, the samples may be from the wrong servers, so the round begins again.
    const knownIndex = cluster.newest?.index ?? 0;
    if (answers.some((answer) => readReconfigurationIndex(answer) > knownIndex)) {
      cluster = await findMembers(cluster);
      if ((cluster.newest?.index ?? 0) > knownIndex) continue;
    }

    // A busy server may have answered only one of the two calls, and the advice about its cluster depends on the other.
    const lacksReport = answers.some(
      (one) => 'failure' in one && one.isOfOtherCluster === true && !reports.some(({ id }) => id === one.id),
    );
    const mismatch = findMismatch(config, cluster, lacksReport ? await askListed(listed.servers) : reports);
    if (!isFinal(mismatch ?? healthCheck.evaluate(answers, sampledAt))) {
      await sleep(POLL_PAUSE_MS);
      continue;
    }
    // `serverOf` throws if the chosen server was removed during the wait.
    if (server !== undefined) serverOf(cluster, server);
    if (mismatch !== undefined) return mismatch;

    const serversToCheck = cluster.servers.filter(({ id }) => onlyId === undefined || id === onlyId);
    const checkedAnswers = await addRestartChecks(connections, serversToCheck, answers);
    const status = healthCheck.evaluate(checkedAnswers, sampledAt);
    if (isFinal(status)) return status;
    await sleep(RESTART_CHECK_PAUSE_MS);
  }
}

/** A denial must not end with exit code 1, which would mean degraded. */
function rethrowDenialAsUsage(error: unknown): never {
  throw error instanceof ClientError && error.code === 'denied' ? new UsageError(error.message) : error;
}

/** The status to report if the listed servers are not the members of one cluster; otherwise undefined. */
function findMismatch(
  config: string,
  { servers, newest }: FoundMembers,
  reports: readonly ClusterReport[],
): HealthStatus | undefined {
  // After a change of the members, `servers` are the members, whatever the file lists.
  const members =
    newest?.isReconfigured === true ? undefined : reports.find((one) => one.isConfigured)?.members;
  const mismatch = splitAmong(reports) ?? (members && nonMembersAmong(config, servers, members));
  if (mismatch === undefined) return undefined;
  const { problem, notes, next } = mismatch;
  return { level: 'unknown', headline: `not judged: ${problem}`, next, notes, warnings: [] };
}

/** The index of the server's configuration if a command has changed the members; otherwise 0. */
function readReconfigurationIndex(answer: SampleAnswer): number {
  const configuration = 'sample' in answer ? answer.sample.configuration : undefined;
  return configuration?.isReconfigured === true ? configuration.index : 0;
}

/**
 * Asks every server for its sample.
 *
 * @throws CommandError when most servers and this command reject each other's credentials, which says nothing about the
 * servers' health
 */
async function sampleAll(connections: Target['connections'], cluster: FoundMembers): Promise<SampleAnswer[]> {
  const denials = new Denials(cluster.servers.length);
  const call = { methodName: 'surfstore.sample', params: [] };
  const sampleServer = async (server: ServerAddress): Promise<SampleAnswer> => {
    const attempt = await connections.attempt(server, call, { timeoutMs: ANSWER_MS, headMs: ANSWER_MS });
    if (!('failure' in attempt)) return interpretReply(attempt.value, server, cluster);
    const { error, isDenial } = attempt.failure;
    if (isDenial === true) denials.add(error);
    return {
      id: server.id,
      address: addressOf(server),
      failure: reasonOf(error),
      isDenied: isDenial === true,
    };
  };
  const answers = await Promise.all(cluster.servers.map(sampleServer));
  try {
    denials.check();
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
  return answers;
}

/** A reply counts as a failure if it is malformed, or comes from another cluster or server than expected. */
function interpretReply(
  reply: Parameters<typeof readSample>[0],
  server: ServerAddress,
  { servers, newest }: FoundMembers,
): SampleAnswer {
  const asked = { id: server.id, address: addressOf(server) };
  try {
    const { id, clusterSize, configuration, isJoining } = readSample(reply, undefined);
    // After a change of the members, and for a server that is about to join, cluster files may differ in length.
    const maySizeDiffer = (configuration?.isReconfigured ?? isJoining) || newest?.isReconfigured === true;
    if (clusterSize !== servers.length && !maySizeDiffer) {
      const failure = `it belongs to a cluster of ${clusterSize} servers, but the cluster file lists ${servers.length}`;
      return { ...asked, failure, isOfOtherCluster: true };
    }
    if (id !== server.id)
      return { ...asked, failure: `server ${id} answers at its address, ${asked.address}` };
    return { ...asked, sample: readSample(reply, server.id) };
  } catch (error) {
    return { ...asked, failure: messageOf(error) };
  }
}

/** Runs the restart checks of these servers at the same time. The answers of other servers stay as they are. */
function addRestartChecks(
  connections: Target['connections'],
  servers: readonly ServerAddress[],
  answers: readonly SampleAnswer[],
): Promise<SampleAnswer[]> {
  return Promise.all(
    answers.map(async (answer) => {
      const server = servers.find(({ id }) => id === answer.id);
      return server === undefined ? answer : addRestartCheck(connections, server, answer);
    }),
  );
}

/**
 * Adds the findings of a server's restart check to its sample. The rest of the sample stays: checks take different
 * times, and positions in the log can be compared only if they are from the same moment.
 */
async function addRestartCheck(
  connections: Target['connections'],
  server: ServerAddress,
  answer: SampleAnswer,
): Promise<SampleAnswer> {
  if (!('sample' in answer)) return answer;
  const call = { methodName: 'surfstore.sample', params: [true] };
  const attempt = await connections.attempt(server, call, {
    timeoutMs: RESTART_CHECK_MS,
    headMs: RESTART_CHECK_MS,
  });
  try {
    if ('failure' in attempt) throw attempt.failure.error;
    const { concerns, failedCalls } = readSample(attempt.value, server.id);
    return { ...answer, sample: { ...answer.sample, concerns, failedCalls } };
  } catch (error) {
    return { ...answer, sample: { ...answer.sample, checkFailure: reasonOf(error, RESTART_CHECK_MS) } };
  }
}

function formatStatus({ headline, next, notes, warnings }: HealthStatus): string {
  return [
    headline,
    ...notes.map((note) => `  ${note}`),
    ...(next === null ? [] : [`next: ${next}`]),
    ...warnings.map((warning) => `warning: ${warning}`),
  ]
    .map((line) => terminalText(withCluster(line)))
    .join('\n');
}
