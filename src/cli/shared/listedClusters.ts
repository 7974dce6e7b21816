// Which clusters the servers of a cluster file belong to. A majority of the file proves nothing: two empty servers
// outnumber the one that has the data.
import { ConnectionPool } from '../../client/cluster/pool.js';
import type { ServerInfo } from '../../client/index.js';
import { serverNames } from '../../health/clusterSummary.js';
import { clusterReportIn, type ClusterReport } from '../../protocol/clusterReport.js';
import { ANSWER_MS } from '../../health/sampleAnswers.js';
import { counted } from '../../util/format.js';
import { clusterAccess } from './advice.js';

const MERGE =
  'stop the other servers, move their data directories aside, and start them with --join on empty ones; then add ' +
  'those that are not members with surfstore member add';
const MERGE_IN_MEMORY =
  'stop the other servers; a cluster in memory changes its size only by surfstore backup save and backup restore';

/** A difference between a cluster file and its servers. */
interface FileMismatch {
  readonly problem: string;
  readonly notes: readonly string[];
  readonly next: string;
}

/** The reports of the servers that answer under their own ids, and are not retired. */
export async function askListed(servers: readonly ServerInfo[]): Promise<ClusterReport[]> {
  const connections = new ConnectionPool({ keepAlive: false });
  const call = { methodName: 'surfstore.status', params: [] };
  const ask = async (server: ServerInfo): Promise<ClusterReport[]> => {
    const attempt = await connections.attempt(server, call, { timeoutMs: ANSWER_MS, headMs: ANSWER_MS });
    const report = 'value' in attempt ? clusterReportIn(attempt.value) : undefined;
    return report?.id === server.id && !report.isRetired ? [report] : [];
  };
  try {
    return (await Promise.all(servers.map(ask))).flat();
  } finally {
    connections.close();
  }
}

/** Undefined unless the servers belong to more than one cluster. */
export function splitAmong(reports: readonly ClusterReport[]): FileMismatch | undefined {
  const clusters: ClusterReport[][] = [];
  for (const report of reports.filter(({ cluster, knowsLeader }) => cluster !== '' || knowsLeader)) {
    const matchingCluster = clusters.find((others) =>
      others.every((other) => mayBelongTogether(report, other)),
    );
    if (matchingCluster === undefined) clusters.push([report]);
    else matchingCluster.push(report);
  }
  if (clusters.length < 2) return undefined;
  return {
    problem: `the servers belong to ${clusters.length} clusters`,
    notes: clusters.map(summaryOf),
    next: `if the addresses are right, decide which cluster to keep; ${
      reports.every(({ cluster }) => cluster === '') ? MERGE_IN_MEMORY : MERGE
    }`,
  };
}

/** Undefined unless some of these servers are missing from the members. */
export function nonMembersAmong(
  config: string,
  servers: readonly { readonly id: number }[],
  members: readonly number[],
): FileMismatch | undefined {
  const others = servers.map(({ id }) => id).filter((id) => !members.includes(id));
  if (others.length === 0) return undefined;
  const file = clusterAccess(config).word;
  return {
    problem: `the cluster file lists ${serverNames(others)}, but the cluster consists of ${serverNames(members)}`,
    notes: [],
    next:
      `to grow the cluster, start each new server with --join, and run: surfstore member add ${file} ` +
      `${others.join(' ')}; otherwise use the file that surfstore member list ${file} --file prints`,
  };
}

/** A cluster in memory has no id, so only another size shows that it is another cluster. */
function mayBelongTogether(a: ClusterReport, b: ClusterReport): boolean {
  if (a.cluster !== '' && b.cluster !== '') return a.cluster === b.cluster;
  return a.members.length === b.members.length;
}

function summaryOf(reports: readonly ClusterReport[]): string {
  const most = (noun: 'file' | 'key'): string =>
    counted(Math.max(...reports.map((report) => report[`${noun}s`])), noun);
  const id = reports.find(({ cluster }) => cluster !== '')?.cluster;
  // A restarted server applies its log only once a leader has told it what is committed.
  const content = reports.some(({ knowsLeader }) => knowsLeader)
    ? `with ${most('file')} and ${most('key')}`
    : 'which has no leader, so its contents are not known; to keep it, start its other servers, or use surfstore recover';
  return `${serverNames(reports.map((report) => report.id))}: ${id === undefined ? 'a cluster in memory' : `the cluster ${id}`}, ${content}`;
}
