import { expect } from 'chai';
import { REMOVED_KEYS_MAX } from '../../../src/protocol/history.js';
import { changePage, pageOf, selectPage } from '../../../src/server/stateMachine/changeFeed.js';
import { versionAt, versionPage } from '../../../src/server/stateMachine/pastReads.js';
import type { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { completed } from '../../../src/util/slices/sliced.js';
import {
  allPages,
  copyOf,
  keepingRemoved,
  newState,
  revisedState,
  stateWithHistory,
  transact,
} from './revisedStates.js';
import { allOf, append, apply, numbered, put, remove } from './serviceStates.js';

const keys = { of: 'keys', prefix: '', limit: 1 } as const;
const everyChange = { ...keys, isEveryChange: true };
const snapshotChars = (state: ServiceState) => allOf(state.snapshot(10_000)).join('').length;

describe('a listing of the past', () => {
  it('has the names that were removed since, and not those that were created since', () => {
    const state = stateWithHistory(10_000, put('a', 1), put('c', 2), remove('a'), put('b', 3), put('c', 4));
    expect(allPages(state, { ...keys, at: 4 }).records).to.deep.equal([
      { name: 'a', revision: 3, value: 1, created: 3, version: 1 },
      { name: 'c', revision: 4, value: 2, created: 4, version: 1 },
    ]);
  });

  it('fails with the oldest revision if its own is compacted between two pages', () => {
    const state = stateWithHistory(10_000, put('a', 1), put('b', 2), put('b', 3));
    const cursor = changePage(state, { ...keys, at: 4 })?.cursor;
    apply(state, { type: 'compact', of: 'keys', revision: 5 });
    expect(() => changePage(state, { ...keys, at: 4, cursor })).to.throw('oldest revision available is 5');
  });

  it('finds the revision of a time, and refuses a time before the first date', () => {
    const state = stateWithHistory(10_000);
    for (const atMs of [1_000, 2_000]) apply(state, put('a', atMs), { type: 'dateHistory', atMs });
    const recordAt = (ms: number) => allPages(state, { ...keys, at: new Date(ms).toISOString() }).records[0];
    expect(recordAt(1_999)).to.include({ value: 1_000 });
    expect(recordAt(2_000)).to.include({ value: 2_000 });
    expect(() => recordAt(999)).to.throw(/^compacted/);
  });

  it('is partial before the compaction revision if the reader accepts that, but never before a restore', () => {
    const state = stateWithHistory(10_000, put('a', 1), put('b', 1), put('a', 2), put('b', 2));
    apply(state, { type: 'compact', of: 'keys', revision: 6 });
    const query = { ...keys, at: 4, isPartial: true };
    expect(allPages(state, query).records.map(({ revision }) => revision)).to.deep.equal([5, 4]);
    apply(state, { type: 'beginTimeline', id: 'restored', atLeast: 9 });
    expect(() => allPages(copyOf(state), query)).to.throw(/^compacted/);
  });

  it('says how to turn history on, and refuses a revision in the future', () => {
    expect(() => changePage(stateWithHistory(0), { ...keys, at: 1 })).to.throw('history keep --keys');
    expect(() => changePage(stateWithHistory(1), { ...keys, at: 3 })).to.throw('does not exist yet');
  });
});

describe('the feed of every change', () => {
  it('reports intermediate values and removals, as the versions of the name do', () => {
    const state = stateWithHistory(10_000);
    const { cursor } = allPages(state, everyChange);
    apply(state, append('a', 1), append('a', 2), remove('a'), put('a', 3));
    const { records } = allPages(state, { ...everyChange, cursor });
    expect(records).to.deep.equal([
      { name: 'a', revision: 3, value: [1], created: 3, version: 1 },
      { name: 'a', revision: 4, value: [1, 2], created: 3, version: 2 },
      { name: 'a', revision: 5, removed: true },
      { name: 'a', revision: 6, value: 3, created: 6, version: 1 },
    ]);
    const page = versionPage(state, { of: 'keys', name: 'a', before: 6, limit: 2 });
    expect(page).to.deep.equal({ versions: [records[2], records[1]], more: true, oldest: 1 });
  });

  it('keeps the newest revision whole, and reports a compaction once a change is lost', () => {
    const state = stateWithHistory(1, put('a', 1), put('b', 1));
    const { cursor } = allPages(state, everyChange);
    apply(state, { type: 'compact', of: 'keys', revision: 5 }, { type: 'kvDeletePrefix', prefix: '' });
    expect(changePage(state, { ...everyChange, cursor })?.records).to.have.length(2);
    apply(state, put('c', 1));
    expect(() => changePage(state, { ...everyChange, cursor })).to.throw(/^compacted/);
  });
});

describe('the size of a history', () => {
  it('grows in a snapshot by a constant for each append', () => {
    const state = stateWithHistory(1_000_000, ...Array.from({ length: 1_000 }, () => append('a', 'item')));
    expect(snapshotChars(state)).to.be.below(1_000 * 150);
  });

  it('splits a past list into small chunks', () => {
    const items = Array.from({ length: 100 }, (_, at) => String(at).padEnd(1_000));
    const state = stateWithHistory(1_000_000, put('a', items), append('a', 1), remove('a'));
    for (const { length } of allOf(state.snapshot(10_000))) expect(length).to.be.below(11_000);
    expect(versionAt(copyOf(state), 'keys', 'a', 3).record()).to.deep.include({ value: items });
  });

  it('may exceed the budget until a hold expires, even if an older hold was compacted', () => {
    const state = stateWithHistory(600, put('a', 1));
    for (const revision of [1, 3]) apply(state, { type: 'holdHistory', of: 'keys', revision, untilMs: 9 });
    apply(state, { type: 'compact', of: 'keys', revision: 2 }, put('a', 2), put('a', 3), put('a', 4));
    expect(versionAt(state, 'keys', 'a', 3).record()).to.include({ value: 1 });
    apply(state, { type: 'dateHistory', atMs: 9 });
    expect(state.historyBytes).to.be.at.most(600);
  });
});

describe('the commands of feature level 3', () => {
  it('leave the sessions unchanged at level 2, as release 0.4 does', () => {
    const state = revisedState();
    expect(apply(state, numbered('me', 1, transact({ file: 'a', restore: 1 })))).to.deep.equal(['none']);
    expect(state.sessions.size).to.equal(0);
  });

  it('remember the same removed names after a large deletion, whenever a server completes that work', () => {
    const limits = keepingRemoved(9_000);
    const eager = newState(limits);
    const lazy = newState(limits);
    const reading = newState(limits);
    const steps = Array.from({ length: 10_000 }, (_, at) => ({ key: `a${at}`, value: 1 }));
    for (const state of [eager, lazy, reading]) {
      apply(state, { type: 'raiseLevel', level: 3 }, transact(...steps), {
        type: 'kvDeletePrefix',
        prefix: 'a',
      });
      if (state === eager) completed(state.changes.keys.prepare({ since: 3, isListing: false }));
      apply(state, transact(...steps.slice(-2)), remove('a9999'));
      expect(state.changes.keys.hasBacklog).to.equal(state !== eager);
    }
    expect(allOf(lazy.snapshot(10_000))).to.deep.equal(allOf(eager.snapshot(10_000)));
    expect([...reading.changes.keys.changesAfter(3)]).to.deep.equal([
      { name: 'a9998', revision: 4 },
      { name: 'a9999', revision: 5, removed: true },
    ]);
  });

  it('limit the keys of a lease and of a deleted prefix, and keep a feed complete across the largest deletion', () => {
    const state = stateWithHistory(1, { type: 'grantLease', id: '1', ttlMs: 1_000 });
    const leased = (number: number) => ({ key: `a${number}`, value: 1, lease: '1' });
    for (let from = 0; from < REMOVED_KEYS_MAX; from += 1_000)
      apply(state, transact(...Array.from({ length: 1_000 }, (_, at) => leased(from + at))));
    const { cursor } = allPages(state, { ...keys, prefix: 'b' });
    const deletion = (prefix: string) => ({ type: 'kvDeletePrefix', prefix }) as const;
    const results = apply(state, transact(leased(-1)), put('b', 1), deletion(''), deletion('a'));
    expect(results).to.deep.equal(['tooLarge', 'applied', 'tooLarge', `applied:${REMOVED_KEYS_MAX}`]);
    expect(allPages(state, { ...keys, prefix: 'b', cursor }).records).to.have.length(1);
  });
});

describe('the page of a large deletion', () => {
  const names = Array.from({ length: 3_000 }, (_, at) => `a${1_000 + at}`);

  function afterDeletion(query: typeof keys) {
    const state = stateWithHistory(10_000_000);
    for (let from = 0; from < names.length; from += 1_000)
      apply(state, transact(...names.slice(from, from + 1_000).map((key) => ({ key, value: 1 }))));
    const { cursor } = allPages(state, { ...query, limit: 10_000 });
    apply(state, { type: 'kvDeletePrefix', prefix: 'a' });
    const { current: revision } = state.revisions;
    const removals = names.map((name) => ({ name, revision, removed: true }));
    return { state, next: { ...query, cursor }, revision, removals };
  }

  it('shares its records among the readers of the change feed', () => {
    const { state, next, removals } = afterDeletion(keys);
    const first = changePage(state, next);
    const second = changePage(state, next);
    expect(first?.records).to.deep.equal(removals);
    expect(first?.records.every((record, at) => record === second?.records[at])).to.equal(true);
  });

  it('is built in slices for a reader of every change, and does not see the entries between them', () => {
    const { state, next, revision, removals } = afterDeletion(everyChange);
    const work = pageOf(selectPage(state, next) ?? expect.fail('no timeline'));
    expect(work.next().done).to.equal(false);
    apply(state, put('a3999', 2));
    apply(state, { type: 'compact', of: 'keys', revision: revision + 1 });
    expect(completed(work)).to.deep.include({ records: removals, revision, more: false });
  });
});
