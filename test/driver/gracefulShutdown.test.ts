import { expect } from 'chai';
import { pino } from 'pino';
import type { LeadershipTransferResult } from '../../src/raft/output.js';
import { drain } from '../../src/server/replica/gracefulShutdown.js';
import { errorKind } from '../support/calls.js';
import { ManualCluster } from '../support/manualCluster.js';
import { failure, RouterBench, turn } from './routerBench.js';

describe('a server that is about to stop', () => {
  /** Starts draining; returns whether it may stop by now. The leadership transfer ends with the given result. */
  function leaving(
    bench: RouterBench,
    failed: LeadershipTransferResult['failure'] = null,
  ): () => Promise<boolean> {
    let hasLeft = false;
    const node = {
      handOver: (_to: unknown, done?: (end: LeadershipTransferResult) => void) =>
        done?.({ leader: bench.knownLeader, successor: null, failure: failed }),
      beginDraining: () => undefined,
      knownLeader: bench.knownLeader,
      status: { waitingCalls: 0 },
    };
    const setup = { options: { electionMinMs: 600 }, log: pino({ enabled: false }) };
    void drain(setup, { node, router: bench.router, runLastTasks: () => undefined }, bench.clock).then(
      () => (hasLeft = true),
    );
    return () => turn().then(() => hasLeft);
  }

  it('finishes the calls that it has forwarded, and refuses new ones as not done', async () => {
    const bench = RouterBench.knowing(1);
    const accepted = bench.write();
    const hasLeft = leaving(bench);
    expect(await hasLeft()).to.equal(false);
    expect(() => bench.write()).to.throw('stopped: this server is shutting down');
    bench.last.resolve('applied');
    await turn();
    bench.clock.pass(10);
    expect(await hasLeft()).to.equal(true);
    expect(accepted.outcome).to.include({ result: 'applied' });
  });

  it('waits for them for half a second at most', async () => {
    const bench = RouterBench.knowing(1);
    bench.write('x', 60_000);
    const hasLeft = leaving(bench);
    await turn();
    bench.clock.pass(490);
    expect(await hasLeft()).to.equal(false);
    bench.clock.pass(20);
    expect(await hasLeft()).to.equal(true);
  });

  it('does not wait without a leader, or as a leader without a majority', async () => {
    const leaderless = new RouterBench();
    const outvoted = RouterBench.knowing('here');
    for (const bench of [leaderless, outvoted]) bench.write();
    expect(await leaving(leaderless)()).to.equal(true);
    expect(await leaving(outvoted, 'noMajority')()).to.equal(true);
  });

  it('forwards a held call to the new leader without delay', async () => {
    const bench = RouterBench.knowing('here');
    bench.write();
    bench.last.reject(failure('notLeader'));
    bench.elect(2);
    await turn();
    expect(bench.texts).to.deep.equal(['here: propose x', '2: propose x']);
  });

  it('commits the writes that it has while it still leads, and refuses new calls as not done', async () => {
    const cluster = new ManualCluster(1);
    await cluster.advance(100);
    const accepted = cluster.update(0, 'a', 1);
    cluster.server(0).node.beginDraining();
    const late = [cluster.update(0, 'b', 1), cluster.read(0, 'a')];
    await cluster.settle();
    expect([accepted.outcome, ...late.map(errorKind)]).to.deep.equal([true, 'stopped', 'stopped']);
  });
});
