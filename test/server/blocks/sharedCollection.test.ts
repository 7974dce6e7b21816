import { createHash } from 'node:crypto';
import { expect } from 'chai';
import type { SweepResult } from '../../../src/protocol/blockCollection.js';
import { S3BlockStore } from '../../../src/server/blocks/s3BlockStore.js';
import { collectShared, type SharedCollection } from '../../../src/server/blocks/collectedStore.js';
import { Prng } from '../../../lab/kit/prng.js';
import { FakeS3 } from '../../support/fakeS3.js';

const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex');
const nameOf = (text: string): string => `${hashOf(text).slice(0, 2)}/${hashOf(text)}`;
const HOUR = 60 * 60 * 1000;
const DAY = 24 * HOUR;

describe('the garbage collection of a store that all servers share', () => {
  let fake: FakeS3;
  let store: S3BlockStore;
  let now: number;
  /** The blocks that files need. */
  let needed: Set<string>;

  beforeEach(async () => {
    fake = await FakeS3.start();
    store = new S3BlockStore(fake.locationOf('blocks/'), { pause: () => Promise.resolve() });
    now = Date.now();
    fake.now = () => now;
    needed = new Set();
  });
  afterEach(() => fake.close());

  const put = async (...texts: readonly string[]): Promise<void> => {
    for (const text of texts) await store.put(Buffer.from(text));
  };
  const collect = (more: Partial<SharedCollection> = {}): Promise<SweepResult> =>
    collectShared(
      store,
      store.aside,
      {
        id: 'first',
        isDry: false,
        graceMs: 0,
        needed: () => Promise.resolve(new Set(needed)),
        raiseEpoch: () => Promise.resolve(),
        isAbandoned: () => false,
        ...more,
      },
      () => now,
    );
  /** Those of the texts that can be read, and those that clients are told of. */
  const found = async (...texts: readonly string[]): Promise<{ read: string[]; stored: string[] }> => {
    const read = await Promise.all(texts.map((text) => store.get(hashOf(text))));
    const stored = await store.has(texts.map(hashOf));
    return {
      read: texts.filter((_, at) => read[at] !== undefined),
      stored: texts.filter((text) => stored.includes(hashOf(text))),
    };
  };

  it('removes what no file needs', async () => {
    const others = Array.from({ length: 20 }, (_, at) => `other ${at}`);
    await put('needed', 'garbage', ...others);
    needed = new Set(['needed', ...others].map(hashOf));
    const result = await collect();
    expect(result).to.include({ blocks: 22, referenced: 21, spared: 0, removed: 1, removedBytes: 7 });
    expect(await found('needed', 'garbage')).to.deep.equal({ read: ['needed'], stored: ['needed'] });
    expect(fake.objects.size).to.equal(21);
  });

  it('gives back what a client was told of before, and named in an update before the epoch was raised', async () => {
    await put('told', 'garbage');
    const raiseEpoch = async (): Promise<void> => {
      // The block is no longer listed as stored, but it can still be read.
      expect(await found('told', 'garbage')).to.deep.equal({ read: ['told', 'garbage'], stored: [] });
      needed.add(hashOf('told'));
    };
    expect(await collect({ raiseEpoch })).to.include({ referenced: 1, removed: 1 });
    expect(await found('told', 'garbage')).to.deep.equal({ read: ['told'], stored: ['told'] });
    expect(fake.objects.size).to.equal(1);
  });

  it('leaves what is stored again while it is at work', async () => {
    await put('again');
    expect(await collect({ raiseEpoch: () => put('again') })).to.include({ removed: 1 });
    expect(await found('again')).to.deep.equal({ read: ['again'], stored: ['again'] });
  });

  it('leaves a newer block in its place', async () => {
    await put('needed');
    fake.objects.set(`blocks/${nameOf('needed')}`, Buffer.from('damaged'));
    const raiseEpoch = async (): Promise<void> => {
      await put('needed');
      needed.add(hashOf('needed'));
    };
    await collect({ raiseEpoch });
    expect((await found('needed')).read).to.deep.equal(['needed']);
  });

  it('removes nothing after it stood still so long that another one may have had its copy', async () => {
    await put('old');
    const { aside } = store;
    const copyOut = aside.copyOut.bind(aside);
    aside.copyOut = async (hash, collection) => {
      const isCopied = await copyOut(hash, collection);
      now += HOUR;
      return isCopied;
    };
    await collect();
    expect((await found('old')).stored).to.deep.equal(['old']);
  });

  it('loses nothing when another collection has raised the epoch', async () => {
    await put('garbage');
    const failed = await collect({ raiseEpoch: () => Promise.reject(new Error('too late')) }).catch(
      (error: unknown) => error,
    );
    expect(failed).to.have.property('message', 'too late');
    expect(await found('garbage')).to.deep.equal({ read: ['garbage'], stored: [] });
  });

  it('spares for the grace period what was stored or set aside in it', async () => {
    await put('old');
    now += DAY + HOUR;
    await put('young');
    const graceMs = DAY;
    expect(await collect({ graceMs, isDry: true })).to.include({ blocks: 2, spared: 2, removed: 0 });
    expect((await found('old', 'young')).stored).to.deep.equal(['old', 'young']);
    expect(await collect({ graceMs })).to.include({ spared: 2, removed: 0 });
    expect(await found('old', 'young')).to.deep.equal({ read: ['old', 'young'], stored: ['young'] });
    now += DAY - HOUR;
    expect(await collect({ graceMs, id: 'second' })).to.include({ spared: 2, removed: 0 });
    now += 2 * HOUR;
    expect(await collect({ graceMs, id: 'third', isDry: true })).to.include({ spared: 1, removed: 1 });
    expect(await collect({ graceMs, id: 'third' })).to.include({ spared: 1, removed: 1 });
    expect((await found('old', 'young')).read).to.deep.equal(['young']);
  });

  it('does not touch what another one has set aside within the last hour', async () => {
    await put('garbage', 'needed');
    for (const text of ['garbage', 'needed']) {
      await store.aside.copyOut(hashOf(text), 'second');
      await store.remove([hashOf(text)], () => false);
    }
    needed.add(hashOf('needed'));
    expect(await collect()).to.include({ spared: 2, removed: 0 });
    now += 2 * HOUR;
    expect(await collect()).to.include({ referenced: 1, removed: 1 });
    expect(await found('garbage', 'needed')).to.deep.equal({ read: ['needed'], stored: ['needed'] });
  });

  const numbered = (count: number): string[] => Array.from({ length: count }, (_, at) => `block ${at}`);
  const inPlace = (text: string): boolean => fake.objects.has(`blocks/${nameOf(text)}`);
  /** A client that was told of these blocks names them just before the epoch is raised. */
  const naming = (...texts: readonly string[]): Pick<SharedCollection, 'raiseEpoch'> => ({
    raiseEpoch: () => {
      for (const text of texts) needed.add(hashOf(text));
      return Promise.resolve();
    },
  });

  it('gives a block back although the store says that it is still in its place', async () => {
    await put('told');
    now += HOUR;
    fake.lagMs = 1_000;
    // Removals lag, lists do not.
    const copyOut = store.aside.copyOut.bind(store.aside);
    store.aside.copyOut = (hash, collection) => copyOut(hash, collection).finally(() => (now += 1_000));
    expect(await collect(naming('told'))).to.include({ referenced: 1, removed: 0 });
    expect([...fake.objects.keys()]).to.deep.equal([`blocks/${nameOf('told')}`]);
  });

  it('gives a block back although no list shows its copy yet', async () => {
    await put('told');
    now += HOUR;
    fake.lagMs = 1_000;
    await collect(naming('told'));
    expect([...fake.objects.keys()]).to.deep.equal([`blocks/${nameOf('told')}`]);
  });

  it('keeps the copy of a needed block that the store does not find at the moment', async () => {
    await put('told');
    fake.faultOf = ({ kind }) => (kind === 'GET' ? { status: 404, code: 'NoSuchKey' } : undefined);
    expect(await collect(naming('told'))).to.include({ failed: 1 });
    fake.failNext();
    expect((await found('told')).read).to.deep.equal(['told']);
  });

  it('keeps the copy of a needed block whose DELETE a proxy gave up, and the store may yet carry out', async () => {
    await put('told');
    let deletes = 0;
    fake.faultOf = ({ kind }) =>
      kind === 'DELETE' && ++deletes === 1 ? { status: 504, page: '' } : undefined;
    expect((await collect(naming('told'))).failure).to.contain('may yet carry out a DELETE');
    fake.objects.delete(`blocks/${nameOf('told')}`);
    expect((await found('told')).read).to.deep.equal(['told']);
    now += 2 * HOUR;
    expect(await collect({ id: 'second' })).not.to.have.property('failed');
    expect([...fake.objects.keys()]).to.deep.equal([`blocks/${nameOf('told')}`]);
  });

  it('leaves alone a block that cannot be removed, goes on, and says why', async () => {
    await put('locked', ...numbered(20));
    fake.faultOf = ({ kind, name }) =>
      kind === 'DELETE' && name.endsWith(hashOf('locked'))
        ? { status: 403, code: 'ObjectLocked' }
        : undefined;
    const result = await collect();
    expect(result).to.include({ blocks: 21, removed: 20, spared: 1, failed: 1 });
    expect(result.failure).to.contain('403 ObjectLocked');
    expect(inPlace('locked')).to.equal(true);
  });

  it('in a full bucket removes what was set aside before, and says what it needs for the rest', async () => {
    await put('old');
    now += 2 * HOUR;
    await collect({ graceMs: HOUR });
    await put(...numbered(60));
    now += 2 * HOUR;
    fake.isFull = true;
    const result = await collect({ graceMs: HOUR, id: 'second' });
    expect(result).to.include({ removed: 1 });
    expect(result.failure).to.match(/^the bucket is full.*raise the quota.*has ended early$/);
    expect(fake.objects.size).to.equal(60);
  });

  for (let seed = 1; seed <= Number(process.env['SURFSTORE_TEST_SEEDS'] ?? 4); seed += 1)
    it(`loses nothing and removes all garbage in a store that is busy, slow and late, seed ${seed}`, async () => {
      const random = new Prng(seed);
      const texts = random.shuffle(numbered(30));
      const kept = texts.slice(0, 5);
      const told = texts.slice(5, 15);
      const garbage = texts.slice(15);
      await put(...texts);
      needed = new Set(kept.map(hashOf));
      now += HOUR;
      fake.lagMs = random.pick([0, 200, 1_000, 60_000]);
      fake.now = () => (now += random.between(0, 20));
      fake.beBusy(random, 0.1);
      const first = await collect(naming(...told));
      expect(first).to.include({ referenced: 15, removed: 15 });
      expect(texts.filter(inPlace)).to.deep.equal([...kept, ...told]);
      now += 2 * HOUR;
      expect(await collect({ id: 'second' })).not.to.have.property('failed');
      now += 2 * HOUR;
      expect(await found(...kept, ...told, ...garbage)).to.deep.equal({
        read: [...kept, ...told],
        stored: [...kept, ...told],
      });
      expect(fake.objects.size).to.equal(15);
    });
});
