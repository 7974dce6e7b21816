import type { SendOutcome, Transport } from '../../driver/transport.js';
import type { NodeId, RequestMessage, ResponseMessage } from '../../raft/types.js';
import { unknownAddressText, type PeerClients } from './peerClient.js';
import { RaftLink } from './raftLink.js';

/**
 * Sends Raft messages to peers through XML-RPC, on keep-alive connections. A peer that returns a fault, or anything
 * other than a response to the request, is considered unreachable.
 */
export class RpcTransport implements Transport {
  private readonly links = new Map<NodeId, RaftLink>();
  private readonly failures = new Map<NodeId, string>();

  /**
   * @param timeoutMs the timeout of a small request; large requests get more time, according to the link's speed
   * @param resolved prepares a response for the core (see `PeerResolver.resolved`); undefined discards it
   * @param failed called with the reason when a request fails
   */
  constructor(
    private readonly peers: PeerClients,
    private readonly timeoutMs: number,
    private readonly resolved: (response: ResponseMessage) => ResponseMessage | undefined = (response) =>
      response,
    private readonly failed: (peer: NodeId, reason: string) => void = () => undefined,
  ) {}

  /** Why the last request to a peer failed; undefined if it was answered. */
  failureOf(peer: NodeId): string | undefined {
    return this.failures.get(peer);
  }

  /** Drops what is known about a peer that was removed, or has another address. */
  forget(peer: NodeId): void {
    this.links.delete(peer);
    this.failures.delete(peer);
  }

  send(
    request: RequestMessage,
    done: (outcome: SendOutcome) => void,
    late: (response: ResponseMessage) => void = () => undefined,
  ): () => void {
    const { to } = request;
    const end = (outcome: SendOutcome): void => {
      if ('failure' in outcome) this.failures.set(to, outcome.failure);
      else this.failures.delete(to);
      done(outcome);
    };
    const link = this.linkTo(to);
    if (link === undefined) {
      const failing = setImmediate(end, { failure: unknownAddressText(to) });
      return () => clearImmediate(failing);
    }
    const { resolved } = this;
    return link.send(
      request,
      this.timeoutMs,
      (outcome) => {
        if ('failure' in outcome) this.failed(to, outcome.failure);
        const response = 'response' in outcome ? resolved(outcome.response) : undefined;
        if (response !== undefined) end({ response });
        else end('failure' in outcome ? outcome : { failure: 'it has another cluster file' });
      },
      (response) => {
        const known = resolved(response);
        if (known !== undefined) late(known);
      },
    );
  }

  disconnect(): void {
    for (const link of this.links.values()) link.disconnect();
  }

  close(): void {
    for (const link of this.links.values()) link.close();
  }

  private linkTo(peer: NodeId): RaftLink | undefined {
    const client = this.links.has(peer) ? undefined : this.peers.get(peer);
    if (client !== undefined) this.links.set(peer, new RaftLink(client.raft, () => client.reconnect()));
    return this.links.get(peer);
  }
}
