import { spawnSync } from 'node:child_process';
import { appendFileSync, linkSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { surfstoreCommand } from '../../lab/cluster/program.js';
import { describeTree } from '../../lab/system/rescue.js';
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
  });
});
