import { expect } from 'chai';
import { textPage } from '../../../src/server/api/http/pages.js';
import type { Route } from '../../../src/server/api/apis.js';
import { exchangeRaw } from '../../support/xmlrpcServer.js';
import { closeListeners, listenerOf, linesOf, listen } from './listeners.js';

const CALL = '<methodCall><methodName>surfstore.crash</methodName></methodCall>';

describe('api: requests that web pages send', () => {
  afterEach(closeListeners);

  let reached: string[];
  let port: number;
  beforeEach(async () => {
    reached = [];
    const route: Route = {
      needs: {},
      matches: (path) => path.startsWith('/keys/'),
      handle: ({ request: { url = '' }, reply }) => {
        reached.push(url);
        reply.end('done');
      },
    };
    port = await listen(
      listenerOf({
        xmlrpc: { dispatch: (name) => reached.push(name) > 0 },
        pages: new Map([['/livez', () => textPage(200, 'ok')]]),
        routes: [route],
        lines: linesOf(() => Promise.resolve('{}')),
        allowedHosts: ['server.example', 'surf.example'],
        allowedOrigins: ['http://localhost:1', 'https://grader.example'],
      }),
    );
  });

  /** The status of a request with these headers, and its text. */
  function ask(
    line: string,
    headers: readonly string[],
    host = `localhost:${port}`,
  ): Promise<{ status: number; text: string }> {
    const head = [
      `${line} HTTP/1.1`,
      `Host: ${host}`,
      `Content-Length: ${CALL.length}`,
      'Connection: close',
      ...headers,
    ];
    return exchangeRaw(port, [...head, '', CALL].join('\r\n'));
  }

  const foreign = [
    'https://evil.example',
    'http://evil.example',
    'null',
    'nonsense',
    'http://localhost',
    'file://',
  ];
  for (const line of [
    'POST /RPC2',
    'POST /',
    'GET /livez',
    'POST /keys/a',
    'DELETE /keys/a',
    'GET /nowhere',
  ]) {
    it(`of another site are refused with 403: ${line}`, async () => {
      for (const origin of [...foreign, `https://localhost:${port + 1}`, `http://localhost:${port + 1}`]) {
        for (const type of [
          'text/plain',
          'text/xml',
          'application/x-www-form-urlencoded',
          'multipart/form-data',
        ]) {
          const { status, text } = await ask(line, [`Origin: ${origin}`, `Content-Type: ${type}`]);
          expect(status, origin).to.equal(403);
          expect(text).to.contain(`this one comes from ${origin}.`);
        }
      }
      expect(reached).to.deep.equal([]);
    });
  }

  it('of this very server are served, by whatever name it was called', async () => {
    for (const host of [`localhost:${port}`, `127.0.0.1:${port}`, `[::1]:${port}`, 'server.example'])
      expect((await ask('POST /RPC2', [`Origin: http://${host}`], host)).status, host).to.equal(200);
    expect(reached).to.have.lengthOf(4);
  });

  it('of this very server are served when the browser has them by another name of the loopback interface', async () => {
    const names = ['localhost', '127.0.0.1', '[::1]'].map((name) => `${name}:${port}`);
    for (const from of names)
      for (const to of names)
        expect((await ask('POST /RPC2', [`Origin: http://${from}`], to)).status, `${from} ${to}`).to.equal(
          200,
        );
    expect(reached).to.have.lengthOf(9);
    expect((await ask('POST /RPC2', [`Origin: http://127.0.0.1:${port}`], 'server.example')).status).to.equal(
      403,
    );
  });

  const proxied: [status: number, how: string, origin: string, host: string, header?: string][] = [
    [200, 'that ends TLS', 'https://surf.example', 'surf.example'],
    [200, 'that ends TLS and names its port', 'https://surf.example', 'surf.example:443'],
    [200, 'that names the server', 'https://surf.example', '127.0.0.1:9', 'Sec-Fetch-Site: same-origin'],
    [
      200,
      'that says what was asked',
      'http://surf.example:81',
      '127.0.0.1:9',
      'X-Forwarded-Host: surf.example:81',
    ],
    [
      200,
      'behind another',
      'https://surf.example',
      '127.0.0.1:9',
      'X-Forwarded-Host: surf.example, inner.example',
    ],
    [403, 'that hides what was asked', 'http://surf.example', '127.0.0.1:9'],
    [403, 'from another port', 'https://surf.example:8443', 'surf.example'],
    [403, 'from another site', 'http://evil.example', '127.0.0.1:9', 'X-Forwarded-Host: surf.example'],
    [403, 'from a neighbour', 'https://blog.surf.example', '127.0.0.1:9', 'Sec-Fetch-Site: same-site'],
    [403, 'from another scheme', 'https://surf.example', 'surf.example', 'Sec-Fetch-Site: cross-site'],
  ];
  for (const [expected, how, origin, host, header] of proxied) {
    it(`get ${expected} through a proxy ${how}`, async () => {
      const headers = [`Origin: ${origin}`, ...(header === undefined ? [] : [header])];
      const { status, text } = await ask('POST /RPC2', headers, host);
      expect([status, reached.length]).to.deep.equal([expected, expected === 200 ? 1 : 0]);
      if (expected === 403) expect(text).to.contain('--allow-origins').and.contain('X-Forwarded-Host');
    });
  }

  for (const origin of ['http://localhost:1', 'http://127.0.0.1:1', 'https://grader.example']) {
    it(`of ${origin} are served, and may be read there, when the server allows it`, async () => {
      const plain = await fetch(`http://127.0.0.1:${port}/livez`, { headers: { Origin: origin } });
      expect([plain.status, await plain.text()]).to.deep.equal([200, 'ok\n']);
      expect(plain.headers.get('access-control-allow-origin')).to.equal(origin);
      // A browser asks first for what a form cannot send.
      const asked = await fetch(`http://127.0.0.1:${port}/keys/a`, {
        method: 'OPTIONS',
        headers: {
          Origin: origin,
          'Access-Control-Request-Method': 'POST',
          'Access-Control-Request-Headers': 'content-type,idempotency-key',
        },
      });
      expect(asked.status).to.equal(204);
      expect(Object.fromEntries(asked.headers)).to.include({
        'access-control-allow-origin': origin,
        'access-control-allow-methods': 'POST',
        'access-control-allow-headers': 'content-type,idempotency-key',
      });
      expect(reached).to.deep.equal([]);
    });
  }

  it('are the only ones with an Origin: programs are served without', async () => {
    expect((await ask('POST /RPC2', ['Content-Type: text/plain'])).status).to.equal(200);
    expect(reached).to.deep.equal(['surfstore.crash']);
  });
});

describe('api: requests without what HTTP/1.1 asks for', () => {
  afterEach(closeListeners);

  it('are told that Host is missing; older ones need none', async () => {
    const port = await listen(listenerOf({ pages: new Map([['/livez', () => textPage(200, 'ok')]]) }));
    const { status, text } = await exchangeRaw(port, 'GET /livez HTTP/1.1\r\n\r\n');
    expect(status).to.equal(400);
    expect(text).to.contain('needs the header Host');
    expect((await exchangeRaw(port, 'GET /livez HTTP/1.0\r\n\r\n')).status).to.equal(200);
  });

  it('that expect what nobody knows are served all the same', async () => {
    const port = await listen(listenerOf({ pages: new Map([['/livez', () => textPage(200, 'ok')]]) }));
    const request = 'GET /livez HTTP/1.1\r\nHost: a\r\nExpect: a miracle\r\nConnection: close\r\n\r\n';
    expect((await exchangeRaw(port, request)).status).to.equal(200);
  });
});

describe('api: JSON that is posted to the XML-RPC path', () => {
  afterEach(closeListeners);

  it('is told where JSON goes, with 400', async () => {
    const port = await listen(listenerOf());
    for (const path of ['/', '/RPC2']) {
      const head = [`POST ${path} HTTP/1.1`, 'Host: a', 'Content-Type: Application/JSON; charset=utf-8'];
      const { status, text } = await exchangeRaw(port, [...head, 'Content-Length: 2', '', '{}'].join('\r\n'));
      expect(status).to.equal(400);
      expect(text).to.contain('/messages or /keys/KEY');
    }
  });
});
