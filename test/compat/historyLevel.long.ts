import { expect } from 'chai';
import { readFileSync, rmSync, writeFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { readBackupAt } from '../../src/backup/backupAt.js';
import type * as Library from '../../src/client/index.js';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';

const release = join(import.meta.dirname, '617f28c');
const older = join(release, 'surfstore.mjs');

/** The exit code and the output of a command. @param main undefined for this version */
async function run(main: string | undefined, ...args: readonly string[]): Promise<string> {
  const program = surfstore(args, { main });
  return `${await program.closed} ${program.stdout}${program.stderr}`;
}

describe('release 0.4 with a cluster at level 3 that keeps history', function () {
  this.timeout(180_000);
  let cluster: Cluster;

  async function post(path: string, members: object): Promise<Record<string, unknown>> {
    const response = await fetch(`http://127.0.0.1:${cluster.port(0)}${path}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(members),
    });
    const text = await response.text();
    expect(response.status, text).to.equal(200);
    return JSON.parse(text) as Record<string, unknown>;
  }

  before(async () => {
    cluster = await Cluster.start(3, {
      durable: true,
      flags: ['--etcd', ...slowElections],
      startMs: LONG_TIMEOUT_MS,
    });
    await cluster.leader(LONG_TIMEOUT_MS);
    await cluster.waitForVoters();
    expect(await post('/history', {}))
      .to.have.nested.property('files.bytes_max')
      .above(0);
  });
  after(stopEverything);

  it('reads, follows and deletes keys with its library, even those with a lease and a binary value', async () => {
    const library = (await import(join(release, 'client.mjs'))) as typeof Library;
    const client = new library.MetadataClient(cluster.addresses);
    const { id: lease } = await post('/leases/grant', { ttl_ms: 180_000 });
    try {
      const query = { of: 'keys', prefix: 'lib/' } as const;
      const { cursor } = await client.getChanges(query);
      const { revision } = await post('/transactions', {
        steps: [{ key: 'lib/k', value: '/w==', encoding: 'base64', lease }],
      });
      const record = { name: 'lib/k', value: '/w==', revision };
      expect((await client.getRecords({ keys: ['lib/k'] })).keys[0]).to.include(record);
      expect((await client.getChanges({ ...query, cursor })).records[0]).to.include(record);
      const outcome = await client.transact([{ key: 'lib/k', ifRevision: Number(revision), delete: true }]);
      expect(outcome).to.include({ applied: true });
    } finally {
      client.close();
      await post('/leases/revoke', { id: lease });
    }
  });

  it('syncs a file, its deletion, and the version that is then restored', async () => {
    const here = temporaryFolder();
    const away = temporaryFolder();
    const syncBoth = async (): Promise<void> => {
      for (const folder of [here, away])
        expect(await run(older, 'sync', cluster.configFile, folder)).to.match(/^0 /);
    };
    for (const name of ['kept', 'notes']) writeFileSync(join(here, name), 'milk');
    await syncBoth();
    const { revision } = await post('/history', {});
    rmSync(join(here, 'notes'));
    await syncBoth();
    expect(existsSync(join(away, 'notes'))).to.equal(false);
    await post('/transactions', { steps: [{ file: 'notes', restore: revision }] });
    await syncBoth();
    for (const folder of [here, away]) expect(readFileSync(join(folder, 'notes'), 'utf8')).to.equal('milk');
  });

  it('finds the cluster healthy', async () => {
    expect(await run(older, 'health', cluster.configFile, '--wait', '60s')).to.match(/^0 healthy/);
  });

  it('saves and checks a backup, which either version restores', async () => {
    for (const value of [1, 2]) await post('/transactions', { steps: [{ key: 'saved', value }] });
    const backups = temporaryFolder();
    expect(await run(older, 'backup', 'save', cluster.configFile, backups)).to.match(/^0 /);
    const file = (await readBackupAt(backups, undefined, { needsBlocks: true, warn: () => undefined })).file;
    expect(await run(older, 'backup', 'check', file)).to.match(/^0 .* is whole/);
    expect(await run(undefined, 'backup', 'extract', backups, '--to', temporaryFolder()))
      .to.match(/^0 extracted/)
      .and.include(file);
    for (const [main, level] of [
      [older, 2],
      [undefined, 3],
    ] as const) {
      const restored = await Cluster.prepare(1, slowElections, { durable: true });
      const target = [restored.configFile, '0', '--data-dir', restored.dataDir(0)];
      expect(await run(main, 'backup', 'restore', file, ...target))
        .to.match(/^0 /)
        .and.include(`at feature level ${level};`);
      restored.main = main;
      await restored.restart(0);
      await restored.leader(LONG_TIMEOUT_MS);
      expect(await run(older, 'kv', 'get', restored.configFile, 'saved')).to.equal('0 2\n');
    }
  });

  it('saves and restores a backup after writes through the etcd API', async () => {
    const key = btoa('etcd');
    await post('/v3/kv/put', { key, value: btoa('first') });
    await post('/v3/kv/txn', { success: [{ request_put: { key, value: btoa('second') } }] });
    await post('/v3/kv/deleterange', { key: btoa('missing') });
    const backups = temporaryFolder();
    expect(await run(older, 'backup', 'save', cluster.configFile, backups)).to.match(/^0 /);
    const restored = await Cluster.prepare(1, slowElections, { durable: true, main: older });
    const target = [restored.configFile, '0', '--data-dir', restored.dataDir(0)];
    expect(
      await run(
        older,
        'backup',
        'restore',
        (await readBackupAt(backups, undefined, { needsBlocks: true, warn: () => undefined })).file,
        ...target,
      ),
    ).to.match(/^0 /);
    await restored.restart(0);
    await restored.leader(LONG_TIMEOUT_MS);
    expect(await run(older, 'kv', 'get', restored.configFile, 'etcd')).to.match(/^0 .*second/);
  });

  it('is refused a backup, with the reason, only while the store holds a lease, a binary value or a binary name', async () => {
    const save = (): Promise<string> => run(older, 'backup', 'save', cluster.configFile, temporaryFolder());
    const refusal = /^[1-9] .*the store holds leases or binary values.*save it with version/;
    const { id } = await post('/leases/grant', { ttl_ms: 180_000 });
    expect(await save()).to.match(refusal);
    await post('/leases/revoke', { id });
    await post('/transactions', { steps: [{ key: 'binary', value: '/w==', encoding: 'base64' }] });
    expect(await save()).to.match(refusal);
    await post('/transactions', {
      steps: [
        { key: 'binary', value: 1 },
        { key: 'binary\udcff', binary_name: true, value: 1 },
      ],
    });
    expect(await save()).to.match(refusal);
    expect(await run(older, 'kv', 'list', cluster.configFile, 'binary')).to.equal('0 binary\n');
    await post('/delete-prefix', { prefix: 'binary' });
    expect(await save()).to.match(/^0 /);
  });
});
