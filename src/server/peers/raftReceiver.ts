import type { RaftNode } from '../../driver/raftNode.js';
import type { RaftConfig } from '../../raft/config.js';
import type { RequestMessage, ResponseMessage } from '../../raft/types.js';
import { inSlices } from '../../util/slices/inSlices.js';
import { SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { FAULT_CODES, XmlRpcFault, type Connection } from '../../wire/xmlrpc/index.js';
import { decodeFrame } from './frames.js';
import { decodeLongRequest, decodeRequest, encodeMessage, MessageError } from './messageCodec.js';
import type { PeerNetwork } from './peerNetwork.js';
import { PeerWatch } from './peerWatch.js';
import { wrongAddressText } from './recipient.js';
import type { PeerRequestHandler } from '../../driver/transport.js';

/** The receiving end of `RpcTransport`: passes requests to the node, and notifies it when the leader is found dead. */
export class RaftReceiver {
  private readonly watch: PeerWatch;
  private readonly state: CommandDecoder;
  private readonly raft: RaftConfig;

  /** @param inbound takes each request to the node; see `checkInbound` */
  constructor(
    {
      node,
      state,
      raft,
    }: { readonly node: RaftNode<unknown>; readonly state: CommandDecoder; readonly raft: RaftConfig },
    { leaderCalls }: Pick<PeerNetwork, 'leaderCalls'>,
    private readonly inbound: PeerRequestHandler,
  ) {
    this.state = state;
    this.raft = raft;
    this.watch = new PeerWatch(
      (peer) => peer !== raft.id && node.knownLeader === peer,
      (peer) => leaderCalls.stateOf(peer),
      (peer) => node.leaderLost(peer),
    );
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
    return answerPeer(this.inbound, text, heard, this.state);
  }
}

/**
 * Decodes a peer's request, and encodes the handler's response.
 * @param text a request as JSON, or as a frame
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
  const request = typeof text === 'string' ? yield* decodeLongRequest(text) : decodeFrame(text);
  if (request.type === 'appendEntries' && state !== undefined)
    for (const { index, command } of request.entries)
      if (command.length > SLICE_CHARS && index > state.lastApplied) yield* state.decodeAhead(command);
  return request;
}
