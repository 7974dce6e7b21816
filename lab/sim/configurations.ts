import type { Entry, NodeId } from '../../src/raft/types.js';
import type { Safety } from './safety.js';
import type { VirtualTime } from './simHost.js';
import type { SimServer } from './simServer.js';
import { fillsSlot, isConfiguration, isQuorum, votersIn, votersOfLog, type Voters } from './voters.js';

/** A leader may make a change for this long after the servers that the change needs have answered it. */
const CONFIRMATION_MS_MAX = 2_000;

interface WatchedCluster {
  readonly servers: readonly SimServer[];
  readonly places: readonly SimServer[];
  readonly safety: Safety;
}

/** The configurations of a simulated cluster, as seen by an observer who can read all disks. */
export class Configurations {
  /** The indexes of the committed configurations, and when each was committed. */
  private readonly commits: { readonly index: number; readonly atMs: number }[] = [];
  private lastLossMs = Number.NEGATIVE_INFINITY;
  /** Whether a loss has left a configuration without a majority of its disks. */
  private hasLostTooMuch = false;

  /** @param initialServers the size of the first cluster file */
  constructor(
    private readonly cluster: WatchedCluster,
    private readonly initialServers: number,
    private readonly time: VirtualTime,
  ) {}

  get committed(): Voters {
    return this.of(this.cluster.safety.committedEntries);
  }

  of(log: readonly Entry[]): Voters {
    return votersOfLog(log, this.initialServers);
  }

  /** The committed configuration, and those that may still be committed. */
  get current(): Voters[] {
    const { safety, places } = this.cluster;
    const { index = 0, term } = safety.committedEntries.at(-1) ?? {};
    const pending = places.flatMap(({ log }) =>
      log[index - 1]?.term === term ? log.slice(index).filter(isConfiguration).map(votersIn) : [],
    );
    return [this.committed, ...pending];
  }

  /** Every configuration that may have counted at some time since then. */
  since(atMs: number): Voters[] {
    const { index = 0 } = this.commits.findLast((commit) => commit.atMs < atMs) ?? {};
    const written = this.cluster.safety.configurations.filter((entry) => entry.index >= index).map(votersIn);
    return index <= 1 ? [...written, this.of([])] : written;
  }

  /** Whether the servers that meet the condition are a quorum of every current configuration. */
  haveQuorum(holds: (server: SimServer) => boolean): boolean {
    const ids = new Set(this.cluster.servers.filter(holds).map(({ id }) => id));
    return this.current.every((voters) => isQuorum(voters, (id) => ids.has(id)));
  }

  /** Whether an entry, committed or not, has given this server's slot to another directory, or has left it vacant. */
  isDisplaced({ id, directory }: SimServer): boolean {
    const configured = this.current.filter(({ index }) => index > 0);
    if (configured.some((voters) => voters.slots.has(id) && !fillsSlot(voters, id, directory))) return true;
    return this.committed.retired.includes(directory ?? '');
  }

  /**
   * Whether the cluster may stall until `surfstore recover` is run: a configuration lacks a majority of its disks, and a
   * lost disk is the cause. A change that the leader should have refused is no excuse.
   */
  get needsRecovery(): boolean {
    return this.hasLostTooMuch && !this.haveTheirDisks;
  }

  noteCommitted(entry: Entry): void {
    if (isConfiguration(entry)) this.commits.push({ index: entry.index, atMs: this.time.nowMs });
  }

  /** Call when a leader has appended a configuration. */
  noteChange(): void {
    if (this.time.nowMs - this.lastLossMs <= CONFIRMATION_MS_MAX)
      this.hasLostTooMuch ||= !this.haveTheirDisks;
  }

  /** Call when another disk has taken the place of a server's disk. */
  noteLoss(): void {
    this.lastLossMs = this.time.nowMs;
    this.noteChange();
  }

  private get haveTheirDisks(): boolean {
    const directoryOf = (id: NodeId): string | null => {
      const server = this.cluster.servers[id];
      return (server?.withDirectory ?? server)?.directory ?? null;
    };
    return this.current.every((voters) => isQuorum(voters, (id) => fillsSlot(voters, id, directoryOf(id))));
  }
}
