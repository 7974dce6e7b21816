import { type Clock, systemClock } from '../../driver/clock.js';
import { Deadline } from '../../driver/deadline.js';
import { RevokedTokenError, ServiceError } from '../../protocol/errors.js';
import type { Leases } from '../stateMachine/leases.js';
import { NEVER_HANGS_UP, type WaitContext } from './context.js';
import type { ReplicatedLog } from './replicatedLog.js';

/** With the longest ids, an entry of this many still fits the smallest allowed request body. */
const IDS_PER_ENTRY = 1_000;
/** The digests of an entry must fit into the head of a request to the leader. */
const TOKENS_PER_ENTRY = 100;
/** An entry that takes longer fails, so that the renewals behind it do not wait for a lost leader. */
const ENTRY_MS = 3_000;

interface Renewal {
  readonly ids: readonly string[];
  readonly context: WaitContext;
}

interface RenewalEntry {
  readonly ids: Set<string>;
  readonly tokens: Set<string>;
}

/** Gathers the renewals that reach one server: those that arrive while an entry is in flight share the next entry. */
export class LeaseRenewals {
  private next: { readonly renewals: Set<Renewal>; readonly done: Promise<void> } | undefined;
  private inFlight: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly log: Pick<ReplicatedLog, 'proposeIdempotent' | 'linearizableRead'> &
      Partial<Pick<ReplicatedLog, 'requireUnrevoked'>>,
    private readonly leases: Pick<Leases, 'has' | 'expiring'>,
    private readonly clock: Clock = systemClock,
  ) {}

  /**
   * Resolves once the renewals are committed: for each id to the time to live, or to undefined if there is no such lease.
   * Without a deadline, the call fails with its first entry.
   * @throws ServiceError
   */
  async renew(ids: readonly string[], context: WaitContext): Promise<(number | undefined)[]> {
    const { deadline } = context;
    await (deadline === undefined
      ? this.join({ ids, context })
      : deadline.limit(this.repeat(ids, deadline, context), () => unconfirmed(deadline)));
    return ids.map((id) => this.leases.expiring.get(id)?.ttlMs);
  }

  private async repeat(ids: readonly string[], deadline: Deadline, context: WaitContext): Promise<void> {
    const attempts = { isAwaited: true, mayBeDone: false };
    context.caller.onHangUp(() => (attempts.isAwaited = false));
    do
      try {
        await this.join({ ids, context });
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
    this.log.requireUnrevoked?.(renewal.context);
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
    const awaited = [...gathered].filter(({ context }) => context.deadline?.leftMs !== 0);
    const context = { caller: NEVER_HANGS_UP, deadline: new Deadline(ENTRY_MS, this.clock) };
    const results = await Promise.all(
      entriesFor(awaited).map(({ ids, tokens }) =>
        log.proposeIdempotent(
          { type: 'renewLeases', ids: [...ids] },
          context,
          tokens.size === 0 ? undefined : [...tokens],
        ),
      ),
    ).catch(async (error: unknown) => {
      if (!(error instanceof RevokedTokenError)) throw error;
      // Once this server knows whose token it was, the other callers can try again.
      await log.linearizableRead(context).catch(() => undefined);
      throw new ServiceError('timedOut', 'the renewal has shared its entry with one whose token is revoked');
    });
    // The result does not say which lease is missing, and a follower may not have applied a grant or an expiry yet.
    if (
      results.some(({ result }) => result !== 'applied') ||
      !awaited.every(({ ids }) => ids.every((id) => leases.has(id)))
    )
      await log.linearizableRead(context);
  }
}

function entriesFor(renewals: readonly Renewal[]): RenewalEntry[] {
  const entries: RenewalEntry[] = [];
  const seen = new Set<string>();
  for (const { ids, context } of renewals)
    for (const id of ids) {
      const digest = context.principal?.digest;
      // The token of a duplicate must be checked too.
      if (digest === undefined && seen.has(id)) continue;
      seen.add(id);
      let entry = entries.at(-1);
      if (entry === undefined || entry.ids.size === IDS_PER_ENTRY || entry.tokens.size === TOKENS_PER_ENTRY)
        entries.push((entry = { ids: new Set(), tokens: new Set() }));
      entry.ids.add(id);
      if (digest !== undefined) entry.tokens.add(digest);
    }
  return entries;
}

function unconfirmed({ timeoutMs }: Deadline): ServiceError {
  return new ServiceError(
    'timedOut',
    `no majority has confirmed the renewal within ${timeoutMs} ms; it may still take effect`,
  );
}
