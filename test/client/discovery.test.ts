import { expect } from 'chai';
import { createServer } from 'node:http';
import { discoverServers } from '../../src/client/cluster/discovery.js';
import { isNothingListening } from '../../src/client/cluster/errors.js';
import { KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
import { ConfigError } from '../../src/config/clusterFile.js';
import type { Endpoint } from '../../src/wire/net/connections.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { closeServers, listen, until } from '../support/xmlrpcServer.js';
import { clientErrorOf } from './cluster.js';
import { useIdleClock } from '../support/idleClock.js';

const NGINX =
  '<html>\r\n<head><title>403 Forbidden</title></head>\r\n<body>\r\n<center><h1>403 Forbidden</h1></center>\r\n</body>\r\n</html>';

const at = (port: number): Endpoint => ({ host: '127.0.0.1', port });

/** A server whose `/admin/status` is `page`, and that answers all other requests with `other`. */
class Stub {
  port = 0;
  page: readonly [number, string] | 'silence' = [404, ''];
  other: readonly [number, string] = [200, '{"code":"success","payload":{"value":1}}'];
  readonly paths: string[] = [];

  static async start(): Promise<Stub> {
    const stub = new Stub();
    stub.port = await listen(
      createServer(({ url = '' }, response) => {
        stub.paths.push(url);
        const reply = url === '/admin/status' ? stub.page : stub.other;
        if (reply !== 'silence') response.writeHead(reply[0]).end(reply[1]);
      }),
    );
    return stub;
  }

  /** From now on, it reports to be server `id` of a cluster file with these ports. */
  is(id: number, ports: readonly number[], more: object = {}): void {
    const members = ports.map((port, each) => ({ id: each, address: `127.0.0.1:${port}` }));
    const own = { id, self: `127.0.0.1:${ports[id] ?? 0}`, cluster: '', uptime: 100 };
    this.page = [200, JSON.stringify({ ...own, members, ...more })];
  }
}

/** The port of each id. */
async function found(...ports: readonly number[]): Promise<Record<number, number>> {
  const servers = await discoverServers(ports.map(at));
  return Object.fromEntries(servers.map(({ id, port }) => [id, port]));
}

describe('client: discovery', () => {
  useIdleClock();
  let a: Stub, b: Stub, proxy: Stub;
  /** The ports of servers that are down. */
  let gone0 = 0;
  let gone1 = 0;
  let gone2 = 0;
  let gone3 = 0;
  const clients: { close(): void }[] = [];
  const closed = <Client extends { close(): void }>(client: Client): Client => {
    clients.push(client);
    return client;
  };

  before(async () => ([gone0 = 0, gone1 = 0, gone2 = 0, gone3 = 0] = await freePorts(4)));
  beforeEach(async () => ([a, b, proxy] = await Promise.all([Stub.start(), Stub.start(), Stub.start()])));
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await closeServers();
  });

  it('numbers all servers from any address, while others are down or silent', async () => {
    const ports = [gone0, a.port, b.port];
    a.is(1, ports);
    b.page = 'silence';
    expect(await found(a.port)).to.deep.equal(Object.fromEntries(ports.entries()));
    expect(await found(b.port, gone0, a.port)).to.deep.equal(Object.fromEntries(ports.entries()));
  });

  it("prefers the servers' own addresses to that of a load balancer, if they work", async () => {
    const ports = [a.port, gone1, gone2];
    for (const stub of [a, proxy]) stub.is(0, ports, { cluster: 'one' });
    expect(await found(proxy.port)).to.deep.equal(Object.fromEntries(ports.entries()));
  });

  it("keeps the given addresses if the servers' own do not work", async () => {
    a.is(2, [gone0, gone1, gone2]);
    b.is(0, [gone0, gone1, gone2]);
    expect(await found(a.port)).to.deep.equal({ 0: gone0, 1: gone1, 2: a.port });
    expect(await found(a.port, gone3, b.port)).to.deep.equal({ 0: b.port, 1: gone3, 2: a.port });
  });

  it('leaves out addresses that lead to another cluster with the same cluster file', async () => {
    const ports = [a.port, b.port, gone2];
    proxy.is(0, ports, { uptime: 9_000 });
    a.is(0, ports);
    b.is(1, ports);
    expect(await found(proxy.port)).to.deep.equal({ 0: proxy.port });
  });

  it('uses the given addresses of servers that have no status', async () => {
    expect(await found(gone0, b.port, a.port)).to.deep.equal({ 0: gone0, 1: b.port, 2: a.port });
  });

  it('refuses addresses of two clusters', async () => {
    a.is(0, [a.port]);
    b.is(0, [b.port]);
    const error = await found(a.port, b.port).catch((thrown: unknown) => thrown);
    expect(error).to.be.instanceOf(ConfigError).with.property('message').that.includes('different clusters');
  });

  it('sends nothing in plain text if any address is https', async () => {
    const client = closed(new KeyValueClient([`https://127.0.0.1:${a.port}`, at(b.port)], { token: 't' }));
    expect(await clientErrorOf(client.get('k'))).to.include({ code: 'denied' });
    expect([...a.paths, ...b.paths]).to.deep.equal([]);
  });

  it('is shared by the operations of a client, and retried until a server answers', async () => {
    a.page = [503, 'starting'];
    const client = closed(new KeyValueClient(at(a.port)));
    const values = Promise.all(Array.from({ length: 50 }, () => client.get('k')));
    await until(() => a.paths.length > 0);
    a.is(0, [a.port]);
    expect(new Set(await values)).to.deep.equal(new Set([1]));
    const statuses = (): number => a.paths.filter((path) => path === '/admin/status').length;
    const before = statuses();
    await client.get('k');
    expect(statuses()).to.equal(before).and.below(50);
  });

  it('ends at the deadline, with the signal, and when the client is closed', async () => {
    a.page = 'silence';
    const client = closed(new KeyValueClient(at(a.port)));
    const late = await clientErrorOf(client.put('k', 1, { deadlineMs: 30 }));
    expect(late).to.include({ code: 'noLeader', outcome: 'notDone' });
    expect(isNothingListening(late)).to.equal(false);
    const controller = new AbortController();
    const aborted = client.get('k', { signal: controller.signal });
    const open = client.get('k');
    controller.abort();
    expect(await clientErrorOf(aborted)).to.include({ code: 'aborted' });
    client.close();
    expect(await clientErrorOf(open)).to.include({ code: 'aborted' });
  });

  it('says so when nothing is listening', async () => {
    const ended = new AbortController();
    const reasons: string[] = [];
    const onFailure = (reason: string): void => {
      reasons.push(reason);
      ended.abort();
    };
    await clientErrorOf(discoverServers([at(gone0), at(gone1)], { signal: ended.signal, onFailure }));
    expect(reasons).to.deep.equal([`nothing is listening at 127.0.0.1:${gone0}, 127.0.0.1:${gone1}`]);
  });

  it("is followed by errors that show one line of a proxy's page", async () => {
    proxy.page = proxy.other = [403, NGINX];
    for (const operation of [
      () => closed(new KeyValueClient(at(proxy.port))).get('k'),
      () => closed(new SurfStoreClient(at(proxy.port))).getFileInfoMap(),
      () => closed(new MetadataClient(at(proxy.port))).getRecords({ keys: ['k'] }),
    ])
      expect((await clientErrorOf(operation())).message).to.match(/^[^<\n]*HTTP status 403: 403 Forbidden$/);
  });
});
