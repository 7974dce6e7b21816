import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { atEnd, stopEverything } from '../../../lab/cluster/cluster.js';
import { freePorts } from '../../../lab/cluster/ports.js';
import { until } from '../../../lab/cluster/waiting.js';
import { TcpProxy } from '../../../lab/kit/processes/tcpProxy.js';

async function echoBehindProxy(options: Parameters<typeof TcpProxy.start>[1] = {}): Promise<TcpProxy> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => String(chunk) === 'reset' && socket.resetAndDestroy()).pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const proxy = await TcpProxy.start((server.address() as AddressInfo).port, options);
  atEnd(() => [proxy, server].forEach((each) => void each.close()));
  return proxy;
}

const call = ({ port }: TcpProxy): Socket => connect(port, '127.0.0.1');
const errorOf = async (socket: Socket): Promise<unknown> => (await once(socket, 'error'))[0];

describe('TcpProxy', () => {
  afterEach(stopEverything);

  for (const options of [{}, { delayMs: 5 }, { throttle: () => setImmediate() }])
    it(`delivers all data before a FIN, with ${Object.keys(options)[0] ?? 'no option'}`, async () => {
      const proxy = await echoBehindProxy(options);
      expect(await buffer(call(proxy).end(Buffer.alloc(3e6)))).to.have.length(3e6);
      await until('the connection is forgotten', () => proxy.connections.size === 0);
    });

  it('forwards a reset as a reset', async () => {
    const socket = call(await echoBehindProxy());
    socket.write('reset');
    expect(await errorOf(socket)).to.include({ code: 'ECONNRESET' });
  });

  it('forwards nothing while it is held, and everything afterwards', async () => {
    const proxy = await echoBehindProxy();
    proxy.hold();
    const answer = buffer(call(proxy).end('a'));
    expect(await Promise.race([answer, sleep(100, 'silence')])).to.equal('silence');
    proxy.release();
    expect([String(await answer), proxy.requests]).to.deep.equal(['a', 1]);
  });

  it('refuses connections until it listens again', async () => {
    const [port = 0] = await freePorts(1);
    const proxy = await echoBehindProxy({ port });
    proxy.refuse();
    expect(await errorOf(call(proxy))).to.include({ code: 'ECONNREFUSED' });
    await proxy.listen();
    expect(String(await buffer(call(proxy).end('a')))).to.equal('a');
  });
});
