import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { until } from '../../lab/cluster/waiting.js';
import { FolderWatcher } from '../../src/sync/watch/folderWatcher.js';

const EXT4 = 0xef53;

describe('the watcher of a folder', () => {
  let root: string;
  let watcher: FolderWatcher | undefined;
  let names: (string | undefined)[];
  let notes: string[];
  const at = (name: string) => join(root, 'folder', name);
  const reported = (name?: string) =>
    until(`an event for ${name ?? 'everything'}`, () => names.includes(name));

  async function start(options: Partial<ConstructorParameters<typeof FolderWatcher>[1]> = {}) {
    watcher = new FolderWatcher(at(''), {
      isDeep: true,
      onChanged: (name) => names.push(name),
      onNote: (note) => notes.push(note),
      onLost: (reason) => notes.push(`lost: ${reason}`),
      ...options,
    });
    await watcher.follow({ isIgnored: (name) => /^ignored\/|\.log$/.test(name) });
    names = [];
    return watcher;
  }

  beforeEach(() => {
    root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'watched-')));
    names = [];
    notes = [];
    for (const folder of ['sub/deeper', 'ignored', '.surfstore'])
      fs.mkdirSync(at(folder), { recursive: true });
    for (const name of ['a', 'b', 'sub/deeper/song']) fs.writeFileSync(at(name), 'old');
    fs.utimesSync(at('sub/deeper/song'), 2e9, 1e9);
  });

  afterEach(async () => {
    await watcher?.close();
    fs.rmSync(root, { recursive: true });
  });

  for (const platform of new Set([process.platform, 'darwin'] as const))
    it(`names an edit that restores the modification time, with the watches for ${platform}`, async () => {
      await start({ platform });
      fs.writeFileSync(at('sub/deeper/song'), 'new');
      fs.utimesSync(at('sub/deeper/song'), 2e9, 1e9);
      await reported('sub/deeper/song');
    });

  for (const platform of new Set([process.platform, 'darwin'] as const))
    describe(`with the watches for ${platform}`, () => {
      /** Edits a file until it is reported, because the watches are renewed some time after the change. */
      const followsEdits = (name: string) => {
        names = [];
        return until(`an event for ${name}`, () => (fs.appendFileSync(at(name), 'x'), names.includes(name)));
      };

      for (const [what, path] of [
        ['the folder', 'folder'],
        ['a subfolder', 'folder/sub'],
        ['a parent of the folder', ''],
      ] as const)
        it(`follows ${what} that is replaced by its copy`, async () => {
          await start({ platform, locateMs: 10 });
          const original = join(root, path);
          const aside = fs.mkdtempSync(`${root}-aside`);
          fs.cpSync(original, join(aside, 'copy'), { recursive: true });
          fs.renameSync(original, join(aside, 'original'));
          fs.renameSync(join(aside, 'copy'), original);
          await followsEdits('sub/deeper/song').finally(() => fs.rmSync(aside, { recursive: true }));
        });

      it('follows a folder that is moved away, and comes back', async () => {
        await start({ platform, locateMs: 10 });
        fs.renameSync(at(''), join(root, 'away'));
        await reported(undefined);
        fs.renameSync(join(root, 'away'), at(''));
        await followsEdits('a');
      });

      it("reports edits in folders that are named like an editor's temporary files", async () => {
        for (const folder of ['old~', '.a.swp']) fs.mkdirSync(at(folder));
        await start({ platform });
        for (const name of ['old~/file', '.a.swp/file']) {
          fs.writeFileSync(at(name), 'new');
          await reported(name);
        }
      });

      it("leaves out the client's files, and ignored folders until the rules change", async () => {
        await start({ platform });
        for (const name of ['.surfstore/base', 'index.txt', 'ignored/file', 'a'])
          fs.writeFileSync(at(name), 'new');
        await reported('a');
        expect(new Set(names)).to.have.keys('a');
        await watcher?.follow({ isIgnored: () => false, source: 'new' });
        fs.writeFileSync(at('ignored/file'), 'newer');
        await reported('ignored/file');
      });
    });

  it('gives up when the symbolic link that named the folder leads elsewhere', async () => {
    const givenPath = join(root, 'link');
    fs.symlinkSync(at(''), givenPath);
    await start({ givenPath, locateMs: 10 });
    fs.unlinkSync(givenPath);
    fs.symlinkSync(root, givenPath);
    await until('the end', () => notes.length > 0);
    expect(notes).to.deep.equal([
      `lost: ${givenPath} leads to ${root}, and no longer to ${at('')}: check the link, and sync again`,
    ]);
  });

  it('asks for a full round from time to time, however busy the folder is', async () => {
    await start({ rescanMs: 100 });
    await until('a full round', () => (fs.writeFileSync(at('a'), 'new'), names.includes(undefined)));
  });

  describe('on Linux', () => {
    before(function () {
      if (process.platform !== 'linux') this.skip();
    });

    it('notices by an event that the folder was moved, and not in a change of a file with its name', async () => {
      await start({ locateMs: 3_600_000 });
      fs.writeFileSync(at('folder'), 'new');
      await reported('folder');
      expect(names).not.to.include(undefined);
      fs.renameSync(at(''), join(root, 'away'));
      await reported(undefined);
    });

    it('lets the portable watcher hold no watch for an ignored file', async () => {
      const watches = () => process.getActiveResourcesInfo().filter((kind) => kind === 'FSEventWrap').length;
      await until('the watches of other tests are closed', () => watches() === 0);
      for (const name of ['ignored/file', 'debug.log']) fs.writeFileSync(at(name), 'old');
      await start({ platform: 'darwin' });
      expect(watches(), 'three directories and three files').to.equal(6);
    });

    it('reports an edit in a renamed directory under its new path', async () => {
      await start();
      fs.renameSync(at('sub'), at('moved'));
      await until('the new path is watched', () => names.filter((name) => name === 'moved').length >= 2);
      fs.writeFileSync(at('moved/deeper/song'), 'new');
      await reported('moved/deeper/song');
      expect(names).not.to.include('sub/deeper/song');
    });

    it('notices a write through a hard link outside the folder', async () => {
      fs.linkSync(at('a'), join(root, 'link'));
      (await start()).watchFiles(new Map([['a', '1']]));
      names = [];
      fs.appendFileSync(join(root, 'link'), 'more');
      await reported('a');
    });

    it('notices an overflow, and watches the directories whose events were lost', async function () {
      const limit = Number(fs.readFileSync('/proc/sys/fs/inotify/max_queued_events', 'utf8'));
      if (limit > 100_000) this.skip();
      await start();
      for (let event = 0; event <= limit; event += 1)
        fs.utimesSync(at(event % 2 === 0 ? 'a' : 'b'), event, event);
      fs.mkdirSync(at('unseen'));
      await until('all is watched again', () => names.filter((name) => name === undefined).length >= 2);
      fs.writeFileSync(at('unseen/file'), 'new');
      await reported('unseen/file');
    });

    for (const [where, mount, type, name] of [
      ['is on NFS', '', 0x6969, 'NFS'],
      ['has a mount of SMB inside', 'sub', 0xff534d42 | 0, 'SMB'],
    ] as const)
      it(`polls a folder that ${where}, and tells the user once`, async () => {
        const path = at(mount);
        await start({
          fileSystemOf: (asked) => Promise.resolve({ type: asked.startsWith(path) ? type : EXT4 }),
          pollMs: 10,
        });
        await until('three polls', () => names.length >= 3);
        expect(notes).to.deep.equal([
          `the folder is scanned every 0.01 s: ${path} is on ${name}, where changes by other machines cause no events`,
        ]);
      });
  });
});
