import { createHash } from 'node:crypto';
import { expect } from 'chai';
import { BlockStoreFullError } from '../../../src/server/blocks/blockStore.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { BlocksUnavailableError } from '../../../src/server/blocks/clusterBlocks.js';
import { S3BlockStore } from '../../../src/server/blocks/s3BlockStore.js';
import { ConfigError } from '../../../src/config/clusterFile.js';
import { blockLocationOf } from '../../../src/config/bucketLocation.js';
import { FakeS3 } from '../../support/fakeS3.js';
import { all, blockStoreSuite } from './suite.js';

const kelp = Buffer.from('kelp');
const hash = createHash('sha256').update(kelp).digest('hex');

describe('S3BlockStore', () => {
  let fake: FakeS3;
  let opened = 0;
  let damaged: string[];

  const open = (prefix: string): S3BlockStore =>
    new S3BlockStore(fake.locationOf(prefix), { onCorrupt: (each) => damaged.push(each), countedForMs: 0 });

  before(async () => {
    fake = await FakeS3.start();
  });
  beforeEach(() => {
    damaged = [];
    fake.isFull = false;
  });
  after(() => fake.close());

  // A real bucket when one is named, so that the same contract holds for a real engine.
  const real = process.env['SURFSTORE_TEST_BLOCKS'];
  const openAnywhere = (): S3BlockStore => {
    opened += 1;
    if (real === undefined) return open(`store ${opened}/`);
    const location = blockLocationOf(real, process.env);
    const prefix = `${location.prefix}${process.pid}-${opened}/`;
    return new S3BlockStore({ ...location, prefix }, { countedForMs: 0 });
  };
  const place = real ?? 'a fake';
  blockStoreSuite(`S3BlockStore at ${place}`, openAnywhere, 'without limits');

  it(`sets blocks aside, where they can be read but are not stored, at ${place}`, async () => {
    const store = openAnywhere();
    const { aside } = store;
    await store.put(kelp);
    expect(await aside.copyOut(hash, 'a-collection')).to.equal(true);
    expect(await aside.copyOut(keyOf(Buffer.from('eel')), 'a-collection')).to.equal(false);
    await store.remove([hash], () => false);
    expect(await store.has([hash])).to.deep.equal([]);
    expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
    const [block, ...others] = await all(aside.list());
    expect(others).to.deep.equal([]);
    expect(block).to.include({ hash, collection: 'a-collection', bytes: 4 });
    expect(block?.since).to.be.closeTo(Date.now(), 60_000);
    if (block === undefined) return;
    await aside.copyBack(block);
    await aside.remove(block);
    expect(await store.has([hash])).to.deep.equal([hash]);
    expect(await all(aside.list())).to.deep.equal([]);
  });

  it('keeps a block under its prefix as ab/abcd..., and lists pages of them', async () => {
    const store = open('a/');
    await store.put(kelp);
    expect([...fake.objects.keys()]).to.include(`a/${hash.slice(0, 2)}/${hash}`);
    for (let i = 0; i < 20; i += 1) await store.put(Buffer.from(`block ${i}`));
    await open('other/').put(kelp);
    expect(await store.usage()).to.include({ blocks: 21 });
  });

  it('looks for many blocks in a list instead of asking for each', async () => {
    const store = open('many/');
    const stored = [(await store.put(kelp)).hash, (await store.put(Buffer.from('eel'))).hash];
    const others = Array.from({ length: 60 }, (_, at) => keyOf(Buffer.from(`never stored ${at}`)));
    fake.asked = 0;
    expect(await store.has([...others, ...stored])).to.deep.equal(stored);
    expect(fake.asked).to.equal(1);
  });

  it('does not give back an object that was changed, and repairs it when it is put again', async () => {
    const store = open('b/');
    await store.put(kelp);
    fake.objects.set(`b/${hash.slice(0, 2)}/${hash}`, Buffer.from('kelq'));
    expect(await store.get(hash)).to.equal(undefined);
    expect(damaged).to.deep.equal([hash]);
    await store.put(kelp);
    expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
  });

  it('is full when the object store has a quota, and unavailable when it is gone', async () => {
    const store = open('c/');
    fake.isFull = true;
    const full = await store.put(kelp).catch((error: unknown) => error);
    expect(full).to.be.instanceOf(BlockStoreFullError);
    const gone = new S3BlockStore({ ...fake.locationOf('d/'), endpoint: 'http://127.0.0.1:1' });
    for (const action of [gone.put(kelp), gone.get(hash), gone.has([hash])])
      expect(await action.catch((error: unknown) => error)).to.be.instanceOf(BlocksUnavailableError);
  });
});

describe('the place of the blocks', () => {
  const env = { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' };

  it('is read from a URL and the environment', () => {
    expect(blockLocationOf('s3://blocks/a/b/?endpoint=http://localhost:7480&region=eu', env)).to.deep.equal({
      endpoint: 'http://localhost:7480',
      bucket: 'blocks',
      prefix: 'a/b/',
      region: 'eu',
      accessKeyId: 'key',
      secretAccessKey: 'secret',
    });
    expect(blockLocationOf('s3://blocks?endpoint=https://s3.example', env)).to.include({
      prefix: '',
      region: 'us-east-1',
    });
  });

  for (const wrong of [
    '',
    'blocks',
    's3://',
    's3://blocks',
    'http://blocks?endpoint=http://x',
    's3://b?endpoint=x',
    's3://b?endpoint=http://x:74800',
  ])
    it(`is not ${JSON.stringify(wrong)}`, () => {
      expect(() => blockLocationOf(wrong, env)).to.throw(ConfigError, '--blocks must be of the form');
    });

  it('has the bucket in the name of the host with style=host', () => {
    const text = 's3://b?endpoint=https://oss.example&style=';
    expect(blockLocationOf(`${text}host`, env)).to.include({ style: 'host' });
    expect(blockLocationOf(`${text}path`, env)).not.to.have.property('style');
    expect(() => blockLocationOf(`${text}hots`, env)).to.throw(ConfigError, 'must be path or host');
    for (const address of ['127.0.0.1:9000', '[::1]'])
      expect(() => blockLocationOf(`s3://b?endpoint=http://${address}&style=host`, env)).to.throw(
        ConfigError,
        'a host name',
      );
  });

  it('takes variables from a file that was saved on Windows', () => {
    const saved = {
      AWS_ACCESS_KEY_ID: 'key\r',
      AWS_SECRET_ACCESS_KEY: 'secret\r',
      AWS_SESSION_TOKEN: '\r',
      AWS_REGION: '\r',
    };
    expect(blockLocationOf('s3://b?endpoint=http://x', saved)).to.include({
      accessKeyId: 'key',
      secretAccessKey: 'secret',
      region: 'us-east-1',
    });
  });

  it('says how a per cent sign is written', () => {
    expect(() => blockLocationOf('s3://b/100%?endpoint=http://x', env)).to.throw(
      ConfigError,
      'write % as %25',
    );
  });

  it('needs credentials that last', () => {
    const temporary = { ...env, AWS_SESSION_TOKEN: 'token' };
    expect(() => blockLocationOf('s3://b?endpoint=http://x', temporary)).to.throw(ConfigError, 'temporary');
    expect(() => blockLocationOf('s3://b?endpoint=http://x', {})).to.throw(ConfigError, 'AWS_ACCESS_KEY_ID');
  });
});
