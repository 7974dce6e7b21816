import { expect } from 'chai';
import { LEVEL } from '../../../src/protocol/levels.js';
import { LONG_TIMEOUT_MS, slowElections, type Cluster } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import type { Fault, FaultContext } from './fault.js';
import { beginWithOlderRelease, olderRelease } from './upgrade.js';

const TRANSACTION = { steps: [{ key: 'first', ifRevision: 0, value: 1 }] };

/** Writes of each kind between two restarts. */
const WRITES = 10;

/** Upgrades, downgrades, and upgrades again, with lost disks while the releases are mixed. */
export const mixedReleases: Fault = {
  planNeeds: { workloads: ['files', 'appends'] },
  prepare(bed) {
    const { faults, during, secure, servers, workloads } = bed.plan;
    if (faults.length + during.length > 1 || secure || servers < 3)
      return 'it needs three or more plain servers, and no other fault';
    if (workloads.some((name) => !['files', 'appends', 'undo', 'authors'].includes(name)))
      return 'it runs only with the workloads files, appends, undo and authors';
    bed.flags.push(...slowElections);
    beginWithOlderRelease(bed);
    return undefined;
  },
  whyNot: ({ turn }) => (turn > 0 ? 'it is played only once' : undefined),
  inject: (context) => new Upgrade(context).play(),
};

class Upgrade {
  private readonly cluster: Cluster;
  private readonly older: string;
  private readonly newer: string | undefined;

  constructor(private readonly context: FaultContext) {
    const { cluster, plan } = context.bed;
    this.cluster = cluster;
    this.older = olderRelease(plan);
    this.newer = plan.main;
  }

  async play(): Promise<void> {
    const { cluster, older, newer } = this;
    const { say } = this.context;
    await this.progress();
    for (const id of cluster.ids) {
      await this.change(id, newer);
      if (id === 0) await this.loseDisks();
    }
    say('all servers run the newer version');
    for (const id of cluster.ids) await this.change(id, older);
    say('all servers run the older version again');
    this.context.bed.flags.push('--level-after', '0');
    for (const id of cluster.ids) await this.change(id, newer);
    await this.levelIs(LEVEL);
    await this.expectRevisions();
    if (cluster.durable) await this.expectConfiguration();
  }

  /** Restarts a server with this program, and waits until it is a voter and has every acknowledged append. */
  private async change(id: number, main: string | undefined, meanwhile?: () => void): Promise<void> {
    const { bed, loads } = this.context;
    await bed.stop(id);
    meanwhile?.();
    await this.progress();
    bed.mains.set(id, main);
    await bed.launch(id).firstLine(LONG_TIMEOUT_MS);
    await this.cluster.waitForVoters([id]);
    await this.progress();
    await loads.each((load) => load.checkReplica?.(id));
  }

  /** While only server 0 runs the newer version, each version replaces a disk under a leader of the other. */
  private async loseDisks(): Promise<void> {
    const { cluster, older, newer } = this;
    const { operator, say } = this.context;
    if (!cluster.durable) return;
    for (const [id, main, leader] of [
      [0, newer, 1],
      [1, older, 0],
    ] as const) {
      await operator.attempt('transfer', leader);
      await this.change(id, main, () => cluster.wipe(id));
      say(`server ${id} has lost its disk while the versions are mixed, and is a voter again`);
    }
  }

  /** The cluster has a configuration in which all servers are voters. */
  private async expectConfiguration(): Promise<void> {
    const hasOne = async (): Promise<boolean> => {
      const { index, isCommitted, members } = await this.context.operator.withClient((client) =>
        client.members(),
      );
      return index > 0 && isCommitted && members.every(({ state }) => state === 'voter');
    };
    await until('the cluster has a configuration', hasOne, LONG_TIMEOUT_MS);
    this.context.say('the cluster has a configuration');
  }

  /** A transaction works, and all servers give its key the same revision. */
  private async expectRevisions(): Promise<void> {
    const outcome = await this.post(0, '/transactions', TRANSACTION);
    expect(outcome).to.match(/^200 .*"applied":true/);
    const [revision = ''] = /"revision":\d+/.exec(outcome) ?? [];
    for (const id of this.cluster.ids)
      expect(await this.post(id, '/records', { keys: ['first'] })).to.include(`{"name":"first",${revision},`);
    this.context.say(`the first transaction: ${outcome.trim()}`);
  }

  /** The status and the body of the response. */
  private async post(id: number, path: string, members: object): Promise<string> {
    const { status, body } = await this.context.bed.access.request(id, path, { body: members });
    return `${status} ${body.toString()}`;
  }

  private async levelIs(level: number): Promise<void> {
    const { cluster } = this;
    for (const id of cluster.ids) {
      const hasRisen = async (): Promise<boolean> => (await cluster.status(id))['clusterLevel'] === level;
      await until(`server ${id} is at level ${level}`, hasRisen, LONG_TIMEOUT_MS);
    }
    this.context.say(`the level has risen to ${level}`);
  }

  private async progress(): Promise<void> {
    await this.context.loads.progress(WRITES);
  }
}
