import { expect } from 'chai';
import { KeyValueClient, SurfStoreClient, type ServerInfo } from '../../src/client/index.js';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { crashLeadersUnder } from '../support/crashingLeaders.js';

describe('our clients while leaders crash under them', () => {
  let cluster: Cluster;

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(3, { flags: quickElections, inProcess: true }));
  });
  after(stopEverything);

  function servers(): ServerInfo[] {
    return cluster.ports.map((port, id) => ({ id, host: '127.0.0.1', port }));
  }

  it('every append takes effect once, and in the order of its writer', async () => {
    const client = new KeyValueClient({ servers: servers() });
    try {
      const counts = await crashLeadersUnder(cluster, (writer, count) =>
        client.append('log', [writer, count]),
      );
      const items = (await client.get<readonly (readonly [number, number])[]>('log')) ?? [];
      for (const [writer, count] of counts.entries()) {
        const written = items.filter(([by]) => by === writer).map(([, item]) => item);
        expect(written).to.deep.equal(Array.from({ length: count }, (_item, at) => at + 1));
      }
    } finally {
      client.close();
    }
  });

  it('every update is answered true: no retry finds the version that the attempt before it has set', async () => {
    const client = new SurfStoreClient({ servers: servers() });
    try {
      const counts = await crashLeadersUnder(cluster, async (writer, version) => {
        const applied = await client.updateFile(`file${writer}`, version, [`hash ${version}`]);
        expect(applied, `version ${version} of file${writer}`).to.equal(true);
      });
      const files = await client.getFileInfoMap();
      expect(counts.map((_count, writer) => files.get(`file${writer}`)?.version)).to.deep.equal(counts);
    } finally {
      client.close();
    }
  });

  it('an append that was refused can be made once the key holds a list', async () => {
    const client = new KeyValueClient({ servers: servers() });
    const other = new KeyValueClient({ servers: servers() });
    try {
      await client.put('text', 'no list');
      const refused = await client.append('text', 1).catch((error: unknown) => error);
      expect(refused).to.include({ code: 'refused', outcome: 'notDone' });
      await other.delete('text');
      await client.append('text', 1);
      expect(await client.get('text')).to.deep.equal([1]);
    } finally {
      client.close();
      other.close();
    }
  });
});
