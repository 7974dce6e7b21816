import { expect } from 'chai';
import { systemDefer } from '../../../src/node/clock.js';
import {
  decodeRequest,
  decodeResponse,
  encodeMessage,
  sentEntry,
} from '../../../src/server/peers/messageCodec.js';
import { messageXml } from '../../../src/server/peers/messageXml.js';
import type { SendOutcome, Transport } from '../../../src/node/transport.js';
import { defaultRaftConfig } from '../../../src/raft/config.js';
import type { AppendEntries, RequestMessage, ResponseMessage, Sender } from '../../../src/raft/types.js';
import { LevelledNode } from '../../../src/server/upgrade/levelledNode.js';
import { Levels } from '../../../src/server/upgrade/levels.js';
import { encodePut } from '../../../src/server/stateMachine/commandText.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { MemoryStorage } from '../../../src/server/storage/storage.js';
import { serializeValue } from '../../../src/wire/xmlrpc/index.js';
import { ManualTicker } from '../../support/manualParts.js';
import { eventually, PuppetPeers } from '../api/service.js';

const AFTER_MS = 10_000;
const SILENCE_MS = 2_000;
const older: Sender = { roster: '', cluster: null, directory: '', standing: 'voter', starts: 0, run: '' };
const newer: Sender = { ...older, level: 1 };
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
  beforeEach(() => (watch = new Watch()));

  it('ends when all servers have reported it for the whole time', () => {
    watch.run(3, newer, older);
    watch.run(10, newer, newer);
    expect(due()).to.deep.equal([1_000, []]);
    watch.run(1, newer, newer);
    expect(due()).to.deep.equal([0, []]);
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

  it('is remembered by servers in memory that never met it', () => {
    const [first, last] = [new Watch(), new Watch()];
    first.ask(1, older);
    expect(last.levels.canDowngrade).to.equal(false);
    last.levels.heard(decodeRequest(encodeMessage(first.levels.marked({ ...asking, sender: newer }))));
    expect(last.levels.canDowngrade).to.equal(true);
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

  it('gets the entry that raises the level under a kind that it refuses', async () => {
    const entry = { term: 1, index: 1, kind: 'command', command: '{"type":"raiseLevel","level":1}' } as const;
    const append: AppendEntries = {
      ...{ type: 'appendEntries', from: 0, to: 1, term: 1, prevLogIndex: 0, prevLogTerm: 0 },
      ...{ entries: [entry], leaderCommit: 0, hasQuorum: true, sequence: 1, readRound: 0 },
    };
    expect(serializeValue(await messageXml(append))).to.include('"kind":"level"');
    expect(decodeRequest(JSON.stringify({ ...append, entries: [sentEntry(entry)] }))).to.deep.equal(append);
  });
});

describe('a request that opens its own session', () => {
  const byServer = encodePut('k', 1, { clientId: '0123456789012', sequence: 1, opens: 0 });
  const byClient = encodePut('k', 1, { clientId: 'laptop', sequence: 1 });

  /** Its result, and the level afterwards, on a leader whose peers run this program. */
  async function outcomeOf(command: string, hasDirectory: boolean, sender: Sender): Promise<unknown> {
    const state = new ServiceState();
    const raft = { ...defaultRaftConfig, id: 0, servers: [0, 1, 2] };
    const puppets = new PuppetPeers();
    const send: Transport['send'] = (request, done) =>
      puppets.send(request, (sent) =>
        done('response' in sent ? { response: { ...sent.response, sender } } : sent),
      );
    const levels = new Levels({
      ...{ raft: { ...raft, hasDirectory }, level: state.level },
      ...{ afterMs: AFTER_MS, silenceMs: SILENCE_MS, nowMs: () => 0 },
    });
    const node = new LevelledNode(
      {
        ...{ raft, storage: new MemoryStorage(), stateMachine: state, ticker: new ManualTicker() },
        transport: { send, disconnect: () => undefined, close: () => undefined },
        snapshots: { entriesMax: 1_000, bytesMax: 1_000_000, chunkChars: 1_000 },
        ...{ defer: systemDefer, randomElectionTicks: () => 60, replyAfter: 'commit', waitingCallsMax: 10 },
      },
      levels,
    );
    node.start();
    node.campaign();
    await eventually(() => node.isLeader);
    const result = await node.propose(command).promise;
    node.stop();
    return [result, state.level.current];
  }

  it('is applied in a new cluster in memory, which stays at level 0', async () => {
    for (const command of [byServer, byClient])
      expect(await outcomeOf(command, false, newer)).to.deep.equal(['applied', 0]);
  });

  it('is refused beside an older version, which would refuse it too', async () => {
    for (const command of [byServer, byClient])
      expect(await outcomeOf(command, false, older)).to.deep.equal(['sessionExpired', 0]);
  });

  it("is refused in a directory that may go back, if it is a server's", async () => {
    expect(await outcomeOf(byServer, true, newer)).to.deep.equal(['sessionExpired', 0]);
  });

  it("raises the level there if it is a client's", async () => {
    expect(await outcomeOf(byClient, true, newer)).to.deep.equal(['applied', 1]);
  });
});
