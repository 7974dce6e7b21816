import { expect } from 'chai';
import { MeteredServer, stopServers } from '../metrics/meteredServer.js';

describe('api: the explanation in /admin/status', () => {
  afterEach(stopServers);

  it('says of a server that is cut off on purpose how that ends, and claims nothing of the others', async () => {
    const server = await MeteredServer.start();
    await server.call('makeUnreachableFrom', [1, 2]);
    const { explanation } = (await (await server.http('/admin/status')).json()) as { explanation: string };
    expect(explanation)
      .to.include('This server is cut off on purpose from servers 1, 2: makeUnreachableFrom([]) ends it.')
      .and.include('If the others are up, they may have a leader.');
  });
});
