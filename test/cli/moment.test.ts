import { mock } from 'node:test';
import { expect } from 'chai';
import { InvalidArgumentError } from 'commander';
import { parseMoment } from '../../src/cli/shared/moment.js';

describe('a moment on the command line', () => {
  for (const [text, moment] of [
    ['120', 120],
    ['2020-12-01T15:00Z', '2020-12-01T15:00:00.000Z'],
    ['2020-12-01T15:00:01,250000000+02:00', '2020-12-01T13:00:01.250Z'],
    ['2020-12-01 15:00:01 -0800', '2020-12-01T23:00:01.000Z'],
    ['2020-12-01 15:00', new Date(2020, 11, 1, 15).toISOString()],
    ['2020-12-01', new Date(2020, 11, 1).toISOString()],
  ] as const)
    it(`may be ${text}`, () => expect(parseMoment(text)).to.equal(moment));

  for (const age of ['1.5h', '1h30m', '1h 30min ago', '90 minutes ago'])
    it(`may be the age ${age}`, () => {
      const began = Date.now();
      expect(new Date(parseMoment(age)).getTime() + 5_400_000).to.be.within(began, Date.now());
    });

  it('may be a time of today or yesterday', () => {
    mock.timers.enable({ apis: ['Date'], now: new Date(2020, 11, 1, 12) });
    try {
      expect(parseMoment('9:05')).to.equal(new Date(2020, 11, 1, 9, 5).toISOString());
      expect(parseMoment('yesterday 15:00:30')).to.equal(new Date(2020, 10, 30, 15, 0, 30).toISOString());
      expect(() => parseMoment('15:00')).to.throw('"yesterday 15:00"');
    } finally {
      mock.timers.reset();
    }
  });

  for (const text of [
    '',
    '-1',
    '1.5',
    '2x',
    'yesterday',
    '2020-02-30',
    '2020-13-01',
    '2020-12-01T25:00',
    '9999-01-01',
    '9'.repeat(20),
  ])
    it(`may not be "${text}"`, () => expect(() => parseMoment(text)).to.throw(InvalidArgumentError));
});
