import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'chai';
import { HttpClient } from '../../../src/wire/http/client.js';

describe('an HTTP client with alternative tokens', () => {
  let accepted: string;
  let seen: string[];
  let server: Server;
  let client: HttpClient;

  beforeEach(async () => {
    seen = [];
    server = createServer(({ headers: { authorization = '' } }, reply) => {
      seen.push(authorization.replace('Bearer ', ''));
      reply.writeHead(seen.at(-1) === accepted ? 200 : 401, { Connection: 'close' }).end();
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    client = new HttpClient({ credentials: { token: () => 'old', alternatives: () => ['old', 'new'] } });
  });
  afterEach(() => {
    client.close();
    server.close();
  });

  function statusWhile(token: string): Promise<number | undefined> {
    accepted = token;
    const { port } = server.address() as AddressInfo;
    const request = { host: '127.0.0.1', port, path: '/', headers: {}, body: [], bodyBytesMax: () => 99 };
    return new Promise((resolve) => client.request(request, ({ status }) => resolve(status)));
  }

  it('fails no request while the server goes from one token to the other, and keeps the one that works', async () => {
    for (const token of ['old', 'new', 'new', 'old']) expect(await statusWhile(token)).to.equal(200);
    expect(seen).to.deep.equal(['old', 'old', 'new', 'new', 'new', 'old']);
  });

  it('reports the refusal after it has tried each token once', async () => {
    expect(await statusWhile('other')).to.equal(401);
    expect(seen).to.deep.equal(['old', 'new']);
  });
});
