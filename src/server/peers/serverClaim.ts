import type { LookupFunction } from 'node:net';
import { rosterOf } from '../../config/clusterFile.js';
import type { NodeId } from '../../raft/types.js';
import { addressOf } from '../../wire/net/connections.js';
import type { Credentials } from '../../wire/net/credentials.js';
import { XmlRpcClient } from '../../wire/xmlrpc/index.js';
import { clusterReportIn, type ClusterReport } from '../../protocol/clusterReport.js';
import { peerHeaders, type PeerAddress } from './peerClient.js';

const ANSWER_MS = 1_000;
/** A listed server that hangs delays the bootstrap of a new cluster until this long after the start. */
const REPORT_MS = 2_000;

/** The digest by which servers compare their cluster names. Unlike the peer-list hash, it omits the cluster's size. */
export function nameHashOf(name: string): string {
  return rosterOf({ servers: [] }, name);
}

/** What a server tells its peers about itself, as part of its answer to `surfstore.reached`. */
export interface ServerClaim {
  readonly id: NodeId;
  /** The unique name of the server: see `nameOfServer`. */
  readonly name: string;
  /** The cluster id; null for a new data directory, and in memory. */
  readonly cluster: string | null;
  /** A digest of `--cluster-name`; empty without one. */
  readonly nameHash: string;
  readonly isVoter: boolean;
  readonly isLeader: boolean;
  /** Whether its data directory is retired. */
  readonly isRetired: boolean;
}

/** Asks who runs at an address, whether or not that address is in use. */
export class ClaimCalls {
  private readonly clients = new Map<string, XmlRpcClient>();

  constructor(
    private readonly connecting: {
      readonly credentials: Credentials | undefined;
      readonly lookup: LookupFunction;
    },
  ) {}

  /** Undefined if no server answers. */
  async ask(address: PeerAddress): Promise<ServerClaim | undefined> {
    const client = this.clientOf(address);
    try {
      const text = await client.call('surfstore.reached', [false], { timeoutMs: ANSWER_MS });
      const claim =
        typeof text === 'string' ? (JSON.parse(text) as { claim?: ServerClaim }).claim : undefined;
      return this.answered(address, claim);
    } catch {
      return undefined;
    }
  }

  /** Undefined if no server answers. */
  askCluster(address: PeerAddress): Promise<ClusterReport | undefined> {
    return this.clientOf(address)
      .call('surfstore.status', [], { timeoutMs: REPORT_MS })
      .then(
        (status) => this.answered(address, clusterReportIn(status)),
        () => undefined,
      );
  }

  /** Closes the connections to all other addresses. */
  keepOnly(addresses: readonly PeerAddress[]): void {
    const kept = addresses.map(addressOf);
    for (const [key, client] of this.clients) {
      if (kept.includes(key)) continue;
      this.clients.delete(key);
      client.close();
    }
  }

  close(): void {
    this.keepOnly([]);
  }

  /** An open connection would keep leading to the wrong server after its host name was corrected. */
  private answered<Answer extends { readonly id: NodeId }>(
    at: PeerAddress,
    answer: Answer | undefined,
  ): Answer | undefined {
    if (answer?.id !== at.id) this.clients.get(addressOf(at))?.closeIdle();
    return answer;
  }

  private clientOf({ host, port }: PeerAddress): XmlRpcClient {
    const key = addressOf({ host, port });
    const client =
      this.clients.get(key) ?? new XmlRpcClient({ host, port, ...this.connecting, headers: peerHeaders });
    this.clients.set(key, client);
    return client;
  }
}
