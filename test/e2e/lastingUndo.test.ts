import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { MetadataClient } from '../../src/client/index.js';
import {
  attempt,
  compactWithEtcdctl,
  hasEtcdctl,
  importCommit,
  presentSettings,
  repeat,
  settingsOf,
  succeed,
  undoOf,
  writeKeys,
} from './lastingUndo.js';

describe('the undo beside the writes of other programs', () => {
  let cluster: Cluster;
  let client: MetadataClient;

  beforeEach(async () => {
    cluster = await Cluster.start(1, { durable: true, flags: ['--etcd'] });
    client = cluster.connect(MetadataClient);
    await client.keepHistory({ keys_bytes: 65_536, files_bytes: 65_536 });
  });
  afterEach(stopEverything);

  const heartbeats = () => writeKeys(client, 1_000, (at) => `beats/${at % 100}`, 60_000);
  const count = (key: string, note?: string) => {
    const writer = cluster.connect(MetadataClient, note === undefined ? {} : { note });
    return repeat(600, (at) => writer.transact([{ key, value: at }]));
  };

  it('lists, exports and undoes earlier commits after heartbeats, and says how far back it reaches', async () => {
    for (const commit of [1, 2]) await importCommit(cluster, commit);
    const { revision } = await client.getHistory();
    await heartbeats();
    await count('jobs/counter');
    await importCommit(cluster, 3);
    const reachOf = async (prefix: string) =>
      Number(
        /keys under .* back to revision (\d+)/.exec(await succeed(cluster, 'history', 'status', prefix))[1],
      );
    expect(await reachOf('app/')).to.be.below(revision);
    expect(await reachOf('jobs/')).to.be.above(revision);
    expect(await succeed(cluster, 'kv', 'log', 'app/', '--prefix')).to.include('--by-note c1');
    const exported = await succeed(
      cluster,
      'kv',
      'export',
      'app/',
      '--format',
      'json',
      '--at',
      String(revision),
    );
    expect(JSON.parse(exported)).to.deep.equal({ host: 'db2', user: 'wiki', flag2: 'on' });
    for (const commit of [3, 2, 1]) {
      await succeed(cluster, ...undoOf(commit));
      expect(await presentSettings(client)).to.deep.equal(settingsOf(commit - 1));
      await heartbeats();
    }
  });

  it("undoes a commit after etcd's compaction", async function () {
    if (!hasEtcdctl) this.skip();
    for (const commit of [1, 2]) await importCommit(cluster, commit);
    await compactWithEtcdctl(cluster);
    await succeed(cluster, ...undoOf(2));
    expect(await presentSettings(client)).to.deep.equal(settingsOf(1));
  });

  it('undoes a commit beside a counter under its prefix, but refuses to revert that prefix as a whole', async () => {
    await importCommit(cluster, 1);
    const { revision } = await client.getHistory();
    await importCommit(cluster, 2);
    await count('app/counter');
    const whole = await attempt(cluster, 'revert', 'app/', '--prefix', '--keys', '--to', String(revision));
    expect([whole.status, (await presentSettings(client))['app/host']]).to.deep.equal([1, 'db2']);
    expect(whole.stderr).to.include('--partial');
    expect((await attempt(cluster, ...undoOf(2))).stderr).to.equal('');
    expect(await presentSettings(client)).to.deep.equal({ ...settingsOf(1), 'app/counter': 599 });
  });

  it('accepts the undo that an import has printed, and that of a first commit, beside such a counter', async () => {
    await importCommit(cluster, 1);
    const [, printed = ''] = /to undo, run: surfstore (.*)/.exec(await importCommit(cluster, 2)) ?? [];
    await count('app/counter');
    await succeed(cluster, ...printed.split(' '));
    await succeed(cluster, ...undoOf(1));
    expect(await presentSettings(client)).to.deep.equal({ 'app/counter': 599 });
  });

  it('refuses the undo of revisions without a note if changes are missing', async () => {
    await count('app/counter');
    const revert = [
      'revert',
      'app/',
      '--prefix',
      '--keys',
      '--atomic',
      '--to',
      '9',
      '--only-revisions',
      '10',
    ];
    const { status, stderr } = await attempt(cluster, ...revert, '--allow-empty');
    expect(status).to.equal(1);
    expect(stderr).to.include('compacted').and.not.include('--partial');
  });

  it('does not delete a key that had a time to live at the target, and is permanent now', async () => {
    const hold = () => client.transact([{ key: 'app/lock', value: 1, ttl_ms: 60_000 }]);
    const { revision } = await hold();
    await hold();
    await client.transact([{ key: 'app/lock', value: 2 }]);
    await heartbeats();
    await succeed(
      cluster,
      'revert',
      'app/',
      '--prefix',
      '--keys',
      '--delete-newer',
      '--to',
      String(revision),
    );
    expect(await presentSettings(client)).to.deep.equal({ 'app/lock': 2 });
  });

  it('refuses the undo of a commit that has lost changes', async () => {
    await importCommit(cluster, 1);
    await count('app/counter', 'c2');
    const before = await presentSettings(client);
    const { status, stderr } = await attempt(cluster, ...undoOf(2));
    expect([status, await presentSettings(client)]).to.deep.equal([1, before]);
    expect(stderr).to.include('may lack the first changes');
  });

  it('brings back a deleted file after many versions of another, and after garbage collection', async () => {
    await succeed(cluster, 'put', temporaryFile('thesis', 'four years'), 'thesis.txt');
    await succeed(cluster, 'rm', 'thesis.txt');
    for (let version = 1; version <= 59; version += 1)
      await client.transact([
        { file: 'video', hashlist: Array.from({ length: 200 }, () => `hash-${version}`) },
      ]);
    await succeed(cluster, 'blocks', 'gc', '--grace', '0s');
    await succeed(cluster, 'undelete', 'thesis.txt');
    expect(await succeed(cluster, 'cat', 'thesis.txt')).to.equal('four years');
  });
});
