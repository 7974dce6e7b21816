import { expect } from 'chai';
import { WallClock } from '../../../src/server/replica/wallClock.js';

const HOUR_MS = 3_600_000;

describe('the wall clock of the history', () => {
  /** The interval in hours, for a server whose clock shows 100 hours at first. */
  function clockWith(...peerHours: number[]) {
    let wallMs = 100 * HOUR_MS;
    let monotonicMs = 0;
    const clock = new WallClock(
      () => wallMs,
      () => monotonicMs,
    );
    peerHours.forEach((hours, peer) => clock.heard(peer, hours * HOUR_MS));
    return (wallHours = 100, elapsedHours = 0) => {
      wallMs = wallHours * HOUR_MS;
      monotonicMs = elapsedHours * HOUR_MS;
      return Object.values(clock.now()).map((ms) => ms / HOUR_MS);
    };
  }

  for (const { title, wallMs, monotonicMs, quietMs } of [
    { title: 'within a millisecond', wallMs: 0, monotonicMs: 0.5, quietMs: 0 },
    { title: 'after a pause', wallMs: 700, monotonicMs: 699.5, quietMs: 699 },
    { title: 'after a jump ahead', wallMs: HOUR_MS, monotonicMs: 700, quietMs: 699 },
    { title: 'after a jump back', wallMs: -HOUR_MS, monotonicMs: 700, quietMs: 0 },
  ])
    it(`does not overstate the time since the last entry, ${title}`, () => {
      let now = { wallMs: 0, monotonicMs: 0 };
      const clock = new WallClock(
        () => now.wallMs,
        () => now.monotonicMs,
      );
      clock.noteApplied();
      now = { wallMs, monotonicMs };
      expect(clock.quietMs).to.equal(quietMs);
    });

  it('follows the majority of the clocks', () => {
    expect(clockWith(40, 40)()).to.deep.equal([40, 40]);
    expect(clockWith(100, 900)()).to.deep.equal([100, 100]);
  });

  it('covers both sides of a tie, and ignores the delay of a message', () => {
    expect(clockWith(40)()).to.deep.equal([40, 100]);
    expect(clockWith(100, 900, 900)()).to.deep.equal([100, 900]);
    expect(clockWith(99.999, 99.999)()).to.deep.equal([100, 100]);
  });

  it('doubts a jump until it is corrected, or has lasted for an hour', () => {
    const at = clockWith();
    expect([at(40), at(100), at(900), at(902, 2)]).to.deep.equal([
      [40, 100],
      [100, 100],
      [100, 900],
      [902, 902],
    ]);
  });

  it('forgets the clocks of silent peers', () => {
    expect(clockWith(40, 40)(101, 1)).to.deep.equal([101, 101]);
  });
});
