import { expect } from 'chai';
import {
  type DateMark,
  doubtfulRanges,
  revisionAt,
  revisionSurelyBefore,
} from '../../../src/server/stateMachine/historyDates.js';

/** Marks at the revisions 10, 20, 30 and so on, each for the 5 ms before its time. */
const marksAt = (...times: number[]) => times.map((atMs, at): DateMark => [10 * (at + 1), atMs, atMs - 5]);
const doubtsAt = (marks: DateMark[], timeMs: number) =>
  doubtfulRanges(marks, timeMs).map(({ until }) => until);

describe('the timestamps of a history', () => {
  it('leave a doubt only between a write and its timestamp', () => {
    const marks = marksAt(100, 200);
    expect([100, 195, 196, 200].map((ms) => doubtsAt(marks, ms))).to.deep.equal([[], [], [20], []]);
  });

  it('leave a doubt back to the previous timestamp if the leader has not seen the write arrive', () => {
    const marks: DateMark[] = [...marksAt(100, 200), [30, 900, 0]];
    expect([150, 201, 900].map((ms) => doubtsAt(marks, ms))).to.deep.equal([[], [30], []]);
  });

  for (const [error, wrongMs] of [
    ['behind', 10],
    ['ahead', 9_000],
  ] as const) {
    const marks = marksAt(100, 200, wrongMs, 400, 500);

    it(`keep their right times around a clock that was ${error}, and doubt the write with the wrong time`, () => {
      expect([150, 250, 450, 550].map((ms) => revisionAt(marks, ms))).to.deep.equal([10, 20, 40, 50]);
      expect(doubtsAt(marks, 350)).to.deep.equal([30]);
    });

    it(`let no version expire early because a clock was ${error}`, () => {
      expect([50, 250, 399].map((ms) => revisionSurelyBefore(marks, ms))).to.deep.equal([0, 20, 20]);
    });
  }
});
