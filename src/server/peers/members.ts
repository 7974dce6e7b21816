import { parseAddress } from '../../config/address.js';
import { areSameServers } from '../../config/clusterFile.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import type { LeaderAddress } from '../../protocol/errors.js';
import {
  configurationOfFile,
  memberOf,
  type Configuration,
  type Member,
} from '../../raft/membership/configuration.js';
import type { NodeId } from '../../raft/types.js';
import { addressOf } from '../../wire/net/connections.js';

/** `vacant` is a voter whose slot names no data directory. */
export const memberStates = ['voter', 'learner', 'vacant'] as const;

/** A member as operators and clients see it. */
interface ListedMember {
  readonly id: NodeId;
  readonly state: (typeof memberStates)[number];
  /** `HOST:PORT` from the configuration, else from this server's cluster file; empty if neither has one. */
  readonly address: string;
  /** Empty if the configuration names none. */
  readonly directory: string;
}

/**
 * The current members of the cluster, by server id, and their addresses. Ids may have gaps. The cluster file takes the
 * place of the configuration until the node reports one.
 */
export class Members {
  private current: Configuration;
  /** The addresses that the configuration gives, where they differ from the cluster file. */
  private configured = new Map<NodeId, LeaderAddress>();
  /** The members that are dialed at the configuration's address although the cluster file has a line for them. */
  private readonly relocated = new Set<NodeId>();
  private readonly lines: ReadonlyMap<NodeId, LeaderAddress>;
  private readonly followers: (() => void)[] = [];

  /** @param file the servers of the cluster file that this server was started with */
  constructor(
    readonly self: NodeId,
    file: readonly LeaderAddress[],
  ) {
    this.lines = new Map(withoutPlaceholders(file).map(({ id, host, port }) => [id, { id, host, port }]));
    this.current = configurationOfFile(withoutPlaceholders(file).map(({ id }) => id));
  }

  /** The newest configuration in this server's log, committed or not. */
  get configuration(): Configuration {
    return this.current;
  }

  /** The value of `MEMBERS_HEADER`; undefined if the cluster has no configuration. */
  get announcedIndex(): number | undefined {
    const { index, isReconfigured } = this.current;
    if (index === 0) return undefined;
    return isReconfigured === true ? index : 0;
  }

  /** In ascending order. A server that is catching up may itself be missing for a moment. */
  get ids(): NodeId[] {
    return this.current.members.map(({ id }) => id);
  }

  /** The members other than this server. */
  get peers(): NodeId[] {
    return this.ids.filter((id) => id !== this.self);
  }

  /** The members whose address is known, each at the address in use. */
  get servers(): LeaderAddress[] {
    return this.ids.flatMap((id) => this.addressOf(id) ?? []);
  }

  get list(): ListedMember[] {
    return this.current.members.map((member) => {
      const line = this.lines.get(member.id);
      return {
        id: member.id,
        state: this.stateOf(member),
        address: member.address ?? (line === undefined ? '' : addressOf(line)),
        directory: member.directory ?? '',
      };
    });
  }

  /** The ids that have an address in the cluster file, which need not be those of the members. */
  get idsOfFile(): NodeId[] {
    return [...this.lines.keys()];
  }

  has(id: NodeId): boolean {
    return memberOf(this.current, id) !== undefined;
  }

  /**
   * The address in use for a server. This includes a server that only the cluster file lists, because a leader need not
   * be in the configuration of a follower that is catching up.
   */
  addressOf(id: NodeId): LeaderAddress | undefined {
    const line = this.relocated.has(id) ? undefined : this.lines.get(id);
    return line ?? this.configured.get(id);
  }

  /**
   * The distinct addresses of a server: its line in the cluster file, then its address in the configuration. An
   * address stays the same object until it changes.
   */
  addressesOf(id: NodeId): LeaderAddress[] {
    return [this.lines.get(id), this.configured.get(id)].filter((address) => address !== undefined);
  }

  /** Chooses between the two addresses of a member: see `AddressSelector`. */
  use(id: NodeId, source: 'file' | 'configuration'): void {
    if (this.relocated.has(id) === (source === 'configuration')) return;
    if (!this.relocated.delete(id)) this.relocated.add(id);
    this.notify();
  }

  /** Registers a callback for each change of the configuration, or of an address in use. */
  onChange(follow: () => void): void {
    this.followers.push(follow);
  }

  /** See `NodeListener.configurationChanged`. */
  configurationChanged(configuration: Configuration): void {
    const [before, known] = [this.current, this.configured];
    this.current = configuration;
    this.configured = new Map();
    for (const { id, address } of configuration.members) {
      const line = this.lines.get(id);
      if (address === undefined || (line !== undefined && areSameServers([addressOf(line)], [address])))
        continue;
      const unchanged = memberOf(before, id)?.address === address ? known.get(id) : undefined;
      this.configured.set(id, unchanged ?? { id, ...parseAddress(address) });
    }
    for (const id of this.relocated) if (!this.configured.has(id)) this.relocated.delete(id);
    this.notify();
  }

  private stateOf({ isVoter, directory }: Member): ListedMember['state'] {
    if (!isVoter) return 'learner';
    return directory === null && this.current.index > 0 ? 'vacant' : 'voter';
  }

  private notify(): void {
    for (const follow of this.followers) follow();
  }
}
