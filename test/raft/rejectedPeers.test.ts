import { expect } from 'chai';
import { RejectedPeers } from '../../src/raft/membership/rejectedPeers.js';

const HOUR = 360_000;

describe('rejected peers', () => {
  it('a foreign server with the id of a member is reported once, however long their messages alternate', () => {
    const rejected = new RejectedPeers();
    const told: string[] = [];
    for (let tick = 0; tick < HOUR; tick += 50) {
      rejected.ignored(1, 'roster', 'theirs', tick);
      if (rejected.isNews({ peer: 1, reason: 'roster' }, 'theirs')) told.push('a stranger');
      if (rejected.accepted(1, tick + 10)) told.push('one of the cluster again');
    }
    expect(told).to.deep.equal(['a stranger']);
  });

  it('a server that was started with the right file is one of the cluster again, and news when it goes wrong again', () => {
    const rejected = new RejectedPeers();
    rejected.ignored(1, 'roster', 'theirs', 0);
    expect(rejected.isNews({ peer: 1, reason: 'roster' }, 'theirs')).to.equal(true);
    expect([rejected.accepted(1, 2_000), rejected.accepted(1, 2_100)]).to.deep.equal([true, false]);
    expect(rejected.present(2_100).size).to.equal(0);
    rejected.ignored(1, 'roster', 'theirs', 3_000);
    expect(rejected.isNews({ peer: 1, reason: 'roster' }, 'theirs')).to.equal(true);
  });

  it('one that was stopped is gone after a minute', () => {
    const rejected = new RejectedPeers();
    rejected.ignored(1, 'roster', 'theirs', 0);
    expect([...rejected.present(5_000)]).to.deep.equal([[1, 'roster']]);
    expect([...rejected.present(7_000)]).to.deep.equal([]);
  });

  it('whoever sends any list fills neither memory nor log', () => {
    const rejected = new RejectedPeers();
    const news = Array.from({ length: 5_000 }, (_, list) =>
      rejected.isNews({ peer: 1, reason: 'roster' }, `list ${list}`),
    );
    expect(news.filter(Boolean)).to.have.length(1_000);
  });
});
