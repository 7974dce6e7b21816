import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { UNRESTRICTED } from '../../../src/config/tokensFile.js';
import { KeyRangeService } from '../../../src/server/service/keyRangeService.js';
import { nobody } from './service.js';

describe('calls that wait until the history of keys is enabled', () => {
  it('share one more attempt if an attempt that began before them fails', async () => {
    const reads: ((error: Error) => void)[] = [];
    const log = { linearizableRead: () => new Promise((_resolve, reject) => reads.push(reject)) };
    const ranges = new KeyRangeService({} as never, log as never);
    const outcomes = [1, 2, 3].map(() =>
      ranges.enable({ principal: UNRESTRICTED, caller: nobody }).catch(String),
    );
    for (const name of ['first', 'second']) {
      expect(reads).to.have.length(1);
      reads.pop()?.(new Error(name));
      await nextTurn();
    }
    expect(await Promise.all(outcomes)).to.deep.equal(['Error: first', 'Error: second', 'Error: second']);
    expect(reads).to.deep.equal([]);
  });
});
