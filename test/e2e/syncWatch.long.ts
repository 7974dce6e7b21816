import { execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { surfstoreCommand } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { describeTree } from '../../lab/robustness/scripts/rescue.js';
import { twoFolders } from './watchedFolders.js';

describe('two watched trees', function () {
  this.timeout(180_000);
  afterEach(stopEverything);

  it('follow edits in a renamed directory and through hard links, and stop at rm -rf', async () => {
    const { a, b, write, equal, sync } = await twoFolders();
    const link = join(temporaryFolder(), 'link');
    linkSync(join(a, 'd1/sub/1'), link);
    const sender = sync(a, ['--watch']);
    await sender.firstLine();
    const receiver = sync(b, ['--watch']);
    for (const change of [
      () => renameSync(join(a, 'd0'), join(a, 'moved')),
      () => write('moved/sub/0', 'edited'),
      () => appendFileSync(link, 'more'),
      () => linkSync(join(a, 'd2/sub/2'), join(a, 'd3/second name')),
      () => appendFileSync(join(a, 'd3/second name'), 'more'),
      () => linkSync(join(a, 'd4/sub/4'), `${link}-late`),
      () => appendFileSync(`${link}-late`, 'more'),
    ]) {
      await equal();
      change();
    }
    await equal();
    await receiver.kill();
    const before = describeTree(b);
    // A round that began in the middle would see only a part of the deletion.
    sender.signal('SIGSTOP');
    for (const name of readdirSync(a)) if (name !== '.surfstore') rmSync(join(a, name), { recursive: true });
    sender.signal('SIGCONT');
    expect(await sender.closed).to.equal(4);
    expect(await sync(b).closed).to.equal(0);
    expect(describeTree(b)).to.deep.equal(before);
  });

  it('upload an edit after the folder was replaced by its copy, or say why they stop', async () => {
    const { a, b, write, equal, sync } = await twoFolders();
    const sender = sync(a, ['--watch']);
    await sender.firstLine();
    sync(b, ['--watch']);
    await equal();
    const aside = temporaryFolder();
    // The copy of the lock is valid only if the lock is not renewed meanwhile.
    sender.signal('SIGSTOP');
    execFileSync('cp', ['-a', a, join(aside, 'copy')]);
    renameSync(a, join(aside, 'original'));
    renameSync(join(aside, 'copy'), a);
    sender.signal('SIGCONT');
    // A round that was already due may find the first edit. In a copy, a file that has shrunk would be a conflict.
    for (const text of ['the first edit', 'the second edit', 'the third edit']) {
      write('d1/sub/1', text);
      const isDone = () =>
        readFileSync(join(b, 'd1/sub/1'), 'utf8') === text || sender.stderr.includes('was replaced');
      await until(`${text} or a report`, isDone, LONG_TIMEOUT_MS);
    }
  });

  it('stop with the reason when the folder is removed and made again', async () => {
    const { a, sync } = await twoFolders();
    const sender = sync(a, ['--watch']);
    await sender.firstLine();
    sender.signal('SIGSTOP');
    renameSync(a, join(temporaryFolder(), 'removed'));
    mkdirSync(a);
    sender.signal('SIGCONT');
    expect(await sender.closed).to.be.oneOf([1, 4]);
    expect(sender.stderr).to.match(/was replaced|not the one that was synced here/);
  });

  it('upload an edit on a disk that was mounted in the folder later', async function () {
    if (spawnSync('unshare', ['-Urm', 'true']).status !== 0) this.skip();
    const { a, b, sync } = await twoFolders();
    const disk = temporaryFolder();
    mkdirSync(join(a, 'disk'));
    const sender = sync(a, ['--watch'], ['unshare', '-Urm', ...surfstoreCommand]);
    await sender.firstLine();
    sync(b, ['--watch']);
    await until('the mount point arrives', () => existsSync(join(b, 'disk')), LONG_TIMEOUT_MS);
    const inside = ['-t', String(sender.pid), '-U', '-m', '--preserve-credentials'];
    execFileSync('nsenter', [...inside, 'mount', '--bind', disk, join(a, 'disk')]);
    for (const name of ['first', 'second']) {
      writeFileSync(join(disk, name), name);
      await until(`${name} arrives`, () => existsSync(join(b, 'disk', name)), LONG_TIMEOUT_MS);
    }
  });

  it('poll when the inotify watches are used up', async function () {
    const limited = ['-Ur', 'sh', '-c', 'echo 3 > /proc/sys/user/max_inotify_watches && exec "$@"', 'sh'];
    if (spawnSync('unshare', [...limited, 'true']).status !== 0) this.skip();
    const { a, b, write, equal, sync } = await twoFolders();
    const sender = sync(a, ['--watch'], ['unshare', ...limited, ...surfstoreCommand]);
    await sender.firstLine();
    sync(b, ['--watch']);
    await equal();
    write('d9/sub/9', 'edited');
    await equal();
    expect(sender.stderr).to.include('scanned every 30 s').and.to.include('max_user_watches');
    const descriptors = `/proc/${sender.pid}/fdinfo`;
    expect(
      spawnSync('grep', ['-rs', 'inotify wd', descriptors], { encoding: 'utf8' }).stdout,
      'watches',
    ).to.equal('');
  });
});
