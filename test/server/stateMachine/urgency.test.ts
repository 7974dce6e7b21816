import { expect } from 'chai';
import { PendingRequests } from '../../../src/driver/pendingRequests.js';
import { EXTRA_CALLS } from '../../../src/driver/urgency.js';
import { urgencyOf } from '../../../src/server/stateMachine/entry/encode.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';

describe('the commands that may exceed the limit of waiting calls', () => {
  const renewal = { key: 'lock', ifRevision: 7, renew: true };
  const transaction = (...steps: object[]) => ({ type: 'transact', steps });

  const cases = [
    { title: 'the renewal of leases', command: { type: 'renewLeases', ids: ['1'] }, expected: 'batched' },
    { title: 'a renewal of no lease', command: { type: 'renewLeases', ids: [] }, expected: 'none' },
    { title: 'the renewal of a plain lock', command: transaction(renewal), expected: 'single' },
    {
      title: 'a renewal with a second step',
      command: transaction(renewal, { key: 'b', value: 1 }),
      expected: 'none',
    },
    { title: 'a condition', command: transaction({ key: 'a', ifRevision: 7 }), expected: 'none' },
    {
      title: 'a value that looks like a renewal',
      command: transaction({ key: 'a', value: [renewal] }),
      expected: 'none',
    },
  ];
  for (const { title, command, expected } of cases)
    it(`${expected === 'none' ? 'exclude' : 'include'} ${title}`, () => {
      expect(urgencyOf(command as Command)).to.equal(expected);
    });

  it('include a bounded number of renewals of plain locks, which leaves room for those of leases', () => {
    const pending = new PendingRequests(1);
    const open = (extraCalls: number) => pending.openWrite('commit', 0, extraCalls);
    for (let count = 0; count < 1 + 4_096; count += 1) open(EXTRA_CALLS.single);
    expect(() => open(EXTRA_CALLS.single)).to.throw('overloaded');
    expect(() => open(EXTRA_CALLS.batched)).not.to.throw();
  });
});
