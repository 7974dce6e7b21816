import { existsSync } from 'node:fs';
import { parseServerAddress, parseServerAddresses } from '../../client/cluster/addresses.js';
import type { ConnectionPool, RpcCall } from '../../client/cluster/pool.js';
import { lostCall, type Attempt, type AttemptLimits } from '../../client/cluster/failures.js';
import type { ServerInfo } from '../../client/index.js';
import { isSameAddress, MemberSurvey } from '../../client/cluster/memberSurvey.js';
import type { ParsedValue } from '../../wire/xmlrpc/index.js';
import { findCluster, labelled, resolveNames, type FoundMembers } from '../shared/clusterArgument.js';

/** The time for the way to the relaying server, in addition to the time that this server waits for its peer. */
const RELAY_MS = 2_000;

/** Fetches the samples of all members through one address, such as a forwarded port. */
export class SampleRelay {
  private constructor(
    private readonly connections: ConnectionPool,
    readonly entry: ServerInfo,
  ) {}

  /** Undefined unless the argument is one address that is not the server's own, and that server answers. */
  static async open(
    config: string,
    deadlineMs: number,
    connections: ConnectionPool,
  ): Promise<SampleRelay | undefined> {
    const [given, second] = existsSync(config) ? [] : (parseServerAddresses(config) ?? []);
    if (given === undefined || second !== undefined) return undefined;
    await resolveNames([given]);
    const entry = (await findCluster(config, deadlineMs)).servers.find((server) =>
      isSameAddress(server, given),
    );
    if (entry === undefined) return undefined;
    const relay = new SampleRelay(connections, entry);
    const { servers } = await relay.members({ servers: [] });
    const isOwnAddress = servers.some((server) => server.id === entry.id && isSameAddress(server, given));
    return servers.length === 0 || isOwnAddress ? undefined : relay;
  }

  /** The members at their own addresses. @param known is returned if the server does not answer */
  async members(known: FoundMembers): Promise<FoundMembers> {
    const survey = new MemberSurvey();
    const newest = await survey.newest([this.entry]).finally(() => survey.close());
    if (newest === undefined) return known;
    return {
      ...labelled(
        newest.members.map(({ id, address }) => ({ ...(parseServerAddress(address) ?? this.entry), id })),
      ),
      newest,
    };
  }

  /** Like `ConnectionPool.attempt`, for `surfstore.sample`. */
  async attempt(
    { id }: ServerInfo,
    call: RpcCall,
    { timeoutMs }: AttemptLimits,
  ): Promise<Attempt<ParsedValue>> {
    const limits = { timeoutMs: timeoutMs + RELAY_MS, headMs: timeoutMs + RELAY_MS };
    const attempt = await this.connections.attempt(
      this.entry,
      { ...call, params: [call.params[0] ?? false, false, id] },
      limits,
    );
    if ('failure' in attempt || typeof attempt.value !== 'string') return attempt;
    const { failure } = JSON.parse(attempt.value) as { readonly failure?: string };
    return failure === undefined
      ? attempt
      : { failure: lostCall(new Error(`${failure} (asked through server ${this.entry.id})`)) };
  }
}
