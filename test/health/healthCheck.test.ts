import { expect } from 'chai';
import { HealthCheck, type SampleAnswer } from '../../src/health/healthCheck.js';
import type { ServerSample } from '../../src/protocol/sample.js';
import { serverSample } from '../server/dashboard/samples.js';

interface Round {
  /** The last entry of the leader, which server 1 has, too. */
  readonly last: number;
  /** The index that server 0 has applied, and the one that the leader knows it to have stored. */
  readonly applied: number;
  readonly stored?: number;
  readonly leader?: Partial<ServerSample>;
}

/** Three servers of which 2 leads. */
function answers({ last, applied, stored = applied, leader }: Round): SampleAnswer[] {
  const at = (index: number) => ({ lastIndex: index, commitIndex: index, lastApplied: index });
  const peers = [stored, last].map((matchIndex, id) => ({ id, matchIndex, contactMs: 10 }));
  return [
    serverSample(0, at(applied)),
    serverSample(1, at(last)),
    serverSample(2, { ...at(last), role: 'leader', hasQuorum: true, peers, ...leader }),
  ].map((sample) => ({ id: sample.id, address: `localhost:${9000 + sample.id}`, sample }));
}

describe('the health check of a cluster', () => {
  it('takes one round when all have everything', () => {
    expect(new HealthCheck().evaluate(answers({ last: 100, applied: 100 }), 0)?.level).to.equal('healthy');
  });

  it('waits until a follower has what the leader had at first, however much was written since', () => {
    const checkup = new HealthCheck();
    expect(checkup.evaluate(answers({ last: 100, applied: 90 }), 0)).to.equal(undefined);
    expect(checkup.evaluate(answers({ last: 200, applied: 99 }), 250)).to.equal(undefined);
    expect(checkup.evaluate(answers({ last: 300, applied: 290 }), 500)?.level).to.equal('healthy');
  });

  for (const [what, round] of [
    ['applies', { last: 100, applied: 99, stored: 100 }],
    ['stores', { last: 100, applied: 100, stored: 99 }],
  ] as const)
    it(`ends with a follower that ${what} nothing more, even one entry behind`, () => {
      const checkup = new HealthCheck();
      for (const nowMs of [0, 2_000, 4_900])
        expect(checkup.evaluate(answers(round), nowMs)).to.equal(undefined);
      expect(checkup.evaluate(answers(round), 5_000)).to.deep.include({
        level: 'degraded',
        notes: ['server 0 is 1 entry behind (5 s)'],
      });
    });

  it('waits for entries that are not committed yet, such as the one that bootstraps the cluster', () => {
    const round = { last: 0, applied: 0, leader: { lastIndex: 1 } };
    expect(new HealthCheck().evaluate(answers(round), 0)).to.equal(undefined);
  });

  it('starts again after a round that was not healthy', () => {
    const checkup = new HealthCheck();
    expect(checkup.evaluate(answers({ last: 100, applied: 90 }), 0)).to.equal(undefined);
    const [, ...others] = answers({ last: 200, applied: 90 });
    const gone = { id: 0, address: 'localhost:9000', failure: 'connection refused' };
    expect(checkup.evaluate([gone, ...others], 250)).to.include({
      level: 'degraded',
      next: 'start server 0; if a server does not start, its log says why',
    });
    expect(checkup.evaluate(answers({ last: 300, applied: 150 }), 500)).to.equal(undefined);
  });

  it('does not wait for entries that a new leader lacks', () => {
    const checkup = new HealthCheck();
    expect(checkup.evaluate(answers({ last: 100, applied: 90 }), 0)).to.equal(undefined);
    const later = answers({ last: 95, applied: 95, leader: { term: 8 } });
    expect(checkup.evaluate(later, 6_000)?.level).to.equal('healthy');
  });

  it('waits only for the server that it checks', () => {
    const round = answers({ last: 100, applied: 90 });
    expect(new HealthCheck(0).evaluate(round, 0)).to.equal(undefined);
    expect(new HealthCheck(1).evaluate(round, 0)?.headline).to.equal(
      'healthy: server 1 follows server 2 in term 7',
    );
  });

  it('says for how long it has seen no leader', () => {
    const checkup = new HealthCheck();
    const round = answers({ last: 100, applied: 100, leader: { role: 'follower' } });
    expect(checkup.evaluate(round, 1_000)?.headline).to.match(/^no leader: /);
    expect(checkup.evaluate(round, 8_000)?.headline).to.match(/^no leader for 7\.0 s: /);
  });
});
