import type { LoadRunner, LongestTimes } from '../../cluster/loadRunner.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';

/** By this factor each of more than two workloads reduces its load, so that the total leaves processor time to spare. */
export function slowdown({ plan }: Testbed): number {
  return Math.max(1, plan.workloads.length - 1);
}

export type Counts = Readonly<Record<string, number>>;

export interface Workload {
  /** Whether it installs other people's programs, which keeps it out of the random combinations. */
  readonly installs?: boolean;
  /** Whether it cannot run beside other workloads, which keeps it out of the matrix. */
  readonly isSolitary?: boolean;
  /** Runs before the servers start. Returns the reason if the workload cannot run on this machine. */
  prepare?(bed: Testbed): string | undefined;
  start(bed: Testbed, prng: Prng): Load | Promise<Load>;
}

/** The running clients of a workload. Their names have a prefix that no other workload uses. */
export interface Load {
  readonly runner: LoadRunner;
  /** While this is true, the faults continue, because a rare operation of the workload has not met them yet. */
  readonly needsMoreTime?: boolean;
  /** Stops the clients on a healthy cluster, and checks what they saw. @throws Error for a violation */
  verify(): Promise<Counts>;
  /** Requires that this server's own copy has, or soon gets, every write that has been acknowledged so far. */
  checkReplica?(id: number): Promise<void>;
  /** A follower is about to be cut off, and then refilled from a snapshot. */
  beforeRefill?(id: number): Promise<void>;
  /** A reachable server is about to be removed. */
  beforeRemoval?(id: number): Promise<void>;
}

/** All loads of a run, as the faults see them. */
export class Loads {
  constructor(readonly byName: ReadonlyMap<string, Load>) {}

  /** Waits until every workload has had further writes acknowledged. */
  progress(writes = 1): Promise<void> {
    return this.each(({ runner }) => runner.progress(writes));
  }

  /** Waits until no operation that is now in flight remains, and so none with earlier credentials or members. */
  drain(): Promise<void> {
    return this.each(({ runner }) => runner.drain());
  }

  /** The longest times of any workload since the last call. */
  takeLongest(): LongestTimes {
    const all = [...this.byName.values()].map(({ runner }) => runner.takeLongest());
    return {
      gapMs: Math.max(...all.map(({ gapMs }) => gapMs)),
      callMs: Math.max(...all.map(({ callMs }) => callMs)),
    };
  }

  /** Runs the action while no client has an operation in flight. */
  async whilePaused(action: () => Promise<unknown>): Promise<void> {
    const pause = this.drain().then(action);
    await this.each(({ runner }) => runner.pauseUntil(pause));
  }

  /** Runs the action on all loads at once. An error names its workload. */
  async each(action: (load: Load, name: string) => unknown): Promise<void> {
    const named = async ([name, load]: readonly [string, Load]): Promise<void> => {
      try {
        await action(load, name);
      } catch (cause) {
        throw new Error(`workload ${name}: ${String(cause)}`, { cause });
      }
    };
    await Promise.all([...this.byName].map(named));
  }
}
