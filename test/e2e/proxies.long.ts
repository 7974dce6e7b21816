import { expect } from 'chai';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyValueClient, SurfStoreClient } from '../../src/client/index.js';
import {
  atEnd,
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFolder,
  writeClusterFile,
  type PeerRoute,
} from '../../lab/cluster/cluster.js';
import { TcpProxy, portOf } from '../../lab/kit/processes/tcpProxy.js';
import { surfstore } from '../../lab/cluster/program.js';

describe('a cluster behind a TCP load balancer with round robin', function () {
  this.timeout(120_000);
  let cluster: Cluster;
  let balancer: TcpProxy;

  before(async () => {
    cluster = await Cluster.start(3, { flags: slowElections });
    await cluster.heal(LONG_TIMEOUT_MS);
    balancer = await TcpProxy.start(cluster.ports);
    atEnd(() => balancer.close());
  });
  after(stopEverything);

  async function useNewClients(name: string): Promise<void> {
    const options = { servers: [{ id: 0, host: '127.0.0.1', port: balancer.port }], deadlineMs: 20_000 };
    for (let version = 1; version <= 3; version += 1) {
      const keys = new KeyValueClient(options);
      const files = new SurfStoreClient(options);
      atEnd(() => [keys, files].forEach((client) => client.close()));
      await Promise.all([1, 2, 3, 4].map((item) => keys.append(`${name} ${version}`, item)));
      expect(await keys.get(`${name} ${version}`)).to.have.members([1, 2, 3, 4]);
      expect(await files.updateFile(name, version, ['0'])).to.equal(true);
    }
  }

  it('serves clients that know only the address of the balancer', () => useNewClients('all up'));

  it('syncs folders', async () => {
    const one = temporaryFolder();
    const other = temporaryFolder();
    writeFileSync(join(one, 'a.txt'), 'kelp');
    for (const folder of [one, other]) {
      const sync = surfstore(['sync', writeClusterFile([balancer.port]), folder, '--deadline', '30s']);
      expect(await sync.closed, sync.stderr).to.equal(0);
    }
    expect(readFileSync(join(other, 'a.txt'), 'utf8')).to.equal('kelp');
  });

  it('shows the balancer which server leads', async () => {
    const leader = await cluster.heal(LONG_TIMEOUT_MS);
    for (const method of ['GET', 'OPTIONS'])
      for (const id of cluster.ids) {
        const { status } = await fetch(`http://127.0.0.1:${cluster.port(id)}/leader`, { method });
        expect(status, `${method} at server ${id}`).to.equal(id === leader ? 200 : 503);
      }
  });

  it('serves them while a crashed server still accepts connections', async () => {
    await cluster.crash(await cluster.leader(LONG_TIMEOUT_MS));
    await useNewClients('one crashed');
  });
});

describe('servers with different cluster files, behind slow proxies', function () {
  this.timeout(120_000);
  after(stopEverything);

  it('recognize each other and elect a leader', async () => {
    const routes = async (ports: readonly number[]): Promise<PeerRoute> => {
      const proxies = await Promise.all(ports.map(() => TcpProxy.startAll(ports, 160)));
      atEnd(() => proxies.flat().forEach((proxy) => proxy.close()));
      return (from, to) => portOf(proxies[from]?.[to]);
    };
    const flags = [...slowElections, '--rpc-timeout-ms', '900'];
    const cluster = await Cluster.start(3, { routes, isNamed: false, flags });
    expect(await cluster.update(await cluster.leader(LONG_TIMEOUT_MS), 'a', 1)).to.equal(true);
  });
});
