// What a server says about itself and its cluster at `GET /admin/status`.
import { performance } from '../util/realTime.js';
import { areSameServers } from '../config/clusterFile.js';
import { membersOf } from '../wire/http/idleTimeoutRequest.js';
import type { HttpResponse } from '../wire/http/message.js';
import { addressOf, type Endpoint } from '../wire/net/connections.js';
import { parseServerAddress } from './addresses.js';

export interface AdminStatus {
  readonly id: number;
  /** The addresses in the server's cluster file, by id. */
  readonly members: readonly Endpoint[];
  /** The id of the cluster; empty without data directories. */
  readonly cluster: string;
  /** When the server started, by the clock of this process. */
  readonly startedAt: number;
}

const PARTNER = 'partner_node_status_server_';

/** The uptime is reported in whole seconds, and an answer may be delayed. */
const START_TOLERANCE_MS = 5_000;

/** Undefined for any other page. @param at the address that was asked */
export function adminStatusIn(response: HttpResponse, at: Endpoint): AdminStatus | undefined {
  const page = membersOf(response);
  const { id, self, cluster, uptime } = page;
  const partners = Object.keys(page).flatMap((key) =>
    key.startsWith(PARTNER) ? (parseServerAddress(key.slice(PARTNER.length)) ?? []) : [],
  );
  if (typeof id !== 'number' || !Number.isInteger(id) || id < 0 || id > partners.length) return undefined;
  return {
    id,
    members: partners.toSpliced(id, 0, { isTls: false, ...(parseServerAddress(String(self)) ?? at) }),
    cluster: typeof cluster === 'string' ? cluster : '',
    startedAt: performance.now() - 1_000 * Number(uptime),
  };
}

/** Whether the server has this address in its own cluster file. */
export function isOwnAddress(at: Endpoint, { id, members }: AdminStatus): boolean {
  return areSameServers([addressOf(at)], members.slice(id, id + 1).map(addressOf));
}

/** Clusters without ids are compared by their addresses, of which a server's own may differ from file to file. */
export function isSameCluster(a: AdminStatus, b: AdminStatus): boolean {
  if (a.cluster !== '' && b.cluster !== '') return a.cluster === b.cluster;
  const isShared = (at: Endpoint, id: number): boolean => isOwnAddress(at, { ...b, id });
  return a.members.length === b.members.length && a.members.some(isShared);
}

/** Two machines may run clusters from the same cluster file, which only their start times tell apart. */
export function isSameProcess(a: AdminStatus | undefined, b: AdminStatus): boolean {
  return a?.id === b.id && isSameCluster(a, b) && Math.abs(a.startedAt - b.startedAt) < START_TOLERANCE_MS;
}
