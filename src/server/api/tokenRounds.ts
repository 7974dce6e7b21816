import { type Clock, systemClock } from '../../driver/clock.js';
import { Deadline } from '../../driver/deadline.js';
import { ServiceError } from '../../protocol/errors.js';
import { NEVER_HANGS_UP } from '../service/context.js';
import type { ReplicatedLog } from '../service/replicatedLog.js';

/** The pause after a round. So wrong tokens cause at most 50 reads a second, however many there are. */
const PAUSE_MS = 20;
/** Longer than most elections, and shorter than a health check waits. */
const ROUND_MS = 800;
/** Further calls are answered at once, so that wrong tokens do not hold the server's connections. */
const WAITING_MAX = 256;

type Waiter = (failure: ServiceError | undefined) => void;

/**
 * The linearizable reads that precede the refusal of an unknown token, which may only be new. A call joins the next
 * round, never one in flight, because that may have begun before the token was added.
 */
export class TokenRounds {
  private waiting: Waiter[] = [];
  private isBusy = false;
  private readonly failure = new ServiceError(
    'noLeader',
    'this server does not know the token, and cannot ask a majority now whether it is new; use another server, or try again',
  );

  constructor(
    private readonly log: Pick<ReplicatedLog, 'linearizableRead'>,
    private readonly clock: Clock = systemClock,
  ) {}

  /** Resolves to undefined once this server has every token that was added before the call. Never rejects. */
  join(): Promise<ServiceError | undefined> {
    if (this.waiting.length >= WAITING_MAX) return Promise.resolve(this.failure);
    return new Promise((resolve) => {
      this.waiting.push(resolve);
      if (!this.isBusy) void this.run();
    });
  }

  private async run(): Promise<void> {
    const { waiting, clock } = this;
    this.isBusy = waiting.length > 0;
    if (!this.isBusy) return;
    this.waiting = [];
    let failure: ServiceError | undefined;
    try {
      await this.log.linearizableRead({ caller: NEVER_HANGS_UP, deadline: new Deadline(ROUND_MS, clock) });
    } catch {
      ({ failure } = this);
    }
    for (const waiter of waiting) waiter(failure);
    clock.schedule(PAUSE_MS, () => void this.run());
  }
}
