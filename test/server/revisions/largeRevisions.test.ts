import { Socket } from 'node:net';
import { expect } from 'chai';
import { KeyView } from '../../../src/server/revisions/keyView.js';
import { BATCH_BYTES } from '../../../src/server/revisions/largeRevision.js';
import { RetainedChanges } from '../../../src/server/revisions/retainedChanges.js';
import { type EventPage, WatchHub } from '../../../src/server/revisions/watchHub.js';
import { buildAnswer } from '../../../src/server/service/answerMemory.js';
import { NEVER_HANGS_UP } from '../../../src/server/service/context.js';
import { LogAdmission } from '../../../src/server/service/logAdmission.js';
import { defaultOptions } from '../../../src/config/options.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { historyOf } from '../../../src/server/stateMachine/history.js';
import { ticketOf } from '../../support/tickets.js';
import type { KeyRange } from '../../../src/server/stateMachine/keyRange.js';
import type { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { ClientCall, noCallEvents } from '../../../src/wire/http/clientCall.js';
import { Budget } from '../../../src/util/budget.js';
import { counted } from '../../support/slices.js';
import { stateWithHistory } from '../stateMachine/revisedStates.js';
import { apply, put } from '../stateMachine/serviceStates.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';

const MIB = 2 ** 20;
const ALL = { key: 'k', end: 'l' };
const removeAll: Command = { type: 'kvDeletePrefix', prefix: 'k' };
const keyAt = (at: number): string => `k${100_000 + at}`;

function filled(count: number, value = 'v', historyBytes = 64 * MIB): ServiceState {
  const state = stateWithHistory(historyBytes);
  for (let first = 0; first < count; first += 1_000) {
    const length = Math.min(1_000, count - first);
    const success = Array.from({ length }, (_, at) => ({ put: keyAt(first + at), value }));
    apply(state, { type: 'kvTxn', compare: [], success, failure: [] });
  }
  return state;
}

/** A hub whose clock ends each turn after one step, and that counts the events that it builds. */
class Watchers {
  eventsBuilt = 0;
  nowMs = 0;
  readonly retained: RetainedChanges;
  private readonly hub: WatchHub;
  private readonly deferred: (() => void)[] = [];

  constructor(private readonly state: ServiceState) {
    let steps = 0;
    this.retained = new RetainedChanges(state, { now: () => this.nowMs }, () => 32 * MIB);
    const defer = (work: () => void): void => void this.deferred.push(work);
    this.hub = new WatchHub(state, { now: () => 1_000 * (steps += 1) }, defer, (bytes) =>
      this.retained.noteRead(bytes),
    );
    this.retained.update();
    state.onApplied = () => {
      this.retained.update();
      this.hub.applied();
    };
    const history = historyOf(state.keys);
    const writtenBy = history.writtenBy.bind(history);
    history.writtenBy = (change) => {
      this.eventsBuilt += 1;
      return writtenBy(change);
    };
  }

  watch(range: KeyRange): (EventPage | 'compacted')[] {
    const pages: (EventPage | 'compacted')[] = [];
    const sink = {
      isFull: false,
      deliver: (page: EventPage) => void pages.push(page),
      compacted: () => void pages.push('compacted'),
    };
    this.hub.add(range, this.state.revisions.current + 1, sink);
    return pages;
  }

  /** Returns the most events that one turn has built. */
  settle(): number {
    let most = 0;
    while (this.deferred.length > 0) {
      const before = this.eventsBuilt;
      this.deferred.shift()?.();
      most = Math.max(most, this.eventsBuilt - before);
    }
    return most;
  }
}

function namesIn(pages: readonly (EventPage | 'compacted')[]): string[] {
  return pages.flatMap((page) =>
    page === 'compacted'
      ? [page]
      : [...page.events, ...(page.batches ?? []).flatMap((batch) => batch.events())].map(({ name }) => name),
  );
}

describe('a revision that deletes many keys', () => {
  const keys = (from: number, end: number): string[] =>
    Array.from({ length: end - from }, (_, at) => keyAt(from + at));

  it('is divided once for all its watchers, in short steps, and no watcher holds its events', () => {
    const state = filled(20_000);
    const watchers = new Watchers(state);
    const all = keys(0, 20).map((key, at) => watchers.watch({ key, end: keyAt(19_000 - at) }));
    apply(state, removeAll);
    expect(watchers.settle()).to.be.at.most(2_000);
    expect(watchers.eventsBuilt).to.be.below(3 * 20_000);
    for (const [at, pages] of all.entries()) {
      const [page] = pages as EventPage[];
      expect([pages.length, page?.events]).to.deep.equal([1, []]);
      for (const { bytes } of page?.batches ?? []) expect(bytes).to.be.within(1, BATCH_BYTES);
      expect(namesIn(pages).join()).to.equal(keys(at, 19_000 - at).join());
    }
  });

  it('costs a watcher of other keys no work on its events', () => {
    const state = filled(5_000);
    const watchers = new Watchers(state);
    const quiet = keys(0, 500).map((key) => watchers.watch({ key: `other ${key}` }));
    const one = watchers.watch({ key: keyAt(4_321) });
    apply(state, removeAll);
    watchers.settle();
    expect([namesIn(quiet.flat()), namesIn(one)]).to.deep.equal([[], [keyAt(4_321)]]);
    expect(watchers.eventsBuilt).to.be.below(2 * 5_000);
  });

  it('stays for its watchers beyond the budget of the history, until a minute after it was last read', () => {
    const state = filled(24, 'v'.repeat(MIB), MIB);
    const watchers = new Watchers(state);
    const pages = watchers.watch(ALL);
    apply(state, put('k before', 1), removeAll, put('k after', 1));
    expect(state.keys.history.retention.compactionRevision).to.equal(state.revisions.current);
    watchers.settle();
    for (const nowMs of [59_000, 118_000]) {
      watchers.nowMs = nowMs;
      apply(state, put('other', 1));
      expect(namesIn(pages)).to.deep.equal(['k before', 'k before', ...keys(0, 24), 'k after']);
    }
    watchers.nowMs += 60_000;
    apply(state, put('other', 1));
    expect(() => namesIn(pages)).to.throw('discarded');
  });

  it('gives way when the state needs the memory', () => {
    const state = filled(24, 'v'.repeat(MIB), MIB);
    const watchers = new Watchers(state);
    const pages = watchers.watch(ALL);
    apply(state, removeAll, ...keys(0, 30).map((key) => put(`other ${key}`, 'v'.repeat(MIB))));
    watchers.settle();
    expect(pages).to.deep.equal(['compacted']);
  });

  it('is counted and read at the revision before it in slices', () => {
    const state = filled(20_000);
    const before = state.revisions.current;
    apply(state, removeAll);
    for (const wants of ['count', 'values'] as const) {
      const { result, pauses } = counted(new KeyView(state, before).read({ ...ALL, revision: 0, wants }));
      expect(result.count).to.equal(20_000);
      expect(pauses).to.be.at.least(19);
    }
  });

  it('is proposed only when no other such command is in flight, while small commands pass', async () => {
    const { keys } = filled(20_000);
    const budgets = createBudgets();
    const admission = new LogAdmission({ budgets, keys, limits: defaultOptions, waitingCalls: () => 0 });
    const started: string[] = [];
    const finish = new Map<string, (value: undefined) => void>();
    const propose = (name: string, command: Command): Promise<unknown> =>
      admission.byKeys(
        command,
        { ...NEVER_HANGS_UP, ticket: ticketOf(budgets) },
        () => name === 'late',
        () => {
          started.push(name);
          return name === 'first' ? new Promise((resolve) => finish.set(name, resolve)) : Promise.resolve();
        },
      );
    const compare = [{ ...ALL, target: 'version', is: '=', operand: '1' } as const];
    const calls = [
      propose('first', removeAll),
      propose('second', { type: 'kvTxn', compare, success: [], failure: [] }),
    ];
    expect(await propose('late', removeAll).catch((error: unknown) => error)).to.include({
      kind: 'overloaded',
    });
    await propose('small', put('k', 1));
    finish.get('first')?.(undefined);
    await Promise.all(calls);
    expect(started).to.deep.equal(['first', 'small', 'second']);
  });
});

describe('the building of an answer', () => {
  const endings = {
    'its client hangs up': (call: ClientCall) => call.hangUp(),
    'its call has timed out': (call: ClientCall) => call.answered('503'),
  };
  for (const [title, end] of Object.entries(endings))
    it(`stops when ${title}`, async () => {
      const call = new ClientCall(new Socket(), noCallEvents, createBudgets());
      let slices = 0;
      const answer = buildAnswer(call, function* () {
        while (++slices < 10) {
          if (slices === 3) end(call);
          yield;
        }
      });
      expect(await Promise.resolve(answer).then(String, String)).to.contain('the call ended');
      expect(slices).to.equal(3);
    });
});

describe('concurrent reads that do not fit into memory together', () => {
  it('are all answered, one after another', async () => {
    const state = filled(5_000);
    const answers = new Budget(2 * MIB);
    const read = async (): Promise<number> => {
      const ticket = ticketOf(createBudgets({ answers }));
      const { keys } = await buildAnswer({ ...NEVER_HANGS_UP, ticket }, (reserve) =>
        new KeyView(state, state.revisions.current, reserve).read({ ...ALL, revision: 0 }),
      );
      expect(answers.used).to.be.within(MIB / 2, (2 * MIB * 9) / 8);
      ticket.release();
      return keys.length;
    };
    expect(await Promise.all(Array.from({ length: 50 }, read))).to.deep.equal(Array(50).fill(5_000));
  });
});
