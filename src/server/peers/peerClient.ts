import type { LookupFunction } from 'node:net';
import type { PendingCall } from '../../driver/pendingRequests.js';
import type { NodeId } from '../../raft/types.js';
import { HttpClient, HttpError, type HttpRequest } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { isAnswered, requestWithIdleTimeout } from '../../wire/http/idleTimeoutRequest.js';
import type { Credentials } from '../../wire/net/credentials.js';
import type { SilenceLimit } from '../../wire/net/silence.js';
import { XmlRpcClient, type ParsedValue, type XmlRpcValue } from '../../wire/xmlrpc/index.js';
import type { CutLinks } from '../../driver/cutLinks.js';
import { headersFor, MISDIRECTED, type Recipient } from './recipient.js';

/** Identifies a connection as a peer's to a server that is at its connection limit. It grants no permission. */
export const PEER_HEADER = 'surfstore-peer';
export const peerHeaders = { [PEER_HEADER]: '1' };
/** How many milliseconds a forwarded write may wait for memory. */
export const WAIT_HEADER = 'surfstore-wait-ms';

export function waitHeaders(waitMsMax: number): Readonly<Record<string, string>> {
  return { [WAIT_HEADER]: String(Math.floor(waitMsMax)) };
}

/**
 * One each for the dashboard page, a button action, the comparison of disk space, the readiness probe, a relayed sample
 * and a relayed restart check.
 */
const DASHBOARD_CONNECTIONS_MAX = 6;
/** A server has one read index and one batch of renewals in flight, unless the leader is slow to answer. */
const URGENT_CONNECTIONS_MAX = 4;
/** Far larger than any sample. */
const DASHBOARD_BODY_BYTES_MAX = 256 * 1024;

/** Limits the TLS handshakes for an address that keeps leading to the wrong server. */
const RECONNECT_MS = 500;

/** Where a peer listens. */
export interface PeerAddress {
  readonly id: NodeId;
  readonly host: string;
  readonly port: number;
}

interface PeerClientOptions {
  readonly cutLinks: CutLinks;
  /** Size of the connection pool for forwarded calls. Further calls wait for a free connection. */
  readonly forwardedMax: number;
  /** Resolves the peer's host name. @default the system resolver */
  readonly lookup?: LookupFunction;
  /** Makes `lookup` resolve a name again. */
  readonly refresh?: (host: string) => void;
  /** The id of this server's cluster, to which the peer must belong. */
  readonly cluster?: Recipient['cluster'];
  /** @default no token and no TLS */
  readonly credentials?: Credentials | undefined;
  /** Receives the error of each failed {@link PeerClient.call}. */
  readonly failed?: (peer: NodeId, error: Error) => void;
}

/** The link to the peer is cut by fault injection, so its response is treated as lost. */
export class LinkCutError extends Error {
  override readonly name = 'LinkCutError';

  constructor(peer: NodeId) {
    super(`the link to server ${peer} is cut`);
  }
}

/**
 * All connections to one peer. Each kind of traffic has its own pool, so that votes, heartbeats and appends never wait
 * behind blocks, forwarded calls or the dashboard. Connections are opened on demand.
 */
export class PeerClient {
  readonly id: NodeId;
  /** For Raft messages. The driver limits how many are in flight, and applies `CutLinks` to the responses. */
  readonly raft: XmlRpcClient;
  /** For the dashboard, which ignores `CutLinks` so that it can still reach a partitioned peer. */
  readonly dashboard: XmlRpcClient;
  /**
   * `urgent` is for read indexes, renewals and pings, which must not wait behind forwarded writes.
   * Each probe opens a new connection, because a refused connection shows that the process has exited. `identity` is for
   * finding out which cluster the peer belongs to, so its requests name none.
   */
  private readonly pools: Readonly<Record<'forwarded' | 'urgent' | 'identity' | 'probe', XmlRpcClient>>;
  private readonly blocks: HttpClient;
  private readonly cutLinks: CutLinks;
  private readonly failed: PeerClientOptions['failed'];
  private readonly refresh: PeerClientOptions['refresh'];
  /** Names the peer and its cluster, for requests that carry data. */
  private readonly recipient: Readonly<Record<string, string>>;
  private reconnectedAt = Number.NEGATIVE_INFINITY;

  constructor(
    readonly address: PeerAddress,
    { cutLinks, forwardedMax, lookup, refresh, cluster, credentials, failed }: PeerClientOptions,
  ) {
    const onResponse = (_server: unknown, { status }: HttpResponse): void => {
      if (status === MISDIRECTED) this.reconnect();
    };
    const connecting = { credentials, onResponse, ...(lookup === undefined ? {} : { lookup }) };
    const to = { host: address.host, port: address.port, headers: headersFor(address.id), ...connecting };
    this.id = address.id;
    this.cutLinks = cutLinks;
    this.failed = failed;
    this.refresh = refresh;
    this.recipient = headersFor(address.id, cluster);
    this.raft = new XmlRpcClient({ ...to, headers: peerHeaders });
    this.dashboard = new XmlRpcClient({
      ...to,
      maxSockets: DASHBOARD_CONNECTIONS_MAX,
      bodyBytesMax: DASHBOARD_BODY_BYTES_MAX,
    });
    this.pools = {
      forwarded: new XmlRpcClient({ ...to, headers: this.recipient, maxSockets: forwardedMax }),
      urgent: new XmlRpcClient({
        ...to,
        headers: headersFor(address.id, cluster, peerHeaders),
        maxSockets: URGENT_CONNECTIONS_MAX,
      }),
      identity: new XmlRpcClient({ ...to, maxSockets: 1 }),
      probe: new XmlRpcClient({ ...to, keepAlive: false }),
    };
    this.blocks = new HttpClient(connecting);
  }

  /**
   * Calls a method of the peer; rejects with XmlRpcFault, XmlRpcTransportError or LinkCutError.
   * @param headers in addition to those of the pool
   */
  call(
    pool: keyof PeerClient['pools'],
    method: string,
    params: readonly XmlRpcValue[],
    timeoutMs: number,
    headers?: Readonly<Record<string, string>>,
  ): PendingCall<ParsedValue> {
    let cancel = (): void => undefined;
    const promise = new Promise<ParsedValue>((resolve, reject) => {
      const request = this.pools[pool].request(
        method,
        params,
        { timeoutMs, headers },
        (error, value = null) => {
          if (error !== null) this.failed?.(this.id, error);
          this.deliver(() => (error === null ? resolve(value) : reject(error)), reject);
        },
      );
      cancel = () => request.abort();
    });
    return { promise, cancel };
  }

  /** Whether a {@link call} would have to wait for a connection. */
  wouldWait(pool: keyof PeerClient['pools']): boolean {
    return this.pools[pool].wouldWait;
  }

  /**
   * Sends a block request. It has only an idle timeout, so it may take any time while the peer is responsive. Rejects
   * with HttpError or LinkCutError.
   */
  async requestBlocks(request: HttpRequest, limit: SilenceLimit): Promise<HttpResponse> {
    // The response would be dropped, so there is nothing to wait for.
    if (this.cutLinks.peers.includes(this.id)) throw new LinkCutError(this.id);
    const send = (): Promise<HttpResponse | HttpError> =>
      requestWithIdleTimeout(this.blocks, this.asPeer(request), limit);
    const first = await send();
    // Followers rarely call each other, so the name may have been corrected long ago.
    const outcome = first.status === MISDIRECTED ? await send() : first;
    return new Promise((resolve, reject) =>
      this.deliver(() => (outcome instanceof HttpError ? reject(outcome) : resolve(outcome)), reject),
    );
  }

  /** Whether the peer answers a block query at all. Used as a liveness check during a transfer. */
  answersBlocks(question: HttpRequest, limit: SilenceLimit): Promise<boolean> {
    return isAnswered(this.blocks, this.asPeer(question), limit);
  }

  /** Closes the idle connections and resolves the name again, after an answer from what may be the wrong server. */
  reconnect(): void {
    this.refresh?.(this.address.host);
    if (performance.now() - this.reconnectedAt < RECONNECT_MS) return;
    this.reconnectedAt = performance.now();
    for (const pool of this.allPools) pool.closeIdle();
  }

  /** Aborts all requests, and closes the connections. */
  close(): void {
    for (const pool of this.allPools) pool.close();
  }

  private get allPools(): (XmlRpcClient | HttpClient)[] {
    return [this.raft, this.dashboard, this.blocks, ...Object.values(this.pools)];
  }

  private asPeer(request: HttpRequest): HttpRequest {
    return { ...request, headers: { ...peerHeaders, ...this.recipient, ...request.headers } };
  }

  private deliver(arrive: () => void, reject: (error: Error) => void): void {
    this.cutLinks.deliver(this.id, arrive, () => reject(new LinkCutError(this.id)));
  }
}

/** The clients of the peers, by server id. A peer gets a new client when its address changes. */
export interface PeerClients {
  /** Undefined if the address of this server is not known. */
  get(peer: NodeId): PeerClient | undefined;
}

/** Why a server without a client cannot be called. */
export function unknownAddressText(peer: NodeId): string {
  return `the address of server ${peer} is not known: add it to the cluster file, or run surfstore member move`;
}
