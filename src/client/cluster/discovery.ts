// Finds the servers of a cluster, and their ids, from some of their addresses.
import { setMaxListeners } from 'node:events';
import { ConfigError } from '../../config/clusterFile.js';
import { HttpError } from '../../wire/http/client.js';
import { questionTo, reasonIn } from '../../wire/http/idleTimeoutRequest.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { addressOf, endpointOf, type Endpoint } from '../../wire/net/connections.js';
import type { Credentials } from '../../wire/net/credentials.js';
import {
  adminStatusIn,
  isOwnAddress,
  isSameCluster,
  isSameProcess,
  type AdminStatus,
} from './adminStatus.js';
import { credentialsOf, type CredentialOptions } from './credentials.js';
import { Denials } from './denials.js';
import { ClientError, nothingListeningAt } from './errors.js';
import { isTransientStatus } from './failures.js';
import type { ServerInfo } from './leaderFinder.js';
import { ClientOperation, DEFAULT_BACKOFF, DEFAULT_DEADLINE_MS, type OperationOptions } from './operation.js';
import { ConnectionPool } from './pool.js';
import { isSameAddress } from './memberSurvey.js';

/** A server with its id. The TLS setting travels with the address, so any client can be given these as `servers`. */
type DiscoveredServer = ServerInfo & Endpoint;

/** The address to use for each server id; undefined if no address works from this machine. */
type AddressesById = ReadonlyMap<number, Endpoint | undefined>;

/** The idle timeout of a status request. It doubles while no server meets it: the link may be slow. */
const SILENCE_MS = 900;
const SILENCE_MS_MAX = 15_000;
/** The idle timeout for an address that a server has reported, and that may not work from this machine. */
const PROBE_SILENCE_MS = 2_000;

interface DiscoveryOptions extends CredentialOptions, OperationOptions {
  /** A fixed delay between two rounds, instead of the exponential backoff. */
  readonly pauseMs?: number;
  /** Addresses that are tried when none of the others answers. */
  readonly fallbacks?: readonly Endpoint[];
  /** Whether to throw a ConfigError instead of leaving out the servers that have no usable address. */
  readonly requiresAll?: boolean;
  /** Called with the reason after each round in which no server has answered. */
  readonly onFailure?: (reason: string) => void;
}

/**
 * The servers of the cluster that these addresses belong to, ordered by id. Behind a proxy, some ids may be missing.
 *
 * @throws ClientError `noLeader` if no server answers within the deadline, `denied` or `aborted`; ConfigError if the
 *   addresses belong to different clusters
 */
export async function discoverServers(
  addresses: readonly Endpoint[],
  options: DiscoveryOptions = {},
): Promise<readonly DiscoveredServer[]> {
  const discovery = new Discovery(addresses, credentialsOf(options), options);
  const { pauseMs } = options;
  const backoff =
    pauseMs === undefined ? DEFAULT_BACKOFF : { minMs: pauseMs, maxMs: pauseMs, random: () => 1 };
  const defaults = { deadlineMs: DEFAULT_DEADLINE_MS, backoff, servers: [] };
  const operation = new ClientOperation('read', options, defaults);
  try {
    return await discovery.run(operation);
  } finally {
    operation.end();
    discovery.close();
  }
}

/** The outcome of a status request. `status` is undefined unless the answer is that of a SurfStore server. */
interface Reply {
  readonly at: Endpoint;
  readonly answer: HttpResponse | HttpError;
  readonly status: AdminStatus | undefined;
}

/** One attempt to find the servers. */
interface Round {
  readonly servers: Promise<readonly DiscoveredServer[] | undefined>;
  readonly end: () => void;
  waiters: number;
}

/** The search for the servers of one cluster. Concurrent operations share its requests. */
export class Discovery {
  private readonly pool: ConnectionPool;
  /** One `https://` address means TLS for all servers, so that the token is never sent to any of them in plain text. */
  private readonly isTls: boolean;
  private silenceMs = SILENCE_MS;
  private round: Round | undefined;
  /** The failures of the last round. */
  private failures: readonly HttpError[] = [];

  constructor(
    private readonly addresses: readonly Endpoint[],
    credentials: Credentials,
    private readonly options: Pick<DiscoveryOptions, 'fallbacks' | 'onFailure' | 'requiresAll'> = {},
  ) {
    this.pool = new ConnectionPool({ keepAlive: false, credentials });
    this.isTls = addresses.some(({ isTls }) => isTls === true);
  }

  /** Retries until a server answers. @throws ClientError, ConfigError */
  async run(operation: ClientOperation): Promise<readonly DiscoveredServer[]> {
    for (;;) {
      operation.checkAborted();
      const servers = await this.join(operation);
      if (servers !== undefined) return servers;
      try {
        await operation.pause();
      } catch (error) {
        operation.checkAborted();
        const message = `no server was found within the deadline; ${this.reason()}`;
        throw new ClientError('noLeader', message, 'notDone', this.failures[0] ?? error);
      }
    }
  }

  close(): void {
    this.pool.close();
  }

  /** Waits for the current round. The last operation that leaves a round by an abort ends its requests. */
  private async join(operation: ClientOperation): Promise<readonly DiscoveredServer[] | undefined> {
    const round = (this.round ??= this.beginRound());
    round.waiters += 1;
    const servers = await operation.within(round.servers);
    round.waiters -= 1;
    if (round.waiters === 0 && operation.signal.aborted) round.end();
    return servers;
  }

  private beginRound(): Round {
    const ended = new AbortController();
    const end = (): void => {
      if (!ended.signal.aborted) this.round = undefined;
      ended.abort();
    };
    return { servers: this.askOnce(ended.signal).finally(end), waiters: 0, end };
  }

  private async askOnce(signal: AbortSignal): Promise<readonly DiscoveredServer[] | undefined> {
    const replies = await this.askGiven(signal);
    for (const fallback of this.options.fallbacks ?? [])
      if (!replies.some(isConclusive) && !includes(this.addresses, fallback))
        replies.push(await this.ask(fallback, this.silenceMs, signal));
    if (signal.aborted) return undefined;
    const first = replies.find(({ status }) => status !== undefined);
    if (first?.status !== undefined)
      return this.numbered(await this.addressesFor(first.status, replies, signal));
    // Other implementations have no status, so only the given addresses can be used, in their order.
    if (replies.some(isConclusive)) return this.numbered(new Map(replies.map(({ at }, id) => [id, at])));
    this.noteFailures(replies);
    return undefined;
  }

  /** Asks all given addresses, but does not wait for those that the first status lists anyway. */
  private askGiven(signal: AbortSignal): Promise<Reply[]> {
    return this.askAll(this.addresses, this.silenceMs, signal, ({ status }) =>
      this.addresses.every((at) => includes(status?.members ?? [], at)),
    );
  }

  /**
   * The address to use for each id. The servers know each other by addresses that may not work from here, or may lead
   * to another cluster: behind a proxy, in containers, or if the cluster file says `localhost`.
   */
  private async addressesFor(
    status: AdminStatus,
    replies: readonly Reply[],
    signal: AbortSignal,
  ): Promise<AddressesById> {
    const { members } = status;
    requireOneCluster(replies);
    const givenFor = (id: number): Endpoint | undefined =>
      replies.find((reply) => reply.status?.id === id)?.at;
    const byId = (choose: (member: ServerInfo) => Endpoint | undefined): AddressesById =>
      new Map(members.map((member) => [member.id, choose(member)]));
    const givenOrOwn = byId((member) => givenFor(member.id) ?? member);

    // A server that answers at its own address shows that the peers' addresses work from here.
    const isDirect = replies.some(({ at, status: its }) => its !== undefined && isOwnAddress(at, its));
    const areAllGiven = members.every(({ id }) => givenFor(id) !== undefined);
    if (isDirect || areAllGiven) return givenOrOwn;

    const isSelf = (probe: Reply): boolean => isSameProcess(probe.status, status);
    const probes = await this.askAll(members, PROBE_SILENCE_MS, signal, isSelf);
    // The given address may be that of a load balancer, which does not always lead to the same server.
    if (probes.some(isSelf)) return byId((member) => member);

    // The own addresses are trusted if one leads to its member, and none to a stranger in place of the given server.
    const probeOf = new Map(members.map(({ id }, at) => [id, probes[at]]));
    const leadsToStranger = probeOf.get(status.id)?.status !== undefined;
    const leadsToMember = [...probeOf].some(
      ([id, probe]) => probe?.status?.id === id && isSameCluster(probe.status, status),
    );
    if (leadsToMember && !leadsToStranger) return givenOrOwn;

    // A given address without an answer belongs to one of the remaining servers. Their own addresses are kept only if
    // trying them costs nothing.
    const unanswered = replies.filter((reply) => reply.status === undefined).map(({ at }) => at);
    const isHarmless = ({ id }: ServerInfo): boolean => failsAtOnce(probeOf.get(id)) && !leadsToStranger;
    return byId(
      (member) => givenFor(member.id) ?? unanswered.shift() ?? (isHarmless(member) ? member : undefined),
    );
  }

  private numbered(addresses: AddressesById): DiscoveredServer[] {
    const missing = [...addresses.keys()].find((id) => addresses.get(id) === undefined);
    if (this.options.requiresAll === true && missing !== undefined)
      throw new ConfigError(
        `server ${missing} cannot be reached at the address that its peers use, and all servers ` +
          'are needed: give the addresses of all servers, separated by commas, or a cluster file',
      );
    return [...addresses].flatMap(([id, at]) => (at === undefined ? [] : [{ id, ...this.secured(at) }]));
  }

  private secured(at: Endpoint): Endpoint {
    // A given address keeps its own scheme, and the servers that it names inherit an `http://`.
    const sources = this.addresses.includes(at) ? [at] : this.addresses;
    return endpointOf({ ...at, isTls: this.isTls, isPlain: sources.some(({ isPlain }) => isPlain === true) });
  }

  /** All replies in the order of the addresses, or only the first one that is enough. */
  private async askAll(
    addresses: readonly Endpoint[],
    silenceMs: number,
    signal: AbortSignal,
    isEnough: (reply: Reply) => boolean,
  ): Promise<Reply[]> {
    const rest = new AbortController();
    setMaxListeners(0, rest.signal);
    signal.addEventListener('abort', () => rest.abort());
    const replies = await Promise.all(
      addresses.map(async (at) => {
        const reply = await this.ask(at, silenceMs, rest.signal);
        if (isEnough(reply)) rest.abort();
        return reply;
      }),
    );
    const enough = replies.find(isEnough);
    return enough === undefined ? replies : [enough];
  }

  private async ask(at: Endpoint, silenceMs: number, signal: AbortSignal): Promise<Reply> {
    const question = questionTo(this.secured(at), '/admin/status');
    const answer = await this.pool.request(question, { silenceMs, signal });
    return { at, answer, status: answer instanceof HttpError ? undefined : adminStatusIn(answer, at) };
  }

  /** @throws ClientError `denied`; the size of the cluster is not known yet, so one denial is enough */
  private noteFailures(replies: readonly Reply[]): void {
    const denials = new Denials(1);
    for (const { at, answer } of replies) denials.addIfDenial(at, answer);
    denials.check();
    this.failures = replies.map(({ at, answer }) =>
      answer instanceof HttpError
        ? answer
        : new HttpError('EPROTO', `${addressOf(at)}: ${reasonIn(answer)}`, true),
    );
    if (this.failures.some(({ code }) => code === 'ETIMEDOUT'))
      this.silenceMs = Math.min(2 * this.silenceMs, SILENCE_MS_MAX);
    this.options.onFailure?.(this.reason());
  }

  private reason(): string {
    const { failures, addresses } = this;
    if (failures.length === 0) return `no answer from ${addresses.map(addressOf).join(', ')}`;
    return failures.find(({ code }) => code !== 'ECONNREFUSED')?.message ?? nothingListeningAt(addresses);
  }
}

/** Whether the reply shows what kind of server has this address, so that asking again is pointless. */
function isConclusive({ at, answer }: Reply): boolean {
  if (answer instanceof HttpError || isTransientStatus(answer.status)) return false;
  return !new Denials(1).addIfDenial(at, answer);
}

function failsAtOnce(probe: Reply | undefined): boolean {
  return (
    probe?.answer instanceof HttpError && ['ECONNREFUSED', 'ENOTFOUND', 'ECLEAR'].includes(probe.answer.code)
  );
}

function includes(addresses: readonly Endpoint[], wanted: Endpoint): boolean {
  return addresses.some((at) => isSameAddress(at, wanted));
}

/** @throws ConfigError */
function requireOneCluster(replies: readonly Reply[]): void {
  const [first, ...others] = replies.flatMap(({ at, status }) => (status ? [{ at, status }] : []));
  const other = first && others.find(({ status }) => !isSameCluster(status, first.status));
  if (first !== undefined && other !== undefined)
    throw new ConfigError(
      `${addressOf(first.at)} and ${addressOf(other.at)} belong to different clusters: give the addresses of one cluster`,
    );
}
