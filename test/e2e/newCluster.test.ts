import { expect } from 'chai';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';

describe('the first transaction of a new cluster', () => {
  afterEach(stopEverything);

  for (const durable of [false, true])
    it(`works at once ${durable ? 'with directories' : 'in memory'}, even with one server down`, async () => {
      const cluster = await Cluster.start(3, {
        durable,
        flags: quickElections,
        ...(!durable && { up: [0, 1] }),
        inProcess: true,
      });
      if (durable) await cluster.crash(2);
      const leader = await cluster.leader();
      const post = async (id: number, path: string, body: object): Promise<unknown> => {
        const response = await fetch(`http://127.0.0.1:${cluster.port(id)}${path}`, {
          method: 'POST',
          headers: { 'Content-Type': 'application/json' },
          body: JSON.stringify(body),
        });
        return response.ok ? response.json() : response.text();
      };
      const outcome = await post(1 - leader, '/transactions', {
        steps: [{ key: 'k', ifRevision: 0, value: 1 }],
      });
      expect(outcome).to.include({ applied: true });

      await (durable ? cluster.restore(2) : cluster.startServer(2));
      const { revision } = outcome as { readonly revision: number };
      expect(await post(2, '/records', { keys: ['k'] })).to.deep.include({
        keys: [{ name: 'k', revision, value: 1, created: revision, version: 1 }],
      });
      // The level rises as soon as the last server has answered; the assignment's server is in no hurry.
      const level = durable ? 7 : 6;
      for (const id of cluster.ids)
        await until('the level has risen', async () => (await cluster.status(id))['clusterLevel'] === level);
      for (const id of durable ? cluster.ids : [])
        expect(await cluster.status(id)).to.deep.include({ levelHeldBackBy: [], levelRisesInSeconds: -1 });
    });
});
