import { expect } from 'chai';
import type { ClusterMember } from '../../src/protocol/members.js';
import { healthOfCluster } from '../../src/health/healthStatus.js';
import type { HealthStatus, ServerView } from '../../src/protocol/sample.js';
import { viewOf } from '../server/dashboard/samples.js';

type Told = Partial<NonNullable<ServerView['sample']>>;

const disk = { directory: 'data', freeBytes: 2 ** 40, totalBytes: 2 ** 41 };

/** The health of these members, of which server 1 leads unless it is down. */
function healthOf(
  states: Readonly<Record<number, ClusterMember['state']>>,
  changes: Readonly<Record<number, Told | 'down'>> = {},
  isReconfigured = true,
): HealthStatus {
  const members = Object.entries(states).map(([id, state]) => ({ id: Number(id), state }));
  const configuration = { index: 9, isReconfigured, members };
  const servers = Object.keys({ ...states, ...changes }).map((key) => {
    const id = Number(key);
    const change = changes[id];
    if (change === 'down') return viewOf(id, {}, { sample: null, failure: 'connection refused' });
    const role: Told = id === 1 ? { role: 'leader', hasQuorum: true } : {};
    return viewOf(id, {
      leader: 1,
      disk,
      configuration,
      isLearner: states[id] !== 'voter',
      ...role,
      ...change,
    });
  });
  return healthOfCluster({ servers, elections: [], leaderlessMs: null });
}

describe('health: members', () => {
  const three = { 1: 'voter', 3: 'voter', 4: 'voter' } as const;

  it('is healthy with gaps in the ids, whatever a removed server does', () => {
    expect(healthOf(three, { 0: 'down' })).to.deep.include({
      headline: 'healthy: server 1 leads in term 7, 3 of 3 answer, tolerates one failure',
      warnings: [],
    });
  });

  it('takes the majority from the voter slots, and notes the learners', () => {
    const { headline, notes, next } = healthOf({ ...three, 5: 'learner', 6: 'learner' }, { 6: 'down' });
    expect(headline).to.equal('degraded: server 1 leads in term 7, 4 of 5 answer, tolerates one failure');
    expect(notes).to.include('server 5 is a learner: it votes once it has caught up');
    expect(next).to.include('if server 6 should not join, use surfstore member remove');
  });

  it('counts a vacant slot like a voter that is down, which no restart brings back', () => {
    const states = { ...three, 4: 'vacant' } as const;
    const { headline, notes } = healthOf(states, { 4: 'down' });
    expect(headline).to.include('tolerates no further failure');
    expect(notes.join()).to.include('the voter slot of server 4 is vacant');
    expect(healthOf(states, { 1: 'down', 4: 'down' }).next).to.include('(2 of 3 are needed, one is there)');
  });

  it('says that writes rest on one disk after a recovery', () => {
    const { headline, notes } = healthOf({ 1: 'voter', 3: 'learner', 4: 'learner' }, {}, false);
    expect(headline).to.include('the only voter: it must not fail');
    expect(notes).to.include(
      'writes rest on one disk, that of server 1, until the other servers have caught up',
    );
  });

  it('warns of an even number of voters only after a command', () => {
    const four = { ...three, 6: 'voter' } as const;
    expect(healthOf(four)).to.deep.include({
      level: 'healthy',
      warnings: ['4 voters tolerate no more failures than 3: add or remove a server'],
    });
    expect(healthOf(four, {}, false).warnings).to.deep.equal([]);
    expect(healthOf({ 1: 'voter', 3: 'voter' }).warnings.join()).to.include('two voters');
  });

  it('does not count a server without a data directory, and says why', () => {
    const { headline, notes, next } = healthOf(three, { 3: { disk: null } });
    expect(headline).to.include('tolerates no further failure');
    expect(notes.join()).to.include('server 3 runs without --data-dir, so it never votes');
    expect(next).to.equal('restart server 3 with --data-dir');
  });
});
