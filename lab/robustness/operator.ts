import { SurfStoreClient, type SurfStoreClientOptions } from '../../src/client/index.js';
import type { HealthStatus } from '../../src/protocol/sample.js';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { until } from '../cluster/waiting.js';
import { isHealthyButFull } from './checks/fullHealth.js';
import type { Testbed } from './testbed.js';

const HEALTHY_WITHIN_MS = 180_000;

/** Inspects and changes the cluster through its public commands, as docs/teams/operating.md describes. */
export class Operator {
  /** Set while a second fault is in progress, during which the cluster may be unavailable. Resolves at its end. */
  disturbance: Promise<void> | undefined;

  constructor(private readonly bed: Testbed) {}

  async withClient<T>(
    action: (client: SurfStoreClient) => Promise<T>,
    options: Partial<SurfStoreClientOptions> = {},
  ): Promise<T> {
    const client = new SurfStoreClient({ ...this.bed.access.clientOptions('peer'), ...options });
    try {
      return await action(client);
    } finally {
      client.close();
    }
  }

  /** A member that claims to lead. */
  leader(): Promise<number> {
    const claimant = async (): Promise<number | false> => {
      const { id } = await this.withClient((client) => client.findLeader());
      return this.bed.members.includes(id) && id;
    };
    return until('a member leads', claimant, LONG_TIMEOUT_MS);
  }

  /** Runs a command such as `member add` on the cluster file. Returns undefined, or else why it failed. */
  async attempt(name: string, ...args: readonly (string | number)[]): Promise<string | undefined> {
    const { access, cluster } = this.bed;
    const program = access.command([...name.split(' '), cluster.configFile, ...args.map(String)], 'peer');
    const status = await program.closed;
    if (status === 0) return undefined;
    return `${[name, ...args].join(' ')} ended with ${status}: ${program.stdout}${program.stderr}`;
  }

  /** Runs a command that must succeed. If it fails during a second fault, it must succeed once that fault is over. */
  async run(name: string, ...args: readonly (string | number)[]): Promise<void> {
    const { disturbance } = this;
    const failure = await this.attempt(name, ...args);
    if (failure === undefined) return;
    if (disturbance === undefined) throw new Error(failure);
    await disturbance;
    await this.run(name, ...args);
  }

  /** All members are voters with equal checksums, have their blocks, and pass the restart check. */
  untilHealthy(): Promise<void> {
    if (this.bed.plan.full !== undefined) return this.untilHealthyButFull();
    return this.run('health', '--wait', `${HEALTHY_WITHIN_MS}ms`);
  }

  /** Restarts one member after another, each once the cluster is healthy. */
  async roll(prepare?: (id: number) => void): Promise<void> {
    for (const id of this.bed.members) {
      prepare?.(id);
      await this.bed.restart(id);
      await this.untilHealthy();
    }
  }

  /** The value of a server's metric, after `surfstore_`; NaN if the server does not answer. */
  async metric(id: number, name: string): Promise<number> {
    const { body } = await this.bed.access.request(id, '/metrics');
    return Number(new RegExp(`^surfstore_${name}\\S* (\\d+)`, 'm').exec(body.toString())?.[1]);
  }

  private async untilHealthyButFull(): Promise<void> {
    const { access, cluster, members } = this.bed;
    let report = '';
    const isHealthy = async (): Promise<boolean> => {
      const program = access.command(['health', cluster.configFile, '--json', '--wait', '1s'], 'peer');
      await program.closed;
      report = program.stdout + program.stderr;
      return program.stdout.startsWith('{') && isHealthyButFull(JSON.parse(program.stdout) as HealthStatus);
    };
    await until('the cluster is healthy', isHealthy, HEALTHY_WITHIN_MS).catch((cause: unknown) => {
      throw new Error(`the cluster did not become healthy: ${report}`, { cause });
    });
    // `health` waits for the followers only before it says "healthy".
    const applied = (id: number): Promise<number> => this.metric(id, 'raft_applied_index');
    const goal = Math.max(...(await Promise.all(members.map(applied))).filter(Number.isFinite));
    for (const id of members)
      await until(`server ${id} catches up`, async () => (await applied(id)) >= goal, HEALTHY_WITHIN_MS);
  }
}
