import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { toXmlRpc } from '../compat/release.js';

describe('a request that the server cannot carry out as it was sent', () => {
  let cluster: Cluster;

  before(async () => ({ cluster } = await Cluster.startWithLeader(1)));
  after(stopEverything);

  async function ask(method: string, path: string, body?: string): Promise<string> {
    const answer = await fetch(`http://127.0.0.1:${cluster.port(0)}${path}`, {
      method,
      headers: { 'Content-Type': 'application/json' },
      body: body ?? null,
    });
    return `${answer.status} ${await answer.text()}`;
  }

  it('is refused if a transaction would round an integer', async () => {
    const value = '{"id":1234567890123456789}';
    expect(await ask('POST', '/transactions', `{"steps":[{"key":"id","value":${value}}]}`)).to.match(
      /^400 .*would be rounded/,
    );
    const fault = await cluster.faultOf(0, 'transact', [toXmlRpc({ steps: [{ key: 'id', value }] })]);
    expect(fault.faultString).to.include('would be rounded');
    expect(await ask('GET', '/values/id')).to.match(/^404/);
  });

  const list = '{"type":"PUT","value":["a"]}';
  for (const { option, method = 'POST', path, body } of [
    { option: 'ttl_ms', path: '/keys/k?ttl_ms=1000', body: list },
    { option: 'at', method: 'GET', path: '/keys/k?at=1' },
    { option: 'prefix', method: 'DELETE', path: '/keys/k?prefix' },
    { option: 'request', path: '/keys/k', body: '{"type":"APPEND","value":"a","request":"once"}' },
    {
      option: 'ifRevision',
      path: '/messages',
      body: '{"type":"put","payload":{"key":"k","value":1,"ifRevision":0}}',
    },
    { option: 'ttlMs', path: '/messages?ttlMs=1000', body: '{"type":"put","payload":{"key":"k","value":1}}' },
    {
      option: 'lease',
      path: '/messages',
      body: '{"type":"put","lease":"7","payload":{"key":"k","value":1}}',
    },
  ])
    it(`is refused if it has ${option}, an option of another API`, async () => {
      expect(await ask(method, path, body)).to.include(`${option} is not supported here`);
      expect(await ask('GET', '/values/k')).to.match(/^404/);
    });

  it('is not refused for other unknown members, or for an option that is null', async () => {
    expect(await ask('POST', '/keys/a?client=1', '{"type":"PUT","value":["a"],"id":1}')).to.match(/^204/);
    const message = '{"type":"put","id":1,"payload":{"key":"b","value":1,"from":2,"ttl_ms":null}}';
    expect(await ask('POST', '/messages', message)).to.include('success');
  });
});
