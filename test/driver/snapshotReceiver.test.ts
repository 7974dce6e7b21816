import { expect } from 'chai';
import { SnapshotReceiver } from '../../src/driver/snapshotReceiver.js';
import type { Snapshot } from '../../src/raft/types.js';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { ManualDefer } from '../support/manualParts.js';
import { ManualStorage } from '../support/manualStorage.js';

const GOOD: Snapshot = { last: { term: 1, index: 9 }, chunks: ['[["a",1,[]]]', '[["b",2,[]]]'] };
const OTHER: Snapshot = { last: { term: 1, index: 12 }, chunks: ['[["c",3,[]]]'] };
const BAD: Snapshot = { last: { term: 1, index: 9 }, chunks: ['[["a",1,[]]]', 'x', '[["b",2,[]]]'] };

/** Pieces of work until `GOOD` is loaded: one per chunk, and one that finds that there are no more. */
const LOADING = 3;

class Bench {
  readonly state = new ServiceState();
  readonly storage = new ManualStorage();
  readonly turns = new ManualDefer();
  readonly events: string[] = [];
  /** The number of chunks that fit beside the old contents. */
  room = Infinity;
  private staged = GOOD;
  readonly receiver = new SnapshotReceiver(
    {
      stateMachine: this.state,
      storage: this.storage,
      defer: this.turns.defer,
      lacksRoomForSnapshot: () => (this.room -= 1) < 0,
    },
    {
      ready: (snapshot, needsLoading) => {
        this.staged = snapshot;
        this.events.push(`ready ${snapshot.last.index}${needsLoading ? ' to be loaded' : ''}`);
      },
      dropped: () => this.events.push('dropped'),
      installed: (_snapshot, wasDropped) => wasDropped && this.events.push('loaded'),
      unusable: ({ name }) => this.events.push(`unusable: ${name}`),
      failed: ({ message }) => this.events.push(`failed: ${message}`),
    },
  );

  constructor() {
    this.storage.disk.hold();
  }

  receive({ last, chunks }: Snapshot): void {
    for (const [number, data] of [...chunks].entries())
      this.receiver.add({ snapshot: { last }, number, isLast: number === chunks.length - 1, data });
  }

  install(): void {
    this.receiver.install(this.staged);
  }

  get names(): string[] {
    return this.state.files.list().map(([name]) => name);
  }
}

describe('snapshot receiver', () => {
  it('reports a snapshot as ready only after it is staged and loaded', () => {
    const bench = new Bench();
    bench.receive(GOOD);
    bench.turns.workAll();
    bench.storage.disk.complete();
    bench.turns.work(LOADING - 1);
    expect(bench.events).to.deep.equal([]);
    bench.turns.work();
    expect(bench.events).to.deep.equal(['ready 9']);
  });

  describe('without room for two states', () => {
    function holdingOldState(room: number): Bench {
      const bench = new Bench();
      bench.storage.disk.free();
      const loader = bench.state.load();
      loader.add('[["old",1,[]]]');
      loader.install(1);
      bench.room = room;
      return bench;
    }

    for (const room of [0, 1])
      it(`drops the old state at the installation and loads the rest, if only ${room} chunks fit`, () => {
        const bench = holdingOldState(room);
        bench.receive(GOOD);
        bench.turns.workAll();
        expect([bench.events, bench.names]).to.deep.equal([['ready 9 to be loaded'], ['old']]);
        bench.install();
        expect([bench.receiver.isLoading, bench.names]).to.deep.equal([true, []]);
        expect(() => bench.state.requireContents()).to.throw('loading a snapshot');
        bench.turns.workAll();
        expect(bench.events).to.deep.equal(['ready 9 to be loaded', 'dropped', 'loaded']);
        expect([bench.names, bench.state.requireContents().lastApplied]).to.deep.equal([['a', 'b'], 9]);
      });

    it('keeps the old state if a later chunk is invalid', () => {
      const bench = holdingOldState(0);
      bench.receive(BAD);
      bench.turns.workAll();
      expect([bench.events, bench.names]).to.deep.equal([['unusable: SnapshotError'], ['old']]);
    });
  });

  it('reports a snapshot as ready if the storage completes synchronously', () => {
    const bench = new Bench();
    bench.storage.disk.free();
    bench.receive(GOOD);
    bench.turns.workAll();
    expect(bench.events).to.deep.equal(['ready 9']);
  });

  it('leaves the state machine unchanged until the installation', () => {
    const bench = new Bench();
    bench.storage.disk.free();
    bench.receive(GOOD);
    bench.turns.workAll();
    expect([bench.state.files.size, bench.state.lastApplied]).to.deep.equal([0, 0]);
    bench.install();
    expect(bench.state.files.list().map(([name]) => name)).to.deep.equal(['a', 'b']);
    expect(bench.state.lastApplied).to.equal(9);
  });

  it('installs a snapshot only once, and only when it is ready', () => {
    const bench = new Bench();
    bench.storage.disk.free();
    expect(() => bench.install()).to.throw('no snapshot up to entry 9 is ready');
    bench.receive(GOOD);
    bench.turns.work(LOADING - 1);
    expect(() => bench.install()).to.throw('is ready');
    bench.turns.workAll();
    bench.install();
    expect(() => bench.install()).to.throw('is ready');
  });

  it('reports an invalid snapshot once', () => {
    const bench = new Bench();
    bench.receive(BAD);
    bench.storage.disk.complete();
    bench.turns.workAll();
    expect(bench.events).to.deep.equal(['unusable: SnapshotError']);
    expect(() => bench.install()).to.throw('is ready');
    expect(bench.state.files.size).to.equal(0);
  });

  it('accepts a valid snapshot after an invalid one', () => {
    const bench = new Bench();
    bench.storage.disk.free();
    bench.receive(BAD);
    bench.turns.workAll();
    bench.receive(OTHER);
    bench.turns.workAll();
    expect(bench.events).to.deep.equal(['unusable: SnapshotError', 'ready 12']);
    bench.install();
    expect(bench.state.files.versionOf('c')).to.equal(3);
  });

  it('t47 a storage failure is reported, even after the receiver was cancelled', () => {
    const bench = new Bench();
    bench.receive(GOOD);
    bench.receiver.cancel();
    bench.storage.disk.breakDown();
    bench.storage.disk.complete();
    expect(bench.events).to.deep.equal(['failed: the disk failed']);
  });

  describe('when a snapshot is canceled', () => {
    for (let pieces = 0; pieces <= LOADING; pieces += 1) {
      for (const isStaged of [true, false]) {
        it(`never reports it as ready after ${pieces} pieces, if it was ${isStaged ? '' : 'not '}staged`, () => {
          const bench = new Bench();
          bench.receive(GOOD);
          if (isStaged && pieces < LOADING) bench.storage.disk.complete();
          bench.turns.work(pieces);
          bench.receiver.cancel();
          expect(bench.turns.size).to.equal(0);
          bench.turns.workAll();
          bench.storage.disk.complete(Infinity);
          expect(bench.events).to.deep.equal([]);
          expect(() => bench.install()).to.throw('is ready');
        });
      }
    }

    it('reports only the snapshot that has replaced it as ready', () => {
      const bench = new Bench();
      bench.receive(GOOD);
      bench.turns.work();
      bench.receive(OTHER);
      bench.turns.workAll();
      bench.storage.disk.complete();
      bench.turns.workAll();
      expect(bench.events, 'only the first one is staged').to.deep.equal([]);
      bench.storage.disk.complete();
      bench.turns.workAll();
      expect(bench.events).to.deep.equal(['ready 12']);
      bench.install();
      expect(bench.state.files.list().map(([name]) => name)).to.deep.equal(['c']);
    });
  });
});
