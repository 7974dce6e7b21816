import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import ignore from 'ignore';
import { nestedMatcher } from '../../src/protocol/ignoreLines.js';
import { ignoreRules } from '../../src/sync/folder/ignoreRules.js';
import { IncrementalState } from '../../src/sync/watch/incremental.js';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, twoFolders, type SyncedFolder } from './syncedFolder.js';

describe('the ignore file of a folder', () => {
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;
  let b: SyncedFolder;

  beforeEach(async () => {
    ({ root, store, a, b } = await twoFolders());
  });

  afterEach(() => rm(root, { recursive: true }));

  async function rulesOf(content: string | Buffer, file = '.surfignore'): ReturnType<typeof ignoreRules> {
    await writeFile(join(a.path, file), content);
    return ignoreRules(a.path);
  }

  async function writeAll(texts: Readonly<Record<string, string>>): Promise<void> {
    for (const [name, text] of Object.entries(texts)) {
      await mkdir(dirname(join(a.path, name)), { recursive: true });
      await a.write(name, text);
    }
  }

  const syncA = async (): ReturnType<SyncedFolder['sync']> =>
    a.sync({ profile: 'tree', ...(await ignoreRules(a.path)) });

  const text = 'secret.key\r\nclé*\r\n';
  for (const [how, content] of [
    ['with a byte order mark', `\ufeff${text}`],
    ['with CR alone', text.replaceAll('\n', '')],
    ['with decomposed accents', text.normalize('NFD')],
  ] as const)
    it(`is read ${how}`, async () => {
      const { isIgnored, doubtAbout, problem } = await rulesOf(content);
      const names = ['secret.key', 'clé.pem', 'clé.pem'.normalize('NFD'), 'other'];
      expect(names.map(isIgnored)).to.deep.equal([true, true, true, false]);
      expect([problem, ...names.flatMap((name) => doubtAbout?.(name) ?? [])]).to.deep.equal([undefined]);
    });

  it('is refused in other encodings', async () => {
    for (const encoding of ['utf16le', 'latin1'] as const)
      expect((await rulesOf(Buffer.from(text, encoding))).problem).to.include('.surfignore is not UTF-8');
  });

  it('applies in every subfolder, exactly as in git', async () => {
    const rules = {
      '': '*.log\nbuild/\n/top\nhidden/\n',
      'shop/': '.env\n!keep.log\n!build/\n/top\nlib/x\ncache/  \n',
      'shop/lib/': '!.env\n**/top\n',
      'a [1]*/': '*\n!x\n',
      'hidden/': '!*\n',
    };
    const names = [...Object.keys(rules), 'other/', 'shop/deep/', 'a 1/'].flatMap((folder) =>
      ['.env', 'keep.log', 'top', 'x', 'build/x', 'cache/x', 'lib/x'].map((name) => folder + name),
    );
    await writeAll(Object.fromEntries(names.map((name) => [name, name])));
    for (const [folder, lines] of Object.entries(rules)) await writeAll({ [`${folder}.surfignore`]: lines });
    const git = (...args: string[]): string => execFileSync('git', args, { cwd: a.path }).toString();
    git('init', '-q', '--separate-git-dir', join(root, 'git'));
    const listed = git('ls-files', '-z', '--others', '--exclude-per-directory=.surfignore').split('\0');
    await rm(join(a.path, '.git'));
    const { operations, left } = await syncA();
    expect(left).to.deep.equal([]);
    expect(operations.filter(({ kind }) => kind === 'upload').map(({ name }) => name)).to.have.members(
      listed.slice(0, -1),
    );
  });

  it('is not consulted for the names in other folders, so that many such files keep a sync fast', () => {
    const consulted: number[] = [];
    let count = 0;
    const counting = (options: ignore.Options): ignore.Ignore => {
      const rules = ignore(options);
      const id = count++;
      const test = rules.test.bind(rules);
      return Object.assign(rules, { test: (name: string) => (consulted.push(id), test(name)) });
    };
    const files = ['', 'a/', 'b/'].map(
      (folder, at) => [`${folder}.surfignore`, [{ rule: `*.${at}` }]] as const,
    );
    const test = nestedMatcher(Object.assign(counting, ignore), false, files);
    const names = ['c/x.1', 'a/deep/x.0', 'a/x.2', 'b/x.2'];
    expect(names.map((name) => test(name)?.ignored)).to.deep.equal([false, true, false, true]);
    expect(consulted).to.deep.equal([0, 1, 1, 2]);
  });

  it('applies at once when it appears in a subfolder of a watched folder', async () => {
    await writeAll({ 'shop/main.c': 'main' });
    const kept = new IncrementalState();
    const rules = await ignoreRules(a.path);
    await a.sync({ profile: 'tree', ...rules }, kept);
    await writeAll({ 'shop/.surfignore': '.env\n', 'shop/.env': 'secret' });
    kept.changedHere('shop/.env');
    const result = await a.sync({ profile: 'tree', ...(await ignoreRules(a.path, 'tree', rules)) }, kept);
    expect(kindsOf(result)).to.include('upload shop/.surfignore').and.not.include('upload shop/.env');
  });

  it('need not name the state of a subfolder that is synced on its own', async () => {
    await writeAll({ 'shop/.surfstore/trash/key': 'secret' });
    expect(kindsOf(await syncA()).join()).not.to.include('.surfstore');
  });

  it('holds back and reports what a rule misses only by letter case, brackets or #', async () => {
    await writeAll({ BUILD: '', 'scan [1].pdf': '', '#draft#': '', other: '' });
    store.write('Notes.TXT', 'of others');
    const first = await a.sync(await rulesOf('build\nscan [1].pdf\n#draft#\n*.txt\n'));
    expect(kindsOf(first)).to.deep.equal(['upload other']);
    expect(first.left.map(({ name, reason }) => `${name}: ${reason.slice(0, 21)}`)).to.have.members([
      'BUILD: line 1 of .surfignore',
      'scan [1].pdf: line 2 of .surfignore',
      '#draft#: line 3 of .surfignore',
      'Notes.TXT: line 4 of .surfignore',
    ]);
    const rules = await rulesOf('build\n!BUILD\nscan \\[1].pdf\n\\#draft#\n*.TXT\n');
    const second = await a.sync(rules);
    expect([kindsOf(second), second.left]).to.deep.equal([['upload BUILD'], []]);
    expect(rules.isIgnored('build')).to.equal(true);
  });

  it('names a folder that almost matches once, whatever is in it', async () => {
    await writeAll({ 'Build/here': '1', '.surfignore': 'build/\n' });
    store.write('Build/there', '2');
    const { left, operations } = await syncA();
    expect(left.map(({ name }) => name)).to.deep.equal(['Build']);
    expect(operations.map(({ name }) => name)).to.deep.equal(['.surfignore']);
  });

  for (const rule of [
    'secret.key # private',
    'secret.key\t#1',
    'keys\\secret.key',
    './keys/secret.key',
    ' secret.key',
    'secret.key\t',
    'secret\u200b.key',
    '"secret.key"',
    '*.{key,pem}',
    'ROOT/a/keys/secret.key',
    'ROOT/link/keys/secret.key',
    '~/a/keys/secret.key',
    'C:/a/keys/secret.key',
  ])
    it(`doubts the rule ${JSON.stringify(rule)}, and names only its line`, async () => {
      await symlink(a.path, join(root, 'link'));
      const { problem, mayCover } = await rulesOf(`# keys\n${rule.replace('ROOT', root)}\n`);
      expect(problem)
        .to.match(/^line 2 of \.surfignore /)
        .and.not.include('secret');
      expect(['keys/secret.key', 'main'].map((name) => mayCover?.(name))).to.deep.equal([true, false]);
    });

  for (const folder of ['', 'sub/'])
    it(`reads an escaped dot at the start of a name as git does, in ${folder}.surfignore`, async () => {
      await writeAll({ [`${folder}.surfignore`]: '\\.env\n*\\.pem\nkeys/\\.id\n!\\.public.pem\n' });
      const { problem, isIgnored } = await ignoreRules(a.path);
      expect(problem).to.equal(undefined);
      const names = ['.env', 'x/.env', 'a.pem', 'keys/.id', 'xenv', 'apem', '.public.pem'];
      expect(names.filter((name) => isIgnored(folder + name))).to.deep.equal(names.slice(0, 4));
    });

  for (const rule of ['config\\.env', '\\.config\\.env', '.*\\.pem', '\\.pem$', '^\\.env'])
    it(`doubts ${rule}, which may be a path of Windows or a regular expression`, async () => {
      expect((await rulesOf(rule)).problem).to.include('has a backslash');
    });

  it('accepts the spellings that its messages advise', async () => {
    const { problem, isIgnored } = await rulesOf('  # note\n \t\nTrack \\#*\nstar[*]\n*.py[cod]  \n~$*\n');
    expect(problem).to.equal(undefined);
    const names = ['Track #1', 'star*', 'a.pyc', '~$a.doc', 'Track', 'stars'];
    expect(names.filter(isIgnored)).to.deep.equal(names.slice(0, 4));
  });

  it('stops a watch without a named profile before it uploads a new dotfile', async () => {
    const kept = new IncrementalState();
    const sync = () => a.sync({ profile: 'tree', isProfileImplied: true }, kept);
    await sync();
    await a.write('.env', 'secret');
    kept.changedHere('.env');
    expect(await sync().catch(String)).to.include('new dotfiles: ".env"');
  });

  it('stops a flat watch before it deletes a file that was moved into an empty subfolder', async () => {
    const kept = new IncrementalState(1);
    await writeAll({ moved: '1', other: '2' });
    await a.sync();
    await mkdir(join(a.path, 'sub'));
    const sync = () => a.sync({ isProfileImplied: true }, kept);
    await sync();
    await rename(join(a.path, 'moved'), join(a.path, 'sub/moved'));
    kept.changedHere('moved');
    expect(await sync().catch(String)).to.include('has the subfolder "sub"');
  });

  it('stops uploads and deletions while a rule is doubtful, but fetches the corrected rules', async () => {
    await writeAll({ 'shop/db.env': 'old', gone: '1', theirs: '2' });
    await syncA();
    store.write('shop/.surfignore', 'db.env # private\n');
    store.write('theirs', null);
    await writeAll({ 'shop/db.env': 'secret', 'private/new': 'new' });
    await rm(join(a.path, 'gone'));
    const before = JSON.stringify([...store.lists]);
    for (let syncs = 0; syncs < 2; syncs += 1)
      expect(await syncA().catch(String)).to.include('line 1 of shop/.surfignore has a comment after a rule');
    expect([JSON.stringify([...store.lists]), await a.text('theirs')]).to.deep.equal([before, '2']);
    store.write('shop/.surfignore', 'db.env\n');
    const result = await syncA();
    expect(kindsOf(result)).to.include.members([
      'deleteLocal theirs',
      'deleteRemote gone',
      'upload private/new',
    ]);
    expect([result.left, store.read('shop/db.env')]).to.deep.equal([[], 'old']);
  });

  it('is refused when it is a symbolic link to a missing file', async () => {
    await symlink('../gone', join(a.path, '.surfignore'));
    expect((await ignoreRules(a.path)).problem).to.include('a symbolic link to a missing file');
  });

  describe('in the store of a tree', () => {
    const syncB = async (isDryRun = false): ReturnType<SyncedFolder['sync']> =>
      b.sync({ profile: 'tree', isDryRun, ...(await ignoreRules(b.path)) });

    beforeEach(async () => {
      await a.sync({ profile: 'tree', ...(await rulesOf('*.key\n')) });
      for (const name of ['id.key', 'other']) await b.write(name, name);
    });

    it('applies to the sync that downloads it, and to its dry run', async () => {
      expect(kindsOf(await syncB(true)))
        .to.include('upload other')
        .and.not.include('upload id.key');
      expect(kindsOf(await syncB())).to.deep.equal(['download .surfignore', 'upload other']);
      expect(store.read('.surfattributes')).to.not.include('id.key');
    });

    it('stops uploads until the user has merged the rules that it displaces', async () => {
      await b.write('.surfignore', 'other\n');
      for (let syncs = 0; syncs < 2; syncs += 1)
        expect(await syncB().catch(String)).to.include('move those that you need to .surfignore');
      expect([...store.lists.keys()]).to.have.members(['.surfignore', '.surfattributes']);
    });

    it('stops uploads while it cannot be read', async () => {
      store.blocks.clear();
      expect(await syncB().catch(String)).to.include('.surfignore in the store cannot be read');
      expect(store.read('id.key')).to.equal(undefined);
    });
  });

  describe('whose rule is removed again', () => {
    const sync = async (folder: SyncedFolder): Promise<string[]> =>
      kindsOf(await folder.sync({ profile: 'tree', isIgnored: (name) => folder === b && rule.test(name) }));
    let rule: RegExp;

    beforeEach(async () => {
      await mkdir(join(a.path, 'films/later'), { recursive: true });
      for (const name of ['films/one.mp4', 'two.mp4', 'other']) await a.write(name, name);
      rule = /^$/;
      await sync(a);
      await sync(b);
      rule = /^films\/|\.mp4$/;
      await sync(b);
    });

    for (const isSyncedBetween of [true, false])
      it(`brings back what was deleted meanwhile, ${isSyncedBetween ? 'with' : 'without'} a sync in between`, async () => {
        for (const name of ['films', 'two.mp4']) await rm(join(b.path, name), { recursive: true });
        if (isSyncedBetween) expect(await sync(b)).to.deep.equal([]);
        rule = /^$/;
        expect(await sync(b)).to.deep.equal([
          'download films/one.mp4',
          'download two.mp4',
          'makeFolder films/later/',
        ]);
        expect(await sync(a)).to.deep.equal([]);
      });

    it('merges the files that stayed without a conflict, and then syncs their deletion', async () => {
      await a.write('two.mp4', 'edited');
      await mkdir(join(a.path, 'films/new'));
      await sync(a);
      await sync(b);
      rule = /^$/;
      expect(await sync(b)).to.deep.equal(['download two.mp4', 'makeFolder films/new/']);
      await rm(join(b.path, 'two.mp4'));
      expect(await sync(b)).to.include('deleteRemote two.mp4');
    });
  });

  it('is refused when Notepad has added .txt to its name', async () => {
    expect((await rulesOf('secret\n', '.surfignore.txt')).problem).to.include('.surfignore.txt is not read');
  });
});
