import { expect } from 'chai';
import type { Identity, Message } from '../../src/raft/types.js';
import type { CoreHarness } from '../support/coreHarness.js';
import { heartbeat, only, preVote, requestVote } from '../support/coreMessages.js';
import { from, member, withDirectory } from '../support/directories.js';

const founder = { cluster: null, standing: 'founder' } as const;

function joining(id = 1, identity: Identity | null = null): CoreHarness {
  const server = withDirectory({ id, identity, config: { joins: true } });
  server.step({ type: 'tick' });
  return server;
}

/** Its messages during several election timeouts. */
function sentAlone(server: CoreHarness): Message[] {
  return Array.from({ length: 300 }, () => server.step({ type: 'tick' }).messages).flat();
}

function ballots(server: CoreHarness, sender: object): boolean[] {
  const asked = server.receive(from(preVote({ id: 1, term: 0 }, 0, { term: 1 }), sender));
  const voted = server.receive(from(requestVote({ id: 1, term: 0 }, 0, { term: 1 }), sender));
  return [
    only(asked.messages, 'preVoteResponse', 0).granted,
    only(voted.messages, 'requestVoteResponse', 0).granted,
  ];
}

describe('a server that may only join a cluster', () => {
  it('does not campaign with a new directory, not even as the only server', () => {
    const server = joining();
    expect([...sentAlone(server), ...server.step({ type: 'campaign' }).messages]).to.deep.equal([]);
    const alone = withDirectory({ id: 0, config: { joins: true, servers: [0] } });
    sentAlone(alone);
    expect(alone.core.status).to.include({ role: 'follower', isWaiting: true });
  });

  it('still waits after a restart', () => {
    expect(sentAlone(joining(1, joining().stored.identity))).to.deep.equal([]);
  });

  it('does not help another new directory to found a cluster', () => {
    expect(ballots(withDirectory({ id: 1 }), founder)).to.deep.equal([true, true]);
    expect(ballots(joining(), founder)).to.deep.equal([false, false]);
  });

  it('is a learner of the cluster that reaches it, without a vote', () => {
    const server = joining();
    expect(ballots(server, {})).to.deep.equal([false, false]);
    expect(server.core.status).to.include({ cluster: 'X', standing: 'learner', isWaiting: false });
  });

  it('generates a new id when it is a learner on a rolled-back directory, whose incarnation its peers would reject', () => {
    const server = joining(1, member('X', 'mine', 'learner'));
    const met = { directory: 'mine', starts: 2, run: 'forgotten' };
    for (let times = 0; times < 2; times += 1)
      server.receive(from(heartbeat({ id: 1, term: 1 }, 0), {}, { met }));
    expect(server.stored.identity).to.include({ directory: 'drawn2', standing: 'learner' });
  });

  it('campaigns as ever with the directory of a cluster', () => {
    expect(sentAlone(joining(1, member('X', 'mine')))[0]).to.include({ type: 'preVote' });
  });
});
