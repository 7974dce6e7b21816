import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';

describe('a single durable server that is asked while it replays a long log', () => {
  after(stopEverything);

  it('has every acknowledged write in its local reads, and keeps the limit of its state', async () => {
    const cluster = await Cluster.start(1, {
      durable: true,
      flags: ['--etcd', '--snapshot-bytes', '1000000000', '--state-bytes-max', '18500000'],
    });
    const send = (path: string, method = 'GET', body: string | null = null) =>
      fetch(`http://127.0.0.1:${cluster.port(0)}${path}`, {
        method,
        body,
        headers: { Connection: 'close', 'Content-Type': 'application/json' },
      });
    const range = () =>
      send('/v3/kv/range', 'POST', JSON.stringify({ key: btoa('last'), serializable: true }));
    await range();
    const value = 'x'.repeat(1_000_000);
    for (let key = 0; key < 36; key += 1)
      expect((await send(`/values/k${key % 18}`, 'PUT', value)).ok).to.equal(true);
    await send(
      '/messages',
      'POST',
      JSON.stringify({ type: 'put', payload: { key: 'last', value: ['here'] } }),
    );
    await cluster.update(0, 'file', 1);
    await cluster.kill(0);
    await cluster.restart(0);
    const [version, write, ...reads] = await Promise.all([
      cluster.version(0, 'file'),
      cluster.update(0, 'large', 1, [value]).catch(String),
      ...[send('/keys/last?consistency=local'), send('/keys?prefix=last&consistency=local'), range()].map(
        async (answer) => (await answer).text(),
      ),
    ]);
    expect(version).to.equal(1);
    expect(write).to.include('raise --state-bytes-max');
    for (const [at, text] of ['here', 'last', btoa('last')].entries()) expect(reads[at]).to.include(text);
  });
});
