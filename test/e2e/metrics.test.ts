import { expect } from 'chai';
import { Scrape } from '../server/metrics/scrape.js';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';

describe('metrics of real servers', () => {
  after(stopEverything);

  it('are consistent across all servers, and show a crash', async () => {
    const { cluster, leader } = await Cluster.startWithLeader(3, { flags: quickElections, durable: true });
    const scrape = async (id: number): Promise<Scrape> =>
      new Scrape(await (await fetch(`http://localhost:${cluster.ports[id]}/metrics`)).text());
    const put = { type: 'put', payload: { key: 'k', value: 'v' } };
    const messages = `http://localhost:${cluster.ports[leader]}/messages`;
    await fetch(messages, {
      method: 'POST',
      body: JSON.stringify(put),
      headers: { 'Content-Type': 'application/json' },
    });
    await until('the key and its date on every server', async () => {
      const all = await Promise.all(cluster.ids.map(scrape));
      return all.every(
        (one) =>
          one.value('surfstore_server_keys') === 1 &&
          one.value('surfstore_history_oldest_change_age_seconds{of="keys"}') > 0,
      );
    });
    const all = await Promise.all(cluster.ids.map(scrape));
    expect(all.map((one) => one.value('surfstore_server_is_leader'))).to.deep.equal(
      cluster.ids.map((id) => Number(id === leader)),
    );
    // The bootstrap entry, one or two levels, the put, one or two dates, and the promotion of a late server.
    const applied = all[0]?.value('surfstore_raft_entries_applied_total');
    expect(applied).to.be.within(4, 7);
    for (const [id, one] of all.entries()) {
      expect(one.value('surfstore_server_id')).to.equal(id);
      expect(one.value('surfstore_server_has_leader')).to.equal(1);
      expect(one.value('surfstore_http_connections')).to.be.within(
        1,
        one.value('surfstore_http_connections_max'),
      );
      expect(one.value('surfstore_http_connections_refused_total')).to.equal(0);
      expect(one.value('surfstore_storage_used_bytes')).to.equal(256 * 1024);
      expect(one.value('surfstore_storage_state_bytes_max')).to.be.above(0);
      expect(one.value('surfstore_storage_free_bytes')).to.be.above(0);
      expect(one.value('surfstore_raft_entries_applied_total')).to.equal(applied);
      expect(one.value('surfstore_storage_persist_duration_seconds_count')).to.be.greaterThan(1);
    }
    await cluster.call(leader, 'crash');
    const crashed = await scrape(leader);
    expect(crashed.value('surfstore_server_crashed')).to.equal(1);
    expect(crashed.value('surfstore_server_has_leader')).to.equal(0);
  });
});
