import { expect } from 'chai';
import { Ledger } from '../../../../lab/sim/sync/ledger.js';
import { EMPTY_BLOCK } from '../../../../src/protocol/hashLists.js';

describe('the ledger of the sync simulator', () => {
  it('recognizes an empty file by its content and by its stored hash list', () => {
    const ledger = new Ledger({ committed: () => [], isStored: () => true, blockSizes: [16], prefix: '' });
    ledger.wrote(0, 'empty', '');
    expect([ledger.textOf([]), ledger.textOf([EMPTY_BLOCK])]).to.deep.equal(['', '']);
  });
});
