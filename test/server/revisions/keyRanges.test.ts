import { expect } from 'chai';
import fc from 'fast-check';
import { isAsReference, Reference } from '../../../lab/sim/reference.js';
import { recordsInRange } from '../../../lab/sim/referenceTxn.js';
import type { KeyRecord } from '../../../src/protocol/records.js';
import { KeyView } from '../../../src/server/revisions/keyView.js';
import { type EventPage, WatchHub } from '../../../src/server/revisions/watchHub.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { commandOf, encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { historyOf } from '../../../src/server/stateMachine/history.js';
import {
  boundsOf,
  isWithin,
  type KeyRange,
  sharedPrefix,
} from '../../../src/server/stateMachine/keyRange.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { RELATIONS, TARGETS, type Txn } from '../../../src/server/stateMachine/etcdTxn.js';
import { completed } from '../../../src/util/slices/sliced.js';
import { copyOf, stateWithHistory, transact } from '../stateMachine/revisedStates.js';
import { allOf, apply, install, put, remove } from '../stateMachine/serviceStates.js';

const ALL = { key: '\0', end: '\0' };
const key = fc.constantFrom('a', 'a/', 'a/b', 'a0', 'b', '\udc80', 'é', '\udcff');
const range = fc.record({ key, end: fc.oneof(key, fc.constantFrom(undefined, undefined, '\0')) });
const comparison = fc
  .tuple(range, fc.constantFrom(...TARGETS), fc.constantFrom(...RELATIONS), fc.nat(8))
  .map(([keys, target, is, number]) => ({
    ...keys,
    target,
    is,
    operand: target === 'value' ? btoa(String(number)) : String(number),
  }));
const action = fc.oneof(
  fc.record({ put: key, value: fc.nat(8).map(String) }),
  fc.record({
    put: key,
    value: fc.constantFrom('1', undefined),
    lease: fc.constantFrom('7', '7', '8', 'keep', undefined),
  }),
  fc.record({ put: key, value: fc.constant('/w=='), encoding: fc.constant('base64' as const) }),
  fc.record({ delete: range }),
  fc.record({ read: fc.record({ revision: fc.nat(9) }) }),
);

function txn(depth: number): fc.Arbitrary<Txn> {
  const branch = fc.array(depth === 0 ? action : fc.oneof(action, action, txn(depth - 1)), { maxLength: 3 });
  return fc.record({ compare: fc.array(comparison, { maxLength: 2 }), success: branch, failure: branch });
}

const command = fc.oneof(
  { weight: 6, arbitrary: txn(1).map((each): Command => ({ type: 'kvTxn', ...each })) },
  fc.nat(30).map((revision): Command => ({ type: 'compact', of: 'keys', revision })),
  fc.constant(transact({ key: 'b', value: [1], ttl_ms: 5_000 })),
);

const viewOf = (state: ServiceState, revision: number): KeyView => new KeyView(state, revision);

describe('transactions and reads on ranges of keys', () => {
  it('agree with the reference implementation, also at revisions that are compacted but retained', () => {
    const first: Command[] = [
      { type: 'raiseLevel', level: 3, historyBytes: 4_000 },
      { type: 'grantLease', id: '7', ttlMs: 5_000 },
    ];
    const commands = fc.array(command, { minLength: 20 });
    fc.assert(
      fc.property(commands, range, fc.boolean(), (others, keys, isDescending) => {
        const state = new ServiceState(10);
        const reference = new Reference(10);
        historyOf(state.keys).retainedBytesMin = Infinity;
        const moments = [...first, ...others].map((each, at) => {
          const entry = {
            index: at + 1,
            term: 1,
            kind: 'command',
            command: encodeCommand(commandOf(each)),
          } as const;
          const bytes = state.bytes + state.growthBy(entry.command);
          expect(state.apply(entry)).to.equal(reference.apply(entry).result);
          expect(state.bytes).to.equal(bytes);
          return recordsInRange(
            [...reference.keys.keys()].map((name) => reference.recordOf('keys', name) as KeyRecord),
            keys,
          );
        });
        expect(isAsReference(copyOf(state), reference)).to.equal(true);
        for (const [at, records] of moments.entries()) {
          const found = completed(
            viewOf(state, at + 1).read({ ...keys, revision: 0, limit: 1, isDescending }),
          );
          const expected = records.at(isDescending ? -1 : 0);
          expect(found).to.include({ count: records.length, more: records.length > 1 });
          expect([found.keys[0]?.name, found.keys[0]?.revision]).to.deep.equal([
            expected?.name,
            expected?.revision,
          ]);
        }
      }),
    );
  });

  for (const isDescending of [false, true])
    it(`read one revision ${isDescending ? 'backward' : 'forward'}, whatever is applied between the slices`, () => {
      const names = Array.from({ length: 2_500 }, (_, at) => `k${1_000 + at}`);
      const state = stateWithHistory(2 ** 24, ...names.map((name) => put(name, 1)));
      historyOf(state.keys).retainedBytesMin = 2 ** 24;
      const read = viewOf(state, state.revisions.current).read({
        ...ALL,
        revision: 0,
        isDescending,
        limit: 2_100,
      });
      expect(read.next().done).to.equal(false);
      apply(state, ...names.slice(5).map((name) => remove(name)), put('k2200x', 1), {
        type: 'compact',
        of: 'keys',
        revision: 1e9,
      });
      const { keys, count } = completed(read);
      expect(keys.map(({ name }) => name)).to.deep.equal(
        (isDescending ? names.reverse() : names).slice(0, 2_100),
      );
      expect(count).to.equal(names.length);
    });

  it('count the keys of a past revision from a history that was loaded from a snapshot', () => {
    const state = copyOf(
      stateWithHistory(2_000, put('a', 1), remove('a'), put('a', 2), put('b', 1), remove('b')),
    );
    const countAt = (revision: number): number =>
      completed(viewOf(state, revision).read({ ...ALL, revision: 0, wants: 'count' })).count;
    expect([2, 3, 4, 5, 6, 7].map(countAt)).to.deep.equal([0, 1, 0, 1, 2, 1]);
  });

  it('fail instead of mixing revisions once the changes are released', () => {
    const state = stateWithHistory(1, put('a', 1), put('a', 2), put('a', 3));
    expect(() => completed(viewOf(state, 3).read({ key: 'a', revision: 0 }))).to.throw('discarded');
  });

  it('are authorized by a prefix that every key of the range has', () => {
    const name = fc.string({ unit: fc.constantFrom('/', '0', '1', '\0'), minLength: 1, maxLength: 3 });
    fc.assert(
      fc.property(name, name, name, (from, end, other) => {
        const bounds = boundsOf({ key: from, end });
        return !isWithin(bounds, other) || other.startsWith(sharedPrefix(bounds));
      }),
      { numRuns: 5_000 },
    );
    expect(sharedPrefix(boundsOf({ key: 'app/x\0', end: 'app0' }))).to.equal('app/');
  });
});

describe('watchers of ranges', () => {
  let state: ServiceState;
  let hub: WatchHub;
  const deferred: (() => void)[] = [];

  beforeEach(() => {
    state = stateWithHistory(2_000);
    hub = new WatchHub(state, { now: () => 0 }, (work) => void deferred.push(work));
    state.onApplied = () => hub.applied();
  });

  function settle(): void {
    while (deferred.length > 0) deferred.shift()?.();
  }

  function watch(keys: KeyRange, from = state.revisions.current + 1) {
    const seen: string[] = [];
    const sink = {
      isFull: false,
      deliver: ({ events }: EventPage) =>
        void seen.push(...events.map(({ name, revision }) => `${name}@${revision}`)),
      compacted: () => void seen.push('compacted'),
    };
    return { seen, sink, watcher: hub.add(keys, from, sink) };
  }

  const manyWrites = Array.from({ length: 20 }, () => put('busy', 1));

  it('get each event once, whether they begin in the past or in the future', () => {
    apply(state, put('a/1', 1), put('a0', 1));
    const past = watch({ key: 'a/', end: 'a0' }, 3);
    const future = watch({ key: 'a/', end: 'a0' }, 7);
    for (const each of [remove('a/1'), put('a/2', 1), put('a/3', 1)]) {
      expect(hub.progressOf(future.watcher)).to.equal(state.revisions.current < 6 ? undefined : 6);
      apply(state, each);
      expect(hub.progressOf(past.watcher)).to.equal(undefined);
      settle();
    }
    expect([past.seen, future.seen]).to.deep.equal([['a/1@3', 'a/1@5', 'a/2@6', 'a/3@7'], ['a/3@7']]);
  });

  it('of one range each get their own events if they catch up from different revisions', () => {
    apply(state, put('a', 1), put('a', 2));
    const watchers = [4, 3, 4].map((from) => watch({ key: 'a' }, from));
    settle();
    expect(watchers.map(({ seen }) => seen)).to.deep.equal([['a@4'], ['a@3', 'a@4'], ['a@4']]);
  });

  it('are canceled by a compaction only if they would miss an event', () => {
    const watchers = [watch({ key: 'busy' }), watch({ key: 'quiet' })];
    for (const { sink } of watchers) sink.isFull = true;
    apply(state, ...manyWrites, put('quiet', 1));
    settle();
    for (const { seen, sink, watcher } of watchers) {
      expect(seen).to.deep.equal([]);
      sink.isFull = false;
      hub.resume(watcher);
    }
    settle();
    expect(watchers.map(({ seen }) => seen)).to.deep.equal([['compacted'], ['quiet@23']]);
  });

  it('are canceled if the history was turned off before they began, instead of missing events', () => {
    apply(state, { type: 'keepHistory', keys_bytes: 0 });
    const { seen, watcher } = watch({ key: 'a' });
    apply(state, put('a', 1));
    settle();
    expect([seen, hub.progressOf(watcher)]).to.deep.equal([['compacted'], undefined]);
  });

  it('continue across a snapshot that has their events, and are canceled by one that has not', () => {
    const { seen } = watch({ key: 'a' });
    const leader = copyOf(state);
    for (const commands of [
      [put('a', 1), remove('a')],
      [put('a', 2), ...manyWrites],
    ]) {
      apply(leader, ...commands);
      install(state, allOf(leader.snapshot(200)), leader.lastApplied);
      settle();
    }
    expect(seen).to.deep.equal(['a@3', 'a@4', 'compacted']);
  });
});
