import { expect } from 'chai';
import type { RequestMessage, ResponseMessage, Sender } from '../../../src/raft/types.js';
import { adding, configurationAfter, membersOf } from '../../support/members.js';
import { MisconfiguredPeerCheck } from '../../../src/server/peers/misconfiguredPeers.js';

/** Server 0 of three, and what it does with the requests that come to it. */
class CheckedServer {
  readonly taken: RequestMessage[] = [];
  readonly found: number[] = [];
  isDown = false;
  readonly members = membersOf(0, 3);
  readonly check = new MisconfiguredPeerCheck(
    {
      requireRunning: () => {
        if (this.isDown) throw new Error('down');
      },
    },
    { members: this.members, roster: 'ours' },
    (stranger) => void this.found.push(stranger),
  );

  /** Its answer to a request for a pre-vote; undefined: the node has it. */
  ask(
    from: number,
    to: number,
    roster = 'theirs',
    fields: Partial<Sender> = {},
  ): ResponseMessage | null | undefined {
    let answer: ResponseMessage | null | undefined;
    const sender: Sender = {
      roster,
      cluster: null,
      standing: 'voter',
      directory: '',
      starts: 1,
      run: 'r',
      ...fields,
    };
    this.check.receiving((request) => void this.taken.push(request))(
      { type: 'preVote', from, to, term: 4, lastLogIndex: 0, lastLogTerm: 0, sender },
      (response) => (answer = response),
    );
    return answer;
  }
}

describe('a server with another cluster file', () => {
  for (const [what, from, to] of [
    ['a fourth one, which three servers do not know', 3, 0],
    ['one that takes this server for another one', 1, 2],
    ['one that takes itself for this server', 0, 0],
  ] as const)
    it(`is told so when it is ${what}`, () => {
      const server = new CheckedServer();
      expect(server.ask(from, to)).to.deep.equal({
        type: 'refusal',
        // As the sender expects it, or it would mistake the answer for another one's.
        from: to,
        to: from,
        term: 4,
        reason: 'roster',
      });
      expect(server.taken).to.have.length(0);
    });

  it('is left to the core when the ids are those of a peer', () => {
    const server = new CheckedServer();
    expect(server.ask(1, 0)).to.equal(undefined);
    expect(server.taken).to.have.length(1);
  });

  it('is left to the core when it has a configuration, and either side knows that the members were changed', () => {
    const server = new CheckedServer();
    expect(server.ask(3, 0, 'theirs', { configuration: 1 })).to.include({ type: 'refusal' });
    expect(server.ask(3, 0, 'theirs', { configuration: 2, isReconfigured: true })).to.equal(undefined);
    server.members.configurationChanged(configurationAfter(3, { kind: 'remove', id: 2 }));
    expect(server.ask(2, 0, 'theirs', { configuration: 1 })).to.equal(undefined);
    expect(server.ask(2, 0, 'theirs', { configuration: 0 })).to.include({ type: 'refusal' });
  });

  it('is forgotten when it is added', () => {
    const server = new CheckedServer();
    server.ask(3, 0);
    server.members.configurationChanged(configurationAfter(3, adding(3)));
    expect(server.ask(3, 0)).to.equal(undefined);
    expect([...server.check.misconfiguredPeers]).to.deep.equal([]);
  });

  it('is not misconfigured when it has the same peer list: the message was misrouted', () => {
    const server = new CheckedServer();
    expect(server.ask(1, 2, 'ours')).to.equal(undefined);
    expect(server.taken).to.have.length(1);
  });

  it('is found once, and whoever sends any number fills no memory', () => {
    const server = new CheckedServer();
    for (const from of [3, 3, 4, ...Array.from({ length: 100 }, (_, index) => index + 5)])
      server.ask(from, 0);
    expect(server.found).to.deep.equal([...server.check.misconfiguredPeers]);
    expect(server.found.slice(0, 3)).to.deep.equal([3, 4, 5]);
    expect(server.found.length).to.be.at.most(10);
  });

  it('gets no answer from a crashed server', () => {
    const server = new CheckedServer();
    server.isDown = true;
    expect(() => server.ask(3, 0)).to.throw('down');
  });
});
