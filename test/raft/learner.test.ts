import { expect } from 'chai';
import { append, entriesOf } from '../support/coreHarness.js';
import { from, Server } from '../support/directories.js';

describe('a learner', () => {
  it('asks for no pre-vote, however long it hears no leader', () => {
    const server = new Server(1);
    server.receive(from(append({ id: 1, term: 1 }, 0, { entries: entriesOf([1]) }), {}));
    expect(server.identity?.standing).to.equal('learner');
    const sent = Array.from({ length: 500 }, () => server.step({ type: 'tick' }).all);
    expect([...sent, server.step({ type: 'campaign' }).all].flat()).to.deep.equal([]);
  });
});
