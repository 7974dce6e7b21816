import { expect } from 'chai';
import { UNRESTRICTED } from '../../../src/config/tokensFile.js';
import { Deadline } from '../../../src/driver/deadline.js';
import { RecordService } from '../../../src/server/service/recordService.js';
import type { ChangeReader } from '../../../src/server/revisions/changeReader.js';
import { revisedState } from '../stateMachine/revisedStates.js';
import { nobody, turn } from './service.js';

describe('transactions while removals are overdue', () => {
  it('wait if they write several expiring keys, and are refused at their timeout', async () => {
    const expiry = { overdueMs: 1_000 };
    const written: number[] = [];
    const service = new RecordService(
      revisedState(),
      { isEnabled: true } as unknown as ChangeReader,
      { propose: () => Promise.reject(new Error('not used')), linearizableRead: () => Promise.resolve() },
      { transact: (steps) => Promise.resolve({ applied: true, revision: written.push(steps.length) }) },
      expiry,
    );
    const write = (timeoutMs: number, ...keys: string[]) =>
      service.transact(
        keys.map((key) => ({ key, value: 1, ttl_ms: 1_000 })),
        undefined,
        { principal: UNRESTRICTED, caller: nobody, deadline: new Deadline(timeoutMs) },
      );
    const waiting = write(60_000, 'a', 'b');
    await turn();
    await write(1, 'lock');
    expect(await write(1, 'c', 'd', 'e').catch(String)).to.include('overloaded');
    expiry.overdueMs = 0;
    await waiting;
    expect(written).to.deep.equal([1, 2]);
  });
});
