import { expect } from 'chai';
import { KeyValueClient } from '../../src/client/index.js';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';

describe('a client that outlives a cluster without data directories', () => {
  const clients: KeyValueClient[] = [];

  after(async () => {
    for (const client of clients) client.close();
    await stopEverything();
  });

  it('is not taken for a client of the new one: each of their writes takes effect', async () => {
    const { cluster } = await Cluster.startWithLeader(3, { flags: quickElections });
    const clientOf = (): KeyValueClient => {
      const servers = cluster.ports.map((port, id) => ({ id, host: 'localhost', port }));
      const client = new KeyValueClient({ servers });
      clients.push(client);
      return client;
    };
    const old = clientOf();
    await old.append('log', 'tick');
    await cluster.kill(...cluster.ids);
    await cluster.restart(...cluster.ids);
    await cluster.leader();
    const young = clientOf();
    await young.append('log', 'tick');
    await old.append('log', 'tick');
    await young.append('log', 'tick');
    expect(await young.get('log')).to.deep.equal(['tick', 'tick', 'tick']);
  });
});
