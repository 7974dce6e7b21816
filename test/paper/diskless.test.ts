import { expect } from 'chai';
import type { Identity, Message } from '../../src/raft/types.js';
import { accept, append, only, requestVote } from '../support/coreHarness.js';
import { from, leader, member, Server } from '../support/directories.js';

const life = { directory: 'd1', starts: 1, run: 'r' };
const inMemory = { cluster: null, directory: '', starts: 0, run: '' } as const;

/** The ways in which server 0 may know that server 1 has a directory. */
const knowledge: Readonly<Record<string, Partial<Identity>>> = {
  'the first entry names its directory': { founders: { 1: 'd1' } },
  'its directory was admitted': { admitted: { 1: { directory: 'd1', index: 1 } } },
  'its directory was only met, as after a restore or a migration': { met: { 1: life } },
};

function campaignWithVoteOf1(server: Server): void {
  server.step({ type: 'campaign' });
  const vote = { from: 1, to: 0, term: 2, granted: true } as const;
  server.receive(from({ type: 'preVoteResponse', ...vote }, inMemory));
  server.receive(from({ type: 'requestVoteResponse', ...vote }, inMemory));
}

describe('a server that runs without its data directory', () => {
  for (const [how, known] of Object.entries(knowledge))
    describe(`when ${how}`, () => {
      const durable = (): Server => new Server(0, { ...member('X', 'mine'), ...known }, [1]);

      it('elects nobody', () => {
        const server = durable();
        campaignWithVoteOf1(server);
        expect(server.core.status).to.include({ role: 'preCandidate', term: 1 });
        expect([...server.core.status.mismatches]).to.deep.equal([[1, 'peerDiskless']]);
      });

      it('overwrites no log as a leader, and raises no term', () => {
        const server = durable();
        const entries = [{ term: 5, index: 1, kind: 'noop', command: '' }] as const;
        const { all } = server.receive(from(append({ id: 0, term: 5 }, 1, { entries }), inMemory));
        expect(only(all, 'refusal').reason).to.equal('cluster');
        expect(server.core.status).to.include({ term: 1, lastTerm: 1, leader: null });
      });
    });

  it('acknowledges no entry, and is a voter again as soon as it has its directory back', () => {
    const server = leader();
    const { all } = server.step({ type: 'propose', proposals: [{ request: 1, command: 'x' }] });
    const [request] = all.filter((message) => message.type === 'appendEntries' && message.to === 1);
    if (request?.type !== 'appendEntries') throw new Error('no append for server 1');
    server.receive(from(accept(request), inMemory));
    expect(server.core.status.commitIndex).to.equal(1);
    server.receive(from(accept(request), { directory: 'd1', starts: 2 }));
    expect(server.core.status.commitIndex).to.equal(2);
    expect(server.core.status.mismatches.size).to.equal(0);
  });

  it('refuses its vote to a candidate of an earlier release, which would count it', () => {
    const server = new Server(1, null, [], { hasDirectory: false });
    const request: Message = from(requestVote({ id: 1, term: 1 }, 0), {}, { met: life });
    const { all, mismatches } = server.receive(request);
    expect(only(all, 'refusal').reason).to.equal('cluster');
    expect(mismatches).to.deep.equal([{ peer: 0, reason: 'selfDiskless' }]);
  });

  it('is no longer reported by a follower once the leader has seen its directory again', () => {
    const server = new Server(0, { ...member('X', 'mine'), met: { 1: life } }, [1]);
    server.receive(from(requestVote({ id: 0, term: 1 }, 1), inMemory));
    const lives = { 1: { ...life, starts: 2 } };
    server.receive(from(append({ id: 0, term: 1 }, 2, { prevLogIndex: 1, prevLogTerm: 1, lives }), {}));
    expect(server.core.status.mismatches.size).to.equal(0);
  });

  it('remains a voter if it has never had a directory', () => {
    const server = new Server(0, { ...member('X', 'mine'), founders: { 0: 'mine', 2: 'd2' } }, [1]);
    campaignWithVoteOf1(server);
    expect(server.core.status.role).to.equal('leader');
  });
});
