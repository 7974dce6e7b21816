import { expect } from 'chai';
import { PendingRequests } from '../../src/driver/pendingRequests.js';
import { extraCallsFor, isUrgent } from '../../src/driver/urgentCommands.js';
import { withAuthor } from '../../src/server/stateMachine/entry/author.js';

describe('the commands that may exceed the limit of waiting calls', () => {
  const renewal = { key: 'a "lock" \\', ifRevision: 7, renew: true };
  const transaction = (...steps: object[]) =>
    withAuthor(
      JSON.stringify({ type: 'transact', steps, request: { clientId: 'a', sequence: 1 } }),
      '["token","a"]',
    );

  const cases = [
    { title: 'the renewal of a plain lock', steps: [renewal], expected: true },
    {
      title: 'one with its members in another order',
      steps: [{ renew: true, ifRevision: 7, key: 'a' }],
      expected: true,
    },
    { title: 'a renewal with a second step', steps: [renewal, { key: 'b', value: 1 }], expected: false },
    { title: 'a condition', steps: [{ key: 'a', ifRevision: 7 }], expected: false },
    {
      title: 'a key that looks like a renewal',
      steps: [{ key: 'a","renew":true}]', value: 1 }],
      expected: false,
    },
    { title: 'a value that looks like a renewal', steps: [{ key: 'a', value: [renewal] }], expected: false },
  ];
  for (const { title, steps, expected } of cases)
    it(`${expected ? 'include' : 'exclude'} ${title}`, () => {
      expect(isUrgent(transaction(...steps))).to.equal(expected);
    });

  it('include a bounded number of renewals of plain locks, which leaves room for those of leases', () => {
    const pending = new PendingRequests(1);
    const open = (command: string) => pending.openWrite('commit', 0, extraCallsFor(command));
    for (let count = 0; count < 1 + 4_096; count += 1) open(transaction(renewal));
    expect(() => open(transaction(renewal))).to.throw('overloaded');
    expect(() => open('{"type":"renewLeases","ids":["1"]}')).not.to.throw();
  });
});
