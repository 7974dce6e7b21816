import { expect } from 'chai';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { FastPath } from '../../../../src/wire/http/fastPath.js';
import { ignore } from '../../../../src/wire/net/connections.js';
import { python } from '../../../support/python.js';
import { removeFolders, TestFolder } from './folders.js';

const TRUE =
  '<methodResponse><params><param><value><boolean>1</boolean></value></param></params></methodResponse>';

describe('an idle TLS connection', () => {
  after(removeFolders);

  it("ends so that Python's xmlrpc.client retries its next call", async function () {
    // The script reads the state of its socket in a way that only Linux has.
    if (process.platform !== 'linux') this.skip();
    const folder = await TestFolder.filled();
    const fastPath = new FastPath({
      ...{ keepAliveMs: 50, unreadMs: 100, headMs: 60_000, pauseMs: 60_000, discardMs: 60_000 },
      serve: (request, reply) => {
        request.resume();
        reply.end(TRUE);
      },
    });
    const options = {
      cert: folder.text('certificate'),
      key: folder.text('key'),
      allowHalfOpen: true,
      noDelay: true,
    };
    const server = createServer(options, (socket) => {
      socket.on('error', ignore).once('data', (first: Buffer) => fastPath.accept(socket, first));
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    try {
      const { port } = server.address() as AddressInfo;
      expect(await python('idle_tls.py', [String(port), folder.paths.ca])).to.equal('True\n');
    } finally {
      fastPath.cut();
      server.close();
    }
  });
});
