import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  stopEverything,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { REPLACED } from '../../src/driver/lifecycle.js';
import { TcpProxy, portOf } from '../../lab/kit/processes/tcpProxy.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

const DEADLINE_MS = 20_000;

async function readiness(port: number): Promise<string> {
  const answer = await fetch(`http://127.0.0.1:${port}/readyz`);
  return `${answer.status} ${(await answer.text()).trim()}`;
}

describe('a server that is started elsewhere while its old process is still running', function () {
  this.timeout(90_000);
  after(stopEverything);

  it('is a voter with its new directory, and the old process asks to be stopped', async () => {
    let proxies: TcpProxy[] = [];
    const { cluster, leader } = await Cluster.startWithLeader(3, {
      durable: true,
      routes: async (ports) => {
        proxies = await TcpProxy.startAll(ports);
        atEnd(() => proxies.forEach((proxy) => proxy.close()));
        return (_from, to) => portOf(proxies[to]);
      },
    });
    const becomes = (port: number, text: string): Promise<unknown> =>
      until(`port ${port} says ${text}`, async () => (await readiness(port)) === text, DEADLINE_MS);
    expect(await cluster.update(leader, 'a', 1)).to.equal(true);
    for (const port of cluster.ports) await becomes(port, '200 ok');

    const [twice = -1, third = -1] = cluster.others(leader);
    const [elsewhere = 0] = await freePorts(1);
    const file = writeClusterFile(cluster.ports.map((port, id) => (id === twice ? elsewhere : port)));
    const flags = ['--cluster-name', 'routed', '--data-dir', temporaryFolder()];
    await surfstore(['server', file, String(twice), ...flags]).firstLine();
    proxies[twice]?.redirect(elsewhere);

    await becomes(cluster.port(twice), `503 replaced: ${REPLACED}`);
    for (const port of [cluster.port(leader), cluster.port(third), elsewhere]) await becomes(port, '200 ok');

    // Only the new directory can make a majority now.
    await cluster.kill(third);
    const written = await fetch(`http://127.0.0.1:${elsewhere}/keys/k`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ type: 'PUT', value: ['v'] }),
    });
    expect(written.status).to.equal(204);
    expect(await cluster.version(leader, 'a')).to.equal(1);
  });
});
