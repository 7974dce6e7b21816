import { createHash } from 'node:crypto';
import { mock } from 'node:test';
import { expect } from 'chai';
import { Backfill } from '../../../src/server/blocks/backfill.js';
import { BlockStoreFullError, MemoryBlockStore } from '../../../src/server/blocks/blockStore.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import {
  BlocksUnavailableError,
  PeersSilentError,
  ClusterBlocks,
  noBlockEvents,
  PeerUnavailableError,
  type BlockPeer,
} from '../../../src/server/blocks/clusterBlocks.js';
import { placementOf } from '../../../src/protocol/placement.js';
import { CollectedStore } from '../../../src/server/blocks/collectedStore.js';

const block = Buffer.from('kelp');
const hash = createHash('sha256').update(block).digest('hex');

/** Servers whose peers are one another's stores, without a network between them. */
class World {
  readonly stores: readonly CollectedStore[];
  readonly down = new Set<number>();
  /** The servers that neither answer nor refuse. */
  readonly silent = new Set<number>();
  readonly asked: string[] = [];
  readonly repaired: number[] = [];
  readonly servers: readonly ClusterBlocks[];

  constructor(size: number, bytesMax = 1_000) {
    const ids = Array.from({ length: size }, (_, id) => id);
    this.stores = ids.map(() => new CollectedStore(new MemoryBlockStore({ bytesMax })));
    this.servers = ids.map(
      (self) =>
        new ClusterBlocks(
          self,
          this.store(self),
          ids.filter((id) => id !== self).map((id) => this.peer(id)),
          { ...noBlockEvents, repaired: (_, server) => this.repaired.push(server) },
        ),
    );
  }

  store(id: number): CollectedStore {
    const store = this.stores[id];
    if (store === undefined) throw new Error(`there is no server ${id}`);
    return store;
  }

  server(id: number): ClusterBlocks {
    const server = this.servers[id];
    if (server === undefined) throw new Error(`there is no server ${id}`);
    return server;
  }

  follow(holders: readonly number[], newcomers: readonly number[] = []): void {
    const peers = [...holders, ...newcomers].map((id) => this.peer(id));
    for (const server of this.servers) server.follow({ holders, newcomers }, peers);
  }

  /** The servers that have the block. */
  async holders(key = hash): Promise<number[]> {
    const has = await Promise.all(this.stores.map((store) => store.get(key)));
    return this.stores.flatMap((_, id) => (has[id] === undefined ? [] : [id]));
  }

  private peer(id: number): BlockPeer {
    const ask = async <T>(what: string, answer: () => Promise<T>): Promise<T> => {
      this.asked.push(`${what} ${id}`);
      if (this.silent.has(id)) return new Promise(() => undefined);
      if (this.down.has(id)) throw new PeerUnavailableError(`server ${id} does not answer`);
      return answer();
    };
    return {
      id,
      put: (bytes, key) => ask('put', () => this.store(id).put(bytes, key)),
      get: (key) => ask('get', () => this.store(id).get(key)),
      has: (keys) => ask('has', () => this.store(id).has(keys)),
    };
  }
}

async function failureOf(action: Promise<unknown>): Promise<unknown> {
  try {
    await action;
  } catch (error) {
    return error;
  }
  throw new Error('it succeeded');
}

describe('the blocks of a cluster', () => {
  const [first = -1, second = -1, third = -1, fourth = -1] = placementOf(hash, [0, 1, 2, 3, 4]);

  it('lie on the majority that comes first in their placement, whichever server gets them', async () => {
    for (const id of [0, 1, 2, 3, 4]) {
      const world = new World(5);
      expect(await world.server(id).put(block)).to.deep.equal({ hash, isNew: true, copies: 3 });
      expect(await world.holders()).to.have.members([first, second, third]);
      for (const other of world.servers) expect(await other.get(hash)).to.deep.equal(new Uint8Array(block));
    }
  });

  it('lie on the next servers while those are down, and on one if it must be', async () => {
    const world = new World(5);
    world.down.add(second);
    expect(await world.server(fourth).put(block)).to.have.property('copies', 3);
    expect(await world.holders()).to.have.members([first, third, fourth]);
    const alone = new World(3);
    alone.down.add(1).add(2);
    expect(await alone.server(0).put(block)).to.have.property('copies', 1);
    expect(await new World(1).server(0).put(block)).to.have.property('copies', 1);
  });

  it('are put elsewhere when a store is full, and refused when all are', async () => {
    const world = new World(5);
    await world.store(first).put(Buffer.alloc(1_000), 'ab'.repeat(32));
    expect(await world.server(first).put(block)).to.have.property('copies', 3);
    expect(await world.holders()).to.have.members([second, third, fourth]);
    expect(await failureOf(new World(3, 3).server(0).put(block))).to.be.instanceOf(BlockStoreFullError);
  });

  it('say so when other servers are down and this one is full', async () => {
    const world = new World(3, 3);
    world.down.add(1).add(2);
    const error = await failureOf(world.server(0).put(block));
    expect(error).to.be.instanceOf(BlocksUnavailableError);
    expect((error as Error).message)
      .to.contain('is full')
      .and.contain('does not answer');
  });

  it('come back to a server that has lost them when somebody reads them', async () => {
    const world = new World(5);
    await world.server(0).put(block);
    await world.store(first).sweep({
      collection: begun(world.store(first)),
      isReferenced: () => false,
      graceMs: -10_000,
      isAbandoned: () => false,
    });
    expect(await world.holders()).to.have.members([second, third]);
    expect(await world.server(fourth).get(hash)).to.deep.equal(new Uint8Array(block));
    await settled();
    expect(await world.holders()).to.have.members([first, second, third]);
    expect(world.repaired).to.deep.equal([first]);
  });

  it('come back from a server outside the placement, too', async () => {
    const world = new World(5);
    await world.store(fourth).put(block, hash);
    expect(await world.server(fourth).get(hash)).to.deep.equal(new Uint8Array(block));
    expect(world.repaired).to.deep.equal([]);
    expect(await world.server(first).get(hash)).to.deep.equal(new Uint8Array(block));
    await settled();
    expect(await world.holders()).to.have.members([first, second, third, fourth]);
  });

  it('are not taken from a server that gives other bytes', async () => {
    const world = new World(2);
    await world.store(1).put(Buffer.from('not kelp'), hash);
    expect(await failureOf(world.server(0).get(hash))).to.be.instanceOf(BlocksUnavailableError);
  });

  it('come from other servers when the store of this one fails, and are not called lost', async () => {
    const world = new World(5);
    await world.server(first).put(block);
    const broken = (): Promise<never> => Promise.reject(new BlocksUnavailableError('EACCES'));
    Object.assign(world.store(first), { get: broken, has: broken });
    expect(await world.server(first).get(hash)).to.deep.equal(new Uint8Array(block));
    expect(await world.server(first).has([hash])).to.deep.equal([hash]);
    for (const id of [0, 1, 2, 3, 4]) world.down.add(id);
    expect(await failureOf(world.server(first).get(hash))).to.have.property('message', 'EACCES');
    expect(await failureOf(world.server(first).has([hash]))).to.have.property('message', 'EACCES');
  });

  it('are not found only when every server says so', async () => {
    const world = new World(3);
    expect(await world.server(0).get(hash)).to.equal(undefined);
    world.down.add(2);
    expect(await failureOf(world.server(0).get(hash))).to.be.instanceOf(BlocksUnavailableError);
  });

  it('are asked of nobody when this server has them, and of nobody at all when the hash is none', async () => {
    const world = new World(3);
    await world.store(0).put(block, hash);
    await world.server(0).get(hash);
    for (const text of ['', 'kelp', '../../etc/passwd', hash.toUpperCase()])
      expect(await world.server(0).get(text)).to.equal(undefined);
    expect(await world.server(0).has(['', 'x'])).to.deep.equal([]);
    expect(world.asked).to.deep.equal([]);
  });

  it('are known wherever they lie, in the order of the question; every copy counts as used', async () => {
    const world = new World(3);
    await world.store(2).put(block, hash);
    const other = await world.server(0).put(Buffer.from('surf'));
    const missing = 'cd'.repeat(32);
    expect(await world.server(1).has([other.hash, missing, hash, other.hash])).to.deep.equal([
      other.hash,
      hash,
      other.hash,
    ]);
    expect(world.asked.slice(-2)).to.have.members(['has 0', 'has 2']);
    world.down.add(2);
    expect(await world.server(1).has([hash])).to.deep.equal([]);
  });
});

describe('the backfill of a server', () => {
  const blocks = Array.from({ length: 60 }, (_, at) => Buffer.from(`block ${at}`));

  /** A cluster that has stored all blocks while this server was down, and the server's backfill. */
  async function worldWithout(
    absent: number,
  ): Promise<{ world: World; backfill: Backfill; copied: number[] }> {
    const world = new World(3);
    world.down.add(absent);
    for (const each of blocks) await world.server((absent + 1) % 3).put(each);
    world.down.delete(absent);
    const copied: number[] = [];
    const backfill = new Backfill({
      localStore: world.store(absent),
      blocks: world.server(absent),
      needed: () => Promise.resolve(new Set(blocks.slice(10).map(keyOf))),
      copied: (count) => void copied.push(count),
    });
    return { world, backfill, copied };
  }

  it('copies what files need and the server should have, and nothing else', async () => {
    const { world, backfill, copied } = await worldWithout(0);
    expect(backfill.missing).to.equal(undefined);
    await backfill.look();
    const should = blocks.slice(10).filter((each) => placementOf(keyOf(each), [0, 1, 2]).indexOf(0) < 2);
    expect(should.length).to.be.within(20, 45);
    expect(await world.store(0).has(blocks.map(keyOf))).to.have.members(should.map(keyOf));
    expect([backfill.missing, ...copied]).to.deep.equal([0, should.length]);
    await backfill.look();
    expect(copied, 'the second look finds nothing to do').to.have.lengthOf(1);
  });

  it('fetches more blocks than it can list, each once, and remembers those that no server has', async () => {
    const hashes = Array.from({ length: 40_000 }, (_, number) => number.toString(16).padStart(64, '0'));
    const files = Array.from({ length: 400 }, (_, number) => hashes.slice(100 * number, 100 * number + 100));
    let copy = (hash: string): Promise<boolean> => Promise.resolve(hash.endsWith('0'));
    const asked: string[] = [];
    const backfill = new Backfill({
      localStore: new MemoryBlockStore(),
      blocks: { isHome: () => true, copyHere: (hash) => (asked.push(hash), copy(hash)) },
      needed: () => Promise.resolve(files),
      copied: () => undefined,
    });
    await backfill.look();
    expect(asked.sort()).to.deep.equal(hashes);
    expect([backfill.missing, backfill.hasAllBlocks]).to.deep.equal([37_500, true]);
    files.forEach((file, at) => (files[at] = file.filter((hash) => !hash.endsWith('0'))));
    copy = () => Promise.reject(silence);
    const silence = new PeersSilentError([]);
    await backfill.look();
    expect([backfill.missing, backfill.hasAllBlocks]).to.deep.equal([37_500, true]);
  });

  it('stops counting a lost block as soon as it is stored again', async () => {
    const localStore = new World(3).store(0);
    const block = Buffer.from('lost');
    const backfill = new Backfill({
      localStore,
      blocks: { isHome: () => true, copyHere: () => Promise.resolve(false) },
      needed: () => Promise.resolve(new Set([block, Buffer.from('still lost')].map(keyOf))),
      copied: () => undefined,
    });
    localStore.onStored = (hash) => backfill.arrived(hash);
    await backfill.look();
    expect(backfill.missing).to.equal(2);
    await localStore.put(block, keyOf(block));
    expect(backfill.missing).to.equal(1);
  });

  it('tries again soon after a pass that has waited long for servers that were restarting', async () => {
    let nowMs = 0;
    let passes = 0;
    const backfill = new Backfill({
      localStore: new World(3).store(0),
      blocks: { isHome: () => true, copyHere: () => Promise.reject(new Error('no holder answers')) },
      catchUp: () => Promise.resolve(void (nowMs += 9_000)),
      changed: () => Promise.resolve(new Set()),
      needed: () => {
        passes += 1;
        return Promise.resolve(new Set(blocks.map(keyOf)));
      },
      copied: () => undefined,
    });
    mock.method(performance, 'now', () => nowMs);
    mock.timers.enable({ apis: ['setTimeout'] });
    try {
      backfill.start();
      for (let seconds = 0; seconds < 30; seconds += 1) {
        mock.timers.tick(1_000);
        await new Promise(setImmediate);
      }
      expect(passes).to.be.above(1);
    } finally {
      backfill.close();
      mock.reset();
    }
  });

  it('fetches the blocks of an upload that ends after the pass within a second, and later slows down again', async () => {
    const early = keyOf(Buffer.from('early'));
    const late = keyOf(Buffer.from('late'));
    const needed = new Set([early]);
    const fetched = new Set<string>();
    let nowMs = 0;
    let passes = 0;
    const backfill = new Backfill({
      localStore: new World(3).store(0),
      blocks: {
        isHome: (hash) => !fetched.has(hash),
        copyHere: (hash) => Promise.resolve(fetched.add(hash).has(hash)),
      },
      needed: () => {
        passes += 1;
        return Promise.resolve(needed);
      },
      copied: () => undefined,
    });
    const wait = async (seconds: number): Promise<void> => {
      for (let second = 0; second < seconds; second += 1) {
        nowMs += 1_000;
        mock.timers.tick(1_000);
        await new Promise(setImmediate);
      }
    };
    mock.method(performance, 'now', () => nowMs);
    mock.timers.enable({ apis: ['setTimeout'] });
    try {
      await backfill.runPass();
      await wait(30);
      needed.add(late);
      await wait(1);
      expect([...fetched]).to.deep.equal([early, late]);
      await wait(60);
      passes = 0;
      await wait(120);
      expect(passes).to.equal(2);
    } finally {
      backfill.close();
      mock.reset();
    }
  });

  it('so one server after another may lose all that it has', async () => {
    const world = new World(5);
    for (const each of blocks) await world.server(0).put(each);
    for (const lost of [0, 1, 2, 3, 4]) {
      const store = world.store(lost);
      await store.sweep({
        collection: begun(store),
        isReferenced: () => false,
        graceMs: -1,
        isAbandoned: () => false,
      });
      await new Backfill({
        localStore: store,
        blocks: world.server(lost),
        needed: () => Promise.resolve(new Set(blocks.map(keyOf))),
        copied: () => undefined,
      }).look();
    }
    expect(await world.server(0).has(blocks.map(keyOf))).to.have.lengthOf(blocks.length);
  });

  it('goes on after a block that cannot be written, and stops at a full store', async () => {
    const hashes = Array.from({ length: 10 }, (_, at) => keyOf(Buffer.from(`${at}`)));
    let error: Error = new BlocksUnavailableError('EACCES');
    const backfill = new Backfill({
      localStore: new MemoryBlockStore(),
      blocks: {
        isHome: () => true,
        copyHere: (key) => (key === hashes[0] ? Promise.reject(error) : Promise.resolve(true)),
      },
      needed: () => Promise.resolve(new Set(hashes)),
      copied: () => undefined,
    });
    await backfill.look();
    expect(backfill.missing).to.equal(1);
    error = new BlockStoreFullError(1, 'its disk is full');
    expect(await failureOf(backfill.look())).to.equal(error);
  });

  it('tells what is still missing while no server that answers has it', async () => {
    const { world, backfill, copied } = await worldWithout(0);
    world.down.add(1).add(2);
    await backfill.look();
    expect(backfill.missing).to.be.greaterThan(0);
    expect(copied).to.deep.equal([]);
    expect(backfill.isFilled).to.equal(false);
    world.down.clear();
    await backfill.look();
    expect(backfill).to.include({ missing: 0, isFilled: true });
  });

  it('is done when all servers say that they lack the rest, too', async () => {
    const world = new World(3);
    const backfill = new Backfill({
      localStore: world.store(0),
      blocks: world.server(0),
      needed: () => Promise.resolve(new Set(blocks.map(keyOf))),
      copied: () => undefined,
    });
    await backfill.look();
    expect(backfill.missing).to.be.greaterThan(0);
    expect(backfill.isFilled).to.equal(true);
  });
});

function begun(store: CollectedStore): string {
  store.begin('a collection');
  return 'a collection';
}

/** Lets background work finish: nothing in these worlds takes longer than a turn. */
function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

describe('the blocks of a cluster whose members change', () => {
  const blocks = Array.from({ length: 30 }, (_block, at) => Buffer.from(`block ${at}`));
  const keys = blocks.map(keyOf);

  function backfillOf(
    world: World,
    id: number,
    needed = (): Promise<Set<string>> => Promise.resolve(new Set(keys)),
  ): Backfill {
    return new Backfill({
      localStore: world.store(id),
      blocks: world.server(id),
      needed,
      copied: () => undefined,
    });
  }

  it('never waits for a learner that was added', async () => {
    const world = new World(3);
    world.follow([0], [1, 2]);
    world.silent.add(1).add(2);
    for (const each of blocks) expect(await world.server(0).put(each)).to.include({ copies: 1 });
    expect(await world.server(0).has([...keys, hash])).to.deep.equal(keys);
    expect(await world.server(0).get(hash)).to.equal(undefined);
    expect(
      world.asked.filter((call) => call === 'put 1'),
      'uploads do not pile up',
    ).to.have.lengthOf(8);
  });

  it('gives a learner its share, but does not rely on that copy', async () => {
    const world = new World(2);
    world.follow([0], [1]);
    await world.server(0).put(block);
    await new Promise(setImmediate);
    expect(await world.holders()).to.deep.equal([0, 1]);
    const other = Buffer.from('only on the learner');
    await world.store(1).put(other, keyOf(other));
    expect(await world.server(1).has([hash, keyOf(other)])).to.deep.equal([hash]);
  });

  it('stays readable on its former homes, and survives the replacement of all servers', async () => {
    const world = new World(6);
    world.follow([0, 1, 2]);
    for (const each of blocks) await world.server(0).put(each);
    const holders = [0, 1, 2, 3, 4, 5];
    while (holders.length > 1) {
      world.follow([...holders]);
      expect(await world.server(5).has(keys)).to.deep.equal(keys);
      const removed = holders.shift() ?? -1;
      for (const id of holders) await backfillOf(world, id).look();
      world.down.add(removed);
    }
    expect(await world.store(5).has(keys)).to.deep.equal(keys);
  });

  it('does not count a pass that began before the change', async () => {
    const world = new World(1);
    let changes = 1;
    const backfill: Backfill = backfillOf(world, 0, () => {
      if (changes-- > 0) backfill.reset();
      return Promise.resolve(new Set());
    });
    await backfill.runPass();
    expect(backfill.hasAllBlocks).to.equal(false);
    await backfill.runPass();
    expect(backfill.hasAllBlocks).to.equal(true);
    backfill.close();
  });

  it('lacks blocks when a dead server may have one, unless it is known not to', async () => {
    const world = new World(2);
    const needed = new Set(keys);
    const backfill = backfillOf(world, 0, () => Promise.resolve(needed));
    await backfill.look();
    world.down.add(1);
    await backfill.look();
    expect(backfill.hasAllBlocks, 'no server ever had these blocks').to.equal(true);
    needed.add(hash);
    await backfill.look();
    expect(backfill.hasAllBlocks).to.equal(false);
  });
});
