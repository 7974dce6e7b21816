import { expect } from 'chai';
import { StoreRefusal } from '../../src/client/cluster/httpBlocks.js';
import { systemError } from '../../src/sync/folder/fileSystem.js';
import { manyFiles, twoMachines } from './machines.js';
import { kindsOf } from './syncedFolder.js';

describe('a sync of which one part cannot be done', () => {
  it('leaves the files of a locked folder alone, and syncs all others at once', async () => {
    const { a, b } = await twoMachines('tree', {
      'a/edited': '1',
      'a/gone': '2',
      gone: '3',
      ...manyFiles(20, 'm'),
    });
    b.files.drive.locked.add('a');
    a.write({ 'a/edited': 'new', 'a/new': 'new', ...manyFiles(20, 'm', 'new') });
    for (const name of ['a/gone', 'gone']) a.files.delete(name);
    await a.sync();
    expect(await b.left()).to.deep.equal({
      'a/edited': 'it cannot be written: permission is denied (EACCES)',
      'a/new': 'it cannot be written: permission is denied (EACCES)',
      'a/gone': 'it cannot be moved to the trash: permission is denied (EACCES)',
    });
    expect(b.files.visible()).to.deep.equal({ 'a/edited': '1', 'a/gone': '2', ...manyFiles(20, 'm', 'new') });
    b.files.drive.locked.clear();
    expect(await b.left()).to.deep.equal({});
    expect(b.files.visible()).to.deep.equal(a.files.visible());
  });

  it('puts a file that cannot be replaced into the trash once, when it can', async () => {
    const { a, b } = await twoMachines('classic', { f: 'old' }, { hasNoLinks: true });
    b.files.drive.locked.add('f');
    a.write({ f: 'new' });
    await a.sync();
    for (let count = 0; count < 3; count += 1) expect(await b.left()).to.have.keys('f');
    b.files.drive.locked.clear();
    await b.sync();
    expect(b.trash).to.deep.equal({ f: 'old' });
  });

  it('leaves names that the disk refuses alone, and fetches nothing for them', async () => {
    const { store, a, b } = await twoMachines('tree', {}, { refusesNames: true });
    a.write({ 'what?.txt': 'q', '10:30/call': 'r', ...manyFiles(20, 'z') });
    await a.sync();
    const refused = 'this disk does not accept the name (EINVAL)';
    const left = {
      'what?.txt': `it cannot be written: ${refused}`,
      '10:30/call': `it cannot be written: ${refused}`,
      '10:30': `it cannot be made: ${refused}`,
    };
    expect(await b.left()).to.deep.equal(left);
    expect(b.files.visible()).to.deep.equal(manyFiles(20, 'z'));
    store.calls.length = 0;
    expect(await b.left()).to.deep.equal(left);
    const [hash] = store.lists.get('what?.txt')?.hashList as string[];
    expect(store.calls).to.not.include(`get ${hash ?? ''}`);
    await a.sync();
    expect(a.files.visible()).to.include({ 'what?.txt': 'q', '10:30/call': 'r' });
  });

  for (const [disk, profile, traits] of [
    ['has no hard links and refuses chmod', 'classic', { hasNoLinks: true, refusesAttributes: true }],
    ['has another mount in it', 'tree', { mounts: ['sub'] }],
  ] as const)
    it(`does not happen where the folder ${disk}`, async () => {
      const at = (name: string): string => (profile === 'tree' ? `sub/${name}` : name);
      const first = { [at('edited')]: '1', [at('gone')]: '2', [at('both')]: '3' };
      const { a, b } = await twoMachines(profile, first, traits);
      expect(b.files.visible()).to.deep.equal(first);
      a.write({ [at('edited')]: 'new', [at('both')]: 'of a' });
      a.files.delete(at('gone'));
      b.write({ [at('both')]: 'of b' });
      await a.sync();
      expect(await b.left()).to.deep.equal({});
      expect(Object.values(b.files.visible())).to.have.members(['new', 'of a', 'of b']);
      expect(b.trash).to.deep.equal({ [at('edited')]: '1', [at('gone')]: '2' });
      expect([...b.files.all().keys()].filter((path) => path.endsWith('.tmp'))).to.deep.equal([]);
    });

  for (const hidesSpace of [false, true])
    it(`releases the space of a file that does not fit, on a disk that ${hidesSpace ? 'hides' : 'reports'} its free space`, async () => {
      const { a, b } = await twoMachines('classic', {}, { hidesSpace });
      const large = Array.from({ length: 8_000 }, (_, index) => index).join();
      a.write({ 'a-large': large, ...manyFiles(10, 'doc') });
      await a.sync({ blockSize: 4_096 });
      b.files.drive.capacityBytes = 20_000;
      expect(await b.left()).to.deep.equal({
        'a-large': 'it cannot be written: the disk has too little space (ENOSPC)',
      });
      expect(b.files.visible()).to.deep.equal(manyFiles(10, 'doc'));
      expect(b.files.usedBytes).to.be.below(5_000);
    });

  it('keeps its base intact when the disk is full in the middle of a line', async () => {
    const { a, b } = await twoMachines('classic', { kept: 'k' });
    b.write(manyFiles(5, 'f'));
    b.files.drive.capacityBytes = b.files.usedBytes + 300;
    expect(await b.left()).to.include.keys('.surfstore', 'f4');
    b.files.drive.capacityBytes = Infinity;
    expect(await b.left()).to.deep.equal({});
    await a.sync();
    expect(a.files.visible()).to.deep.equal({ kept: 'k', ...manyFiles(5, 'f') });
  });

  it('goes on without a file whose blocks the store refuses', async () => {
    const { store, a } = await twoMachines('classic', {});
    a.write({ large: 'too large for it', small: 's' });
    const put = store.putBlock.bind(store);
    store.putBlock = (hash, block) =>
      block.length > 1 ? Promise.reject(new StoreRefusal('it is full')) : put(hash, block);
    expect(await a.left()).to.deep.equal({ large: 'it cannot be sent: it is full' });
    expect(store.read('small')).to.equal('s');
  });

  it('deletes nothing of a file or folder of which the disk tells nothing but an error', async () => {
    const { store, b } = await twoMachines('tree', { f: '1', 'dead/g': '2', kept: '3' });
    b.write({ new: '4' });
    b.files.onStep = (step) => {
      if (['stat f', 'stat dead'].includes(step)) throw systemError('EIO', step);
    };
    const result = await b.sync();
    expect(result.left.map(({ name, reason }) => `${name}: ${reason}`)).to.have.members([
      'f: it cannot be read (EIO)',
      'dead: it cannot be read (EIO)',
    ]);
    expect(kindsOf(result)).to.deep.equal(['upload new']);
    expect([store.read('f'), store.read('dead/g')]).to.deep.equal(['1', '2']);
  });
});
