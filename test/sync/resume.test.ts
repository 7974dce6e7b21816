import { expect } from 'chai';
import { link, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, twoFolders, type SyncedFolder } from './syncedFolder.js';

const BLOCKS = 40;
/** Blocks of four bytes, all different. */
const TEXT = Array.from({ length: BLOCKS }, (_, index) => String(1_000 + index)).join('');

describe('an interrupted download', () => {
  let root: string;
  let store: MemoryStore;
  let b: SyncedFolder;

  const fetched = (): number => store.calls.filter((call) => call.startsWith('get ')).length;
  const temporaries = async (): Promise<string[]> =>
    (await readdir(join(b.path, '.surfstore/tmp'))).map((name) => join(b.path, '.surfstore/tmp', name));

  /** A sync whose deadline passes after this many blocks. */
  async function interruptAfter(blocks: number): Promise<void> {
    const deadline = new Error('the deadline has passed');
    store.calls.length = 0;
    store.before = () => {
      if (fetched() > blocks) throw deadline;
    };
    expect(await b.sync().catch((error: unknown) => error)).to.equal(deadline);
    store.before = () => undefined;
    store.calls.length = 0;
  }

  beforeEach(async () => {
    ({ root, store, b } = await twoFolders());
    store.write('film', TEXT);
    await interruptAfter(15);
  });

  afterEach(() => rm(root, { recursive: true }));

  it('continues where each attempt has ended', async () => {
    await interruptAfter(15);
    expect(kindsOf(await b.sync())).to.deep.equal(['download film']);
    expect([fetched(), await b.text('film'), await temporaries()]).to.deep.equal([10, TEXT, []]);
  });

  it('continues with another block size than the file has, and is not taken for an edit', async () => {
    await b.sync({ blockSize: 4_096 });
    expect([fetched(), await b.text('film')]).to.deep.equal([26, TEXT]);
    expect(kindsOf(await b.sync({ blockSize: 4_096 }))).to.deep.equal([]);
  });

  it('keeps only the blocks before the first corrupt one', async () => {
    const [partial = ''] = await temporaries();
    await writeFile(partial, `${TEXT.slice(0, 22)}?${TEXT.slice(23)}and more`);
    await b.sync();
    expect([fetched(), await b.text('film')]).to.deep.equal([BLOCKS - 5, TEXT]);
  });

  it('keeps only what a newer version still has', async () => {
    store.write('film', `${TEXT.slice(0, 20)}end`);
    await b.sync();
    expect([fetched(), await b.text('film')]).to.deep.equal([1, `${TEXT.slice(0, 20)}end`]);
  });

  it('never writes to a file that has a second name', async () => {
    const [partial = ''] = await temporaries();
    await link(partial, join(b.path, 'mine'));
    await b.sync();
    expect(await b.contents()).to.deep.equal({ film: TEXT, mine: TEXT.slice(0, 60) });
  });

  it('is removed when the file is deleted in the store', async () => {
    store.write('film', null);
    await b.sync();
    expect(await temporaries()).to.deep.equal([]);
  });
});
