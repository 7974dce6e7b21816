import { expect } from 'chai';
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { HttpListener } from '../../../src/server/listener/listener.js';
import type { Route } from '../../../src/server/api/apis.js';
import { XmlRpcClient, type XmlRpcFault } from '../../../src/wire/xmlrpc/index.js';
import { exchangeRaw, until, type RawConnection } from '../../support/xmlrpcServer.js';
import { closeListeners, freePort, linesOf, rawTo } from './listeners.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';

const PEER_HEADER = 'surfstore-peer';

const SPARES = 6;

/** Answers with its path; the stream of the dashboard has no end. */
const everyPath: Route = {
  needs: {},
  matches: () => true,
  handle: (call) => {
    if (call.path === '/ui/events') call.reply.writeHead(200).write('event');
    else call.text(200, call.path);
  },
};

function get(path: string, more = ''): string {
  return `GET ${path} HTTP/1.1\r\nHost: localhost\r\n${more}\r\n`;
}

describe('the limit of connections', () => {
  let front: HttpListener;
  let port: number;
  const clients: XmlRpcClient[] = [];

  function client(headers: Readonly<Record<string, string>> = {}): XmlRpcClient {
    const made = new XmlRpcClient({ host: '127.0.0.1', port, headers });
    clients.push(made);
    return made;
  }

  beforeEach(async () => {
    let waiting = 0;
    let bothWait = (): void => undefined;
    const dispatch = (method: string): Promise<boolean> | boolean => {
      if (method !== 'wait') return true;
      waiting += 1;
      if (waiting === 2) bothWait();
      return new Promise(() => undefined);
    };
    front = new HttpListener(
      {
        budgets: createBudgets(),
        xmlrpc: { dispatch },
        routes: [everyPath],
        lines: linesOf(() => Promise.resolve('{}')),
      },
      {},
      { clientsMax: 2, sparesMax: SPARES, peerHeader: PEER_HEADER },
    );
    port = await freePort();
    await front.listen('127.0.0.1', port);
    const full = new Promise<void>((resolve) => (bothWait = resolve));
    for (let count = 0; count < 2; count += 1) {
      client()
        .call('wait')
        .catch(() => undefined);
    }
    await full;
  });
  afterEach(async () => {
    for (const made of clients.splice(0)) made.close();
    await closeListeners();
    await front.close();
  });

  it('tells an XML-RPC call beyond it that the server is overloaded', async () => {
    const error = await client()
      .call('ping')
      .catch((reason: unknown) => reason);
    expect((error as XmlRpcFault).faultString).to.match(/^overloaded: /);
    expect((error as XmlRpcFault).faultCode).to.equal(6);
  });

  it('answers other requests beyond it with 503 and the reason', async () => {
    const outgoing = request({ host: '127.0.0.1', port, path: '/keys/a', agent: false }).end();
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
    expect(response.statusCode).to.equal(503);
    response.resume();
  });

  it('answers the pages of monitors and the dashboard beyond it, and keeps no connection for them', async () => {
    const paths = ['/', '/livez', '/readyz', '/version', '/metrics', '/admin/status', '/ui/', '/ui/app.js'];
    for (const path of paths)
      for (const more of ['', 'TE: trailers\r\n']) {
        const { status, text } = await exchangeRaw(port, get(path, more) + get('/keys/a'));
        expect([status, text]).to.deep.equal([200, `${path}\n`]);
      }
    expect(front.connectionCounts).to.deep.equal({ open: 2, max: 2, refused: 0 });
  });

  it('answers the calls of `surfstore status` and of the dashboards of other servers beyond it', async () => {
    const monitor = client();
    for (const method of ['surfstore.status', 'surfstore.sample', 'surfstore.iscrashed', 'restore'])
      expect(await monitor.call(method), method).to.equal(true);
    for (const [method, text] of [
      ['surfstore.updatefile', ''],
      ['system.multicall', ''],
      ['surfstore.status', 'x'.repeat(5_000)],
    ] as const)
      expect(await monitor.call(method, [text]).catch((fault: unknown) => fault)).to.include({
        faultCode: 6,
      });
  });

  it('counts each refused connection once, on every API', async () => {
    await exchangeRaw(port, get('/keys/a'));
    await rawTo(port, '{}\n').closed;
    await client().call('ping').catch(String);
    expect(front.connectionCounts).to.deep.equal({ open: 2, max: 2, refused: 3 });
  });

  it('leaves room for probes and peers beside any number of dashboards and silent connections', async () => {
    const streams: RawConnection[] = [];
    for (let count = 0; count < SPARES + 1; count += 1) {
      const stream = rawTo(port, get('/ui/events'));
      await until(() => stream.received() !== '');
      streams.push(stream);
    }
    const statuses = streams.map(({ received }) => Number(received().split(' ')[1]));
    expect(statuses).to.deep.equal([200, 200, 200, 200, 503, 503, 503]);
    await Promise.all(Array.from({ length: 3 * SPARES }, () => once(rawTo(port).socket, 'connect')));
    expect((await exchangeRaw(port, get('/livez'))).status).to.equal(200);
    expect(await client({ [PEER_HEADER]: '1' }).call('ping')).to.equal(true);
    expect(streams.filter(({ socket }) => socket.readable)).to.have.length(4);
  });

  it('lets peers in', async () => {
    const peer = client({ [PEER_HEADER]: '1' });
    expect(await peer.call('ping')).to.equal(true);
    expect(await peer.call('ping')).to.equal(true);
  });

  it('lets clients in again when others have gone', async () => {
    const [first] = clients;
    first?.close();
    const calls = async (): Promise<unknown> =>
      client()
        .call('ping')
        .catch(() => calls());
    expect(await calls()).to.equal(true);
  });

  it('closes an idle connection rather than refuse a call', async () => {
    clients[0]?.close();
    const idle = client();
    const pings = async (from: XmlRpcClient): Promise<unknown> => from.call('ping').catch(() => pings(from));
    await pings(idle);
    expect(await pings(client())).to.equal(true);
  });

  it('has a limit for those, too, that have yet to show who they are', async () => {
    const sockets: Socket[] = Array.from({ length: SPARES + 1 }, () => connect(port, '127.0.0.1'));
    await Promise.race(sockets.map((socket) => once(socket.resume(), 'close')));
    for (const socket of sockets) socket.destroy();
  });
});
