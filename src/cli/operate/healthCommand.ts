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
import { FAULT_CODES, XmlRpcFault } from '../../wire/xmlrpc/index.js';
import {
  CLUSTER_HELP,
  currentMembers,
  findCluster,
  FIND_MS,
  labelled,
  type FoundMembers,
} from '../shared/clusterArgument.js';
import {
  addOutputFlags,
  CommandError,
  EXIT,
  parseDuration,
  print,
  terminalText,
  type ExitCode,
} from '../shared/command.js';
import { askListed, nonMembersAmong, splitAmong } from '../shared/listedClusters.js';
import { SampleRelay } from './sampleRelay.js';
import { withCluster } from '../shared/advice.js';

/** The pause between two rounds of polling. */
const STEP_MS = 250;
/** The pause after a restart check that has failed: each check makes every server call all others. */
const CHECK_STEP_MS = 1_000;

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
    .option('--allow-full', 'count a full store or heap as healthy, for a restart that enlarges the heaps')
    .action((config: string, flags: HealthFlags) => run(config, flags));
}

async function run(config: string, { server, wait = 0, allowFull, output }: HealthFlags): Promise<void> {
  const endsAt = performance.now() + wait;
  const direct = new ConnectionPool();
  const findMs = Math.max(FIND_MS, wait);
  const relay = await SampleRelay.open(config, findMs, direct).catch(rethrow);
  const listed = relay
    ? labelled([relay.entry])
    : await findCluster(config, findMs, { requiresAll: true }).catch(rethrow);
  const connections = relay ?? direct;
  const membersOf = (known: FoundMembers): Promise<FoundMembers> =>
    relay?.members(known) ?? currentMembers(known);
  let cluster = await membersOf(listed);
  const only = server === undefined ? undefined : serverOf(cluster, server).id;
  const healthCheck = new HealthCheck(only, allowFull);
  const isFinal = (status: HealthStatus | undefined): status is HealthStatus =>
    status !== undefined && (status.level === 'healthy' || performance.now() >= endsAt);
  try {
    for (;;) {
      const [answers, reports] = await Promise.all([askAll(connections, cluster), askListed(listed.servers)]);
      const askedAt = performance.now();
      const { newest } = cluster;
      if (answers.some((answer) => changedIndexOf(answer) > (newest?.index ?? 0))) {
        cluster = await membersOf(cluster);
        if ((cluster.newest?.index ?? 0) > (newest?.index ?? 0)) continue;
      }
      const { servers } = cluster;
      const mismatch = healthOfFile(config, cluster, reports);
      if (!isFinal(mismatch ?? healthCheck.evaluate(answers, askedAt))) {
        await sleep(STEP_MS);
        continue;
      }
      // Refuses a server that was removed during the wait.
      if (server !== undefined) serverOf(cluster, server);
      const checked = answers.map(async (answer) => {
        const at = servers.find(({ id }) => id === answer.id && (only ?? id) === id);
        return at === undefined || mismatch !== undefined
          ? answer
          : withRestartCheck(connections, at, answer);
      });
      const status = mismatch ?? healthCheck.evaluate(await Promise.all(checked), askedAt);
      if (isFinal(status)) {
        print(output === 'json' ? JSON.stringify(status) : textOf(status));
        process.exitCode = exitCodes[status.level];
        return;
      }
      await sleep(CHECK_STEP_MS);
    }
  } finally {
    direct.close();
  }
}

/** A denial must not end with exit code 1, which would mean degraded. */
function rethrow(error: unknown): never {
  throw error instanceof ClientError && error.code === 'denied'
    ? new CommandError(error.message, EXIT.usage)
    : error;
}

/** The status to report if the listed servers are not the members of one cluster; otherwise undefined. */
function healthOfFile(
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
function changedIndexOf(answer: SampleAnswer): number {
  const configuration = 'sample' in answer ? answer.sample.configuration : undefined;
  return configuration?.isReconfigured === true ? configuration.index : 0;
}

/**
 * @throws CommandError when most servers and this command reject each other's credentials, which says nothing about the
 * servers' health
 */
async function askAll(
  connections: Pick<ConnectionPool, 'attempt'>,
  { servers, newest }: FoundMembers,
): Promise<SampleAnswer[]> {
  const denials = new Denials(servers.length);
  const call = { methodName: 'surfstore.sample', params: [] };
  const ask = async (server: ServerAddress): Promise<SampleAnswer> => {
    const who = { id: server.id, address: addressOf(server) };
    const attempt = await connections.attempt(server, call, { timeoutMs: ANSWER_MS, headMs: ANSWER_MS });
    if ('failure' in attempt) {
      const { error, isDenial } = attempt.failure;
      if (isDenial === true) denials.add(error);
      return { ...who, failure: reasonOf(error), isDenied: isDenial === true };
    }
    try {
      const {
        id,
        clusterSize = servers.length,
        configuration,
        isJoining,
      } = readSample(attempt.value, undefined);
      // After a change of the members, and for a server that is about to join, files of different lengths are normal.
      const mayDiffer =
        (configuration?.isReconfigured ?? isJoining) === true || newest?.isReconfigured === true;
      if (clusterSize !== servers.length && !mayDiffer) {
        const failure = `it belongs to a cluster of ${clusterSize} servers, but the cluster file lists ${servers.length}`;
        return { ...who, failure, isOfOtherCluster: true };
      }
      if (id !== server.id) return { ...who, failure: `server ${id} answers at its address, ${who.address}` };
      return { ...who, sample: readSample(attempt.value, server.id) };
    } catch (error) {
      return { ...who, failure: messageOf(error) };
    }
  };
  const answers = await Promise.all(servers.map(ask));
  try {
    denials.check();
  } catch (error) {
    throw new CommandError(messageOf(error), EXIT.usage);
  }
  return answers;
}

/**
 * Adds the findings of a server's restart check to its sample. The rest of the sample stays: checks take different
 * times, and positions in the log can be compared only if they are from the same moment.
 */
async function withRestartCheck(
  connections: Pick<ConnectionPool, 'attempt'>,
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
    // Earlier releases have no restart check.
    if (error instanceof XmlRpcFault && error.faultCode === FAULT_CODES.INVALID_PARAMS) return answer;
    return { ...answer, sample: { ...answer.sample, checkFailure: reasonOf(error, RESTART_CHECK_MS) } };
  }
}

function textOf({ headline, next, notes, warnings }: HealthStatus): string {
  return [
    headline,
    ...notes.map((note) => `  ${note}`),
    ...(next === null ? [] : [`next: ${next}`]),
    ...warnings.map((warning) => `warning: ${warning}`),
  ]
    .map((line) => terminalText(withCluster(line)))
    .join('\n');
}
