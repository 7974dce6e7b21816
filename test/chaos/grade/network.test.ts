import { once } from 'node:events';
import { Agent, createServer, request } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { AddressTranslator } from '../../../chaos/grade/network/addressTranslator.js';
import { Network } from '../../../chaos/grade/network/network.js';
import { until } from '../../../chaos/grade/subject/subject.js';
import { Timeline } from '../../../chaos/grade/timeline/timeline.js';
import { timeLimit } from '../../../lab/cluster/waiting.js';
import { freePorts } from '../../../lab/cluster/ports.js';

describe('grade: the translation of addresses', () => {
  const translated = (...chunks: readonly string[]): string => {
    const translator = new AddressTranslator([12001, 13001], [12002, 13002]);
    return chunks.map((chunk) => translator.translate(Buffer.from(chunk)).toString()).join('');
  };

  for (const { sent, received = sent } of [
    { sent: '<string>localhost:12001</string>', received: '<string>localhost:12002</string>' },
    { sent: 'é http://127.0.0.1:13001/RPC2', received: 'é http://127.0.0.1:13002/RPC2' },
    { sent: "('localhost', 12001)", received: "('localhost', 12002)" },
    { sent: '<int>13001</int><int>12001</int>', received: '<int>13002</int><int>12002</int>' },
    { sent: 'from localhost:12001', received: 'from localhost:12002' },
    { sent: 'localhost:12001 127.0.0.2:13001', received: 'localhost:12002 127.0.0.2:13002' },
    { sent: '{"sender": 12001}', received: '{"sender": 12002}' },
    { sent: '{"13001":[12001,13001]}', received: '{"13002":[12002,13002]}' },
    { sent: '{&quot;to&quot;:&quot;12001&quot;}', received: '{&quot;to&quot;:&quot;12002&quot;}' },
    { sent: '"{\\"to\\": \\"12001\\"}"', received: '"{\\"to\\": \\"12002\\"}"' },
    { sent: "{'to': 12001, 'term': 3}", received: "{'to': 12002, 'term': 3}" },
    { sent: '{"at": 12001.5, "size": 120011, "hashes": ["12001a", "a12001", "12001 files"]}' },
    { sent: 'Content-Length: 12001' },
    { sent: 'vote,3,1' },
    { sent: '<int>120011</int><string>12001 files</string>' },
    { sent: 'localhost:14001 and localhost:80' },
  ])
    it(`forwards ${sent} as ${received}, wherever a chunk ends`, () => {
      for (let end = 0; end <= sent.length; end += 1)
        expect(translated(sent.slice(0, end), sent.slice(end))).to.equal(received);
      expect(translated(...sent.split(''))).to.equal(received);
    });
});

describe('grade: the network between two servers', () => {
  const first = { id: 0 };
  const second = { id: 1 };
  const route = { from: first, to: second };
  let routes: number[][];
  let timeline: Timeline;
  let network: Network;
  let received: string[];
  let agent: Agent;
  let close: () => void;

  beforeEach(async () => {
    const ports = await freePorts(4);
    routes = [ports.slice(0, 2), ports.slice(2)];
    timeline = new Timeline(2);
    network = new Network(routes, timeline);
    received = [];
    agent = new Agent({ keepAlive: true });
    const servers = routes.map((own, id) =>
      createServer((incoming, response) => {
        void text(incoming).then((body) => {
          received.push(body);
          response.end(body);
        });
      }).listen(own[id], '127.0.0.1'),
    );
    await Promise.all([
      ...servers.map((server) => once(server, 'listening')),
      ...network.links.map((link) => link.listen()),
    ]);
    close = () => {
      agent.destroy();
      for (const each of [...network.links, ...servers]) each.close();
    };
  });

  afterEach(() => close());

  /** The echo of the other server, or the code of the error. */
  function call(from: number, body: string): Promise<string | undefined> {
    return new Promise((resolve) => {
      const options = { host: '127.0.0.1', port: routes[from]?.[1 - from], method: 'POST', agent };
      request(options, (response) => resolve(text(response)))
        .on('error', (error: NodeJS.ErrnoException) => resolve(error.code))
        .end(body);
    });
  }

  async function awaitHeld(): Promise<void> {
    const isHeld = (): Promise<true | undefined> =>
      Promise.resolve(network.links[0]?.isAwaited === true || undefined);
    expect(await until(timeLimit(5_000), isHeld, 5)).to.equal(true);
  }

  it('names a server by the address that the receiver knows, in requests and in answers', async () => {
    const name = `localhost:${routes[0]?.[0] ?? 0}`;
    expect(network.wasUsed).to.equal(false);
    expect(await call(0, name)).to.equal(name);
    expect(received).to.deep.equal([`localhost:${routes[1]?.[0] ?? 0}`]);
    expect(network.wasUsed).to.equal(true);
  });

  it('resets open and new connections of a cut direction, and leaves the other direction alone', async () => {
    await call(0, 'before');
    network.cut(route);
    for (const body of ['open', 'new']) expect(await call(0, body)).to.be.oneOf(['ECONNRESET', 'EPIPE']);
    await call(1, 'back');
    network.repair(route);
    await call(0, 'after');
    expect(received).to.deep.equal(['before', 'back', 'after']);
    expect(timeline.faults.map((fault) => fault.text)).to.deep.equal([
      'cut the calls from server 0 to server 1',
      'let the calls from server 0 to server 1 pass again',
    ]);
  });

  it('delivers a held request although its caller has hung up', async () => {
    network.hold('requests', route);
    const answer = call(0, 'late');
    await awaitHeld();
    agent.destroy();
    await answer;
    expect(received).to.deep.equal([]);
    network.deliver(route);
    expect(await until(timeLimit(5_000), () => Promise.resolve(received[0]), 5)).to.equal('late');
  });

  it('delivers a held answer across a cut, but not the next request on its connection', async () => {
    network.hold('answers', route);
    const answer = call(0, 'held');
    await awaitHeld();
    network.cut(route);
    network.deliver(route);
    expect(await answer).to.equal('held');
    expect(await call(0, 'next')).to.be.oneOf(['ECONNRESET', 'EPIPE']);
    expect(received).to.deep.equal(['held']);
  });

  /** Sends these bytes, closes its own half of the connection, and returns all that comes back. */
  const sendRaw = (bytes: string): Promise<string> =>
    text(connect({ host: '127.0.0.1', port: routes[0]?.[1] ?? 0, allowHalfOpen: true }).end(bytes));

  const awaitNoConnection = (): Promise<true | undefined> =>
    until(timeLimit(5_000), () => Promise.resolve(network.links[0]?.connections.size === 0 || undefined), 5);

  it('delivers a held answer to a caller that has closed its half of the connection', async () => {
    network.hold('answers', route);
    const answer = sendRaw('POST / HTTP/1.0\r\nContent-Length: 4\r\n\r\nhalf');
    await until(timeLimit(5_000), () => Promise.resolve(network.links[0]?.hasHeld === true || undefined), 5);
    network.deliver(route);
    expect(await answer).to.match(/half$/);
    expect(await awaitNoConnection()).to.equal(true);
  });

  it('forwards and repeats a chunked request that expects 100 Continue', async () => {
    const from = performance.now();
    const head = 'POST / HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n';
    expect(await sendRaw(`${head}2\r\nin\r\n5\r\nparts\r\n0\r\n\r\n`)).to.match(/ 100 [^]* 200 [^]*inparts/);
    await network.repeat(route, { from, to: performance.now() });
    expect(received).to.deep.equal(['inparts', 'inparts']);
  });

  for (const direction of ['requests', 'answers'] as const) {
    it(`keeps no connection whose caller gave up while ${direction} were held`, async () => {
      network.hold(direction, route);
      const answer = call(0, 'given up');
      await awaitHeld();
      agent.destroy();
      await answer;
      network.heal();
      expect(await awaitNoConnection()).to.equal(true);
    });

    it(`ends the calls whose ${direction} are held when it closes`, async () => {
      network.hold(direction, route);
      const answer = call(0, 'held');
      await awaitHeld();
      for (const link of network.links) link.close();
      expect(await answer).to.equal('ECONNRESET');
      expect(await awaitNoConnection()).to.equal(true);
    });
  }

  it('repeats the requests of a period', async () => {
    await call(0, 'earlier');
    const from = performance.now();
    await call(0, 'one');
    await call(1, 'back');
    await call(0, 'two');
    const to = performance.now();
    await call(0, 'later');
    received = [];
    expect(await network.repeat(route, { from, to })).to.equal(true);
    expect(received).to.deep.equal(['one', 'two']);
  });
});
