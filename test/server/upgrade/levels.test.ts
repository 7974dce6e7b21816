import { expect } from 'chai';
import { decodeRequest, decodeResponse, encodeMessage } from '../../../src/server/peers/messageCodec.js';
import { messageXml } from '../../../src/server/peers/messageXml.js';
import type { SendOutcome, Transport } from '../../../src/driver/transport.js';
import { LEVEL } from '../../../src/protocol/levels.js';
import type { AppendEntries, RequestMessage, ResponseMessage, Sender } from '../../../src/raft/types.js';
import { sentEntry } from '../../../src/server/upgrade/entryKinds.js';
import { Levels } from '../../../src/server/upgrade/levels.js';
import { serializeValue } from '../../../src/wire/xmlrpc/index.js';

const AFTER_MS = 10_000;
const SILENCE_MS = 2_000;
const older: Sender = { roster: '', cluster: null, directory: '', standing: 'voter', starts: 0, run: '' };
const levelOne: Sender = { ...older, level: 1 };
const newer: Sender = { ...older, level: LEVEL };
const asking: RequestMessage = { type: 'preVote', from: 0, to: 1, term: 1, lastLogIndex: 0, lastLogTerm: 0 };

/** Server 0 of three, whose peers answer as the test says. */
class Watch {
  nowMs = 0;
  readonly level = { current: 0 };
  readonly warnings: string[] = [];
  readonly levels: Levels;

  constructor(hasDirectory = false) {
    this.levels = new Levels({
      raft: { id: 0, servers: [0, 1, 2], hasDirectory },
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
  let watch: Watch;
  const due = (): unknown => [watch.levels.risesInMs, watch.levels.heldBackBy];
  beforeEach(() => (watch = new Watch(true)));

  it('ends when all servers have reported it for the whole time', () => {
    watch.run(3, newer, older);
    watch.run(10, newer, newer);
    expect(due()).to.deep.equal([1_000, []]);
    watch.run(1, newer, newer);
    expect(due()).to.deep.equal([0, []]);
  });

  it('leads to the lowest level that all servers report', () => {
    watch.run(11, newer, levelOne);
    expect([watch.levels.due, watch.levels.heldBackBy]).to.deep.equal([1, [2]]);
    watch.level.current = 1;
    expect([watch.levels.due, due()]).to.deep.equal([undefined, [undefined, [2]]]);
    watch.run(10, newer, newer);
    expect(watch.levels.due).to.equal(undefined);
    watch.run(1, newer, newer);
    expect(watch.levels.due).to.equal(LEVEL);
  });

  it('quietly ends at level 1 in memory, unless an older version has taken part', () => {
    const inMemory = new Watch();
    inMemory.run(11, newer, newer);
    expect(inMemory.levels.due).to.equal(1);
    inMemory.level.current = 1;
    const { isAwaited, risesInMs, heldBackBy } = inMemory.levels;
    expect([inMemory.levels.due, isAwaited, risesInMs, heldBackBy]).to.deep.equal([
      undefined,
      false,
      undefined,
      [],
    ]);
    inMemory.run(1, newer, levelOne);
    inMemory.run(11, newer, newer);
    expect(inMemory.levels.due).to.equal(LEVEL);
  });

  it('is explained to a caller that needs the level', () => {
    const messageFor = (level: number): string => watch.levels.tooLow('this', level).message;
    watch.run(4, newer, levelOne);
    expect(messageFor(1)).to.include('level 1, and the cluster is at level 0; it rises in 7 s');
    expect(messageFor(2)).to.include('level 2, and the cluster is at level 0; it waits for server 2');
  });

  it('does not end with a majority', () => {
    watch.run(20, newer, older);
    expect(due()).to.deep.equal([undefined, [2]]);
  });

  it('does not end without a server that was never heard', () => {
    watch.run(20, newer);
    expect(due()).to.deep.equal([undefined, [2]]);
  });

  it('does not end while a server is down, and goes on when it is back at once', () => {
    watch.run(20, newer, newer);
    watch.ask(1);
    expect(due()).to.deep.equal([undefined, [1]]);
    watch.run(1, newer, newer);
    expect(due()).to.deep.equal([0, []]);
  });

  it('starts again after a long silence', () => {
    watch.run(20, newer, newer);
    watch.run(3, newer);
    expect(due()).to.deep.equal([undefined, [2]]);
    watch.run(1, newer, newer);
    expect(due()).to.deep.equal([AFTER_MS, []]);
  });

  it('is news only in an upgrade, or when it is overdue', () => {
    watch.run(10, newer);
    expect(watch.levels.isAwaited).to.equal(false);
    watch.run(1, newer);
    expect(watch.levels.isAwaited).to.equal(true);
    const upgraded = new Watch();
    upgraded.run(1, older);
    expect(upgraded.levels.isAwaited).to.equal(true);
  });
});

describe('an older version', () => {
  it('takes part until the level rises; then its answers count as lost, with one warning', () => {
    const watch = new Watch();
    expect(watch.ask(1, older)).to.have.property('response');
    watch.level.current = 1;
    for (const outcome of [watch.ask(1, older), watch.ask(1, older)])
      expect(outcome).to.have.property('failure');
    expect(watch.warnings).to.have.lengthOf(1);
    expect(watch.levels.fencedPeers).to.deep.equal([1]);
    expect(watch.ask(1, newer)).to.have.property('response');
    expect(watch.levels.fencedPeers).to.deep.equal([]);
  });

  it('of level 1 is fenced at level 2', () => {
    const watch = new Watch();
    watch.level.current = 1;
    expect(watch.ask(1, levelOne)).to.have.property('response');
    watch.level.current = 2;
    expect(watch.ask(1, levelOne)).to.have.property('failure');
  });

  it('is remembered by servers in memory that never met it', () => {
    const first = new Watch();
    const last = new Watch();
    first.ask(1, older);
    expect(last.levels.canDowngrade).to.equal(false);
    last.levels.heard(decodeRequest(encodeMessage(first.levels.marked({ ...asking, sender: newer }))));
    expect(last.levels.canDowngrade).to.equal(true);
  });

  it('does not delay revisions in memory if that version supports them', () => {
    const watch = new Watch();
    watch.ask(1, { ...older, level: 2 });
    const mark = () => watch.levels.marked({ ...asking, sender: newer }).sender.isUpgrading;
    expect([2, 3].map((level) => watch.levels.risesOnDemandTo(level))).to.deep.equal([true, false]);
    expect(mark()).to.equal(undefined);
    watch.level.current = 2;
    expect(mark()).to.equal(true);
  });

  it('of level 5 lets a new cluster begin at that level, even if only a peer of the leader has heard from it', () => {
    const peer = new Watch(true);
    const leader = new Watch(true);
    peer.ask(1, { ...older, level: 5 });
    leader.levels.heard(decodeRequest(encodeMessage(peer.levels.marked({ ...asking, sender: newer }))));
    expect(leader.levels.initialIn({ configuration: { index: 1 } })).to.equal(5);
  });

  it('is told from a newer one by the level in its messages', () => {
    const answer: ResponseMessage = {
      type: 'preVoteResponse',
      from: 1,
      to: 0,
      term: 1,
      granted: true,
      sender: older,
    };
    expect(decodeResponse(encodeMessage({ ...answer, sender: newer })).sender).to.deep.equal(newer);
    expect(decodeResponse(encodeMessage(answer)).sender).to.deep.equal(older);
  });

  for (const [level, kind] of [
    [1, 'level'],
    [2, 'level2'],
    [3, 'level3'],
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
      expect(serializeValue(await messageXml(append))).to.include(`"kind":"${kind}"`);
      expect(decodeRequest(JSON.stringify({ ...append, entries: [sentEntry(entry)] }))).to.deep.equal(append);
      const later = JSON.stringify({ ...append, entries: [{ ...entry, kind: `level${LEVEL + 1}` }] });
      expect(() => decodeRequest(later)).to.throw('kind of entry is unknown');
    });
});
