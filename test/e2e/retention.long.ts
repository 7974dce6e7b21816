import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { HostFaults } from '../../lab/cluster/hostFaults.js';
import { until } from '../../lab/cluster/waiting.js';
import { serverTime } from '../../lab/robustness/scripts/treeReverts.js';
import { MetadataClient } from '../../src/client/index.js';
import { runScript } from './shell.js';

const DAY_MS = 86_400_000;

describe('a retention time', function () {
  this.timeout(180_000);
  let cluster: Cluster;
  let host: HostFaults;
  let client: MetadataClient;

  async function start(servers = 1) {
    host = new HostFaults();
    cluster = await Cluster.start(servers, {
      durable: true,
      flags: ['--etcd'],
      env: host.env,
    });
    client = new MetadataClient(cluster.addresses, { deadlineMs: LONG_TIMEOUT_MS });
    await client.keepHistory({ files_for_ms: 30 * DAY_MS });
  }
  afterEach(async () => {
    client.close();
    await stopEverything();
  });

  async function run(script: string) {
    const result = await runScript(`set -e; ${script}`, { env: { SURFSTORE_CLUSTER: cluster.configFile } });
    expect(result.status, result.stderr + result.stdout).to.equal(0);
    return result;
  }
  const url = (path: string) => `http://127.0.0.1:${cluster.port(0)}${path}`;
  const etcd = async (path: string, body: object) =>
    (
      await fetch(url(`/v3/${path}`), {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify(body),
      })
    ).text();
  async function write(value: string) {
    const outcome = await client.transact([
      { file: 'thesis', hashlist: [value] },
      { key: 'k', value },
    ]);
    return outcome.applied ? outcome.revision : 0;
  }
  const versions = async () => (await client.getVersions({ of: 'files', name: 'thesis' })).versions;
  async function restartWithClock(days: number) {
    await cluster.kill(0);
    host.set({ clockOffsetsMs: { 0: days * DAY_MS } });
    await cluster.restart(0);
    await client.getHistory();
  }

  it('keeps the versions of keys that a client of etcd compacts, until they are old enough', async () => {
    await start();
    expect((await run('surfstore history keep --for 30d')).stdout).to.include('retention time of keys: 30d');
    const good = await write('good');
    const bad = await write('bad');
    expect(await etcd('kv/compaction', { revision: bad })).not.to.include('error');
    await restartWithClock(0);
    const read = { key: btoa('k'), revision: good };
    for (const [path, body] of [
      ['kv/range', read],
      ['kv/txn', { success: [{ request_range: read }, { request_put: { key: btoa('other') } }] }],
      ['kv/compaction', { revision: bad }],
    ] as const)
      expect(await etcd(path, body), path).to.include('has been compacted');
    expect(await etcd('watch', { create_request: { key: read.key, start_revision: good } })).to.include(
      `"compact_revision":"${bad}"`,
    );
    expect((await run(`surfstore revert k --keys --to ${good}`)).stdout).to.include('1 restored');

    await serverTime(client);
    await restartWithClock(31);
    // The next timestamp ends the hold of the revert.
    await serverTime(client);
    const recent = await write('recent');
    await etcd('kv/compaction', { revision: await write('last') });
    expect((await client.getHistory()).keys.oldest).to.be.within(bad + 1, recent);
  });

  it('survives a clock that is 60 days behind for one write, and so do the earlier times', async () => {
    await start();
    for (const value of ['1', '2']) await write(value);
    await serverTime(client);
    const before = await versions();
    await restartWithClock(-60);
    await write('3');
    await serverTime(client);
    await restartWithClock(0);
    await run('surfstore blocks gc');
    expect((await versions()).slice(1)).to.deep.equal(before);
  });

  it('lets blocks gc discard the versions that are older, without a flag or a warning', async () => {
    await start();
    for (const value of ['1', '2']) await write(value);
    await serverTime(client);
    await restartWithClock(31);
    const { stdout, stderr } = await run('surfstore blocks gc');
    expect(stdout).to.include('discarded 1 old version');
    expect(stderr).to.equal('');
  });

  it('survives one server of three whose clock is 60 days ahead from its start', async () => {
    await start(3);
    for (const value of ['1', '2']) await write(value);
    await serverTime(client);
    await restartWithClock(60);
    await run('surfstore health --wait 1m; surfstore blocks gc');
    expect(await versions()).to.have.length(2);
  });

  it('never gives the earlier value for a time between a write and its delayed timestamp', async () => {
    await start();
    await write('old');
    // The next timestamp is a second away.
    await serverTime(client);
    const exact = (await versions())[0]?.time ?? '';
    await write('new');
    await restartWithClock(1);
    const doubtful = new Date().toISOString();
    const response = await fetch(url(`/values/k?at=${doubtful}`));
    expect(`${response.status} ${await response.text()}`).to.match(
      /^200 new$|^400 .*the timestamps do not show/,
    );
    expect(await run(`surfstore kv get k --at ${exact} --raw`)).to.include({ stdout: 'old', stderr: '' });
  });

  for (const [servers, order] of [
    [1, 'leader first'],
    [3, 'leader first'],
    [3, 'all at once'],
  ] as const)
    it(`has a timestamp for the last write before a graceful shutdown of a cluster of ${servers}, ${order}`, async () => {
      await start(servers);
      const leader = await cluster.leader();
      await write('old');
      // The next timestamp is a second away.
      await serverTime(client);
      await write('final');
      const stopped = cluster.stop(leader);
      if (order === 'leader first') await stopped;
      await Promise.all([stopped, ...cluster.others(leader).map((id) => cluster.stop(id))]);
      const outage = new Date(Date.now() + DAY_MS).toISOString();
      host.set({ clockOffsetsMs: Object.fromEntries(cluster.ids.map((id) => [id, 2 * DAY_MS])) });
      await cluster.restart(...cluster.ids);
      await serverTime(client);
      const response = await fetch(url(`/values/k?at=${outage}`));
      expect([await response.text(), response.headers.get('SurfStore-Warning')]).to.deep.equal([
        'final',
        null,
      ]);
    });

  it('is reported as at risk before the budget has discarded anything', async () => {
    await start();
    const { keys } = await client.keepHistory({ keys_bytes: 10_000, keys_for_ms: DAY_MS });
    const metrics = async () => (await fetch(url('/metrics'))).text();
    expect(await metrics()).to.include('surfstore_history_retention_at_risk 0');
    await until(
      'half of the archive is used',
      async () => (await write('x')) > 0 && ((await client.getHistory()).keys.archive?.bytes ?? 0) > 5_000,
      LONG_TIMEOUT_MS,
    );
    expect(await metrics()).to.include('surfstore_history_retention_at_risk 1');
    expect((await run('surfstore health --wait 1m')).stdout).to.match(/history keep \S+ --keys SIZE/);
    expect((await client.getHistory()).keys.archive?.oldest).to.equal(keys.archive?.oldest);
  });
});
