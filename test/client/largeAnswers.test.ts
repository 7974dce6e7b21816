import { expect } from 'chai';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ClientError, KeyValueClient, SurfStoreClient } from '../../src/client/index.js';

describe('client: an answer beyond the size limit', () => {
  it('ends the operation after one attempt, with that reason', async () => {
    let requests = 0;
    const server = createServer((_request, response) => {
      requests += 1;
      response.writeHead(200, { 'Content-Length': 300 * 1024 * 1024 }).write(' ');
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const options = { servers: [{ id: 0, host: '127.0.0.1', port }], deadlineMs: 5_000 };
    const files = new SurfStoreClient(options);
    const keys = new KeyValueClient(options);
    const errors = await Promise.all(
      [files.getFileInfoMap(), keys.get('k')].map((call) => call.catch((error: unknown) => error)),
    );
    for (const closable of [files, keys, server]) closable.close();
    for (const error of errors) {
      expect(error).to.be.instanceOf(ClientError).and.include({ code: 'refused', outcome: 'notDone' });
      expect(String(error)).to.include('larger than 268435456 bytes, which is the limit of this client');
    }
    expect(requests).to.equal(2);
  });
});
