import { execSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { command, FollowedCluster, succeeds } from './followedCluster.js';

const ACCEPT = '--allow-hashes-without-blocks';

describe('the commands that vouch for a backup', () => {
  let store: FollowedCluster;
  beforeEach(async () => (store = await FollowedCluster.start()));
  afterEach(stopEverything);

  const diff = (directory: string, ...args: string[]) =>
    command('diff', store.config, '--from-backup', directory, ACCEPT, ...args);

  async function writeFiles() {
    await store.client.files.write('docs/a', 'first');
    await store.client.files.write('other/b', 'second');
    await store.client.files.write('empty', '');
    await store.client.keys.set('key', 'value');
    await store.admin.transact([{ file: 'course', hashlist: ['f'.repeat(64)] }]);
  }

  for (const { kind, save } of [
    {
      kind: 'a single backup',
      save: () => writeFiles().then(() => succeeds('backup', 'save', store.config, store.directory, ACCEPT)),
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
    it(`exit with 2 from diff if a block of ${kind} is missing or damaged, and for a hash without a block unless a flag accepts it`, async () => {
      await save();
      await store.stop();
      const whole = await diff(store.directory);
      expect(whole.status, whole.stderr).to.equal(0);
      const strict = await command('diff', store.config, '--from-backup', store.directory);
      expect([strict.status, strict.stderr.includes('no contents: "course"')]).to.deep.equal([2, true]);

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

  it('do all the rest, name each file without its block, and fail unless a flag accepts such files', async () => {
    const names = ['a', 'b', 'c', 'd'];
    await store.client.files.write('intact', 'text');
    await store.admin.transact([
      ...names.map((file) => ({ file, hashlist: [file.repeat(64)] })),
      { file: 'empty', hashlist: [keyOf(Buffer.alloc(0))] },
    ]);
    async function expectFailure(args: () => string[]) {
      const { status, stdout, stderr } = await command('backup', ...args());
      expect([status, stderr.match(/(?<=no contents: ")\w+/g)]).to.deep.equal([1, names]);
      await succeeds('backup', ...args(), ACCEPT);
      return stdout;
    }
    const [file] = (await expectFailure(() => ['save', store.config, store.directory])).split(':');
    expect(await expectFailure(() => ['check', file])).to.equal('');
    expect(
      await expectFailure(() => ['restore', file, store.config, '0', '--data-dir', temporaryFolder()]),
    ).to.include('restored entry');
  });

  it('restore an earlier moment than the last recorded one only if it is named', async () => {
    await store.follow();
    store.isStuck = (block) => String(block) === 'too large';
    const stuck = await store.client.files.write('large', 'too large');
    await store.logged('cannot save blocks');
    await store.stop();
    const restore = (...flags: string[]) =>
      command(
        'backup',
        'restore',
        store.directory,
        store.config,
        '0',
        '--data-dir',
        temporaryFolder(),
        ...flags,
      );
    const { status, stderr } = await restore();
    expect([status, stderr.includes(`add --at ${stuck - 1}`)]).to.deep.equal([1, true]);
    expect(await restore('--at', String(stuck - 1))).to.include({ status: 0 });
  });

  for (const folder of ['', 'changes'])
    it(`refuse a ${folder ? 'file of changes' : 'base'} in UTF-16, prune nothing, and open it after the printed conversion`, async () => {
      await store.client.files.write('Köln', 'text');
      await store.follow();
      await store.stop();
      const { directory } = store;
      const path = join(
        directory,
        folder,
        readdirSync(join(directory, folder)).findLast((name) => name.endsWith('.jsonl')),
      );
      writeFileSync(path, `\ufeff${readFileSync(path, 'utf8').replaceAll('\n', '\r\n')}`, 'utf16le');
      const listing = readdirSync(directory, { recursive: true });
      const to = temporaryFolder();
      let conversion = '';
      for (const args of [
        ['check', directory],
        ['extract', directory, '--to', to],
        ['prune', directory, '--keep-last', '1'],
        ...(folder ? [] : [['check', path]]),
      ]) {
        const { status, stderr } = await command('backup', ...args);
        expect([status, stderr.includes(`${path} is not UTF-8`)], stderr).to.deep.equal([1, true]);
        conversion = /iconv -f UTF-16 [^,]+/.exec(stderr)[0];
      }
      expect(readdirSync(directory, { recursive: true })).to.deep.equal(listing);
      execSync(conversion);
      renameSync(`${path}.utf8`, path);
      await succeeds('backup', 'check', directory);
      await succeeds('backup', 'extract', directory, '--to', to);
      expect(readFileSync(join(to, 'Köln'), 'utf8')).to.equal('text');
    });

  it('refuse an age in m wherever it deletes data', async () => {
    for (const args of [
      ['backup', 'prune', store.directory, '--keep-within'],
      ['forget', store.config, '--older-than'],
      ['history', 'keep', store.config, '--for'],
      ['history', 'compact', store.config, '--before'],
      ['blocks', 'gc', store.config, '--grace'],
    ]) {
      const { status, stderr } = await command(...args, '6m');
      expect([status, stderr.includes('6min for minutes, or 6mo for months')], stderr).to.deep.equal([
        2,
        true,
      ]);
    }
  });

  it('check the age of the newest single backup', async () => {
    const check = (path: string, age: string) => command('backup', 'check', path, '--max-age', age, ACCEPT);
    expect(await check(temporaryFolder(), '1d')).to.include({ status: 1 });
    await writeFiles();
    await succeeds('backup', 'save', store.config, store.directory, ACCEPT);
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
