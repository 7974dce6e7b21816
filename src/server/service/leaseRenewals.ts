import { type Clock, systemClock } from '../../driver/clock.js';
import { Deadline } from '../../driver/deadline.js';
import type { Caller } from '../../driver/pendingRequests.js';
import { ServiceError } from '../../protocol/errors.js';
import type { Leases } from '../stateMachine/leases.js';
import { NEVER_HANGS_UP, type WaitContext } from './context.js';
import type { ReplicatedLog } from './replicatedLog.js';

/** With the longest ids, an entry of this many still fits the smallest allowed request body. */
const IDS_PER_ENTRY = 1_000;
/** An entry that takes longer fails, so that the renewals behind it do not wait for a lost leader. */
const ENTRY_MS = 3_000;

interface Renewal {
  readonly ids: readonly string[];
  readonly deadline: Deadline | undefined;
}

/** Gathers the renewals that reach one server: those that arrive while an entry is in flight share the next entry. */
export class LeaseRenewals {
  private next: { readonly renewals: Set<Renewal>; readonly done: Promise<void> } | undefined;
  private inFlight: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly log: Pick<ReplicatedLog, 'proposeIdempotent' | 'linearizableRead'>,
    private readonly leases: Pick<Leases, 'has' | 'expiring'>,
    private readonly clock: Clock = systemClock,
  ) {}

  /**
   * Resolves once the renewals are committed: for each id to the time to live, or to undefined if there is no such lease.
   * Without a deadline, the call fails with its first entry.
   * @throws ServiceError
   */
  async renew(ids: readonly string[], { caller, deadline }: WaitContext): Promise<(number | undefined)[]> {
    await (deadline === undefined
      ? this.join({ ids, deadline })
      : deadline.limit(this.repeat(ids, deadline, caller), () => unconfirmed(deadline)));
    return ids.map((id) => this.leases.expiring.get(id)?.ttlMs);
  }

  private async repeat(ids: readonly string[], deadline: Deadline, caller: Caller): Promise<void> {
    const attempts = { isAwaited: true, mayBeDone: false };
    caller.onHangUp(() => (attempts.isAwaited = false));
    do
      try {
        await this.join({ ids, deadline });
        // After the deadline, the entry may have been sent without these renewals.
        if (deadline.leftMs > 0) return;
      } catch (error) {
        if (!(error instanceof ServiceError)) throw error;
        if (error.kind === 'timedOut') attempts.mayBeDone = true;
        else if (error.kind !== 'noLeader')
          throw attempts.mayBeDone
            ? new ServiceError('timedOut', `it may have been done: ${error.message}`)
            : error;
      }
    while (attempts.isAwaited && deadline.leftMs > 0);
    throw unconfirmed(deadline);
  }

  private join(renewal: Renewal): Promise<void> {
    if (this.next === undefined) {
      const renewals = new Set<Renewal>();
      const done = this.inFlight.then(() => this.send(renewals));
      this.next = { renewals, done };
      this.inFlight = done.catch(() => undefined);
    }
    this.next.renewals.add(renewal);
    return this.next.done;
  }

  private async send(gathered: ReadonlySet<Renewal>): Promise<void> {
    const { log, leases } = this;
    this.next = undefined;
    const awaited = [...gathered].filter(({ deadline }) => deadline?.leftMs !== 0);
    const all = [...new Set(awaited.flatMap(({ ids }) => ids))];
    const entries = Array.from({ length: Math.ceil(all.length / IDS_PER_ENTRY) }, (_, at) =>
      all.slice(at * IDS_PER_ENTRY, (at + 1) * IDS_PER_ENTRY),
    );
    const context = { caller: NEVER_HANGS_UP, deadline: new Deadline(ENTRY_MS, this.clock) };
    const results = await Promise.all(
      entries.map((ids) => log.proposeIdempotent({ type: 'renewLeases', ids }, context)),
    );
    // The result does not say which lease is missing, and a follower may not have applied a grant or an expiry yet.
    if (results.some(({ result }) => result !== 'applied') || !all.every((id) => leases.has(id)))
      await log.linearizableRead(context);
  }
}

function unconfirmed({ timeoutMs }: Deadline): ServiceError {
  return new ServiceError(
    'timedOut',
    `no majority has confirmed the renewal within ${timeoutMs} ms; it may still take effect`,
  );
}
