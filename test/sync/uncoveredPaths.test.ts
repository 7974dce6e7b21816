import { expect } from 'chai';
import { chmod, mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ignoreRules } from '../../src/sync/folder/ignoreRules.js';
import { IncrementalState } from '../../src/sync/watch/incremental.js';
import type { SyncOptions } from '../../src/sync/syncOptions.js';
import type { MemoryStore } from './memoryStore.js';
import { twoFolders, type SyncedFolder } from './syncedFolder.js';

describe('a path that rules from the store uncover', () => {
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;
  let kept: IncrementalState | undefined;

  beforeEach(async () => {
    ({ root, store, a } = await twoFolders());
    kept = undefined;
    await a.write('.surfignore', '.env\nkeys/\n*.log\n');
    await a.write('.env', 'secret');
    await a.write('main.c', 'main');
    await sync();
  });

  afterEach(() => rm(root, { recursive: true }));

  /** Two syncs, because the first one still obeys the rules that it replaces. @returns why the last one has left files alone */
  async function sync(changes: Partial<SyncOptions> = {}): Promise<string[]> {
    let reasons: string[] = [];
    for (const options of [changes, {}]) {
      // Renames are recognized by stamps, for which the real client waits until the file system's clock has ticked.
      const { left } = await a.sync(
        { profile: 'tree', sleep, ...(await ignoreRules(a.path)), ...options },
        kept,
      );
      reasons = left.map(({ reason }) => reason);
    }
    return reasons;
  }

  it('stays local when an ignore file in a subfolder brings an exception, but not when the user writes it', async () => {
    for (const folder of ['theirs', 'mine']) {
      await mkdir(join(a.path, folder));
      await a.write(`${folder}/.env`, 'secret');
    }
    await sync();
    store.write('theirs/.surfignore', '!.env\n');
    await a.write('mine/.surfignore', '!.env\n');
    expect((await sync()).join()).to.include('--allow uncovered=theirs/.env');
    expect(['theirs/.env', 'mine/.env'].map((name) => store.read(name))).to.deep.equal([undefined, 'secret']);
  });

  it('stays local when the ignore file of its subfolder is deleted', async () => {
    await mkdir(join(a.path, 'shop'));
    await a.write('shop/.surfignore', 'id\n');
    await a.write('shop/id', 'secret');
    await sync();
    store.write('shop/.surfignore', null);
    expect((await sync()).join()).to.include('--allow uncovered=shop/id');
    expect(store.read('shop/id')).to.equal(undefined);
  });

  it('stays local after an editor has saved the list of such paths', async () => {
    store.write('.surfignore', null);
    await sync();
    await a.write('.surfstore/uncovered', '\uFEFFother\r.env \r');
    await sync();
    expect(store.read('.env')).to.equal(undefined);
  });

  for (const [change, rules] of [
    ['overwritten', 'garbage'],
    ['deleted', null],
    ['given an exception', '.env\n!.env\n'],
  ] as const)
    it(`stays local when the ignore file is ${change}, until the user releases it`, async () => {
      store.write('.surfignore', rules);
      const reasons = await sync();
      expect(store.read('.env')).to.equal(undefined);
      expect(reasons).to.have.length(1);
      expect(reasons[0]).to.include('--allow uncovered=.env');
      expect(await sync({ releases: ['uncovered=.env'] })).to.deep.equal([]);
      expect(store.read('.env')).to.equal('secret');
    });

  it('is remembered while nothing has its name, and without the base', async () => {
    store.write('.surfignore', null);
    await sync();
    await rename(join(a.path, '.env'), join(root, 'away'));
    expect(await sync()).to.deep.equal([]);
    await a.write('.env', 'newer secret');
    await rm(join(a.path, '.surfstore/base'));
    await sync({ allowed: new Set(['lost-base']) });
    expect(store.read('.env')).to.equal(undefined);
  });

  it('does not hold back other paths, nor those that the user uncovers', async () => {
    await a.write('old.log', 'old');
    store.write('.surfignore', '.env\n');
    await a.sync({ profile: 'tree', ...(await ignoreRules(a.path)) });
    await a.write('new.log', 'new');
    await a.write('.surfignore', '');
    await sync();
    expect(['old.log', 'new.log', '.env'].map((name) => store.read(name))).to.deep.equal([
      undefined,
      'new',
      'secret',
    ]);
  });

  it('is not released by a flag that was given before it was reported', async () => {
    store.write('.surfignore', null);
    await sync({ releases: ['uncovered'] });
    expect(store.read('.env')).to.equal(undefined);
  });

  it('receives downloads, but sends neither an edit nor a conflict copy', async () => {
    await a.write('.surfignore', '.env\nmain.c\n');
    await sync();
    store.write('.surfignore', null);
    store.write('.env', 'planted');
    store.write('main.c', 'theirs');
    await sync();
    expect([await a.text('.env'), await a.text('main.c')]).to.deep.equal(['secret', 'theirs']);
    await a.write('main.c', 'private edit');
    await sync();
    expect(store.read('main.c')).to.equal('theirs');
    expect([...store.lists.keys()].join()).not.to.include('conflict');
  });

  it('keeps the content of a folder private, also after the store has put a file into it', async () => {
    await mkdir(join(a.path, 'keys/customer'), { recursive: true });
    await a.write('keys/id', 'secret');
    store.write('.surfignore', '.env\n');
    await sync();
    expect(store.read('.surfattributes')).not.to.include('keys');
    store.write('keys/readme', 'public');
    expect(await sync()).to.have.length(2);
    expect(await a.text('keys/readme')).to.equal('public');
    expect(store.read('keys/id')).to.equal(undefined);
    expect(store.read('keys/.surfattributes')).not.to.include('customer');
  });

  for (const isWatched of [false, true])
    describe(`as the new name of a shared file${isWatched ? ', in a watch' : ''}`, () => {
      async function move(from: string, to: string): Promise<void> {
        await rename(join(a.path, from), join(a.path, to));
        for (const name of [from, to]) kept?.changedHere(name);
      }

      beforeEach(async () => {
        if (isWatched) kept = new IncrementalState(Infinity);
        for (const folder of ['keys/old', 'docs']) await mkdir(join(a.path, folder), { recursive: true });
        await a.write('keys/id', 'secret');
        await a.write('docs/guide', 'guide');
        await chmod(join(a.path, 'docs/guide'), 0o600);
        await chmod(join(a.path, 'docs'), 0o700);
        store.write('.surfignore', 'TOKEN\n');
        store.write('keys/plan', 'plan');
        await sync();
        await sync();
      });

      for (const [from, to, below = ''] of [
        ['keys/plan', 'keys/final'],
        ['main.c', 'keys/old/program'],
        ['main.c', '.env'],
        ['main.c', 'token'],
        ['docs', 'keys/manual', '/guide'],
      ] as const)
        it(`holds back both halves of the rename of ${from} to ${to}, and then sends both`, async () => {
          const text = store.read(from + below);
          const modes = () => ['docs/', ''].map((folder) => store.read(`${folder}.surfattributes`));
          const before = modes();
          await move(from, to);
          expect((await sync()).join()).to.include('is not deleted in the store');
          expect([store.read(from + below), store.read(to + below)]).to.deep.equal([text, undefined]);
          expect(modes()).to.deep.equal(before);
          await a.write('.surfignore', '');
          await sync({ releases: ['uncovered'] });
          expect([store.read(from + below), store.read(to + below)]).to.deep.equal([null, text]);
        });

      it('keeps the old name after an editor has replaced the renamed file, until that file is removed', async () => {
        await move('keys/plan', 'keys/final');
        await a.write('keys/saved', 'a better plan');
        await move('keys/saved', 'keys/final');
        await sync();
        expect(store.read('keys/plan')).to.equal('plan');
        await rm(join(a.path, 'keys/final'));
        kept?.changedHere('keys/final');
        await sync();
        expect(store.read('keys/plan')).to.equal(null);
      });

      for (const name of ['keys/program', 'back\\slash'])
        it(`remembers the rename to ${name} when the file is replaced later`, async () => {
          await move('main.c', name);
          await sync();
          await a.write('saved', 'a better program');
          await move('saved', name);
          await sync();
          expect(store.read('main.c')).to.equal('main');
        });

      it('does not hold back other deletions and renames', async () => {
        await rm(join(a.path, 'main.c'));
        kept?.changedHere('main.c');
        await a.write('token', 'may get the inode of main.c');
        await move('keys/plan', 'plan');
        await sync();
        await a.write('keys/guide', 'another file of the same name');
        await rm(join(a.path, 'docs/guide'));
        kept?.changedHere('docs/guide');
        await sync();
        expect(store.read('docs/guide')).to.equal(null);
        expect(['main.c', 'keys/plan', 'plan'].map((name) => store.read(name))).to.deep.equal([
          null,
          null,
          'plan',
        ]);
      });
    });

  it('stays local when the ignore file is a link to a synced file that another client changes', async () => {
    await a.write('.gitignore', '.env\n.surfignore\n');
    await rm(join(a.path, '.surfignore'));
    await symlink('.gitignore', join(a.path, '.surfignore'));
    await sync();
    store.write('.gitignore', '.surfignore\n');
    await sync();
    expect([await a.text('.surfignore'), store.read('.env')]).to.deep.equal(['.surfignore\n', undefined]);
  });

  for (const rules of ['secret.key # private\n', '"*.{key,pem}"\n', Buffer.from('secret.key\n', 'utf16le')])
    it(`stays local when the store removes the unusable rule ${JSON.stringify(String(rules))}`, async () => {
      await writeFile(join(a.path, '.surfignore'), rules);
      store.write('.surfignore', String(rules));
      await a.write('secret.key', 'secret');
      expect(await sync().catch(String)).to.include('nothing is uploaded');
      store.write('.surfignore', '.env\n');
      expect((await sync()).join()).to.include('--allow uncovered=secret.key');
      expect(store.read('secret.key')).to.equal(undefined);
    });

  it('stays local when the sync that replaces the rules does not reach its end', async () => {
    store.write('.surfignore', 'garbage');
    const emit: SyncOptions['emit'] = ({ kind }) => {
      if (kind === 'done') throw new Error('killed');
    };
    expect(await sync({ emit }).catch(String)).to.equal('Error: killed');
    expect(await a.text('.surfignore')).to.equal('garbage');
    await sync();
    expect(store.read('.env')).to.equal(undefined);
  });
});
