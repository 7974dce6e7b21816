import { setTimeout as sleep } from 'node:timers/promises';
import { majorityOf } from '../../src/raft/config.js';
import type { FaultLedger } from '../faults/faultLedger.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { Watcher } from '../watch/watcher.js';

const POLL_INTERVAL_MS = 20;

/** The current leader, as far as the watcher has seen. */
export class Leadership {
  constructor(
    private readonly servers: readonly ServerId[],
    private readonly watcher: Watcher,
    private readonly ledger: FaultLedger,
  ) {}

  /** The leader that a majority hears; if there are several, the one in the latest term. */
  get leader(): ServerId | undefined {
    return this.latest(this.leading.filter((server) => this.isHeardByMajority(server)));
  }

  /** The leader, or else a server that keeps leading without a majority. */
  get claimedLeader(): ServerId | undefined {
    return this.leader ?? this.latest(this.leading);
  }

  /** All servers that claim to be the leader. */
  get leading(): ServerId[] {
    return this.servers.filter((server) => {
      const status = this.watcher.statusOf(server);
      return this.ledger.isUp(server) && status?.role === 'leader' && !status.crashed;
    });
  }

  /** The first acceptable leader, or undefined when the time is up. */
  async wait(
    withinMs: number,
    signal: AbortSignal,
    isAcceptable: (leader: ServerId) => boolean = () => true,
  ): Promise<ServerId | undefined> {
    const until = performance.now() + withinMs;
    for (;;) {
      const { leader } = this;
      if (leader !== undefined && isAcceptable(leader)) return leader;
      if (performance.now() >= until) return undefined;
      await sleep(POLL_INTERVAL_MS, undefined, { signal });
    }
  }

  private latest(servers: readonly ServerId[]): ServerId | undefined {
    const termOf = (server: ServerId): number => this.watcher.statusOf(server)?.term ?? 0;
    return servers.toSorted((a, b) => termOf(b) - termOf(a))[0];
  }

  private isHeardByMajority(server: ServerId): boolean {
    const listeners = this.servers.filter(
      (listener) => this.ledger.isUp(listener) && !this.ledger.unheardBy(listener).includes(server),
    );
    return listeners.length >= majorityOf(this.servers.length);
  }
}
