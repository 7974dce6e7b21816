import { expect } from 'chai';
import type { RaftConfig } from '../../src/raft/config.js';
import { MIGRATED } from '../../src/raft/membership/clusterCheck.js';
import type { Identity, Sender } from '../../src/raft/types.js';
import { heartbeat } from '../support/coreMessages.js';
import { from, member, withDirectory } from '../support/directories.js';
import { overTheWire } from '../support/overTheWire.js';

/** A server's reaction to the heartbeat of a leader that has another list. */
function answer(
  identity: Identity | null,
  sender: Partial<Sender>,
  config: Partial<RaftConfig> = {},
): string {
  const message = overTheWire(from(heartbeat({ id: 1, term: 1 }, 0), { roster: 'moved', ...sender }));
  const [response] = withDirectory({ id: 1, identity, config }).receive(message).messages;
  return response?.type === 'refusal' ? response.reason : String(response?.type);
}

describe('a server with another list of servers', () => {
  it('is followed when it has the id of the cluster, also by a learner', () => {
    for (const standing of ['voter', 'learner'] as const)
      expect(answer(member('X', 'mine', standing), {})).to.equal('heartbeatResponse');
  });

  it('is refused when the ids differ', () => {
    expect(answer(member('Y', 'mine'), {})).to.equal('roster');
  });

  it('is refused without an id: a new directory joins only a cluster whose list it has', () => {
    expect(answer(null, {})).to.equal('roster');
    expect(answer(null, { cluster: null, standing: 'founder' })).to.equal('roster');
    expect(answer(null, { cluster: null, directory: '' }, { hasDirectory: false })).to.equal('roster');
  });

  it('is refused when either has a name: it may run on a copy of a directory', () => {
    expect(answer(member('X', 'mine'), {}, { nameHash: 'name' })).to.equal('roster');
    const named = withDirectory({ id: 0, identity: member('X', 'theirs'), config: { nameHash: 'name' } });
    const [request] = named.step({ type: 'campaign' }).messages;
    expect(answer(member('X', 'mine'), { ...request?.sender, roster: 'name' })).to.equal('roster');
  });

  it('is followed when both have the same name and the same id, whatever the size of their files', () => {
    const named = (nameHash: string) => ({ nameHash, configuration: 1 });
    expect(answer(member('X', 'mine'), named('name'), { nameHash: 'name' })).to.equal('heartbeatResponse');
    expect(answer(member('X', 'mine'), named('copy'), { nameHash: 'name' })).to.equal('roster');
    expect(answer(member('X', 'mine'), named('name'))).to.equal('roster');
  });

  it('is joined by a new directory with the same name, once an operator has changed the members', () => {
    const named = { nameHash: 'name', configuration: 1 };
    expect(answer(null, named, { nameHash: 'name' })).to.equal('roster');
    expect(answer(null, { ...named, isReconfigured: true }, { nameHash: 'name' })).to.equal(
      'heartbeatResponse',
    );
  });

  it('is refused when the id is that of all migrated clusters of its size', () => {
    const cluster = `${MIGRATED}3`;
    expect(answer(member(cluster, 'mine'), { cluster })).to.equal('roster');
  });
});
