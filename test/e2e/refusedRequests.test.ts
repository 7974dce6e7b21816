import { expect } from 'chai';
import { exchangeRaw } from '../support/xmlrpcServer.js';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';

describe('requests that a server must not execute', () => {
  let cluster: Cluster;

  before(async () => {
    const tokens = temporaryFile('tokens', `peer ${'p'.repeat(32)}\nwrite *\n`);
    const flags = ['--allowed-hosts', 'Store.example,bücher.example', '--tokens', tokens];
    cluster = await Cluster.start(1, { flags, inProcess: true });
    await cluster.leader(LONG_TIMEOUT_MS);
  });
  after(stopEverything);

  function ask(
    line: string,
    headers: readonly string[],
    body = '',
  ): Promise<{ status: number; text: string }> {
    const host = headers.some((header) => header.startsWith('Host:')) ? [] : ['Host: localhost'];
    const head = [
      `${line} HTTP/1.1`,
      ...host,
      ...headers,
      `Content-Length: ${body.length}`,
      'Connection: close',
    ];
    return exchangeRaw(cluster.port(0), [...head, '', body].join('\r\n'));
  }
  const put = (item: string): string => JSON.stringify({ type: 'PUT', value: [item] });

  for (const header of [
    'If-None-Match: *',
    'If-Match: "999"',
    'If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT',
  ])
    it(`a write with ${header} changes nothing`, async () => {
      expect(await ask('POST /keys/lock', [], put('first'))).to.include({ status: 204 });
      const update =
        '<methodCall><methodName>updatefile</methodName><params><param><value>f</value></param>' +
        '<param><value><int>1</int></value></param><param><value>0</value></param></params></methodCall>';
      for (const [line, body] of [
        ['POST /keys/lock', put('second')],
        ['DELETE /keys/lock', ''],
        ['POST /messages', '{"type":"put","payload":{"key":"lock","value":["second"]}}'],
        ['POST /RPC2', update],
      ] as const) {
        const { status, text } = await ask(line, [header], body);
        const isEvaluated = line.includes('/keys/') && !header.startsWith('If-Unmodified-Since');
        expect(status, line).to.equal(isEvaluated ? 412 : 400);
        expect(text).to.include(isEvaluated ? 'nothing was done' : 'Conditional writes are not supported');
      }
      expect((await ask('GET /keys/lock', [])).text).to.include('["first"]');
      expect(await cluster.version(0, 'f')).to.equal(0);
    });

  it('a request for a host name outside --allowed-hosts is refused, even from a page of that host', async () => {
    for (const host of ['rebound.example', 'store.example.rebound.example', '127.0.0.1.rebound.example:80']) {
      const { status, text } = await ask(
        'POST /keys/k',
        [`Host: ${host}`, `Origin: http://${host}`],
        put('x'),
      );
      expect(status, host).to.equal(421);
      expect(text).to.include('--allowed-hosts');
    }
    for (const host of [
      'store.example',
      'STORE.example.:443',
      'xn--bcher-kva.example',
      'localhost:1',
      '[::1]:1',
      '127.0.0.2',
    ])
      expect(await ask('GET /keys/k', [`Host: ${host}`]), host).to.include({ status: 404 });
  });

  it('--allowed-hosts takes no URL, port or wildcard', async () => {
    const program = surfstore(['server', cluster.configFile, '0', '--allowed-hosts', 'a.example:9001']);
    expect(await program.closed).to.equal(2);
    expect(program.stderr).to.include('host names without scheme, port or wildcard');
  });
});
