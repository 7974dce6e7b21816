import type { LeaderAddress } from '../../protocol/errors.js';
import type { NodeId } from '../../raft/types.js';
import type { Members } from './members.js';
import type { ServerClaim } from './serverClaim.js';

/** The pause between two rounds of questions. */
const ROUND_MS = 1_000;

/** The parts of one server that its address selector uses. */
interface SelectorParts {
  readonly members: Members;
  readonly own: () => ServerClaim;
  /** Asks the server at an address who it is; undefined if none answers. Never rejects. */
  readonly ask: (address: LeaderAddress) => Promise<ServerClaim | undefined>;
  /** Called while this server leads, and another process runs at the address to which this server was moved. */
  readonly superseded: () => void;
  /** Called when a member is dialed at another address from now on. */
  readonly switched: (address: LeaderAddress) => void;
}

/**
 * Decides where a member is dialed whose line in the cluster file differs from its address in the configuration. The
 * line may be stale after a move, or name a proxy. It comes first, and is kept while the member answers there.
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
    const [line, configured] = members.addressesOf(id);
    if (line === undefined || configured === undefined) return;
    const last = this.answeredAt.get(id);
    // The old line is left alone after a move: another machine may have that address by now.
    if (last === configured && (await this.memberAt(configured))?.isVoter === true) return;
    const [atLine, atConfigured] = await Promise.all([this.memberAt(line), this.memberAt(configured)]);
    if (this.isClosed || members.addressesOf(id)[1] !== configured) return;
    // A leader stays reachable until it has transferred leadership: see `checkOwnAddress`.
    const keepsLine =
      atLine !== undefined && (atLine.isLeader || (atConfigured ?? atLine).name === atLine.name);
    const chosen = keepsLine ? line : configured;
    if (keepsLine || atConfigured !== undefined) this.answeredAt.set(id, chosen);
    else if (last !== undefined) return;
    if (members.addressOf(id) === chosen) return;
    members.use(id, keepsLine ? 'file' : 'configuration');
    switched(chosen);
  }

  /** A leader never dials itself, so its successor at the new address would wait for ever. */
  private async checkOwnAddress(): Promise<void> {
    const { members, own, superseded } = this.parts;
    const [, configured] = members.addressesOf(members.self);
    if (configured === undefined || !own().isLeader) return;
    const found = await this.memberAt(configured);
    if (found !== undefined && found.name !== own().name && !this.isClosed) superseded();
  }

  /** Another server id, another cluster or a retired directory counts as no answer. A new directory has no cluster. */
  private async memberAt(address: LeaderAddress): Promise<ServerClaim | undefined> {
    const { members, own, ask } = this.parts;
    const claim = await ask(address);
    const isMember =
      claim?.id === address.id &&
      !claim.isRetired &&
      claim.nameHash === own().nameHash &&
      [null, members.configuration.cluster].includes(claim.cluster);
    return isMember ? claim : undefined;
  }
}
