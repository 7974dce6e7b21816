import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { toXmlRpc } from '../compat/release.js';

describe('a request that the server cannot carry out as it was sent', function () {
  this.timeout(LONG_TIMEOUT_MS);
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
});
