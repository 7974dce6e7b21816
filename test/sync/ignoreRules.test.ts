import { expect } from 'chai';
import { mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Profile } from '../../src/protocol/treeNames.js';
import { ignoreRules } from '../../src/sync/folder/ignoreRules.js';
import { IncrementalState } from '../../src/sync/watch/incremental.js';
import type { SyncEvent } from '../../src/sync/plan/plan.js';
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

  /** A sync that must skip nothing. */
  async function syncUnder(
    content: string | Buffer,
    profile: Profile = 'classic',
  ): Promise<{ uploaded: string[]; notes: string[] }> {
    const notes: string[] = [];
    const emit = (event: SyncEvent): void => {
      if (event.kind === 'note') notes.push(event.text);
    };
    const { operations, left } = await a.sync({ emit, profile, ...(await rulesOf(content)) });
    expect(left).to.deep.equal([]);
    return { uploaded: operations.map(({ name }) => name).sort(), notes };
  }

  const text = 'secret.key\r\nclé*\r\n';
  for (const [how, content] of [
    ['in UTF-16', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['in UTF-16 with the high byte first', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
    ['in Latin-1', Buffer.from(text, 'latin1')],
    ['with a byte order mark', `\ufeff${text}`],
    ['with CR alone', text.replaceAll('\n', '')],
    ['with decomposed accents', text.normalize('NFD')],
  ] as const)
    it(`is read ${how}`, async () => {
      const { isIgnored, doubtAbout } = await rulesOf(content);
      const names = ['secret.key', 'clé.pem', 'clé.pem'.normalize('NFD'), 'other'];
      expect(names.map(isIgnored)).to.deep.equal([true, true, true, false]);
      expect(names.flatMap((name) => doubtAbout?.(name) ?? [])).to.deep.equal([]);
    });

  it('sends nothing that differs from a rule only by case, and says so in a note', async () => {
    for (const name of ['BUILD', 'README.md', 'other']) await a.write(name, name);
    store.write('Notes.TXT', 'of others');
    const notes: string[] = [];
    const emit = (event: SyncEvent): void => {
      if (event.kind === 'note') notes.push(event.text);
    };
    const first = await a.sync({ emit, ...(await rulesOf('build\nreadme.md\n*.txt\n')) });
    expect([kindsOf(first), first.left]).to.deep.equal([['upload other'], []]);
    expect(notes.map((note) => note.split(' ')[0])).to.have.members([
      '"BUILD"',
      '"README.md"',
      '"Notes.TXT"',
    ]);
    expect(notes).to.include(
      '"BUILD" is ignored: the rule "build" in .surfignore almost matches it: write the rule as the name is spelled, or add "!BUILD" to sync it',
    );
    const rules = await rulesOf('build\n!BUILD\nREADME.md\n*.TXT\n');
    const second = await a.sync(rules);
    expect([kindsOf(second), second.left]).to.deep.equal([['upload BUILD'], []]);
    expect(rules.isIgnored('build')).to.equal(true);
  });

  it('names a folder that almost matches once, whatever is in it', async () => {
    await mkdir(join(a.path, 'Build'));
    await a.write('Build/here', '1');
    store.write('Build/there', '2');
    const { left, operations } = await a.sync({ profile: 'tree', ...(await rulesOf('./Build/\n')) });
    expect(left.map(({ name }) => name)).to.deep.equal(['Build']);
    expect(operations.map(({ name }) => name)).to.deep.equal(['.surfignore']);
  });

  for (const [rule, shown] of [
    ['keys\\secret', '"keys\\\\secret"'],
    ['./keys/secret', '"./keys/secret"'],
    [' secret\t', '" secret\\t"'],
    ['secret\u200b', '"secret\\u200b"'],
  ] as const)
    it(`holds back what the rule ${shown} is meant for, and shows the rule`, async () => {
      const { isIgnored, doubtAbout } = await rulesOf(`${rule}\n`);
      expect(['keys/secret', 'keys/other'].map(isIgnored)).to.deep.equal([true, false]);
      expect(doubtAbout?.('keys/secret')?.reason).to.include(`the rule ${shown} in .surfignore`);
    });

  it('is read in Windows-1252, also where such lines were appended to UTF-8', async () => {
    const ansi = Buffer.from('Kim\x92s taxes.pdf\r\n\x80 2026.txt\r\n', 'latin1');
    const { isIgnored, doubtAbout } = await rulesOf(Buffer.concat([Buffer.from('\ufeffclé.pem\n'), ansi]));
    for (const name of ['clé.pem', 'Kim’s taxes.pdf', '€ 2026.txt'])
      expect([isIgnored(name), doubtAbout?.(name)], name).to.deep.equal([true, undefined]);
  });

  for (const [rule, name] of [
    ['secret.key # private', 'secret.key'],
    ['secret.key #1 priority', 'secret.key'],
    ['secret.key # and *.pem?', 'secret.key'],
    ['"my notes.txt"', 'my notes.txt'],
    ['scan [1].pdf', 'scan [1].pdf'],
    ["'scan [1].pdf'\t# signed", 'scan [1].pdf'],
    ['ROOT/a/secret.key', 'secret.key'],
    ['ROOT/link/secret.key', 'secret.key'],
    ['~/projects/a/secret.key', 'secret.key'],
    ['"C:\\Users\\kim\\a\\my notes.txt"', 'my notes.txt'],
    ['*.{key,pem}', 'id.pem'],
    ['#draft#', '#draft#'],
    // As cmd.exe writes it, in code page 850.
    ['cl\x82.pem ', 'clé.pem'],
  ] as const)
    it(`holds back ${name} under the rule ${JSON.stringify(rule)}, and gives a rule that matches it`, async () => {
      await symlink(a.path, join(root, 'link'));
      for (const each of [name, 'other', 'cle.txt']) await a.write(each, each);
      const line = Buffer.from(`${rule.replace('ROOT', root)}\n`, 'latin1');
      const { uploaded, notes } = await syncUnder(line);
      expect(uploaded).to.have.members(['other', 'cle.txt']);
      expect(notes).to.have.length(1);
      const { isIgnored, doubtAbout } = await rulesOf(notes[0]?.split('add the line ')[1] ?? '');
      expect([isIgnored(name), doubtAbout?.(name)]).to.deep.equal([true, undefined]);
    });

  for (const rule of ['* #*', 'Invoice #*', 'Invoice #1', 'Invoice #[0-9]'])
    it(`takes the rule "${rule}" literally, without a warning`, async () => {
      for (const name of ['Invoice', 'Invoice #1', 'other']) await a.write(name, name);
      expect(await syncUnder(rule)).to.deep.equal({ uploaded: ['Invoice', 'other'], notes: [] });
    });

  it('takes a rule literally if it has a wildcard after the #, or matches a name in the store', async () => {
    for (const name of ['Track', 'Invoice']) await a.write(name, name);
    store.write('Invoice #1', 'of others');
    expect(await syncUnder('Track #*\nInvoice #1')).to.deep.equal({
      uploaded: ['Invoice', 'Track'],
      notes: [],
    });
  });

  describe('with a rule that has a comment', () => {
    const RULE = '*.key # private\n';

    it('syncs the files that the store already has, also without a base', async () => {
      await a.write('old.key', 'old');
      for (const name of ['old.key', 'theirs.key']) store.write(name, 'old');
      expect(await syncUnder(RULE)).to.deep.equal({ uploaded: ['old.key', 'theirs.key'], notes: [] });
      await a.write('old.key', 'edited');
      const { notes } = await syncUnder(RULE);
      expect(store.read('old.key')).to.equal('edited');
      expect(notes.join()).to.include('"old.key" is synced, because');
    });

    it('does not send a new file as the conflict copy of a file in the store', async () => {
      await a.write('id.key', 'mine');
      store.write('id.key', 'theirs');
      expect((await syncUnder('id.key # private')).uploaded).to.deep.equal([]);
      expect([await a.contents(), store.lists.size]).to.deep.equal([{ 'id.key': 'mine' }, 1]);
    });

    it('holds back a whole folder with one warning, until the rule is removed', async () => {
      await mkdir(join(a.path, 'deps/bin'), { recursive: true });
      await a.write('deps/file', 'new');
      await symlink('../file', join(a.path, 'deps/bin/link'));
      const { uploaded, notes } = await syncUnder('deps/ # large', 'tree');
      expect([uploaded, notes.length]).to.deep.equal([['.surfignore'], 1]);
      expect(store.read('.surfattributes')).not.to.include('deps');
      await rm(join(a.path, 'deps/bin/link'));
      expect((await syncUnder('', 'tree')).uploaded).to.include('deps/file');
    });

    it('holds back a new file in a watched folder, also under rules that have just arrived', async () => {
      await syncUnder(RULE, 'tree');
      const kept = new IncrementalState();
      for (const name of ['first.key', 'second.key']) {
        await b.write(name, name);
        kept.changedHere(name);
        for (let round = 0; round < 2; round += 1)
          await b.sync({ profile: 'tree', ...(await ignoreRules(b.path)) }, kept);
      }
      expect([...store.lists.keys()]).to.have.members(['.surfignore', '.surfattributes']);
    });
  });

  it('is refused when it is a symbolic link to a missing file', async () => {
    await symlink('../gone', join(a.path, '.surfignore'));
    const error = await ignoreRules(a.path).catch((thrown: unknown) => thrown);
    expect(error).to.have.property('message').that.includes('a symbolic link to a missing file');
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

    it('does not release what the rules that it displaces were holding back', async () => {
      await b.write('.surfignore', 'other\n');
      expect(kindsOf(await syncB())).to.include('conflict .surfignore');
      const { left } = await syncB();
      expect([store.read('id.key'), store.read('other')]).to.deep.equal([undefined, undefined]);
      expect(left.map(({ name }) => name)).to.deep.equal(['other']);
      expect(left[0]?.reason).to.include('move the rules that you need to .surfignore');
    });

    it('stops the upload of new files while it cannot be read', async () => {
      store.blocks.clear();
      const { left } = await syncB();
      expect(store.read('id.key')).to.equal(undefined);
      expect(left.find(({ name }) => name === 'id.key')?.reason).to.include('in the store cannot be read');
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

  it('holds back what it names when Notepad has added .txt to its name', async () => {
    const { isIgnored, doubtAbout } = await rulesOf('secret\n', '.surfignore.txt');
    expect(isIgnored('secret')).to.equal(true);
    expect(doubtAbout?.('secret')?.reason).to.equal(
      '.surfignore.txt has the rule "secret": rename that file to .surfignore',
    );
  });

  it('is refused when two shells have written it in two encodings', async () => {
    const narrow = Buffer.from('secret1\n');
    const wide = Buffer.from('\ufeffsecret2\r\n', 'utf16le');
    for (const parts of [
      [narrow, wide],
      [wide, narrow],
    ]) {
      const error = await rulesOf(Buffer.concat(parts)).catch((thrown: unknown) => thrown);
      expect(error).to.include({
        name: 'FolderError',
        message: '.surfignore cannot be read: it is not text, or mixes two encodings; save it as UTF-8',
      });
    }
  });
});
