import { areSameServers } from '../../config/clusterFile.js';
import type { ServerOptions } from '../../config/options.js';
import { slowDiskText, mismatchText, WITHOUT_DIRECTORY } from '../../driver/peerProblems.js';
import { waitFor } from '../../driver/pendingRequests.js';
import { ServiceError, notTaken } from '../../protocol/errors.js';
import type { ClusterMember } from '../../protocol/members.js';
import { votersOf } from '../../raft/membership/configuration.js';
import type { NodeId } from '../../raft/types.js';
import { type BlockReport, whyNotRemovable } from '../blocks/removalCheck.js';
import type { Replica } from '../replica/replica.js';
import { transfer } from '../replica/transfer.js';
import type { RequestContext } from './context.js';
import { requireLevel, requireStatus } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';

/** What the membership operations need to know about blocks and peers. */
export interface MemberParts {
  /** Whether this server has completed a backfill pass under the present members; `refresh` starts a new pass first. */
  readonly hasAllBlocks: (refresh: boolean) => Promise<boolean>;
  /** The same from a peer. Never rejects. */
  readonly blockReportOf: (peer: NodeId) => Promise<BlockReport>;
  /** Why the last Raft request to a peer failed; undefined if the peer answered. */
  readonly failureOf: (peer: NodeId) => string | undefined;
  /** Undefined if every peer answers, and has an empty data directory. */
  readonly whyNotAllNew: () => Promise<string | undefined>;
}

type MemberReplica = Pick<Replica, 'node' | 'status'>;

/** The newest configuration in this server's log. */
interface MemberListing {
  readonly index: number;
  readonly cluster: string;
  readonly server: NodeId;
  readonly leader: NodeId | null;
  readonly isCommitted: boolean;
  readonly hasAllBlocks: boolean;
  readonly members: readonly ClusterMember[];
}

/** Lists and changes the members of the cluster. Only the leader changes them, starting from the configuration at `index`. */
export class MemberService {
  constructor(
    private readonly replica: MemberReplica,
    private readonly parts: MemberParts,
    private readonly options: ServerOptions,
    private readonly log: Pick<ReplicatedLog, 'linearizableRead'>,
  ) {}

  /** @param checksBlocks first looks for blocks that this server should have and lacks */
  async list(checksBlocks: boolean, context: RequestContext): Promise<MemberListing> {
    if (checksBlocks) requireLevel(context, 'read');
    else requireStatus(context);
    const { replica, parts } = this;
    const { node, status } = replica;
    node.requireRunning();
    const { index } = status.members.configuration;
    const hasAllBlocks = await parts.hasAllBlocks(checksBlocks);
    const { cluster, leader, commitIndex, configuration } = node.status.core;
    return {
      index: configuration.index,
      cluster: cluster ?? configuration.cluster,
      server: status.id,
      leader,
      isCommitted: commitIndex >= configuration.index,
      hasAllBlocks: hasAllBlocks && index === status.members.configuration.index,
      members: status.members.list.map((member) => ({
        ...member,
        problem: node.isLeader ? problemOf(replica, parts, member.id) : '',
      })),
    };
  }

  /**
   * Lets a server that waits with `--join` take part in a bootstrap, until it restarts. The server asks its peers itself,
   * because a call may arrive long after its sender has asked them.
   *
   * @returns false if this server was not waiting
   */
  async init(context: RequestContext): Promise<boolean> {
    requireLevel(context, 'operate');
    const { node } = this.replica;
    node.requireRunning();
    if (!node.status.core.isWaiting) return false;
    const reason = await this.parts.whyNotAllNew();
    if (reason !== undefined) throw new ServiceError('notChanged', reason);
    node.allowBootstrap();
    return true;
  }

  /** Adds a server, or records that a member has moved. */
  async setAddress(
    change: { readonly kind: 'add' | 'move'; readonly id: NodeId; readonly address: string },
    index: number,
    context: RequestContext,
  ): Promise<void> {
    // Servers send their peer token to the address, so only a holder of that token may choose one.
    requireLevel(context, 'peer');
    const { replica } = this;
    requireLeading(replica);
    requireUnused(replica, change.id, change.address);
    await waitFor(replica.node.changeMembers(change, index), context.caller);
  }

  /** @param acceptsLoss removes the member even if it may have the only copy of a block */
  async remove(id: NodeId, index: number, acceptsLoss: boolean, context: RequestContext): Promise<void> {
    requireLevel(context, 'operate');
    const { replica, parts, options } = this;
    requireLeading(replica);
    // This change does not pass the `RevocationGate`. A leader without a majority refuses it below, with better advice.
    if (context.principal.digest !== undefined && replica.node.hasQuorum)
      await this.log.linearizableRead(context);
    const { members } = replica.status;
    // In the other cases the node refuses the change, or finds it made already.
    if (options.dataDir !== undefined && index === members.configuration.index && members.has(id))
      await prepareRemoval(replica, parts, options, id, acceptsLoss);
    await waitFor(replica.node.changeMembers({ kind: 'remove', id }, index), context.caller);
  }
}

/** @throws ServiceError `notChanged` with the reason, or `notLeader` after a leadership transfer */
async function prepareRemoval(
  { node, status }: MemberReplica,
  parts: MemberParts,
  { blocks, electionMinMs }: ServerOptions,
  id: NodeId,
  acceptsLoss: boolean,
): Promise<void> {
  const { configuration, self } = status.members;
  if (votersOf(configuration).every((voter) => voter === id))
    throw new ServiceError('notChanged', `server ${id} is the only voter; add another server first`);
  if (!acceptsLoss && blocks === undefined) {
    const reason = await whyNotRemovable(configuration, id, async (server) =>
      server === self
        ? { index: configuration.index, hasAllBlocks: await parts.hasAllBlocks(true) }
        : parts.blockReportOf(server),
    );
    if (reason !== undefined) throw new ServiceError('notChanged', reason);
  }
  // Rule C8: the successor removes this server.
  if (id === self)
    throw notTaken('notLeader', self, await transfer({ node, id: self, limitMs: electionMinMs }));
}

function requireLeading({ node, status }: MemberReplica): void {
  node.requireRunning();
  if (!node.isLeader) throw notTaken('notLeader', status.id, node.knownLeader);
}

function requireUnused({ status }: MemberReplica, id: NodeId, address: string): void {
  const { members } = status;
  const other = members.list.find((each) => each.id !== id && areSameServers([each.address], [address]));
  if (other !== undefined)
    throw new ServiceError(
      'notChanged',
      `${address} is the address of server ${other.id}; give each server an address of its own`,
    );
}

/** Why the leader cannot use a member; empty if it can. */
function problemOf({ node, status }: MemberReplica, { failureOf }: MemberParts, id: NodeId): string {
  const { mismatches, peers, configuration, learners } = node.status.core;
  if (id === status.id) return '';
  // Appends to such a server time out, which says less.
  const slowWriteMs = learners.includes(id) ? status.slowDisks?.slowWriteMsOf(id) : undefined;
  if (slowWriteMs !== undefined) return slowDiskText(slowWriteMs);
  const failure = failureOf(id);
  const mismatch = mismatches.get(id);
  if (failure !== undefined) return failure;
  if (mismatch !== undefined) return mismatchText(id, mismatch);
  const isDiskless = configuration.index > 0 && peers.some((peer) => peer.id === id && peer.isDiskless);
  return isDiskless ? `server ${id} ${WITHOUT_DIRECTORY}` : '';
}
