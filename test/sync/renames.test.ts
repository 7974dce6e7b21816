import { expect } from 'chai';
import { mkdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { Machine, manyFiles, twoMachines } from './machines.js';
import { twoFolders } from './syncedFolder.js';

/** Syncs each in turn; none may leave anything alone. */
async function syncAll(...machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) expect(await machine.left()).to.deep.equal({});
}

describe('a sync of names that change', () => {
  for (const profile of ['classic', 'tree'] as const) {
    it(`follows a rename of letter case on a disk that ignores it (${profile})`, async () => {
      const { a, b } = await twoMachines(profile, { 'readme.txt': 'text' }, { ignoresCase: true });
      b.files.respell('readme.txt', 'README.txt');
      await syncAll(b);
      b.write({ 'README.txt': 'edited' });
      await syncAll(b, a);
      expect(a.files.visible()).to.deep.equal({ 'README.txt': 'edited' });
    });

    it(`takes a decomposed name for the one that it has fetched (${profile})`, async () => {
      const name = profile === 'tree' ? 'été/café.txt' : 'café.txt';
      const { a, b } = await twoMachines(profile, { [name]: 'text' }, { decomposes: true });
      expect(b.files.visible()).to.have.keys(name.normalize('NFD'));
      expect((await b.sync()).operations).to.deep.equal([]);
      b.write({ [name]: 'edited' });
      await syncAll(b, a);
      expect(a.files.visible()).to.deep.equal({ [name]: 'edited' });
    });
  }

  it('finds its own files in the store at the first sync, in another form or case', async () => {
    const texts = { 'café.txt': 'text', 'readme.txt': 'read' };
    const { store, a } = await twoMachines('classic', texts);
    const mac = new Machine(store, 'mac', 'classic', { decomposes: true, ignoresCase: true });
    mac.write({ 'café.txt': 'text', 'README.txt': 'read' });
    await syncAll(mac, a, mac);
    expect(a.files.visible()).to.deep.equal(texts);
  });

  it('lets an edit elsewhere win over a rename of letter case', async () => {
    const { a, b } = await twoMachines('classic', { 'readme.txt': 'text' }, { ignoresCase: true });
    b.files.respell('readme.txt', 'README.txt');
    a.write({ 'readme.txt': 'edited' });
    await syncAll(a, b, a);
    for (const { files } of [a, b]) expect(files.visible()).to.deep.equal({ 'readme.txt': 'edited' });
  });

  it('follows a folder that changes its case, from and to a disk that ignores it', async () => {
    const { a, b } = await twoMachines('tree', { 'docs/deep/n': 'text' }, { ignoresCase: true });
    a.files.respell('docs', 'Docs');
    await syncAll(a, b, b, a);
    for (const { files } of [a, b]) expect(files.visible()).to.deep.equal({ 'Docs/deep/n': 'text' });
    b.files.respell('Docs', 'DOCS');
    await syncAll(b, a, b);
    for (const { files } of [a, b]) expect(files.visible()).to.deep.equal({ 'DOCS/deep/n': 'text' });
  });

  it('does not bring back the old name of a folder that is renamed in the middle of a sync', async () => {
    const { store, a, b } = await twoMachines('tree', { 'docs/n': 'text' }, { ignoresCase: true });
    a.write({ other: 'new' });
    store.after = (call) => {
      if (call === 'update other 1') a.files.respell('docs', 'Docs');
    };
    await syncAll(a, a, b, a);
    expect(await a.files.stat('docs')).to.equal(undefined);
    expect(b.files.visible()).to.deep.equal({ 'Docs/n': 'text', other: 'new' });
  });

  it('renames an empty folder to its case variant with files, on a case-insensitive disk', async () => {
    const { a, b } = await twoMachines('tree', { 'docs/old': '1', kept: 'k' }, { ignoresCase: true });
    a.files.delete('docs/old');
    a.write({ 'Docs/new': '2' });
    await syncAll(a, b, a, b);
    for (const { files } of [a, b]) expect(files.visible()).to.deep.equal({ 'Docs/new': '2', kept: 'k' });
  });

  it('does not merge two folders of the store that the disk takes for one, nor one with its own', async () => {
    const texts = { 'Docs/a': '1', 'docs/b': '2', '.SURFSTORE/x': '3' };
    const { store, b } = await twoMachines('tree', texts, { ignoresCase: true });
    expect(await b.left()).to.include({
      'docs/b': 'this disk takes the folders "docs" and "Docs" to be the same: rename one of them',
    });
    expect(b.files.visible()).to.deep.equal({ 'Docs/a': '1' });
    expect(b.files.all().has('.surfstore/x')).to.equal(false);
    for (const [name, text] of Object.entries(texts)) expect(store.read(name)).to.equal(text);
  });

  it('lets a file and a folder change places between two syncs', async () => {
    const { a, b } = await twoMachines('tree', { k: 'k', plan: 'v1', 'dir/deep/x': '1' });
    for (const name of ['plan', 'dir/deep/x']) a.files.delete(name);
    for (const folder of ['dir/deep', 'dir']) await a.files.removeDirectory(folder);
    a.write({ 'plan/a.txt': 'a1', dir: 'text' });
    await syncAll(a, b, a);
    for (const { files } of [a, b])
      expect(files.visible()).to.deep.equal({ dir: 'text', k: 'k', 'plan/a.txt': 'a1' });
    expect(b.trash).to.deep.equal({ plan: 'v1', 'dir/deep/x': '1' });
  });

  it('leaves a file alone that one side has edited and the other made a folder', async () => {
    const { a, b } = await twoMachines('tree', { k: 'k', plan: 'v1' });
    b.write({ plan: 'edited' });
    await b.sync();
    a.files.delete('plan');
    a.write({ 'plan/a.txt': 'a1' });
    expect(await a.left()).to.include({ plan: 'it is a file in the store and a subfolder here' });
    expect(await b.left()).to.include({ 'plan/a.txt': '"plan" is a file in the folder' });
    expect(b.files.visible()).to.include({ plan: 'edited' });
  });

  for (const [how, to] of [
    ['given new names', 'beach-'],
    ['moved into a folder', 'sub/img'],
    ['written in capitals', 'IMG'],
  ] as const)
    it(`takes twelve files that were ${how} for no mass deletion`, async () => {
      const { a, b } = await twoMachines('tree', manyFiles(12, 'img'), { ignoresCase: true });
      for (const name of Object.keys(manyFiles(12, 'img'))) a.files.delete(name);
      a.write(manyFiles(12, to));
      await syncAll(a, b);
      expect(b.files.visible()).to.deep.equal(manyFiles(12, to));
    });

  it('keeps twelve files whose new names the disk refuses', async () => {
    const { a, b } = await twoMachines('classic', manyFiles(12, 'img'), { refusesNames: true });
    for (const name of Object.keys(manyFiles(12, 'img'))) a.files.delete(name);
    a.write(manyFiles(12, '10:'));
    await a.sync();
    expect(await b.left()).to.include({ img0: 'it was renamed to "10:0", which is left alone' });
    expect(b.files.visible()).to.deep.equal(manyFiles(12, 'img'));
  });
});

describe('a folder that the store has replaced by a file', () => {
  for (const [what, reason] of [
    ['an ignored file', '"docs/in-the-way" (it is ignored)'],
    ['a symbolic link', '"docs/in-the-way" (it is neither a file nor a folder)'],
  ] as const)
    it(`is reported with ${what} that keeps it`, async () => {
      const { root, store, a } = await twoFolders();
      const options = {
        profile: 'tree',
        isIgnored: (name: string) => what.includes('ignored') && name.endsWith('way'),
      } as const;
      await mkdir(join(a.path, 'docs'));
      await a.write('docs/a', 'a');
      await symlink('elsewhere', join(a.path, 'docs/in-the-way'));
      await a.sync(options);
      store.write('docs/a', null);
      store.write('docs', 'a file');
      const { left } = await a.sync(options);
      await rm(root, { recursive: true });
      expect(left.find(({ name }) => name === 'docs')?.reason).to.include(reason);
    });
});
