// What a server says about itself and its cluster at `GET /admin/status`.
import { performance } from '../../util/realTime.js';
import { areSameServers } from '../../config/clusterFile.js';
import { isPlaceholder } from '../../config/placeholder.js';
import { membersOf } from '../../wire/http/idleTimeoutRequest.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { addressOf, type Endpoint } from '../../wire/net/connections.js';
import { parseServerAddress } from './addresses.js';
import type { ServerInfo } from './leaderFinder.js';

export interface AdminStatus {
  readonly id: number;
  /** The members at the addresses that the server uses, ordered by id. Includes the server itself. */
  readonly members: readonly ServerInfo[];
  /** The id of the cluster; empty without data directories. */
  readonly cluster: string;
  /** When the server started, by the clock of this process. */
  readonly startedAt: number;
}

/** The uptime is reported in whole seconds, and an answer may be delayed. */
const START_TOLERANCE_MS = 5_000;

/** Undefined for any other page. @param at the address that was asked */
export function adminStatusIn(response: HttpResponse, at: Endpoint): AdminStatus | undefined {
  const { id, self, members, cluster, uptime } = membersOf(response);
  if (typeof id !== 'number' || !Number.isInteger(id) || id < 0 || !Array.isArray(members)) return undefined;
  const others = members.flatMap(memberIn);
  const respondent = { ...(parseServerAddress(String(self)) ?? at), id };
  return {
    id,
    members: [...others.filter((other) => other.id !== id && !isPlaceholder(other)), respondent].sort(
      (a, b) => a.id - b.id,
    ),
    cluster: typeof cluster === 'string' ? cluster : '',
    startedAt: performance.now() - 1_000 * Number(uptime),
  };
}

function memberIn(member: unknown): ServerInfo[] {
  const { id, address } = (member ?? {}) as Readonly<Record<string, unknown>>;
  const endpoint = typeof address === 'string' ? parseServerAddress(address) : undefined;
  return typeof id === 'number' && endpoint !== undefined ? [{ ...endpoint, id }] : [];
}

/** Whether the server has this address in its own cluster file. */
export function isOwnAddress(at: Endpoint, { id, members }: AdminStatus): boolean {
  return areSameServers([addressOf(at)], members.filter((member) => member.id === id).map(addressOf));
}

/** Clusters without ids are compared by their addresses, of which a server's own may differ from file to file. */
export function isSameCluster(a: AdminStatus, b: AdminStatus): boolean {
  if (a.cluster !== '' && b.cluster !== '') return a.cluster === b.cluster;
  const isShared = (member: ServerInfo): boolean => isOwnAddress(member, { ...b, id: member.id });
  return a.members.length === b.members.length && a.members.some(isShared);
}

/** Two machines may run clusters from the same cluster file, which only their start times tell apart. */
export function isSameProcess(a: AdminStatus | undefined, b: AdminStatus): boolean {
  return a?.id === b.id && isSameCluster(a, b) && Math.abs(a.startedAt - b.startedAt) < START_TOLERANCE_MS;
}
