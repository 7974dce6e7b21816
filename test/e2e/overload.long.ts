import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { operationNamed } from '../../lab/overload/operations.js';
import { Overload, type Round } from '../../lab/overload/overload.js';
import { Store } from '../../lab/overload/store.js';
import { MetadataClient } from '../../src/client/index.js';
import { keyOf } from '../../src/protocol/blocks.js';

const MIB = 1024 * 1024;
const PUT = 'PUT /values/{key}';

function round(name: string, count: number, bytes: number, more: Partial<Round> = {}): Round {
  return { operation: operationNamed(name), count, bytes, at: 'leader', manner: 'burst', ...more };
}

async function metricsOf(cluster: Cluster, id: number): Promise<string> {
  return (await fetch(`http://127.0.0.1:${cluster.port(id)}/metrics`)).text();
}

async function metric(cluster: Cluster, id: number, name: string): Promise<number> {
  return Number(new RegExp(`^surfstore_${name} (.*)$`, 'm').exec(await metricsOf(cluster, id))?.[1]);
}

describe('an overloaded cluster', function () {
  this.timeout(8 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('keeps its history when a server has listed all files, and then loads a snapshot', async () => {
    const overload = await Overload.start({ heap: 192, flags: ['--snapshot-entries', '100'] });
    const { cluster, client, store, leader } = overload;
    await client.keepHistory({ files_bytes: 16 * MIB });
    await store.fill(0.94, ['files']);
    await store.overwrite(0.2, ['files']);
    const { oldest } = (await client.getHistory()).files;
    expect(await overload.run(round('surfstore.getfileinfomap', 1, 0))).to.deep.equal({ answered: 1 });
    await cluster.crash(leader);
    const next = await cluster.leader(LONG_TIMEOUT_MS);
    const taken = await metric(cluster, next, 'raft_snapshots_taken_total');
    while (
      (await metric(cluster, next, 'raft_snapshots_taken_total')) < taken + 1 ||
      (await cluster.version(next, 'count')) < 200
    )
      await client.transact([
        { file: 'count', hashlist: ['h'] },
        { key: 'filler', value: 'x'.repeat(100_000) },
      ]);
    await client.transact([{ file: 'last', hashlist: ['h'] }]);
    const before = Math.max(oldest, (await client.getHistory()).files.oldest);
    await cluster.restore(leader);
    const hasCaughtUp = async () => (await cluster.version(leader, 'last').catch(() => 0)) === 1;
    await until('the server has caught up', hasCaughtUp, 2 * LONG_TIMEOUT_MS);
    expect(await metric(cluster, leader, 'raft_snapshots_installed_total')).to.be.at.least(1);
    for (let count = 0; count < 50; count += 1) await client.transact([{ key: `new${count}`, value: 1 }]);
    expect((await client.getHistory()).files.oldest).to.equal(before);
    expect(cluster.stderr).to.not.include('memory is short');
  });

  it('counts the missing blocks of a full store, and is healthy enough to get larger heaps', async () => {
    const env = { NODE_OPTIONS: '--max-old-space-size=240' };
    const { cluster } = await Cluster.startWithLeader(1, { durable: true, env, startMs: LONG_TIMEOUT_MS });
    await new Store(cluster, 0).fill(0.94, ['files']);
    await cluster.kill(0);
    await cluster.restart(0);
    const hasCounted = async () =>
      (await metric(cluster, 0, 'blocks_missing')) === 100 * (await metric(cluster, 0, 'server_files'));
    await until('the scan has ended', hasCounted, 2 * LONG_TIMEOUT_MS);
    expect(await surfstore(['blocks', 'gc', cluster.configFile, '--dry-run']).closed).to.equal(0);
    const full = surfstore(['health', cluster.configFile]);
    expect([await full.closed, full.stdout.includes('nearly full')]).to.deep.equal([1, true]);
    const allowed = surfstore(['health', cluster.configFile, '--allow-full', '--wait', '2m']);
    expect(await allowed.closed, allowed.stdout).to.equal(0);
  });

  it('survives forwarded writes on a starved CPU', async () => {
    const overload = await Overload.start({ heap: 128 });
    await overload.begin();
    overload.starveCpu();
    for (let time = 0; time < 2; time += 1) await overload.run(round(PUT, 60, 500_000, { at: 'all' }));
    expect((await overload.finish()).problems).to.deep.equal([]);
  });

  it('stays within 512 MiB with a full store, under long lists and stalled downloads', async () => {
    const overload = await Overload.start({ heap: 320 });
    const { client, store } = overload;
    await client.keepHistory({ files_bytes: 33 * MIB, keys_bytes: 33 * MIB });
    await store.addSamples();
    await store.fill(0.94);
    await store.overwrite(0.6);
    await overload.begin();
    for (const list of ['surfstore.getfileinfomap', 'gRPC KV/Range'])
      await overload.run(round(list, 7, 14 * MIB));
    await overload.run(
      round('GET /blocks/{hash}', 60, 4 * MIB, { manner: 'stalled readers' }),
      round('PUT /blocks/{hash}', 60, 4 * MIB),
    );
    const { problems, peakMib } = await overload.finish(512);
    console.log(`      peak resident memory: ${peakMib.join(', ')} MiB`);
    expect(problems).to.deep.equal([]);
  });

  it('lets a burst wait that does not fit into the heap, and stores all of it', async () => {
    const { cluster } = await Cluster.startWithLeader(1, {
      durable: true,
      env: { NODE_OPTIONS: '--max-old-space-size=256' },
    });
    const body = Buffer.alloc(1_000_000, 0xfe);
    const put = async (_none: unknown, at: number) =>
      (await fetch(`http://127.0.0.1:${cluster.port(0)}/values/k${at}`, { method: 'PUT', body })).status;
    expect(await Promise.all(Array.from({ length: 30 }, put))).to.deep.equal(Array(30).fill(204));
  });

  it('keeps its leader and a lock under 600 writes of 50 KB at once', async () => {
    const overload = await Overload.start({ heap: 2048 });
    await overload.begin();
    await overload.run(round(PUT, 600, 50_000));
    expect((await overload.finish()).problems).to.deep.equal([]);
  });

  it('has its blocks verified in pages', async () => {
    const { cluster } = await Cluster.startWithLeader(1, { durable: true });
    const block = Buffer.from('block');
    await cluster.call(0, 'putblock', [block]);
    const client = cluster.connect(MetadataClient);
    const hashlist = Array<string>(100).fill(keyOf(block));
    for (let step = 0; step < 10; step += 1)
      await client.transact(
        Array.from({ length: 200 }, (_file, at) => ({ file: `${step}/${at}`, hashlist })),
      );
    const digest = Buffer.from(keyOf(Buffer.from('lost')), 'hex');
    await cluster.update(0, 'lost', 1, [digest]);
    const verify = surfstore(['blocks', 'verify', cluster.configFile, '--output', 'json']);
    expect(await verify.closed).to.equal(1);
    expect(JSON.parse(verify.stdout)).to.deep.include({
      files: 2_001,
      blocks: 2,
      broken: [{ name: 'lost', missing: [digest.toString('hex')] }],
    });
    expect(await metricsOf(cluster, 0)).to.not.match(/getfileinfomap.*\} [1-9]/);
  });

  for (const [kind, source, flags] of [
    ['files', 'snapshot', ['--snapshot-bytes', String(MIB)]],
    ['keys', 'snapshot', ['--snapshot-bytes', String(MIB)]],
    ['files', 'log', ['--snapshot-bytes', String(1024 * MIB)]],
  ] as const)
    it(`has a server that exits and says why, if its heap cannot hold the ${kind} of its ${source}`, async () => {
      const heapOf = (mib: number) => ({ NODE_OPTIONS: `--max-old-space-size=${mib}` });
      const { cluster } = await Cluster.startWithLeader(1, {
        durable: true,
        flags,
        env: heapOf(400),
        startMs: LONG_TIMEOUT_MS,
      });
      await new Store(cluster, 0).fill(0.7, [kind]);
      const { stateBytes } = await cluster.status(0);
      await cluster.kill(0);
      const small = cluster.launch(0, flags, heapOf(64));
      expect(await small.closed, small.stderr).to.equal(1);
      expect(small.stderr).to.include('the heap of 64 MiB cannot hold the stored state');
      await cluster.restart(0);
      const isLoaded = async () => (await cluster.status(0))['stateBytes'] === stateBytes;
      await until('the state is loaded', isLoaded, LONG_TIMEOUT_MS);
    });
});
