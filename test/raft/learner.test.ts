import { expect } from 'chai';
import { append, entriesOf } from '../support/coreMessages.js';
import { from, withDirectory } from '../support/directories.js';

describe('a learner', () => {
  it('asks for no pre-vote, however long it hears no leader', () => {
    const server = withDirectory({ id: 1 });
    server.receive(from(append({ id: 1, term: 1 }, 0, { entries: entriesOf([1]) }), {}));
    expect(server.stored.identity?.standing).to.equal('learner');
    const sent = Array.from({ length: 500 }, () => server.step({ type: 'tick' }).messages);
    expect([...sent, server.step({ type: 'campaign' }).messages].flat()).to.deep.equal([]);
  });
});
