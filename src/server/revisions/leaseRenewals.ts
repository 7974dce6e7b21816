import type { LeaderRouter } from '../../node/leaderRouter.js';
import type { CommandResult } from '../../protocol/command.js';
import { encodeCommand } from '../stateMachine/commandText.js';
import type { Leases } from '../stateMachine/leases.js';

/** With the longest ids, an entry of this many still fits the smallest allowed request body. */
const IDS_PER_ENTRY = 1_000;
/** An entry that takes longer fails, so that the renewals behind it do not wait for a lost leader. */
const ENTRY_MS = 3_000;

/** Gathers the renewals that reach one server: those that arrive while an entry is in flight share the next entry. */
export class LeaseRenewals {
  private next: { readonly ids: Set<string>; readonly done: Promise<void> } | undefined;
  private inFlight: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly router: Pick<LeaderRouter<CommandResult>, 'propose' | 'read'>,
    private readonly leases: Pick<Leases, 'has' | 'expiring'>,
  ) {}

  /**
   * Resolves once the renewal is committed: to the time to live, or to undefined if there is no such lease.
   * @throws ServiceError
   */
  async renew(id: string): Promise<number | undefined> {
    if (this.next === undefined) {
      const ids = new Set<string>();
      const done = this.inFlight.then(() => this.send(ids));
      this.next = { ids, done };
      this.inFlight = done.catch(() => undefined);
    }
    this.next.ids.add(id);
    await this.next.done;
    return this.leases.expiring.get(id)?.ttlMs;
  }

  private async send(gathered: ReadonlySet<string>): Promise<void> {
    const { router, leases } = this;
    this.next = undefined;
    const all = [...gathered];
    const entries = Array.from({ length: Math.ceil(all.length / IDS_PER_ENTRY) }, (_, at) =>
      all.slice(at * IDS_PER_ENTRY, (at + 1) * IDS_PER_ENTRY),
    );
    const results = await Promise.all(
      entries.map(
        async (ids) => router.propose(encodeCommand({ type: 'renewLeases', ids }), ENTRY_MS).promise,
      ),
    );
    // The result does not say which lease is missing, and a follower may not have applied a grant or an expiry yet.
    if (results.some(({ result }) => result !== 'applied') || !all.every((id) => leases.has(id)))
      await router.read(ENTRY_MS).promise;
  }
}
