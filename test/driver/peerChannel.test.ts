import { expect } from 'chai';
import { CutLinks } from '../../src/driver/cutLinks.js';
import { PeerChannel, PeerHealth, Peers } from '../../src/driver/peers.js';
import type { RequestMessage, ResponseMessage } from '../../src/raft/types.js';
import type { SendOutcome, Transport } from '../../src/driver/transport.js';

/** By default, no request continues another. */
function request(sequence: number, term = 1, prevLogIndex = sequence): RequestMessage {
  const entries = { prevLogIndex, prevLogTerm: 0, entries: [], leaderCommit: 0 };
  return { type: 'appendEntries', from: 0, to: 1, term, ...entries, hasQuorum: true, sequence, readRound: 0 };
}

function heartbeat(sequence: number): RequestMessage {
  const commit = { term: 0, index: 0 };
  return { type: 'heartbeat', from: 0, to: 1, term: 1, commit, hasQuorum: true, sequence, readRound: 0 };
}

function vote(term: number): RequestMessage {
  return { type: 'requestVote', from: 0, to: 1, term, lastLogIndex: 0, lastLogTerm: 0 };
}

function response(sequence: number): ResponseMessage {
  const told = { success: true, matchIndex: 0, commitIndex: 0, readRound: 0, conflict: null };
  return { type: 'appendEntriesResponse', from: 1, to: 0, term: 1, sequence, ...told };
}

function nameOf(message: RequestMessage): number | string {
  if (message.type === 'appendEntries') return message.sequence;
  return message.type === 'heartbeat' ? `heartbeat ${message.sequence}` : `${message.type} ${message.term}`;
}

class TestTransport implements Transport {
  readonly sent: (number | string)[] = [];
  givenUp = 0;
  readonly finishes: ((outcome: SendOutcome) => void)[] = [];
  finish: (outcome: SendOutcome) => void = () => undefined;
  late: (response: ResponseMessage) => void = () => undefined;

  send(
    message: RequestMessage,
    done: (outcome: SendOutcome) => void,
    late: (response: ResponseMessage) => void,
  ): () => void {
    this.sent.push(nameOf(message));
    this.finish = done;
    this.finishes.push(done);
    this.late = late;
    return () => {
      this.givenUp += 1;
    };
  }

  disconnect(): void {
    // It keeps no connections.
  }

  close(): void {
    return undefined;
  }
}

function channel(): { transport: TestTransport; channel: PeerChannel; events: string[] } {
  const transport = new TestTransport();
  const events: string[] = [];
  const peerChannel = new PeerChannel(transport, {
    answered: (message) => events.push(`answered ${nameOf(message)}`),
    failed: (message, reason) => events.push(`failed ${nameOf(message)}: ${reason}`),
    late: ({ term }) => events.push(`late answer of term ${term}`),
  });
  return { transport, channel: peerChannel, events };
}

describe('a window of appends on the channel to a peer', () => {
  /** The first `count` appends of a window are in flight. */
  function withWindow(count: number): ReturnType<typeof channel> {
    const parts = channel();
    for (let sequence = 1; sequence <= count; sequence += 1) parts.channel.send(request(sequence, 1, 0));
    return parts;
  }

  it('is in flight at once, up to eight appends', () => {
    expect(withWindow(9).transport.sent).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 8]);
  });

  it('ends before an append that does not continue it is sent', () => {
    const { transport, channel } = withWindow(2);
    channel.send(request(3));
    transport.finishes[0]?.({ response: response(1) });
    expect(transport.sent).to.deep.equal([1, 2]);
    transport.finishes[1]?.({ response: response(2) });
    expect(transport.sent).to.deep.equal([1, 2, 3]);
  });

  it('waits as a whole for the end of a discarded window, also if it grows with the last answer', () => {
    const transport = new TestTransport();
    const sending: PeerChannel = new PeerChannel(transport, {
      answered: (message) => (nameOf(message) === 2 ? sending.send(request(5, 1, 0)) : undefined),
      failed: () => undefined,
      late: () => undefined,
    });
    for (const sequence of [1, 2]) sending.send(request(sequence, 1, 7));
    for (const sequence of [3, 4]) sending.send(request(sequence, 1, 0));
    for (const sequence of [1, 2]) transport.finishes[sequence - 1]?.({ response: response(sequence) });
    expect(transport.sent).to.deep.equal([1, 2, 3, 4, 5]);
  });

  it('is abandoned after one failure', () => {
    const { transport, channel, events } = withWindow(3);
    transport.finishes[0]?.({ failure: 'lost' });
    expect([events, transport.givenUp]).to.deep.equal([['failed 1: lost'], 2]);
    channel.send(request(4));
    expect(transport.sent.at(-1)).to.equal(4);
  });

  it('is abandoned for an append of a newer term', () => {
    const { transport, channel } = withWindow(3);
    channel.send(request(4, 2, 0));
    expect([transport.sent.at(-1), transport.givenUp]).to.deep.equal([4, 3]);
  });
});

describe('channel to a peer', () => {
  it('sends at once when nothing is in flight', () => {
    const { transport, channel: peer, events } = channel();
    peer.send(request(1));
    transport.finish({ response: response(1) });
    peer.send(request(2));
    transport.finish({ failure: 'down' });
    expect(transport.sent).to.deep.equal([1, 2]);
    expect(events).to.deep.equal(['answered 1', 'failed 2: down']);
  });

  it('has one request in flight, and keeps only the newest of those that wait', () => {
    const { transport, channel: peer } = channel();
    for (const sequence of [1, 2, 3, 4]) peer.send(request(sequence));
    expect(transport.sent).to.deep.equal([1]);
    transport.finish({ response: response(1) });
    expect(transport.sent).to.deep.equal([1, 4]);
    transport.finish({ response: response(4) });
    expect(transport.sent).to.deep.equal([1, 4]);
  });

  it('t42 sends what waits after a failure too (etcd heartbeat_resp_recovers_from_probing)', () => {
    const { transport, channel: peer } = channel();
    peer.send(request(1));
    peer.send(request(2));
    transport.finish({ failure: 'timeout' });
    expect(transport.sent).to.deep.equal([1, 2]);
  });

  it('a request made in response to the answer goes before an older one that waited', () => {
    const transport = new TestTransport();
    const peer: PeerChannel = new PeerChannel(transport, {
      answered: (message) => {
        if (nameOf(message) === 1) peer.send(request(9));
      },
      failed: () => undefined,
      late: () => undefined,
    });
    peer.send(request(1));
    peer.send(request(2));
    transport.finish({ response: response(1) });
    expect(transport.sent).to.deep.equal([1, 9]);
    transport.finish({ response: response(9) });
    expect(transport.sent).to.deep.equal([1, 9]);
  });

  it('t28 a reset abandons the requests in flight and never sends the waiting ones', () => {
    const { transport, channel: peer, events } = channel();
    peer.send(request(1));
    peer.send(request(2));
    peer.reset();
    expect(transport.givenUp).to.equal(1);
    peer.send(request(3));
    transport.finish({ response: response(3) });
    expect(transport.sent).to.deep.equal([1, 3]);
    expect(events).to.deep.equal(['answered 3']);
  });

  it('sends heartbeats, pre-votes and votes alongside an append in flight, and up to three heartbeats', () => {
    const { transport, channel: peer } = channel();
    peer.send(request(1));
    for (const sequence of [2, 3, 4, 5]) peer.send(heartbeat(sequence));
    peer.send(vote(2));
    expect(transport.sent).to.deep.equal([1, 'heartbeat 2', 'heartbeat 3', 'heartbeat 4', 'requestVote 2']);
    expect(transport.givenUp).to.equal(0);
  });

  it('gives a request up for one of a newer term, whose answer alone has a meaning', () => {
    const { transport, channel: peer } = channel();
    peer.send(vote(2));
    peer.send(vote(3));
    expect(transport.sent).to.deep.equal(['requestVote 2', 'requestVote 3']);
    expect(transport.givenUp).to.equal(1);
    peer.send(request(1, 2));
    peer.send(request(2, 2));
    peer.send(request(1, 3));
    expect(transport.sent.slice(2)).to.deep.equal([1, 1]);
    transport.finish({ response: response(1) });
    expect(transport.sent.slice(2)).to.deep.equal([1, 1]);
  });

  it('tells the core of a failed append or vote request, but not of a heartbeat, which is repeated anyway', () => {
    const reportsOf = (message: RequestMessage): number[] => {
      const transport = new TestTransport();
      const reported = [] as number[];
      const events = { answered: () => undefined, unreachable: (peer: number) => void reported.push(peer) };
      const peers = new Peers(transport, new CutLinks(), events, {});
      peers.follow([1]);
      peers.send(message);
      transport.finish({ failure: 'down' });
      return reported;
    };
    expect([request(1), vote(2), heartbeat(1)].map(reportsOf)).to.deep.equal([[1], [1], []]);
  });

  it('delivers a late response, but none from before a reset', () => {
    const { transport, channel: peer, events } = channel();
    peer.send(request(1));
    transport.finish({ failure: 'no response' });
    transport.late(response(1));
    expect(events).to.deep.equal(['failed 1: no response', 'late answer of term 1']);
    peer.reset();
    transport.late(response(1));
    expect(events).to.have.length(2);
  });
});

describe('health of peers', () => {
  it('t53 reports the first answer, an outage once and its end once, however many requests fail (consul#566)', () => {
    const reports: string[] = [];
    const health = new PeerHealth({
      peerUnreachable: (peer, reason) => reports.push(`down ${peer}: ${reason}`),
      peerReachable: (peer) => reports.push(`up ${peer}`),
    });
    health.answered(1);
    for (let attempt = 0; attempt < 100; attempt += 1) health.failed(1, `attempt ${attempt}`);
    health.failed(2, 'other');
    health.answered(1);
    health.answered(1);
    health.failed(1, 'again');
    expect(reports).to.deep.equal(['up 1', 'down 1: attempt 0', 'down 2: other', 'up 1', 'down 1: again']);
  });
});
