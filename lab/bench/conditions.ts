// The conditions of a deployed cluster, which the benchmarks apply alike to this system and to etcd.
import { atEnd } from '../cluster/cluster.js';
import type { UnequalServers } from '../cluster/unequalServers.js';
import { TcpProxy } from '../kit/processes/tcpProxy.js';

interface Conditions extends UnequalServers {
  /** Whether all connections use TLS, and the clients log in. */
  readonly secure?: boolean;
  /** Whether the clients call all servers, instead of only the leader. */
  readonly allAddresses?: boolean;
  /** The round trip between the servers. @default they connect directly */
  readonly roundTripMs?: number | undefined;
}

export function describeConditions({
  secure,
  allAddresses,
  roundTripMs,
  disksMs,
  linksMs,
}: Conditions): string {
  return [
    secure === true ? 'TLS and logins' : 'plain text',
    allAddresses === true ? 'clients at all servers' : 'clients at the leader',
    ...(roundTripMs === undefined ? [] : [`a round trip of ${roundTripMs} ms between the servers`]),
    ...(disksMs === undefined ? [] : [`syncs delayed by ${disksMs.join('/')} ms`]),
    ...(linksMs === undefined ? [] : [`links delayed by ${linksMs.join('/')} ms`]),
  ].join(', ');
}

/** A relay in this process, which delays each direction by half of the round trip. */
export async function startRelay(target: number, roundTripMs: number): Promise<TcpProxy> {
  const relay = await TcpProxy.start(target, { delayMs: roundTripMs / 2, isNeverEarly: true });
  atEnd(() => relay.close());
  return relay;
}
