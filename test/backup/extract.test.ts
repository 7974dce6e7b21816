import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { readBackupAt } from '../../src/backup/backupAt.js';
import { readBackup } from '../../src/backup/backupFile.js';
import { extractBackup } from '../../src/backup/extract.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { encodePut } from '../../lab/sim/commandTexts.js';
import { rejection } from '../server/blocks/suite.js';
import { cleanUp, newFolder, SavedServer } from './savedServer.js';

describe('extracting a backup', () => {
  let server: SavedServer;
  let root: string;
  let to: string;

  beforeEach(async () => {
    server = await SavedServer.start();
    root = newFolder();
    to = join(root, 'out');
    await server.write('a.txt', 'one ', 'two');
    await server.write('photos/2026/b.jpg', 'picture');
  });
  afterEach(cleanUp);

  /** The counts, and each skipped file as `name: reason`. @param damaged a block that is corrupted after the save */
  async function extract(prefix = '', damaged?: string): Promise<{ counts: number[]; skipped: string[] }> {
    const { file } = await server.save(newFolder());
    const saved = await SavedBlocks.beside(file);
    if (damaged !== undefined) writeFileSync(saved.pathOf(damaged), 'rotten');
    const { written, unchanged, skipped } = await extractBackup(await readBackup(file), saved, prefix, to);
    return { counts: [written, unchanged], skipped: skipped.map(({ name, reason }) => `${name}: ${reason}`) };
  }

  const listing = (folder: string): string[] =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort();
  const textOf = (name: string): string => readFileSync(join(to, name), 'utf8');

  it('writes all files that are not deleted, into a private directory', async () => {
    server.name('empty', []);
    server.name('gone', ['0']);
    expect(await extract()).to.deep.equal({ counts: [3, 0], skipped: [] });
    expect(listing(to)).to.deep.equal(['a.txt', 'empty', 'photos', 'photos/2026', 'photos/2026/b.jpg']);
    expect(['a.txt', 'empty', 'photos/2026/b.jpg'].map(textOf)).to.deep.equal(['one two', '', 'picture']);
    expect(statSync(to).mode & 0o777).to.equal(0o700);
  });

  it('writes only a prefix, with the stored permissions and times', async () => {
    await server.write('.surfattributes', '750 - - photos/\n');
    await server.write('photos/2026/.surfattributes', '600 2026-01-02T03:04:05.678Z 1 b.jpg\n');
    expect(await extract('photos/')).to.deep.equal({ counts: [1, 0], skipped: [] });
    expect(listing(to)).to.deep.equal(['photos', 'photos/2026', 'photos/2026/b.jpg']);
    const { mode, mtime } = statSync(join(to, 'photos/2026/b.jpg'));
    expect([mode & 0o777, mtime.toISOString()]).to.deep.equal([0o600, '2026-01-02T03:04:05.678Z']);
    expect(statSync(join(to, 'photos')).mode & 0o777).to.equal(0o750);
  });

  it('makes files private if their permissions are damaged, and reports that', async () => {
    const attributes = '600 - - a.txt\n';
    await server.write('.surfattributes', attributes);
    const { skipped } = await extract('a.txt', keyOf(Buffer.from(attributes)));
    expect(skipped.join()).to.match(/^\.surfattributes: it is damaged/);
    expect([textOf('a.txt'), statSync(join(to, 'a.txt')).mode & 0o777]).to.deep.equal(['one two', 0o600]);
  });

  it('refuses a prefix without files, and a target that is no directory', async () => {
    expect(String(await rejection(extract('videos/')))).to.include(
      'no file whose name begins with "videos/"',
    );
    expect(existsSync(to)).to.equal(false);
    writeFileSync(to, '');
    expect(String(await rejection(extract()))).to.include('is not a directory');
  });

  it('refuses a prefix that covers both a folder and a sibling', async () => {
    await server.write('photos-private/c.jpg', 'secret');
    expect(String(await rejection(extract('photos')))).to.include('also covers "photos-private/c.jpg"');
    expect(existsSync(to)).to.equal(false);
  });

  it('says so when the name is that of a key', async () => {
    for (const key of ['config/mode', 'config/port']) server.apply(encodePut(key, 1));
    expect(String(await rejection(extract('config/mode')))).to.include('that is a key');
    expect(String(await rejection(extract('config/')))).to.include('that is a prefix of keys');
    expect(String(await rejection(extract('other')))).not.to.include('key');
  });

  it('takes the newest backup of a directory', async () => {
    const backupFileAt = async (path: string): Promise<string> =>
      (await readBackupAt(path, undefined, { needsBlocks: true, warn: (text) => expect.fail(text) })).file;
    writeFileSync(join(root, 'notes.jsonl'), '');
    expect(await rejection(backupFileAt(root))).to.include({ kind: 'usage' });
    const older = await server.save(root);
    const newer = await server.save(root);
    expect(await backupFileAt(root)).to.equal(newer.file);
    expect(await backupFileAt(older.file)).to.equal(older.file);
  });

  it('reports names that are unsafe or reserved, and hash lists of other programs', async () => {
    const names = ['../escaped', '.surfstore/base', join(root, 'absolute'), 'a.txt/below', 'c\\d'];
    for (const name of names) await server.write(name, 'x');
    server.name('numbers', ['1', '2']);
    const { counts, skipped } = await extract();
    expect(counts).to.deep.equal([2, 0]);
    expect(skipped.map((line) => line.split(': ')[0])).to.have.members([...names, 'numbers']);
    expect(readdirSync(root)).to.deep.equal(['out']);
    expect(readdirSync(to)).to.have.members(['a.txt', 'photos']);
  });

  it('follows no symbolic link', async () => {
    const outside = newFolder();
    mkdirSync(to);
    symlinkSync(outside, join(to, 'photos'));
    symlinkSync(join(outside, 'target'), join(to, 'a.txt'));
    expect((await extract()).skipped).to.deep.equal([
      'a.txt: something else exists under this name, and was kept',
      'photos/2026/b.jpg: "photos" is a file or a link, not a folder',
    ]);
    expect(listing(outside)).to.deep.equal([]);
  });

  it('overwrites nothing, and accepts a file that already has the content', async () => {
    await extract();
    for (const edited of ['one two three', 'one', 'one TWO']) {
      writeFileSync(join(to, 'a.txt'), edited);
      const skipped = ['a.txt: something else exists under this name, and was kept'];
      expect(await extract()).to.deep.equal({ counts: [0, 1], skipped });
      expect(textOf('a.txt')).to.equal(edited);
    }
  });

  it('leaves nothing of a file with a damaged block, and writes the others', async () => {
    const [, hash = ''] = await server.write('a.txt', 'intact', 'damaged');
    const { counts, skipped } = await extract('', hash);
    expect(counts).to.deep.equal([1, 0]);
    expect(skipped.join()).to.include(`a.txt: its block ${hash} is missing or damaged`);
    expect(readdirSync(to)).to.deep.equal(['photos']);
  });
});
