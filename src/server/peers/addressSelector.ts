import { isLocalHost } from '../../config/moves.js';
import type { LeaderAddress } from '../../protocol/errors.js';
import type { NodeId } from '../../raft/types.js';
import type { Members } from './members.js';
import type { ServerClaim } from './serverClaim.js';

/** The pause between two rounds of questions. */
const ROUND_MS = 1_000;

/** The parts of one server that its address selector uses. */
interface SelectorParts {
  readonly members: Members;
  readonly localClaim: () => ServerClaim;
  /** Asks the server at an address who it is; undefined if none answers. Never rejects. */
  readonly ask: (address: LeaderAddress) => Promise<ServerClaim | undefined>;
  /** Called while this server leads, and another process runs at the address to which this server was moved. */
  readonly superseded: () => void;
  /** Called when a member is dialed at another address from now on. */
  readonly switched: (address: LeaderAddress) => void;
}

/**
 * Decides where a member is dialed whose line in the cluster file differs from its address in the configuration. The
 * line may be stale after a move, or name a proxy. It comes first, and is kept while the member answers there. An
 * address from an earlier configuration is kept only until the member answers at the new one.
 *
 * If two processes answer, the old one was left running after a move. The configuration's address then wins, so that
 * the new data directory catches up and the old one is retired.
 *
 * The selector asks by itself, because a follower sends nothing to its leader, yet must give out a working leader hint.
 */
export class AddressSelector {
  /** The address at which each member has last answered. */
  private readonly answeredAt = new Map<NodeId, LeaderAddress>();
  private readonly asking = new Set<NodeId>();
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(private readonly parts: SelectorParts) {}

  /** Runs a round now, and further ones for as long as any member has two addresses. Never rejects. */
  async select(): Promise<void> {
    const { members } = this.parts;
    const ambiguous = members.ids.filter((id) => members.addressesOf(id).length > 1);
    clearTimeout(this.timer);
    if (ambiguous.length === 0 || this.isClosed) return;
    this.timer = setTimeout(() => void this.select(), ROUND_MS).unref();
    await Promise.all(
      ambiguous
        .filter((id) => !this.asking.has(id))
        .map(async (id) => {
          this.asking.add(id);
          await (id === members.self ? this.checkOwnAddress() : this.selectFor(id));
          this.asking.delete(id);
        }),
    );
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  private async selectFor(id: NodeId): Promise<void> {
    const { members, switched } = this.parts;
    const recorded = members.recordedAddressOf(id);
    if (recorded === undefined) return;
    const last = this.answeredAt.get(id);
    // The old line is left alone after a move: another machine may have that address by now.
    const isSettled = last === recorded && (await this.memberAt(recorded))?.isVoter === true;
    const { found, isAtRecorded } = isSettled
      ? { found: recorded, isAtRecorded: true }
      : await this.find(recorded);
    if (this.isClosed || members.recordedAddressOf(id) !== recorded) return;
    if (found !== undefined) this.answeredAt.set(id, found);
    else if (last !== undefined && last === members.lineOf(id)) return;
    const before = members.addressOf(id);
    const chosen = found ?? recorded;
    members.use(chosen, isAtRecorded);
    if (chosen !== before) switched(chosen);
  }

  /** The best of the addresses at which the member answers. */
  private async find(
    recorded: LeaderAddress,
  ): Promise<{ readonly found: LeaderAddress | undefined; readonly isAtRecorded: boolean }> {
    const { members } = this.parts;
    const others = members.addressesOf(recorded.id).filter((address) => address !== recorded);
    const [atRecorded, ...claims] = await Promise.all([recorded, ...others].map((at) => this.memberAt(at)));
    const kept = others.filter((address, position) => {
      const claim = claims[position];
      if (claim === undefined || atRecorded === undefined) return claim !== undefined;
      // A leader stays reachable until it has transferred leadership: see `checkOwnAddress`.
      return claim.name === atRecorded.name ? address === members.lineOf(address.id) : claim.isLeader;
    });
    const found = kept.find((address) => address === members.addressOf(address.id)) ?? kept[0];
    return { found: found ?? (atRecorded && recorded), isAtRecorded: atRecorded !== undefined };
  }

  /**
   * Finds out whether this server's recorded address is out of date. Also, a leader never dials itself, so its successor
   * at the new address would wait for ever.
   */
  private async checkOwnAddress(): Promise<void> {
    const { members, localClaim, superseded } = this.parts;
    const [line, recorded] = members.addressesOf(members.self);
    if (line === undefined || recorded === undefined) return;
    const found = await this.memberAt(recorded);
    if (this.isClosed || members.recordedAddressOf(members.self) !== recorded) return;
    // A container may be unable to reach its own public address, and its line would be of no use to others.
    members.use(line, found !== undefined || (isLocalHost(line.host) && !isLocalHost(recorded.host)));
    if (found !== undefined && found.name !== localClaim().name && localClaim().isLeader) superseded();
  }

  /** Another server id, another cluster or a retired directory counts as no answer. A new directory has no cluster. */
  private async memberAt(address: LeaderAddress): Promise<ServerClaim | undefined> {
    const { members, localClaim, ask } = this.parts;
    const claim = await ask(address);
    const isMember =
      claim?.id === address.id &&
      !claim.isRetired &&
      claim.nameHash === localClaim().nameHash &&
      [null, members.configuration.cluster].includes(claim.cluster);
    return isMember ? claim : undefined;
  }
}
