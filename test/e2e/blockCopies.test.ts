import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { putBlock, statusAt } from '../support/blockRequests.js';

describe('a block in a durable cluster', () => {
  let cluster: Cluster;

  before(async () => {
    cluster = await Cluster.prepare(3, [], { durable: true });
    const flagsOf = (id: number): string[] => (id === 1 ? ['--block-store-bytes-max', '1000'] : []);
    await Promise.all(cluster.ids.map((id) => cluster.startServer(id, flagsOf(id))));
    for (const id of cluster.ids) await cluster.call(id, 'members', [true]);
  });
  after(stopEverything);

  async function isListed(block: Buffer, query = ''): Promise<boolean> {
    const answer = await fetch(`http://127.0.0.1:${cluster.port(0)}/blocks/stored${query}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ hashes: [keyOf(block)] }),
    });
    expect(answer.status).to.equal(200);
    return (await answer.text()).includes(keyOf(block));
  }

  it('does not spare a client its upload while it has one copy, but can be downloaded', async () => {
    const block = Buffer.from('one copy');
    await putBlock(cluster, 2, block, '?local=1');
    expect(await isListed(block)).to.equal(false);
    expect(await cluster.call(0, 'hasblocks', [[keyOf(block)]])).to.deep.equal([]);
    expect(await isListed(block, '?any=1')).to.equal(true);
    expect((await putBlock(cluster, 0, block)).headers.get('surfstore-copies')).to.equal('2');
    expect(await isListed(block)).to.equal(true);
  });

  it('is refused while one server is down and another is full', async () => {
    await cluster.kill(2);
    const block = Buffer.alloc(2_000, 'large');
    const answer = await putBlock(cluster, 0, block);
    expect(answer.status).to.equal(503);
    expect(await answer.text()).to.include('the block needs 2 copies, and has 1; start the servers');
    expect(await isListed(block)).to.equal(false);
    expect(await statusAt(cluster, 0, `/blocks/${keyOf(block)}`)).to.equal(200);
    expect((await putBlock(cluster, 0, Buffer.from('small'))).status).to.equal(201);
  });
});
