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
import type { UnusedAddress } from '../../protocol/sample.js';

/** How many earlier addresses of a member are kept. The one in use is never dropped. */
const FORMER_MAX = 4;

/** `vacant` is a voter whose slot names no data directory. */
export const memberStates = ['voter', 'learner', 'vacant'] as const;

/** A member as operators and clients see it. */
interface ListedMember {
  readonly id: NodeId;
  readonly state: (typeof memberStates)[number];
  /**
   * `HOST:PORT` from the configuration, else from this server's cluster file; empty if neither has one. If the member
   * answers only at another address, that one.
   */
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
  private readonly configured = new Map<NodeId, LeaderAddress>();
  /** Addresses from earlier configurations. They are kept until the member answers at the new one, which may be mistyped. */
  private readonly former = new Map<NodeId, readonly LeaderAddress[]>();
  /** The address in use for each member that has, or has had, more than one. */
  private readonly chosen = new Map<NodeId, LeaderAddress>();
  /** The members that have answered at the address in use, but not at the recorded one. */
  private readonly elsewhere = new Set<NodeId>();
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
    const unused = this.unusedAddresses;
    return this.current.members.map((member) => {
      const line = this.lines.get(member.id);
      const inUse = unused.find(({ id }) => id === member.id)?.inUse;
      return {
        id: member.id,
        state: this.stateOf(member),
        address: inUse ?? member.address ?? (line === undefined ? '' : addressOf(line)),
        directory: member.directory ?? '',
      };
    });
  }

  get unusedAddresses(): UnusedAddress[] {
    return this.current.members.flatMap(({ id, address: recorded }) => {
      const inUse = this.elsewhere.has(id) ? this.addressOf(id) : undefined;
      return recorded === undefined || inUse === undefined ? [] : { id, recorded, inUse: addressOf(inUse) };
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
    return this.chosen.get(id) ?? this.lines.get(id) ?? this.configured.get(id);
  }

  lineOf(id: NodeId): LeaderAddress | undefined {
    return this.lines.get(id);
  }

  /** Where a server should run: at its address in the configuration, else at its line in the cluster file. */
  recordedAddressOf(id: NodeId): LeaderAddress | undefined {
    return this.configured.get(id) ?? this.lines.get(id);
  }

  /**
   * The distinct addresses of a server: its line in the cluster file, those in earlier configurations, and that in the
   * current one. An address stays the same object until it changes.
   */
  addressesOf(id: NodeId): LeaderAddress[] {
    const all = [this.lines.get(id), ...(this.former.get(id) ?? []), this.configured.get(id)];
    return all.filter((address) => address !== undefined);
  }

  /**
   * Chooses among the addresses of a member: see `AddressSelector`.
   *
   * @param isAtRecorded whether the member has answered at its recorded address
   */
  use(address: LeaderAddress, isAtRecorded: boolean): void {
    const { id } = address;
    if (isAtRecorded || address === this.recordedAddressOf(id)) this.elsewhere.delete(id);
    else this.elsewhere.add(id);
    if (isAtRecorded && this.former.get(id)?.includes(address) !== true) this.former.delete(id);
    if (this.addressOf(id) === address) return;
    this.chosen.set(id, address);
    this.notify();
  }

  /** Registers a callback for each change of the configuration, or of an address in use. */
  onChange(follow: () => void): void {
    this.followers.push(follow);
  }

  /** See `NodeListener.configurationChanged`. */
  configurationChanged(configuration: Configuration): void {
    const before = this.current;
    this.current = configuration;
    for (const id of new Set([...before.members.map((member) => member.id), ...this.ids])) {
      const address = memberOf(configuration, id)?.address;
      if (address !== memberOf(before, id)?.address) this.addressChanged(id, address);
    }
    this.notify();
  }

  /** A member that is given a new address stays at the one in use, until the selector has asked both. */
  private addressChanged(id: NodeId, address: string | undefined): void {
    const line = this.lines.get(id);
    const inUse = this.addressOf(id);
    const known = this.addressesOf(id);
    for (const each of [this.configured, this.former, this.chosen, this.elsewhere]) each.delete(id);
    if (address === undefined) return;
    const isSame = (other: LeaderAddress): boolean => areSameServers([addressOf(other)], [address]);
    const recorded = known.find(isSame) ?? { id, ...parseAddress(address) };
    if (recorded !== line) this.configured.set(id, recorded);
    if (inUse === undefined || id === this.self) return;
    const former = [...new Set([inUse, ...known])].filter((each) => each !== line && each !== recorded);
    this.former.set(id, former.slice(0, FORMER_MAX));
    this.chosen.set(id, inUse);
  }

  private stateOf({ isVoter, directory }: Member): ListedMember['state'] {
    if (!isVoter) return 'learner';
    return directory === null && this.current.index > 0 ? 'vacant' : 'voter';
  }

  private notify(): void {
    for (const follow of this.followers) follow();
  }
}
