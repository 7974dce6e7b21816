import { expect } from 'chai';
import { simLogOf } from '../../../lab/sim/simLog.js';
import { Deadline } from '../../../src/driver/deadline.js';
import { ServiceError } from '../../../src/protocol/errors.js';
import { ChangeReader } from '../../../src/server/revisions/changeReader.js';
import { ChangeWaiters } from '../../../src/server/revisions/changeWaiters.js';
import type { ChangeQuery } from '../../../src/server/stateMachine/changeFeed.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { completed, type Sliced } from '../../../src/util/slices/sliced.js';
import { ManualClock } from '../../support/manualParts.js';
import { turn } from '../api/service.js';
import {
  allPages,
  enableRevisions,
  keepingRemoved,
  newState,
  transact,
} from '../stateMachine/revisedStates.js';
import { allOf, apply, install, put, remove } from '../stateMachine/serviceStates.js';

/** A server whose reads and proposals end as the test says. */
class Server {
  readonly clock = new ManualClock();
  readonly state = newState(keepingRemoved(1_500));
  readonly waiters = new ChangeWaiters({
    changes: this.state.changes,
    clock: this.clock,
    defer: (callback) => setImmediate(callback),
    requireRunning: () => {
      if (this.isCrashed) throw new ServiceError('crashed', 'by the test');
    },
  });
  readonly reader = new ChangeReader({
    state: this.state,
    waiters: this.waiters,
    clock: this.clock,
    generateId: () => `timeline ${this.proposals}`,
    inSlices: completed,
    build: (_, work) => this.build?.(work) ?? completed(work(() => true)),
    log: simLogOf({
      read: () => this.pending(this.readError, () => (this.reads += 1)),
      propose: (command) =>
        this.pending(this.proposalError, () => {
          this.proposals += 1;
          const index = this.state.lastApplied + 1;
          const term = 1;
          return { result: this.state.apply({ index, term, kind: 'command', command }), repeated: false };
        }),
    }),
  });
  build: (<Result>(work: (reserve: () => boolean) => Sliced<Result>) => Promise<Result>) | undefined;
  isCrashed = false;
  readError: Error | undefined;
  proposalError: Error | undefined;
  reads = 0;
  proposals = 0;
  hangUp = (): void => undefined;

  constructor(...commands: readonly Command[]) {
    apply(this.state, ...commands);
  }

  page(query: Partial<ChangeQuery> = {}, waitMs = 0) {
    const caller = { onHangUp: (listener: () => void) => void (this.hangUp = listener) };
    return this.reader.page({ of: 'keys', prefix: 'a', limit: 10, ...query }, waitMs, {
      deadline: new Deadline(100, this.clock),
      caller,
    });
  }

  /** A call that waits for a change, after a complete listing. */
  async waiting() {
    const call = this.page({ cursor: (await this.page()).cursor }, 1_000);
    await turn();
    expect(this.waiters.size).to.equal(1);
    return { call };
  }

  private pending<T>(error: Error | undefined, run: () => T) {
    return {
      promise: error === undefined ? Promise.resolve(run()) : Promise.reject(error),
      cancel: () => undefined,
    };
  }
}

const errorOf = (call: Promise<unknown>) => call.then(String, String);

describe('a waiting reader of every change', () => {
  /** The answer after these commands, from a history that keeps only the newest revision. */
  async function answerAfter(...commands: readonly Command[]) {
    const server = new Server({ type: 'raiseLevel', level: 3, historyBytes: 1 });
    const { cursor } = await server.page({ isEveryChange: true });
    const call = server.page({ isEveryChange: true, cursor }, 1_000);
    await turn();
    apply(server.state, ...commands);
    server.clock.pass(1_000);
    return (await call).records.map(({ name }) => name);
  }

  it('is not affected when changes under other prefixes are compacted', async () => {
    expect(await answerAfter(put('b', 1), put('b', 2))).to.deep.equal([]);
    expect(await answerAfter(put('b', 1), put('a', 2))).to.deep.equal(['a']);
  });

  it('is told when a change under its own prefix is compacted', async () => {
    expect(await errorOf(answerAfter(put('a', 1), put('b', 2)))).to.contain('compacted');
  });

  it('gets a large deletion even if its deadline passes while the records are built', async () => {
    const server = new Server({ type: 'raiseLevel', level: 3, historyBytes: 10_000_000 });
    await server.page();
    apply(server.state, ...Array.from({ length: 5_000 }, (_, at) => put(`a${at}`, 1)));
    const { cursor } = allPages(server.state, { of: 'keys', prefix: 'a', limit: 1_000, isEveryChange: true });
    apply(server.state, { type: 'kvDeletePrefix', prefix: 'a' });
    let isGranted = false;
    server.build = async (begin) => {
      const work = begin(() => (isGranted = true));
      for (let slice = work.next(); ; slice = work.next()) {
        if (slice.done === true) return slice.value;
        await turn();
        if (isGranted) server.clock.pass(40);
      }
    };
    expect((await server.page({ isEveryChange: true, cursor })).records).to.have.length(5_000);
    expect(server.clock.now()).to.be.above(100);
  });
});

describe('reading a change feed', () => {
  it('opens one timeline, however many listings follow', async () => {
    const server = new Server(enableRevisions, put('a', 1));
    for (let listings = 0; listings < 3; listings += 1)
      expect((await server.page()).records).to.deep.equal([{ name: 'a', revision: 2, value: 1 }]);
    expect(server.proposals).to.equal(1);
  });

  it('answers a waiting call with the first change under its prefix, and not with others', async () => {
    const server = new Server(enableRevisions);
    const { call } = await server.waiting();
    apply(server.state, put('b', 1), { type: 'updateFile', name: 'a', version: 1, hashList: [] });
    await turn();
    expect(server.waiters.size).to.equal(1);
    apply(server.state, transact({ key: 'a1', value: 1 }, { key: 'a2', value: 2 }));
    expect((await call).records.map(({ name }) => name)).to.deep.equal(['a1', 'a2']);
    expect([server.waiters.size, server.clock.size]).to.deep.equal([0, 0]);
    expect(server.state.changes.keys.onChange).to.equal(undefined);
  });

  it('confirms an empty answer after a wait with a second read, and gives a fresh cursor', async () => {
    const server = new Server(enableRevisions);
    const { call } = await server.waiting();
    const { reads } = server;
    apply(server.state, put('b', 1));
    server.clock.pass(1_000);
    expect(await call).to.deep.include({ records: [], revision: server.state.lastApplied, more: false });
    expect(server.reads).to.equal(reads + 1);
  });

  it('fails instead of answering "nothing has changed" on a server that was cut off during the wait', async () => {
    const server = new Server(enableRevisions);
    const { call } = await server.waiting();
    server.readError = new ServiceError('noLeader', 'cut off');
    server.clock.pass(1_000);
    expect(await errorOf(call)).to.include('noLeader');
  });

  it('does not wait before it tells a reader that its copy is complete', async () => {
    const server = new Server(enableRevisions, put('a1', 1), put('a2', 1));
    const first = await server.page({ limit: 1 }, 1_000);
    server.state.keys.delete({ key: 'a2' });
    expect(await server.page({ cursor: first.cursor }, 1_000)).to.deep.include({ records: [], more: false });
    expect(await server.page({ prefix: 'none' }, 1_000)).to.deep.include({ records: [], more: false });
  });

  it('keeps the cursor of a waiting call above the horizon while other prefixes are busy', async () => {
    const server = new Server(enableRevisions);
    const { call } = await server.waiting();
    for (let number = 0; number < 2_000; number += 1) {
      apply(server.state, put(`b${number}`, 1), remove(`b${number}`));
      if (number % 100 === 0) await turn();
    }
    expect(server.state.changes.keys.horizon).to.be.above(2);
    apply(server.state, put('a', 1));
    expect((await call).records).to.have.lengthOf(1);
  });

  it('judges a waiting call again when a snapshot is installed', async () => {
    const server = new Server(enableRevisions);
    const { call } = await server.waiting();
    const leader = newState();
    install(leader, allOf(server.state.snapshot(200)), server.state.lastApplied);
    apply(leader, put('a', 1));
    install(server.state, allOf(leader.snapshot(200)), leader.lastApplied);
    expect((await call).records).to.deep.equal([{ name: 'a', revision: 3, value: 1 }]);
  });

  it('ends a waiting call when the server is crashed, and forgets a call whose client hangs up', async () => {
    const server = new Server(enableRevisions);
    await server.waiting();
    server.hangUp();
    expect([server.waiters.size, server.clock.size]).to.deep.equal([0, 0]);
    const { call } = await server.waiting();
    server.isCrashed = true;
    server.waiters.reconsider();
    expect(await errorOf(call)).to.include('isCrashed');
  });

  it('lets 1,000 calls wait, and no more', () => {
    const { waiters } = new Server();
    for (let count = 0; count < 1_000; count += 1)
      waiters.wait(count % 2 === 0 ? 'files' : 'keys', `${count}`, 1);
    expect(() => waiters.wait('keys', '', 1)).to.throw(/^overloaded/);
  });

  it('tells a refused cursor from an invalid one', async () => {
    const { cursor } = await new Server(enableRevisions, put('a', 1), put('a', 2)).page();
    const other = new Server(enableRevisions);
    expect(await errorOf(other.page({ cursor }))).to.include(
      'cursorRefused: the cursor is from another history',
    );
    expect(await errorOf(other.page({ cursor, prefix: 'b' }))).to.include('InputError');
  });

  it('fails with noLeader when the leader does not answer the opening of a timeline', async () => {
    const server = new Server();
    server.proposalError = new ServiceError('timedOut', 'silence');
    expect(await errorOf(server.reader.beginTimeline({ caller: { onHangUp: () => undefined } }))).to.include(
      'ServiceError: noLeader',
    );
  });
});
