import { expect } from 'chai';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { folderRegistry } from '../../src/sync/folder/folder.js';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, twoFolders, type SyncedFolder } from './syncedFolder.js';

/** A folder with a subfolder that is private to another user; simulated, since nothing is closed to root. */
class WithClosedFolder extends NodeFileSystem {
  override list(directory: string): ReturnType<NodeFileSystem['list']> {
    if (directory !== 'closed') return super.list(directory);
    return Promise.reject(Object.assign(new Error('permission denied'), { code: 'EACCES' }));
  }
}

describe('a sync of what it cannot read', () => {
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;

  beforeEach(async () => {
    ({ root, store, a } = await twoFolders());
  });

  afterEach(() => rm(root, { recursive: true }));

  it('leaves a closed subfolder alone, on both sides, and syncs the rest', async () => {
    await mkdir(join(a.path, 'closed'));
    await a.write('closed/known', 'known');
    await a.sync({ profile: 'tree' });
    await a.write('closed/new', 'new');
    await a.write('open', 'open');
    const files = new WithClosedFolder(a.path);
    const result = await a.sync({ profile: 'tree', files });
    expect(kindsOf(result)).to.deep.equal(['upload open']);
    expect(result.left).to.deep.equal([{ name: 'closed', reason: 'it cannot be read (EACCES)' }]);
    expect(store.read('closed/known')).to.equal('known');
    expect(kindsOf(await a.sync({ profile: 'tree' }))).to.deep.equal(['upload closed/new']);
  });

  it('fails when the folder itself is closed', async () => {
    class ClosedFileSystem extends NodeFileSystem {
      override list(): ReturnType<NodeFileSystem['list']> {
        return Promise.reject(Object.assign(new Error('permission denied'), { code: 'EACCES' }));
      }
    }
    const error = await a.sync({ files: new ClosedFileSystem(a.path) }).catch((thrown: unknown) => thrown);
    expect(error).to.have.property('code', 'EACCES');
  });

  for (const profile of ['classic', 'tree'] as const) {
    it(`tells of names that are not UTF-8 (${profile})`, async () => {
      const latin1 = Buffer.from(join(a.path, 'café'), 'latin1');
      await writeFile(latin1, 'x');
      await a.write('plain', 'y');
      const result = await a.sync({ profile });
      expect(kindsOf(result)).to.deep.equal(['upload plain']);
      expect(result.left).to.deep.equal([{ name: 'caf\ufffd', reason: 'the name is not UTF-8' }]);
    });
  }

  it('tells of subfolders whose names are not UTF-8', async () => {
    await mkdir(Buffer.from(join(a.path, 'été'), 'latin1'));
    const { left } = await a.sync({ profile: 'tree' });
    expect(left).to.deep.equal([{ name: '\ufffdt\ufffd', reason: 'the name is not UTF-8' }]);
  });

  it('needs no place for its memory of folders', async () => {
    const before = process.env['XDG_STATE_HOME'];
    await a.write('state', 'a file where a folder would have to be');
    process.env['XDG_STATE_HOME'] = join(a.path, 'state');
    try {
      const registry = folderRegistry(a.path);
      await registry.record('id');
      expect(await registry.lookUp()).to.equal(undefined);
    } finally {
      if (before === undefined) delete process.env['XDG_STATE_HOME'];
      else process.env['XDG_STATE_HOME'] = before;
    }
  });
});
