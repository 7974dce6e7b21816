import { expect } from 'chai';
import { LEVEL } from '../../../src/protocol/levels.js';
import { LONG_TIMEOUT_MS, slowElections, type Cluster } from '../../cluster/cluster.js';
import { until, within } from '../../cluster/waiting.js';
import type { Fault, FaultContext } from './fault.js';
import { beginWithOlderRelease, olderRelease } from './upgrade.js';

const NO_LEVEL_DELAY = ['--level-after', '0'];

const TRANSACTION = { steps: [{ key: 'first', ifRevision: 0, value: 1 }] };

/** Writes of each kind between two restarts. */
const WRITES = 10;

/** Upgrades, downgrades, and upgrades again until the feature level rises and the older release is fenced out. */
export const featureLevel: Fault = {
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
  whyNot: ({ turn }) => (turn > 0 ? 'the level rises only once' : undefined),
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
    const olderLevel = Number((await cluster.status(0))['programLevel']);
    const isOutdated = olderLevel < LEVEL;
    await this.progress();
    for (const id of cluster.ids) {
      await this.change(id, newer);
      if (id === 0) await this.loseDisks();
    }
    say('all servers run the newer version');
    for (const id of cluster.ids) await this.change(id, older);
    say('all servers run the older version again');
    const [last = 0, ...others] = cluster.ids;
    for (const id of others) await this.change(id, newer, NO_LEVEL_DELAY);
    await this.reachOlderLevel(last, olderLevel);
    if (isOutdated)
      await this.statusSays(
        `server ${last}: runs an older version, and holds the cluster at level ${olderLevel}`,
      );
    await this.change(last, newer, NO_LEVEL_DELAY);
    await this.levelIs(LEVEL);
    await this.expectRevisions();
    if (cluster.durable) await this.expectConfiguration();
    await (isOutdated ? this.expectFenced(last, olderLevel) : this.change(last, older));
    await this.change(last, newer);
  }

  /** Restarts a server with this program, and waits until it is a voter and has every acknowledged append. */
  private async change(
    id: number,
    main: string | undefined,
    more: readonly string[] = [],
    meanwhile?: () => void,
  ): Promise<void> {
    const { bed, loads } = this.context;
    await bed.stop(id);
    meanwhile?.();
    await this.progress();
    bed.mains.set(id, main);
    await bed.launch(id, more).firstLine(LONG_TIMEOUT_MS);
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
      await this.change(id, main, [], () => cluster.wipe(id));
      say(`server ${id} has lost its disk while the versions are mixed, and is a voter again`);
    }
  }

  /** Once the level has risen, the leader gives the cluster a configuration in which all servers are voters. */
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

  /** The level rises as far as the older version allows, and that version still opens what the newer one has written. */
  private async reachOlderLevel(id: number, olderLevel: number): Promise<void> {
    const { older, newer } = this;
    await this.change(id, older, NO_LEVEL_DELAY);
    await this.levelIs(olderLevel);
    const [other = id] = this.cluster.others(id);
    await this.change(other, older);
    await this.change(other, newer, NO_LEVEL_DELAY);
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

  private async expectFenced(id: number, olderLevel: number): Promise<void> {
    const { cluster } = this;
    const { bed, say } = this.context;
    await bed.stop(id);
    bed.mains.set(id, this.older);
    if (cluster.durable) {
      const refused = bed.launch(id);
      bed.mayExit.add(refused);
      const status = await within(refused.closed, LONG_TIMEOUT_MS, 'the exit of the older program');
      expect(status, refused.stderr).to.equal(2);
      expect(refused.stderr).to.include(`format ${3 + LEVEL}`);
      say(refused.stderr.trim());
      cluster.wipe(id);
    }
    await bed.start(id);
    const warning = `server ${id} runs an older version, of level ${olderLevel}, and is fenced`;
    await until('the leader warns of it', () => cluster.stderr.includes(warning), LONG_TIMEOUT_MS);
    await this.statusSays(`server ${id}: runs an older version, and is fenced at feature level ${LEVEL}`);
    await this.progress();
    expect((await cluster.status(id))['lastIndex'], 'the log of the older program').to.equal(0);
  }

  private async progress(): Promise<void> {
    await this.context.loads.progress(WRITES);
  }

  private async statusSays(line: string): Promise<void> {
    const says = async (): Promise<boolean> => {
      const status = this.context.bed.access.command(['status', this.cluster.configFile], 'peer');
      await status.closed;
      return status.stdout.includes(line);
    };
    await until(`status says: ${line}`, says, LONG_TIMEOUT_MS);
    this.context.say(line);
  }
}
