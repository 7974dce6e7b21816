import { expect } from 'chai';
import { appendFileSync, renameSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DiskWatch } from '../../../src/server/storage/diskSpace.js';
import { replaceFsCall, restoreFsCalls } from '../../support/fsCalls.js';
import { temporaryDirectories } from './dataDirectories.js';

describe('the measurement of a disk', () => {
  const newDirectory = temporaryDirectories();
  afterEach(restoreFsCalls);

  it('counts segments and snapshots, and of these the snapshot that is being written', async () => {
    const watch = new DiskWatch(newDirectory());
    const sizes = { 'log-0000000003': 1, 'snapshot-9': 20, 'snapshot-10': 300, 'notes.txt': 4_000 };
    for (const [name, size] of Object.entries(sizes))
      writeFileSync(join(watch.directory, name), Buffer.alloc(size));
    await watch.measure();
    expect(watch.space).to.include({ usedBytes: 321, stagedBytes: 300 });
    expect(watch.space?.freeBytes).to.be.within(1, watch.space?.totalBytes ?? 0);
    expect(watch.segmentSizes.max).to.equal(watch.space?.segmentBytes);
  });

  it('does not count the holes of a segment, which are free', async () => {
    const watch = new DiskWatch(newDirectory());
    const segment = join(watch.directory, 'log-0000000003');
    writeFileSync(segment, 'x');
    truncateSync(segment, 2 ** 24);
    await watch.measure();
    expect(watch.space?.usedBytes).to.be.below(2 ** 23);
  });

  it('keeps the capacity although the files grow during every attempt', async () => {
    const watch = new DiskWatch(newDirectory());
    let freeBytes = 1_000_000;
    const write = () => {
      if (watch.space === null) return;
      appendFileSync(join(watch.directory, 'log-0000000003'), Buffer.alloc(1_000, 'x'));
      freeBytes -= 1_000;
    };
    replaceFsCall('statfs', (statfs) => async (path) => {
      write();
      const stats = Object.assign(await statfs(path), { bavail: freeBytes, bsize: 1, frsize: 1 });
      write();
      return stats;
    });
    await watch.measure();
    await watch.measure();
    expect(watch.space).to.include({ freeBytes: 993_000, usedBytes: 7_000 });
  });

  it('keeps the bytes that were announced while it was in progress', async () => {
    const watch = new DiskWatch(newDirectory());
    watch.announce(100);
    const measured = watch.measure();
    watch.announce(7);
    await measured;
    expect(watch.announcedBytes).to.equal(7);
  });

  it('is not taken while a file is being deleted, whose space is neither used nor free', async () => {
    const watch = new DiskWatch(newDirectory());
    const storage = { deletion: Promise.resolve() };
    watch.storage = storage;
    const measured = watch.measure();
    // It begins during the measurement, and ends after one that is not disturbed.
    storage.deletion = new DiskWatch(watch.directory)
      .measure()
      .then(() => new DiskWatch(watch.directory).measure())
      .then(() => writeFileSync(join(watch.directory, 'snapshot-9'), Buffer.alloc(20)));
    await measured;
    expect(watch.space).to.include({ usedBytes: 20 });
  });

  it('notices that the directory is gone, and that it is back', async () => {
    const watch = new DiskWatch(newDirectory());
    const elsewhere = join(newDirectory(), 'moved');
    renameSync(watch.directory, elsewhere);
    await watch.measure();
    expect(watch).to.include({ isGone: true, space: null });
    renameSync(elsewhere, watch.directory);
    await watch.measure();
    expect(watch.isGone).to.equal(false);
  });
});
