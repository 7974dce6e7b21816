import { expect } from 'chai';
import { rmSync, statfsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { MetadataClient } from '../../src/client/index.js';
import { Scrape } from '../server/metrics/scrape.js';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { logLinesOf } from '../support/logLines.js';
import { mountSmallDisk, resizeDisk, whyNoMounts } from '../../lab/cluster/mounts.js';
import { until } from '../../lab/cluster/waiting.js';

const DISK_MIB = 16;
const VALUE = 'x'.repeat(100_000);

describe('three servers on equal disks that fill up', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);
  let cluster: Cluster;

  before(async function () {
    if (whyNoMounts() !== undefined) this.skip();
    cluster = await Cluster.prepare(3, slowElections, { durable: true });
    for (const id of cluster.ids) mountSmallDisk(cluster.dataDir(id), DISK_MIB);
    await cluster.restart(...cluster.ids);
    await cluster.waitForVoters();
    await cluster.leader(LONG_TIMEOUT_MS);
  });
  after(stopEverything);

  const url = (id: number, path: string): string => `http://127.0.0.1:${cluster.port(id)}${path}`;

  /** The status and the text of the answer; without a value the key is deleted. */
  async function write(key: string, value?: string): Promise<string> {
    const body = JSON.stringify({ type: 'PUT', value: [value] });
    const put = { method: 'POST', body, headers: { 'Content-Type': 'application/json' } };
    const reply = await fetch(
      url(0, `/keys/${key}?timeout_ms=${LONG_TIMEOUT_MS}`),
      value === undefined ? { method: 'DELETE' } : put,
    );
    return `${reply.status} ${await reply.text()}`.trim();
  }

  async function gauge(id: number, name: string): Promise<number> {
    return new Scrape(await (await fetch(url(id, '/metrics'))).text()).value(`surfstore_${name}`);
  }

  it('refuse writes that grow, say so, and keep accepting overwrites and deletes', async () => {
    let keys = 0;
    let answer = '204';
    for (; answer === '204'; keys += 1) answer = await write(`k${keys}`, VALUE);
    expect(answer).to.match(
      /^503 overloaded: the disk of server \d has \d+ bytes free, .* delete keys or files/,
    );
    expect(keys * VALUE.length).to.be.within(3.9 * 2 ** 20, 4.1 * 2 ** 20);
    await until(
      'the warning',
      () => cluster.stderr.includes('writes are refused: the disk of server'),
      LONG_TIMEOUT_MS,
    );
    for (const id of cluster.ids) {
      const warnings = logLinesOf(cluster.process(id).stderr).filter(({ msg }) => msg.includes('MiB left'));
      expect(warnings.map(({ level }) => level)).to.deep.equal([40]);
      expect(await gauge(id, 'storage_free_bytes')).to.be.within(1, DISK_MIB * 2 ** 20);
    }
    // More than the disk holds.
    for (let round = 0; round < 200; round += 1) expect(await write(`k${round % 30}`, VALUE)).to.equal('204');
    expect(await write('k0')).to.equal('204');
    expect(await write('new', VALUE)).to.equal('204');
    expect(cluster.running).to.deep.equal(cluster.ids);
  });

  it('accept only deletes while other files fill the disks, and recover when those are removed', async () => {
    const fillers = cluster.ids.map((id) => join(cluster.dataDir(id), 'filler'));
    const haveRoom = (has: boolean): Promise<boolean> =>
      until(
        'all have measured',
        async () => {
          const free = await Promise.all(cluster.ids.map((id) => gauge(id, 'storage_free_bytes')));
          return free.every((bytes) => bytes > 2 ** 20 === has);
        },
        LONG_TIMEOUT_MS,
      );
    for (const filler of fillers) {
      const { bavail, bsize } = statfsSync(dirname(filler));
      writeFileSync(filler, Buffer.alloc(bavail * bsize - 2 ** 19));
    }
    await haveRoom(false);
    expect(await write('k1', VALUE)).to.match(
      /^503 overloaded: .* too few for this write and the next snapshot/,
    );
    expect(await write('k1')).to.equal('204');
    for (const filler of fillers) rmSync(filler);
    await haveRoom(true);
    expect(await write('k1', VALUE)).to.equal('204');
    expect(cluster.running).to.deep.equal(cluster.ids);
  });

  it('keep accepting new data when only the disk of the leader is small', async () => {
    const leader = await cluster.leader(LONG_TIMEOUT_MS);
    for (const id of cluster.others(leader)) resizeDisk(cluster.dataDir(id), 10 * DISK_MIB);
    await until(
      'a write beyond the limit',
      async () => (await write('beyond', VALUE.repeat(5))) === '204',
      LONG_TIMEOUT_MS,
    );
  });
});

describe('a server whose disk other files have filled', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);
  after(stopEverything);

  async function fillAfter(value: string, freeBytes: number) {
    const cluster = await Cluster.prepare(1, ['--snapshot-entries', '50'], { durable: true });
    const directory = cluster.dataDir(0);
    mountSmallDisk(directory, DISK_MIB);
    await cluster.restart(0);
    await cluster.leader(LONG_TIMEOUT_MS);
    await cluster.connect(MetadataClient).keepHistory({ keys_bytes: 0 });
    const keys = Array.from({ length: 40 }, (_, key) => `http://127.0.0.1:${cluster.port(0)}/values/k${key}`);
    for (const key of keys) expect((await fetch(key, { method: 'PUT', body: value })).status).to.equal(204);
    const { bavail, bsize } = statfsSync(directory);
    writeFileSync(join(directory, 'filler'), Buffer.alloc(bavail * bsize - freeBytes));
    const hasSnapshot = async (): Promise<boolean> => {
      const status = await fetch(new URL('/admin/status', keys[0]));
      return ((await status.json()) as { snapshot_idx: number }).snapshot_idx > 0;
    };
    return { cluster, directory, keys, hasSnapshot };
  }

  async function remove(keys: readonly string[]) {
    for (const key of keys) expect((await fetch(key, { method: 'DELETE' })).status).to.equal(204);
  }

  it('postpones its snapshot until there is space, so that it accepts deletes and starts again', async function () {
    if (whyNoMounts() !== undefined) this.skip();
    const { cluster, directory, keys, hasSnapshot } = await fillAfter('v', 0);
    await remove(keys);
    await cluster.kill(0);
    await cluster.restart(0);
    await cluster.leader(LONG_TIMEOUT_MS);
    expect((await fetch(keys[39])).status).to.equal(404);
    await until('the warning', () => cluster.process(0).stderr.includes('is postponed'), LONG_TIMEOUT_MS);
    const freeBytes = async (): Promise<number> =>
      new Scrape(await (await fetch(new URL('/metrics', keys[0]))).text()).value(
        'surfstore_storage_free_bytes',
      );
    await until('the measurement', async () => (await freeBytes()) === 0, LONG_TIMEOUT_MS);
    expect(await hasSnapshot()).to.equal(false);

    rmSync(join(directory, 'filler'));
    await until('the snapshot', hasSnapshot, LONG_TIMEOUT_MS);
  });

  it('takes a postponed snapshot once deletes have made it fit', async function () {
    if (whyNoMounts() !== undefined) this.skip();
    const { cluster, keys, hasSnapshot } = await fillAfter('v'.repeat(2_000), 16 * 1024);
    await remove(keys.slice(0, 12));
    await until('the warning', () => cluster.stderr.includes('is postponed'), LONG_TIMEOUT_MS);
    expect(await hasSnapshot()).to.equal(false);
    await remove(keys.slice(12));
    await until('the snapshot', hasSnapshot, LONG_TIMEOUT_MS);
  });
});
