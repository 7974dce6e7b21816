import { expect } from 'chai';
import { simLogOf } from '../../../lab/sim/simLog.js';
import { Deadline } from '../../../src/driver/deadline.js';
import { ServiceError } from '../../../src/protocol/errors.js';
import { LeaseRenewals } from '../../../src/server/service/leaseRenewals.js';
import { ManualClock } from '../../support/manualParts.js';
import { nobody, turn } from '../api/service.js';
import { stateWithHistory } from '../stateMachine/revisedStates.js';
import { allOf, apply, applyTexts, install } from '../stateMachine/serviceStates.js';

const grant = (id: string) => ({ type: 'grantLease', id, ttlMs: 1_000 }) as const;

/** A follower that catches up only for a read, and whose proposals end when the test says so. */
class Follower {
  readonly leader = stateWithHistory(0, grant('1'), grant('2'));
  readonly state = stateWithHistory(0, grant('1'), grant('2'));
  readonly clock = new ManualClock();
  readonly renewals: LeaseRenewals = new LeaseRenewals(simLogOf(this), this.state.leases, this.clock);
  readonly proposed: string[][] = [];
  private readonly waiting: ((error?: Error) => void)[] = [];

  propose(command: string) {
    this.proposed.push((JSON.parse(command) as { ids: string[] }).ids);
    const promise = new Promise<Error | undefined>((resolve) => this.waiting.push(resolve)).then((error) => {
      if (error !== undefined) throw error;
      return { result: applyTexts(this.leader, command)[0] ?? 'none', repeated: false };
    });
    return { promise, cancel: () => undefined };
  }

  read() {
    install(this.state, allOf(this.leader.snapshot(200)), this.leader.lastApplied);
    return { promise: Promise.resolve(this.state.lastApplied), cancel: () => undefined };
  }

  renew(...ids: readonly string[]): Promise<unknown> {
    return this.renewals.renew(ids, { caller: nobody }).catch(String);
  }

  async commit(error?: Error): Promise<void> {
    await turn();
    for (const end of this.waiting.splice(0)) end(error);
  }
}

describe('the renewals of leases', () => {
  it('share the next entry while one is in flight, and are answered after their own commit', async () => {
    const server = new Follower();
    const first = server.renew('1');
    await turn();
    const later = server.renew('1', '2', '1');
    await server.commit();
    expect(await first).to.deep.equal([1_000]);
    expect(await Promise.race([later, turn().then(() => 'waiting')])).to.equal('waiting');
    await server.commit();
    expect(await later).to.deep.equal([1_000, 1_000, 1_000]);
    expect(server.proposed).to.deep.equal([['1'], ['1', '2']]);
  });

  it('are answered correctly by a follower that has missed a revocation or a grant', async () => {
    const server = new Follower();
    apply(server.leader, { type: 'revokeLease', id: '1' });
    void server.commit();
    expect(await server.renew('1', '2')).to.deep.equal([undefined, 1_000]);
    apply(server.leader, grant('3'));
    void server.commit();
    expect(await server.renew('3')).to.deep.equal([1_000]);
  });

  it('continue after an entry has failed', async () => {
    const server = new Follower();
    void server.commit(new Error('lost'));
    expect(await server.renew('1')).to.equal('Error: lost');
    void server.commit();
    expect(await server.renew('1')).to.deep.equal([1_000]);
  });

  it('end at their own deadlines, and are not sent afterwards', async () => {
    const server = new Follower();
    const patient = server.renewals.renew(['1'], {
      caller: nobody,
      deadline: new Deadline(8_000, server.clock),
    });
    await turn();
    const hurried = server.renewals
      .renew(['2'], { caller: nobody, deadline: new Deadline(200, server.clock) })
      .catch(String);
    server.clock.pass(200);
    expect(await hurried).to.include('within 200 ms');
    await server.commit(new ServiceError('timedOut', 'by the test'));
    await server.commit();
    expect(await patient).to.deep.equal([1_000]);
    expect(server.proposed).to.deep.equal([['1'], ['1']]);
  });

  it('are not repeated for a caller that has hung up', async () => {
    const server = new Follower();
    const caller = { onHangUp: (listener: () => void) => listener() };
    const renewal = server.renewals.renew(['1'], { caller, deadline: new Deadline(600_000, server.clock) });
    void server.commit(new ServiceError('timedOut', 'by the test'));
    expect(await renewal.catch(String)).to.include('timedOut');
    expect(server.proposed).to.deep.equal([['1']]);
    expect(server.clock.size).to.equal(0);
  });

  it('are split into entries of a bounded size', async () => {
    const server = new Follower();
    void server.commit();
    await server.renew(...Array.from({ length: 1_500 }, (_, at) => String(at + 1)));
    expect(server.proposed.map(({ length }) => length)).to.deep.equal([1_000, 500]);
  });
});
