import { expect } from 'chai';
import { LeaseTimer } from '../../../src/server/revisions/leaseTimer.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ManualClock } from '../../support/manualParts.js';
import { turn } from '../api/service.js';
import { stateWithHistory } from '../stateMachine/revisedStates.js';
import { allOf, install } from '../stateMachine/serviceStates.js';

const grant = (ttlMs: number): Command => ({ type: 'grantLease', id: '1', ttlMs });
const renewal: Command = { type: 'renewLeases', ids: ['1'] };

/** A server whose proposals commit at once, and whose reads wait for `majority`. */
class Server {
  readonly clock = new ManualClock();
  readonly state = stateWithHistory(0);
  readonly core = { term: 1, hasQuorum: true };
  readonly status = { core: this.core } as ConstructorParameters<typeof LeaseTimer>[1]['status'];
  readonly knownLeader = 1;
  isLeader = true;
  majority = Promise.resolve();
  readonly timer: LeaseTimer = new LeaseTimer(
    this.state,
    this,
    (command) => Promise.resolve(this.applyText(encodeCommand(command))),
    this.clock,
  );

  read() {
    return { promise: this.majority, cancel: () => undefined };
  }

  apply(command: Command, term = this.core.term): void {
    this.applyText(encodeCommand(command), term);
  }

  /** Applies the first entry of a new term. */
  elect(term = this.core.term + 1): void {
    this.core.term = term;
    this.applyText('');
    this.timer.reconsider();
  }

  /** The time until the lease is gone; Infinity if it outlasts `mostMs`. */
  async lifetime(mostMs = 20_000): Promise<number> {
    for (let ms = 50; ms <= mostMs; ms += 50) {
      this.clock.pass(50);
      await turn();
      if (!this.state.leases.has('1')) return ms;
    }
    return Infinity;
  }

  private applyText(command: string, term = this.core.term) {
    return this.state.apply({ index: this.state.lastApplied + 1, term, kind: 'command', command });
  }
}

/** A server with a lease that has 500 ms left. */
async function nearExpiry(ttlMs = 1_000): Promise<Server> {
  const server = new Server();
  server.apply(grant(ttlMs));
  expect(await server.lifetime(ttlMs - 500)).to.equal(Infinity);
  return server;
}

describe('the expiry of leases', () => {
  it('counts from the last renewal, and leaves no timer behind', async () => {
    const server = await nearExpiry();
    server.apply(renewal);
    expect(await server.lifetime()).to.equal(1_000);
    server.clock.pass(250);
    expect(server.clock.size).to.equal(0);
  });

  it('confirms a majority first, and extends the lease if that took long', async () => {
    const server = await nearExpiry();
    let confirm = (): void => undefined;
    server.majority = new Promise((resolve) => (confirm = resolve));
    expect(await server.lifetime(5_000)).to.equal(Infinity);
    confirm();
    expect(await server.lifetime()).to.be.within(3_000, 3_250);
  });

  it('extends the lease when a lost majority returns', async () => {
    const server = await nearExpiry();
    server.core.hasQuorum = false;
    await server.lifetime(300);
    server.core.hasQuorum = true;
    expect(await server.lifetime()).to.be.within(3_000, 3_250);
  });

  for (const [ttlMs, graceMs] of [
    [1_000, 3_000],
    [10_000, 5_000],
  ] as const)
    it(`leaves a lease of ${ttlMs} ms another ${graceMs} ms after an election`, async () => {
      const server = await nearExpiry(ttlMs);
      server.elect();
      expect(await server.lifetime()).to.be.within(graceMs, graceMs + 250);
    });

  it('keeps the time and the extension of a lease when the state is dropped to make room for a snapshot', async () => {
    const server = await nearExpiry(10_000);
    const { state } = server;
    server.isLeader = false;
    server.elect();
    const chunks = allOf(state.snapshot(200));
    state.drop();
    server.clock.pass(250);
    install(state, chunks, state.lastApplied);
    server.isLeader = true;
    server.timer.reconsider();
    expect(await server.lifetime()).to.be.within(4_750, 5_000);
  });

  it('extends a lease only once, even if another server won the first election', async () => {
    const server = await nearExpiry();
    server.isLeader = false;
    server.elect();
    await server.lifetime(2_000);
    server.isLeader = true;
    server.elect();
    expect(await server.lifetime()).to.be.within(1_000, 1_250);
  });

  it('extends a lease again after a renewal', async () => {
    const server = await nearExpiry();
    server.elect();
    await server.lifetime(2_000);
    server.apply(renewal);
    server.elect();
    expect(await server.lifetime()).to.be.within(3_000, 3_250);
  });

  it('extends a lease that the leader applies only after its election, as after a restart', async () => {
    const server = new Server();
    server.core.term = 2;
    server.apply(grant(1_000), 1);
    server.elect(2);
    expect(await server.lifetime()).to.be.within(3_000, 3_250);
  });
});
