import { expect } from 'chai';
import {
  decodeRequest,
  decodeResponse,
  encodeMessage,
  type MemoryReport,
  type PeerReport,
} from '../../../src/server/peers/messageCodec.js';
import { PeerReports } from '../../../src/server/peers/peerReports.js';
import type { Transport } from '../../../src/driver/transport.js';
import type { Heartbeat, ResponseMessage } from '../../../src/raft/types.js';
import { ChecksumComparison } from '../../../src/server/replica/checksumComparison.js';

const common = { term: 1, sequence: 1, readRound: 0 };
const heartbeat: Heartbeat = {
  type: 'heartbeat',
  from: 0,
  to: 1,
  commit: { term: 1, index: 1 },
  hasQuorum: true,
  ...common,
};
const accepted: ResponseMessage = { type: 'heartbeatResponse', from: 1, to: 0, commitIndex: 1, ...common };

/** A server whose checksums at the entries 1,000, 2,000 and so on are these. */
class Server {
  readonly errors: unknown[] = [];
  readonly checksums: ChecksumComparison;
  readonly reports: PeerReports;

  constructor(public crcs: readonly string[]) {
    const sums = (): { index: number; crc: string }[] =>
      this.crcs.map((crc, at) => ({ index: 1_000 * (at + 1), crc }));
    const own = {
      get sums() {
        return sums();
      },
    };
    this.checksums = new ChecksumComparison(own, {
      error: (fields: unknown) => void this.errors.push(fields),
    });
    this.reports = new PeerReports({
      buildReport: () => ({ checksum: sums().at(-1), elections: [] }),
      heard: (peer, { checksum }) => checksum && this.checksums.compare(peer, checksum),
    });
  }
}

/** One heartbeat and its answer, as text. */
function exchange(leader: Server, follower: Server, answer = accepted): void {
  const receive = follower.reports.receiving((_request, reply) => reply(answer));
  const send: Transport['send'] = (request, done) => {
    receive(decodeRequest(encodeMessage(request)), (response) =>
      done(response === null ? { failure: 'none' } : { response: decodeResponse(encodeMessage(response)) }),
    );
    return () => undefined;
  };
  leader.reports.sending({ send } as Transport).send(
    heartbeat,
    () => undefined,
    () => undefined,
  );
}

describe('reports in Raft messages', () => {
  it('let the server that is ahead find different results, log them once, and notice the repair', () => {
    const leader = new Server(['a', 'b', 'c']);
    const follower = new Server(['a', 'x']);
    exchange(leader, follower);
    exchange(leader, follower);
    expect([leader.checksums.differing, follower.checksums.differing]).to.deep.equal([[1], []]);
    expect(leader.errors).to.deep.equal([{ peer: 1, index: 2_000 }]);
    follower.crcs = ['a', 'b', 'c'];
    exchange(leader, follower);
    expect(leader.checksums.differing).to.deep.equal([]);
  });

  it('tell of a full heap with the next message, without waiting for a heartbeat', () => {
    let memory: MemoryReport = { dataBytesMax: 2 ** 33, measuredBytesMax: 2 ** 34 };
    const reports = new PeerReports({
      buildReport: () => ({ elections: [], memory }),
      urgent: () => memory.full,
      heard: () => undefined,
    });
    const sent: unknown[] = [];
    const send: Transport['send'] = (request) => {
      sent.push((decodeRequest(encodeMessage(request)) as { report?: PeerReport }).report?.memory);
      return () => undefined;
    };
    const vote = { type: 'preVote', from: 0, to: 1, term: 1, lastLogIndex: 1, lastLogTerm: 1 } as const;
    const sendVote = () =>
      reports.sending({ send } as Transport).send(
        vote,
        () => undefined,
        () => undefined,
      );
    sendVote();
    memory = { dataBytesMax: 0, measuredBytesMax: 0, full: 'pinned' };
    sendVote();
    expect(sent).to.deep.equal([
      { dataBytesMax: 2 ** 33, measuredBytesMax: 2 ** 34 },
      { dataBytesMax: 0, measuredBytesMax: 0, full: 'pinned' },
    ]);
  });

  it('count at both ends, unless the request is refused', () => {
    const leader = new Server(['a']);
    const follower = new Server(['x']);
    exchange(leader, follower, { type: 'refusal', from: 1, to: 0, term: 1, reason: 'cluster' });
    expect([leader.checksums.differing, follower.checksums.differing]).to.deep.equal([[], []]);
    exchange(leader, follower);
    expect([leader.checksums.differing, follower.checksums.differing]).to.deep.equal([[1], [0]]);
  });

  it('never make a message invalid', () => {
    for (const report of [null, 7, { checksum: 'x', elections: [null, { term: -1 }] }])
      expect(decodeRequest(JSON.stringify({ ...heartbeat, report }))).to.deep.equal({
        ...heartbeat,
        report: { checksum: undefined, elections: [] },
      });
  });
});
