import { areSameServers } from '../../config/clusterFile.js';
import { isMove } from '../../config/moves.js';
import { FORWARD_HEADER } from '../../protocol/members.js';
import { performance } from '../../util/realTime.js';
import { HttpError } from '../../wire/http/client.js';
import { questionTo } from '../../wire/http/idleTimeoutRequest.js';
import { addressOf } from '../../wire/net/connections.js';
import type { Credentials } from '../../wire/net/credentials.js';
import { adminStatusIn } from './adminStatus.js';
import { Discovery } from './discovery.js';
import { type Failure, isServerErrorStatus } from './failures.js';
import type { ServerInfo } from './leaderFinder.js';
import { isSameAddress } from './memberSurvey.js';
import { MemberTracker } from './memberTracker.js';
import type { ClientOperation } from './operation.js';
import type { ResolvedOptions } from './options.js';
import { ConnectionPool } from './pool.js';

/** A server that is silent for this long is asked for its list again after the next round of attempts. */
const SILENCE_MS = 1_000;
/** How long a client lets followers forward its calls before it looks for the leader again. */
const FORWARDING_MS = 60_000;

/**
 * A client's server list, which follows the members of the cluster. It is also updated when the leader has moved to a
 * new address by a change of the cluster files. The address in a leader hint is not enough for that: behind proxies and
 * in containers it may resolve differently for the client, even to another cluster. So the client fetches the full list
 * from the server that sent the hint, and adopts it only if most of it matches its own.
 */
export class ServerList {
  /** In the order given. Modified in place, because all parts of a client share it. */
  readonly servers: readonly ServerInfo[];
  readonly members: MemberTracker;
  /** Addresses from leader hints that are ignored, because the fetched list was not that of this cluster. */
  private readonly foreign = new Set<string>();
  private readonly pool: ConnectionPool;
  private readonly mayForward: boolean;
  private forwardsUntil = 0;
  private isAsking = false;
  /** Set until the servers have been found, if the client was given only some addresses. */
  private discovery: Discovery | undefined;

  constructor({ servers, needsDiscovery = false, forwarding }: ResolvedOptions, credentials: Credentials) {
    this.members = new MemberTracker(servers, credentials);
    this.servers = this.members.servers;
    this.pool = new ConnectionPool({ keepAlive: false, credentials });
    this.mayForward = forwarding === true;
    if (needsDiscovery) this.discovery = new Discovery(servers, credentials);
  }

  /** Whether `servers` has the real ids. */
  get isKnown(): boolean {
    return this.discovery === undefined;
  }

  /** The headers that every request gets. */
  get headers(): Readonly<Record<string, string>> | undefined {
    return performance.now() < this.forwardsUntil ? { [FORWARD_HEADER]: '1' } : undefined;
  }

  /** Replaces the given addresses with the servers of their cluster. @throws ClientError, ConfigError */
  async discover(operation: ClientOperation): Promise<void> {
    const found = await this.discovery?.run(operation);
    if (found === undefined || this.isKnown) return;
    this.discovery = undefined;
    this.members.give(found);
  }

  /**
   * Called after a round in which all attempts failed. Reads the members in the background, for use in a later round,
   * and also the list of a server whose leader hint has an unfamiliar address.
   */
  followLeader(failures: ReadonlyMap<number, Failure>): void {
    this.members.suspect();
    if (this.isAsking || this.members.isFollowing) return;
    for (const [at, { leader, namedAddress: named }] of failures) {
      const server = this.servers.find(({ id }) => id === at);
      const known = this.servers.find(({ id }) => id === leader);
      if (server === undefined || known === undefined || named === undefined || this.foreign.has(named))
        continue;
      if (areSameServers([addressOf(known)], [named])) continue;
      this.isAsking = true;
      void this.adoptListOf(server, named).finally(() => (this.isAsking = false));
      return;
    }
  }

  /** Turns to a follower if the leader that it names has not answered, or has no known address. Returns its id. */
  considerForwarding(failures: ReadonlyMap<number, Failure>): number | undefined {
    const follower = [...failures].findLast(([id, { kind, leader }]) => {
      if (!this.mayForward || kind !== 'notLeader' || leader === undefined) return false;
      // Behind a load balancer, the leader's id may stand for the same address.
      return leader === id || failures.get(leader)?.kind === undefined;
    });
    if (follower !== undefined) this.forwardsUntil = performance.now() + FORWARDING_MS;
    return follower?.[0];
  }

  /**
   * Whether the client has no other address at which to find the leader after this refusal. The address may be that of
   * a TCP load balancer, which chooses a server for each connection; then only a new connection can help.
   *
   * @param failures the last failure of the operation at each server, this refusal included
   */
  isLastResort(server: ServerInfo, failures: ReadonlyMap<number, Failure>): boolean {
    const { kind, namedAddress: named } = failures.get(server.id) ?? {};
    if (kind === undefined || kind === 'overloaded') return false;
    if (named !== undefined && !this.servers.some((listed) => areSameServers([addressOf(listed)], [named])))
      return true;
    const isUnreachable = ({ id }: ServerInfo): boolean =>
      failures.has(id) && failures.get(id)?.kind === undefined;
    return this.servers.every((other) => other.id === server.id || isUnreachable(other));
  }

  close(): void {
    this.discovery?.close();
    this.members.close();
    this.pool.close();
  }

  private async adoptListOf(server: ServerInfo, named: string): Promise<void> {
    const question = questionTo(server, '/admin/status');
    const answer = await this.pool.request(question, { silenceMs: SILENCE_MS });
    // A server that is busy or stopping may answer next time.
    if (answer instanceof HttpError || isServerErrorStatus(answer.status)) return;
    const status = adminStatusIn(answer, server);
    const theirs = status?.members.map((member) => (member.id === status.id ? server : member)) ?? [];
    const isInOrder = [this.servers, theirs].every((list) =>
      list.every(({ id }, position) => id === position),
    );
    if (!isInOrder || !isMove(this.servers.map(addressOf), theirs.map(addressOf))) {
      this.foreign.add(named);
      return;
    }
    this.members.give(
      this.servers.map((listed) => {
        const { host, port } = theirs[listed.id] ?? listed;
        return isSameAddress(listed, { host, port }) ? listed : { ...listed, host, port };
      }),
    );
  }
}
