import { expect } from 'chai';
import {
  chmod,
  lstat,
  mkdir,
  readdir,
  rename,
  rm,
  rmdir,
  symlink,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import type { SyncOptions, SyncResult } from '../../src/sync/syncOptions.js';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, SyncedFolder, twoFolders } from './syncedFolder.js';

const TOP = '.surfattributes';

/** Everything in a folder but for the client's own: permissions, and of files the time, in milliseconds. */
async function attributesIn(folder: SyncedFolder): Promise<Record<string, string>> {
  const entries = await readdir(folder.path, { recursive: true, withFileTypes: true });
  const found: [string, string][] = [];
  for (const entry of entries) {
    const path = join(entry.parentPath, entry.name).slice(folder.path.length + 1);
    if (path.startsWith('.surfstore')) continue;
    const { mode, mtimeMs } = await lstat(join(folder.path, path), { bigint: true });
    const time = entry.isDirectory() ? 'folder' : new Date(Number(mtimeMs)).toISOString();
    found.push([path, `${(mode & 0o7777n).toString(8)} ${time}`]);
  }
  return Object.fromEntries(found.sort(([x], [y]) => (x < y ? -1 : 1)));
}

describe('attributes in a tree', () => {
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;
  let b: SyncedFolder;

  beforeEach(async () => {
    ({ root, store, a, b } = await twoFolders());
  });

  afterEach(() => rm(root, { recursive: true }));

  const sync = (folder: SyncedFolder, changes: Partial<SyncOptions> = {}): Promise<SyncResult> =>
    folder.sync({ profile: 'tree', blockSize: 4096, ...changes });

  async function make(folder: SyncedFolder, name: string, mode: number, time: string): Promise<void> {
    await folder.write(name, name);
    await chmod(join(folder.path, name), mode);
    await utimes(join(folder.path, name), new Date(time), new Date(time));
  }

  /** Both folders have a script in a subfolder, and an empty one. */
  async function prepare(): Promise<void> {
    await mkdir(join(a.path, 'bin'), { mode: 0o750 });
    await mkdir(join(a.path, 'empty/inner'), { recursive: true });
    await make(a, 'bin/run', 0o755, '2026-11-28T14:03:00.125Z');
    await make(a, 'secret', 0o600, '2026-11-28T14:03:00.750Z');
    await sync(a, { sleep });
    await sync(b, { sleep });
  }

  it('permissions, times and empty folders travel, and then nothing is left to do', async () => {
    await prepare();
    expect(await attributesIn(b)).to.deep.equal({
      bin: '750 folder',
      'bin/run': '755 2026-11-28T14:03:00.125Z',
      empty: '755 folder',
      'empty/inner': '755 folder',
      secret: '600 2026-11-28T14:03:00.750Z',
    });
    for (const folder of [a, b]) {
      const before = await folder.everything();
      store.calls.length = 0;
      expect(kindsOf(await sync(folder))).to.deep.equal([]);
      expect(await folder.everything()).to.deep.equal(before);
      expect(store.calls).to.deep.equal(['clusterId', 'readMap', 'clusterId'].slice(0, store.calls.length));
    }
  });

  it('has a line for each file and folder, in ordinary blocks under a name of its own', async () => {
    await prepare();
    expect(store.read(TOP)).to.equal('750 - - bin/\n755 - - empty/\n600 2026-11-28T14:03:00.750Z 1 secret\n');
    expect(store.read(`bin/${TOP}`)).to.equal('755 2026-11-28T14:03:00.125Z 1 run\n');
    expect(store.read(`empty/inner/${TOP}`)).to.equal(undefined);
  });

  it('changes on both sides are kept, each by itself, and the next sync reads no content', async () => {
    await prepare();
    await chmod(join(a.path, 'bin/run'), 0o700);
    const touched = new Date('2026-12-01T08:00:00.000Z');
    await utimes(join(b.path, 'bin/run'), touched, touched);
    await chmod(join(b.path, 'bin'), 0o700);
    expect(kindsOf(await sync(a))).to.deep.equal(['sendAttributes bin/run']);
    expect(kindsOf(await sync(b))).to.deep.equal([
      'sendAttributes bin/',
      'sendAttributes bin/run',
      'setAttributes bin/run',
    ]);
    const opened: string[] = [];
    const files = new NodeFileSystem(a.path);
    files.open = (path) => {
      opened.push(path);
      return NodeFileSystem.prototype.open.call(files, path);
    };
    expect(kindsOf(await sync(a, { sleep }))).to.deep.equal(['setAttributes bin/', 'setAttributes bin/run']);
    await sync(a, { files });
    expect(opened.filter((path) => !path.startsWith('.surfstore'))).to.deep.equal([]);
    expect(await attributesIn(a)).to.deep.equal(await attributesIn(b));
    expect(await attributesIn(a)).to.include({
      bin: '700 folder',
      'bin/run': '700 2026-12-01T08:00:00.000Z',
    });
  });

  it('a script that is edited stays one, and its time is that of the edit', async () => {
    await prepare();
    await writeFile(join(a.path, 'bin/run'), 'edited');
    await sync(a);
    await sync(b);
    expect(await attributesIn(b)).to.deep.equal(await attributesIn(a));
    // Another client knows nothing of permissions and times.
    store.write('bin/run', 'edited elsewhere', 4096);
    await sync(b);
    expect((await attributesIn(b))['bin/run']).to.match(/^755 /);
    expect((await attributesIn(b))['bin/run']).to.not.equal((await attributesIn(a))['bin/run']);
    // If the time has not been published by the next sync, it is that of the first download.
    for (const folder of [b, a]) await sync(folder);
    expect(await attributesIn(b)).to.deep.equal(await attributesIn(a));
    for (const folder of [a, b]) expect(kindsOf(await sync(folder))).to.deep.equal([]);
  });

  it('permissions that nobody has told are soon the same everywhere', async () => {
    store.write('f', 'of another client', 4096);
    await sync(a);
    const mask = process.umask(0o077);
    await sync(b).finally(() => process.umask(mask));
    expect((await attributesIn(b))['f']).to.match(/^600 /);
    for (const folder of [a, a, b]) await sync(folder);
    expect(await attributesIn(b)).to.deep.equal(await attributesIn(a));
    for (const folder of [a, b]) expect(kindsOf(await sync(folder))).to.deep.equal([]);
  });

  it('a file from a clock that is ahead, in one block larger than those of this client, is no edit', async () => {
    await make(a, 'fifteen letters', 0o644, new Date(Date.now() + 90_000).toISOString());
    await sync(a);
    await sync(b, { blockSize: 8 });
    expect(kindsOf(await sync(b, { blockSize: 8 }))).to.deep.equal([]);
  });

  it('an empty folder goes when it was removed elsewhere; one with something in it stays', async () => {
    await prepare();
    await rmdir(join(a.path, 'empty/inner'));
    await rm(join(a.path, 'bin'), { recursive: true });
    await writeFile(join(b.path, 'bin/new'), 'new');
    await sync(a);
    const result = await sync(b);
    expect(kindsOf(result)).to.include.members(['removeFolder empty/inner/', 'deleteLocal bin/run']);
    expect(result.left).to.deep.equal([]);
    await sync(a);
    expect(Object.keys(await attributesIn(a))).to.deep.equal(['bin', 'bin/new', 'empty', 'secret']);
    expect(await attributesIn(a)).to.deep.equal(await attributesIn(b));
    await rm(join(a.path, 'bin/new'));
    for (const folder of [a, b, a]) await sync(folder);
    expect(await attributesIn(b)).to.include({ bin: '750 folder' });
    await rename(join(a.path, 'empty'), join(a.path, 'other'));
    for (const folder of [a, b, a]) await sync(folder);
    expect(Object.keys(await attributesIn(b))).to.deep.equal(['bin', 'other', 'secret']);
  });

  it('a folder with ignored files in it stays, without a word', async () => {
    await prepare();
    await writeFile(join(b.path, 'empty/x.o'), 'built');
    await rm(join(a.path, 'empty'), { recursive: true });
    await sync(a);
    const isIgnored = (name: string): boolean => name.endsWith('.o');
    for (let times = 0; times < 2; times += 1) {
      const { left, operations } = await sync(b, { isIgnored });
      expect(left).to.deep.equal([]);
      expect(operations).to.have.length(times === 0 ? 1 : 0);
    }
    expect(await readdir(join(b.path, 'empty'))).to.deep.equal(['x.o']);
    expect(kindsOf(await sync(a))).to.deep.equal([]);
  });

  /** The folder of `b`, whose user makes a subfolder when the client has not seen it yet, and is about to make it. */
  function makingFirst(subfolder: string): NodeFileSystem {
    const files = new NodeFileSystem(b.path);
    files.stat = async (path) => {
      if (path === subfolder) await mkdir(join(b.path, path), { recursive: true });
      return NodeFileSystem.prototype.stat.call(files, path);
    };
    return files;
  }

  it('a folder that its user makes just before the client goes everywhere when he removes it', async () => {
    await prepare();
    await mkdir(join(a.path, 'empty/late'));
    await sync(a);
    await sync(b, { files: makingFirst('empty/late') });
    await rmdir(join(b.path, 'empty/late'));
    for (const folder of [b, a, b]) await sync(folder);
    expect(await attributesIn(a)).to.deep.equal(await attributesIn(b));
  });

  it('permissions that a user sets on a folder as soon as the client has made it go everywhere', async () => {
    await prepare();
    await mkdir(join(a.path, 'empty/late'), { mode: 0o755 });
    await sync(a);
    const files = new NodeFileSystem(b.path);
    files.stat = async (path) => {
      if (path === 'empty/late') await chmod(join(b.path, path), 0o700).catch(() => undefined);
      return NodeFileSystem.prototype.stat.call(files, path);
    };
    await sync(b, { files });
    await chmod(join(b.path, 'empty/late'), 0o700);
    for (const folder of [b, a]) await sync(folder);
    expect(await attributesIn(a)).to.include({ 'empty/late': '700 folder' });
  });

  it('a client that ends right after it has told permissions does not take them for those of others', async () => {
    await prepare();
    await chmod(join(a.path, 'bin'), 0o700);
    store.after = (call) => {
      if (call.startsWith(`update ${TOP}`)) throw new Error('killed');
    };
    await sync(a).catch(() => undefined);
    store.after = () => undefined;
    expect(store.read(TOP)).to.include('700 - - bin/');
    await chmod(join(a.path, 'bin'), 0o755);
    for (const folder of [a, b]) await sync(folder);
    for (const folder of [a, b]) expect(await attributesIn(folder)).to.include({ bin: '755 folder' });
  });

  it('a download that was interrupted has the time of its sender, whoever sent the version before', async () => {
    await prepare();
    /** A sync that ends before it publishes the attributes. */
    const interrupted = async (folder: SyncedFolder): Promise<void> => {
      store.before = (call) => {
        if (call.startsWith(`update ${TOP}`)) throw new Error('killed');
      };
      const error: unknown = await sync(folder).catch((thrown: unknown) => thrown);
      expect(error).to.be.an('error').with.property('message', 'killed');
      store.before = () => undefined;
    };
    await make(a, 'shared', 0o644, '2026-11-28T15:00:00.000Z');
    await interrupted(a);
    await sync(b);
    await make(b, 'shared', 0o644, '2026-11-28T16:00:00.000Z');
    await b.write('shared', 'edited');
    await utimes(join(b.path, 'shared'), new Date(), new Date('2026-11-28T16:00:00.000Z'));
    await interrupted(b);
    const files = new NodeFileSystem(a.path);
    files.rename = async (from, to) => {
      await NodeFileSystem.prototype.rename.call(files, from, to);
      if (to === 'shared') throw new Error('killed');
    };
    await sync(a, { files }).catch(() => undefined);
    expect(await a.text('shared')).to.equal('edited');
    for (const folder of [b, a, b]) await sync(folder);
    for (const folder of [a, b])
      expect(await attributesIn(folder)).to.include({ shared: '644 2026-11-28T16:00:00.000Z' });
  });

  it('keeps the permissions that a user has set on a download whose sync was interrupted', async () => {
    await prepare();
    await make(a, 'shared', 0o644, '2026-11-28T15:00:00.000Z');
    await sync(a);
    const files = new NodeFileSystem(b.path);
    files.link = async (from, to) => {
      await NodeFileSystem.prototype.link.call(files, from, to);
      if (to === 'shared') throw new Error('killed');
    };
    await sync(b, { files }).catch(() => undefined);
    await chmod(join(b.path, 'shared'), 0o600);
    for (const folder of [b, a]) await sync(folder);
    for (const folder of [a, b])
      expect(await attributesIn(folder)).to.include({ shared: '600 2026-11-28T15:00:00.000Z' });
  });

  it('a folder that comes back while others change its permissions gets them', async () => {
    await prepare();
    await rmdir(join(b.path, 'empty/inner'));
    await chmod(join(a.path, 'empty/inner'), 0o750);
    await sync(a);
    await sync(b, { files: makingFirst('empty/inner') });
    await sync(b);
    expect(await attributesIn(b)).to.include({ 'empty/inner': '750 folder' });
    expect(kindsOf(await sync(b))).to.deep.equal([]);
    expect(await attributesIn(a)).to.deep.equal(await attributesIn(b));
  });

  it('what was ignored while others changed its permissions gets them afterwards', async () => {
    await prepare();
    await chmod(join(a.path, 'secret'), 0o640);
    await chmod(join(a.path, 'bin'), 0o700);
    await sync(a);
    await sync(b, { isIgnored: (name) => name === 'secret' || name.startsWith('bin/') });
    await sync(b);
    expect(await attributesIn(b)).to.deep.equal(await attributesIn(a));
    expect(await attributesIn(a)).to.include({ bin: '700 folder' });
    expect(kindsOf(await sync(b))).to.deep.equal([]);
  });

  it('folders that were synced before there were attributes get those of the original', async () => {
    await mkdir(join(a.path, 'd'));
    await make(a, 'd/run', 0o755, '2026-11-28T14:03:00.125Z');
    await sync(a);
    await sync(b);
    // A copy as a client without attributes made it, which knows nothing of them.
    for (const folder of [a, b]) {
      const base = join(folder.path, '.surfstore/base');
      const lines = (await folder.text('.surfstore/base')).split('\n');
      await writeFile(base, lines.filter((line) => !line.includes('attributes')).join('\n'));
    }
    store.lists.delete(TOP);
    store.lists.delete(`d/${TOP}`);
    await chmod(join(b.path, 'd/run'), 0o644);
    await utimes(join(b.path, 'd/run'), new Date(), new Date());
    for (const folder of [b, a, b]) expect((await sync(folder)).failedChecks).to.deep.equal([]);
    expect((await attributesIn(b))['d/run']).to.equal('755 2026-11-28T14:03:00.125Z');
    expect((await attributesIn(a))['d/run']).to.equal('755 2026-11-28T14:03:00.125Z');
  });

  it('hostile lines are ignored and reported, and the rest is followed', async () => {
    await make(a, 'f', 0o644, '2026-11-28T14:03:00.000Z');
    await sync(a);
    await mkdir(join(root, 'outside'));
    await symlink(join(root, 'outside'), join(b.path, 'link'));
    const lines = [
      '755 - - ../evil/',
      '755 - - .surfstore/',
      '755 - - a/b/',
      '755 - - ..',
      '4755 - - f',
      '644 2026-13-28T14:03:00.000Z 1 f',
      '644 9999-12-31T23:59:59.999Z 99 f',
      'nonsense',
      '000 - - closed/',
      '755 - - link/',
    ];
    store.write(TOP, `${lines.join('\n')}\n`, 4096);
    store.write(`link/${TOP}`, '755 - - evil/\n', 4096);
    store.write(`../up/${TOP}`, '755 - - evil/\n', 4096);
    const { left } = await sync(b);
    expect(left.map(({ name }) => name).sort()).to.deep.equal([
      `../up/${TOP}`,
      TOP,
      'link',
      'link',
      'link/evil',
    ]);
    expect(left.find(({ name }) => name === TOP)?.reason).to.match(/^7 of its lines are not understood/);
    expect(await readdir(join(root, 'outside'))).to.deep.equal([]);
    expect((await readdir(root)).sort()).to.deep.equal(['a', 'b', 'outside']);
    expect(await attributesIn(b)).to.include({ closed: '700 folder' });
    expect((await attributesIn(b))['f']).to.match(/^644 /);
  });

  it('no remote line takes the owner’s right to read away, and a folder keeps its other bits', async () => {
    await prepare();
    await chmod(join(b.path, 'bin'), 0o2750);
    store.write(TOP, '000 - - bin/\n000 2026-11-28T14:03:00.750Z 1 secret\n755 - - empty/\n', 4096);
    await sync(b);
    expect(await attributesIn(b)).to.include({ bin: '2700 folder', secret: '400 2026-11-28T14:03:00.750Z' });
    const version = store.lists.get(TOP)?.version;
    expect(kindsOf(await sync(b))).to.deep.equal([]);
    expect(store.lists.get(TOP)?.version).to.equal(version);
  });

  it('what the system refuses is reported once, and the others are changed', async () => {
    await prepare();
    await chmod(join(a.path, 'secret'), 0o640);
    await chmod(join(a.path, 'bin/run'), 0o700);
    await sync(a);
    const files = new NodeFileSystem(b.path);
    files.setAttributes = (path, ...rest) =>
      path === 'secret'
        ? Promise.reject(Object.assign(new Error('not yours'), { code: 'EPERM' }))
        : NodeFileSystem.prototype.setAttributes.call(files, path, ...rest);
    expect((await sync(b, { files })).left).to.deep.equal([
      { name: 'secret', reason: 'its permissions and time cannot be changed (EPERM)' },
    ]);
    expect(await attributesIn(b)).to.include({ 'bin/run': '700 2026-11-28T14:03:00.125Z' });
    const next = await sync(b, { files });
    expect([next.left, next.operations]).to.deep.equal([[], []]);
    expect(store.read(TOP)).to.include('640 2026');
  });

  it('an edit in the moment before its file gets another time keeps its own time, and is sent by the next sync', async () => {
    await prepare();
    await utimes(join(a.path, 'secret'), new Date(), new Date('2026-12-01T08:00:00.000Z'));
    await sync(a);
    const files = new NodeFileSystem(b.path);
    files.setAttributes = async (path, ...rest) => {
      if (path === 'secret') await b.write(path, 'edited');
      return NodeFileSystem.prototype.setAttributes.call(files, path, ...rest);
    };
    await sync(b, { files });
    const timeIn = async ({ path }: SyncedFolder) => (await lstat(join(path, 'secret'))).mtimeMs;
    expect(await timeIn(b)).to.not.equal(await timeIn(a));
    expect(kindsOf(await sync(b))).to.include('upload secret');
    expect(store.read('secret')).to.equal('edited');
  });

  it('an entry never becomes a file, and a file of its name is reported', async () => {
    await prepare();
    await b.write(TOP, 'mine');
    const { left } = await sync(b);
    expect(left).to.deep.equal([
      { name: TOP, reason: 'the name is reserved: the store keeps permissions and times under it' },
    ]);
    const classic = new SyncedFolder(join(root, 'classic'), store, 'hostC');
    await mkdir(classic.path);
    const result = await classic.sync();
    expect(result.left.map(({ name }) => name)).to.deep.equal(['bin/run']);
    expect(Object.keys(await classic.contents())).to.deep.equal(['secret']);
  });

  it('a dry run says what would be done, and does nothing', async () => {
    await prepare();
    await chmod(join(a.path, 'bin/run'), 0o700);
    await mkdir(join(a.path, 'new'));
    await rmdir(join(a.path, 'empty/inner'));
    await sync(a);
    await chmod(join(b.path, 'secret'), 0o640);
    const before = await b.everything();
    store.calls.length = 0;
    expect(kindsOf(await sync(b, { isDryRun: true }))).to.deep.equal([
      'makeFolder new/',
      'removeFolder empty/inner/',
      'sendAttributes secret',
      'setAttributes bin/run',
    ]);
    expect(await b.everything()).to.deep.equal(before);
    expect(store.calls.filter((call) => /^(?:put|update) /.test(call))).to.deep.equal([]);
  });
});
