import { setTimeout as sleep } from 'node:timers/promises';
import type { Tokens } from '../../config/tokensFile.js';
import type { WatchedFiles } from '../../config/watchedFiles.js';
import { errorTable } from '../../protocol/errors.js';
import type { NodeId } from '../../raft/types.js';
import type { FailedCall } from '../../protocol/sample.js';
import { AddressBook } from '../../wire/net/addressBook.js';
import { addressOf } from '../../wire/net/connections.js';
import type { Credentials } from '../../wire/net/credentials.js';
import { XmlRpcClient, XmlRpcFault } from '../../wire/xmlrpc/index.js';
import { readSample, reasonOf } from '../../health/sampleAnswers.js';
import type { DenialLog } from './denialLog.js';
import type { Members } from './members.js';
import { peerHeaders, type PeerAddress } from './peerClient.js';
import { headersFor } from './recipient.js';

/** Timeout of a probe. It covers a TLS handshake and a call while all servers probe each other. */
const PROBE_MS = 3_000;
/** Probes run in sequence so that handshakes do not delay heartbeats. A slow probe delays the next by at most this. */
const TURN_MS = 200;
/** Interval between probes of a peer that has denied a call. */
const RETRY_MS = 2_000;

/**
 * Calls peers as a restarted server would: with a new name lookup and a new connection. Open connections outlive
 * certificates, DNS records and firewall rules, and followers do not call each other until the next election.
 */
export class PeerProbes {
  /** The peers that cannot be called because of a certificate or a token, with the reason. */
  readonly denied = new Map<NodeId, string>();
  /** The peers whose tokens differed from this server's at the last probe. */
  readonly differingTokens = new Set<NodeId>();
  /** Whether the cluster has added or revoked a token, so that the files need not agree on it. */
  isInCluster: (digest: string) => boolean = () => false;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(
    private readonly members: Pick<Members, 'self' | 'servers'>,
    private readonly credentials: Credentials | undefined,
    private readonly log: DenialLog,
    private readonly tokens?: WatchedFiles<Tokens>,
  ) {}

  /** Records a failed call of any kind. A peer stays in `denied` until a probe gives a different result. */
  readonly failed = (peer: NodeId, cause: string | Error): void => {
    // Other faults may quote what a client has sent.
    if (cause instanceof XmlRpcFault && cause.faultCode !== errorTable.notAllowed.code) return;
    const reason = reasonOf(cause);
    if (this.isClosed || !this.log.failed(peer, reason)) return;
    this.denied.set(peer, reason);
    this.probeAgain();
  };

  /**
   * Probes all peers. Never rejects.
   *
   * @param moved the addresses in the cluster file on disk that differ from those in use
   */
  async probeAll(moved: readonly PeerAddress[]): Promise<FailedCall[]> {
    const failures: FailedCall[] = [];
    const probes: Promise<void>[] = [];
    for (const server of [...this.peers, ...moved]) {
      const isMoved = moved.includes(server);
      const where = isMoved ? `the cluster file on disk names ${addressOf(server)}: ` : '';
      const probe = (isMoved ? this.probe(server) : this.probePeer(server)).then((reason) => {
        if (reason !== undefined) failures.push({ id: server.id, reason: `${where}${reason}` });
      });
      probes.push(probe);
      await Promise.race([probe, sleep(TURN_MS, undefined, { ref: false })]);
    }
    await Promise.all(probes);
    return failures;
  }

  /** Answers the probe of a peer. */
  async hasTokens(digest: string): Promise<boolean> {
    await this.tokens?.refresh();
    return this.tokens?.current.digest(this.isInCluster) === digest;
  }

  /** Drops what is known about a peer that was removed, or has another address. */
  forget(peer: NodeId): void {
    this.denied.delete(peer);
    this.differingTokens.delete(peer);
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  /** Each server begins with its successor, so that not all probe the same peer at once. */
  private get peers(): PeerAddress[] {
    const { self, servers } = this.members;
    return [...servers.filter(({ id }) => id > self), ...servers.filter(({ id }) => id < self)];
  }

  private probeAgain(): void {
    if (this.isClosed) return;
    this.timer ??= setTimeout(() => {
      this.timer = undefined;
      for (const each of this.peers)
        if (this.denied.has(each.id) || this.differingTokens.has(each.id)) void this.probePeer(each);
    }, RETRY_MS).unref();
  }

  private async probePeer(peer: PeerAddress): Promise<string | undefined> {
    const reason = await this.probe(peer);
    this.denied.delete(peer.id);
    if (reason !== undefined) this.failed(peer.id, reason);
    return reason;
  }

  /** Returns the reason for a failure, or undefined if the expected server answers and accepts the peer token. */
  private async probe({ id, host, port }: PeerAddress): Promise<string | undefined> {
    const { onPlain } = this.credentials ?? {};
    let digest = this.tokens?.current.digest(this.isInCluster);
    const withholdDigest = (address: string): void => {
      digest = undefined;
      onPlain?.(address);
    };
    const credentials = { ...this.credentials, onPlain: onPlain && withholdDigest };
    const addresses = new AddressBook();
    if (!(await addresses.prefetch(host))) return 'the DNS resolver does not answer';
    const { lookup } = addresses;
    const headers = { ...peerHeaders, ...headersFor(id) };
    const client = new XmlRpcClient({ host, port, credentials, headers, lookup });
    let hasSameTokens = true;
    try {
      readSample(await client.call('surfstore.sample', [], { timeoutMs: PROBE_MS }), id);
      if (digest !== undefined)
        hasSameTokens =
          (await client.call('surfstore.hasTokens', [digest], { timeoutMs: PROBE_MS })) === true;
      return undefined;
    } catch (error) {
      return reasonOf(error, PROBE_MS);
    } finally {
      client.close();
      this.differingTokens[hasSameTokens ? 'delete' : 'add'](id);
      if (!hasSameTokens) this.probeAgain();
    }
  }
}
