import {
  chownSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { Program, successfulOutput } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { timeOf } from '../../src/backup/backupDirectory.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { command, FollowedCluster, succeeds } from './followedCluster.js';

describe('a directory of backups', function () {
  let store: FollowedCluster;

  beforeEach(async () => (store = await FollowedCluster.start()));
  afterEach(stopEverything);

  const backups = (): string[] =>
    readdirSync(store.directory)
      .filter((name) => name.endsWith('Z.jsonl'))
      .sort();
  const blockPath = (text: string): string =>
    new SavedBlocks(store.directory).pathOf(keyOf(Buffer.from(text)));
  const prune = (...flags: readonly string[]) => succeeds('backup', 'prune', store.directory, ...flags);

  async function extract(...flags: readonly string[]) {
    const to = temporaryFolder();
    const result = await command('backup', 'extract', store.directory, '--to', to, ...flags);
    const files = Object.fromEntries(
      readdirSync(to).map((name) => [name, readFileSync(join(to, name), 'utf8')]),
    );
    return { ...result, files };
  }

  async function addBase(): Promise<void> {
    const count = (): number => store.log.split(' is the base ').length;
    const before = count();
    await store.follow(0);
    await until('a new base', () => count() > before, LONG_TIMEOUT_MS);
    await store.stop();
  }

  it('restores the moments after a block that cannot be saved, and says what a restore leaves out until then', async () => {
    await store.client.files.write('small', 'first');
    await store.follow();
    store.isStuck = (block) => String(block) === 'too large';
    const stuck = await store.client.files.write('large', 'too large');
    await store.logged('cannot save blocks');
    const last = await store.client.files.write('small', 'second');
    await until('the small block', () => existsSync(blockPath('second')), LONG_TIMEOUT_MS);
    const early = await extract();
    await store.client.files.delete('large');
    await store.recorded();
    expect(await extract()).to.deep.include({ status: 0, files: { small: 'second' } });

    expect(early).to.deep.include({ status: 0, files: { small: 'first' } });
    expect(early.stderr).to.match(
      /revisions \d+ to \d+ are recorded, but lack blocks of "large" .* --allow-missing-blocks/,
    );
    expect(store.log)
      .to.include('moments with "large" cannot be restored')
      .and.not.include('able to save blocks');
    const [before, after] = await store.offered();
    expect([before?.[1], (after?.[0] ?? 0) > last]).to.deep.equal([stuck - 1, true]);
    expect(await extract('--at', String(last))).to.deep.include({ status: 1, files: { small: 'second' } });

    store.isStuck = () => false;
    await store.follow();
    await until(
      'all moments are complete',
      async () => (await store.offered('--quick')).length === 1,
      LONG_TIMEOUT_MS,
    );
    expect((await extract('--at', String(last))).files).to.deep.equal({
      small: 'second',
      large: 'too large',
    });
  });

  it('keeps the changes after a renamed base for as long as the rules say, and the base for ever', async () => {
    await store.follow();
    const revision = await store.client.files.write('f', 'old');
    await store.client.files.write('f', 'new');
    await addBase();
    renameSync(join(store.directory, backups()[0] ?? ''), join(store.directory, 'before-upgrade.jsonl'));
    await command('backup', 'prune', store.directory, '--keep-within', '30d');
    expect((await extract('--at', String(revision))).files).to.deep.equal({ f: 'old' });
    expect((await prune('--keep-last', '1')).stdout).to.match(/deleted \d+ files? of changes/);
    for (const path of [store.directory, join(store.directory, 'before-upgrade.jsonl')])
      expect((await succeeds('backup', 'check', path)).stdout).to.include('is whole');
  });

  it('names the files whose contents the cluster could not provide, and fetches them once it can', async () => {
    const lose = (file: string) => store.admin.transact([{ file, hashlist: [keyOf(Buffer.from(file))] }]);
    await lose('in the base');
    await store.follow();
    await lose('later');
    await store.recorded();
    const accept = '--allow-hashes-without-blocks';
    const { status, stderr } = await command('backup', 'check', store.directory);
    expect([status, stderr.match(/(?<=no contents: ).*/g)]).to.deep.equal([1, ['"in the base"', '"later"']]);
    const acceptingCheck = async () => (await succeeds('backup', 'check', store.directory, accept)).stdout;
    expect(await acceptingCheck()).to.include('is whole, except for the contents of 2 files');
    expect(store.log).to.include('lacks 1 block of "in the base"').and.include('lacks blocks of "later"');
    await store.stop();
    await lose('after the follower');
    await succeeds('backup', 'save', store.config, store.directory, accept);
    expect(await acceptingCheck()).to.include('the contents of 3 files');
    for (const text of ['in the base', 'later', 'after the follower'])
      await store.cluster.call(0, 'putblock', [Buffer.from(text)]);
    await store.follow();
    await store.logged('fetched 2 blocks');
    expect(await succeeds('backup', 'check', store.directory)).to.deep.include({ stderr: '' });
  });

  it('keeps all moments when the directory of a follower on a new disk is copied over it', async () => {
    await store.follow();
    const old = await store.client.files.write('f', 'on the old disk');
    await addBase();
    const { directory } = store;
    // Two bases that are saved within one second get the same name.
    await until('the next second', () => Date.now() >= (timeOf(backups().at(-1) ?? '') ?? 0) + 1_000);
    store.directory = join(temporaryFolder(), 'new disk');
    await store.follow();
    await store.client.files.write('f', 'on the new disk');
    await addBase();
    await prune('--keep-last', '1');
    cpSync(store.directory, (store.directory = directory), { recursive: true });
    expect((await extract('--at', String(old))).files).to.deep.equal({ f: 'on the old disk' });
    expect((await extract()).files).to.deep.equal({ f: 'on the new disk' });
    expect((await succeeds('backup', 'check', directory)).stdout).to.include('is whole');
  });

  it('follows a rollback of the data directory, and warns of single backups that seem to be later', async () => {
    const { cluster, config } = store;
    const copy = temporaryFolder();
    const single = temporaryFolder();
    const replace = async (from: string, to: string): Promise<void> => {
      await store.stop();
      await cluster.takeDown(0);
      rmSync(to, { recursive: true });
      cpSync(from, to, { recursive: true });
      await cluster.restart(0);
    };
    await replace(cluster.dataDir(0), copy);
    await store.follow();
    for (let round = 0; round < 20; round += 1) await store.client.files.write('f', 'lost');
    await store.recorded();
    for (const directory of [store.directory, single]) await succeeds('backup', 'save', config, directory);
    await replace(copy, cluster.dataDir(0));
    await store.client.files.write('f', 'present');
    await store.follow();
    await store.logged('has lost data');
    await prune('--keep-within', '30d');
    expect((await extract()).files).to.deep.equal({ f: 'present' });

    store.directory = single;
    await succeeds('backup', 'save', config, single);
    expect((await extract()).stderr).to.include(`${backups()[1]} has a later time`);
    expect((await prune('--keep-last', '1')).stderr).to.include(`kept ${join(single, backups()[0] ?? '')}`);
  });

  describe('with a second cluster', () => {
    let staging: FollowedCluster;
    let ids: string[];

    beforeEach(async () => {
      staging = Object.assign(await FollowedCluster.start(), { directory: store.directory });
      await store.client.keys.set('k', 'production');
      await staging.client.keys.set('k', 'staging');
      ids = [await store.id(), await staging.id()];
    });
    const expectBothIds = ({ stderr }: { stderr: string }): unknown =>
      expect(
        ids.filter((id) => stderr.includes(id)),
        stderr,
      ).to.have.length(2);

    it('keeps the last backup of each cluster, and says how to remove it', async () => {
      for (const { config } of [store, store]) await succeeds('backup', 'save', config, store.directory);
      const saved = await succeeds('backup', 'save', staging.config, store.directory);
      const [, last = '', latest] = backups();
      const pruned = await prune('--keep-last', '1');
      expect(backups()).to.deep.equal([last, latest]);
      for (const result of [saved, pruned, await extract()]) expectBothIds(result);
      expect(pruned.stderr)
        .to.include(`kept ${join(store.directory, last)}`)
        .and.include('delete that file');
      rmSync(join(store.directory, last));
      expect(await prune('--keep-last', '1')).to.deep.include({ stderr: '' });
    });

    it('refuses a revert from the backup of the other cluster', async () => {
      await succeeds('backup', 'save', staging.config, store.directory);
      const revert = ({ config }: FollowedCluster, ...flags: string[]) =>
        command('revert', config, 'k', '--keys', '--from-backup', store.directory, ...flags);
      const refused = await revert(store);
      expectBothIds(refused);
      expect([refused.status, (await revert(staging)).status]).to.deep.equal([2, 0]);
      await revert(store, '--allow-other-cluster');
      expect(await store.client.keys.get('k')).to.equal('staging');
    });

    it('tells the monitor of a replacement, and keeps the last moment of the lost cluster from both releases', async () => {
      await store.follow();
      await store.client.files.write('f', 'real');
      await store.recorded();
      await store.stop();
      const time =
        /to revision \d+ \((\S+)\)/.exec((await succeeds('backup', 'check', store.directory)).stdout)?.[1] ??
        '';
      store = staging;
      await addBase();
      await addBase();
      expectBothIds(await prune('--keep-last', '1'));
      const checked = await succeeds('backup', 'check', store.directory, '--quick');
      expect(checked.stderr).to.include(`the cluster ${ids[1]} has replaced the cluster ${ids[0]}`);
      expect((await succeeds('health', store.config, '--wait', '1m')).stdout).to.include(
        'this cluster has replaced',
      );

      const offered = await store.offered();
      await new Program([
        process.execPath,
        lastReleaseMain,
        'backup',
        'prune',
        store.directory,
        '--keep-within',
        '1d',
      ]).closed;
      expect([await store.offered(), (await extract('--at', time)).files]).to.deep.equal([
        offered,
        { f: 'real' },
      ]);

      rmSync(join(store.directory, backups()[0] ?? ''));
      expect(await prune('--keep-last', '1')).to.deep.include({ stderr: '' });
      expect(await succeeds('backup', 'check', store.directory)).to.deep.include({ stderr: '' });
      expect(existsSync(blockPath('real'))).to.equal(false);
    });
  });

  it('continues the directory of the last release, whose prune deletes nothing that a later moment needs', async () => {
    const release = [process.execPath, lastReleaseMain, 'backup'];
    const older = new Program([...release, 'follow', store.config, store.directory]);
    await until('the first base', () => older.stdout.includes('is the base'), LONG_TIMEOUT_MS);
    await older.kill();
    store.isStuck = (block) => String(block) === 'too large';
    await store.client.files.write('f', 'too large');
    await store.client.files.write('f', 'before the base');
    await addBase();
    await store.follow();
    const revision = await store.client.files.write('f', 'after the base');
    await store.client.files.write('f', 'last');
    await store.recorded();
    await store.stop();
    expect(
      await successfulOutput(new Program([...release, 'prune', store.directory, '--keep-last', '1'])),
    ).to.include('of changes');
    expect((await extract('--at', String(revision))).files).to.deep.equal({ f: 'after the base' });
    expect((await succeeds('backup', 'check', store.directory)).stdout).to.include('is whole');
  });

  it("gives what root saves into a follower's directory to the follower's user", async function () {
    if (process.geteuid?.() !== 0) this.skip();
    await store.follow();
    await store.stop();
    const paths = (): string[] =>
      readdirSync(store.directory, { recursive: true, encoding: 'utf8' }).map((name) =>
        join(store.directory, name),
      );
    for (const path of paths()) chownSync(path, 12_345, 12_345);
    await store.client.files.write('f', 'saved by root');
    await succeeds('backup', 'save', store.config, store.directory);
    expect(paths().filter((path) => statSync(path).uid !== 12_345)).to.deep.equal([]);
    await store.follow();
    await store.stop();
    expect(paths().filter((path) => statSync(path).uid !== 12_345)).to.deep.equal([]);
  });

  it('fetches lost and damaged blocks when the follower is restarted', async () => {
    await store.client.files.write('f', 'in the base');
    await store.follow();
    for (const text of ['replaced', 'current']) await store.client.files.write('f', text);
    await store.recorded();
    await until(
      'the blocks are fetched',
      () => ['replaced', 'current'].map(blockPath).every(existsSync),
      LONG_TIMEOUT_MS,
    );
    for (const text of ['in the base', 'replaced']) rmSync(blockPath(text));
    writeFileSync(blockPath('current'), 'damaged');
    const check = () => command('backup', 'check', store.directory);
    const damaged = await check();
    await store.follow();
    await until('the backup is whole', async () => (await check()).status === 0, LONG_TIMEOUT_MS / 2);
    expect([damaged.status, damaged.stdout]).to.deep.equal([1, '']);
    expect(damaged.stderr).to.include('restart backup follow');
  });

  it('says that extract leaves out the keys', async () => {
    await store.follow();
    expect((await extract()).stderr).to.include("extract writes only files; to get the backup's 1 key");
  });
});
