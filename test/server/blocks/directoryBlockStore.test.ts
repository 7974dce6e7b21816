import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  promises,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { mkdir, open as openFile, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { BlockStoreFullError } from '../../../src/server/blocks/blockStore.js';
import { BlocksUnavailableError } from '../../../src/server/blocks/clusterBlocks.js';
import { CollectedStore } from '../../../src/server/blocks/collectedStore.js';
import { DirectoryBlockStore } from '../../../src/server/blocks/directoryBlockStore.js';
import type { DiskSpace } from '../../../src/server/storage/fileSystem.js';
import { all, blockStoreSuite, rejection } from './suite.js';

const folders: string[] = [];

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'blocks-'));
  folders.push(path);
  return path;
}

const kelp = Buffer.from('kelp');
const hash = createHash('sha256').update(kelp).digest('hex');
const MIB = 1024 * 1024;

blockStoreSuite('DirectoryBlockStore', (limits) =>
  DirectoryBlockStore.open(join(folder(), 'blocks'), { limits }),
);

describe('DirectoryBlockStore', () => {
  let root: string;
  let damaged: string[];
  const open = (
    more: { space?: () => Promise<DiskSpace>; onProblem?: (reason: string) => void } = {},
  ): Promise<DirectoryBlockStore> =>
    DirectoryBlockStore.open(root, { onCorrupt: (each) => damaged.push(each), ...more });
  const pathOf = (key: string): string => join(root, key.slice(0, 2), key);

  beforeEach(() => {
    root = join(folder(), 'blocks');
    damaged = [];
  });
  after(() => folders.forEach((path) => rmSync(path, { recursive: true })));

  it('keeps a block in ab/abcd..., and nothing else', async () => {
    await (await open()).put(kelp);
    expect(readdirSync(root)).to.deep.equal([hash.slice(0, 2)]);
    expect(readdirSync(join(root, hash.slice(0, 2)))).to.deep.equal([hash]);
    expect(statSync(pathOf(hash)).size).to.equal(4);
  });

  it('gives a block its name when its bytes are synced, and acknowledges it when its name is', async () => {
    const store = await open();
    await store.put(Buffer.from('makes the folder'));
    await mkdir(join(root, hash.slice(0, 2)), { recursive: true });
    const handle = await openFile(root);
    const prototype = Object.getPrototypeOf(handle) as { sync: (this: unknown) => Promise<void> };
    await handle.close();
    const { sync } = prototype;
    const named: boolean[] = [];
    prototype.sync = async function (this: unknown) {
      await sync.call(this);
      named.push(existsSync(pathOf(hash)));
    };
    try {
      await store.put(kelp);
    } finally {
      prototype.sync = sync;
    }
    expect(named).to.deep.equal([false, true]);
  });

  it('has its blocks again after a restart, and counts them', async () => {
    await (await open()).put(kelp);
    const again = await open();
    expect(await again.get(hash)).to.deep.equal(new Uint8Array(kelp));
    expect(await again.usage()).to.deep.equal({ blocks: 1, bytes: 4, damaged: 0 });
  });

  it('counts a block once that is put while it counts what is there', async () => {
    const first = await open();
    const many = Array.from({ length: 12 }, (_, i) => Buffer.from(`block ${i}`));
    for (const block of many.slice(0, 6)) await first.put(block);
    const second = await open();
    await Promise.all(many.map((block) => second.put(block)));
    expect(await second.usage()).to.include({ blocks: 12 });
  });

  it('removes files that an earlier process did not finish, and leaves all others alone', async () => {
    await mkdir(join(root, 'ab'), { recursive: true });
    await writeFile(join(root, 'ab', `${'ab'.repeat(32)}.0123456789ab.7.new`), 'half');
    await writeFile(join(root, 'ab', 'README'), 'hands off');
    await (await open()).usage();
    expect(readdirSync(join(root, 'ab'))).to.deep.equal(['README']);
  });

  for (const [what, contents] of [
    ['changed', 'kelq'],
    ['cut off', 'kel'],
    ['emptied', ''],
  ] as const) {
    it(`does not give back a block that was ${what}, sets it aside, and takes it again`, async () => {
      const store = await open();
      await store.put(kelp);
      writeFileSync(pathOf(hash), contents);
      expect(await store.get(hash)).to.equal(undefined);
      expect(damaged).to.deep.equal([hash]);
      expect(existsSync(pathOf(hash))).to.equal(false);
      expect(readdirSync(join(root, 'damaged'))).to.deep.equal([hash]);
      expect(await store.usage()).to.include({ blocks: 0, damaged: 1 });
      expect(await store.put(kelp)).to.have.property('isNew', true);
      expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
      expect(await store.usage()).to.include({ blocks: 1 });
    });
  }

  it('replaces a corrupt block when it is put again', async () => {
    const store = await open();
    await store.put(kelp);
    writeFileSync(pathOf(hash), 'kelq');
    expect(await store.put(kelp)).to.have.property('isNew', true);
    expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
    expect(damaged).to.deep.equal([hash]);
  });

  it('sets a corrupt block aside once, however many read it and whoever puts it meanwhile', async () => {
    const store = await open();
    await store.put(kelp);
    writeFileSync(pathOf(hash), 'kelq');
    await Promise.all([
      ...Array.from({ length: 5 }, () => store.get(hash)),
      store.put(kelp),
      store.get(hash),
    ]);
    expect(damaged).to.deep.equal([hash]);
    expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
  });

  it('is full when its disk is nearly full, leaves the rest to the log, and keeps what it has', async () => {
    let free = 1_000 * MIB;
    const store = await open({ space: () => Promise.resolve({ size: 10_000 * MIB, free }) });
    await store.put(kelp);
    free = 256 * MIB + 3;
    const error = await store.put(Buffer.from('surf')).catch((refusal: unknown) => refusal);
    expect(error).to.be.instanceOf(BlockStoreFullError);
    expect((error as Error).message).to.contain('268435456 stay free for the log');
    expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
    expect(await store.put(kelp)).to.have.property('isNew', false);
    expect(await store.usage()).to.deep.equal({ blocks: 1, bytes: 4, damaged: 0 });
    free = 256 * MIB + 4;
    expect(await store.put(Buffer.from('surf'))).to.have.property('isNew', true);
  });

  it('leaves a tenth of a small disk free', async () => {
    const store = await open({ space: () => Promise.resolve({ size: 1_000, free: 103 }) });
    expect(await store.put(Buffer.from('abc')).catch(() => 'full')).to.have.property('isNew', true);
    expect(await store.put(Buffer.from('abcd')).catch(() => 'full')).to.equal('full');
  });

  it('fails when a block cannot be written, and counts nothing', async () => {
    const store = await open();
    await mkdir(root, { recursive: true });
    await writeFile(join(root, hash.slice(0, 2)), '');
    const error = await store.put(kelp).catch((refusal: unknown) => refusal);
    expect(error).to.be.instanceOf(Error).and.not.instanceOf(BlockStoreFullError);
    expect(await store.usage()).to.include({ blocks: 0, bytes: 0 });
  });

  it('renews the age of a block that is asked for or put again', async () => {
    const store = await open();
    await store.put(kelp);
    const storedAt = statSync(pathOf(hash)).mtimeMs;
    const ageOf = (): number => storedAt - statSync(pathOf(hash)).mtimeMs;
    for (const use of [() => store.has([hash]), () => store.put(kelp)]) {
      utimesSync(pathOf(hash), 1_000, 1_000);
      await store.get(hash);
      expect(ageOf()).to.be.above(1_000_000);
      await use();
      expect(ageOf()).to.be.below(60_000);
    }
  });

  for (const [what, make] of Object.entries({
    'an empty file': (path: string) => writeFileSync(path, ''),
    'a folder': (path: string) => mkdirSync(path),
    'a pipe': (path: string) => execFileSync('mkfifo', [path]),
    'a link to itself': (path: string) => symlinkSync(path, path),
  }))
    it(`tells no client that ${what} is the block, and puts the block in its place`, async () => {
      mkdirSync(join(root, hash.slice(0, 2)), { recursive: true });
      make(pathOf(hash));
      const store = await open();
      expect(await store.has([hash])).to.deep.equal([]);
      expect(await store.put(kelp)).to.have.property('isNew', true);
      expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
      expect(await store.usage()).to.include({ blocks: 1, bytes: 4 });
    });

  it('is counted, asked and collected in spite of a folder that cannot be read, and says so once', async () => {
    const { hash: other } = await (await open()).put(Buffer.from('surf'));
    utimesSync(pathOf(other), 1_000, 1_000);
    writeFileSync(join(root, hash.slice(0, 2)), 'no folder');
    const problems: string[] = [];
    const store = new CollectedStore(await open({ onProblem: (reason) => problems.push(reason) }));
    expect(await store.count()).to.include({ blocks: 1 });
    store.begin('a collection');
    const sweep = {
      collection: 'a collection',
      isReferenced: () => false,
      graceMs: 0,
      isAbandoned: () => false,
    };
    const result = await store.sweep(sweep);
    expect(result).to.include({ removed: 1, failed: 1 });
    expect(result.failure).to.match(/^ENOTDIR/);
    expect(problems).to.deep.equal([result.failure]);
    await store.put(Buffer.from('surf'), other);
    expect(await store.has([hash, other])).to.deep.equal([other]);
    expect(await rejection(store.get(hash))).to.be.instanceOf(BlocksUnavailableError);
  });

  it('removes the other blocks when one cannot be removed', async () => {
    const store = await open();
    const { hash: other } = await store.put(Buffer.from('surf'));
    mkdirSync(pathOf(hash), { recursive: true });
    const skipped: unknown[] = [];
    expect(
      await store.remove(
        [hash, other],
        () => false,
        (error) => skipped.push(error),
      ),
    ).to.deep.equal([other]);
    expect(skipped).to.have.lengthOf(1);
  });

  it('takes blocks again after its folders were removed under it', async () => {
    const store = await open();
    await store.put(kelp);
    for (const gone of [join(root, hash.slice(0, 2)), root]) {
      rmSync(gone, { recursive: true });
      expect(await store.put(kelp)).to.have.property('isNew', true);
      expect(await store.get(hash)).to.deep.equal(new Uint8Array(kelp));
    }
  });

  it('renews the age of a block whose file belongs to another user', async () => {
    const store = await open();
    await store.put(kelp);
    utimesSync(pathOf(hash), 1_000, 1_000);
    const before = Date.now();
    const { utimes } = promises;
    promises.utimes = () =>
      Promise.reject(Object.assign(new Error('EPERM'), { code: 'EPERM', syscall: 'utime' }));
    syncBuiltinESMExports();
    try {
      expect(await store.has([hash])).to.deep.equal([hash]);
    } finally {
      promises.utimes = utimes;
      syncBuiltinESMExports();
    }
    expect(statSync(pathOf(hash)).mtimeMs).to.equal(1_000_000);
    expect((await all(store.list()))[0]?.usedAt).to.be.at.least(before);
  });
});
