import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { verifiedText } from '../../src/cli/operate/blocksCommand.js';
import { blocksIn } from '../../src/cli/operate/folderBlocks.js';
import type { Verification, VerifyOptions } from '../../src/cli/operate/verifyBlocks.js';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import { SyncState } from '../../src/sync/folder/state.js';

describe('command line: the blocks in a folder', () => {
  let top: string;

  beforeEach(() => {
    top = mkdtempSync(join(tmpdir(), 'rescue-'));
    mkdirSync(join(top, 'synced/photos'), { recursive: true });
    writeFileSync(join(top, 'synced/photos/one'), Buffer.alloc(70_000, 'x'));
  });

  afterEach(() => rmSync(top, { recursive: true }));

  async function lengths(blockSize?: number): Promise<number[]> {
    const found = new Set<number>();
    for await (const block of blocksIn(top, blockSize, (error) => expect.fail(String(error))))
      if (block.toString().startsWith('x')) found.add(block.length);
    return [...found];
  }

  it('have the given size, and otherwise both default sizes', async () => {
    expect(await lengths(10_000)).to.deep.equal([10_000]);
    expect(await lengths()).to.deep.equal([65_536, 4_464, 4_096, 368]);
  });

  it('have first the size that sync has recorded', async () => {
    const header = { id: 'id', profile: 'tree', cluster: undefined, servers: [] } as const;
    const { state } = await SyncState.load(new NodeFileSystem(join(top, 'synced')), header);
    state.restamp('photos/one', { version: 1, content: [], blockSize: 7_000, stamp: undefined });
    await state.save();
    expect(await lengths()).to.deep.equal([7_000, 65_536, 4_464, 4_096, 368]);
  });
});

describe('command line: the advice of blocks verify', () => {
  const broken = [{ name: 'photo', missing: ['hash'] }];
  const counts = { files: 1, blocks: 1, bytes: 0, whole: 0, thin: 0, repaired: 0, failed: 0 };
  const cases: [Partial<Verification>, Partial<VerifyOptions>, RegExp][] = [
    [{}, {}, /no file has lost a block$/],
    [{ thin: 1 }, {}, /next: run it again with --repair$/],
    [{ broken }, {}, /next: run it again with --repair --from DIR/],
    [{ broken, silent: ['server 0'] }, {}, /next: bring back the servers/],
    [{ broken }, { repair: true, from: 'old' }, /in old has these blocks.*\n.*give the --block-size/],
    [{ broken }, { repair: true, from: 'old', blockSize: 9 }, /of 9 bytes\n.*leave out --block-size/],
  ];
  for (const [found, options, advice] of cases)
    it(`matches ${advice.source}`, () => {
      const text = verifiedText(
        { ...counts, broken: [], silent: [], failures: [], ...found },
        { repair: false, from: undefined, blockSize: undefined, ...options },
      );
      expect(text).to.match(advice);
    });
});
