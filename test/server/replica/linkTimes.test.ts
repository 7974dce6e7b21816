import { expect } from 'chai';
import type { AppendEntries } from '../../../src/raft/types.js';
import { LinkTimes } from '../../../src/server/replica/linkTimes.js';
import { requests } from '../peers/requests.js';

describe('the window towards a follower', () => {
  let nowMs: number;
  let times: LinkTimes;

  beforeEach(() => {
    nowMs = 0;
    times = new LinkTimes(() => nowMs);
  });

  function heartbeat(ms: number, to = 1, outcome = 'answered'): void {
    const startedAt = nowMs;
    nowMs += ms;
    times.requestEnded({ request: { ...requests.heartbeat, to }, startedAt }, outcome);
  }

  function appendAnswered(startedAt: number, to = 1): void {
    const entries = [{ term: 3, index: 5, kind: 'command', command: 'x' }] as const;
    const request = { ...requests.appendEntries, entries, to } as AppendEntries;
    times.requestEnded({ request, startedAt }, 'answered');
  }

  /** Enough appends to open the window, one after another, to a follower whose disk takes no time. */
  function answer(ms: number, to = 1): void {
    for (let append = 0; append < 16; append += 1) {
      const startedAt = nowMs;
      nowMs += ms;
      appendAnswered(startedAt, to);
    }
  }

  /**
   * Keeps the window full for 200 appends, and returns how long each took.
   * @param intervalMs the follower's answers are at least this far apart
   */
  function fillWindow(link: { roundTripMs: number; syncMs: number; intervalMs?: number }): number[] {
    const { roundTripMs, syncMs, intervalMs = syncMs } = link;
    const inFlight: number[] = [];
    heartbeat(roundTripMs);
    return Array.from({ length: 200 }, () => {
      while (inFlight.length < times.windowOf(1)) inFlight.push(nowMs);
      const startedAt = inFlight.shift() ?? expect.fail();
      nowMs = Math.max(startedAt + roundTripMs + syncMs, nowMs + intervalMs);
      appendAnswered(startedAt);
      return nowMs - startedAt;
    });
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

  for (const { syncMs, window } of [
    { syncMs: 1, window: 8 },
    { syncMs: 8, window: 3 },
    { syncMs: 50, window: 1 },
  ])
    it(`is ${window} at a round trip of 20 ms if the follower syncs in ${syncMs} ms, so that no append queues there`, () => {
      expect(fillWindow({ roundTripMs: 20, syncMs }).at(-1)).to.equal(20 + syncMs);
      expect(times.windowOf(1)).to.equal(window);
    });

  it("follows a change of the follower's disk, but not a single pause", () => {
    fillWindow({ roundTripMs: 20, syncMs: 1 });
    const startedAt = nowMs;
    nowMs += 300;
    appendAnswered(startedAt);
    expect(times.windowOf(1)).to.equal(8);
    expect(fillWindow({ roundTripMs: 20, syncMs: 30 })[15]).to.equal(50);
    fillWindow({ roundTripMs: 20, syncMs: 1 });
    fillWindow({ roundTripMs: 20, syncMs: 1 });
    fillWindow({ roundTripMs: 20, syncMs: 1 });
    expect(times.windowOf(1)).to.equal(8);
  });

  it('closes behind a proxy that passes on one request at a time', () => {
    const appendsMs = fillWindow({ roundTripMs: 20, syncMs: 1, intervalMs: 21 });
    expect(appendsMs.filter((ms) => ms > 21)).to.have.length.below(5);
  });

  it('stays closed while load delays most answers, and opens when the link has become slow', () => {
    answer(0.4);
    while (nowMs < 15_000) answer(50);
    expect(times.windowOf(1)).to.equal(1);
    while (nowMs < 21_000) answer(50);
    expect(times.windowOf(1)).to.equal(8);
  });

  it('closes when a request fails, and does not open for the answer to its repetition', () => {
    answer(20);
    heartbeat(500, 1, 'failed');
    expect(times.windowOf(1)).to.equal(1);
    appendAnswered(nowMs - 200);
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
