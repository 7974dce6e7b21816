import { messageOf } from '../../../src/util/errors.js';
import type { Program } from '../../cluster/program.js';
import { until } from '../../cluster/waiting.js';
import type { Endpoint } from '../load/connection.js';
import { type Roles, rolesOf, type System, type SystemServer } from '../system.js';

/** A cluster of another system has this long to elect a leader. */
const ELECTION_MS = 30_000;

export const HOST = '127.0.0.1';

/**
 * A cluster of another system, whose `roles` waits for a leader.
 *
 * @param members the process of each server, and its port for clients
 * @param leads whether the server on this port says that it is the leader
 */
export function peerSystem(
  members: readonly (Partial<Endpoint> & { readonly program: Program; readonly port: number })[],
  leads: (port: number) => Promise<boolean>,
): System {
  const servers = members.map(({ program, ...endpoint }): SystemServer => ({
    host: HOST,
    ...endpoint,
    pid: program.pid,
  }));
  const ask = async (): Promise<Roles | undefined> => {
    const claims = await Promise.all(servers.map(({ port }) => leads(port).catch(() => undefined)));
    if (claims.includes(undefined) || claims.filter(Boolean).length !== 1) return undefined;
    return rolesOf(servers, (server) => claims[servers.indexOf(server)] === true);
  };
  const fail = (cause: unknown): never => {
    throw new Error(`${messageOf(cause)}\n${members[0]?.program.stderr.slice(-2_000) ?? ''}`, { cause });
  };
  return { roles: () => until('all servers answer, and one of them leads', ask, ELECTION_MS).catch(fail) };
}
