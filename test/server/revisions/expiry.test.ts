import { expect } from 'chai';
import { ServiceError } from '../../../src/protocol/errors.js';
import { ExpiryTimer } from '../../../src/server/revisions/expiry.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ManualClock } from '../../support/manualParts.js';
import { turn } from '../api/service.js';
import { copyOf, revisedState, transact } from '../stateMachine/revisedStates.js';
import { allOf, append, apply, install, put } from '../stateMachine/serviceStates.js';

const expiring = (key: string, ttlMs = 1_000) => transact({ key, value: [], ttl_ms: ttlMs });

/** A server whose proposals commit at once. */
class Server {
  readonly clock = new ManualClock();
  readonly proposed: string[] = [];
  readonly timer: ExpiryTimer;
  isLeader = true;
  isOverloaded = false;

  constructor(readonly state = revisedState()) {
    this.timer = new ExpiryTimer(
      state.keys,
      this,
      (command) => this.propose(encodeCommand(command)),
      this.clock,
    );
  }

  propose(command: string) {
    if (this.isOverloaded) return Promise.reject(new ServiceError('overloaded', 'by the test'));
    this.proposed.push(command);
    const result = this.state.apply({ index: this.state.lastApplied + 1, term: 1, kind: 'command', command });
    return Promise.resolve(result);
  }

  /** The keys that exist after this much more time. */
  async after(ms: number): Promise<string[]> {
    for (let left = ms, count = -1; count < this.proposed.length; left = 0) {
      count = this.proposed.length;
      this.clock.pass(left);
      await turn();
    }
    return [...this.state.keys.names()];
  }
}

describe('the expiry of keys', () => {
  it('removes each key when its time has passed, and not before', async () => {
    const server = new Server();
    apply(server.state, expiring('late', 3_000), expiring('early'), put('stays', 1));
    expect(await server.after(999)).to.deep.equal(['late', 'early', 'stays']);
    expect(await server.after(1)).to.deep.equal(['late', 'stays']);
    expect(await server.after(1_999)).to.deep.equal(['late', 'stays']);
    expect(await server.after(1)).to.deep.equal(['stays']);
    expect(server.clock.size).to.equal(0);
  });

  it('counts again after a renewal, not after an append, and not at all after a plain put', async () => {
    const server = new Server();
    apply(server.state, expiring('renewed'), expiring('appended'), expiring('put'));
    await server.after(600);
    apply(
      server.state,
      transact({ key: 'renewed', ifRevision: 2, renew: true }),
      append('appended', 1),
      put('put', 1),
    );
    expect(await server.after(400)).to.deep.equal(['renewed', 'put']);
    expect(await server.after(599)).to.deep.equal(['renewed', 'put']);
    expect(await server.after(1)).to.deep.equal(['put']);
  });

  it('keeps the time on a follower, so that an election does not restart it', async () => {
    const server = new Server();
    server.isLeader = false;
    apply(server.state, expiring('overdue'), expiring('running', 2_000));
    expect(await server.after(1_500)).to.have.lengthOf(2);
    server.isLeader = true;
    server.timer.reconsider();
    expect(await server.after(0)).to.deep.equal(['running']);
    expect(await server.after(500)).to.deep.equal([]);
  });

  it('proposes nothing once the server no longer leads', async () => {
    const server = new Server();
    apply(server.state, expiring('a'));
    server.isLeader = false;
    expect(await server.after(5_000)).to.deep.equal(['a']);
  });

  it('keeps the time of an unchanged key when a snapshot is installed, and counts from then for the others', async () => {
    const server = new Server();
    apply(server.state, expiring('unchanged'), expiring('renewed'), expiring('put'));
    await server.after(600);
    const leader = copyOf(server.state);
    apply(leader, transact({ key: 'renewed', ifRevision: 3, renew: true }), expiring('new'), put('put', 1));
    install(server.state, allOf(leader.snapshot(200)), leader.lastApplied);
    expect(await server.after(400)).to.have.members(['renewed', 'new', 'put']);
    apply(server.state, expiring('later'));
    expect(await server.after(600)).to.have.members(['put', 'later']);
    expect(await server.after(400)).to.deep.equal(['put']);
  });

  it('keeps the time of an unchanged key when the state is dropped to make room for a snapshot', async () => {
    const server = new Server();
    server.isLeader = false;
    apply(server.state, expiring('unchanged'), expiring('renewed'));
    const leader = copyOf(server.state);
    apply(leader, transact({ key: 'renewed', ifRevision: 3, renew: true }));
    server.state.drop();
    await server.after(600);
    install(server.state, allOf(leader.snapshot(200)), leader.lastApplied);
    server.isLeader = true;
    server.timer.reconsider();
    expect(await server.after(399)).to.have.members(['unchanged', 'renewed']);
    expect(await server.after(1)).to.deep.equal(['renewed']);
    expect(await server.after(600)).to.deep.equal([]);
  });

  it('counts from its start for the keys that are stored already', async () => {
    const server = new Server(revisedState(expiring('a')));
    expect(await server.after(999)).to.deep.equal(['a']);
    expect(await server.after(1)).to.deep.equal([]);
  });

  it('removes many keys in small entries', async () => {
    const server = new Server();
    const steps = Array.from({ length: 1_000 }, (_, number) => ({
      key: `k${number}`,
      value: 1,
      ttl_ms: 1_000,
    }));
    apply(server.state, transact(...steps));
    expect(await server.after(1_000)).to.deep.equal([]);
    expect(server.proposed.length).to.be.within(5, 20);
    expect(Math.max(...server.proposed.map(({ length }) => length))).to.be.below(3_100);
  });

  it('proposes many entries before the first is answered, but a bounded number', () => {
    const server = new Server();
    for (let number = 0; number < 5_000; number += 1)
      apply(server.state, expiring(String(number).padEnd(200)));
    server.clock.pass(1_000);
    expect(server.proposed.length).to.equal(256);
    server.clock.pass(300);
    expect(server.timer.overdueMs).to.equal(300);
  });

  it('tries again after a refusal', async () => {
    const server = new Server();
    apply(server.state, expiring('a'));
    server.isOverloaded = true;
    expect(await server.after(1_000)).to.deep.equal(['a']);
    server.isOverloaded = false;
    expect(await server.after(100)).to.deep.equal([]);
  });
});
