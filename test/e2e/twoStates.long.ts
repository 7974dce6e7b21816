import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

const KEYS = 540;
const VALUE_CHARS = 100_000;
const WRITES_PER_CHECK = 10;

describe('durable servers whose heap cannot hold their state twice', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);
  let cluster: Cluster;
  let leader: number;
  let follower: number;
  let written = 0;

  const url = (id: number, key: number): string => `http://localhost:${cluster.port(id)}/values/k${key}`;
  const valueOf = (write: number): string => String(write).padEnd(VALUE_CHARS, 'v');
  const indexOf = async (id: number, name: string): Promise<number> =>
    Number((await cluster.status(id))[name]);

  async function pinsNothing(id: number): Promise<boolean> {
    const metrics = await (await fetch(`http://localhost:${cluster.port(id)}/metrics`)).text();
    return /^surfstore_memory_pinned_bytes(?:\{.*\})? 0$/m.test(metrics);
  }

  /** Pauses during snapshots: overwrites that outrun a snapshot pin their old values, and a full heap then refuses them. */
  async function write(count: number): Promise<void> {
    for (const end = written + count; written < end; written += 1) {
      if (written % WRITES_PER_CHECK === 0)
        for (const id of cluster.running)
          await until(`server ${id} has ended its snapshot`, () => pinsNothing(id), LONG_TIMEOUT_MS);
      const response = await fetch(url(leader, written % KEYS), { method: 'PUT', body: valueOf(written) });
      expect(response.ok, await response.text()).to.equal(true);
    }
  }

  async function restartFollower(): Promise<string> {
    await cluster.startServer(follower);
    const program = cluster.process(follower);
    const applied = await indexOf(leader, 'lastApplied');
    await until(
      'the follower catches up',
      async () => (await indexOf(follower, 'lastApplied')) >= applied,
      LONG_TIMEOUT_MS,
    );
    for (let write = written - KEYS; write < written; write += 37)
      expect(await (await fetch(url(follower, write % KEYS))).text()).to.include(valueOf(write));
    return program.stderr;
  }

  before(async () => {
    cluster = await Cluster.start(3, {
      durable: true,
      flags: [...slowElections, '--state-bytes-max', '80000000', '--log-level', 'debug'],
      env: { NODE_OPTIONS: '--max-old-space-size=128' },
      startMs: LONG_TIMEOUT_MS,
    });
    leader = await cluster.leader(LONG_TIMEOUT_MS);
    follower = cluster.others(leader)[0] ?? expect.fail();
    await write(KEYS);
  });
  afterEach(() =>
    expect(cluster.running, cluster.stderr.match(/.*(?:fatal|\bms: ).*/gi)?.join('\n')).to.deep.equal(
      cluster.ids,
    ),
  );
  after(stopEverything);

  it('pass the restart check, however long their log is', async () => {
    for (let round = 0; round < 3; round += 1) {
      await write(KEYS / 2);
      const health = surfstore(['health', cluster.configFile, '--wait', '60s']);
      expect(await health.closed, health.stdout).to.equal(0);
    }
  });

  it('send a follower the entries that it has missed from their segments', async () => {
    const before = await indexOf(leader, 'snapshotIndex');
    while ((await indexOf(leader, 'snapshotIndex')) === before) await write(20);
    await cluster.stop(follower);
    await write(KEYS / 3);
    expect(await restartFollower()).not.to.include('snapshot of the leader installed');
  });

  it('refill a follower that has missed a snapshot, which drops its old state', async () => {
    await cluster.stop(follower);
    const missed = await indexOf(leader, 'lastApplied');
    while ((await indexOf(leader, 'snapshotIndex')) < missed + 100) await write(20);
    expect(await restartFollower()).to.include('the heap cannot hold two states');
  });
});
