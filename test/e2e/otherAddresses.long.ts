import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  quickElections,
  stopEverything,
  writeClusterFile,
  type PeerRoute,
} from '../../lab/cluster/cluster.js';
import { TcpProxy, portOf } from '../../lab/kit/processes/tcpProxy.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

/** A proxy for each pair of servers, so that no two files name the same addresses. */
async function proxies(ports: readonly number[]): Promise<PeerRoute> {
  const before = await Promise.all(ports.map(() => TcpProxy.startAll(ports)));
  atEnd(() => before.flat().forEach((proxy) => proxy.close()));
  return (from, to) => portOf(before[from]?.[to]);
}

const ANOTHER_LIST = 'was started with another list of servers';
const options = { routes: proxies, isNamed: false, flags: quickElections };

describe('servers that know each other by other addresses', () => {
  afterEach(stopEverything);

  it('are one cluster, also those that start later or again while another one is down', async () => {
    const { cluster, leader } = await Cluster.startWithLeader(3, { ...options, up: [0, 1] });
    expect(await cluster.update(leader, 'a', 1)).to.equal(true);
    await cluster.startServer(2);
    await until('server 2 has it', async () => (await cluster.version(2, 'a')) === 1, 10_000);

    await cluster.kill(2);
    const [other = -1] = cluster.others(leader);
    await cluster.kill(other);
    await cluster.restart(other);
    const next = await cluster.leader(10_000);
    expect(await cluster.update(next, 'b', 1)).to.equal(true);
    expect(cluster.stderr).to.not.include(ANOTHER_LIST);
  });

  it('survive the loss of their leader, on stored state, too', async () => {
    const { cluster, leader } = await Cluster.startWithLeader(5, { ...options, durable: true });
    expect(await cluster.update(leader, 'a', 1)).to.equal(true);
    await cluster.kill(leader);
    const next = await cluster.leader(10_000);
    expect(await cluster.update(next, 'a', 2)).to.equal(true);
    await cluster.restart(leader);
    await until('the old leader has it', async () => (await cluster.version(leader, 'a')) === 2, 10_000);
  });

  it('do not mix with another cluster that shares two of them because of a mistake in a cluster file', async () => {
    const [a = 0, b = 0, c = 0, d = 0] = await freePorts(4);
    const ours = writeClusterFile([a, b, c]);
    const theirs = writeClusterFile([a, b, d]);
    const programs = [
      surfstore(['server', ours, '0', ...quickElections]),
      surfstore(['server', theirs, '1', ...quickElections]),
      surfstore(['server', ours, '2', ...quickElections]),
      surfstore(['server', theirs, '2', ...quickElections]),
    ];
    await Promise.all(programs.map((program) => program.firstLine()));
    const refused = (index: number): boolean => programs[index]?.stderr.includes(ANOTHER_LIST) === true;
    await until(
      'the two that are shared refuse each other',
      () => Promise.resolve(refused(0) && refused(1)),
      15_000,
    );
    const write = async (port: number, key: string): Promise<void> => {
      const body = JSON.stringify({ type: 'PUT', value: [key] });
      const headers = { 'Content-Type': 'application/json' };
      const answer = await fetch(`http://127.0.0.1:${port}/keys/${key}`, { method: 'POST', headers, body });
      expect(answer.status).to.equal(204);
    };
    await write(c, 'ours');
    await write(d, 'theirs');
    const has = async (port: number, key: string): Promise<boolean> =>
      (await fetch(`http://127.0.0.1:${port}/keys/${key}`)).status === 200;
    expect([await has(a, 'ours'), await has(b, 'ours')]).to.deep.equal([true, false]);
    expect([await has(a, 'theirs'), await has(b, 'theirs')]).to.deep.equal([false, true]);
  });

  it('one with a wrong file does not take a healthy leader out of rotation', async () => {
    const { cluster, leader } = await Cluster.startWithLeader(3, { flags: quickElections, durable: true });
    const [other = -1] = cluster.others(leader);
    await cluster.kill(other);
    cluster.wipe(other);
    const [elsewhere = 0] = await freePorts(1);
    const third = cluster.ids.find((id) => id !== leader && id !== other);
    const slip = writeClusterFile(cluster.ports.map((port, id) => (id === third ? elsewhere : port)));
    const wrong = surfstore(['server', slip, String(other), ...quickElections]);
    await wrong.firstLine();
    await until('both say why', () =>
      Promise.resolve([wrong, cluster.process(leader)].every(({ stderr }) => stderr.includes(ANOTHER_LIST))),
    );
    const isReady = async (): Promise<boolean> =>
      (await fetch(`http://127.0.0.1:${cluster.port(leader)}/readyz`)).status === 200;
    for (let probe = 0; probe < 20; probe += 1) expect(await isReady()).to.equal(true);
    expect(await cluster.update(leader, 'a', 1)).to.equal(true);
    await wrong.kill();
    await cluster.restart(other);
    await until('the server is back', async () => (await cluster.version(other, 'a')) === 1, 10_000);
    expect(await isReady()).to.equal(true);
    expect(cluster.process(leader).stderr.split(ANOTHER_LIST)).to.have.length(2);
  });
});
