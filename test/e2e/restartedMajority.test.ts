import { expect } from 'chai';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

let cluster: Cluster;

function request(id: number, method: string, headers = {}, value?: string): Promise<Response> {
  return fetch(`http://127.0.0.1:${cluster.port(id)}/keys/k`, {
    method,
    headers: { 'Content-Type': 'application/json', Connection: 'close', ...headers },
    ...(value !== undefined && { body: JSON.stringify({ type: 'PUT', value: [value] }) }),
  });
}

async function put(id: number, value: string): Promise<void> {
  expect((await request(id, 'POST', {}, value)).status).to.equal(204);
}

/** The first answer to a linearizable read at each server. */
function reads(): Promise<string[]> {
  const read = (id: number): Promise<string> =>
    until(`server ${id} answers a read`, async () => {
      const response = await request(id, 'GET');
      return response.status < 500 ? response.text() : undefined;
    });
  return Promise.all(cluster.ids.map(read));
}

describe('a cluster in memory whose majority is killed and restarted', () => {
  afterEach(stopEverything);

  for (const role of ['leader', 'follower'])
    it(`has one answer after a ${role} that was crashed meanwhile is restored`, async () => {
      cluster = await Cluster.start(3, { flags: [...quickElections, '--snapshot-entries', '100'] });
      const leader = await cluster.leader();
      const [survivor = -1] = role === 'leader' ? [leader] : cluster.others(leader);
      const others = cluster.others(survivor);
      for (let version = 1; version <= 150; version += 1)
        await cluster.call(leader, 'updatefile', ['f', version, ['h']]);
      await put(leader, 'old');
      await reads();
      await cluster.crash(survivor);
      await cluster.kill(...others);
      await cluster.restart(...others);
      await put(await cluster.leader(), 'new');
      expect(await cluster.call(survivor, 'tester_getversion', ['f']), 'until it is restored').to.equal(150);

      await cluster.restore(survivor);
      for (const answer of await reads()) expect(answer).to.include('new');
      expect(await cluster.versions('f')).to.deep.equal([0, 0, 0]);
      expect(cluster.stderr).to.include('it has dropped its files and keys');
    });

  it('has one answer, and tolerates a failure, after a write was lost with the leader', async () => {
    cluster = await Cluster.start(3, { flags: quickElections });
    const leader = await cluster.leader();
    const [holder = -1, stale = -1] = cluster.others(leader);
    await put(leader, 'one');
    await reads();
    await cluster.crash(stale);
    await put(leader, 'two');
    expect(await (await request(holder, 'GET')).text()).to.include('two');
    await cluster.crash(holder);
    await cluster.kill(leader);
    await cluster.restart(leader);
    await cluster.restore(stale);
    await put(await cluster.leader(), 'three');

    await cluster.restore(holder);
    for (const answer of await reads()) expect(answer).to.include('three');
    await cluster.crash(stale);
    await put(holder, 'four');
  });

  it('gives an old ETag no match', async () => {
    cluster = await Cluster.start(1, { flags: quickElections });
    await put(0, 'old');
    const etag = (await request(0, 'GET')).headers.get('etag') ?? '';
    expect(etag).to.match(/^"\d+"$/);
    await cluster.kill(0);
    await cluster.restart(0);
    await put(0, 'new');
    expect((await request(0, 'GET', { 'If-None-Match': etag })).status).to.equal(200);
    expect((await request(0, 'POST', { 'If-Match': etag }, 'lost')).status).to.equal(412);
    expect(Number(JSON.parse(etag)), 'which Lua prints without an exponent').to.be.below(1e14);
  });
});

describe('empty data directories', () => {
  afterEach(stopEverything);

  /** Waits until the server says whom it waits for. It logs that after many election timeouts. */
  async function expectWaiting(id: number, reason: string): Promise<void> {
    await until('the server says why it waits', () => cluster.stderr.includes(reason), 30_000);
    expect(await cluster.status(id)).to.include({ standing: 'founder', leader: -1, lastIndex: 0 });
    expect(await (await fetch(`http://127.0.0.1:${cluster.port(id)}/readyz`)).text()).to.include(reason);
  }

  it('form no second cluster while the server with the data is down', async () => {
    cluster = await Cluster.start(3, { durable: true, flags: quickElections });
    await put(await cluster.leader(), 'stored');
    await cluster.kill(...cluster.ids);
    for (const id of [0, 1]) cluster.wipe(id);
    await Promise.all([0, 1].map((id) => cluster.startServer(id)));
    await expectWaiting(0, 'server 2 does not answer');
  });

  it('form no cluster with a server that lacks --data-dir', async () => {
    cluster = await Cluster.prepare(3, quickElections, { durable: true });
    await Promise.all([0, 1].map((id) => cluster.startServer(id)));
    await surfstore(['server', cluster.configFile, '2']).firstLine();
    await expectWaiting(0, 'server 2 runs without --data-dir');
  });
});
