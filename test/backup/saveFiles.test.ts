import { existsSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import type { statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { DirectoryBlockStore } from '../../src/server/blocks/directoryBlockStore.js';
import { DiskWatch } from '../../src/server/storage/diskSpace.js';
import { beforeEachSync, replaceFsCall, restoreFsCalls } from '../support/fsCalls.js';
import { rejection } from '../server/blocks/suite.js';
import { cleanUp, newFolder, SavedServer } from './savedServer.js';

const failure = (code: string): Error => Object.assign(new Error(code), { code, syscall: 'test' });

function reportSpace(report: () => object): void {
  replaceFsCall('statfs', () => (() => Promise.resolve().then(report)) as typeof statfs);
}

describe('saving a backup, and the file system', () => {
  let server: SavedServer;
  let folder: string;
  let hash: string;
  let block: string;

  beforeEach(async () => {
    server = await SavedServer.start();
    folder = newFolder();
    [hash = ''] = await server.write('a', 'one');
    block = new SavedBlocks(folder).pathOf(hash);
  });
  afterEach(async () => {
    restoreFsCalls();
    await cleanUp();
  });

  const backups = (): string[] => readdirSync(folder).filter((name) => name.endsWith('.jsonl'));

  it('refreshes the time of a block that it reuses, so that a cleanup by age keeps it', async () => {
    await server.save(folder);
    utimesSync(block, 1, 1);
    const { file } = await server.save(folder);
    expect(statSync(block).mtimeMs).to.be.at.least(Math.floor(statSync(file).mtimeMs) - 1);
  });

  it('syncs the folders of blocks that it reuses before it names the backup', async () => {
    await server.save(folder);
    const synced: string[] = [];
    beforeEachSync((path) => backups().length === 1 && synced.push(path));
    await server.save(folder);
    expect(synced).to.include.members([dirname(block), join(folder, 'blocks'), folder]);
  });

  it('has a block store that syncs the folder of a block from an earlier process before it confirms it', async () => {
    await server.save(folder);
    const synced: string[] = [];
    beforeEachSync((path) => synced.push(path));
    const store = await DirectoryBlockStore.open(join(folder, 'blocks'));
    expect(await store.has([hash])).to.deep.equal([hash]);
    expect(synced).to.include(dirname(block));
  });

  it('does not replace the backup of a concurrent save that chose the same name', async () => {
    for (const call of ['link', 'rename'] as const)
      replaceFsCall(call, (original) => (from, to) => {
        if (String(to).endsWith('.jsonl') && backups().length === 0) writeFileSync(to, 'the other backup');
        return original(from, to);
      });
    await server.save(folder);
    expect(backups()).to.have.length(2);
  });

  it('leaves the temporary block of a concurrent save alone, and removes an old one', async () => {
    await server.save(folder);
    const recent = `${block}.0123456789ab.1.new`;
    const old = `${block}.ba9876543210.1.new`;
    for (const path of [recent, old]) writeFileSync(path, '');
    utimesSync(old, 1, 1);
    await (await DirectoryBlockStore.open(join(folder, 'blocks'), { isShared: true })).usage();
    await server.save(folder);
    expect([existsSync(recent), existsSync(old)]).to.deep.equal([true, false]);
  });

  it('works without hard links', async () => {
    replaceFsCall('link', () => () => Promise.reject(failure('EPERM')));
    await server.save(folder);
    await server.save(folder);
    expect(backups()).to.have.length(2);
  });

  it('works where the size of the disk is reported as zero', async () => {
    reportSpace(() => ({ bsize: 4096, blocks: 0, bavail: 0 }));
    expect(await server.save(folder)).to.include({ fetched: 1 });
  });

  it('works where statfs is not implemented', async () => {
    reportSpace(() => {
      throw failure('ENOSYS');
    });
    expect(await server.save(folder)).to.include({ fetched: 1 });
  });

  it('measures space in fragments where Node.js reports their size', async () => {
    reportSpace(() => ({ bsize: 1 << 20, frsize: 4096, blocks: 1_000, bavail: 500 }));
    const disk = new DiskWatch(folder);
    await disk.measure();
    expect(disk.space).to.include({ totalBytes: 4_096_000, freeBytes: 2_048_000 });
  });

  it('works where directories cannot be synced, and fails where that is an I/O error', async () => {
    let code = 'EINVAL';
    beforeEachSync((path) => {
      if (statSync(path).isDirectory()) throw failure(code);
    });
    expect(await server.save(join(folder, 'new'))).to.include({ fetched: 1 });
    code = 'EIO';
    expect(String(await rejection(server.save(join(folder, 'new'))))).to.contain('EIO');
  });
});
