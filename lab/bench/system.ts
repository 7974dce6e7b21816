import type { Endpoint } from './load/connection.js';

/** A cluster that runs and can be measured. */
export interface System {
  roles(): Promise<Roles>;
}

/** A server of a system that is measured. */
export interface SystemServer extends Endpoint {
  readonly pid: number;
}

/** The current leader and followers. */
export interface Roles {
  readonly leader: SystemServer;
  readonly followers: readonly SystemServer[];
}

/** Splits servers into the leader and its followers. @throws Error when none of them is the leader */
export function rolesOf(servers: readonly SystemServer[], leads: (server: SystemServer) => boolean): Roles {
  const leader = servers.find(leads);
  if (leader === undefined) throw new Error('none of the servers leads');
  return { leader, followers: servers.filter((server) => server !== leader) };
}
