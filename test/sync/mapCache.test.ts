import { expect } from 'chai';
import { MemoryFileSystem } from '../../lab/sim/sync/memoryFileSystem.js';
import { ClientError, type ChangePage, type RecordOf } from '../../src/client/index.js';
import { changePage } from '../../src/server/stateMachine/changeFeed.js';
import { CursorError } from '../../src/server/stateMachine/cursor.js';
import type { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { CACHE_FILE, MapCache, type MapSource } from '../../src/sync/remote/mapCache.js';
import { remoteMapOf, type RemoteMap } from '../../src/sync/remote/store.js';
import { copyOf, revisedState, transact } from '../server/stateMachine/revisedStates.js';
import { apply } from '../server/stateMachine/serviceStates.js';

/** The production change feed, in pages of two records. */
class Feed implements MapSource {
  /** The names that the pages have carried. */
  sent: string[] = [];
  prefix = '';
  beforePage = (): void => undefined;
  whole: MapSource['whole'] = () => Promise.reject(new Error('the whole map is not needed'));
  state: ServiceState;

  constructor(timeline: string, ...names: readonly string[]) {
    this.state = revisedState({ type: 'beginTimeline', id: timeline });
    this.write(...names);
  }

  get map(): RemoteMap {
    return remoteMapOf(this.state.files.list().filter(([name]) => name.startsWith(this.prefix)));
  }

  write(...names: readonly string[]): void {
    for (const file of names)
      apply(this.state, transact({ file, hashlist: [keyOf(Buffer.from(`${this.state.lastApplied}`))] }));
  }

  page(cursor: string | undefined): Promise<ChangePage<RecordOf<'files'>>> {
    this.beforePage();
    try {
      const page = changePage(this.state, { of: 'files', prefix: this.prefix, cursor, limit: 2 });
      this.sent.push(...(page?.records ?? []).map(({ name }) => name));
      return Promise.resolve(page as ChangePage<RecordOf<'files'>>);
    } catch (error) {
      if (!(error instanceof CursorError)) throw error;
      const word = error.kind === 'invalid' ? 'HTTP status 400' : 'cursorRefused';
      return Promise.reject(new ClientError('refused', `${word}: ${error.message}`, 'notDone'));
    }
  }
}

describe('the cache of the map', () => {
  let files: MemoryFileSystem;
  let feed: Feed;

  /** Reads and saves, as one sync does. Returns the names that had to be sent. */
  async function sync(cache = new MapCache(files, feed.prefix)): Promise<string> {
    feed.sent = [];
    expect(await cache.read(feed)).to.deep.include(feed.map);
    await cache.save();
    return feed.sent.join(' ');
  }

  const text = (): string => files.all().get(CACHE_FILE) ?? '';

  beforeEach(async () => {
    files = new MemoryFileSystem(() => 0);
    await files.makeDirectory('.surfstore');
    feed = new Feed('first', 'a', 'b', 'é/c');
    expect(await sync()).to.equal('a b é/c');
  });

  it('receives only what has changed: writes, deletions, purges and foreign hash lists', async () => {
    apply(feed.state, transact({ file: 'a', delete: true }, { file: 'b', hashlist: [1, 2] }));
    expect(await sync()).to.equal('a b');
    expect(await sync()).to.equal('');
    apply(
      feed.state,
      { type: 'dateDeletions', atMs: 1 },
      { type: 'forgetFiles', deletedByMs: 1, names: ['a'] },
    );
    expect(await sync()).to.equal('a');
    expect(await sync()).to.equal('');
    expect([...feed.map.files.keys(), ...feed.map.foreign.keys()]).to.deep.equal(['é/c', 'b']);
  });

  it('is only appended to by a watch, and is not touched without a change', async () => {
    const cache = new MapCache(files, '');
    await sync(cache);
    const steps: string[] = [];
    files.onStep = (step) => void steps.push(step);
    await sync(cache);
    expect(steps).to.deep.equal([]);
    const before = text();
    feed.write('d');
    await sync(cache);
    expect(steps.filter((step) => /^(?:read|remove|create)/.test(step))).to.deep.equal([]);
    expect(text().slice(before.length).split('\n')).to.have.length(3);
    expect(await sync()).to.equal('');
  });

  it('is rewritten when most of its lines are outdated, or its file was removed during a watch', async () => {
    const cache = new MapCache(files, '');
    for (let count = 0; count < 600; count += 1) {
      feed.write('a');
      await sync(cache);
    }
    expect(text().split('\n').length).to.be.below(600);
    files.delete(CACHE_FILE);
    feed.write('b');
    await sync(cache);
    expect(await sync()).to.equal('');
  });

  it('gives the right map wherever its file is cut or has a wrong character', async () => {
    feed.write('b');
    await sync();
    const whole = text();
    for (let at = 0; at < whole.length; at += 1)
      for (const rest of ['', `${whole[at] === '1' ? '2' : '1'}${whole.slice(at + 1)}`]) {
        files.write(CACHE_FILE, whole.slice(0, at) + rest);
        await sync();
      }
  });

  it('lists again for another cluster, after a rollback, and for another prefix', async () => {
    feed = new Feed('second', 'x', 'y', 'z', 'é/d');
    expect(await sync()).to.equal('x y z é/d');
    const earlier = copyOf(feed.state);
    feed.write('lost');
    await sync();
    feed.state = earlier;
    expect(await sync()).to.equal('x y z é/d');
    feed.prefix = 'é/';
    expect(await sync()).to.equal('é/d');
  });

  it('lists again if the servers do not recognize its cursor', async () => {
    feed.prefix = 'é/';
    expect(await sync(new MapCache(files, ''))).to.equal('é/c');
  });

  it('takes the whole map while writers outpace it, and keeps following if that is too large', async () => {
    let pages = 0;
    feed.beforePage = () => {
      if ((pages += 1) < 40) feed.write(`${pages}a`, `${pages}b`, `${pages}c`);
    };
    feed.whole = () => Promise.resolve(feed.map);
    await sync();
    expect(pages).to.be.within(10, 20);
    let attempts = 0;
    feed.whole = () => Promise.resolve(void (attempts += 1));
    await sync();
    expect(attempts).to.equal(1);
  });

  it('is removed from a disk that is nearly full', async () => {
    feed.write('d');
    files.drive.capacityBytes = files.usedBytes + 10;
    await sync();
    expect(files.all().has(CACHE_FILE)).to.equal(false);
  });
});
