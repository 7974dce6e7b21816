import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import type { AllChangesPage } from '../../src/protocol/allChanges.js';
import { command, FollowedCluster, succeeds } from './followedCluster.js';

describe('the servers of a followed cluster', () => {
  let store: FollowedCluster;
  afterEach(stopEverything);

  function post(path: string, body: object, headers = {}): Promise<Response> {
    const url = `http://127.0.0.1:${store.cluster.port(0)}${path}`;
    return fetch(url, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json', ...headers },
      body: JSON.stringify(body),
    });
  }

  /** The next page, or the status of the refusal. */
  async function poll(last?: AllChangesPage | number, headers = {}): Promise<AllChangesPage | number> {
    const answer = await post(
      '/history/changes',
      typeof last === 'object' ? { after: last.revision, timeline: last.timeline } : {},
      headers,
    );
    return answer.ok ? ((await answer.json()) as AllChangesPage) : answer.status;
  }

  const removedIn = (page: AllChangesPage | number): unknown =>
    typeof page === 'number'
      ? page
      : page.records.filter((record) => 'removed' in record).map(({ note }) => note);

  it('keep a deletion beyond the budget for the next poll, unless the operator compacts the history', async () => {
    store = await FollowedCluster.start();
    const keys = Array.from({ length: 20 }, (_, at) => `app/${at}`);
    await store.admin.transact(keys.map((key) => ({ key, value: 'v'.repeat(10_000) })));
    const start = await poll();
    await post(
      '/transactions',
      { steps: keys.map((key) => ({ key, delete: true })) },
      { 'Surfstore-Note': 'ci' },
    );
    const revision = await store.client.keys.set('other', 'v');
    expect((await store.admin.getHistory()).keys.oldest).to.be.at.least(revision - 1);
    expect(removedIn(await poll(start))).to.deep.equal(keys.map(() => 'ci'));
    await store.admin.compactHistory({});
    expect(await poll(start)).to.equal(410);
  });

  it("keep the changes that etcd's Compact hides for the next poll", async () => {
    store = await FollowedCluster.start(1, { flags: ['--etcd'] });
    await store.admin.transact([{ key: 'k', value: 'v' }]);
    const start = await poll();
    await store.admin.transact([{ key: 'k', delete: true }]);
    const revision = await store.client.keys.set('other', 'v');
    expect((await post('/v3/kv/compaction', { revision })).status).to.equal(200);
    expect((await post('/v3/kv/range', { key: 'aw==', revision: revision - 1 })).status).to.equal(400);
    expect(removedIn(await poll(start))).to.have.length(1);
  });

  it('show the age of the backup, warn of a stopped follower after a restart, and forget a retired one', async () => {
    store = await FollowedCluster.start(3);
    const { cluster, config } = store;
    const age = async (id: number): Promise<number> => {
      const text = await (await fetch(`http://127.0.0.1:${cluster.port(id)}/metrics`)).text();
      return Number(/^surfstore_backup_age_seconds (.*)/m.exec(text)?.[1]);
    };
    const health = async (): Promise<string> => (await succeeds('health', config, '--wait', '1m')).stdout;
    const status = async (): Promise<string> =>
      (await succeeds('status', config, '--wait-leader', '1m')).stdout;
    expect([await age(0), (await status()).includes('backup')]).to.deep.equal([NaN, false]);

    await store.follow();
    const file = (id: number): string => join(cluster.dataDir(id), 'last-backup');
    const timeIn = (id: number): string =>
      (JSON.parse(readFileSync(file(id), 'utf8')) as { time: string }).time;
    await until(
      'every server has stored a report',
      () => cluster.ids.every((id) => existsSync(file(id))),
      LONG_TIMEOUT_MS,
    );
    expect(await status()).to.match(/the continuous backup is \d+ s behind$/m);
    expect(await health()).not.to.include('backup');

    await store.stop();
    await cluster.takeDown(...cluster.ids);
    // An hour passes.
    for (const id of cluster.ids)
      writeFileSync(file(id), JSON.stringify({ time: new Date(Date.parse(timeIn(id)) - 3_600_000) }));
    await cluster.restart(...cluster.ids);
    for (const text of [await health(), await status()])
      expect(text).to.match(/backup is 6\d min behind: .* backup retire /);
    for (const id of cluster.ids) expect(await age(id)).to.be.above(3_600);

    await cluster.takeDown(2);
    const partial = await command('backup', 'retire', config);
    expect([partial.status, partial.stderr.match(/server \d/g)]).to.deep.equal([1, ['server 2']]);
    await cluster.restart(2);
    await succeeds('backup', 'retire', config);
    expect([await age(2), (await health()).includes('backup'), existsSync(file(0))]).to.deep.equal([
      NaN,
      false,
      false,
    ]);
  });

  it('take the age from the report, so that a stuck follower shows although it polls', async () => {
    store = await FollowedCluster.start();
    const start = await poll();
    const report = (page: AllChangesPage | number, age: string) => poll(page, { 'Surfstore-Backup': age });
    const seconds = async (): Promise<unknown> => (await store.cluster.status(0))['backupAgeSeconds'];
    await report(start, 'soon');
    expect(await report({ ...(start as AllChangesPage), timeline: 'of another cluster' }, '0')).to.equal(410);
    expect(await seconds()).to.equal(undefined);
    await report(start, '600000');
    expect(await seconds()).to.be.at.least(600);
  });
});
