import { expect } from 'chai';
import { decodeRequest } from '../../../src/server/peers/messageCodec.js';
import { encodeRequest } from '../../../src/server/peers/frames.js';
import type { SendOutcome, Transport } from '../../../src/driver/transport.js';
import { LEVEL } from '../../../src/protocol/levels.js';
import type { AppendEntries, RequestMessage, Sender } from '../../../src/raft/types.js';
import { Levels } from '../../../src/server/upgrade/levels.js';
import { messageOf } from '../../../src/util/errors.js';
import { parseMethodCall, serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';

const AFTER_MS = 10_000;
const SILENCE_MS = 2_000;
const newer: Sender = {
  roster: '',
  cluster: null,
  directory: '',
  standing: 'voter',
  starts: 0,
  run: '',
  level: LEVEL + 1,
};
const older: Sender = { ...newer, level: LEVEL };
const asking: RequestMessage = { type: 'preVote', from: 0, to: 1, term: 1, lastLogIndex: 0, lastLogTerm: 0 };

/** Server 0 of three, in a release that adds a feature level. Its peers answer as the test says. */
class Watch {
  nowMs = 0;
  readonly level = { current: LEVEL };
  readonly warnings: string[] = [];
  readonly levels: Levels;

  constructor(highest = LEVEL + 1) {
    this.levels = new Levels({
      raft: { id: 0, servers: [0, 1, 2] },
      lowest: LEVEL,
      highest,
      ...{ level: this.level, afterMs: AFTER_MS, silenceMs: SILENCE_MS, nowMs: () => this.nowMs },
      fenced: (_peer, reason) => this.warnings.push(reason),
    });
  }

  /** This peer's answer as it reaches the core; without a sender the request fails. */
  ask(peer: number, sender?: Sender): SendOutcome | undefined {
    const response = { type: 'preVoteResponse', from: peer, to: 0, term: 1, granted: true } as const;
    const outcome = sender === undefined ? { failure: 'down' } : { response: { ...response, sender } };
    let passed: SendOutcome | undefined;
    const send: Transport['send'] = (_request, done) => {
      done(outcome);
      return () => undefined;
    };
    const transport = this.levels.watching({ send, disconnect: () => undefined, close: () => undefined });
    transport.send(
      { ...asking, to: peer },
      (each) => (passed = each),
      () => undefined,
    );
    return passed;
  }

  /** These peers answer every second, for this many seconds. */
  run(seconds: number, ...senders: readonly Sender[]): void {
    for (let second = 0; second < seconds; second += 1) {
      this.nowMs += 1_000;
      senders.forEach((sender, at) => this.ask(at + 1, sender));
    }
  }
}

describe('the wait for a level', () => {
  it('ends when all servers have reported it for the whole time', () => {
    const watch = new Watch();
    watch.run(10, newer, newer);
    expect(watch.levels.risesInMs).to.equal(1_000);
    expect(watch.levels.tooLow(7).message).to.include('it rises in 1 s');
    watch.run(1, newer, newer);
    expect(watch.levels.risesInMs).to.equal(0);
  });

  for (const { title, senders } of [
    { title: 'with a majority', senders: [newer, older] },
    { title: 'without a server that was never heard', senders: [newer] },
  ])
    it(`does not end ${title}`, () => {
      const watch = new Watch();
      watch.run(20, ...senders);
      expect([watch.levels.risesInMs, watch.levels.heldBackBy]).to.deep.equal([undefined, [2]]);
    });

  it('does not end while a server is down, and goes on when it is back at once', () => {
    const watch = new Watch();
    watch.run(20, newer, newer);
    watch.ask(2);
    expect(watch.levels.risesInMs).to.equal(undefined);
    watch.run(1, newer, newer);
    expect(watch.levels.risesInMs).to.equal(0);
  });

  it('starts again after a long silence', () => {
    const watch = new Watch();
    watch.run(20, newer, newer);
    watch.run(3, newer);
    watch.run(1, newer, newer);
    expect(watch.levels.risesInMs).to.equal(AFTER_MS);
  });

  it('does not exist in a release with one level, even before the log is applied', () => {
    const watch = new Watch(LEVEL);
    watch.level.current = 0;
    watch.run(20, older);
    expect([watch.levels.risesInMs, watch.levels.heldBackBy]).to.deep.equal([undefined, []]);
  });
});

describe('an older release', () => {
  const receive = ({ levels }: Watch, sender: Sender | undefined): unknown => {
    let answer = 'nothing';
    try {
      levels.receiving(() => (answer = 'accepted'))({ ...asking, from: 2, to: 0, sender }, () => undefined);
    } catch (error) {
      return messageOf(error);
    }
    return answer;
  };

  for (const level of [undefined, 1, 5])
    it(`of level ${level ?? 0} is refused in both directions with the way to upgrade, whatever the cluster's level is`, () => {
      const watch = new Watch(LEVEL);
      watch.level.current = 0;
      const sender = { ...older, level };
      const way = /server 2 runs an older release.* stop all servers/;
      expect(receive(watch, sender)).to.match(way);
      expect(watch.ask(2, sender)).to.have.property('failure').that.matches(way);
      expect(() => watch.levels.requireUnfenced(2)).to.throw(way);
      expect([watch.levels.fencedPeers, watch.warnings.length]).to.deep.equal([[2], 1]);
      expect([receive(watch, older), watch.levels.fencedPeers]).to.deep.equal(['accepted', []]);
    });

  it('is not assumed behind a request that was written by hand', () => {
    const watch = new Watch(LEVEL);
    expect([receive(watch, undefined), watch.levels.fencedPeers]).to.deep.equal(['accepted', []]);
  });

  it('takes part until the level rises; then its answers count as lost', () => {
    const watch = new Watch();
    expect(watch.ask(2, older)).to.have.property('response');
    watch.level.current = LEVEL + 1;
    expect(watch.ask(2, older))
      .to.have.property('failure')
      .that.includes(`lacks feature level ${LEVEL + 1}`);
    expect(watch.ask(2, newer)).to.have.property('response');
  });

  for (const [level, kind] of [
    [1, 'level'],
    [2, 'level2'],
    [7, 'level7'],
  ] as const)
    it(`gets the entry that raises the level to ${level} under a kind that it refuses`, async () => {
      const entry = {
        term: 1,
        index: 1,
        kind: 'command',
        command: `{"type":"raiseLevel","level":${level}}`,
      } as const;
      const append: AppendEntries = {
        ...{ type: 'appendEntries', from: 0, to: 1, term: 1, prevLogIndex: 0, prevLogTerm: 0 },
        ...{ entries: [entry], leaderCommit: 0, hasQuorum: true, sequence: 1, readRound: 0 },
      };
      const [frame] = parseMethodCall(serializeMethodCall('m', [await encodeRequest(append)])).params;
      expect(Buffer.from(frame as Uint8Array).toString()).to.include(`"kind":"${kind}"`);
      expect(decodeRequest(JSON.stringify({ ...append, entries: [{ ...entry, kind }] }))).to.deep.equal(
        append,
      );
      const later = JSON.stringify({ ...append, entries: [{ ...entry, kind: `level${LEVEL + 1}` }] });
      expect(() => decodeRequest(later)).to.throw('kind of entry is unknown');
    });
});
