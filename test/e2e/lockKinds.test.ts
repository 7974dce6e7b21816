// Every lock excludes those of other programs: etcd's, and those of the last release.
import { spawnSync } from 'node:child_process';
import { expect } from 'chai';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { endProgramsWithTheirTest, Program, surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { isConflict, MetadataClient } from '../../src/client/index.js';

describe('a lock beside the locks of other programs', function () {
  const ttlMs = 60_000;
  let cluster: Cluster;
  let client: MetadataClient;

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { flags: [...quickElections, '--etcd'], durable: true }));
    client = new MetadataClient(cluster.addresses);
  });
  after(async () => {
    client.close();
    await stopEverything();
  });
  endProgramsWithTheirTest();

  const command = (name: string, flags: readonly string[], script: string, main?: string): Program =>
    surfstore(['lock', cluster.configFile, name, ...flags, '--', 'sh', '-c', script], { main });
  const etcdctl = (name: string, script: string): Program =>
    new Program([
      'etcdctl',
      '--endpoints',
      `http://${cluster.addresses[0]}`,
      'lock',
      name,
      '--',
      'sh',
      '-c',
      script,
    ]);

  async function expectBusy(name: string): Promise<void> {
    const attempt = command(name, ['--wait', '0s'], 'echo ran');
    expect([await attempt.closed, attempt.stdout]).to.deep.equal([1, '']);
    expect(attempt.stderr).to.include('not acquired in time');
    expect(await client.lock(name, { ttlMs, deadlineMs: 0 }).catch(isConflict)).to.equal(true);
  }

  it("waits for the last release's lock, and gets a higher token", async () => {
    const holder = command('first', [], 'echo $SURFSTORE_REVISION; exec sleep 50', lastReleaseMain);
    const token = Number(await holder.firstLine());
    await expectBusy('first');
    const lock = await client.lock('first', { ttlMs, onWait: () => holder.signal('SIGTERM') });
    expect(lock.revision).to.be.above(token);
  });

  it("keeps the last release's lock waiting, and has its token in the key of its name", async () => {
    const holder = command('second', [], 'echo $SURFSTORE_REVISION; exec sleep 50');
    const token = Number(await holder.firstLine());
    const attempt = command('second', ['--wait', '0s'], 'echo ran', lastReleaseMain);
    expect([await attempt.closed, attempt.stdout]).to.deep.equal([1, '']);
    expect(
      await client.transact([
        { key: 'second', ifRevision: token },
        { key: 'work', value: 1 },
      ]),
    ).to.include({ applied: true });
    const next = command('second', [], 'echo $SURFSTORE_REVISION', lastReleaseMain);
    holder.signal('SIGTERM');
    expect(Number(await next.firstLine())).to.be.above(token);
  });

  it('takes and releases a free lock with three writes', async () => {
    const revision = async () => (await client.getRecords({ keys: ['any'] })).revision;
    const writes: number[] = [];
    // The leader's own entries, which date the history, fall into at most a few of these.
    for (let round = 0; round < 10; round += 1) {
      const before = await revision();
      expect(await (await client.lock('free', { ttlMs })).release()).to.equal(true);
      writes.push((await revision()) - before);
    }
    expect(Math.min(...writes)).to.equal(3);
  });

  it("gives the name back to a contender that has queued between the lock's listing and its write", async () => {
    const { id: lease } = await client.grantLease(ttlMs);
    const overtaken = new (class extends MetadataClient {
      override async transact(...args: Parameters<MetadataClient['transact']>) {
        await client
          .transact([{ key: `raced/${BigInt(lease).toString(16)}`, ifRevision: 0, value: '', lease }])
          .catch(() => undefined);
        return super.transact(...args);
      }
    })(cluster.addresses);
    let waitsFor: string | undefined;
    const pending = overtaken.lock('raced', { ttlMs, onWait: (holder) => (waitsFor = holder.lease) });
    await until('the lock waits', () => waitsFor === lease);
    expect((await client.getRecords({ keys: ['raced'] })).keys[0]).to.include({ removed: true });
    await client.revokeLease(lease);
    expect(await (await pending).release()).to.equal(true);
    overtaken.close();
  });

  it('never takes the name ahead of its turn if it may not wait', async () => {
    const sizes: number[] = [];
    const observed = new (class extends MetadataClient {
      override transact(...args: Parameters<MetadataClient['transact']>) {
        sizes.push(args[0].filter((step) => 'value' in step).length);
        return super.transact(...args);
      }
    })(cluster.addresses);
    await (await observed.lock('once', { ttlMs, deadlineMs: 0 })).release();
    observed.close();
    expect(sizes).to.deep.equal([1, 1]);
  });

  describe('etcdctl lock', () => {
    before(function () {
      if (spawnSync('etcdctl', ['version']).status !== 0) this.skip();
    });

    it('keeps the command and the library waiting', async () => {
      await etcdctl('third', 'echo held; exec sleep 50').firstLine();
      await expectBusy('third');
    });

    it('waits for the command', async () => {
      const holder = command('fourth', [], 'echo held; exec sleep 50');
      await holder.firstLine();
      const waiter = etcdctl('fourth', 'echo ran');
      await until(
        'etcdctl has queued',
        async () => (await client.getChanges({ of: 'keys', prefix: 'fourth/' })).records.length === 2,
      );
      expect(waiter.stdout).to.equal('');
      holder.signal('SIGTERM');
      expect(await waiter.firstLine()).to.equal('ran');
    });
  });
});
