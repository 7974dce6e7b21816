import { expect } from 'chai';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { problemOfPrefix } from '../../src/sync/remote/prefix.js';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, twoFolders, type SyncedFolder } from './syncedFolder.js';

describe('a folder with a prefix', () => {
  const prefix = 'photos/';
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;
  let b: SyncedFolder;

  const formatOf = async (folder: SyncedFolder): Promise<unknown> =>
    /^\{"format":(\d+)/.exec(await folder.text('.surfstore/base'))?.[1];

  beforeEach(async () => {
    ({ root, store, a, b } = await twoFolders());
    for (const name of ['photos/cat', 'photos2/dog', 'top']) store.write(name, name);
    await a.write('mine', 'my text');
    expect(kindsOf(await a.sync({ prefix }))).to.deep.equal(['download cat', 'upload mine']);
  });

  afterEach(() => rm(root, { recursive: true }));

  it('is a subfolder of a folder that has the whole store', async () => {
    await b.sync({ profile: 'tree' });
    expect(await b.text('photos/mine')).to.equal('my text');
    await rm(join(b.path, 'photos', 'cat'));
    await b.sync({ profile: 'tree' });
    const result = await a.sync({ prefix });
    expect([kindsOf(result), result.left]).to.deep.equal([['deleteLocal cat'], []]);
    expect(existsSync(join(a.path, 'index.txt'))).to.equal(false);
    expect([await formatOf(a), await formatOf(b)]).to.deep.equal(['2', '1']);
  });

  it('deletes its copy of a file whose tombstone was purged', async () => {
    store.write('photos/cat', null);
    store.forget();
    expect(kindsOf(await a.sync({ prefix }))).to.deep.equal(['deleteLocal cat']);
  });

  for (const [other, now] of [
    ['photos2/', 'with --prefix "photos2/"'],
    [undefined, 'without --prefix'],
  ] as const)
    it(`stops at the check other-folder ${now}, and deletes nothing once that is allowed`, async () => {
      const before = await a.everything();
      const reason = `the folder was last synced with --prefix "photos/", and now ${now}`;
      expect((await a.sync({ prefix: other })).failedChecks).to.deep.equal([
        { kind: 'other-folder', reason, advice: 'give --prefix photos/' },
      ]);
      expect(await a.everything()).to.deep.equal(before);
      const result = await a.sync({ prefix: other, allowed: new Set(['other-folder']) });
      const fetched = `download ${other === undefined ? 'top' : 'dog'}`;
      expect(kindsOf(result)).to.deep.equal([fetched, 'upload cat', 'upload mine']);
      expect((await a.sync({ prefix: other })).failedChecks).to.deep.equal([]);
      expect(await formatOf(a)).to.equal(other === undefined ? '1' : '2');
    });

  it('does not take the index of a client of the course for its base', async () => {
    await b.write('index.txt', `cat 5 ${'a'.repeat(64)}\n`);
    expect(kindsOf(await b.sync({ prefix }))).to.deep.equal(['download cat', 'download mine']);
  });

  it('must name a subfolder that other folders can have', () => {
    for (const bad of ['', 'photos', '/', '/photos/', 'a//', '../', 'a\\b/', '.surfstore/', 'nul/'])
      expect(problemOfPrefix(bad), bad).to.be.a('string');
    for (const good of ['photos/', 'a b/été/', '.config/'])
      expect(problemOfPrefix(good), good).to.equal(undefined);
  });
});
