import { AddressError, parseAddress } from '../../../config/address.js';
import { areSameServers } from '../../../config/clusterFile.js';
import type { ServerOptions } from '../../../config/options.js';
import { waitFor } from '../../../node/pendingRequests.js';
import { mismatchText, slowDiskText, WITHOUT_DIRECTORY } from '../../../node/peerProblems.js';
import { notTaken, ServiceError } from '../../../protocol/errors.js';
import { votersOf, type RequestedChange } from '../../../raft/membership/configuration.js';
import type { NodeId } from '../../../raft/types.js';
import { addressOf } from '../../../wire/net/connections.js';
import type { CallContext, XmlRpcValue } from '../../../wire/xmlrpc/index.js';
import { whyNotRemovable, type BlockReport } from '../../blocks/removalCheck.js';
import type { Replica } from '../../replica/replica.js';
import { invalidParams, method, type Method, type Parameter } from './method.js';
import { transfer } from '../../replica/transfer.js';
import { flag, serverId, text, wholeNumber } from './validate.js';
import { struct } from './statusXml.js';

/** What the membership methods need to know about blocks and peers. */
interface MemberParts {
  /** Whether this server has completed a backfill pass under the present members; `refresh` starts a new pass first. */
  readonly hasAllBlocks: (refresh: boolean) => Promise<boolean>;
  /** The same from a peer. Never rejects. */
  readonly blockReportOf: (peer: NodeId) => Promise<BlockReport>;
  /** Why the last Raft request to a peer failed; undefined if the peer answered. */
  readonly failureOf: (peer: NodeId) => string | undefined;
}

const CHANGE_HELP =
  'The index is that of the configuration that members has returned. True once the change is committed, or if it ' +
  'had been made already. On the leader only.';

/** The methods that list and change the members of the cluster. */
export function memberMethods(replica: Replica, parts: MemberParts, options: ServerOptions): Method[] {
  const { node } = replica;
  const change = (requested: RequestedChange, index: number, call: CallContext): Promise<boolean> =>
    waitFor(node.changeMembers(requested, index), call).then(() => true);
  // Servers send their peer token to the address, so only a holder of that token may choose one.
  const addressMethod = (kind: 'add' | 'move', help: string): Method =>
    method(
      `surfstore.${kind}Member`,
      'peer',
      [wholeNumber('index'), serverId('id'), serverAddress('address')],
      'boolean',
      `${help} ${CHANGE_HELP}`,
      ([index, id, address], call) => {
        requireLeading(replica);
        requireUnused(replica, id, address);
        return change({ kind, id, address }, index, call);
      },
    );
  return [
    method(
      'surfstore.members',
      'read',
      [{ ...flag('checkBlocks'), isOptional: true }],
      'struct',
      'The members of the cluster according to the log of this server, and the index of that configuration. With ' +
        'checkBlocks the server first looks for blocks that it should have and lacks.',
      async ([checksBlocks = false]: readonly [boolean?]) => {
        node.requireRunning();
        const { index } = replica.status.members.configuration;
        const hasAllBlocks = await parts.hasAllBlocks(checksBlocks);
        return listing(replica, parts, hasAllBlocks && index === replica.status.members.configuration.index);
      },
    ),
    addressMethod('add', 'Adds a server at HOST:PORT as a learner, which is promoted when it has caught up.'),
    addressMethod('move', 'Records that a member now runs at HOST:PORT.'),
    method(
      'surfstore.removeMember',
      'operate',
      [wholeNumber('index'), serverId('id'), flag('acceptLoss')],
      'boolean',
      'Removes a member. Without acceptLoss it is refused while that member may have the only copy of a block. A ' +
        `leader that is asked to remove itself transfers leadership and answers notLeader. ${CHANGE_HELP}`,
      async ([index, id, acceptsLoss], call) => {
        requireLeading(replica);
        const { members } = replica.status;
        // In the other cases the node refuses the change, or finds it made already.
        if (options.dataDir !== undefined && index === members.configuration.index && members.has(id))
          await prepareRemoval(replica, parts, options, id, acceptsLoss);
        return change({ kind: 'remove', id }, index, call);
      },
    ),
  ];
}

/** @throws ServiceError `notChanged` with the reason, or `notLeader` after a leadership transfer */
async function prepareRemoval(
  { node, status }: Replica,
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

function requireLeading({ node, status }: Replica): void {
  node.requireRunning();
  if (!node.isLeader) throw notTaken('notLeader', status.id, node.knownLeader);
}

function requireUnused({ status }: Replica, id: NodeId, address: string): void {
  const { members } = status;
  const other = members.list.find((each) => each.id !== id && areSameServers([each.address], [address]));
  if (other !== undefined)
    throw new ServiceError(
      'notChanged',
      `${address} is the address of server ${other.id}; give each server an address of its own`,
    );
}

/** `HOST:PORT`, by the rules of the cluster file. */
function serverAddress(name: string): Parameter<string> {
  const given = text(name);
  return {
    ...given,
    check: (value) => {
      const address = given.check(value);
      if (address.length > ADDRESS_CHARS_MAX)
        throw invalidParams(`${name} must have at most ${ADDRESS_CHARS_MAX} characters`);
      try {
        return addressOf(parseAddress(address));
      } catch (error) {
        throw error instanceof AddressError ? invalidParams(`${name}: ${error.message}`) : error;
      }
    },
  };
}

/** The longest DNS name, with a port. */
const ADDRESS_CHARS_MAX = 260;

function listing(replica: Replica, parts: MemberParts, hasAllBlocks: boolean): XmlRpcValue {
  const { node, status } = replica;
  const { cluster, leader, commitIndex, configuration } = node.status.core;
  return struct({
    index: configuration.index,
    cluster: cluster ?? configuration.cluster,
    server: status.id,
    leader: leader ?? -1,
    isCommitted: commitIndex >= configuration.index,
    hasAllBlocks,
    members: status.members.list.map((member) =>
      struct({ ...member, problem: node.isLeader ? problemOf(replica, parts, member.id) : '' }),
    ),
  });
}

/** Why the leader cannot use a member; empty if it can. */
function problemOf({ node, status }: Replica, { failureOf }: MemberParts, id: NodeId): string {
  const { mismatches, peers, configuration, learners } = node.status.core;
  if (id === status.id) return '';
  // Appends to such a server time out, which says less.
  const slowWriteMs = learners.includes(id) ? status.slowDisks?.slowWriteMsOf(id) : undefined;
  if (slowWriteMs !== undefined) return slowDiskText(slowWriteMs);
  const [failure, mismatch] = [failureOf(id), mismatches.get(id)];
  if (failure !== undefined) return failure;
  if (mismatch !== undefined) return mismatchText(id, mismatch);
  const isDiskless = configuration.index > 0 && peers.some((peer) => peer.id === id && peer.isDiskless);
  return isDiskless ? `server ${id} ${WITHOUT_DIRECTORY}` : '';
}
