import type { PeerRequestHandler } from '../../driver/transport.js';
import type { Levels } from '../upgrade/levels.js';
import type { BootstrapGuard } from './bootstrapGuard.js';
import type { MisconfiguredPeerCheck } from './misconfiguredPeers.js';
import type { PeerReports } from './peerReports.js';

interface InboundChecks {
  readonly misconfigured: MisconfiguredPeerCheck;
  readonly guard: BootstrapGuard;
  readonly reports: PeerReports;
  readonly levels: Levels;
}

/** The way of a peer's request to the node. Each check may answer in place of the node, or change the node's response. */
export function checkInbound(
  { misconfigured, guard, reports, levels }: InboundChecks,
  node: PeerRequestHandler,
): PeerRequestHandler {
  const checks = [
    // Refuses a server that is no member, or whose cluster file differs. It is first, so that no other check trusts one.
    misconfigured,
    // Drops the vote requests with which empty directories would bootstrap a second cluster.
    guard,
    // Reads the sender's report if the node accepts the request, and adds this server's report to the response.
    reports,
    // Refuses a server whose release lacks the cluster's feature level.
    levels,
  ];
  const deliver: PeerRequestHandler['receive'] = (request, reply) => node.receive(request, reply);
  return { receive: checks.reduceRight((next, check) => check.receiving(next), deliver) };
}
