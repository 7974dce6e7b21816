import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { allOf } from '../server/stateMachine/serviceStates.js';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { readBackup } from '../../src/backup/backupFile.js';
import { restoreBackup, type RestoreTarget } from '../../src/backup/restore.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import type { ServerAddress } from '../../src/config/clusterFile.js';
import { MemoryBlockStore } from '../../src/server/blocks/blockStore.js';
import { names, readConfiguration, votersOf } from '../../src/raft/membership/configuration.js';
import { homesOf } from '../../src/protocol/placement.js';
import { openDirectory } from '../../src/server/storage/dataDirectory.js';
import { encodeCommand } from '../../src/server/stateMachine/entry/encode.js';
import { encodeAppend, encodeRaiseEpoch, encodeUpdateFile } from '../../lab/sim/commandTexts.js';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { readOwner } from '../../src/server/storage/directory.js';
import { isLockName } from '../../src/server/storage/fileNames.js';
import { close, load } from '../server/storage/batchWriter.js';
import type { StoredState } from '../../src/driver/storage.js';
import { rejection } from '../server/blocks/suite.js';
import { applyTo, cleanUp, newFolder, SavedServer, sealed, serversAt } from './savedServer.js';

const cluster = { servers: serversAt([9001, 9002, 9003]) };
const [first, second] = cluster.servers as [ServerAddress, ServerAddress];
const APPEND = encodeAppend('list', ['once'], { clientId: 'laptop', sequence: 1, opens: true });

/** The state that a server finds in a directory. */
async function contentOf(
  server: ServerAddress,
  path: string,
): Promise<StoredState & { state: ServiceState }> {
  const { storage } = await openDirectory(cluster, server, path);
  try {
    const stored = await load(storage);
    const state = new ServiceState();
    const loader = state.load();
    for (const chunk of stored.snapshot?.chunks ?? []) loader.add(chunk);
    loader.install(stored.snapshot?.last.index ?? 0);
    return { ...stored, state };
  } finally {
    await close(storage);
  }
}

describe('restoring a backup', () => {
  let old: SavedServer;
  let hashes: string[];
  let file: string;
  let saved: SavedBlocks;
  let path: string;

  beforeEach(async () => {
    old = await SavedServer.start();
    hashes = await old.write('a', 'one', 'two', 'three', 'four');
    old.apply(APPEND);
    old.apply(encodeRaiseEpoch(1));
    ({ file } = await old.save(newFolder()));
    saved = await SavedBlocks.beside(file);
    path = join(newFolder(), 'new');
  });
  afterEach(cleanUp);

  async function restore(target: Partial<RestoreTarget> = {}): ReturnType<typeof restoreBackup> {
    const directories = new Map([[first, path]]);
    return restoreBackup(await readBackup(file), saved, { cluster, directories, ...target });
  }

  function allDirectories(): Map<ServerAddress, string> {
    return new Map(cluster.servers.map((server) => [server, join(path, `server${server.id}`)]));
  }

  async function blocksIn(directory: string): Promise<string[]> {
    const blocks = await Promise.all(hashes.map((hash) => new SavedBlocks(directory).read(hash)));
    return hashes.filter((_hash, at) => blocks[at] !== undefined);
  }

  it('gives one server the state and all blocks, as the only voter of a new cluster', async () => {
    const result = await restore();
    expect(readdirSync(path)).to.have.members([
      'acknowledged',
      'blocks',
      'log-0000000001',
      'owner',
      'snapshot-1',
    ]);
    const { identity, hardState, base, state, snapshot } = await contentOf(first, path);
    expect(identity).to.include({ cluster: result.cluster });
    const configuration = readConfiguration(snapshot?.configuration ?? expect.fail());
    expect([votersOf(configuration), configuration.members.length]).to.deep.equal([[first.id], 3]);
    expect(names(configuration, first.id, identity?.directory ?? null)).to.equal(true);
    expect(result.cluster).not.to.equal('old');
    expect([hardState.term, base]).to.deep.equal([3, { term: 3, index: old.state.lastApplied + 1 }]);
    expect(state.files.list()).to.deep.equal(old.state.files.list());
    expect(await blocksIn(path)).to.deep.equal(hashes);
  });

  it('makes all servers voters of one new cluster, each with the blocks that it should have', async () => {
    const directories = allDirectories();
    const result = await restore({ directories });
    const ids = new Set<unknown>();
    for (const [server, directory] of directories) {
      const { identity, snapshot } = await contentOf(server, directory);
      expect(identity).to.include({ cluster: result.cluster });
      const configuration = readConfiguration(snapshot?.configuration ?? expect.fail());
      expect(votersOf(configuration)).to.deep.equal([0, 1, 2]);
      expect(names(configuration, server.id, identity?.directory ?? null)).to.equal(true);
      ids.add(identity?.directory);
      const own = hashes.filter((hash) => homesOf(hash, [0, 1, 2]).includes(server.id));
      expect(await blocksIn(directory)).to.deep.equal(own);
    }
    expect(ids.size).to.equal(3);
  });

  it('makes another cluster each time', async () => {
    const { cluster: id } = await restore();
    rmSync(path, { recursive: true });
    expect((await restore()).cluster).not.to.equal(id);
  });

  it('keeps the sessions, so a request from before the backup still takes effect once', async () => {
    await restore();
    const { state } = await contentOf(first, path);
    expect(applyTo(state, APPEND)).to.equal('applied');
    expect(state.keys.get('list')).to.deep.equal(['once']);
  });

  it('refuses updates with the epoch of the backup, and those that the old cluster reached later', async () => {
    await restore();
    const { state } = await contentOf(first, path);
    const update = (epoch: number): unknown =>
      applyTo(state, encodeUpdateFile('b', 1, ['h'], undefined, epoch));
    for (const epoch of [1, 2, 3, 1_000]) expect(update(epoch)).to.equal('epochMoved');
    expect(update(state.epoch.current)).to.equal('applied');
  });

  it('carries the records of level 1, into a directory that older programs refuse', async () => {
    const [header = ''] = readFileSync(file, 'utf8').split('\n');
    const records =
      '{"level":1},["gone",2,["0"],1798000000000],{"forgotten":3,"version":7},{"results":12345}';
    writeFileSync(file, sealed([header, `[${records}]`]));
    const { firstRevision } = await restore();
    expect(await readOwner(path)).to.include({ format: 10 });
    const { state } = await contentOf(first, path);
    const restored = (JSON.parse(state.snapshot(Infinity).next().value ?? '') as object[]).filter(
      (record) => !Object.hasOwn(record, 'history'),
    );
    const epoch = { epoch: state.epoch.current };
    const revisions = {
      first: firstRevision,
      offset: firstRevision - state.lastApplied,
      timelines: [],
      restoredAt: firstRevision,
    };
    expect(restored.filter((record) => !Object.hasOwn(record, 'results'))).to.have.deep.members([
      ...[{ level: 7 }, ['gone', 2, ['0'], 1798000000000], { forgotten: 3, version: 7 }],
      ...[epoch, { revisions }],
    ]);
    expect(restored.filter((record) => Object.hasOwn(record, 'results'))).to.have.lengthOf(1);
  });

  it('gives all directories one revision from the clock, also from a backup without revisions', async () => {
    const directories = allDirectories();
    const before = Date.now();
    const { firstRevision } = await restore({ directories });
    expect(firstRevision).to.be.within(1_000 * before, 1_000 * Date.now());
    for (const [server, directory] of directories) {
      const { state } = await contentOf(server, directory);
      expect([state.level.current, state.revisions.current]).to.deep.equal([7, firstRevision]);
      const write = encodeCommand({
        type: 'transact',
        steps: [{ file: 'a', ifRevision: firstRevision, delete: true }],
      });
      expect(applyTo(state, write)).to.equal(`applied:${firstRevision + 1}`);
    }
  });

  it('keeps revisions and times to live, but no timeline, of a backup of level 2', async () => {
    old.apply(encodeCommand({ type: 'raiseLevel', level: 2 }));
    old.apply(encodeCommand({ type: 'beginTimeline', id: 'lost' }));
    old.apply(
      encodeCommand({
        type: 'transact',
        steps: [
          { key: 'lock', value: 1, ttl_ms: 5_000 },
          { key: 'list', delete: true },
        ],
      }),
    );
    const token = old.state.revisions.current;
    ({ file } = await old.save(dirname(file)));
    expect(await restore({ firstRevision: 1_000 })).to.include({ firstRevision: 1_000 });
    const { state } = await contentOf(first, path);
    expect(
      [
        ...(state
          .snapshot(Infinity)
          .next()
          .value?.match(/\{"k":"lock".*?\}/) ?? []),
      ].map((text) => JSON.parse(text) as unknown),
    ).to.deep.equal([{ k: 'lock', v: 1, r: token, ttl: 5_000, at: token }]);
    expect([old.state, state].map(({ revisions }) => revisions.includes('lost', token))).to.deep.equal([
      true,
      false,
    ]);
    const release = encodeCommand({
      type: 'transact',
      steps: [{ key: 'lock', ifRevision: token, delete: true }],
    });
    expect(applyTo(state, release)).to.equal('applied:1001');
  });

  describe('of a cluster at level 3', () => {
    beforeEach(() => {
      old.apply(encodeCommand({ type: 'raiseLevel', level: 3, historyBytes: 50_000 }));
      for (const value of ['old secret', 'new']) old.apply(encodeCommand({ type: 'kvPut', key: 'k', value }));
    });

    it('keeps leases, binary values and the settings of the history, but no past versions', async () => {
      const binary = { value: '/w==', encoding: 'base64', lease: '7' } as const;
      old.apply(encodeCommand({ type: 'keepHistory', keys_bytes: 9_000, files_for_ms: 60_000 }));
      old.apply(encodeCommand({ type: 'grantLease', id: '7', ttlMs: 5_000 }));
      old.apply(encodeCommand({ type: 'transact', steps: [{ key: 'binary', ...binary }] }));
      ({ file } = await old.save(dirname(file)));
      expect(readFileSync(file, 'utf8')).not.to.include('old secret');
      await restore({ firstRevision: 1_000 });
      expect(await readOwner(path)).to.include({ format: 10 });
      const { state } = await contentOf(first, path);
      const empty = { compactionRevision: 1_000, completeAfter: 1_000, needsTimestamp: true };
      expect(state.files.history.retention).to.include({ ...empty, bytesMax: 50_000, forMs: 60_000 });
      expect(state.keys.history.retention).to.include({ ...empty, bytesMax: 9_000 });
      expect(state.historyBytes).to.equal(0);
      expect(state.keys.recordOf('binary')).to.include(binary);
      expect(applyTo(state, encodeCommand({ type: 'revokeLease', id: '7' }))).to.equal('applied:1');
    });

    /** Replaces the backup by one in the form of a lower level, as an old release has saved it. */
    function saveAtLevel(level: number): void {
      const [header = ''] = readFileSync(file, 'utf8').split('\n');
      const counts = { keys: old.state.keys.size, index: old.state.lastApplied };
      const first = JSON.stringify({ ...(JSON.parse(header) as object), ...counts });
      writeFileSync(file, sealed([first, ...allOf(old.state.frozenView(1_000, level))]));
    }

    it('keeps the retention time of keys, from the level-3 form that release 0.5 saves', async () => {
      old.apply(encodeCommand({ type: 'raiseLevel', level: 4 }));
      old.apply(encodeCommand({ type: 'retainHistory', keys_for_ms: 60_000 }));
      saveAtLevel(3);
      expect((await readBackup(file)).state.level.current).to.equal(3);
      expect(await restore({ firstRevision: 1_000 })).to.include({ firstRevision: 1_000 });
      expect(await readOwner(path)).to.include({ format: 10 });
      const { retention } = (await contentOf(first, path)).state.keys.history;
      expect(retention).to.include({ bytesMax: 50_000, forMs: 60_000, compactionRevision: 1_000 });
    });

    it('keeps the versions of keys, without a history, from the level-2 form that release 0.4 saves', async () => {
      saveAtLevel(2);
      expect((await readBackup(file)).state.level.current).to.equal(2);
      expect(await restore({ firstRevision: 1_000 })).to.include({ firstRevision: 1_000 });
      const { keys, files } = (await contentOf(first, path)).state;
      expect(keys.recordOf('k')).to.deep.equal(old.state.keys.recordOf('k')).and.include({ version: 2 });
      expect([files.history.isKept, keys.history.isKept]).to.deep.equal([false, false]);
    });
  });

  it('refuses a clock that is behind the backup, unless the first revision is given', async () => {
    const [header = '', ...lines] = readFileSync(file, 'utf8').split('\n').slice(0, -2);
    writeFileSync(file, sealed([header.replace(/"time":"\d{4}/, '"time":"2199'), ...lines]));
    expect(String(await rejection(restore()))).to.match(/before that of the backup, 2199-.*--first-revision/);
    expect(existsSync(path)).to.equal(false);
    expect((await restore({ firstRevision: 77 })).firstRevision).to.equal(77);
  });

  it('refuses when any directory holds anything, and leaves all as they were', async () => {
    const directories = allDirectories();
    mkdirSync(join(path, 'server1', 'blocks'), { recursive: true });
    const error = await rejection(restore({ directories }));
    expect(error).to.include({ kind: 'unusable' });
    expect(String(error)).to.contain('server1: it is not empty, but holds blocks');
    expect(readdirSync(path, { recursive: true })).to.have.members(['server0', 'server1', 'server1/blocks']);
  });

  it('takes a fresh volume for empty', async () => {
    mkdirSync(join(path, 'lost+found'), { recursive: true });
    await restore();
    expect((await contentOf(first, path)).state.files.size).to.equal(1);
  });

  it('refuses a backup that lacks a block, and restores all else on request', async () => {
    const [lost = '', ...rest] = hashes;
    writeFileSync(saved.pathOf(lost), 'rotten');
    expect(String(await rejection(restore()))).to.match(
      /1 block of "a": missing or damaged .*--allow-missing/,
    );
    expect(readdirSync(path)).to.deep.equal([]);
    expect([...(await restore({ allowMissingBlocks: true })).lost]).to.deep.equal([lost]);
    expect(await blocksIn(path)).to.deep.equal(rest);
  });

  it('leaves a directory on which no server starts when it is killed, and can be run again', async () => {
    const killed = join(newFolder(), 'killed');
    const bucket = new MemoryBlockStore();
    // The directory as it is in the middle of the work.
    bucket.has = () => {
      cpSync(path, killed, { recursive: true, filter: (each) => !isLockName(each.slice(path.length + 1)) });
      return Promise.resolve([]);
    };
    await restore({ bucket });
    expect(String(await rejection(contentOf(second, killed)))).to.contain('such as unfinished-restore');
    writeFileSync(join(killed, 'unfinished-restore', 'owner'), 'half');
    await restore({ directories: new Map([[second, killed]]) });
    expect((await contentOf(second, killed)).state.files.size).to.equal(1);
  });

  describe('into an object store', () => {
    it('puts the blocks there, and none into the directory', async () => {
      const bucket = new MemoryBlockStore();
      await restore({ bucket });
      expect(await bucket.has(hashes)).to.deep.equal(hashes);
      expect(readdirSync(path)).not.to.include('blocks');
    });

    it('refuses a prefix that holds blocks, which may be that of the old cluster', async () => {
      expect(String(await rejection(restore({ bucket: old.store })))).to.contain('--reuse-prefix');
      expect(readdirSync(path)).to.deep.equal([]);
    });

    it('reuses such a prefix on request, and needs no block that it still has', async () => {
      rmSync(saved.folder, { recursive: true });
      expect((await restore({ bucket: old.store, reusePrefix: true })).lost.size).to.equal(0);
    });
  });
});
