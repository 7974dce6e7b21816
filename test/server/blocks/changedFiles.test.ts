import { expect } from 'chai';
import { keyOf } from '../../../src/protocol/blocks.js';
import { Backfill } from '../../../src/server/blocks/backfill.js';
import { MemoryBlockStore } from '../../../src/server/blocks/blockStore.js';
import { ChangedFiles } from '../../../src/server/blocks/changedFiles.js';
import { BlocksUnavailableError, PeersSilentError } from '../../../src/server/blocks/clusterBlocks.js';
import { hashListsOf, referencedBlocks } from '../../../src/server/blocks/referencedBlocks.js';
import { FileMetadata } from '../../../src/server/stateMachine/fileMetadata.js';

const WAIT_MS = 60_000;

describe('a backfill that follows the changed files', () => {
  let files: FileMetadata, backfill: Backfill, scans: number, asked: string[];
  let catchUp: () => Promise<void>, copy: () => Promise<boolean>;

  function write(name: string, content = name): string {
    const hash = keyOf(Buffer.from(content));
    files.update({ name, version: 1, hashList: [hash] });
    return hash;
  }

  beforeEach(async () => {
    files = new FileMetadata();
    scans = 0;
    asked = [];
    catchUp = () => Promise.resolve();
    copy = () => Promise.resolve(false);
    const changes = new ChangedFiles(files);
    backfill = new Backfill({
      localStore: new MemoryBlockStore(),
      blocks: { isHome: () => true, copyHere: (hash) => (asked.push(hash), copy()) },
      catchUp: () => catchUp(),
      needed: () => ((scans += 1), Promise.resolve(hashListsOf(files.view()))),
      changed: () => {
        const changed = changes.take();
        return changed && Promise.resolve(hashListsOf(changed));
      },
      copied: () => undefined,
    });
    write('nowhere');
    await backfill.look();
    asked = [];
  });
  afterEach(() => backfill.close());

  it('reads the whole map once, and then only what was written', async () => {
    await backfill.look();
    const hash = write('new');
    await backfill.look();
    expect({ scans, asked }).to.deep.equal({ scans: 1, asked: [hash] });
  });

  it('reads the whole map again after a snapshot', async () => {
    files.load().install();
    await backfill.look();
    expect([scans, backfill.missing]).to.deep.equal([2, 0]);
  });

  it('fails a check whose pass fails, whatever an earlier pass has found', async () => {
    expect(await backfill.check(WAIT_MS)).to.equal(true);
    catchUp = () => Promise.reject(new Error('no leader'));
    expect(await backfill.check(WAIT_MS)).to.equal(false);
  });

  it('fails a slow check, whose repetition shares its scan but sees later files', async () => {
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    catchUp = () => released;
    expect(await backfill.check(0)).to.equal(false);
    release();
    expect(await backfill.check(WAIT_MS)).to.equal(true);
    write('late');
    copy = () => Promise.reject(new PeersSilentError([]));
    expect([await backfill.check(WAIT_MS), scans]).to.deep.equal([false, 2]);
  });

  it('no longer takes a block to be nowhere when a peer has it, but it cannot be written', async () => {
    copy = () => Promise.reject(new BlocksUnavailableError('EACCES'));
    expect(await backfill.check(WAIT_MS)).to.equal(false);
  });

  it('no longer takes a block to be nowhere when it is uploaded again', async () => {
    write('again', 'nowhere');
    copy = () => Promise.reject(new PeersSilentError([]));
    expect(await backfill.check(WAIT_MS)).to.equal(false);
  });
});

describe('a backfill that cannot fetch a block of an old version', () => {
  const hash = keyOf(Buffer.from('old'));
  let backfill: Backfill, isRetained: boolean, written: string[];

  beforeEach(() => {
    isRetained = false;
    written = [];
    backfill = new Backfill({
      localStore: new MemoryBlockStore(),
      blocks: { isHome: () => true, copyHere: () => Promise.reject(new PeersSilentError([])) },
      needed: () => Promise.resolve(new Set([hash])),
      history: { current: () => Promise.resolve(new Set()), isRetained: () => isRetained },
      changed: () => Promise.resolve(new Set(written)),
      copied: () => undefined,
    });
  });
  afterEach(() => backfill.close());

  it('reports the block as missing, but waits for it only under a retention time', async () => {
    await backfill.look();
    expect(backfill).to.include({ isFilled: true, hasAllBlocks: true, missing: 1 });
    isRetained = true;
    expect(backfill.hasAllBlocks).to.equal(false);
  });

  it('waits for the block once a file refers to it again', async () => {
    await backfill.look();
    written = [hash];
    await backfill.look();
    expect(backfill.hasAllBlocks).to.equal(false);
  });
});

describe('the blocks that a binary hash list refers to', () => {
  const hashes = ['a', 'b'].map((text) => keyOf(Buffer.from(text)));
  for (const [form, bytes] of [
    ['hex digits', Buffer.from(hashes.join(' '))],
    ['concatenated digests', Buffer.from(hashes.join(''), 'hex')],
  ] as const)
    it(`are found in ${form}`, async () => {
      const hashList = [{ base64: bytes.toString('base64') }];
      expect([...(await referencedBlocks([['file', { version: 1, hashList }]]))]).to.deep.equal(hashes);
    });
});
