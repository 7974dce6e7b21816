import { expect } from 'chai';
import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { Server } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { newIdentity } from '../../../src/raft/membership/bootstrap.js';
import type { StorageBatch } from '../../../src/raft/output.js';
import { WriteAheadLog } from '../../../src/server/storage/writeAheadLog.js';
import { entriesOf } from '../../support/coreMessages.js';
import { BatchWriter, close, load, snapshotUpTo } from './batchWriter.js';
import { bytesOf } from './corruption.js';
import { identity, inMemory, refusalOf, temporaryDirectories } from './dataDirectories.js';

const SMALL = { first: 256, max: 256 };
const ENTRIES = entriesOf([1, 1]);

describe('a data directory in the hands of people', () => {
  const newDirectory = temporaryDirectories(inMemory);
  afterEach(() => mock.restoreAll());

  async function written(batch: Partial<StorageBatch> = { appended: ENTRIES }): Promise<string> {
    const directory = newDirectory();
    const writer = new BatchWriter(await WriteAheadLog.open(directory, identity, SMALL));
    await writer.persist(batch);
    await writer.close();
    return directory;
  }

  async function expectEntries(directory: string): Promise<void> {
    const storage = await WriteAheadLog.open(directory, identity, SMALL);
    expect((await load(storage)).entries).to.deep.equal(ENTRIES);
    await close(storage);
  }

  it('is made in a folder that holds only what systems and file managers put there', async () => {
    const directory = newDirectory();
    const folders = [
      'lost+found',
      '$RECYCLE.BIN',
      'System Volume Information',
      '.Trash-1000',
      '.fseventsd',
      '@eaDir',
    ];
    const files = ['.DS_Store', 'Thumbs.db', 'desktop.ini', '._owner', '.gitkeep', '.nfs0001'];
    for (const name of folders) mkdirSync(join(directory, name));
    for (const name of files) writeFileSync(join(directory, name), 'x');
    await close(await WriteAheadLog.open(directory, identity, SMALL));
    expect(readdirSync(directory)).to.include.members([...folders, ...files, 'owner']);
  });

  it('opens whatever was put beside its files, and leaves that alone', async () => {
    const directory = await written();
    const names = [
      'README.txt',
      'owner~',
      'log-0000000001.bak',
      'log-0000000001 copy',
      'log-7',
      'snapshot-1.tar',
      'lock-notes.txt',
      'lock-2024',
    ];
    for (const name of names) writeFileSync(join(directory, name), name);
    await expectEntries(directory);
    for (const name of names) expect(readFileSync(join(directory, name), 'utf8')).to.equal(name);
  });

  for (const name of ['snapshot-20240101', 'acknowledged', 'owner', 'owner.new', 'log-2024'])
    it(`is not made in a folder with somebody's own file ${name}, which stays as it is`, async () => {
      const directory = newDirectory();
      writeFileSync(join(directory, name), 'precious');
      const before = bytesOf(directory);
      expect((await refusalOf(directory, 'unusable')).message).to.include(
        `it holds other files, such as ${name};`,
      );
      expect(bytesOf(directory)).to.deep.equal(before);
    });

  it('names the right directory when it is given the one above', async () => {
    const parent = newDirectory();
    for (const name of ['server0', 'server1']) mkdirSync(join(parent, name));
    expect((await refusalOf(parent, 'unusable')).message).to.include(
      `directory is ${join(parent, 'server1')}.`,
    );
  });

  const savings: Readonly<Record<string, (text: string) => Buffer>> = {
    'with CRLF': (text) => Buffer.from(text.replace('\n', '\r\n')),
    'without its last line feed': (text) => Buffer.from(text.trimEnd()),
    'with a byte order mark': (text) => Buffer.from(`\uFEFF${text}`),
  };
  for (const [how, save] of Object.entries(savings))
    it(`opens when an editor has saved the file owner ${how}`, async () => {
      const directory = await written();
      const owner = join(directory, 'owner');
      writeFileSync(owner, save(readFileSync(owner, 'utf8')));
      await expectEntries(directory);
    });

  it('says how servers move when an address in the file owner was edited', async () => {
    const directory = await written();
    const owner = join(directory, 'owner');
    writeFileSync(owner, readFileSync(owner, 'utf8').replace('a:8080', 'z:8080'));
    expect((await refusalOf(directory, 'damaged')).message).to.match(
      /if it was edited, undo that: --cluster-name/,
    );
  });

  it('opens through a symbolic link, and is in use under both names', async () => {
    const directory = await written();
    const link = join(newDirectory(), 'link');
    symlinkSync(directory, link);
    await expectEntries(link);
    const storage = await WriteAheadLog.open(link, identity, SMALL);
    const { message } = await refusalOf(directory, 'unusable');
    await close(storage);
    expect(message).to.include(`in use by another process (pid ${process.pid} on ${hostname()});`);
  });

  it('names the missing target of a symbolic link, also above the directory', async () => {
    const link = join(newDirectory(), 'link');
    symlinkSync('unmounted/disk', link);
    for (const path of [link, join(link, 'server1')])
      expect((await refusalOf(path, 'unusable')).message).to.include(
        'a link to unmounted/disk, which is not there; mount',
      );
  });

  it('opens a copy in which the socket of the lock has become an empty file', async () => {
    const directory = await written();
    writeFileSync(join(directory, 'lock-0123456789abcdef'), '');
    await expectEntries(directory);
    expect(readdirSync(directory)).not.to.include('lock-0123456789abcdef');
  });

  it('speaks of files and users, not of listening, when it belongs to another user', async () => {
    const directory = newDirectory();
    const { uid } = statSync(directory);
    mock.method(process as Required<typeof process>, 'getuid', () => uid + 1);
    mock.method(Server.prototype, 'listen', function (this: Server) {
      const error = Object.assign(new Error('listen EACCES: permission denied lock-01'), { code: 'EACCES' });
      process.nextTick(() => this.emit('error', error));
    });
    expect((await refusalOf(directory, 'io')).message)
      .to.include(
        `no file can be made in it (EACCES: permission denied): it belongs to user ${uid}, and this server runs as user ${uid + 1};`,
      )
      .and.not.include('listen');
  });

  describe('after the cluster file was changed', () => {
    const corrected = { ...identity, servers: ['a:8080', 'b:8080', 'c:8081'] };
    const adviceFor = async (batch: Partial<StorageBatch>, own = corrected): Promise<string> =>
      (await refusalOf(await written(batch), 'unusable', own)).message;

    it('says to empty a directory that never joined a cluster', async () => {
      expect(await adviceFor({ identity: newIdentity('mine') }))
        .to.match(/it never joined a cluster, .* remove everything in the directory but the folder blocks/)
        .and.not.include('the cluster file it was made with');
    });

    it('never says so of one that has a cluster, or an entry', async () => {
      for (const batch of [
        { identity: { ...newIdentity('mine'), cluster: 'cluster' } },
        { appended: ENTRIES },
      ])
        expect(await adviceFor(batch))
          .to.include('--cluster-name')
          .and.not.include('remove');
    });

    it('does not advise a name when the number of servers differs', async () => {
      expect(await adviceFor({ appended: ENTRIES }, { ...identity, servers: ['a:8080', 'b:8080'] }))
        .to.include('the number of servers of a cluster cannot change')
        .and.not.include('--cluster-name');
    });
  });

  it('deletes an obsolete first segment that has lost its contents, and opens again after the next snapshot', async () => {
    const directory = newDirectory();
    const first = join(directory, 'log-0000000001');
    const writer = new BatchWriter(await WriteAheadLog.open(directory, identity, SMALL));
    const append = async (to: BatchWriter, count: number): Promise<void> => {
      for (let done = 0; done < count; done += 1)
        await to.persist({ appended: entriesOf([1], to.last.index + 1) });
    };
    while (!readdirSync(directory).includes('log-0000000003')) await append(writer, 1);
    const covered = writer.last.index - 1;
    await writer.adopt(snapshotUpTo(1, covered), { compactTo: { term: 1, index: covered } });
    await writer.close();
    const [oldest = ''] = readdirSync(directory)
      .filter((name) => name.startsWith('log-'))
      .sort();
    expect(join(directory, oldest)).not.to.equal(first);
    const zeroed = `log-${String(Number(oldest.slice(4)) - 1).padStart(10, '0')}`;
    writeFileSync(join(directory, zeroed), Buffer.alloc(SMALL.first));

    const second = new BatchWriter(await WriteAheadLog.open(directory, identity, SMALL));
    second.batch({ compactTo: writer.last });
    await append(second, 20);
    await second.adopt(snapshotUpTo(1, second.last.index), { compactTo: second.last });
    await second.close();
    const third = await WriteAheadLog.open(directory, identity, SMALL);
    expect((await load(third)).base).to.deep.equal({ term: 1, index: covered + 21 });
    await close(third);
    expect(readdirSync(directory)).not.to.include(zeroed);
  });
});
