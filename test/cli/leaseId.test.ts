import { expect } from 'chai';
import { parseLeaseId } from '../../src/cli/data/leaseCommand.js';

describe('command line: a lease id', () => {
  for (const [text, id] of [
    ['10', '10'],
    ['1234567890123456', '1234567890123456'],
    ['9223372036854775807', '9223372036854775807'],
    ['2fe589271b5380e7', '3451315490504540391'],
    ['2FE589271B5380E7', '3451315490504540391'],
    ['0x10', '16'],
    ['0000000000000010', '16'],
    ['7fffffffffffffff', '9223372036854775807'],
  ] as const)
    it(`is ${id} if written as ${text}`, () => expect(parseLeaseId(text).id).to.equal(id));

  for (const text of [
    '',
    '0',
    '0x',
    '0x0',
    '010',
    '-1',
    'lease',
    '1.5',
    '8000000000000000a',
    'ffffffffffffffff',
    '9223372036854775808',
  ])
    it(`cannot be ${JSON.stringify(text)}`, () => expect(() => parseLeaseId(text)).to.throw('Write the id'));
});
