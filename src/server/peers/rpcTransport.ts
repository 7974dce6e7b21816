import { errorTable } from '../../protocol/errors.js';
import type { NodeId, RequestMessage, ResponseMessage } from '../../raft/types.js';
import { messageOf } from '../../util/errors.js';
import {
  FAULT_CODES,
  XmlRpcFault,
  XmlRpcTransportError,
  type ParsedValue,
  type PendingRequest,
  type PrebuiltXml,
  type XmlRpcClient,
} from '../../wire/xmlrpc/index.js';
import { decodeResponse } from './messageCodec.js';
import { messageXml } from './messageXml.js';
import { unknownAddressText, type PeerClients } from './peerClient.js';
import { LinkSpeed, type SendOutcome, type Transport } from '../../driver/transport.js';

/** The method that carries each kind of request; its only parameter is the message as JSON. */
export const methodOfRequest = {
  preVote: 'surfstore.requestVote',
  requestVote: 'surfstore.requestVote',
  appendEntries: 'surfstore.appendEntries',
  heartbeat: 'surfstore.appendEntries',
  installSnapshot: 'surfstore.installSnapshot',
} as const satisfies Record<RequestMessage['type'], string>;

/** How long a response is still accepted after its timeout, and how many such requests may stay open per peer. */
const LATE_MS = 10_000;
const LATE_MAX = 4;

/** Requests whose response is still useful after the timeout. */
const lateTypes: ReadonlySet<RequestMessage['type']> = new Set([
  'requestVote',
  'appendEntries',
  'installSnapshot',
]);

/**
 * Requests that are retried once, immediately, when their connection breaks. Networks and peers close connections for
 * many reasons, and a follower that misses two heartbeats may let another server become leader. These requests are
 * idempotent (Raft paper, section 5.3).
 */
const repeatedTypes: ReadonlySet<RequestMessage['type']> = new Set([
  'preVote',
  'requestVote',
  'appendEntries',
  'heartbeat',
]);

/**
 * Sends Raft messages to peers through XML-RPC, on keep-alive connections. A peer that returns a fault, or anything
 * other than a response to the request, is considered unreachable.
 */
export class RpcTransport implements Transport {
  private readonly links = new Map<NodeId, Link>();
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

  private linkTo(peer: NodeId): Link | undefined {
    const client = this.links.has(peer) ? undefined : this.peers.get(peer);
    if (client !== undefined) this.links.set(peer, new Link(client.raft, () => client.reconnect()));
    return this.links.get(peer);
  }
}

/** The link to one peer, and its speed. */
class Link {
  private readonly speed = new LinkSpeed();
  /** Abort functions of the requests that have timed out but are still open, oldest first. */
  private readonly late = new Set<() => void>();

  /** @param reconnect called after an answer that may have come from the wrong server */
  constructor(
    private readonly client: XmlRpcClient,
    private readonly reconnect: () => void,
  ) {}

  send(
    request: RequestMessage,
    timeoutMs: number,
    done: (outcome: SendOutcome) => void,
    onLate: (response: ResponseMessage) => void,
  ): () => void {
    const message = messageXml(request);
    if (!(message instanceof Promise)) return this.post(request, message, timeoutMs, done, onLate);
    let isGivenUp = false;
    let giveUp = (): void => void (isGivenUp = true);
    void message.then((encoded) => {
      if (!isGivenUp) giveUp = this.post(request, encoded, timeoutMs, done, onLate);
    });
    return () => giveUp();
  }

  private post(
    request: RequestMessage,
    message: string | PrebuiltXml,
    timeoutMs: number,
    done: (outcome: SendOutcome) => void,
    onLate: (response: ResponseMessage) => void,
  ): () => void {
    const bytes = sizeOf(message);
    const startedAt = performance.now();
    let state: 'open' | 'late' | 'ended' = 'open';
    const attempt = (mayRepeat: boolean): PendingRequest =>
      this.client.request(methodOfRequest[request.type], [message], {}, (error, value) => {
        if (mayRepeat && state === 'open' && isBroken(error)) call = attempt(false);
        else ended(error, value);
      });
    const ended = (error: Error | null, value: ParsedValue | undefined): void => {
      const before = state;
      end();
      if (before === 'ended') return;
      const outcome = error === null ? readAnswer(request, value) : { failure: reasonOf(error) };
      if (mayBeFromWrongServer(error, outcome)) this.reconnect();
      if (before === 'open') {
        if ('response' in outcome) this.speed.answered(bytes, performance.now() - startedAt);
        done(outcome);
      } else if ('response' in outcome) onLate(outcome.response);
    };
    let call = attempt(repeatedTypes.has(request.type));
    const allowedMs = timeoutMs + this.speed.allowanceMs(bytes);
    let timer = setTimeout(() => {
      this.speed.timedOut(bytes);
      // A large request is aborted, because the rest of its upload would only delay the next attempt.
      if (lateTypes.has(request.type) && !LinkSpeed.isLarge(bytes)) {
        state = 'late';
        this.addLate(giveUp);
        timer = setTimeout(giveUp, LATE_MS);
      } else giveUp();
      done({ failure: `no response within ${allowedMs} ms` });
    }, allowedMs);
    const end = (): void => {
      state = 'ended';
      clearTimeout(timer);
      this.late.delete(giveUp);
    };
    const giveUp = (): void => {
      end();
      call.abort();
    };
    return giveUp;
  }

  disconnect(): void {
    for (const giveUp of [...this.late]) giveUp();
    this.client.closeIdle();
  }

  close(): void {
    for (const giveUp of [...this.late]) giveUp();
    this.client.close();
  }

  private addLate(giveUp: () => void): void {
    this.late.add(giveUp);
    const [oldest] = this.late;
    if (this.late.size > LATE_MAX) oldest?.();
  }
}

/** Whether an established connection broke before the response arrived. */
function isBroken(error: Error | null): boolean {
  return error instanceof XmlRpcTransportError && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
}

/** Covers servers of earlier releases, which only have no answer, servers of other clusters, and other programs. */
function mayBeFromWrongServer(error: Error | null, outcome: SendOutcome): boolean {
  if (error === null) return 'failure' in outcome || outcome.response.type === 'refusal';
  if (error instanceof XmlRpcTransportError) return error.code === 'EHTTP' || error.code === 'EPROTO';
  return error instanceof XmlRpcFault && WRONG_SERVER_FAULTS.includes(error.faultCode);
}

const WRONG_SERVER_FAULTS: readonly number[] = [
  FAULT_CODES.INVALID_REQUEST,
  FAULT_CODES.METHOD_NOT_FOUND,
  errorTable.notAllowed.code,
];

/** The approximate size of a message in bytes. */
function sizeOf(message: string | PrebuiltXml): number {
  return typeof message === 'string' ? message.length : message.bytes;
}

function readAnswer(request: RequestMessage, value: ParsedValue | undefined): SendOutcome {
  if (typeof value !== 'string') return { failure: 'the answer is not a string' };
  try {
    const response = decodeResponse(value);
    if (response.type !== 'refusal' && response.type !== `${request.type}Response`)
      return { failure: 'the response is of the wrong type' };
    if (response.from !== request.to || response.to !== request.from) {
      return { failure: 'the response has the wrong sender or recipient' };
    }
    return { response };
  } catch (error) {
    return { failure: `the answer is not a message: ${reasonOf(error)}` };
  }
}

function reasonOf(error: unknown): string {
  return error instanceof XmlRpcFault ? error.faultString : messageOf(error);
}
