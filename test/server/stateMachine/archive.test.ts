import { expect } from 'chai';
import type { NameSpace } from '../../../src/protocol/records.js';
import { versionsBefore } from '../../../src/server/revisions/store.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { historyOf } from '../../../src/server/stateMachine/history.js';
import { revisionOfMoment, versionPage } from '../../../src/server/stateMachine/pastReads.js';
import type { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { allPages, copyOf, newState, transact, write } from './revisedStates.js';
import { allOf, append, apply, put, remove } from './serviceStates.js';

const BUDGET = 20_000;
const DAY_MS = 86_400_000;

const times = (count: number, command: (at: number) => Command): Command[] =>
  Array.from({ length: count }, (_, at) => command(at));
const heartbeats = (count = 200) =>
  times(count, (at) => transact({ key: `hb/${at % 7}`, value: at, ttl_ms: 9_000 }));
const dateAt = (atMs: number): Command => ({ type: 'dateChanges', atMs, seen: 0, seenAtMs: atMs });

/** The first of the commands has revision 3. */
function archiving(historyBytes: number, ...commands: readonly Command[]): ServiceState {
  const state = newState();
  apply(
    state,
    { type: 'raiseLevel', level: 7, historyBytes },
    { type: 'beginTimeline', id: 't' },
    ...commands,
  );
  return state;
}

function valuesAt(state: ServiceState, prefix: string, at: number): Record<string, unknown> {
  const { records } = allPages(state, { of: 'keys', prefix, at, limit: 1_000, archive: 'permanent' });
  return Object.fromEntries(records.map((each) => [each.name, 'value' in each ? each.value : undefined]));
}

function revisionsOf(state: ServiceState, of: NameSpace, name: string): number[] {
  return versionPage(state, { of, name, before: Infinity, limit: 100 }).versions.map(
    ({ revision }) => revision,
  );
}

const snapshotOf = (state: ServiceState): string => allOf(state.snapshot(65_536)).join('');

describe('the archive of a history', () => {
  const settings = [put('app/host', 'db1'), put('app/port', 1), put('app/host', 'db2'), remove('app/port')];

  for (const [title, traffic] of [
    ['heartbeats', heartbeats(1_000)],
    ['a counter whose name begins alike', times(1_000, (at) => put('apple', at))],
    ['keys without a folder that are written once', times(1_000, (at) => put(`job-${at}`, at))],
    ['as many folders as keys', times(1_000, (at) => put(`${(at * 7919).toString(4)}/state`, at))],
    ['values that exceed the budget', times(5, (at) => put('big', String(at).repeat(2 * BUDGET)))],
  ] as const)
    it(`keeps the past of quiet keys beside ${title}, within its budget and through a snapshot`, () => {
      const state = archiving(BUDGET, ...settings, ...traffic);
      expect(state.keys.history.retention.compactionRevision).to.be.above(6);
      expect(state.keys.history.archived?.bytes).to.be.at.most(BUDGET);
      for (const each of [state, copyOf(state)]) {
        expect(valuesAt(each, 'app/', 4)).to.deep.equal({ 'app/host': 'db1', 'app/port': 1 });
        expect(revisionsOf(each, 'keys', 'app/port')).to.deep.equal([6, 4]);
      }
    });

  it('refuses a past in which a selected name has lost a change, however few records of gaps it keeps', () => {
    const churn = times(2_000, (at) => (at % 2 === 0 ? put(`job/${at}`, at) : remove(`job/${at - 1}`)));
    const state = archiving(BUDGET, ...settings, ...churn);
    for (const each of [state, copyOf(state)])
      for (const prefix of ['', 'j', 'job/']) expect(() => valuesAt(each, prefix, 7)).to.throw(/^compacted/);
    expect(historyOf(state.keys).archive?.tree.storedNodes().length).to.be.below(BUDGET / 160);
  });

  it('branches into few children whatever the alphabet, because eviction compares them all', () => {
    const state = archiving(2 ** 20, ...times(6_000, (at) => put(String.fromCharCode(0x4e00 + at), at)));
    const forks = historyOf(state.keys).archive.tree.storedNodes();
    expect(forks.length).to.be.above(historyOf(state.keys).archive.size / 64);
    expect(valuesAt(copyOf(state), '\u656f', state.revisions.current)).to.deep.equal({ '\u656f': 5_999 });
  });

  it('is not read by a listing that would lack the expiring keys, nor by a watcher', () => {
    const state = archiving(BUDGET, ...settings, ...heartbeats());
    for (const isEveryChange of [false, true])
      expect(() => allPages(state, { of: 'keys', prefix: 'app/', at: 4, limit: 9, isEveryChange })).to.throw(
        /^compacted/,
      );
  });

  it('keeps the versions of a list that share their items', () => {
    const state = archiving(
      BUDGET,
      append('l', 1),
      append('l', 2),
      append('l', 3),
      ...heartbeats(),
      append('l', 4),
    );
    expect(valuesAt(copyOf(state), 'l', 4)).to.deep.equal({ l: [1, 2] });
  });

  it('takes a large revision over several entries, and is whole in between', () => {
    const keys = Array.from({ length: 12_000 }, (_, at) => `k/${at}`);
    const fill = [0, 6_000].map((from) =>
      transact(...keys.slice(from, from + 6_000).map((key) => ({ key, value: 1 }))),
    );
    const state = archiving(2 ** 24, ...fill, { type: 'compact', of: 'keys', revision: 5 });
    apply(state, { type: 'kvDeletePrefix', prefix: 'k/' }, dateAt(1));
    const large = { ...put('large', 'x'.repeat(15 * 2 ** 20)) };
    apply(state, large, large);
    const history = historyOf(state.keys);
    expect([history.archive?.size, history.archived?.size, history.needsDate(0)]).to.deep.equal([
      10_000,
      12_000,
      true,
    ]);
    const copy = copyOf(state);
    for (const each of [state, copy]) {
      expect(Object.keys(valuesAt(each, 'k/', 5))).to.have.length(12_000);
      apply(each, dateAt(2));
      expect(historyOf(each.keys).archive?.size).to.equal(12_000);
    }
    expect(snapshotOf(copy) === snapshotOf(state)).to.equal(true);
  });

  it('finds the revision of a time, and keeps few dates without changes', () => {
    const state = archiving(
      BUDGET,
      put('app/host', 'db1'),
      dateAt(1_000),
      put('app/host', 'db2'),
      dateAt(5_000),
    );
    for (let second = 6; second < 1_000; second += 1) apply(state, ...heartbeats(1), dateAt(1_000 * second));
    const hostAt = (ms: number) =>
      valuesAt(state, 'app/', revisionOfMoment(state, ['keys'], new Date(ms).toISOString()))['app/host'];
    expect([hostAt(3_000), hostAt(400_000)]).to.deep.equal(['db1', 'db2']);
    expect(state.keys.history.dates.length).to.be.below(200);
  });

  for (const { forMs, keptMs } of [
    { forMs: 0, keptMs: 30 * DAY_MS },
    { forMs: 90 * DAY_MS, keptMs: 90 * DAY_MS },
  ])
    it(`discards a version after ${keptMs / DAY_MS} days, also in an idle cluster`, () => {
      const state = archiving(BUDGET, put('secret', 'leaked'), put('secret', 'new'), dateAt(1_000));
      apply(state, { type: 'retainHistory', keys_for_ms: forMs }, ...heartbeats(), dateAt(2_000));
      const { history } = state.keys;
      expect([keptMs, keptMs + 1_000].map((ms) => history.needsDate(ms, ms))).to.deep.equal([false, true]);
      apply(state, dateAt(keptMs));
      expect(snapshotOf(state)).to.include('leaked');
      apply(state, dateAt(keptMs + 1_000));
      expect(snapshotOf(state)).not.to.include('leaked');
      expect(history.needsDate(2 * keptMs, 2 * keptMs)).to.equal(false);
    });

  for (const [title, command, isErased] of [
    ['a compaction', { type: 'compact', of: 'keys', revision: 5 }, true],
    ['turning the history off', { type: 'keepHistory', keys_bytes: 0 }, true],
    ["etcd's compaction", { type: 'compactForEtcd', revision: 200, atMs: 1 }, false],
    ['a shortage of space', { type: 'trimHistory', of: 'keys', revision: 200, archiveBytes: 2_000 }, false],
  ] as const)
    it(`${isErased ? 'loses' : 'keeps'} a replaced value through ${title}`, () => {
      const state = archiving(
        BUDGET,
        put('secret', 'leaked'),
        put('secret', 'new'),
        ...times(200, (at) => put('n', at)),
      );
      apply(state, command);
      expect(snapshotOf(state).includes('leaked')).to.equal(!isErased);
    });

  it('shows its versions of files to garbage collection, until they are purged', () => {
    const state = archiving(BUDGET, write('thesis', 1, ['leaked']), write('thesis', 2, ['0']));
    apply(state, ...times(200, (at) => write('busy', at + 1)), { type: 'dateDeletions', atMs: 1 });
    const hashes = () => [...state.files.viewWithHistory()].flatMap(([, { hashList }]) => hashList);
    expect(hashes()).to.include('leaked');
    expect(versionsBefore(state.files, 5)).to.equal(1);
    apply(state, { type: 'forgetFiles', deletedByMs: 1, names: ['thesis'] });
    expect(hashes()).not.to.include('leaked');
    expect(snapshotOf(state)).not.to.include('thesis","changed');
  });

  it('begins with what the queue has when the feature level rises', () => {
    const state = newState();
    apply(
      state,
      { type: 'raiseLevel', level: 6, historyBytes: BUDGET },
      { type: 'beginTimeline', id: 't' },
      ...settings,
    );
    expect(state.keys.history.archived).to.equal(undefined);
    apply(state, { type: 'raiseLevel', level: 7 }, ...heartbeats());
    expect(valuesAt(state, 'app/', 3)).to.deep.equal({ 'app/host': 'db1' });
  });
});
