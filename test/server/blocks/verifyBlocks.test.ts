import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { keyOf } from '../../../src/protocol/blocks.js';
import { homesOf } from '../../../src/protocol/placement.js';
import { BlockCallError } from '../../../src/cli/operate/blockCalls.js';
import { type Verification, verifyBlocks } from '../../../src/cli/operate/verifyBlocks.js';

const ids = [0, 1, 2];
const servers = ids.map((id) => ({ id, host: '', port: 0, label: '' }));
const blocks = new Map(
  Array.from({ length: 100 }, (_, at) => Buffer.from(`block ${at}`)).map((block) => [keyOf(block), block]),
);
const [first = ''] = blocks.keys();
const [home = -1] = homesOf(first, ids);

describe('the verification of blocks', () => {
  let stores: Set<string>[];
  let isShared: boolean;
  let full: number | undefined;
  let failureOf: (server: number, hash: string) => BlockCallError | undefined;

  beforeEach(() => {
    stores = ids.map((id) => new Set([...blocks.keys()].filter((hash) => homesOf(hash, ids).includes(id))));
    isShared = false;
    full = undefined;
    failureOf = () => undefined;
  });

  const verify = (repair = false, from?: string): Promise<Verification> =>
    verifyBlocks(
      {
        usage: () =>
          Promise.resolve({ blocks: 0, bytes: 0, damaged: 0, missing: 0, shared: isShared, epoch: 0 }),
        storedOn: ({ id }, hashes) => Promise.resolve(hashes.filter((hash) => stores[id]?.has(hash))),
        readOn: ({ id }, hash) => {
          const failure = failureOf(id, hash);
          if (failure !== undefined) return Promise.reject(failure);
          return Promise.resolve(isShared || stores[id]?.has(hash) === true ? blocks.get(hash) : undefined);
        },
        store: ({ id }, hash) => {
          if (id !== full) stores[id]?.add(hash);
          return Promise.resolve();
        },
      },
      servers,
      [[{ name: 'file', hashList: [...blocks.keys()] }]],
      { repair, from, blockSize: 100 },
    );

  it('goes on after a copy that cannot be read, and says why', async () => {
    failureOf = (id, hash) => (id === home && hash === first ? new BlockCallError('EACCES') : undefined);
    expect(await verify()).to.deep.include({
      whole: 99,
      thin: 1,
      broken: [],
      silent: [],
      failures: ['EACCES'],
    });
  });

  it('goes on without a server that falls silent, and does not wait for it again', async () => {
    let asked = 0;
    failureOf = (id) =>
      id === 0 && ++asked > 0 ? new BlockCallError('server 0 does not answer', true) : undefined;
    const { whole, thin, broken, silent } = await verify();
    expect([whole + thin, broken, silent]).to.deep.equal([100, [], ['server 0 does not answer']]);
    expect(asked).to.be.at.most(8);
  });

  it('reads a shared store through the next server when one falls silent, or fails every time', async () => {
    isShared = true;
    failureOf = (id) => (id < 2 ? new BlockCallError(`server ${id}`, id === 0) : undefined);
    const { whole, failed, silent } = await verify();
    expect(silent).to.deep.equal(['server 0', 'server 1']);
    expect([whole, failed]).to.deep.equal([68, 32]);
  });

  it('does not call a block lost whose only copy, on a stand-in server, cannot be accessed', async () => {
    for (const store of stores) store.delete(first);
    failureOf = (id, hash) =>
      hash === first && !homesOf(first, ids).includes(id) ? new BlockCallError('EACCES') : undefined;
    expect(await verify()).to.deep.include({ failures: ['EACCES'] });
  });

  it('does not call a block repaired that its server has not taken', async () => {
    stores[home]?.delete(first);
    full = home;
    expect(await verify(true)).to.include({ thin: 1, repaired: 0, failed: 1 });
    full = undefined;
    expect(await verify(true)).to.include({ thin: 1, repaired: 1, failed: 0 });
  });

  it('says so when the folder with the lost blocks cannot be read', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'rescue-'));
    try {
      for (const store of stores) store.delete(first);
      writeFileSync(join(folder, 'copy'), 'block 0');
      const mistyped = await verify(true, join(folder, 'mistyped'));
      expect(mistyped.broken).to.have.lengthOf(1);
      expect(mistyped.failures[0]).to.match(/^ENOENT.*mistyped/);
      expect(await verify(true, folder)).to.deep.include({ broken: [], repaired: 1 });
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
