import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  chmod,
  chown,
  cp,
  mkdir,
  open,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FileStat } from '../../src/sync/folder/fileSystem.js';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, SyncedFolder, twoFolders } from './syncedFolder.js';

describe('what belongs to the user of a synced folder', () => {
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;
  let b: SyncedFolder;

  beforeEach(async () => {
    ({ root, store, a, b } = await twoFolders());
  });

  afterEach(() => rm(root, { recursive: true }));

  async function syncBoth(texts: Readonly<Record<string, string>>): Promise<void> {
    for (const [name, text] of Object.entries(texts)) await a.write(name, text);
    await a.sync();
    await b.sync();
  }

  describe('index.txt', () => {
    const leftOf = async (
      folder: SyncedFolder,
      profile: 'classic' | 'tree' = 'classic',
    ): Promise<string[]> => {
      const { left, failedChecks } = await folder.sync({ profile });
      expect(failedChecks).to.deep.equal([]);
      return left.map(({ name, reason }) => `${name}: ${reason}`);
    };
    const kept = [
      'index.txt: sync clients keep their list of files under this name, and this file is not such a list: it is kept and not synced; rename it',
    ];

    for (const text of ['my own list of the harvest\n', 'Chapter 1\nChapter 2\n', 'Leeds 3 0\n'])
      for (const profile of ['classic', 'tree'] as const)
        it(`stays and is reported when it has ${JSON.stringify(text)} (${profile})`, async () => {
          await a.write('index.txt', text);
          await a.write('a.txt', '1');
          expect(await leftOf(a, profile)).to.deep.equal(kept);
          expect([await a.text('index.txt'), store.read('a.txt')]).to.deep.equal([text, '1']);
        });

    it('stays when its user has added a line to the one of the client', async () => {
      await syncBoth({ f: '1' });
      const text = `${await b.text('index.txt')}Chapter 1\n`;
      await b.write('index.txt', text);
      expect(await leftOf(b)).to.deep.equal(kept);
      expect(await b.text('index.txt')).to.equal(text);
    });

    it('may be a folder', async () => {
      await mkdir(join(a.path, 'index.txt'));
      expect(await leftOf(a)).to.deep.equal(kept);
    });

    it('of another client is the base, with its deleted files, but is refused in UTF-16', async () => {
      await syncBoth({ f: '1', 'gone 2': '2' });
      await rm(join(a.path, 'gone 2'));
      await syncBoth({});
      const text = `\ufeff${(await b.text('index.txt')).replaceAll('\n', '\r\n')}`;
      await writeFile(join(b.path, 'index.txt'), text, 'utf16le');
      await rm(join(b.path, '.surfstore'), { recursive: true });
      await b.write('f', 'edited');
      expect(await b.sync().catch(String)).to.include('index.txt is not UTF-8');
      await b.write('index.txt', text);
      expect(kindsOf(await b.sync())).to.deep.equal(['upload f']);
      expect(await b.text('index.txt')).to.match(/^f 2 [0-9a-f ]+\ngone 2 2 0\n$/);
    });
  });

  it('the index is still recognized when it lists deleted files whose names are blank', async () => {
    for (const name of [' ', '', 'note ']) store.write(name, null);
    await syncBoth({ f: '1' });
    await a.write('f', '2');
    expect((await a.sync()).left).to.deep.equal([]);
  });

  it('a file keeps its permissions and its owner when it is replaced, in conflict, or renamed elsewhere', async () => {
    await syncBoth({ secret: 's', run: 'r', both: 'b', old: 'o' });
    const modes = { secret: 0o600, run: 0o700, both: 0o640, old: 0o600 };
    for (const [name, mode] of Object.entries(modes)) await chmod(join(b.path, name), mode);
    if (process.getuid?.() === 0) await chown(join(b.path, 'secret'), 1234, 5678);
    const { uid, gid } = await stat(join(b.path, 'secret'));
    await b.write('both', 'of b');
    await rename(join(a.path, 'old'), join(a.path, 'new'));
    await syncBoth({ secret: 'more', run: 'more', both: 'of a' });
    expect(await b.contents()).to.include({ secret: 'more', run: 'more', both: 'of a', new: 'o' });
    const now = await Promise.all(['secret', 'run', 'both', 'new'].map((name) => stat(join(b.path, name))));
    expect(now.map(({ mode }) => mode & 0o777)).to.deep.equal(Object.values(modes));
    expect(now[0]).to.include({ uid, gid });
  });

  it('a sparse file stays sparse, and each block is fetched once', async () => {
    const blockSize = 65_536;
    const data = randomBytes(blockSize);
    const file = await open(join(a.path, 'disk.img'), 'w');
    for (const index of [20, 21, 60]) await file.write(data, 0, blockSize, index * blockSize);
    await file.truncate(100 * blockSize);
    await file.close();
    await writeFile(join(a.path, 'part'), data);
    await a.sync({ blockSize });
    store.calls.length = 0;
    await b.sync({ blockSize });
    const original = join(a.path, 'disk.img');
    const copy = join(b.path, 'disk.img');
    expect((await readFile(copy)).equals(await readFile(original))).to.equal(true);
    expect((await stat(copy)).blocks).to.be.at.most(2 * (await stat(original)).blocks);
    expect(store.calls.filter((call) => call.startsWith('get '))).to.have.length(2);
  });

  it('a git repository does not see the folder of the client', async () => {
    await syncBoth({ f: '1' });
    const git = (...args: string[]): string =>
      execFileSync('git', args, { cwd: a.path, stdio: 'pipe' }).toString();
    git('init', '-q');
    expect(git('status', '--porcelain')).to.equal('?? f\n?? index.txt\n');
  });

  describe('in a copy of the folder that broke off', () => {
    const texts = { whole: 'chapter 1', cut: 'chapter 2', missing: 'chapter 3', longer: 'chapter 4' };

    async function brokenCopy(): Promise<SyncedFolder> {
      const copy = new SyncedFolder(join(root, 'copy'), store, 'laptop');
      await cp(b.path, copy.path, { recursive: true, preserveTimestamps: true });
      await rm(join(copy.path, 'missing'));
      await truncate(join(copy.path, 'cut'), 4);
      await copy.write('longer', 'chapter 4, and more');
      return copy;
    }

    async function makeEarlierVersion(): Promise<void> {
      await b.write('.surfstore/base', (await b.text('.surfstore/base')).replace(/,"origin":\{.*?\}/, ''));
    }

    for (const version of ['this', 'an earlier'])
      it(`nothing is deleted or cut in the store, with the base of ${version} version`, async () => {
        await syncBoth(texts);
        if (version !== 'this') await makeEarlierVersion();
        const copy = await brokenCopy();
        const notes: string[] = [];
        await copy.sync({ emit: (event) => notes.push(...(event.kind === 'note' ? [event.text] : [])) });
        expect(notes).to.deep.equal([
          'the folder is a copy, and lacks 1 of its files: they are fetched, not deleted in the store',
        ]);
        await a.sync();
        expect(await a.contents()).to.include({ ...texts, longer: 'chapter 4, and more' });
        await rm(join(copy.path, 'missing'));
        expect(kindsOf(await copy.sync())).to.deep.equal(['deleteRemote missing']);
      });

    it('but a folder that was moved, or synced by an earlier version, deletes as ever', async () => {
      await a.write('first', 'downloaded, and stamped with its inode');
      await a.sync();
      await b.sync({ sleep });
      await syncBoth(texts);
      await makeEarlierVersion();
      await rm(join(b.path, 'missing'));
      expect(kindsOf(await b.sync())).to.deep.equal(['deleteRemote missing']);
      const moved = new SyncedFolder(join(root, 'moved'), store, 'moved');
      await rename(b.path, moved.path);
      await chmod(join(moved.path, '.surfstore/id'), 0o600);
      await rm(join(moved.path, 'cut'));
      expect(kindsOf(await moved.sync())).to.deep.equal(['deleteRemote cut']);
    });
  });

  it('the files of a subfolder that was moved away and has left a link behind are not deleted', async () => {
    await mkdir(join(a.path, 'photos'));
    for (const name of ['photos/f', 'g']) await a.write(name, name);
    await a.sync({ profile: 'tree' });
    await rename(join(a.path, 'photos'), join(root, 'elsewhere'));
    await symlink(join(root, 'elsewhere'), join(a.path, 'photos'));
    const { left, operations } = await a.sync({ profile: 'tree' });
    expect([left, operations]).to.deep.equal([
      [{ name: 'photos', reason: 'it is neither a file nor a folder' }],
      [],
    ]);
    expect(store.read('photos/f')).to.equal('photos/f');
  });

  it('the files of a disk that is not mounted in its subfolder are not deleted', async () => {
    class WithMount extends NodeFileSystem {
      override async stat(path: string): Promise<FileStat | undefined> {
        const found = await super.stat(path);
        return found !== undefined && path.startsWith('sub') ? { ...found, device: 'other' } : found;
      }
    }
    const tree = { profile: 'tree' } as const;
    await mkdir(join(a.path, 'sub'));
    for (const name of ['sub/f', 'g']) await a.write(name, name);
    await a.sync({ ...tree, files: new WithMount(a.path) });
    await rm(join(a.path, 'sub/f'));
    for (let count = 0; count < 2; count += 1) {
      const { left, operations } = await a.sync(tree);
      expect(operations).to.deep.equal([]);
      expect(left.map(({ name, reason }) => `${name}: ${reason}`).join()).to.match(
        /^sub: another disk was mounted here/,
      );
    }
    expect((await a.sync({ ...tree, allowed: new Set(['other-folder']) })).left).to.deep.equal([]);
    expect(await a.text('sub/f')).to.equal('sub/f');
  });

  it('the records of the client hold when an editor has saved them with CRLF, a mark and an empty line', async () => {
    await syncBoth({ café: '1', gone: '2' });
    for (const name of ['.surfstore/base', '.surfstore/id'])
      await b.write(name, `\ufeff${await b.text(name)}\n`.replaceAll('\n', '\r\n'));
    await rm(join(b.path, 'gone'));
    expect(kindsOf(await b.sync())).to.deep.equal(['deleteRemote gone']);
  });

  it('the base may end in the middle of a character, but must be UTF-8', async () => {
    await syncBoth({ café: '1' });
    const path = join(b.path, '.surfstore/base');
    const text = await b.text('.surfstore/base');
    await writeFile(path, Buffer.from(`${text}{"name":"é`).subarray(0, -1));
    expect((await b.sync()).failedChecks).to.deep.equal([]);
    await writeFile(path, text, 'latin1');
    expect((await b.sync()).failedChecks[0]?.reason).to.include('.surfstore/base is not UTF-8');
  });

  it('a line of the base that is JSON but not a record stops the sync with a safety check', async () => {
    await syncBoth({ f: '1' });
    await b.write('.surfstore/base', (await b.text('.surfstore/base')).replace('"content"', '"contents"'));
    expect((await b.sync()).failedChecks.map(({ reason }) => reason)).to.deep.equal([
      'the record of the last sync cannot be read: line 2 of .surfstore/base is damaged',
    ]);
  });
});
