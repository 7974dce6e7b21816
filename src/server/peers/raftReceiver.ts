import type { RaftNode } from '../../driver/raftNode.js';
import type { RaftConfig } from '../../raft/config.js';
import type { NodeId, RequestMessage, ResponseMessage } from '../../raft/types.js';
import { inSlices } from '../../util/slices/inSlices.js';
import { SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { FAULT_CODES, XmlRpcFault, type Connection } from '../../wire/xmlrpc/index.js';
import { decodeBinaryRequest } from './binaryRequests.js';
import { decodeLongRequest, decodeRequest, encodeMessage, MessageError } from './messageCodec.js';
import type { Members } from './members.js';
import type { PeerNetwork } from './peerNetwork.js';
import { PeerWatch } from './peerWatch.js';
import { wrongAddressText } from './recipient.js';
import type { PeerRequestHandler } from '../../driver/transport.js';

/** The receiving end of `RpcTransport`: passes requests to the node, and notifies it when the leader is found dead. */
export class RaftReceiver {
  private readonly misconfiguredPeerCheck: MisconfiguredPeerCheck;
  private readonly watch: PeerWatch;
  private readonly state: CommandDecoder;
  private readonly raft: RaftConfig;

  /**
   * @param onMisconfiguredPeer called once for each server of another cluster that sends messages here
   * @param receive hands a request to the node
   */
  constructor(
    {
      node,
      state,
      raft,
    }: { readonly node: RaftNode<unknown>; readonly state: CommandDecoder; readonly raft: RaftConfig },
    { reached, leaderCalls, members }: Pick<PeerNetwork, 'reached' | 'leaderCalls' | 'members'>,
    onMisconfiguredPeer: (peer: NodeId) => void,
    receive: PeerRequestHandler['receive'] = (request, reply) => node.receive(request, reply),
  ) {
    this.state = state;
    this.raft = raft;
    const handler = { receive, requireRunning: () => node.requireRunning() };
    this.misconfiguredPeerCheck = new MisconfiguredPeerCheck(
      handler,
      { roster: raft.roster, members },
      onMisconfiguredPeer,
      (request) => reached.resolved(request),
    );
    this.watch = new PeerWatch(
      (peer) => peer !== raft.id && node.knownLeader === peer,
      (peer) => leaderCalls.stateOf(peer),
      (peer) => node.leaderLost(peer),
    );
  }

  /** The ids claimed by misconfigured peers, which belong to other clusters. */
  get misconfiguredPeers(): ReadonlySet<NodeId> {
    return this.misconfiguredPeerCheck.misconfiguredPeers;
  }

  /** As {@link answerPeer}, for a request that came over this connection. */
  answer(text: string | Buffer, connection: Connection): Promise<string> {
    const heard = ({ type, from, to, sender }: RequestMessage): void => {
      const { id, roster } = this.raft;
      // With another peer list, the sender gets a refusal that names its cluster file as the cause.
      if (to !== id && sender?.roster === roster)
        throw new XmlRpcFault(FAULT_CODES.INVALID_REQUEST, wrongAddressText(`server ${id}`));
      if (type === 'appendEntries' || type === 'heartbeat') this.watch.heard(from, connection);
    };
    return answerPeer(this.misconfiguredPeerCheck, text, heard, this.state);
  }
}

/**
 * Decodes a peer's request, and encodes the handler's response.
 * @param text a request as JSON, or the bytes of one that has attachments
 * @param heard called with the request before it is passed to the handler; may refuse it by throwing
 * @param state decodes long commands in advance, so that applying them later blocks the event loop only briefly
 * @returns the response as JSON. Rejects with fault -32602 if the text is not a request, with -32600 if the handler has
 * no response, or with the handler's own error
 */
export async function answerPeer(
  handler: PeerRequestHandler,
  text: string | Buffer,
  heard: (request: RequestMessage) => void = () => undefined,
  state?: CommandDecoder,
): Promise<string> {
  let request: RequestMessage;
  try {
    const isShort = typeof text === 'string' && text.length <= SLICE_CHARS;
    request = isShort ? decodeRequest(text) : await inSlices(readLong(text, state));
  } catch (error) {
    if (!(error instanceof MessageError)) throw error;
    throw new XmlRpcFault(FAULT_CODES.INVALID_PARAMS, `message: ${error.message}`);
  }
  heard(request);
  const response = await new Promise<ResponseMessage | null>((resolve) => handler.receive(request, resolve));
  if (response !== null) return encodeMessage(response);
  throw new XmlRpcFault(FAULT_CODES.INVALID_REQUEST, 'this server has no answer to this message');
}

interface CommandDecoder {
  readonly lastApplied: number;
  decodeAhead(command: string): Sliced<void>;
}

function* readLong(text: string | Buffer, state?: CommandDecoder): Sliced<RequestMessage> {
  const request = typeof text === 'string' ? yield* decodeLongRequest(text) : decodeBinaryRequest(text);
  if (request.type === 'appendEntries' && state !== undefined)
    for (const { index, command } of request.entries)
      if (index > state.lastApplied) yield* state.decodeAhead(command);
  return request;
}

/** Limit on the misconfigured peers that are remembered, because any caller can claim any id. */
const MISCONFIGURED_PEERS_MAX = 10;

/**
 * Sends an explicit rejection to servers whose cluster file gives this server another id, or that are not
 * members. The core silently ignores such messages, so their operators would wait for a leader forever
 * without knowing why. All other messages go to the node.
 */
export class MisconfiguredPeerCheck implements PeerRequestHandler {
  /** The ids claimed by misconfigured peers. */
  readonly misconfiguredPeers = new Set<NodeId>();

  /**
   * @param found called once for each id
   * @param resolved prepares a request for the core (see `PeerResolver.resolved`); if it returns undefined, the request
   * gets no response
   */
  constructor(
    private readonly node: PeerRequestHandler & { requireRunning(): void },
    private readonly config: { readonly roster: string; readonly members: Members },
    private readonly found: (peer: NodeId) => void,
    private readonly resolved: (request: RequestMessage) => RequestMessage | undefined = (request) => request,
  ) {
    // A server that was started before it was added is no longer misconfigured.
    config.members.onChange(() => this.misconfiguredPeers.clear());
  }

  /** @throws ServiceError when this server is down, for any reason */
  receive(request: RequestMessage, reply: (response: ResponseMessage | null) => void): void {
    if (!this.isFromMisconfiguredPeer(request)) {
      const resolved = this.resolved(request);
      if (resolved === undefined) reply(null);
      else this.node.receive(resolved, reply);
      return;
    }
    this.node.requireRunning();
    const { from, to, term } = request;
    if (!this.misconfiguredPeers.has(from) && this.misconfiguredPeers.size < MISCONFIGURED_PEERS_MAX) {
      this.misconfiguredPeers.add(from);
      this.found(from);
    }
    reply({ type: 'refusal', from: to, to: from, term, reason: 'roster' });
  }

  private isFromMisconfiguredPeer({ from, to, sender }: RequestMessage): boolean {
    const { members, roster } = this.config;
    if (sender === undefined || sender.roster === '' || sender.roster === roster) return false;
    if (to !== members.self || from === members.self) return true;
    // Rule C2: the sender may have been added without this server's knowledge. Or it was removed, and must be told.
    const isReconfigured = sender.isReconfigured === true || members.configuration.isReconfigured === true;
    return !members.has(from) && !(isReconfigured && (sender.configuration ?? 0) > 0);
  }
}
