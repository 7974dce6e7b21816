import type { Clock } from '../../driver/clock.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { CommandResult } from '../../protocol/command.js';
import type { Command } from '../stateMachine/commandTable.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { ExpiryTimer, type Due } from './expiry.js';

/** After an election or an outage a lease has this long, or half its time to live, for its client to reconnect. */
const GRACE_MS = 3_000;
/** While there are leases, the contact with a majority is checked this often. */
const CHECK_MS = 250;
/** A check or a confirmation that takes longer than this shows an outage, such as a pause of this process. */
const OUTAGE_MS = 1_000;
/** Further leases wait for the next round once this many keys are being removed. */
const KEYS_AT_ONCE = 10_000;

/**
 * Removes the leases whose time to live has passed. Every server grants the time after an election, so that later
 * leaders know that a lease has had it: otherwise repeated elections would keep a dead lease alive.
 */
export class LeaseTimer extends ExpiryTimer {
  /** The term in which this server was last in contact with a working leader, and when. */
  private lastLeaderContact: { readonly term: number; readonly atMs: number } | undefined;
  private cancelCheck: (() => void) | undefined;

  constructor(
    private readonly state: Pick<ServiceState, 'leases' | 'keys' | 'revisions'>,
    private readonly raft: Pick<RaftNode<CommandResult>, 'isLeader' | 'knownLeader' | 'status' | 'read'>,
    propose: (command: Command) => Promise<unknown>,
    clock: Clock,
  ) {
    super(state.leases, raft, propose, clock);
    const { onExpiryChanged } = state.leases;
    state.leases.onExpiryChanged = (id) => {
      // The check comes first, so that a new lease is not extended for the time in which nothing was checked.
      if (this.cancelCheck === undefined) this.watch();
      onExpiryChanged?.(id);
    };
    if (state.leases.expiring.size > 0) this.watch();
  }

  override close(): void {
    super.close();
    this.state.leases.onExpiryChanged = undefined;
    this.cancelCheck?.();
  }

  protected override proposeDue(): Promise<unknown>[] {
    return this.dueEntries().length === 0 ? [] : [this.confirmAndPropose()];
  }

  /** A leader without a majority cannot commit renewals, so it must not append an expiry that would commit later. */
  private async confirmAndPropose(): Promise<void> {
    const { raft, clock, state } = this;
    const startedMs = clock.now();
    await raft.read().promise;
    if (clock.now() - startedMs > OUTAGE_MS) this.lastLeaderContact = undefined;
    this.checkContact(true);
    let keys = 0;
    const fits = ([id]: Due[number]): boolean => {
      const isFirst = keys === 0;
      keys += state.keys.leasedTo(id).size;
      return isFirst || keys <= KEYS_AT_ONCE;
    };
    const entries = this.dueEntries()
      .map((due) => due.filter(fits))
      .filter((due) => due.length > 0);
    await Promise.all(entries.map((leases) => this.propose({ type: 'expireLeases', leases })));
  }

  private watch(): void {
    const { raft, state, clock } = this;
    this.checkContact(raft.isLeader ? raft.status.core.hasQuorum : raft.knownLeader !== null);
    this.cancelCheck =
      state.leases.expiring.size === 0 ? undefined : clock.schedule(CHECK_MS, () => this.watch());
  }

  private checkContact(hasContact: boolean): void {
    const before = this.lastLeaderContact;
    // An election counts from its first entry, because a new leader may first apply grants and renewals of earlier terms.
    const now = { term: this.state.revisions.appliedTerm, atMs: this.clock.now() };
    this.lastLeaderContact = hasContact ? now : undefined;
    if (hasContact && (before?.term !== now.term || now.atMs - before.atMs > OUTAGE_MS))
      this.extend((ttlMs) => Math.max(GRACE_MS, ttlMs / 2));
  }
}
