import { defaultOptions, type ServerOptions } from '../../config/options.js';
import type { Clock } from '../../driver/clock.js';
import type { NodeListener } from '../../driver/listener.js';
import type { Entry } from '../../raft/types.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

const MIB = 1024 * 1024;
/** Up to this size, a full garbage collection takes much less than the default election timeout. */
const HARMLESS_MIB = 128;
/** On a busy machine, a forced collection of many short strings was seen to stop a server for this time. */
const MS_PER_MIB = 1;
/** Deleting fewer keys takes much less than the default election timeout. */
const MANY_KEYS = 10_000;
/** On a busy machine, a deletion was seen to stop a server for half of this time. */
const MS_PER_1000_KEYS = 15;
/** A peer may still be applying a deletion this long after this server has applied it. */
const RECENT_MS = 5_000;
/** Leaves time for the election within the 5 s that are guaranteed. */
const PAUSE_MS_MAX = 2_500;

/** The sizes are about the same on all servers, so a server can tell from its own state how long a peer may pause. */
type State = Pick<ServiceState, 'bytesWithHistory' | 'keysTouchedBy'> & {
  readonly keys: { readonly size: number };
};

/**
 * The time that is added to the default election timeouts for a peer that may be collecting garbage, or applying the
 * deletion of many keys. Timeouts that the operator has changed apply as they are.
 */
export class PeerPause implements NodeListener {
  private keysBefore = 0;
  private lastDeletion = { keys: 0, atMs: 0 };
  /** The same entries are examined at every tick while the leader is silent. */
  private readonly estimates = new WeakMap<Entry, number>();

  constructor(
    private readonly options: Pick<ServerOptions, 'electionMinMs' | 'electionMaxMs'>,
    private readonly state: State,
    private readonly clock: Pick<Clock, 'now'>,
  ) {}

  applied(): void {
    const { size } = this.state.keys;
    const keys = this.keysBefore - size;
    if (keys >= MANY_KEYS)
      this.lastDeletion = { keys: Math.max(keys, this.recentlyDeleted), atMs: this.clock.now() };
    this.keysBefore = size;
  }

  ms(unapplied: readonly Entry[]): number {
    const { electionMinMs, electionMaxMs } = this.options;
    if (electionMinMs !== defaultOptions.electionMinMs || electionMaxMs !== defaultOptions.electionMaxMs)
      return 0;
    const deleted = this.keysTouchedBy(unapplied) + this.recentlyDeleted;
    const collectionMs = Math.max(0, this.state.bytesWithHistory / MIB - HARMLESS_MIB) * MS_PER_MIB;
    return Math.min(PAUSE_MS_MAX, collectionMs + (deleted / 1000) * MS_PER_1000_KEYS);
  }

  private get recentlyDeleted(): number {
    const { keys, atMs } = this.lastDeletion;
    return this.clock.now() - atMs < RECENT_MS ? keys : 0;
  }

  private keysTouchedBy(entries: readonly Entry[]): number {
    const { size } = this.state.keys;
    if (size < MANY_KEYS) return 0;
    let total = 0;
    for (const entry of entries) {
      const keys = this.estimates.get(entry) ?? this.state.keysTouchedBy(entry);
      this.estimates.set(entry, keys);
      total += keys;
    }
    return total < MANY_KEYS ? 0 : Math.min(total, size);
  }
}
