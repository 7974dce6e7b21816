import { chmodSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import type { MemoryStore } from './memoryStore.js';
import { kindsOf, twoFolders, type SyncedFolder } from './syncedFolder.js';

const TREE = { profile: 'tree', blockSize: 4096 } as const;

describe('a private file', () => {
  let root: string;
  let store: MemoryStore;
  let a: SyncedFolder;
  let b: SyncedFolder;
  /** The permissions of the receiver's private paths whenever it had just got the secret. */
  let seen: string[];

  beforeEach(async () => {
    ({ root, store, a, b } = await twoFolders());
    seen = [];
  });

  afterEach(() => rmSync(root, { recursive: true }));

  const modesIn = ({ path }: SyncedFolder) =>
    ['keys', 'keys/id'].map((name) => (statSync(join(path, name)).mode & 0o777).toString(8)).join(' ');

  function write(text: string, folderMode: number, fileMode: number): void {
    mkdirSync(join(a.path, 'keys'), { recursive: true });
    writeFileSync(join(a.path, 'keys/id'), text);
    chmodSync(join(a.path, 'keys'), folderMode);
    chmodSync(join(a.path, 'keys/id'), fileMode);
  }

  /** The receiver syncs after every update in the store, as a watch does. */
  async function sendToWatcher(left: string[] = []): Promise<void> {
    let isReceiving = false;
    store.after = async (call) => {
      if (isReceiving || !call.startsWith('update')) return;
      isReceiving = true;
      await b.sync({
        ...TREE,
        emit: (event) => {
          if (event.kind === 'done' && event.operation.kind === 'download') seen.push(modesIn(b));
        },
      });
      isReceiving = false;
    };
    expect((await a.sync(TREE)).left.map(({ name }) => name)).to.deep.equal(left);
    store.after = () => undefined;
  }

  for (const isNew of [true, false])
    it(`has its permissions when it arrives, if it is ${isNew ? 'new' : 'edited and made private at once'}`, async () => {
      if (!isNew) write('public', 0o755, 0o644);
      for (const folder of [a, b]) await folder.sync(TREE);
      write('secret', 0o700, 0o600);
      await sendToWatcher();
      expect(seen).to.deep.equal(['700 600']);
      for (const folder of [b, a]) {
        await folder.sync(TREE);
        expect(modesIn(folder)).to.equal('700 600');
      }
    });

  it('stays private if it is edited elsewhere before its sender has published any permissions', async () => {
    write('secret', 0o755, 0o644);
    store.refusals.set('keys/.surfattributes', 'refused');
    await a.sync(TREE);
    store.refusals.clear();
    chmodSync(join(a.path, 'keys/id'), 0o600);
    await b.sync(TREE);
    await b.write('keys/id', 'edited');
    for (const folder of [b, b, a, b]) await folder.sync(TREE);
    expect([a, b].map(modesIn)).to.deep.equal(['755 600', '755 600']);
  });

  it('is not downloaded before its folder has become private', async () => {
    write('public', 0o755, 0o644);
    for (const folder of [a, b]) await folder.sync(TREE);
    write('secret', 0o700, 0o644);
    expect(kindsOf(await a.sync(TREE))).to.deep.equal(['sendAttributes keys/', 'upload keys/id']);
    const received = await b.sync({ ...TREE, emit: ({ kind }) => kind === 'done' && seen.push(modesIn(b)) });
    expect(kindsOf(received)).to.deep.equal(['download keys/id', 'setAttributes keys/']);
    expect(seen[0]).to.equal('700 644');
  });

  it('is created with its permissions, as is its folder', async () => {
    write('secret', 0o700, 0o600);
    await a.sync(TREE);
    const files = new NodeFileSystem(b.path);
    files.setAttributes = () => Promise.resolve(undefined);
    await b.sync({ ...TREE, files });
    expect(modesIn(b)).to.equal('700 600');
  });

  it('keeps its line while its upload fails, and loses it once it is deleted', async () => {
    write('secret', 0o755, 0o600);
    store.refusals.set('keys/id', 'refused');
    for (const folder of [a, b, a, b]) await folder.sync(TREE);
    expect([
      store.read('keys/.surfattributes'),
      store.lists.get('keys/.surfattributes')?.version,
    ]).to.deep.equal(['600 - - id\n', 1]);
    rmSync(join(a.path, 'keys/id'));
    await a.sync(TREE);
    expect(store.read('keys/.surfattributes')).to.equal(null);
    expect(kindsOf(await b.sync(TREE))).to.deep.equal([]);
  });

  it('is private on arrival if its edit wins over a move in the store, which took its line away', async () => {
    write('old', 0o755, 0o600);
    await a.sync(TREE);
    for (const name of ['keys/id', 'keys/.surfattributes']) store.write(name, null);
    write('edited', 0o755, 0o600);
    await sendToWatcher();
    expect(seen).to.deep.equal(['755 600']);
  });

  it('is private on arrival if another client has overwritten the attributes with garbage', async () => {
    store.write('keys/.surfattributes', '777 - - ../garbage');
    write('secret', 0o755, 0o600);
    await sendToWatcher(['keys/.surfattributes']);
    expect(seen).to.deep.equal(['755 600']);
  });

  it('reports the garbage that its permissions have replaced', async () => {
    store.write('keys/.surfattributes', 'garbage');
    write('secret', 0o755, 0o600);
    const { left } = await a.sync(TREE);
    expect(left)
      .to.containSubset([{ name: 'keys/.surfattributes' }])
      .and.have.length(1);
  });

  it('arrives private, and is not sent, while the attributes of its folder cannot be read', async () => {
    write('secret', 0o755, 0o600);
    await a.sync(TREE);
    store.lists.set('keys/.surfattributes', { version: 9, hashList: ['a'.repeat(64)] });
    await b.sync(TREE);
    expect(modesIn(b)).to.equal('755 600');
    writeFileSync(join(a.path, 'keys/new'), 'secret', { mode: 0o600 });
    const { left } = await a.sync(TREE);
    expect(store.read('keys/new')).to.equal(undefined);
    expect(left.find(({ name }) => name === 'keys/new')?.reason).to.include('it is private');
  });

  it('keeps the default permissions that its user gives it during its first upload', async () => {
    write('secret', 0o755, 0o600);
    store.after = (call) => {
      if (call === 'update keys/id 1') chmodSync(join(a.path, 'keys/id'), 0o644);
    };
    for (const folder of [a, a, b]) await folder.sync(TREE);
    expect([modesIn(a), modesIn(b)]).to.deep.equal(['755 644', '755 644']);
  });
});
