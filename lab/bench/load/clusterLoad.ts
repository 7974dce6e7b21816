import { type RuntimeDelays, watchRuntime } from '../serverMetrics.js';
import { sum } from '../rounds.js';
import type { Roles, System, SystemServer } from '../system.js';
import type { Measurement } from './generator.js';
import { LoadProcess } from './loadProcess.js';
import type { Operation } from './operations.js';

/** One measurement. CPU time is in microseconds per operation. */
export interface Result extends Omit<Measurement, 'cpuMicros'>, Partial<RuntimeDelays> {
  readonly leaderCpuMicros: number;
  /** The total over all followers. */
  readonly followersCpuMicros: number;
}

/** An operation of a number of clients. */
export interface Calls {
  readonly name: string;
  readonly operation: Operation;
  readonly clients: number;
  /** Whether the calls go to a follower. @default false */
  readonly throughFollower?: boolean;
}

interface LoadSettings {
  readonly seconds: number;
  /** Node.js must optimize its code again after it was idle while other clusters were measured. */
  readonly warmUpSeconds: number;
  /** Calls per second of an open loop; a closed loop when it is absent. */
  readonly openLoop?: number;
  readonly allAddresses?: boolean;
  /** A token that is limited to prefixes cannot read metrics. */
  readonly limited?: boolean;
}

/** A measurement in which another server became leader is repeated, but not forever. */
const ATTEMPTS_MAX = 5;

/** Points the load generator at the servers of a cluster, and notes what the calls cost them. */
export class ClusterLoad {
  private readonly generator = LoadProcess.start();
  private measurements = 0;

  constructor(private readonly settings: LoadSettings) {}

  async measure(system: System, calls: Calls): Promise<Result> {
    for (let attempt = 1; ; attempt += 1) {
      const roles = await system.roles();
      // If another server has become leader, calls fail and connections break.
      const outcome = await this.measureOnce(roles, calls).catch((error: unknown) => ({ error }));
      const { leader } = await system.roles();
      const isSameLeader = leader.pid === roles.leader.pid;
      if (isSameLeader && !('error' in outcome)) return outcome;
      // A leader that was deposed and re-elected within seconds breaks connections, too.
      const reason =
        isSameLeader && 'error' in outcome ? String(outcome.error) : 'another server leads by now';
      if (attempt === ATTEMPTS_MAX) throw new Error(`"${calls.name}" cannot be measured: ${reason}`);
      console.error(`${calls.name}: ${reason}; measured again`);
    }
  }

  private serversFor({ throughFollower, operation }: Calls, { leader, followers }: Roles): SystemServer[] {
    // In a cluster of one, there is only the leader.
    if (throughFollower === true) return [followers[0] ?? leader];
    const needsLeader = operation === 'updatefile' || operation === 'getfileinfomap';
    // Followers come first, because two of three single clients would reach one.
    return this.settings.allAddresses === true && !needsLeader ? [...followers, leader] : [leader];
  }

  private async measureOnce(roles: Roles, calls: Calls): Promise<Result> {
    const { seconds, warmUpSeconds, openLoop, limited = false } = this.settings;
    const { leader, followers } = roles;
    this.measurements += 1;
    const endWatch = limited ? undefined : await watchRuntime(leader);
    const { cpuMicros, ...measured } = await this.generator.measure({
      servers: this.serversFor(calls, roles),
      operation: calls.operation,
      clients: calls.clients,
      warmUpMs: warmUpSeconds * 1000,
      durationMs: seconds * 1000,
      label: `bench-${this.measurements}`,
      pids: [leader, ...followers].map(({ pid }) => pid),
      ...(openLoop !== undefined && { ratePerSecond: openLoop }),
    });
    const delays = await endWatch?.();
    if (measured.failed > 0) throw new Error(`${measured.failed} calls failed`);
    const [leaderCpuMicros = 0, ...others] = cpuMicros;
    return { ...measured, ...delays, leaderCpuMicros, followersCpuMicros: sum(others) };
  }
}
