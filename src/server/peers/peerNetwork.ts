import { addressOf, rosterOf } from '../../config/clusterFile.js';
import type { BlockPeer } from '../blocks/clusterBlocks.js';
import type { ServerSetup } from '../setup.js';
import type { Credentials } from '../../wire/net/credentials.js';
import { AddressBook } from './addressBook.js';
import { HttpBlockPeer } from './blockPeer.js';
import { CutLinks } from '../../node/cutLinks.js';
import { DashboardCalls } from './dashboardCalls.js';
import { DenialLog } from './denialLog.js';
import { RpcLeaderCalls } from './leaderCalls.js';
import { PeerClient, type PeerClients } from './peerClient.js';
import { PeerProbes } from './peerProbes.js';
import { nameOfServer, PeerResolver } from './peerResolver.js';
import { RpcTransport } from './rpcTransport.js';

/** All outgoing calls to peers, with one client per peer. `peerMethods.ts` is the server side. */
export class PeerNetwork {
  readonly cutLinks = new CutLinks();
  readonly lookup = new AddressBook().lookup;
  /** Votes, heartbeats, appends and snapshots. */
  readonly transport: RpcTransport;
  readonly leaderCalls: RpcLeaderCalls;
  readonly blockStores: readonly BlockPeer[];
  readonly dashboardCalls: DashboardCalls;
  readonly reached: PeerResolver;
  readonly probes: PeerProbes;
  private readonly clients: PeerClients;

  /** @param forwardedMax the number of connections to each peer for forwarded calls */
  constructor(
    { cluster, server, options, log }: ServerSetup,
    forwardedMax: number,
    credentials?: Credentials,
  ) {
    const { cutLinks, lookup } = this;
    const peers = cluster.servers.filter(({ id }) => id !== server.id);
    // Each server begins with its successor, so that not all probe the same peer at once.
    this.probes = new PeerProbes(
      [...peers.slice(server.id), ...peers.slice(0, server.id)],
      credentials,
      new DenialLog(log),
    );
    const { failed } = this.probes;
    this.clients = new Map(
      peers.map((peer) => [
        peer.id,
        new PeerClient(peer, { cutLinks, forwardedMax, lookup, credentials, failed }),
      ]),
    );
    this.transport = new RpcTransport(
      this.clients,
      options.rpcTimeoutMs,
      (response) => this.reached.resolved(response),
      failed,
    );
    this.leaderCalls = new RpcLeaderCalls(server.id, this.clients);
    this.blockStores = [...this.clients.values()].map((client) => new HttpBlockPeer(server.id, client));
    this.dashboardCalls = new DashboardCalls(this.clients);
    this.reached = new PeerResolver(
      {
        id: server.id,
        name: nameOfServer(addressOf(server), options.bind),
        roster: rosterOf(cluster, options.clusterName),
        isNamed: options.clusterName !== undefined,
      },
      [...this.clients.keys()],
      (peer, isInDoubt) => this.leaderCalls.reachedBy(peer, isInDoubt),
    );
  }

  close(): void {
    this.probes.close();
    this.transport.close();
    for (const client of this.clients.values()) client.close();
  }
}
