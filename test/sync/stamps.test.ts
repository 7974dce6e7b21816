import { expect } from 'chai';
import { randomUUID } from 'node:crypto';
import { readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import { syncFolder } from '../../src/sync/syncFolder.js';
import type { SyncOptions } from '../../src/sync/syncOptions.js';
import { manyFiles, twoMachines } from './machines.js';
import { MemoryFileSystem } from '../../lab/sim/sync/memoryFileSystem.js';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, twoFolders, usual, type SyncedFolder } from './syncedFolder.js';

const LONG_AGO = new Date('2020-02-02T02:02:02.500Z');

describe('an edit that keeps size and modification time', () => {
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;
  let b: SyncedFolder;

  async function edit(folder: SyncedFolder, text: string): Promise<void> {
    await writeFile(join(folder.path, 'song'), text);
    await utimes(join(folder.path, 'song'), LONG_AGO, LONG_AGO);
  }

  const sync = async (folder: SyncedFolder, changes: Partial<SyncOptions> = {}): Promise<string[]> =>
    kindsOf(await folder.sync({ profile: 'tree', sleep, ...changes }));

  beforeEach(async () => {
    ({ root, store, a, b } = await twoFolders());
    await edit(a, 'original');
    await sync(a);
    await sync(b);
    expect((await stat(join(b.path, 'song'))).mtime).to.deep.equal(LONG_AGO);
  });

  afterEach(() => rm(root, { recursive: true }));

  it('is uploaded, and becomes a conflict copy if the other side was edited too', async () => {
    await edit(a, 'tagged a');
    await edit(b, 'tagged b');
    expect(await sync(a)).to.deep.equal(['upload song']);
    expect(await sync(b)).to.include('conflict song');
    expect(Object.values(await b.contents())).to.have.members(['tagged a', 'tagged b']);
  });

  it('wins over a deletion', async () => {
    store.write('song', null);
    await edit(b, 'tagged b');
    expect(await sync(b)).to.deep.equal(['upload song']);
  });

  it('is not overwritten by a download that began before it', async () => {
    store.write('song', 'a new version');
    store.before = async (call) => {
      if (call.startsWith('get ')) await edit(b, 'tagged b');
    };
    expect(await sync(b)).to.not.include('download song');
    expect(await b.text('song')).to.equal('tagged b');
  });

  it('is found with a base that has no ctimes, which causes no other transfer', async () => {
    for (const folder of [a, b]) {
      const path = join(folder.path, '.surfstore/base');
      await writeFile(
        path,
        (await readFile(path, 'utf8')).replaceAll(/(?<="inode":"\d+"),"ctimeMs":[\d.]+(?=\})/g, ''),
      );
    }
    store.calls.length = 0;
    expect(await sync(a)).to.deep.equal([]);
    expect(store.calls.filter((call) => /^(?:get|put|update) /.test(call))).to.deep.equal([]);
    const files = new NodeFileSystem(a.path);
    files.open = (path) => {
      expect(path).to.not.equal('song');
      return NodeFileSystem.prototype.open.call(files, path);
    };
    await sync(a, { files });
    await edit(b, 'tagged b');
    expect(await sync(b)).to.deep.equal(['upload song']);
  });
});

describe('an edit that changes neither timestamp, as can happen on FAT', () => {
  const tickMs = Date.UTC(2026, 10, 28, 14, 3, 0);

  async function folderWithStoppedClock(syncsAfterMs: number) {
    const { store } = await twoMachines('classic', {});
    const files = new MemoryFileSystem(() => tickMs);
    const options = { ...usual, files, store, profile: 'classic', blockSize: 64, host: 'c' } as const;
    const sync = () => syncFolder({ ...options, nowMs: () => tickMs + syncsAfterMs, newId: randomUUID });
    files.write('song', 'first');
    await sync();
    return { store, files, sync };
  }

  it('is uploaded if it follows a sync within the same tick, even if it keeps the size', async () => {
    const { files, sync } = await folderWithStoppedClock(100);
    files.overwrite('song', 'FIRST');
    expect(kindsOf(await sync())).to.deep.equal(['upload song']);
  });

  it('is not overwritten by a download that began before it, if it changes the size', async () => {
    const { store, files, sync } = await folderWithStoppedClock(10_000);
    store.write('song', 'second', 64);
    store.before = (call) => {
      if (call.startsWith('get ')) files.overwrite('song', 'edited meanwhile');
    };
    await sync();
    expect(Object.values(files.visible())).to.include('edited meanwhile');
  });
});

describe('a sync with nothing to do', () => {
  for (const profile of ['classic', 'tree'] as const)
    it(`reads no file right after an upload or a download, in the ${profile} profile`, async () => {
      const { a, b } = await twoMachines(profile, manyFiles(20, 'file'));
      a.write({ file0: 'replaced' });
      await a.sync();
      await b.sync();
      for (const machine of [a, b]) {
        const opened: string[] = [];
        machine.files.onStep = (step) => {
          if (step.startsWith('open file')) opened.push(step);
        };
        expect([kindsOf(await machine.sync()), opened]).to.deep.equal([[], []]);
      }
    });

  it('reads no file on a disk with timestamps of two seconds, because the download has waited for the tick', async () => {
    const { store } = await twoMachines('classic', { song: 'original' });
    let nowMs = Date.UTC(2026, 10, 28, 14, 3, 0, 100);
    const files = new MemoryFileSystem(() => nowMs - (nowMs % 2_000));
    const options = { ...usual, files, store, profile: 'classic', blockSize: 64, host: 'c' } as const;
    const clock = { nowMs: () => nowMs, sleep: (ms: number) => Promise.resolve(void (nowMs += ms)) };
    const startMs = nowMs;
    await syncFolder({ ...options, ...clock, newId: () => 'c' });
    expect(nowMs - startMs).to.be.within(1_900, 2_000);
    files.onStep = (step) => void expect(step).to.not.equal('open song');
    expect(kindsOf(await syncFolder({ ...options, ...clock, newId: () => 'c' }))).to.deep.equal([]);
  });
});
