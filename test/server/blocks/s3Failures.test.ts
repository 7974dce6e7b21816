import type { LookupFunction } from 'node:net';
import { expect } from 'chai';
import { BlockStoreFullError } from '../../../src/server/blocks/blockStore.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { BlocksUnavailableError } from '../../../src/server/blocks/clusterBlocks.js';
import { CollectedStore } from '../../../src/server/blocks/collectedStore.js';
import { S3BlockStore, type S3Location } from '../../../src/server/blocks/s3BlockStore.js';
import type { S3HttpOptions } from '../../../src/server/blocks/s3Http.js';
import { Prng } from '../../../lab/kit/prng.js';
import { FakeS3, type InjectedFault } from '../../support/fakeS3.js';
import { all, blockStoreSuite, gate, rejection } from './suite.js';

const kelp = Buffer.from('kelp');
const hash = keyOf(kelp);
const WEB_PAGE = '<!DOCTYPE html><html><title>Console</title></html>';

describe('an object store as real ones are', () => {
  let fake: FakeS3;
  let store: S3BlockStore;
  let pauses: number[];

  const open = (place: Partial<S3Location> = {}, options: S3HttpOptions = {}): S3BlockStore => {
    const pause = (ms: number): Promise<void> => Promise.resolve(void pauses.push(ms));
    return new S3BlockStore(
      { ...fake.locationOf('blocks/'), ...place },
      { countedForMs: 0, pause, ...options },
    );
  };
  const reasonOf = async (action: Promise<unknown>): Promise<string> => {
    const error = await rejection(action);
    expect(error).to.be.instanceOf(BlocksUnavailableError);
    return (error as Error).message;
  };

  beforeEach(async () => {
    fake = await FakeS3.start();
    pauses = [];
    store = open();
  });
  afterEach(() => fake.close());

  for (let seed = 1; seed <= Number(process.env['SURFSTORE_TEST_SEEDS'] ?? 2); seed += 1)
    blockStoreSuite(
      `S3BlockStore at a busy and slow store, seed ${seed},`,
      () => {
        fake.beBusy(new Prng(seed), 0.15);
        return store;
      },
      'without limits',
    );

  const passing: readonly InjectedFault[] = [
    ...[500, 502, 503, 504, 429].map((status) => ({ status, page: '' })),
    { status: 400, code: 'RequestTimeout' },
    { status: 200, code: 'InternalError' },
    { status: 200, page: ' ' },
    { connection: 'reset' },
    { connection: 'cut' },
  ];
  for (const fault of passing)
    it(`is asked again after ${JSON.stringify(fault)}`, async () => {
      await store.put(kelp);
      fake.failNext(fault, fault, fault);
      expect(await store.aside.copyOut(hash, 'a-collection')).to.equal(true);
      expect(fake.objects.size).to.equal(2);
      fake.failNext(fault);
      expect(await all(store.list())).to.have.lengthOf(1);
    });

  it('is asked again after growing pauses, and given up with its own words', async () => {
    fake.faultOf = () => ({ status: 503, code: 'SlowDown' });
    expect(await reasonOf(store.put(kelp))).to.contain('answers 503 SlowDown: no (10 attempts)');
    expect(pauses).to.have.lengthOf(9);
    expect(pauses[8]).to.be.above(100 * (pauses[0] ?? Infinity));
    expect(pauses.reduce((sum, ms) => sum + ms)).to.be.below(12_000);
  });

  it('is not asked again when it refuses for good', async () => {
    fake.faultOf = () => ({ status: 403, code: 'SignatureDoesNotMatch' });
    expect(await reasonOf(store.put(kelp))).to.contain('403 SignatureDoesNotMatch');
    expect(fake.asked).to.equal(1);
    // The answer to HEAD has no body.
    expect(await reasonOf(store.has([hash]))).to.contain('403 SignatureDoesNotMatch');
  });

  it('is reached at once after a failover has killed all kept connections', async () => {
    const crowd = gate();
    fake.delayOf = () => {
      if (fake.asked === 16) crowd.open();
      return crowd.opened;
    };
    await Promise.all(Array.from({ length: 16 }, () => store.put(kelp)));
    expect(fake.failOver()).to.equal(16);
    expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
    expect(pauses).to.deep.equal([]);
  });

  it('says of every call that the bucket does not exist', async () => {
    await store.put(kelp);
    await store.has([hash]);
    fake.bucket = 'another';
    const many = Array.from({ length: 60 }, (_, at) => keyOf(Buffer.from(`${at}`)));
    for (const call of [
      () => store.check(),
      () => store.put(kelp),
      () => store.get(hash),
      () => store.has([hash]),
      () => store.has(many),
      () => store.usage(),
      () => store.aside.copyOut(hash, 'a-collection'),
    ])
      expect(await reasonOf(call())).to.contain('404 NoSuchBucket: no; make the bucket');
  });

  it('names the rights of a key that may not list', async () => {
    fake.mayList = false;
    expect(await reasonOf(store.has([hash]))).to.contain('GetObject, PutObject, DeleteObject and ListBucket');
  });

  it('stores nothing, and has nothing, when it is a web server that answers everything with its page', async () => {
    fake.faultOf = () => ({ status: 200, page: WEB_PAGE });
    for (const call of [() => store.put(kelp), () => store.has([hash]), () => store.usage()])
      expect(await reasonOf(call())).to.contain('check the endpoint');
    fake.faultOf = () => ({ status: 404, page: WEB_PAGE });
    expect(await reasonOf(store.get(hash))).to.contain('check the endpoint');
  });

  it('gives back a block that looks like a web page, or like an error', async () => {
    for (const text of [WEB_PAGE, '<Error><Code>NoSuchKey</Code></Error>'])
      expect(await store.get((await store.put(Buffer.from(text))).hash)).to.deep.equal(
        new Uint8Array(Buffer.from(text)),
      );
  });

  it('may answer the removal of a missing object with 404', async () => {
    await store.put(kelp);
    fake.faultOf = ({ kind }) => (kind === 'DELETE' ? { status: 404, code: 'NoSuchKey' } : undefined);
    expect(await store.remove([hash], () => false)).to.deep.equal([hash]);
  });

  it('is full in the words of every maker, whatever type they have', async () => {
    const full: readonly InjectedFault[] = [
      { status: 400, code: 'XMinioAdminBucketQuotaExceeded' },
      { status: 403, code: 'QuotaExceeded' },
      { status: 507, page: 'no room' },
    ];
    for (const type of ['application/xml; charset=utf-8', 'text/xml'])
      for (const fault of full) {
        fake.typeOf = () => type;
        fake.failNext(fault);
        expect(await rejection(store.put(kelp))).to.be.instanceOf(BlockStoreFullError);
      }
  });

  it('lists an object whose time cannot be read as a young one', async () => {
    const contents = `<Key>blocks/${hash.slice(0, 2)}/${hash}</Key><LastModified>25.12.</LastModified><Size>4</Size>`;
    fake.failNext({
      status: 200,
      page: `<ListBucketResult><Contents>${contents}</Contents></ListBucketResult>`,
    });
    const before = Date.now();
    expect((await all(store.list()))[0]?.usedAt).to.be.at.least(before);
  });

  it('may want the bucket in the name of the host, with dots in it', async () => {
    Object.assign(fake, { style: 'host', bucket: 'our.blocks' });
    const lookup: LookupFunction = (_host, _options, done) =>
      done(null, [{ address: '127.0.0.1', family: 4 }]);
    store = open({ endpoint: fake.endpoint.replace('127.0.0.1', 'store.test'), style: 'host' }, { lookup });
    await store.put(kelp);
    expect(await store.aside.copyOut(hash, 'a-collection')).to.equal(true);
    expect(await store.usage()).to.include({ blocks: 1 });
    expect([...fake.objects.keys()][0]).to.equal(`blocks/${hash.slice(0, 2)}/${hash}`);
  });

  it('is given up when it is silent', async () => {
    fake.faultOf = () => ({ connection: 'silent' });
    expect(await reasonOf(open({}, { silenceMs: 50 }).put(kelp))).to.contain('silent for 50 ms');
  });

  it('may take longer for a large block than it may be silent, while it answers other requests', async () => {
    const arrived = gate();
    fake.delayOf = ({ kind }) => {
      if (fake.asked > 6) arrived.open();
      return kind === 'PUT' ? arrived.opened : undefined;
    };
    await open({}, { silenceMs: 300 }).put(Buffer.alloc(1_000_000));
    expect(fake.objects.size).to.equal(1);
  });

  it('is not counted twice at a time, and keeps no metric waiting while it is silent', async () => {
    const own = new CollectedStore(store);
    await store.put(kelp);
    expect(await own.usage()).to.include({ blocks: 1 });
    await store.put(Buffer.from('eel'));
    const silence = gate();
    fake.delayOf = () => silence.opened;
    fake.asked = 0;
    const exact = own.count();
    for (let scrape = 0; scrape < 3; scrape += 1) expect(await own.usage()).to.include({ blocks: 1 });
    silence.open();
    expect(await exact).to.include({ blocks: 2 });
    expect(fake.asked).to.equal(1);
  });

  it('does not keep a server alive that stops', async () => {
    fake.faultOf = () => {
      store.close();
      return { connection: 'silent' };
    };
    expect(await reasonOf(store.check())).to.contain('this server is shutting down');
  });
});
