import { ClientError, type ServerInfo, type ServerStatus, type Client } from '../../client/index.js';
import { messageOf } from '../../util/errors.js';
import { addressOf } from '../../wire/net/connections.js';

/** A server's own report of its state. */
export type ServerReport = Pick<ServerStatus, 'id' | 'crashed' | 'role' | 'leader' | 'hasQuorum'>;

/**
 * Asks the servers why a call is waiting.
 *
 * @returns the beginning of a sentence that continues with `for 5 s`, or undefined when a leader with a majority
 * accepts calls
 */
export async function askWhyWaiting(
  client: Client,
  servers: readonly ServerInfo[],
  deadlineMs: number,
): Promise<string | undefined> {
  const reports = await Promise.all(servers.map(({ id }) => reportOf(client, id, deadlineMs)));
  const leader = reports.find((report) => report?.role === 'leader' && report.hasQuorum);
  return (
    unreachableLeader(reports, servers) ??
    reasonToWait(reports) ??
    (leader && (await refusalOf(client, leader.id, deadlineMs)))
  );
}

/**
 * A follower that has a leader shows that the cluster works, although most servers do not answer here. They know each
 * other by addresses that this machine cannot use, such as the names of containers.
 */
function unreachableLeader(
  reports: readonly (ServerReport | undefined)[],
  servers: readonly ServerInfo[],
): string | undefined {
  const silent = servers.filter((_server, position) => reports[position] === undefined);
  const follower = reports.find(
    (report) => report?.crashed === false && silent.some(({ id }) => id === report.leader),
  );
  if (follower === undefined || silent.length * 2 < servers.length) return undefined;
  const addresses = silent.map((server) => addressOf(server)).join(', ');
  return (
    `server ${follower.leader} leads, but this machine cannot resolve or reach ${addresses} ` +
    '(give sync a cluster file with addresses that work from here),'
  );
}

/**
 * A server without a free connection still reports its status, so probe it with the cheapest call that it would refuse.
 */
async function refusalOf(client: Client, leader: number, deadlineMs: number): Promise<string | undefined> {
  try {
    await client.fileMap.hasBlocks(leader, [], { deadlineMs });
  } catch (error) {
    if (error instanceof ClientError && error.code === 'unreachable')
      return `server ${leader} leads, but does not answer (${messageOf(error.cause)})`;
  }
  return undefined;
}

/** Undefined when the server does not answer in time. */
async function reportOf(client: Client, id: number, deadlineMs: number): Promise<ServerReport | undefined> {
  try {
    return await client.cluster.status(id, { deadlineMs });
  } catch (error) {
    if (error instanceof ClientError && error.code !== 'refused') return undefined;
  }
  // Other implementations of the assignment have no status call.
  try {
    const crashed = await client.cluster.isCrashed(id, { deadlineMs });
    const isLeader = !crashed && (await client.cluster.isLeader(id, { deadlineMs }));
    return { id, crashed, role: isLeader ? 'leader' : 'follower', leader: -1, hasQuorum: true };
  } catch {
    return undefined;
  }
}

/**
 * Derives the reason for waiting from the servers' own reports.
 *
 * @param reports one report for each server; undefined for a server that does not answer
 *
 * @returns undefined when a leader with a majority answers
 */
export function reasonToWait(reports: readonly (ServerReport | undefined)[]): string | undefined {
  const up = reports.flatMap((report) => (report === undefined || report.crashed ? [] : [report]));
  const said = `${up.length} of ${reports.length} answer`;
  const leaders = up.filter(({ role }) => role === 'leader');
  if (up.length === 0) return 'no server answers';
  if (up.length * 2 <= reports.length) return `no majority, ${said},`;
  if (leaders.some(({ hasQuorum }) => hasQuorum)) return undefined;
  // A leader that is slow, or has no connection left, is still known to its followers.
  const named = up.find(({ leader }) => leader >= 0 && !reports.some((report) => report?.id === leader));
  if (named !== undefined) return `server ${named.leader} leads, but does not answer`;
  const [cutOff] = leaders;
  return cutOff === undefined ? `no leader, ${said},` : `server ${cutOff.id} leads, but reaches no majority`;
}
