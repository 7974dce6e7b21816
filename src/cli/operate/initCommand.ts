import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { ConnectionPool } from '../../client/cluster/pool.js';
import type { ServerInfo } from '../../client/index.js';
import { clusterReportIn, type ClusterReport } from '../../protocol/clusterReport.js';
import type { ParsedValue } from '../../wire/xmlrpc/index.js';
import { pushAll } from '../../util/arrays.js';
import { findCluster } from '../shared/clusterArgument.js';
import { clientCommand, CommandError, EXIT, print, UsageError } from '../shared/command.js';
import { splitAmong } from '../shared/listedClusters.js';

const STEP_MS = 250;
/** Longer than a server waits for its peers. */
const LIMITS = { timeoutMs: 4_000, headMs: 4_000 };

export function initCommand(program: Command): void {
  clientCommand(
    program,
    'init',
    'bootstrap a new cluster out of servers that all wait with --join; safe to repeat',
  ).action(async (config: string, { timeout }: { timeout: number }) => {
    const endsAt = performance.now() + timeout;
    const { servers } = await findCluster(config, timeout, { requiresAll: true });
    const connections = new ConnectionPool({ keepAlive: false });
    try {
      print(await bootstrap(connections, servers, endsAt));
    } finally {
      connections.close();
    }
  });
}

async function bootstrap(
  connections: ConnectionPool,
  servers: readonly ServerInfo[],
  endsAt: number,
): Promise<string> {
  for (let hasBegun = false; ;) {
    const { values, problems } = await callAll(connections, servers, 'surfstore.status');
    const reports = [...values].map(([id, status]) => reportOf(id, status));
    const split = splitAmong(reports);
    if (split !== undefined) throw new UsageError(`${split.problem}: see surfstore health`);
    const member = reports.find(({ cluster }) => cluster !== '');
    if (member !== undefined)
      return hasBegun
        ? `bootstrapped the cluster ${member.cluster}`
        : `server ${member.id} already belongs to the cluster ${member.cluster}; nothing was changed`;
    if (problems.length === 0) {
      for (const report of reports) requireNew(report, servers);
      hasBegun = true;
      pushAll(problems, (await callAll(connections, servers, 'surfstore.init')).problems);
    }
    if (performance.now() < endsAt) {
      await sleep(STEP_MS);
      continue;
    }
    const outcome = hasBegun
      ? 'the cluster has not formed yet, but still may'
      : 'nothing was changed, because every server must answer';
    throw new CommandError(
      [outcome, ...problems, 'run init again when all servers can reach each other'].join('; '),
      EXIT.noLeader,
    );
  }
}

/** @throws CommandError for a refusal that waiting cannot end */
async function callAll(
  connections: ConnectionPool,
  servers: readonly ServerInfo[],
  methodName: string,
): Promise<{ values: Map<number, ParsedValue>; problems: string[] }> {
  const values = new Map<number, ParsedValue>();
  const problems: string[] = [];
  const call = async (server: ServerInfo): Promise<unknown> => {
    const attempt = await connections.attempt(server, { methodName, params: [] }, LIMITS);
    if ('value' in attempt) return values.set(server.id, attempt.value);
    const { error, isDenial, remedy, kind } = attempt.failure;
    const problem = `server ${server.id}: ${error.message}`;
    if (isDenial === true || (remedy === 'none' && kind === undefined)) throw new CommandError(problem);
    return problems.push(problem);
  };
  await Promise.all(servers.map(call));
  return { values, problems: problems.sort() };
}

function reportOf(id: number, status: ParsedValue): ClusterReport {
  const report = clusterReportIn(status);
  if (report?.id === id) return report;
  throw new UsageError(`another server answers at the address of server ${id}: check the cluster file`);
}

function requireNew({ id, isNew, members }: ClusterReport, servers: readonly ServerInfo[]): void {
  if (!isNew)
    throw new UsageError(
      `server ${id} has no empty data directory; init is for servers with --data-dir and --join`,
    );
  if (members.join() !== servers.map((server) => server.id).join())
    throw new UsageError(
      `the cluster file of server ${id} lists other servers: use the same file everywhere`,
    );
}
