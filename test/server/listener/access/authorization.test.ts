import { expect } from 'chai';
import { parseTokens } from '../../../../src/config/tokensFile.js';
import { PEER_HEADER } from '../../../../src/server/peers/peerClient.js';
import { Access, tokenIn } from '../../../../src/server/api/access.js';
import { HttpListener } from '../../../../src/server/listener/listener.js';
import type { Route } from '../../../../src/server/api/apis.js';
import { callXml } from '../../../support/http.js';
import { until } from '../../../../lab/cluster/waiting.js';
import { exchangeRaw, type RawConnection } from '../../../support/xmlrpcServer.js';
import { closeListeners, listen, rawTo } from '../listeners.js';
import { ALL_TOKENS, basic, bearer, GuardedServer, requestText, tokenOf } from './guardedServer.js';
import { createBudgets } from '../../../../src/server/admission/budgets.js';

const PATIENCE_MS = 60_000;
const PUT = '{"type": "put", "payload": {"key": "k", "value": "v"}}\n';

function receives(connection: RawConnection, text: string): Promise<boolean> {
  return until(`${text} arrives`, () => connection.received().includes(text), PATIENCE_MS);
}

function without(level: string): string[] {
  return ALL_TOKENS.filter((line) => !line.startsWith(level));
}

describe('a server with tokens', () => {
  let server: GuardedServer;

  before(() => (server = new GuardedServer()).start());
  afterEach(async () => {
    await closeListeners();
    await server.change(ALL_TOKENS);
  });
  after(() => server.stop());

  async function metrics(): Promise<string> {
    return (await server.ask('GET /metrics', [bearer('peer')])).text;
  }

  function waitsOnChanges(clients: number): Promise<boolean> {
    const line = new RegExp(`^surfstore_\\w*changes\\w* ${clients}$`, 'm');
    return until(`${clients} clients wait`, async () => line.test(await metrics()), PATIENCE_MS);
  }

  describe('refuses', () => {
    it('a token that is too low with fault 25, or with 403, and says whose it is', async () => {
      const call = await server.ask('POST /RPC2', [basic('write')], callXml('crash'));
      expect(call.status).to.equal(200);
      expect(call.text)
        .to.include('<int>25</int>')
        .and.include('notAllowed: surfstore.crash needs a token of level operate; laptop has write');
      expect((await server.ask('POST /RPC2', [], callXml('isCrashed'))).text).to.include('<boolean>0<');
      expect(await server.ask('DELETE /keys/k', [basic('read')])).to.include({
        status: 403,
        text: 'notAllowed: DELETE /keys/* needs a token of level write; monitor has read\n',
      });
    });

    it('a call without a token with the reason in the status line, and a fault as the body', async () => {
      const connection = rawTo(server.port, requestText('POST /RPC2', [], callXml('getfileinfomap')));
      await connection.closed;
      expect(connection.received())
        .to.match(
          /^HTTP\/1.1 401 notAllowed: surfstore.getfileinfomap needs a token of level read; send it as/,
        )
        .and.include('<int>25</int>');
    });

    it('to tell a caller without a token which paths and methods exist', async () => {
      for (const line of ['GET /nothing', 'PATCH /keys/k', 'POST /livez', 'GET /livez/', 'OPTIONS *'])
        expect((await server.ask(line)).status, line).to.equal(401);
      expect((await server.ask('POST /RPC2', [], callXml('nothing'))).status).to.equal(401);
      expect((await server.ask('GET /nothing', [bearer('read')])).status).to.equal(404);
      expect((await server.ask('POST /RPC2', [bearer('read')], callXml('nothing'))).text).to.include(
        '-32601',
      );
    });

    it('a long body without waiting for it', async () => {
      for (const line of ['POST /RPC2', 'POST /messages', 'POST /keys/k', 'PUT /blocks/batch']) {
        const head = `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 200000\r\n\r\n`;
        expect((await exchangeRaw(server.port, head)).status, line).to.equal(401);
      }
    });

    it('lines over TCP before a line is complete', async () => {
      const lines = rawTo(server.port, '{');
      await lines.closed;
      expect(JSON.parse(lines.received())).to.deep.equal({
        code: 'fail',
        payload: {
          message:
            'notAllowed: lines over TCP carry no token; send the message by POST to /messages, with a token',
          error: 'notAllowed',
          outcome: 'notDone',
        },
      });
    });

    it('the next request of a connection whose first one had a token', async () => {
      const connection = rawTo(
        server.port,
        requestText('GET /keys', [bearer('peer')]) + requestText('GET /keys'),
      );
      await connection.closed;
      expect(connection.received().match(/HTTP\/1.1 \d+/g)).to.deep.equal(['HTTP/1.1 200', 'HTTP/1.1 401']);
    });

    it('a wrong token even while everybody may do everything', async () => {
      await server.change([...ALL_TOKENS, 'peer *']);
      expect((await server.ask('GET /keys', [bearer('nobody')])).status).to.equal(401);
      expect((await server.ask('DELETE /keys/none', [bearer('read')])).status).to.equal(404);
    });
  });

  it('answers the preflight of an allowed page, which carries no token, and lets the page read a refusal', async () => {
    const asking = ['Access-Control-Request-Method: GET', 'Access-Control-Request-Headers: authorization'];
    const origin = 'Origin: https://example.org';
    const preflight = await server.ask('OPTIONS /keys', [origin, ...asking]);
    expect(preflight.status).to.equal(204);
    expect(preflight.headers).to.include('access-control-allow-headers: authorization');
    // Otherwise the page could use the token that the browser remembers for the dashboard.
    expect(preflight.headers.join()).not.to.include('allow-credentials');
    const refused = await server.ask('GET /keys', [origin, ...asking]);
    expect(refused.status).to.equal(401);
    expect(refused.headers).to.include('access-control-allow-origin: https://example.org');
    const foreign = await server.ask('POST /ui/servers/0/crash', [
      'Origin: https://other.example',
      basic('peer'),
    ]);
    expect(foreign.status).to.equal(403);
  });

  describe('whose file changes', () => {
    it('accepts a new token, and refuses a removed one, also on a connection that was open', async () => {
      const request = requestText('GET /keys', [bearer('read')]);
      const connection = rawTo(server.port, request);
      await receives(connection, '200 OK');
      await server.change([...without('read'), `read ${tokenOf('new')} new monitor`]);
      connection.socket.write(request);
      await connection.closed;
      expect(connection.received()).to.include('401 notAllowed: this server does not know the token');
      expect((await server.ask('GET /keys', [bearer('new')])).status).to.equal(200);
    });

    it('cuts off the event stream and the long poll of a removed token, and no others', async () => {
      const open = (level: string): RawConnection[] =>
        ['GET /ui/events', 'GET /changes?since=0&timeout_ms=60000'].map((line) =>
          rawTo(server.port, requestText(line, [bearer(level)])),
        );
      const removed = open('read');
      const lowered = open('operate');
      await waitsOnChanges(2);
      for (const [stream] of [removed, lowered])
        if (stream !== undefined) await receives(stream, 'event: hello');
      await server.change([`read ${tokenOf('operate')}`, `peer ${tokenOf('peer')}`]);
      await Promise.all(removed.map(({ closed }) => closed));
      expect(removed[1]?.received()).to.equal('');
      await waitsOnChanges(1);
      expect(lowered.map(({ socket }) => socket.destroyed)).to.deep.equal([false, false]);
    });

    it('ends a connection of lines when everybody may write no longer', async () => {
      await server.change([...ALL_TOKENS, 'write *']);
      const lines = rawTo(server.port, PUT);
      await receives(lines, 'success');
      await server.change([...ALL_TOKENS, 'read *']);
      await lines.closed;
      expect(lines.received()).to.include('notAllowed: lines over TCP');
    });

    it('keeps its tokens when the file is not usable, and says so once', async () => {
      await server.change([...without('read'), tokenOf('read')]);
      expect((await server.ask('GET /keys', [bearer('read')])).status).to.equal(200);
      const told = server.logLines.filter((line) => line.includes('the old tokens stay in use'));
      expect(told).to.have.length(1);
      expect(told[0]).to.include('tokens:6: a line is');
    });
  });

  it('counts requests by the name of their token, and shows no token in metrics, log or errors', async () => {
    const refusals = [await server.ask('GET /keys', [bearer('nobody')]), await server.ask('GET /keys')];
    await server.ask('GET /keys', [basic('write')]);
    const page = await metrics();
    for (const name of ['*', '(wrong)', 'laptop'])
      expect(page).to.include(`surfstore_token_requests_total{name="${name}"} `);
    expect(JSON.stringify([page, refusals, server.logLines])).not.to.include('s3cret');
  });
});

describe('authorization', () => {
  const tokens = { current: parseTokens(ALL_TOKENS.join('\n'), 'tokens') };
  const route: Route = {
    needs: { 'GET /a/*': 'read', 'POST /a/b/*': 'operate', 'GET /metrics': 'read' },
    matches: () => true,
    handle: (call) => call.text(200, 'done'),
  };
  let front: HttpListener;

  async function statusOf(clientsMax: number, line: string, headers: readonly string[]): Promise<number> {
    front = new HttpListener(
      {
        budgets: createBudgets(),
        xmlrpc: { dispatch: () => true },
        routes: [route],
        access: new Access(tokens, () => undefined),
      },
      {},
      { clientsMax, sparesMax: 10, peerHeader: PEER_HEADER },
    );
    try {
      return (await exchangeRaw(await listen(front), requestText(line, [...headers, 'Connection: close'])))
        .status;
    } finally {
      await front.close();
    }
  }

  it('refuses a token from the moment it expires, also in a series of equal requests', async () => {
    const expiresAt = (Math.floor(Date.now() / 1_000) + 2) * 1_000;
    const line = `write,expires=${new Date(expiresAt).toISOString().replace('.000', '')} ${tokenOf('write')}`;
    const access = new Access(
      { current: parseTokens(`peer ${tokenOf('peer')}\n${line}`, 'tokens') },
      () => undefined,
    );
    const headers = { authorization: `Bearer ${tokenOf('write')}` };
    expect(access.allows(headers, 'write') || Date.now() >= expiresAt).to.equal(true);
    await until('the token has expired', () => Date.now() >= expiresAt);
    expect(access.allows(headers, 'write')).to.equal(false);
  });

  it('serves a request that was given no level to peers only', async () => {
    expect(await statusOf(10, 'GET /forgotten', [bearer('operate')])).to.equal(404);
    expect(await statusOf(10, 'POST /a/x', [bearer('operate')])).to.equal(405);
    expect(await statusOf(10, 'GET /a/b/x', [bearer('operate')])).to.equal(405);
    expect(await statusOf(10, 'GET /forgotten', [])).to.equal(401);
    expect(await statusOf(10, 'GET /forgotten', [bearer('peer')])).to.equal(200);
  });

  it('gives the connections beyond the limit to peers and monitors with a token only', async () => {
    const asPeer = `${PEER_HEADER}: 1`;
    expect(await statusOf(0, 'GET /a/x', [asPeer, bearer('peer')])).to.equal(200);
    expect(await statusOf(0, 'GET /a/x', [asPeer, bearer('operate')])).to.equal(503);
    expect(await statusOf(0, 'GET /metrics', [bearer('read')])).to.equal(200);
    expect(await statusOf(0, 'GET /metrics', [])).to.equal(401);
  });

  it('finds the token in Basic and Bearer, however they are spelled, and none in anything else', () => {
    const base64 = (text: string): string => Buffer.from(text).toString('base64');
    const found = (authorization: string): string | undefined => tokenIn({ authorization });
    expect(['bearer a:b', 'BEARER   a:b', `basic ${base64(':a:b')}`].map(found)).to.deep.equal([
      'a:b',
      'a:b',
      'a:b',
    ]);
    for (const other of ['', 'a', 'Bearer', 'Bearer a b', 'Digest a', `Basic ${base64('a')}`, 'Basic !'])
      expect(found(other), other).to.equal('');
    expect(tokenIn({})).to.equal(undefined);
  });
});
