import { expect } from 'chai';
import type { ChangePage, NamedRecord } from '../../../src/protocol/records.js';
import fc from 'fast-check';
import { changePage, recordOf, type ChangeQuery } from '../../../src/server/stateMachine/changeFeed.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { CursorError } from '../../../src/server/stateMachine/cursor.js';
import type { ServiceState, StateLimits } from '../../../src/server/stateMachine/serviceState.js';
import {
  anyCommand,
  copyOf,
  enableRevisions,
  keepingRemoved,
  newState,
  transact,
  write,
} from './revisedStates.js';
import { allOf, install, put, remove } from './serviceStates.js';

let timelines = 0;

/** The state machine of a cluster, through elections and rollbacks. */
class Store {
  state: ServiceState;
  private term = 1;

  constructor(
    private readonly limits: StateLimits = {},
    ...earlier: readonly Command[]
  ) {
    this.state = newState(limits);
    this.apply(...earlier, enableRevisions);
  }

  apply(...commands: readonly Command[]): this {
    const { state, term } = this;
    for (const command of commands)
      state.apply({ index: state.lastApplied + 1, term, kind: 'command', command: encodeCommand(command) });
    return this;
  }

  elect(): void {
    this.term += 1;
    this.state.apply({ index: this.state.lastApplied + 1, term: this.term, kind: 'noop', command: '' });
  }

  /** Copies all data directories. The returned function puts the copies back; terms and indexes then repeat. */
  backUp(): () => void {
    const chunks = allOf(this.state.snapshot(200));
    const index = this.state.lastApplied;
    const term = this.term;
    return () => {
      install(this.state, chunks, index);
      this.term = term;
      this.elect();
    };
  }

  changeServer(): void {
    this.state = copyOf(this.state, this.limits);
  }

  page(asked: Partial<ChangeQuery> = {}): ChangePage {
    const query = { of: 'keys', prefix: '', limit: 1_000, ...asked } as const;
    const page =
      changePage(this.state, query) ??
      changePage(this.apply({ type: 'beginTimeline', id: `t${(timelines += 1)}` }).state, query);
    if (page === undefined) throw new Error('no timeline was opened');
    return page;
  }
}

/** Keeps a copy of a prefix, as a client would. */
class Reader {
  readonly copy = new Map<string, NamedRecord>();
  refusals = 0;
  private cursor: string | undefined;

  constructor(private readonly query: Omit<ChangeQuery, 'cursor'>) {}

  /** Reads one page, and checks the guarantee if the copy is complete. Returns whether it is. */
  read(store: Store): boolean {
    try {
      const { records, cursor, more, revision } = store.page({ ...this.query, cursor: this.cursor });
      for (const record of records)
        if ('removed' in record) this.copy.delete(record.name);
        else this.copy.set(record.name, record);
      this.cursor = cursor;
      expect(revision).to.equal(store.state.revisions.current);
      if (!more) expect(this.copy).to.deep.equal(this.wanted(store.state));
      return !more;
    } catch (error) {
      if (!(error instanceof CursorError) || error.kind === 'invalid') throw error;
      this.refusals += 1;
      this.copy.clear();
      this.cursor = undefined;
      return false;
    }
  }

  private wanted(state: ServiceState): Map<string, NamedRecord> {
    const { of, prefix } = this.query;
    const names = [...state[of].names()].filter((name) => name.startsWith(prefix));
    return new Map(names.map((name) => [name, recordOf(state, of, name)]));
  }
}

const namesIn = ({ records }: ChangePage) =>
  records.map((record) => `${'removed' in record ? '-' : ''}${record.name}`);
const puts = (...keys: readonly string[]) => keys.map((key) => put(key, 1));

function refusalOf(store: Store, query: Partial<ChangeQuery>): string | undefined {
  try {
    store.page(query);
    return undefined;
  } catch (error) {
    if (error instanceof CursorError) return error.kind;
    throw error;
  }
}

describe('a listing', () => {
  it('has the names under its prefix in the order of their code points, including those from before level 2', () => {
    const store = new Store({}, write('p\u{10000}', 1), write('q', 1));
    store.apply(write('p\uffff', 1), write('p', 1, ['0']), write('o', 1), put('pk', 1));
    const first = store.page({ of: 'files', prefix: 'p', limit: 2 });
    const second = store.page({ of: 'files', prefix: 'p', limit: 2, cursor: first.cursor });
    expect([first, second].map((page) => [namesIn(page), page.more])).to.deep.equal([
      [['p', 'p\uffff'], true],
      [['p\u{10000}'], false],
    ]);
  });

  it('continues with the names that have changed since it began', () => {
    const store = new Store().apply(...puts('b', 'c', 'd'));
    const first = store.page({ limit: 1 });
    store.apply(remove('b'), put('a', 1));
    const second = store.page({ limit: 1, cursor: first.cursor });
    expect([namesIn(second), namesIn(store.page({ cursor: second.cursor }))]).to.deep.equal([
      ['c'],
      ['d', '-b', 'a'],
    ]);
  });

  it('ends a page at about 1 MiB, but includes a record that is larger', () => {
    const store = new Store().apply(
      put('a', 'x'.repeat(2_000_000)),
      ...['b', 'c', 'd'].map((key) => put(key, 'x'.repeat(600_000))),
    );
    const first = store.page();
    expect([namesIn(first), namesIn(store.page({ cursor: first.cursor }))]).to.deep.equal([
      ['a'],
      ['b', 'c'],
    ]);
  });

  it('builds its index in slices, between which entries are applied and snapshots installed', () => {
    const names = Array.from({ length: 3_000 }, (_, number) => `k${(number * 7) % 3_000}`);
    const store = new Store().apply(...puts(...names));
    const rollBack = store.backUp();
    let slices = 0;
    for (
      const work = store.state.changes.keys.prepare({ since: 0, isListing: true });
      work.next().done !== true;
      slices += 1
    ) {
      if (slices === 2 || slices === 12) rollBack();
      store.apply(remove(`k${slices}`), put(`k${2_999 - slices}`, 2), put(`new${slices}`, 1));
    }
    expect(slices).to.be.greaterThan(5);
    expect(namesIn(store.page({ limit: 10_000 }))).to.deep.equal([...store.state.keys.names()].sort());
    expect([...store.state.changes.keys.changesAfter(0)]).to.deep.equal([
      ...copyOf(store.state).changes.keys.changesAfter(0),
    ]);
  });

  it('indexes only as much as its readers need', () => {
    const { state } = new Store().apply(...puts(...Array.from({ length: 100 }, (_, number) => `k${number}`)));
    const { keys } = state.changes;
    const { current } = state.revisions;
    const covers = (behind: number, isListing = false) =>
      keys.isPrepared({ since: current - behind, isListing });
    expect([...keys.changesAfter(current - 10)]).to.have.lengthOf(10);
    expect([covers(10), covers(11), covers(0, true)]).to.deep.equal([true, false, false]);
    expect([...keys.changesAfter(current - 11)]).to.have.lengthOf(11);
    expect([covers(20), covers(21)]).to.deep.equal([true, false]);
  });
});

describe('a change feed', () => {
  it('gives each changed name once, with its newest state, in the order of revisions', () => {
    const store = new Store().apply(...puts('a', 'b', 'c', 'same'));
    const { cursor } = store.page();
    store.apply(
      put('b', 2),
      remove('a'),
      remove('c'),
      put('c', 2),
      put('b', 3),
      put('new', 1),
      remove('new'),
    );
    expect(store.page({ cursor }).records).to.deep.equal([
      { name: 'a', revision: 8, removed: true },
      { name: 'c', revision: 10, value: 2 },
      { name: 'b', revision: 11, value: 3 },
      { name: 'new', revision: 13, removed: true },
    ]);
  });

  it('reports a deleted file as a tombstone, and a purged one as removed', () => {
    const store = new Store().apply(write('f', 1));
    const listed = store.page({ of: 'files' });
    const deleted = store.apply(write('f', 2, ['0'])).page({ of: 'files', cursor: listed.cursor });
    store.apply({ type: 'dateDeletions', atMs: 1 }, { type: 'forgetFiles', deletedByMs: 1, names: ['f'] });
    expect([
      ...deleted.records,
      ...store.page({ of: 'files', cursor: deleted.cursor }).records,
    ]).to.deep.equal([
      { name: 'f', revision: 4, version: 2, hashlist: ['0'] },
      { name: 'f', revision: 6, removed: true },
    ]);
  });

  it('does not report a renewal', () => {
    const store = new Store().apply(transact({ key: 'lock', value: 1, ttl_ms: 1_000 }));
    const { cursor } = store.page();
    expect(
      store.apply(transact({ key: 'lock', ifRevision: 2, renew: true })).page({ cursor }).records,
    ).to.deep.equal([]);
  });

  it('never ends a page inside a revision', () => {
    const store = new Store().apply(put('gone', 1));
    const { cursor } = store.page();
    store.apply(
      put('a', 1),
      transact({ key: 'b', value: 1 }, { key: 'gone', delete: true }, { key: 'c', value: 1 }),
      put('d', 1),
    );
    const first = store.page({ cursor, limit: 2 });
    const second = store.page({ cursor: first.cursor, limit: 2 });
    const third = store.page({ cursor: second.cursor, limit: 2 });
    expect([first, second, third].map((page) => namesIn(page).sort())).to.deep.equal([
      ['a'],
      ['-gone', 'b', 'c'],
      ['d'],
    ]);
  });

  it('ends a page after 10,000 changes under other prefixes', () => {
    const store = new Store();
    const { cursor } = store.page({ prefix: 'mine' });
    store.apply(...puts(...Array.from({ length: 10_001 }, (_, number) => `other${number}`), 'mine'));
    const first = store.page({ prefix: 'mine', cursor });
    const second = store.page({ prefix: 'mine', cursor: first.cursor });
    expect([first, second].map((page) => [namesIn(page), page.more])).to.deep.equal([
      [[], true],
      [['mine'], false],
    ]);
  });

  const query = fc.record({
    of: fc.constantFrom('files', 'keys'),
    prefix: fc.constantFrom('', '', 'a'),
    limit: fc.integer({ min: 1, max: 3 }),
  });
  const eventsOf = (...faults: readonly ('elect' | 'changeServer' | 'backUp' | 'rollBack')[]) =>
    fc.array(
      fc.oneof(
        { weight: 8, arbitrary: anyCommand },
        { weight: 5, arbitrary: fc.nat(2) },
        { weight: 2, arbitrary: fc.constantFrom(...faults) },
      ),
      { minLength: 60, maxLength: 150 },
    );

  function checkReaders(limits: StateLimits, events: ReturnType<typeof eventsOf>): number {
    let refusals = 0;
    fc.assert(
      fc.property(fc.array(query, { minLength: 3, maxLength: 3 }), events, (queries, happenings) => {
        const store = new Store(limits, write('a', 1), put('a1', [1]));
        const readers = queries.map((each) => new Reader(each));
        let rollBack = store.backUp();
        for (const event of happenings)
          if (typeof event === 'function') store.apply(event(store.state));
          else if (typeof event === 'number') readers[event]?.read(store);
          else if (event === 'backUp') rollBack = store.backUp();
          else if (event === 'rollBack') rollBack();
          else store[event]();
        for (const reader of readers) {
          expect(
            Array.from({ length: 20 }).some(() => reader.read(store)),
            'the reader catches up',
          ).to.equal(true);
          refusals += reader.refusals;
        }
      }),
    );
    return refusals;
  }

  it('keeps a complete copy equal to the store across elections and servers, without refusing a cursor', () => {
    expect(checkReaders({}, eventsOf('elect', 'changeServer'))).to.equal(0);
  });

  it('keeps a complete copy equal to the store with rollbacks, two removed names and four timelines', () => {
    const limits = { ...keepingRemoved(2), timelinesMax: 4 };
    expect(checkReaders(limits, eventsOf('elect', 'changeServer', 'backUp', 'rollBack'))).to.be.greaterThan(
      0,
    );
  });
});

describe('a cursor', () => {
  it('is refused exactly when a removal after it has been dropped', () => {
    const store = new Store(keepingRemoved(1)).apply(...puts('a', 'b'));
    const keys = store.page().cursor;
    const files = store.page({ of: 'files' }).cursor;
    const atRemoval = store.apply(remove('a')).page({ cursor: keys }).cursor;
    store.apply(remove('b'));
    expect(refusalOf(store, { cursor: keys })).to.equal('tooOld');
    expect(namesIn(store.page({ cursor: atRemoval }))).to.deep.equal(['-b']);
    expect(refusalOf(store, { of: 'files', cursor: files })).to.equal(undefined);
  });

  it('is moved by an empty page, so a quiet reader does not fall behind the horizon', () => {
    const store = new Store(keepingRemoved(1));
    let { cursor } = store.page({ prefix: 'quiet' });
    for (const key of ['a', 'b', 'c', 'd'])
      ({ cursor } = store.apply(put(key, 1), remove(key)).page({ prefix: 'quiet', cursor }));
    expect(namesIn(store.apply(put('quiet', 1)).page({ prefix: 'quiet', cursor }))).to.deep.equal(['quiet']);
  });

  it('is refused by a cluster that has started anew, although indexes and terms are the same', () => {
    const { cursor } = new Store().apply(put('a', 1)).page();
    const restarted = new Store().apply(put('b', 1));
    restarted.page();
    expect(refusalOf(restarted, { cursor })).to.equal('otherHistory');
  });

  it('survives a rollback only if the copies include everything that it has seen', () => {
    const store = new Store();
    const early = store.page().cursor;
    const rollBack = store.backUp();
    const late = store.apply(put('lost', 1)).page({ cursor: early }).cursor;
    rollBack();
    store.apply(...puts('a', 'b', 'c'));
    expect([refusalOf(store, { cursor: early }), refusalOf(store, { cursor: late })]).to.deep.equal([
      undefined,
      'otherHistory',
    ]);
  });

  it('is refused after a rollback if its page omitted a name that a lost write had replaced', () => {
    const store = new Store();
    const start = store.page().cursor;
    const rollBack = store.apply(...puts('a', 'b', 'c')).backUp();
    const page = store.apply(put('a', 'lost')).page({ cursor: start, limit: 1 });
    expect(namesIn(page)).to.deep.equal(['b']);
    rollBack();
    expect(refusalOf(store, { cursor: page.cursor })).to.equal('otherHistory');
  });

  it('is refused after a restore, and once its timeline has been dropped', () => {
    const restored = new Store();
    const old = new Store({ timelinesMax: 2 });
    const cursors = [restored.page().cursor, old.page().cursor];
    restored.apply({ type: 'beginTimeline', id: 'restored', atLeast: 1_000 });
    for (let election = 0; election < 2; election += 1) {
      expect(refusalOf(old, { cursor: cursors[1] })).to.equal(undefined);
      old.elect();
      old.page();
    }
    expect([restored, old].map((store, at) => refusalOf(store, { cursor: cursors[at] }))).to.deep.equal([
      'otherHistory',
      'otherHistory',
    ]);
  });

  it('is plain ASCII for any name, and invalid if it is malformed or used for another listing', () => {
    const store = new Store().apply(...puts('p\ud800"%é', 'p\uffff'));
    const { cursor } = store.page({ prefix: 'p', limit: 1 });
    expect(cursor).to.match(/^[\w+/=]+$/);
    expect(namesIn(store.page({ prefix: 'p', cursor }))).to.have.length(1);
    const wrong: Partial<ChangeQuery>[] = [
      { cursor },
      { cursor, prefix: 'p', of: 'files' },
      ...['', 'é', btoa('%'), btoa('{}'), btoa('[1,"t",1,2,null]'), cursor.slice(0, 20)].map((text) => ({
        prefix: 'p',
        cursor: text,
      })),
    ];
    expect(wrong.map((each) => refusalOf(store, each))).to.deep.equal(wrong.map(() => 'invalid'));
  });
});
