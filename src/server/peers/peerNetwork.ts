import { addressOf, rosterOf } from '../../config/clusterFile.js';
import type { RaftNode } from '../../driver/raftNode.js';
import { haveSameClusterId } from '../../raft/membership/clusterCheck.js';
import type { NodeId } from '../../raft/types.js';
import type { BlockPeer } from '../blocks/clusterBlocks.js';
import type { ServerSetup } from '../setup.js';
import type { Credentials } from '../../wire/net/credentials.js';
import { AddressBook } from '../../wire/net/addressBook.js';
import { AddressSelector } from './addressSelector.js';
import { HttpBlockPeer } from './blockPeer.js';
import { BootstrapGuard } from './bootstrapGuard.js';
import { CutLinks } from '../../driver/cutLinks.js';
import { DashboardCalls } from './dashboardCalls.js';
import { DenialLog } from './denialLog.js';
import { RpcLeaderCalls } from './leaderCalls.js';
import type { Members } from './members.js';
import { PeerClient, type PeerAddress } from './peerClient.js';
import { PeerProbes } from './peerProbes.js';
import { nameOfServer, PeerResolver } from './peerResolver.js';
import { clusterIdOf } from './recipient.js';
import { RpcTransport } from './rpcTransport.js';
import { ClaimCalls, nameHashOf, type ServerClaim } from './serverClaim.js';

/** The connections to one peer. */
interface Peer {
  readonly client: PeerClient;
  readonly blocks: BlockPeer;
}

/**
 * All outgoing calls to peers, with one client per peer, which follow the members and their addresses. `peerMethods.ts`
 * is the server side.
 */
export class PeerNetwork {
  readonly cutLinks = new CutLinks();
  private readonly addresses = new AddressBook();
  readonly lookup = this.addresses.lookup;
  /** Votes, heartbeats, appends and snapshots. */
  readonly transport: RpcTransport;
  readonly leaderCalls: RpcLeaderCalls;
  readonly dashboardCalls: DashboardCalls;
  readonly reached: PeerResolver;
  readonly probes: PeerProbes;
  readonly guard: BootstrapGuard;
  private readonly peers = new Map<NodeId, Peer>();
  private readonly claims: ClaimCalls;
  private readonly name: string;
  private selector: AddressSelector | undefined;
  private node: Pick<RaftNode<unknown>, 'isCrashed'> | undefined;
  private isClosed = false;

  /** @param shares `forwardedMax` is the number of connections to each peer for forwarded calls */
  constructor(
    private readonly setup: ServerSetup,
    readonly members: Members,
    private readonly shares: { readonly forwardedMax: number },
    private readonly credentials?: Credentials,
  ) {
    const { cluster, server, options, log } = setup;
    const clients = { get: (peer: NodeId) => this.peerOf(peer)?.client };
    this.name = nameOfServer(addressOf(server), options.bind);
    this.claims = new ClaimCalls({ credentials, lookup: this.lookup });
    this.probes = new PeerProbes(members, credentials, new DenialLog(log), setup.tokens);
    this.transport = new RpcTransport(
      clients,
      options.rpcTimeoutMs,
      (response) => this.reached.resolved(response),
      this.probes.failed,
    );
    this.leaderCalls = new RpcLeaderCalls(server.id, clients);
    this.dashboardCalls = new DashboardCalls(clients);
    this.reached = new PeerResolver(
      {
        name: this.name,
        roster: rosterOf(cluster, options.clusterName),
        isNamed: options.clusterName !== undefined,
      },
      members,
      (peer, isInDoubt) => this.leaderCalls.reachedBy(peer, isInDoubt),
    );
    this.guard = new BootstrapGuard({
      members,
      ask: async (peer) => {
        const address = members.addressOf(peer);
        const isCut = this.node?.isCrashed === true || this.cutLinks.peers.includes(peer);
        return address === undefined || isCut ? undefined : this.claims.askCluster(address);
      },
      warn: (reason) => log.warn(reason),
    });
    members.onChange(() => this.followMembers());
  }

  /** The block stores of the other members whose address is known. */
  get blockStores(): BlockPeer[] {
    return this.members.peers.flatMap((peer) => this.peerOf(peer)?.blocks ?? []);
  }

  /** Connects the parts that depend on the state of the node, which is built after this network. */
  attach(node: Pick<RaftNode<unknown>, 'status' | 'isLeader' | 'isCrashed' | 'handOver'>): void {
    this.node = node;
    const { members, name, setup } = this;
    const { clusterName } = setup.options;
    const named = clusterName === undefined ? {} : { nameHash: nameHashOf(clusterName) };
    const localClaim = (): ServerClaim => {
      const { core, lifecycle } = node.status;
      return {
        ...{ id: members.self, name, cluster: core.cluster, nameHash: named.nameHash ?? '' },
        ...{
          isVoter: core.standing === 'voter',
          isLeader: node.isLeader,
          isRetired: lifecycle === 'replaced',
        },
      };
    };
    this.reached.claim = localClaim;
    this.reached.isKnownById = (sender) =>
      haveSameClusterId({ cluster: node.status.core.cluster, ...named }, sender);
    this.selector = new AddressSelector({
      members,
      localClaim,
      ask: (address) => this.claims.ask(address),
      superseded: () => node.handOver(),
      switched: (to) =>
        setup.log.info({ peer: to.id, address: addressOf(to) }, 'peer is called at another address'),
    });
  }

  close(): void {
    this.isClosed = true;
    this.guard.close();
    this.selector?.close();
    this.claims.close();
    this.probes.close();
    this.transport.close();
    for (const { client } of this.peers.values()) client.close();
  }

  private peerOf(id: NodeId): Peer | undefined {
    const { members, peers, cutLinks, lookup, credentials } = this;
    const address = peers.has(id) || id === members.self || this.isClosed ? undefined : members.addressOf(id);
    if (address !== undefined) {
      const { forwardedMax } = this.shares;
      const client = new PeerClient(address, {
        cutLinks,
        forwardedMax,
        lookup,
        refresh: this.addresses.refresh,
        cluster: () => clusterIdOf(members),
        credentials,
        failed: this.probes.failed,
      });
      peers.set(id, { client, blocks: new HttpBlockPeer(members.self, client) });
    }
    return peers.get(id);
  }

  /** Closes the connections to servers that were removed, and to addresses that are no longer in use. */
  private followMembers(): void {
    const { members, peers } = this;
    const isInUse = ({ id, host, port }: PeerAddress): boolean =>
      members.servers.some((each) => each.id === id && each.host === host && each.port === port);
    for (const [id, { client }] of [...peers]) {
      if (isInUse(client.address)) continue;
      peers.delete(id);
      this.transport.forget(id);
      this.probes.forget(id);
      client.close();
    }
    this.claims.keepOnly(members.ids.flatMap((id) => members.addressesOf(id)));
    void this.selector?.select();
  }
}
