import { expect } from 'chai';
import { DiskSpeed } from '../../../src/server/storage/logFiles.js';

function paceAfter(...writes: readonly (readonly [count: number, ms: number])[]): DiskSpeed {
  const pace = new DiskSpeed();
  for (const [count, ms] of writes) for (let write = 0; write < count; write += 1) pace.took(ms);
  return pace;
}

describe('which thread writes to the disk', () => {
  it('is another one until the disk has proved to be quick', () => {
    expect(paceAfter([31, 0.3]).isQuickFor(500)).to.equal(false);
    expect(paceAfter([32, 0.3]).isQuickFor(500)).to.equal(true);
  });

  it('is another one for a large group', () => {
    const pace = paceAfter([100, 0.3]);
    expect([pace.isQuickFor(256 * 1024), pace.isQuickFor(256 * 1024 + 1)]).to.deep.equal([true, false]);
  });

  for (const ms of [5, 20, 700])
    it(`is always another one for a disk that takes ${ms} ms`, () => {
      const pace = new DiskSpeed();
      for (let write = 0; write < 1000; write += 1) {
        pace.took(ms);
        expect(pace.isQuickFor(500), `after write ${write}`).to.equal(false);
      }
    });

  it('leaves no time for one write after the other when most take more than 2 ms', () => {
    const slow = [paceAfter([32, 0.3]), paceAfter([64, 5]), paceAfter([64, 5], [64, 0.3])];
    expect(slow.map(({ isSlow }) => isSlow)).to.deep.equal([false, true, false]);
  });

  it('is not another one because some writes had to wait for a core', () => {
    const mixed = Array.from({ length: 100 }, (): [number, number][] => [
      [2, 0.3],
      [1, 20],
    ]).flat();
    expect(paceAfter(...mixed).isQuickFor(500)).to.equal(true);
  });

  it('is another one after a stall, each time for four times as long', () => {
    const pace = paceAfter([32, 0.3]);
    for (const probation of [128, 512, 2048]) {
      pace.took(700);
      for (let write = 1; write < probation; write += 1) pace.took(0.3);
      expect(pace.isQuickFor(500), `one write before ${probation}`).to.equal(false);
      pace.took(0.3);
      expect(pace.isQuickFor(500), `after ${probation}`).to.equal(true);
    }
  });
});
