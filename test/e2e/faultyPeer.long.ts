import { atEnd, Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { faultyAnswers, FaultyPeer } from '../support/faultyPeer.js';
import { until } from '../../lab/cluster/waiting.js';
import { AckedUpdates } from '../support/ackedUpdates.js';

/** Enough that the leader has met the answer of the moment, also where each attempt ends in a timeout. */
const REQUESTS = 2;

describe('a peer that sends invalid responses is treated as unavailable', () => {
  let cluster: Cluster;
  let faulty: FaultyPeer;
  let acked: AckedUpdates;

  before(async () => {
    cluster = await Cluster.prepare(3, [...quickElections, '--rpc-timeout-ms', '150']);
    const peer = await FaultyPeer.start(cluster.port(2));
    atEnd(() => peer.close());
    faulty = peer;
    await Promise.all([cluster.startServer(0), cluster.startServer(1)]);
    acked = await AckedUpdates.begin(cluster);
  });
  after(stopEverything);

  for (const [what, answer] of Object.entries(faultyAnswers)) {
    it(`${what}: to appends and to requests for votes`, async () => {
      faulty.answer = answer;
      const { requests } = faulty;
      await until('appends', () => faulty.requests >= requests + REQUESTS, 5_000);
      await acked.verify();
    });
  }

  it('any of these while the others elect', async () => {
    const answers = Object.values(faultyAnswers);
    faulty.answer = (response, request) => answers[faulty.requests % answers.length]?.(response, request);
    for (let round = 0; round < 3; round += 1) {
      const leader = await cluster.leader();
      await cluster.crash(leader);
      const { requests } = faulty;
      // The other one asks for votes, in vain: nonsense answers elect no leader.
      await until('requests for votes', () => faulty.requests >= requests + REQUESTS, 10_000);
      await cluster.restore(leader);
      await until('a leader', async () => (await cluster.leaders()).length === 1, 10_000);
      await acked.verify();
    }
  });
});
