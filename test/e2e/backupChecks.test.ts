import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { command, FollowedCluster, succeeds } from './followedCluster.js';

describe('the commands that vouch for a backup', function () {
  this.timeout(3 * LONG_TIMEOUT_MS);
  let store: FollowedCluster;
  beforeEach(async () => (store = await FollowedCluster.start()));
  afterEach(stopEverything);

  const diff = (directory: string, ...args: string[]) =>
    command('diff', store.config, '--from-backup', directory, ...args);

  async function writeFiles() {
    await store.client.files.write('docs/a', 'first');
    await store.client.files.write('other/b', 'second');
    await store.client.files.write('empty', '');
    await store.admin.transact([{ file: 'course', hashlist: ['f'.repeat(64)] }]);
  }

  for (const { kind, save } of [
    {
      kind: 'a single backup',
      save: () => writeFiles().then(() => succeeds('backup', 'save', store.config, store.directory)),
    },
    { kind: 'the base of a continuous backup', save: () => writeFiles().then(() => store.follow()) },
    {
      kind: 'the changes of a continuous backup',
      async save() {
        await store.follow();
        await writeFiles();
        await store.recorded();
      },
    },
  ])
    it(`exit with 2 from diff if a block of ${kind} is missing or damaged, and not for a hash without a block`, async () => {
      await save();
      await store.stop();
      const whole = await diff(store.directory);
      expect(whole.status, whole.stderr).to.equal(0);
      expect(whole.stderr).to.include('could not provide 1 block of "course"');

      const damaged = temporaryFolder();
      cpSync(store.directory, damaged, { recursive: true });
      writeFileSync(new SavedBlocks(damaged).pathOf(keyOf(Buffer.from('first'))), 'fir');
      const { status, stderr } = await diff(damaged);
      expect([status, stderr.includes('lacks 1 block of "docs/a"')]).to.deep.equal([2, true]);
      const other = await diff(damaged, 'other/');
      expect([other.status, other.stderr.includes('block')]).to.deep.equal([0, false]);

      rmSync(join(store.directory, 'blocks'), { recursive: true });
      const lacking = await diff(store.directory);
      expect([lacking.status, lacking.stderr.includes('0 differences')]).to.deep.equal([2, false]);
      expect(await diff(store.directory, '--keys')).to.include({ status: 0 });
    });

  it('check the age of the newest single backup', async () => {
    const check = (path: string, age: string) => command('backup', 'check', path, '--max-age', age);
    expect(await check(temporaryFolder(), '1d')).to.include({ status: 1 });
    await writeFiles();
    await succeeds('backup', 'save', store.config, store.directory);
    const name = readdirSync(store.directory).find((each) => each.endsWith('.jsonl'));
    for (const path of [store.directory, join(store.directory, name)]) {
      expect((await check(path, '25h')).stdout).to.include(`${name} is whole`);
      const { status, stderr } = await check(path, '0ms');
      expect([status, stderr.includes('check that backup save runs')]).to.deep.equal([1, true]);
    }
    rmSync(join(store.directory, 'blocks'), { recursive: true });
    expect(await check(store.directory, '25h')).to.include({ status: 1 });
  });

  it('make a cluster expect its follower after a restore of a continuous backup, and only then', async () => {
    const { cluster, config } = store;
    const single = (await succeeds('backup', 'save', config, temporaryFolder())).stdout.split(':')[0];
    await store.follow();
    await store.stop();
    async function ageAfterRestore(source: string) {
      await cluster.takeDown(0);
      cluster.wipe(0);
      await succeeds('backup', 'restore', source, config, '0', '--data-dir', cluster.dataDir(0));
      await cluster.restart(0);
      const metrics = await (await fetch(`http://127.0.0.1:${cluster.port(0)}/metrics`)).text();
      return Number(/^surfstore_backup_age_seconds (.*)/m.exec(metrics)?.[1]);
    }
    expect(await ageAfterRestore(store.directory)).to.be.above(0);
    expect(await ageAfterRestore(single)).to.deep.equal(NaN);
  });
});
