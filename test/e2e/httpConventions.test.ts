import { expect } from 'chai';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { KeyValueClient } from '../../src/client/index.js';
import { keyOf } from '../../src/protocol/blocks.js';

const PAGE = 'https://app.example';
const BLOCK = `/blocks/${keyOf(Buffer.from('block'))}`;
const PEER = { Authorization: `Bearer ${'p'.repeat(32)}` };

// The fast path serves GET, and node:http serves HEAD.
for (const method of ['GET', 'HEAD'])
  describe(`the answers to ${method}`, () => {
    let cluster: Cluster;

    before(async () => {
      const tokens = join(temporaryFolder(), 'tokens');
      writeFileSync(tokens, `peer ${'p'.repeat(32)}\nwrite *\n`, { mode: 0o600 });
      const flags = ['--tokens', tokens, '--allow-origins', PAGE];
      ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags, inProcess: true }));
      await cluster.call(0, 'putblock', [Buffer.from('block')]);
      const client = new KeyValueClient(cluster.addresses);
      await client.put('small', ['x']);
      await client.put('large', ['x'.repeat(100_000)]);
      client.close();
    });
    after(stopEverything);

    async function ask(path: string, headers = {}): Promise<IncomingMessage> {
      const sent = request({
        host: '127.0.0.1',
        port: cluster.port(0),
        path,
        method,
        headers,
        agent: false,
      }).end();
      const [answer] = (await once(sent, 'response')) as [IncomingMessage];
      return answer.destroy();
    }

    it('cannot be embedded by other sites, whatever their route and status', async () => {
      const variants = [
        PEER,
        { Authorization: 'Bearer wrong' },
        { 'If-None-Match': '*' },
        // A request that cannot be parsed has no known method, so its refusal has a body.
        ...(method === 'GET' ? [{ Long: 'x'.repeat(20_000) }] : []),
      ];
      for (const path of [
        '/keys/small',
        '/keys/large',
        '/keys/none',
        BLOCK,
        '/admin/backup',
        '/metrics',
        '/ui/',
        '/RPC2',
        '/none',
      ])
        for (const headers of variants)
          expect((await ask(path, headers)).headers, path).to.include({
            'cross-origin-resource-policy': 'same-origin',
            'x-content-type-options': 'nosniff',
          });
      expect((await ask(BLOCK, { Origin: PAGE })).headers).to.include({
        'access-control-allow-origin': PAGE,
      });
    });

    it('follow If-Match, and then If-None-Match', async () => {
      for (const path of ['/keys/small', '/keys/large', BLOCK]) {
        const tag = (await ask(path)).headers.etag ?? expect.fail();
        for (const [headers, status] of [
          [{ 'If-None-Match': tag }, 304],
          [{ 'If-None-Match': `"a,b", W/${tag}` }, 304],
          [{ 'If-None-Match': `"1${tag.slice(1)}` }, 200],
          [{ 'If-Match': `"0", ${tag}` }, 200],
          [{ 'If-Match': '*' }, 200],
          [{ 'If-Match': `W/${tag}` }, 412],
          [{ 'If-Match': '"0"', 'If-None-Match': tag, Range: 'bytes=99-' }, 412],
        ] as const)
          expect((await ask(path, headers)).statusCode, `${path} ${JSON.stringify(headers)}`).to.equal(
            status,
          );
      }
      expect((await ask('/keys/none', { 'If-Match': '"1"' })).statusCode).to.equal(404);
      expect((await ask('/keys', { 'If-Match': '"1"' })).statusCode).to.equal(412);
    });

    it('hold no backup of a higher feature level than the caller reads', async () => {
      for (const [query, status] of [
        ['', 200],
        ['?level_max=5', 200],
        ['?level_max=4', 400],
        ['?level_max=x', 400],
      ] as const)
        expect((await ask(`/admin/backup${query}`, PEER)).statusCode, query).to.equal(status);
    });

    it('offer Basic and Bearer in separate headers when a token is missing or wrong', async () => {
      for (const [headers, error] of [
        [{}, ''],
        [{ Authorization: 'Bearer wrong' }, ', error="invalid_token"'],
      ] as const)
        expect((await ask('/admin/backup', headers)).headersDistinct['www-authenticate']).to.deep.equal([
          'Basic realm="surfstore"',
          `Bearer realm="surfstore"${error}`,
        ]);
    });
  });
