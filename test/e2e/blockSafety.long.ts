import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { HostFaults } from '../../lab/cluster/hostFaults.js';
import { mountSmallDisk, whyNoMounts } from '../../lab/cluster/mounts.js';
import { until } from '../../lab/cluster/waiting.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { homesOf } from '../../src/protocol/placement.js';
import { putBlock, runOn, statusAt } from '../support/blockRequests.js';

const block = Buffer.alloc(100_000, 'kelp');
const hash = keyOf(block);

async function succeeds(...args: Parameters<typeof runOn>): Promise<string> {
  const { status, output } = await runOn(...args);
  expect(status, output).to.equal(0);
  return output;
}

describe('blocks and the removal of a server', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  let faults: HostFaults, cluster: Cluster, leader: number, removed: number;

  beforeEach(async () => {
    faults = new HostFaults();
    ({ cluster, leader } = await Cluster.startWithLeader(3, {
      durable: true,
      flags: slowElections,
      env: faults.env,
    }));
    removed = homesOf(hash, cluster.ids).find((id) => id !== leader) ?? -1;
    for (const id of cluster.ids) await cluster.call(id, 'members', [true]);
  });
  afterEach(stopEverything);

  async function writeOnlyCopy(): Promise<void> {
    await putBlock(cluster, removed, block, '?local=1');
    await cluster.update(leader, 'file', 1, [hash]);
  }

  it('keeps the only copy of a block although the check of the disks is slow', async () => {
    faults.set({ blockListingMs: 3_000 });
    await writeOnlyCopy();
    expect(await succeeds(cluster, 'member remove', String(removed))).to.include('have all their blocks');
    expect(await statusAt(cluster, leader, `/blocks/${hash}`)).to.equal(200);
  });

  it('does not take an empty file for a copy', async () => {
    await putBlock(cluster, leader, block);
    const other = homesOf(hash, cluster.ids).find((id) => id !== removed) ?? -1;
    writeFileSync(join(cluster.dataDir(other), 'blocks', hash.slice(0, 2), hash), '');
    await cluster.update(leader, 'file', 1, [hash]);
    await succeeds(cluster, 'member remove', String(removed));
    expect(await statusAt(cluster, leader, `/blocks/${hash}`)).to.equal(200);
  });

  it('reports a block that no member has, with advice that brings it back', async () => {
    await putBlock(cluster, removed, block, '?local=1');
    await cluster.kill(removed);
    await cluster.update(leader, 'file', 1, [hash]);
    const output = await succeeds(cluster, 'member remove', String(removed), '--accept-loss');
    expect(output).to.include('--repair --from DIR/blocks').and.not.include('have all their blocks');
    await succeeds(cluster, 'blocks verify', '--repair', '--from', join(cluster.dataDir(removed), 'blocks'));
    expect(await statusAt(cluster, leader, `/blocks/${hash}`)).to.equal(200);
  });

  it('lets a lost block of an old version prevent the removal only under a retention time', async () => {
    await putBlock(cluster, removed, block, '?local=1');
    await cluster.kill(removed);
    await cluster.update(leader, 'file', 1, [hash]);
    await cluster.update(leader, 'file', 2, ['0']);
    await succeeds(cluster, 'history keep', '--files-for', '30d');
    const refused = await runOn(cluster, 'member remove', String(removed), '--wait', '1s');
    expect(refused.status).to.equal(1);
    expect(refused.output).to.include('may have the only copy of a block');
    await succeeds(cluster, 'history keep', '--files-for', '0s');
    expect(await succeeds(cluster, 'member remove', String(removed), '--wait', '20s')).to.include(
      'warning: ',
    );
    await succeeds(cluster, 'health', '--wait', '60s');
    expect(await succeeds(cluster, 'blocks verify')).to.include('warning: old versions');
  });

  it('leaves a server that has missed its removal unable to call a block stored', async () => {
    await cluster.kill(removed);
    await succeeds(cluster, 'member remove', String(removed));
    await cluster.kill(...cluster.running);
    await cluster.restart(removed);
    expect((await putBlock(cluster, removed, block)).status).to.equal(503);
    const calls = [
      cluster.faultOf(removed, 'putblock', [block]),
      cluster.faultOf(removed, 'hasblocks', [[hash]]),
    ];
    for (const { faultString } of await Promise.all(calls))
      expect(faultString).to.match(/^blockUnavailable: .* still a member/);
  });
});

describe('a block store that is full', function () {
  this.timeout(LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  async function fill(cluster: Cluster, reason: string): Promise<void> {
    const file = temporaryFile('large', randomBytes(3_000_000).toString('hex'));
    expect((await runOn(cluster, 'put', file)).output).to.include('blockStoreFull');
    expect((await runOn(cluster, 'health')).output)
      .to.include('degraded')
      .and.include(reason);
    const metrics = await fetch(`http://127.0.0.1:${cluster.port(0)}/metrics`);
    expect(await metrics.text()).to.match(/^surfstore_block_store_failing\S* 1$/m);
    expect(cluster.stderr).to.include('the block store is full');
  }

  it('degrades the cluster when the inodes run out, and leaves some for the log', async function () {
    if (whyNoMounts() !== undefined) this.skip();
    const cluster = await Cluster.prepare(1, [], { durable: true });
    mountSmallDisk(cluster.dataDir(0), 2_048);
    execFileSync('mount', ['-o', 'remount,nr_inodes=64', cluster.dataDir(0)]);
    await cluster.startServer(0);
    await fill(cluster, 'inodes');
    await cluster.stop(0);
    await cluster.restart(0);
    await succeeds(cluster, 'kv set', 'key', 'value');
    await succeeds(cluster, 'blocks gc', '--grace', '0s');
    await succeeds(cluster, 'health');
  });

  it('degrades the cluster at its configured limit, until blocks are collected', async () => {
    const cluster = await Cluster.start(1, { flags: ['--block-store-bytes-max', '2000000'] });
    await fill(cluster, 'of 2000000 bytes');
    await succeeds(cluster, 'blocks gc', '--grace', '0s');
    await succeeds(cluster, 'health');
  });
});

describe('commands while the first server is cut off', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  after(stopEverything);

  it('use the other servers, which can then read the files', async () => {
    const cluster = await Cluster.start(3, { flags: slowElections });
    await until(
      'server 0 leads',
      async () => (await runOn(cluster, 'transfer', '0')).status === 0,
      LONG_TIMEOUT_MS,
    );
    for (const id of cluster.running)
      await cluster.call(id, 'makeUnreachableFrom', [id === 0 ? cluster.ids.slice(1) : [0]]);
    await until(
      'only the other servers have a leader',
      async () =>
        (await statusAt(cluster, 0, '/readyz')) === 503 &&
        (await statusAt(cluster, 1, '/leader')) !== (await statusAt(cluster, 2, '/leader')),
      LONG_TIMEOUT_MS,
    );
    const folder = temporaryFolder();
    writeFileSync(join(folder, 'synced'), 'synced');
    await succeeds(cluster, 'sync', folder);
    expect(await statusAt(cluster, 1, `/blocks/${keyOf(Buffer.from('synced'))}`)).to.equal(200);
    // From here on, server 0 hands out an epoch that the leader refuses.
    expect((await runOn(cluster, 'blocks gc')).output).to.include('were removed');
    await succeeds(cluster, 'put', temporaryFile('stored', 'stored'));
    await succeeds(cluster, 'backup save', temporaryFolder());
    await succeeds(cluster, 'blocks verify', '--repair');
    await succeeds(cluster, 'transfer', '1');
    const metrics = await fetch(`http://127.0.0.1:${cluster.port(0)}/metrics`);
    expect(await metrics.text()).to.not.match(/surface="backup".* [1-9]\d*$/m);
  });
});
