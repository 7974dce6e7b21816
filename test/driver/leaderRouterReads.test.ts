import { expect } from 'chai';
import { ServiceError } from '../../src/protocol/errors.js';
import { failure, kindOf, RouterBench, turn, watched, type WatchedCall } from './routerBench.js';

describe('leader router: a read', () => {
  it('is confirmed here when this server leads', async () => {
    const bench = RouterBench.knowing('here');
    const call = bench.readAll();
    expect(bench.texts).to.deep.equal(['here: read']);
    bench.last.resolve(undefined);
    await turn();
    expect(call.outcome).to.deep.equal({ result: undefined, repeated: false });
    expect([bench.kept, bench.clock.size]).to.deep.equal([0, 0]);
  });

  it('that answers a write is admitted during a shutdown, which waits for it', async () => {
    const bench = RouterBench.knowing(2);
    bench.router.beginDraining();
    expect(() => bench.readAll()).to.throw('stopped: this server is shutting down');
    const call = watched(bench.router.readAfterWrite(1_000));
    expect(bench.router.waitingCalls).to.equal(1);
    bench.last.resolve(17);
    await turn();
    bench.last.resolve(undefined);
    await turn();
    expect(call.outcome).to.deep.equal({ result: undefined, repeated: false });
  });

  it('through the leader waits until this server has applied what the leader confirmed', async () => {
    const bench = RouterBench.knowing(2);
    const call = bench.readAll();
    expect(bench.texts).to.deep.equal(['2: readIndex']);
    bench.last.resolve(17);
    await turn();
    expect(bench.texts).to.deep.equal(['2: readIndex', 'here: whenApplied 17']);
    expect(call.outcome).to.equal('waits');
    bench.last.resolve(undefined);
    await turn();
    expect(call.outcome).to.deep.equal({ result: undefined, repeated: false });
    expect([bench.kept, bench.clock.size]).to.deep.equal([0, 0]);
  });

  for (const kind of ['notLeader', 'crashedWhileWaiting', 'timedOut'] as const) {
    it(`(${kind}) is tried again after a pause`, async () => {
      const bench = RouterBench.knowing(1);
      const call = bench.readAll();
      bench.last.reject(failure(kind));
      await turn();
      bench.elect(2);
      bench.last.resolve(5);
      await turn();
      bench.last.resolve(undefined);
      await turn();
      expect(bench.texts).to.deep.equal(['1: readIndex', '2: readIndex', 'here: whenApplied 5']);
      expect(call.outcome).to.include({ result: undefined });
    });
  }

  it('that this server has confirmed and no longer may is tried again at the new leader', async () => {
    const bench = RouterBench.knowing('here');
    bench.readAll();
    bench.last.reject(failure('notLeader'));
    await turn();
    bench.elect(1);
    expect(bench.texts).to.deep.equal(['here: read', '1: readIndex']);
  });

  it('begins anew with another leader, also when it waits for this server only', async () => {
    const bench = RouterBench.knowing(1);
    const call = bench.readAll();
    bench.last.resolve(9);
    await turn();
    bench.elect(2);
    expect(bench.asked.map(({ text, cancelled }) => `${text}${cancelled ? ' cancelled' : ''}`)).to.deep.equal(
      ['1: readIndex', 'here: whenApplied 9 cancelled', '2: readIndex'],
    );
    bench.asked[1]?.resolve(undefined);
    await turn();
    expect(call.outcome).to.equal('waits');
  });

  it('that was abandoned is ignored, whatever its leader answers late', async () => {
    const bench = RouterBench.knowing(1);
    const call = bench.readAll();
    const [first] = bench.asked;
    bench.elect(2);
    expect(first?.cancelled).to.equal(true);
    first?.resolve(3);
    await turn();
    for (const asked of bench.asked) if (asked.text === 'here: whenApplied 3') asked.resolve(undefined);
    await turn();
    expect(call.outcome).to.equal('waits');
  });

  it('is noLeader when its time is over, wherever it waits: nothing can have been done', async () => {
    for (const leader of ['here', 1, null] as const) {
      const bench = new RouterBench();
      bench.elect(leader);
      const call = bench.readAll(300);
      bench.clock.pass(300);
      await turn();
      expect(call.outcome).to.include({ kind: 'noLeader', outcome: 'notDone' });
      expect(bench.asked.every(({ cancelled }) => cancelled)).to.equal(true);
    }
  });

  it('also when it waits for this server only, which is told to forget it', async () => {
    const bench = RouterBench.knowing(1);
    const call = bench.readAll(300);
    bench.last.resolve(9);
    await turn();
    bench.clock.pass(300);
    await turn();
    expect(kindOf(call)).to.equal('noLeader');
    expect(bench.last).to.include({ text: 'here: whenApplied 9', cancelled: true });
  });

  it('ends at once when too many wait, and when this server goes down after the leader’s answer', async () => {
    for (const kind of ['overloaded', 'crashed'] as const) {
      const bench = RouterBench.knowing(1);
      const call = bench.readAll();
      bench.last.resolve(9);
      if (kind === 'crashed') bench.down = 'crashed';
      bench.failAtOnce = failure(kind);
      await turn();
      expect(kindOf(call)).to.equal(kind);
    }
  });
});

describe('leader router: calls that are redirected', () => {
  /** The leader that the call was sent to; otherwise how it ended. */
  const endOf = ({ outcome }: WatchedCall): unknown =>
    outcome instanceof ServiceError && outcome.kind === 'notLeader' ? outcome.leader : outcome;
  const leading = { result: undefined, repeated: false };

  for (const [leader, end] of [
    ['here', leading],
    [2, 2],
  ] as const) {
    it(`tells at once who leads when that is known: ${leader}`, async () => {
      const bench = RouterBench.knowing(leader);
      const call = watched(bench.router.requireLeading(1_000));
      await turn();
      expect(endOf(call)).to.deep.equal(end);
      expect([bench.kept, bench.clock.size]).to.deep.equal([0, 0]);
    });

    it(`tells who leads as soon as that is known: ${leader}`, async () => {
      const bench = new RouterBench();
      const call = watched(bench.router.requireLeading(1_000));
      await turn();
      expect(call.outcome).to.equal('waits');
      bench.elect(leader);
      await turn();
      expect(endOf(call)).to.deep.equal(end);
    });
  }

  it('is noLeader when nobody leads in time', async () => {
    const bench = new RouterBench();
    const call = watched(bench.router.requireLeading(1_000));
    bench.clock.pass(1_000);
    await turn();
    expect(kindOf(call)).to.equal('noLeader');
  });

  it('names the new leader for the calls held during a leadership transfer, and forwards none', async () => {
    const bench = RouterBench.knowing('here');
    const calls = [bench.router.propose('x', 1_000, 'redirect'), bench.router.read(1_000, 'redirect')].map(
      watched,
    );
    for (const asked of bench.asked) asked.reject(failure('notLeader'));
    bench.elect(2);
    await turn();
    expect(calls.map(endOf)).to.deep.equal([2, 2]);
    expect(bench.texts).to.deep.equal(['here: propose x', 'here: read']);
  });

  it('passes a write on that may have had its effect: a redirect says that it had none', async () => {
    const bench = RouterBench.knowing('here');
    const call = watched(bench.router.propose('x', 1_000, 'redirect'));
    bench.last.reject(failure('steppedDown'));
    bench.elect(2);
    await turn();
    expect(bench.texts).to.deep.equal(['here: propose x', '2: propose x']);
    bench.last.resolve('applied');
    await turn();
    expect(call.outcome).to.deep.equal({ result: 'applied', repeated: true });
  });

  it('names the leader while it stops, too', () => {
    const bench = RouterBench.knowing(2);
    bench.router.beginDraining();
    expect(() => bench.router.requireLeading(1_000))
      .to.throw(ServiceError)
      .with.property('leader', 2);
    bench.elect(null);
    expect(() => bench.router.requireLeading(1_000)).to.throw('stopped: this server is shutting down');
  });
});
