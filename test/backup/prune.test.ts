import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { pruneBackups } from '../../src/backup/prune.js';
import { saveBackup } from '../../src/backup/save.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { replaceFsCall, restoreFsCalls } from '../support/fsCalls.js';
import { rejection } from '../server/blocks/suite.js';
import { cleanUp, lostIn, newFolder, SavedServer, sourceOf } from './savedServer.js';

const DAY_MS = 86_400_000;

describe('pruning backups', () => {
  let server: SavedServer;
  let folder: string;

  beforeEach(async () => {
    server = await SavedServer.start();
    folder = newFolder();
  });
  afterEach(async () => {
    restoreFsCalls();
    await cleanUp();
  });

  /** Saves a backup for each age in days. Each has a block of its own, `day N`, and one that all share. */
  async function backupsAged(...ages: readonly number[]): Promise<string[]> {
    const files: string[] = [];
    for (const days of ages) {
      await server.write('a', 'shared', `day ${days}`);
      const time = new Date(Date.now() - days * DAY_MS).toISOString().slice(0, 19);
      const file = join(folder, `${time.replaceAll(':', '-')}Z.jsonl`);
      renameSync((await server.save(folder)).file, file);
      files.push(file);
    }
    return files;
  }

  const contents = (): string[] => readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort();
  const blockCount = async (): Promise<number> => (await new SavedBlocks(folder).sizesExcept(new Set())).size;

  for (const [options, deleted] of [
    [{ keepLast: 3 }, 1],
    [{ keepLast: 9 }, 0],
    [{ keepWithin: 25 * DAY_MS }, 2],
    [{ keepLast: 3, keepWithin: 15 * DAY_MS }, 1],
    [{ keepLast: 1, keepWithin: 35 * DAY_MS }, 1],
    [{ keepWithin: DAY_MS }, 3],
  ] as const)
    it(`deletes the ${deleted} oldest of four with ${JSON.stringify(options)}, as a dry run predicts`, async () => {
      const files = await backupsAged(40, 30, 20, 10);
      const before = contents();
      const predicted = await pruneBackups(folder, { ...options, dryRun: true });
      expect(contents()).to.deep.equal(before);
      expect(await pruneBackups(folder, options)).to.deep.equal(predicted);
      expect(predicted).to.deep.equal({
        files: files.slice(0, deleted),
        kept: 4 - deleted,
        unreadable: [],
        changes: 0,
        spared: [],
        blocks: deleted,
        bytes: 6 * deleted,
      });
      expect(files.filter((file) => existsSync(file))).to.deep.equal(files.slice(deleted));
      expect(await blockCount()).to.equal(5 - deleted);
      for (const file of files.slice(deleted)) expect(await lostIn(file)).to.deep.equal([]);
    });

  it('keeps renamed backups with their blocks, and other files', async () => {
    const [first = ''] = await backupsAged(30, 20, 10);
    renameSync(first, join(folder, 'before the upgrade'));
    writeFileSync(join(folder, 'notes.txt'), 'hello');
    expect(await pruneBackups(folder, { keepLast: 1 })).to.include({ blocks: 1 });
    expect(await lostIn(join(folder, 'before the upgrade'))).to.deep.equal([]);
    expect(contents()).to.include('notes.txt');
  });

  it('keeps the last backup that has all its blocks, and lets a copy of the latest expire', async () => {
    const [oldest, whole = '', latest = ''] = await backupsAged(30, 20, 10);
    const copy = join(folder, '2020-01-01T00-00-00Z.jsonl');
    writeFileSync(copy, readFileSync(latest));
    rmSync(new SavedBlocks(folder).pathOf(keyOf(Buffer.from('day 10'))));
    expect(await pruneBackups(folder, { keepLast: 1 })).to.deep.include({
      files: [copy, oldest],
      spared: [
        { name: basename(whole), reason: 'the last backup of the cluster old that has all its blocks' },
      ],
    });
  });

  it('does not let a backup from a clock that was ahead displace the latest', async () => {
    const files = await backupsAged(-400, 20, 10);
    expect((await pruneBackups(folder, { keepLast: 1 })).files).to.deep.equal([files[1]]);
  });

  it('deletes nothing while a backup that it keeps is corrupt', async () => {
    const [, latest = ''] = await backupsAged(20, 10);
    const bytes = readFileSync(latest);
    mkdirSync(join(folder, 'keep'));
    for (const [name, content] of [
      [basename(latest), bytes.subarray(0, -10)],
      [basename(latest), '{}\n'],
      ['renamed.jsonl', ''],
      ['renamed.jsonl', String(bytes).replace('surfstore-backup', 'surfstore-backuq')],
      ['keep/moved.jsonl', bytes.subarray(0, -10)],
    ] as const) {
      writeFileSync(join(folder, name), content);
      const before = contents();
      const error = await rejection(pruneBackups(folder, { keepLast: 1 }));
      expect(String(error)).to.contain(`cannot tell which blocks ${name} needs`);
      expect(contents()).to.deep.equal(before);
      rmSync(join(folder, name));
      writeFileSync(latest, bytes);
    }
  });

  for (const place of ['.', 'keep', 'keep/old'])
    it(`deletes old backups but no block while a file in ${place}/ may hold a backup, however it was packed or named`, async () => {
      const [old = '', latest = ''] = await backupsAged(20, 10);
      const bytes = readFileSync(old);
      mkdirSync(join(folder, place), { recursive: true });
      for (const [file, content] of [
        ['old.jsonl.gz', gzipSync(bytes)],
        ['old.jsonl.gz.enc', 'Salted__'],
        ['OLD.JSONL.BR', 'x'],
        ['config.tar.gz', gzipSync('M: 1')],
        ['index', 'DIRC\0\0\0\x02'],
        ['old.asc', '-----BEGIN PGP MESSAGE-----\n'],
        ['old.b64', bytes.toString('base64')],
        ['xaa', bytes.subarray(0, 100)],
        ['on another disk.jsonl', (path: string) => symlinkSync('missing', path)],
        ['cycle', (path: string) => symlinkSync('cycle', path)],
      ] as const) {
        const name = join(place, file);
        writeFileSync(old, bytes);
        if (typeof content === 'function') content(join(folder, name));
        else writeFileSync(join(folder, name), content);
        for (const dryRun of [true, false])
          expect(await pruneBackups(folder, { keepLast: 1, dryRun })).to.deep.include({
            files: [old],
            blocks: 0,
            unreadable: [name],
          });
        expect([existsSync(old), existsSync(latest), await blockCount()]).to.deep.equal([false, true, 3]);
        rmSync(join(folder, name));
      }
      expect(await pruneBackups(folder, { keepLast: 1 })).to.deep.include({ blocks: 1, unreadable: [] });
    });

  it('ignores logs in JSON Lines, and dangling links that are not named like a backup', async () => {
    await backupsAged(20, 10);
    mkdirSync(join(folder, 'logs'));
    for (const name of ['nightly.jsonl', 'logs/nightly.jsonl', 'logs/nightly.jsonl.1'])
      writeFileSync(join(folder, name), '{"msg":"saved"}\n');
    writeFileSync(join(folder, 'logs/rotated.jsonl'), '');
    symlinkSync('missing', join(folder, 'latest'));
    expect(await pruneBackups(folder, { keepLast: 1 })).to.deep.include({ blocks: 1, unreadable: [] });
  });

  it('does not let a dangling link with the name of a newer backup displace the latest', async () => {
    const [oldest = '', old = '', , link = ''] = await backupsAged(40, 30, 20, 10);
    for (const path of [oldest, link]) {
      rmSync(path);
      symlinkSync('missing', path);
    }
    expect(await pruneBackups(folder, { keepLast: 1 })).to.deep.include({
      files: [oldest, old],
      unreadable: [basename(link)],
    });
  });

  it('keeps the blocks of backups in a subfolder, and ignores checksums, signatures and notes', async () => {
    const [first = '', second = ''] = await backupsAged(30, 20, 10);
    mkdirSync(join(folder, 'keep'));
    renameSync(first, join(folder, 'keep', basename(first)));
    writeFileSync(`${second}.sha256`, 'f'.repeat(64));
    writeFileSync(`${second}.asc`, '-----BEGIN PGP SIGNATURE-----\n');
    writeFileSync(join(folder, 'notes.txt'), '\ufeffnächtlich \u001b[1m\r\n');
    expect(await pruneBackups(folder, { keepLast: 1 })).to.deep.include({ files: [second], blocks: 1 });
  });

  it('deletes nothing while an expired backup is not UTF-8, and no block while a renamed one is not', async () => {
    const [first = '', second = ''] = await backupsAged(30, 20, 10);
    writeFileSync(first, `\ufeff${readFileSync(first, 'utf8')}`, 'utf16le');
    const before = contents();
    expect(String(await rejection(pruneBackups(folder, { keepLast: 1 })))).to.include(
      `${first} is not UTF-8`,
    );
    expect(contents()).to.deep.equal(before);
    renameSync(first, join(folder, 'kept'));
    expect(await pruneBackups(folder, { keepLast: 1 })).to.deep.include({ files: [second], blocks: 0 });
  });

  for (const name of ['keep/before the upgrade', 'keep/old/x.jsonl', 'keep/blocks'])
    it(`keeps the blocks of a backup that was moved to ${name}`, async () => {
      const [first = ''] = await backupsAged(30, 20, 10);
      mkdirSync(join(folder, 'keep', 'old'), { recursive: true });
      renameSync(first, join(folder, name));
      expect(await pruneBackups(folder, { keepLast: 1 })).to.include({ blocks: 1 });
      renameSync(join(folder, name), first);
      expect(await lostIn(first)).to.deep.equal([]);
    });

  it('ignores notes, system files, cycles of links and other backup directories in a subfolder', async () => {
    await backupsAged(20);
    const subfolder = join(folder, '2025-01-01T00-00-00Z');
    await server.save(join(subfolder, 'other'));
    await backupsAged(10);
    writeFileSync(join(subfolder, 'notes.txt'), 'hello');
    writeFileSync(join(subfolder, '.DS_Store'), '\0\0\0\x01');
    symlinkSync('.', join(subfolder, 'self'));
    symlinkSync('..', join(subfolder, 'parent'));
    expect(await pruneBackups(folder, { keepLast: 1 })).to.include({ blocks: 1 });
  });

  it('refuses a directory without backups, and a data directory', async () => {
    for (const path of [folder, join(folder, 'missing'), ''])
      expect(await rejection(pruneBackups(path, { keepLast: 1 }))).to.include({ kind: 'usage' });
    await backupsAged(20, 10);
    writeFileSync(join(folder, 'owner'), '');
    expect(await rejection(pruneBackups(folder, { keepLast: 1 }))).to.include({ kind: 'usage' });
  });

  it('keeps the blocks of a save in progress', async () => {
    await backupsAged(20, 10);
    await server.write('a', 'day 20', 'new');
    const source = sourceOf([server.port]);
    const block = source.block.bind(source);
    source.block = async (hash) => {
      expect(await pruneBackups(folder, { keepLast: 1 })).to.include({ kept: 1, blocks: 0 });
      return block(hash);
    };
    expect(await lostIn((await saveBackup(source, folder)).file)).to.deep.equal([]);
  });

  /** Runs the action while a prune is paused just before it deletes its first block. */
  async function duringPrune(action: () => Promise<unknown>): Promise<void> {
    replaceFsCall('rename', (rename) => async (from, to) => {
      restoreFsCalls();
      await action();
      await rename(from, to);
    });
    await pruneBackups(folder, { keepLast: 1 });
  }

  it('keeps a block that a save starts to use after the prune has chosen it', async () => {
    await backupsAged(30, 20, 10);
    await server.write('a', 'day 20');
    let file = '';
    await duringPrune(async () => ({ file } = await server.save(folder)));
    expect(await lostIn(file)).to.deep.equal([]);
    expect(await blockCount(), 'the block of day 30 is gone').to.equal(3);
  });

  it('runs beside another prune', async () => {
    const [, , latest = ''] = await backupsAged(30, 20, 10);
    await duringPrune(() => pruneBackups(folder, { keepLast: 1 }));
    expect([await blockCount(), await lostIn(latest)]).to.deep.equal([2, []]);
  });

  it('cleans up after a prune that was killed, and so does a save', async () => {
    await backupsAged(10);
    const left = join(folder, 'blocks', 'pruning-0123456789ab');
    for (const next of [() => pruneBackups(folder, { keepLast: 1 }), () => server.save(folder)]) {
      mkdirSync(left);
      writeFileSync(join(left, 'block'), '');
      await next();
      expect(existsSync(left)).to.equal(false);
    }
  });
});
