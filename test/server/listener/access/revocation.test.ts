import { expect } from 'chai';
import { until } from '../../../../lab/cluster/waiting.js';
import { digestOfToken } from '../../../../src/util/tokenDigest.js';
import { type ParsedValue, XmlRpcClient, type XmlRpcValue } from '../../../../src/wire/xmlrpc/index.js';
import { bearer, GuardedServer, tokenOf } from './guardedServer.js';

describe('a server whose cluster has revoked a token', () => {
  const revoked = digestOfToken(tokenOf('write'));
  let server: GuardedServer;

  beforeEach(async () => {
    server = new GuardedServer();
    await server.start();
  });
  afterEach(() => server.stop());

  function call(method: string, params: XmlRpcValue[] = [], headers = {}): Promise<ParsedValue> {
    const credentials = { token: () => tokenOf('peer') };
    const client = new XmlRpcClient({
      host: '127.0.0.1',
      port: server.port,
      keepAlive: false,
      credentials,
      headers,
    });
    return client.call(`surfstore.${method}`, params);
  }
  const revoke = (): Promise<unknown> => call('removetokens', [new Map([['digests', [revoked]]])]);

  it('checks the token of each forwarded write of a batch', async () => {
    await revoke();
    const put = [JSON.stringify({ type: 'kvPut', key: 'k', value: 1 }), 0];
    const valid = digestOfToken(tokenOf('operate'));
    const propose = (tokens: string): Promise<ParsedValue> =>
      call('proposeAll', [[put, put, put]], { 'surfstore-tokens': tokens });
    expect(await propose(`${valid},${valid}+${revoked},`)).to.deep.equal([
      ['applied'],
      ['tokenRevoked'],
      ['applied'],
    ]);
    expect(await propose(revoked)).to.deep.equal([['tokenRevoked'], ['tokenRevoked'], ['tokenRevoked']]);
  });

  it('ends the long poll of that token before the next change', async () => {
    const poll = server.ask('GET /changes?since=0&timeout_ms=600000', [bearer('write')]).then(
      ({ status }) => status,
      () => 0,
    );
    const waits = async (): Promise<boolean> =>
      /^surfstore_\w*changes_waiting 1$/m.test((await server.ask('GET /metrics', [bearer('peer')])).text);
    await until('the poll waits', waits, 60_000);
    await revoke();
    await call('updatefile', ['a', 1, ['h']]);
    expect(await poll).not.to.equal(200);
  });

  it('refuses it without a majority, but does not call an unknown token wrong then', async () => {
    await revoke();
    await call('crash');
    expect((await server.ask('GET /metrics', [bearer('write')])).status).to.equal(401);
    expect((await server.ask('GET /metrics', [bearer('new')])).status).to.equal(503);
  });
});
