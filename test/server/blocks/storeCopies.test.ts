import { expect } from 'chai';
import { storeCopies } from '../../../src/server/blocks/storeCopies.js';

/** The servers that have the block when the upload ends. The slow ones first miss a ping, and then acknowledge. */
async function storedWith(slow: readonly number[], isCutOff: boolean): Promise<readonly number[]> {
  const put = async (server: number, onSilent: () => void): Promise<{ isNew: boolean }> => {
    if (slow.includes(server)) {
      await new Promise(setImmediate);
      onSilent();
      for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);
    }
    return { isNew: true };
  };
  return (await storeCopies({ servers: [0, 1, 2], copies: 2, put, isCutOff: () => isCutOff })).stored;
}

describe('storing the copies of a block', () => {
  it('lets the next server stand in for a silent one', async () => {
    expect(await storedWith([0], false)).to.deep.equal([1, 2]);
  });

  it('waits for a silent server whose copy is needed', async () => {
    expect(await storedWith([1, 2], false)).to.deep.equal([0, 1]);
  });

  it('does not wait on a server that is cut off', async () => {
    expect(await storedWith([1, 2], true)).to.deep.equal([0]);
  });
});
