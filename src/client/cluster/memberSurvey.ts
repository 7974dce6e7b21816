import { areSameServers } from '../../config/clusterFile.js';
import { isPlaceholder } from '../../config/placeholder.js';
import { MEMBERS_HEADER, type ClusterMember, type ClusterMembers } from '../../protocol/members.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { addressOf, endpointOf, type Endpoint } from '../../wire/net/connections.js';
import type { Credentials } from '../../wire/net/credentials.js';
import { parseServerAddress } from './addresses.js';
import type { ServerInfo } from './leaderFinder.js';
import { ConnectionPool } from './pool.js';
import { asMembers, membersInStatus } from './values.js';

const MEMBERS = { methodName: 'surfstore.members', params: [] };
const STATUS = { methodName: 'surfstore.status', params: [] };
const LIMITS = { timeoutMs: 3_000, headMs: 3_000 };

/** A server's answer to `surfstore.members`. */
export interface MembersAnswer extends ClusterMembers {
  /** The address at which the server was asked. */
  readonly at: ServerInfo & Endpoint;
  /** Whether a command has changed the members. Until then a client keeps the servers that it was given. */
  readonly isReconfigured: boolean;
  /** Whether the process has left the cluster, or is shutting down. */
  readonly isStopped: boolean;
}

/** The number in the members header; undefined if the server's cluster has no configuration. */
export function membersIndexIn({ headers }: HttpResponse): number | undefined {
  const value = headers[MEMBERS_HEADER];
  return value === undefined || !/^\d{1,15}$/.test(value) ? undefined : Number(value);
}

export function isSameAddress(a: Endpoint, b: Endpoint): boolean {
  return areSameServers([addressOf(a)], [addressOf(b)]);
}

/** One round of questions about the members of a cluster, in which each address is asked at most once. */
export class MemberSurvey {
  private readonly answers = new Map<string, Promise<MembersAnswer | undefined>>();
  /** The addresses whose response says that a command has changed the members. */
  private readonly reconfigured = new Set<string>();
  private readonly pool: ConnectionPool;

  /** @param isBackground whether the process may end while a question is open */
  constructor(credentials?: Credentials, isBackground = false) {
    const onResponse = (at: Endpoint, response: HttpResponse): void => {
      if ((membersIndexIn(response) ?? 0) > 0) this.reconfigured.add(addressOf(at));
    };
    this.pool = new ConnectionPool({ keepAlive: false, credentials, onResponse, isBackground });
  }

  /**
   * The newest configuration of these servers; undefined if none of them answers. The others are not waited for once a
   * leader has answered.
   *
   * @param cluster ignores the servers of other clusters, unless most of the servers have the same other id, as after
   *   a restore
   */
  async newest(servers: readonly ServerInfo[], cluster?: string): Promise<MembersAnswer | undefined> {
    const answers: MembersAnswer[] = [];
    const isWanted = (answer: MembersAnswer): boolean => cluster === undefined || answer.cluster === cluster;
    await new Promise<unknown>((resolve) => {
      const asked = servers.map(async (server) => {
        const answer = await this.ask(server);
        if (answer === undefined) return;
        answers.push(answer);
        // A server that was removed may still consider itself the leader of the original members.
        const isLeader = answer.leader === answer.server && (answer.isReconfigured || answer.index === 0);
        if (isWanted(answer) && (isLeader || 2 * answers.filter(isLike(answer)).length > servers.length))
          resolve(undefined);
      });
      void Promise.all(asked).then(resolve);
    });
    // Servers that wait to join have no cluster id, and report only their own cluster files.
    const identified = answers.filter((answer) => answer.cluster !== '');
    const usual = identified.filter(
      (answer) => 2 * identified.filter((other) => other.cluster === answer.cluster).length > servers.length,
    );
    const choices = cluster === undefined ? [usual, identified, answers] : [answers.filter(isWanted), usual];
    const candidates = choices.find(({ length }) => length > 0);
    return candidates?.sort((a, b) => b.index - a.index || Number(b.isCommitted) - Number(a.isCommitted))[0];
  }

  /**
   * The address at which to call each member. As between servers, an address that the client already has comes first,
   * because it may be that of a proxy. The configuration's address is used if only that one leads to the member.
   *
   * @param known addresses by server id, the preferred ones first; the result keeps these objects
   */
  async locate(answer: MembersAnswer, known: readonly ServerInfo[]): Promise<ServerInfo[]> {
    const located = await Promise.all(answer.members.map((member) => this.find(member, answer, known)));
    return located.filter((server) => server !== undefined);
  }

  close(): void {
    this.pool.close();
  }

  private async find(
    { id, address }: ClusterMember,
    { at, cluster }: MembersAnswer,
    known: readonly ServerInfo[],
  ): Promise<ServerInfo | undefined> {
    const parsed = parseServerAddress(address);
    // The TLS setting of a client applies to all its servers.
    const reported = parsed && { id, ...endpointOf({ ...at, host: parsed.host, port: parsed.port }) };
    const candidates = [...known, ...(reported === undefined ? [] : [reported])]
      .filter((server) => server.id === id && !isPlaceholder(server))
      .filter((server, position, all) => all.findIndex((other) => isSameAddress(server, other)) === position);
    if (candidates.length < 2) return candidates[0];
    const answers = candidates.map((candidate) => this.ask(candidate));
    const silent: ServerInfo[] = [];
    for (const [position, candidate] of candidates.entries()) {
      const answer = await answers[position];
      if (answer === undefined) silent.push(candidate);
      else if (answer.server === id && answer.cluster === cluster && !answer.isStopped) return candidate;
    }
    return silent[0] ?? candidates.at(-1);
  }

  /** Undefined if the server does not answer, refuses, or is of another implementation. */
  private ask(at: ServerInfo): Promise<MembersAnswer | undefined> {
    const address = addressOf(at);
    const answer = this.answers.get(address) ?? this.askNow(at).catch(() => undefined);
    this.answers.set(address, answer);
    return answer;
  }

  /** @throws TypeError for the answer of another implementation */
  private async askNow(at: ServerInfo): Promise<MembersAnswer | undefined> {
    const listing = await this.pool.attempt(at, MEMBERS, LIMITS);
    const isReconfigured = this.reconfigured.has(addressOf(at));
    if ('value' in listing) return { ...asMembers(listing.value), at, isReconfigured, isStopped: false };
    if (listing.failure.kind !== 'stopped' || !isReconfigured) return undefined;
    // A removed server may be the only one that the client knows. Its status still names the other members.
    const status = await this.pool.attempt(at, STATUS, LIMITS);
    return 'value' in status
      ? { ...membersInStatus(status.value), at, isReconfigured, isStopped: true }
      : undefined;
  }
}

/** Whether another server follows the same leader under the same configuration. */
function isLike(answer: MembersAnswer): (other: MembersAnswer) => boolean {
  return ({ cluster, index, leader }) =>
    leader >= 0 && leader === answer.leader && cluster === answer.cluster && index === answer.index;
}
