import { createServer } from 'node:http';
import { expect } from 'chai';
import { closeServers, listen } from '../support/xmlrpcServer.js';
import { cleanUp, sourceOf } from './savedServer.js';

const notFound = (text: string): Promise<number> =>
  listen(createServer((_, reply) => void reply.writeHead(404).end(text)));

describe('retiring a continuous backup', () => {
  afterEach(async () => {
    await cleanUp();
    await closeServers();
  });

  it('accepts the 404 of a server that keeps no record, and reports that of a proxy', async () => {
    const ports = await Promise.all(
      [
        'Not found. GET / lists what this server offers: the dashboard at /ui/, XML-RPC calls by POST at /RPC2',
        '404 page not found',
      ].map(notFound),
    );
    expect(await sourceOf(ports).retire()).to.deep.equal(['server 1: 404 page not found']);
  });
});
