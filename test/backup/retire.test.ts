import { createServer } from 'node:http';
import { expect } from 'chai';
import { closeServers, listen } from '../support/xmlrpcServer.js';
import { cleanUp, sourceOf } from './savedServer.js';

const answering = (status: number, text: string): Promise<number> =>
  listen(createServer((_, reply) => void reply.writeHead(status).end(text)));

describe('retiring a continuous backup', () => {
  afterEach(async () => {
    await cleanUp();
    await closeServers();
  });

  it('reports each server that has not confirmed it', async () => {
    const ports = [await answering(200, '{}'), await answering(404, '404 page not found')];
    expect(await sourceOf(ports).retire()).to.deep.equal(['server 1: 404 page not found']);
  });
});
