import { expect } from 'chai';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { SurfStoreClient } from '../../src/client/index.js';
import { LEVEL } from '../../src/protocol/command.js';
import { HISTORY_LEVEL } from '../../src/protocol/history.js';
import { REVISIONS_LEVEL } from '../../src/protocol/records.js';
import type { Prng } from '../sim/prng.js';
import type { Figures } from '../cluster/clientHistory.js';
import { Cluster, LONG_TIMEOUT_MS, slowElections } from '../cluster/cluster.js';
import { DurableLoad } from '../cluster/durableLoad.js';
import { KeyLoad } from '../cluster/keyLoad.js';
import { root, surfstore } from '../cluster/program.js';
import { until } from '../cluster/waiting.js';

interface UpgradeOptions {
  /** The program to begin with, and the one to end with: this tree's by default. */
  readonly older: string;
  readonly newer: string | undefined;
  readonly servers: number;
  /** Half of them write files, and half keys. */
  readonly clients: number;
  readonly durable: boolean;
  readonly prng: Prng;
  readonly say: (line: string) => void;
}

/** Often enough for each program to load snapshots of the other, as well as to replay its log. */
const flags = [...slowElections, '--snapshot-entries', '300'];

const NO_LEVEL_DELAY = ['--level-after', '0'];

const TRANSACTION = { steps: [{ key: 'first', ifRevision: 0, value: 1 }] };
const LEASE = { ttl_ms: 600_000 };

/** Writes of each kind between two restarts. */
const WRITES = 10;

/** The programs of the releases whose servers can share a cluster with this version's: all but the first. */
export function rollingReleases(): string[] {
  const folder = join(root, 'test', 'compat');
  return readdirSync(folder)
    .filter((name) => name !== '26f7e91')
    .map((name) => join(folder, name, 'surfstore.mjs'))
    .filter((program) => existsSync(program));
}

/** A rolling upgrade under load: upgrade, downgrade, and upgrade again until the feature level rises. */
export class Upgrade {
  private constructor(
    private readonly options: UpgradeOptions,
    private readonly cluster: Cluster,
    private readonly files: DurableLoad,
    private readonly keys: KeyLoad,
  ) {}

  /** @throws when anything is lost, differs, or does not happen */
  static async run(options: UpgradeOptions): Promise<Figures & { readonly appends: number }> {
    const { older, servers, clients, durable, prng } = options;
    const cluster = await Cluster.start(servers, { flags, durable, main: older, startMs: LONG_TIMEOUT_MS });
    await cluster.leader(LONG_TIMEOUT_MS);
    const half = Math.ceil(clients / 2);
    const load = { clients: half, files: 2 * half, deadlineMs: LONG_TIMEOUT_MS, pauseMsMax: 20 };
    const files = await DurableLoad.start(cluster, prng.fork(0), load);
    const keys = new KeyLoad(cluster, prng.fork(1), half);
    await new Upgrade(options, cluster, files, keys).play();
    return { ...files.figures, appends: keys.writes };
  }

  private async play(): Promise<void> {
    const { cluster, files, keys } = this;
    const { older, newer, say } = this.options;
    const olderLevel = Number((await cluster.status(0))['programLevel'] ?? 0);
    const isOutdated = olderLevel < LEVEL;
    await this.progress();
    for (const id of cluster.ids) {
      await this.change(id, newer);
      if (id === 0 && isOutdated) await this.loseDisks();
    }
    say('all servers run the newer version');
    for (const id of cluster.ids) await this.change(id, older);
    say('all servers run the older version again');
    const [last = 0, ...others] = cluster.ids;
    for (const id of others) await this.change(id, newer, NO_LEVEL_DELAY);
    if (olderLevel > 0) await this.reachOlderLevel(last, olderLevel);
    if (isOutdated)
      await this.statusSays(
        `server ${last}: runs an older version, and holds the cluster at level ${olderLevel}`,
      );
    if (olderLevel < REVISIONS_LEVEL) await this.expectTooLow(last, '/transactions', TRANSACTION);
    if (olderLevel < HISTORY_LEVEL) await this.expectTooLow(last, '/leases/grant', LEASE);
    await this.change(last, newer, NO_LEVEL_DELAY);
    await this.levelIs(LEVEL);
    await this.expectRevisions();
    if (olderLevel < HISTORY_LEVEL) await this.expectLeasesWithoutHistory();
    if (this.options.durable) await this.expectConfiguration();
    await (isOutdated ? this.expectFenced(last, olderLevel) : this.change(last, older));
    await this.change(last, newer);
    await keys.end();
    await files.verify();
    expect(files.figures, 'the calls on files').to.include({ failed: 0, unknown: 0 });
    for (const id of cluster.ids) await keys.isHeldBy(id);
  }

  /** Restarts a server with this program, and waits until it is a voter and has every acknowledged append. */
  private async change(
    id: number,
    main: string | undefined,
    more: readonly string[] = [],
    meanwhile?: () => void,
  ): Promise<void> {
    const { cluster } = this;
    await cluster.stop(id);
    meanwhile?.();
    await this.progress();
    cluster.main = main;
    await cluster.startServer(id, [...flags, ...more]);
    await cluster.waitForVoters([id]);
    await this.progress();
    await this.keys.isHeldBy(id);
  }

  /** While only server 0 runs the newer version, each version replaces a disk under a leader of the other. */
  private async loseDisks(): Promise<void> {
    const { cluster } = this;
    const { older, newer, durable, say } = this.options;
    if (!durable) return;
    for (const [id, main, leader] of [
      [0, newer, 1],
      [1, older, 0],
    ] as const) {
      // Release 0.2 does not take part in a leadership transfer, so it may not get to lead.
      await surfstore(['transfer', cluster.configFile, String(leader)], { main: newer }).closed;
      await this.change(id, main, [], () => cluster.wipe(id));
      say(`server ${id} has lost its disk while the versions are mixed, and is a voter again`);
    }
  }

  /** Once the level has risen, the leader gives the cluster a configuration in which all servers are voters. */
  private async expectConfiguration(): Promise<void> {
    const client = new SurfStoreClient(this.cluster.addresses);
    try {
      const hasOne = async (): Promise<boolean> => {
        const { index, isCommitted, members } = await client.members();
        return index > 0 && isCommitted && members.every(({ state }) => state === 'voter');
      };
      await until('the cluster has a configuration', hasOne, LONG_TIMEOUT_MS);
    } finally {
      client.close();
    }
    this.options.say('the cluster has a configuration');
  }

  /** The level rises as far as the older version allows, and that version still opens what the newer one has written. */
  private async reachOlderLevel(id: number, olderLevel: number): Promise<void> {
    const { older, newer } = this.options;
    await this.change(id, older, NO_LEVEL_DELAY);
    await this.levelIs(olderLevel);
    const [other = id] = this.cluster.others(id);
    await this.change(other, older);
    await this.change(other, newer, NO_LEVEL_DELAY);
  }

  /** Every server rejects this call of a higher level, whichever version the leader runs. */
  private async expectTooLow(older: number, path: string, members: object): Promise<void> {
    const { cluster } = this;
    for (const leader of [older, ...cluster.others(older).slice(0, 1)]) {
      // Release 0.2 does not take part in a leadership transfer, so it may not get to lead.
      await surfstore(['transfer', cluster.configFile, String(leader)], { main: this.options.newer }).closed;
      await cluster.leader(LONG_TIMEOUT_MS);
      for (const id of cluster.ids)
        expect(await this.post(id, path, members), `server ${id}`).to.match(
          id === older ? /^404 / : /^503 levelTooLow: /,
        );
    }
  }

  /** A transaction works, so none has taken effect earlier, and all servers give its key the same revision. */
  private async expectRevisions(): Promise<void> {
    const outcome = await this.post(0, '/transactions', TRANSACTION);
    expect(outcome).to.match(/^200 .*"applied":true/);
    const [revision = ''] = /"revision":\d+/.exec(outcome) ?? [];
    for (const id of this.cluster.ids)
      expect(await this.post(id, '/records', { keys: ['first'] })).to.include(`{"name":"first",${revision},`);
    this.options.say(`the first transaction: ${outcome.trim()}`);
  }

  private async expectLeasesWithoutHistory(): Promise<void> {
    expect(await this.post(0, '/leases', {})).to.include('"leases":[]');
    expect(await this.post(0, '/leases/grant', LEASE)).to.match(/^200 /);
    expect(await this.post(0, '/history', {})).to.match(/^200 (.*"bytes_max":0,){2}/);
  }

  /** The status and the body of the response. */
  private async post(id: number, path: string, members: object): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.cluster.port(id)}${path}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(members),
    });
    return `${response.status} ${await response.text()}`;
  }

  private async levelIs(level: number): Promise<void> {
    const { cluster } = this;
    for (const id of cluster.ids) {
      const hasRisen = async (): Promise<boolean> => (await cluster.status(id))['clusterLevel'] === level;
      await until(`server ${id} is at level ${level}`, hasRisen, LONG_TIMEOUT_MS);
    }
    this.options.say(`the level has risen to ${level}`);
  }

  private async expectFenced(id: number, olderLevel: number): Promise<void> {
    const { cluster } = this;
    const { older, durable, say } = this.options;
    await cluster.stop(id);
    cluster.main = older;
    if (durable) {
      const refused = cluster.launch(id);
      expect(await refused.closed, refused.stderr).to.equal(2);
      expect(refused.stderr).to.include(`format ${3 + LEVEL}`);
      say(refused.stderr.trim());
      cluster.wipe(id);
    }
    await cluster.startServer(id);
    const warning = `server ${id} runs an older version, of level ${olderLevel}, and is fenced`;
    await until('the leader warns of it', () => cluster.stderr.includes(warning), LONG_TIMEOUT_MS);
    await this.statusSays(`server ${id}: runs an older version, and is fenced at feature level ${LEVEL}`);
    await this.progress();
    expect((await cluster.status(id))['lastIndex'], 'the log of the older program').to.equal(0);
  }

  private async progress(): Promise<void> {
    await Promise.all([this.files.progress(WRITES, LONG_TIMEOUT_MS), this.keys.progress(WRITES)]);
  }

  private async statusSays(line: string): Promise<void> {
    const says = async (): Promise<boolean> => {
      const status = surfstore(['status', this.cluster.configFile], { main: this.options.newer });
      await status.closed;
      return status.stdout.includes(line);
    };
    await until(`status says: ${line}`, says, LONG_TIMEOUT_MS);
    this.options.say(line);
  }
}
