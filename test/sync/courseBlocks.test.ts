import { expect } from 'chai';
import { StoreRefusal } from '../../src/client/cluster/httpBlocks.js';
import { SurfStoreClient } from '../../src/client/index.js';
import { CourseBlocks, Limiter } from '../../src/sync/remote/blockTransport.js';
import { keyOf as hashOf } from '../../src/protocol/blocks.js';
import { closeServers, startServer } from '../support/xmlrpcServer.js';
import { CourseServer } from './courseServer.js';

describe('blocks on servers of the course', () => {
  const block = Buffer.from('the bytes of a block');
  const hash = hashOf(block);
  let servers: readonly [CourseServer, CourseServer];
  let client: SurfStoreClient;
  let blocks: CourseBlocks;
  let ended: AbortController;
  let close: (() => Promise<void>)[];

  beforeEach(async () => {
    servers = [new CourseServer(), new CourseServer()];
    ended = new AbortController();
    const started = await Promise.all(servers.map(({ dispatch }) => startServer(dispatch)));
    close = started.map((server) => server.close);
    const addresses = started.map(({ port }, id) => ({ id, host: '127.0.0.1', port }));
    client = new SurfStoreClient({ servers: addresses });
    const limiter = new Limiter(
      undefined,
      () => 0,
      () => Promise.resolve(),
    );
    blocks = new CourseBlocks(client, addresses, ended.signal, limiter);
  });

  afterEach(async () => {
    client.close();
    await closeServers();
  });

  it('are sent to every server, for each has only its own', async () => {
    await blocks.put(hash, block);
    for (const server of servers) expect([...server.blocks.keys()]).to.deep.equal([hash]);
  });

  it('are sent to those that answer, as long as one does', async () => {
    await close[0]?.();
    await blocks.put(hash, block);
    expect(servers[1].blocks.has(hash)).to.be.true;
    servers[1].isFull = true;
    ended.abort();
    const error = await blocks.put(hash, block).catch((reason: unknown) => reason);
    expect(error).to.equal(ended.signal.reason);
  });

  it('are refused when every server refuses them', async () => {
    for (const server of servers) server.isFull = true;
    const error = await blocks.put(hash, block).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(StoreRefusal);
    expect((error as Error).message).to.include('the disk is full');
  });

  it('are stored when any server has them', async () => {
    const other = hashOf(Buffer.from('other'));
    servers[1].blocks.set(hash, block);
    const { stored, epoch } = await blocks.stored([hash, other]);
    expect([...stored]).to.deep.equal([hash]);
    expect(epoch).to.equal(undefined);
    const before = servers[0].asked;
    expect([...(await blocks.stored([])).stored]).to.deep.equal([]);
    expect(servers[0].asked).to.equal(before);
  });

  it('are looked for on every server', async () => {
    servers[1].blocks.set(hash, block);
    expect(await blocks.get(hash)).to.deep.equal(new Uint8Array(block));
  });

  it('are taken from another server when one sends other bytes', async () => {
    servers[0].blocks.set(hash, Buffer.from('damaged'));
    servers[1].blocks.set(hash, block);
    expect(await blocks.get(hash)).to.deep.equal(new Uint8Array(block));
  });

  it('are given up when no server has them', async () => {
    expect(await blocks.get(hash)).to.equal(undefined);
  });

  it('are given up when every server sends other bytes', async () => {
    for (const server of servers) server.blocks.set(hash, Buffer.from('damaged'));
    expect(await blocks.get(hash)).to.equal(undefined);
  });
});
