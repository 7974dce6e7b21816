import { expect } from 'chai';
import { GroupCommit } from '../../src/driver/groupCommit.js';

/** Groups on a clock that stands still until it is told to go on; each turn of the event loop ends at once. */
class Groups {
  readonly sent: number[] = [];
  private readonly timers = new Set<{ readonly at: number; readonly run: () => void }>();
  private nowMs = 0;
  private underWay = 0;
  private held = 0;
  /** While this process is busy no idle time passes. */
  isBusy = false;
  private idleMs = 0;
  intervalMs = Infinity;
  readonly commit = new GroupCommit<number>(
    {
      clock: {
        now: () => this.nowMs,
        schedule: (delayMs, run) => {
          const timer = { at: this.nowMs + delayMs, run };
          this.timers.add(timer);
          return () => void this.timers.delete(timer);
        },
      },
      idleMs: () => this.idleMs,
      groupIntervalMs: () => this.intervalMs,
    },
    ({ length }) => {
      this.sent.push(length);
      this.held -= length;
      this.underWay += length;
    },
  );

  /** Lets this many clients ask, one after another. */
  ask(count: number): void {
    for (let client = 0; client < count; client += 1) {
      this.held += 1;
      this.commit.add(client);
    }
  }

  /** All but `remaining` of the requests that were sent are answered. */
  answer(remaining = 0): void {
    this.underWay = remaining;
    this.commit.answered(remaining);
  }

  /** Everything that was sent is answered, and all its clients ask again. */
  round(): void {
    const clients = this.sent.at(-1) ?? 0;
    this.answer();
    this.ask(clients);
  }

  /** Whether a group is held back although the one before it is done. */
  get waitsForClients(): boolean {
    return this.held > 0 && this.underWay === 0;
  }

  pass(ms: number): void {
    const end = this.nowMs + ms;
    if (!this.isBusy) this.idleMs += ms;
    for (;;) {
      const [next] = [...this.timers].sort((a, b) => a.at - b.at);
      if (next === undefined || next.at > end) break;
      this.timers.delete(next);
      this.nowMs = next.at;
      next.run();
    }
    this.nowMs = end;
  }

  get isIdle(): boolean {
    return this.timers.size === 0;
  }
}

describe('group commit', () => {
  it('sends groups at the given interval while earlier ones are in flight', () => {
    const groups = new Groups();
    groups.intervalMs = 3;
    groups.ask(3);
    groups.pass(2);
    expect(groups.sent).to.deep.equal([1]);
    groups.pass(1);
    expect(groups.sent).to.deep.equal([1, 2]);
  });

  it('a single client never waits', () => {
    const groups = new Groups();
    groups.ask(1);
    for (let round = 0; round < 5; round += 1) groups.round();
    expect(groups.sent).to.deep.equal([1, 1, 1, 1, 1, 1]);
    expect(groups.isIdle).to.equal(true);
  });

  it('clients that would alternate share every commit after the first two', () => {
    const groups = new Groups();
    groups.ask(1);
    groups.ask(7);
    expect(groups.sent, 'the others wait for the group before them').to.deep.equal([1]);
    groups.round();
    expect(groups.sent).to.deep.equal([1, 8]);
    for (let round = 0; round < 3; round += 1) groups.round();
    expect(groups.sent).to.deep.equal([1, 8, 8, 8, 8]);
  });

  it('a group that is not answered holds back the next one for 20 ms at most', () => {
    const groups = new Groups();
    groups.ask(3);
    groups.pass(19);
    expect(groups.sent).to.deep.equal([1]);
    groups.pass(1);
    expect(groups.sent).to.deep.equal([1, 2]);
    groups.answer(2);
    groups.ask(1);
    expect(groups.sent, 'part of it is not answered yet').to.deep.equal([1, 2]);
    groups.answer();
    expect(groups.sent).to.deep.equal([1, 2]);
    groups.pass(2);
    expect(groups.sent).to.deep.equal([1, 2, 1]);
  });

  it('clients that stay away cost two milliseconds, and then a number of groups do not wait for them', () => {
    const groups = new Groups();
    groups.ask(1);
    groups.ask(9);
    groups.round();
    groups.answer();
    groups.ask(1);
    expect(groups.sent).to.deep.equal([1, 10]);
    groups.pass(2);
    expect(groups.sent).to.deep.equal([1, 10, 1]);
    groups.ask(2);
    expect(groups.sent, 'it waits for the group before it').to.deep.equal([1, 10, 1]);
    groups.answer();
    expect(groups.sent, 'but not for the client that has just been answered').to.deep.equal([1, 10, 1, 2]);
  });

  it('rarely waits for an occasional client alongside a busy one', () => {
    const groups = new Groups();
    let waits = 0;
    groups.ask(1);
    for (let round = 0; round < 5_000; round += 1) {
      if (round % 10 === 0) groups.ask(1);
      groups.answer();
      groups.ask(1);
      if (!groups.waitsForClients) continue;
      waits += 1;
      groups.pass(2);
    }
    expect(waits).to.be.within(1, 50);
  });

  it('waits on while an eighth of the clients comes back every two milliseconds', () => {
    const groups = new Groups();
    groups.ask(1);
    groups.ask(15);
    groups.round();
    groups.answer();
    groups.ask(1);
    for (let count = 0; count < 7; count += 1) {
      groups.ask(2);
      groups.pass(2);
    }
    expect(groups.sent).to.deep.equal([1, 16]);
    groups.ask(1);
    expect(groups.sent).to.deep.equal([1, 16, 16]);
    groups.pass(10);
    groups.answer();
    groups.ask(2);
    expect(groups.waitsForClients).to.equal(true);
    groups.pass(10);
    expect(groups.sent, 'too few').to.deep.equal([1, 16, 16, 2]);
  });

  for (const { groupMs, windowMs } of [
    { groupMs: 6, windowMs: 6 },
    { groupMs: 15, windowMs: 10 },
  ])
    it(`waits ${windowMs} ms for the clients of a group that took ${groupMs} ms`, () => {
      const groups = new Groups();
      groups.ask(16);
      groups.round();
      groups.pass(groupMs);
      groups.answer();
      groups.ask(1);
      groups.pass(windowMs - 1);
      expect(groups.sent).to.deep.equal([1, 16]);
      groups.pass(1);
      expect(groups.sent).to.deep.equal([1, 16, 1]);
    });

  it('goes on waiting for clients after a few of them have been late', () => {
    const groups = new Groups();
    groups.ask(16);
    groups.round();
    groups.answer();
    groups.ask(14);
    groups.pass(4);
    groups.ask(2);
    groups.pass(3);
    groups.round();
    expect(groups.sent).to.deep.equal([1, 16, 14, 16]);
  });

  it('does not wait for the clients of a group that ended long ago', () => {
    const groups = new Groups();
    groups.ask(16);
    groups.round();
    groups.answer();
    groups.pass(20);
    groups.ask(1);
    expect(groups.sent).to.deep.equal([1, 16, 1]);
  });

  /** Of two clients one always comes back a millisecond after the other, and an answer takes 0.4 ms. */
  function waitsForTheSecond(groups: Groups): number {
    let waits = 0;
    groups.ask(2);
    groups.answer();
    groups.ask(1);
    for (let round = 0; round < 200; round += 1) {
      groups.pass(0.4);
      groups.answer();
      groups.ask(1);
      if (groups.waitsForClients) waits += 1;
      groups.pass(1);
      groups.ask(1);
    }
    return waits;
  }

  it('stops to wait where that takes longer than twice the time until the answer', () => {
    expect(waitsForTheSecond(new Groups())).to.be.within(1, 20);
  });

  it('does not count the time in which this process has other work', () => {
    const groups = new Groups();
    groups.isBusy = true;
    expect(waitsForTheSecond(groups)).to.equal(200);
  });

  it('flush sends what is held; clear forgets it', () => {
    const groups = new Groups();
    groups.ask(3);
    groups.commit.flush();
    expect(groups.sent).to.deep.equal([1, 2]);
    groups.ask(3);
    groups.commit.clear();
    groups.pass(100);
    expect(groups.sent).to.deep.equal([1, 2]);
    groups.ask(1);
    expect(groups.sent).to.deep.equal([1, 2, 1]);
  });
});
