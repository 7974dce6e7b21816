import { InvalidArgumentError } from 'commander';
import { expect } from 'chai';
import { parseAge, parseDuration, parseInterval } from '../../src/cli/shared/duration.js';

describe('command line: an age', () => {
  it('has units from seconds to years, whose months and years are never too short', () => {
    const days = ['43200s', '720min', '36h', '2d', '2w', '6mo', '1y'].map(
      (text) => parseAge(text) / 86_400_000,
    );
    expect(days).to.deep.equal([0.5, 0.5, 1.5, 2, 14, 186, 366]);
  });

  it('is refused with a bare m where it deletes data, and only there', () => {
    for (const text of ['6m', '6 m'])
      expect(() => parseAge(text)).to.throw('6min for minutes, or 6mo for months');
    expect([parseInterval('1m'), parseAge('1h30m')]).to.deep.equal([60_000, 5_400_000]);
  });

  it('is refused without a known unit', () => {
    for (const text of ['6', '6M', '6ms', '1y6m', '6constructor'])
      expect(() => parseAge(text)).to.throw('the units are');
  });
});

describe('command line: a duration', () => {
  for (const [text, ms] of [
    ['500ms', 500],
    ['5s', 5_000],
    ['2m', 120_000],
    ['24h', 86_400_000],
    ['1d', 86_400_000],
    ['1.5s', 1_500],
    ['0.25m', 15_000],
    ['0ms', 0],
    ['007s', 7_000],
    ['1m', 60_000],
    ['1m30s', 90_000],
    ['90min', 5_400_000],
    ['5 seconds', 5_000],
    ['1w', 604_800_000],
  ] as const) {
    it(`${text} is ${ms} ms`, () => {
      expect(parseDuration(text)).to.equal(ms);
    });
  }

  it('without a unit counts seconds', () => {
    expect(parseDuration('10')).to.equal(10_000);
    expect(parseDuration('0.5')).to.equal(500);
  });

  for (const text of [
    '',
    ' ',
    's',
    ' 5s',
    '5s ',
    '-1s',
    '+1s',
    '5S',
    '1e3',
    '.5s',
    '5.s',
    '1,5s',
    '0x10',
    'Infinity',
    '1y6m',
    '1m30',
    '5s\n',
  ]) {
    it(`${JSON.stringify(text)} is refused with an example`, () => {
      expect(() => parseDuration(text)).to.throw(
        InvalidArgumentError,
        'Write a duration such as 500ms, 5s or 2m.',
      );
    });
  }
});
