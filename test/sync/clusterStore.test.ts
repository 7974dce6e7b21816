import { expect } from 'chai';
import { setMaxListeners } from 'node:events';
import { createServer } from 'node:http';
import { Connection } from '../../src/client/cluster/connection.js';
import { noCallEvents } from '../../src/wire/http/clientCall.js';
import { HttpCall } from '../../src/wire/http/httpCall.js';
import { ClusterStore } from '../../src/sync/remote/clusterStore.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { Limiter } from '../../src/sync/remote/blockTransport.js';
import { MapCache } from '../../src/sync/remote/mapCache.js';
import type { UpdateResult } from '../../src/sync/remote/store.js';
import { handleXmlRpc, type Dispatch } from '../../src/wire/xmlrpc/index.js';
import { closeServers, listen } from '../support/xmlrpcServer.js';
import { MemoryFileSystem } from '../../lab/sim/sync/memoryFileSystem.js';
import { Service } from '../server/api/service.js';
import { createBudgets } from '../../src/server/admission/budgets.js';
import { CourseServer } from './courseServer.js';

/** How a client reaches servers on these ports. */
function optionsFor(port: number): ConstructorParameters<typeof ClusterStore>[0] {
  const signal = AbortSignal.timeout(60_000);
  setMaxListeners(0, signal);
  return {
    connection: new Connection({ servers: [{ id: 0, host: '127.0.0.1', port }] }),
    signal,
    limiter: new Limiter(
      undefined,
      () => 0,
      () => Promise.resolve(),
    ),
    cache: new MapCache(new MemoryFileSystem(() => 0), ''),
    onWaiting: () => undefined,
    newId: () => 'an id',
  };
}

describe('a store of our servers', () => {
  afterEach(closeServers);

  it('sends updates of the same time together, and those alone that are refused so', async () => {
    const service = await Service.leading({ bodyBytesMax: 7_000 });
    const calls: string[] = [];
    const dispatch: Dispatch = (name, params, call) => {
      calls.push(name);
      return service.surface.dispatch(name, params, call);
    };
    const server = createServer((request, response) => {
      handleXmlRpc(new HttpCall(request, response, noCallEvents, createBudgets()), { dispatch });
    });
    const store = new ClusterStore(optionsFor(await listen(server)));
    try {
      const update = (
        name: string,
        content = [keyOf(Buffer.from(name))],
        version = 1,
      ): Promise<UpdateResult> =>
        store.update({ name, version, content, request: `request ${name}`, epoch: undefined });
      const large = Array.from({ length: 60 }, (_, at) => keyOf(Buffer.from(`${at}`)));
      // From then on it knows whose servers they are.
      expect(await update('first')).to.equal('applied');
      const results = await Promise.all([
        ...Array.from({ length: 20 }, (_, at) => update(`file ${at}`)),
        update('second', [], 2),
        update('large', large),
      ]);
      expect(results.slice(0, 20)).to.deep.equal(Array(20).fill('applied'));
      expect(results[20]).to.equal('refused');
      expect(results[21])
        .to.have.property('reason')
        .that.matches(/^the store refuses it/);
      expect(service.files.size).to.equal(21);
      const sent = calls.filter((name) => name.includes('update'));
      expect(sent.slice(1)).to.deep.equal(['surfstore.updatefiles', 'surfstore.updatefile']);
    } finally {
      store.close();
    }
  });
});

describe('a store whose map is too large for the client', () => {
  afterEach(closeServers);

  it('fails after one attempt, with that reason', async () => {
    const course = new CourseServer();
    let attempts = 0;
    const server = createServer((request, response) => {
      const dispatch: Dispatch = (method, params) => {
        if (method !== 'surfstore.getfileinfomap') return course.dispatch(method, params);
        attempts += 1;
        response.writeHead(200, { 'Content-Length': 300 * 1024 * 1024 }).write(' ');
        return new Promise<never>(() => undefined);
      };
      handleXmlRpc(new HttpCall(request, response, noCallEvents, createBudgets()), { dispatch });
    });
    const store = new ClusterStore(optionsFor(await listen(server)));
    const error = await store.readMap().catch((thrown: unknown) => thrown);
    store.close();
    expect(String(error)).to.include('which is the limit of this client');
    expect(attempts).to.equal(1);
  });
});

describe('a store of our servers whose map is too large for the client', () => {
  afterEach(closeServers);

  /** The result of `readMap` when `/feed` has this answer. */
  async function readWith(status: number, text: string): Promise<unknown> {
    const service = await Service.leading();
    const server = createServer((request, response) => {
      const dispatch: Dispatch = (method, params, call) => {
        if (method !== 'surfstore.getfileinfomap') return service.surface.dispatch(method, params, call);
        response.writeHead(200, { 'Content-Length': 300 * 1024 * 1024 }).write(' ');
        return new Promise<never>(() => undefined);
      };
      if (request.url === '/feed') response.writeHead(status).end(text);
      else handleXmlRpc(new HttpCall(request, response, noCallEvents, createBudgets()), { dispatch });
    });
    const store = new ClusterStore(optionsFor(await listen(server)));
    return store
      .readMap()
      .then(({ files }) => [...files.keys()], String)
      .finally(() => store.close());
  }

  it('is listed in pages', async () => {
    const records = [{ name: 'a', revision: 1, version: 1, hashlist: [] }];
    const page = { records, revision: 1, cursor: 'c', more: false };
    expect(await readWith(200, JSON.stringify(page))).to.deep.equal(['a']);
  });

  it('names the limit if a proxy refuses the pages', async () => {
    expect(await readWith(404, 'Not found.')).to.match(/limit of this client/);
  });
});

describe('a store of servers of the course', () => {
  let course: CourseServer;
  let store: ClusterStore;

  beforeEach(() => (course = new CourseServer()));

  afterEach(async () => {
    store.close();
    await closeServers();
  });

  /** @param statusOfJson what the server answers to a request whose body is no XML */
  async function storeOn(statusOfJson: number): Promise<ClusterStore> {
    const server = createServer((request, response) => {
      if (request.headers['content-type'] === 'application/json') {
        response.writeHead(statusOfJson, { 'Content-Type': 'text/xml' });
        response.end('<?xml version="1.0"?><methodResponse><fault/></methodResponse>');
      } else
        handleXmlRpc(new HttpCall(request, response, noCallEvents, createBudgets()), {
          dispatch: course.dispatch,
        });
    });
    return new ClusterStore(optionsFor(await listen(server)));
  }

  const block = Buffer.from('some bytes');
  const hash = keyOf(block);

  for (const status of [404, 200, 400, 501])
    it(`moves blocks by the calls of the course when it answers ours with ${status}`, async () => {
      store = await storeOn(status);
      expect((await store.storedBlocks([hash])).stored.size).to.equal(0);
      await store.putBlock(hash, block);
      expect([...course.blocks.keys()]).to.deep.equal([hash]);
      expect((await store.storedBlocks([hash])).stored).to.deep.equal(new Set([hash]));
      expect(await store.getBlock(hash)).to.deep.equal(new Uint8Array(block));
    });

  it('takes updates without a request id, and has no name', async () => {
    store = await storeOn(404);
    expect(await store.clusterId(true)).to.equal(undefined);
    const update = { name: 'file', version: 1, content: [hash], request: 'a request', epoch: undefined };
    expect(await store.update(update)).to.equal('applied');
    expect(course.files.get('file')).to.deep.equal([1, [hash]]);
    const { files } = await store.readMap();
    expect(files.get('file')).to.deep.include({ version: 1, content: [hash] });
  });
});
