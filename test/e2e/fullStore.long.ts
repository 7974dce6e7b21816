import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { Store } from '../../lab/robustness/overload/store.js';
import { MetadataClient } from '../../src/client/index.js';
import { keyOf } from '../../src/protocol/blocks.js';

const MIB = 1024 * 1024;

async function metricsOf(cluster: Cluster, id: number): Promise<string> {
  return (await fetch(`http://127.0.0.1:${cluster.port(id)}/metrics`)).text();
}

async function metric(cluster: Cluster, id: number, name: string): Promise<number> {
  return Number(new RegExp(`^surfstore_${name} (.*)$`, 'm').exec(await metricsOf(cluster, id))?.[1]);
}

describe('a server with much data', function () {
  this.timeout(8 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('counts the missing blocks of a full store, and is healthy enough to get larger heaps', async () => {
    const env = { NODE_OPTIONS: '--max-old-space-size=240' };
    const { cluster } = await Cluster.startWithLeader(1, { durable: true, env });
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
