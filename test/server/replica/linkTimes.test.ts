import { expect } from 'chai';
import { LinkTimes } from '../../../src/server/replica/linkTimes.js';
import { requests } from '../peers/requests.js';

describe('the window towards a follower', () => {
  let nowMs: number;
  let times: LinkTimes;

  beforeEach(() => {
    nowMs = 0;
    times = new LinkTimes(() => nowMs);
  });

  function answer(ms: number, to = 1, outcome = 'answered'): void {
    const startedAt = nowMs;
    nowMs += ms;
    times.requestEnded({ request: { ...requests.heartbeat, to }, startedAt }, outcome);
  }

  it('grows with the round trip, beyond a millisecond', () => {
    const windows = [0.9, 1.5, 2.3, 5, 20, 300].map((ms, peer) => {
      answer(ms, peer);
      return times.windowOf(peer);
    });
    expect(windows).to.deep.equal([1, 2, 3, 5, 8, 8]);
    expect(times.windowOf(9)).to.equal(1);
  });

  it('has no more appends than the disk can sync in a round trip', () => {
    nowMs = 10;
    times.persisted({ startedAt: 0 });
    answer(8, 1);
    answer(20, 2);
    expect([times.windowOf(1), times.windowOf(2)]).to.deep.equal([1, 2]);
  });

  it('stays closed while load delays most answers, and opens when the link has become slow', () => {
    answer(0.4);
    while (nowMs < 15_000) answer(50);
    expect(times.windowOf(1)).to.equal(1);
    while (nowMs < 21_000) answer(50);
    expect(times.windowOf(1)).to.equal(8);
  });

  it('closes when a request fails', () => {
    answer(20);
    answer(500, 1, 'failed');
    expect(times.windowOf(1)).to.equal(1);
  });

  it('shortens the wait between groups only if a majority needs a distant follower', () => {
    answer(0.3, 1);
    answer(24, 2);
    expect(times.groupIntervalMs()).to.equal(Infinity);
    answer(24, 3);
    answer(40, 4);
    expect(times.groupIntervalMs()).to.equal(3);
  });
});
