import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import files from 'node:fs/promises';
import Module, { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { mock } from 'node:test';
import { migrate } from '../../../../src/server/upgrade/leveldb/migrate.js';
import type { Entry } from '../../../../src/raft/types.js';
import { encodePut, encodeUpdateFile } from '../../../../lab/sim/commandTexts.js';
import { WriteAheadLog } from '../../../../src/server/storage/writeAheadLog.js';
import { StorageError } from '../../../../src/server/storage/storage.js';
import type { StoredState } from '../../../../src/driver/storage.js';
import { readingOf, unpackData } from '../../../compat/release.js';
import { writeLevelDirectory, type LevelContent } from '../../../compat/levelDirectory.js';
import { close, load } from '../../storage/batchWriter.js';
import { bytesOf } from '../../storage/corruption.js';
import { identity, inMemory, temporaryDirectories } from '../../storage/dataDirectories.js';

const OLD = '26f7e91';

describe('a data directory of release 0.1', () => {
  const newDirectory = temporaryDirectories(inMemory);
  const { servers } = identity;

  /** The state that a server finds once the directory has been migrated. */
  async function stateIn(directory: string, server = identity.server): Promise<StoredState> {
    const storage = await WriteAheadLog.open(directory, { server, servers });
    const stored = await load(storage);
    const chunks = [...(stored.snapshot?.chunks ?? [])];
    await close(storage);
    return { ...stored, snapshot: stored.snapshot && { last: stored.snapshot.last, chunks } };
  }

  async function refusal(directory: string, own = identity): Promise<StorageError> {
    const before = bytesOf(directory);
    const error: unknown = await migrate(directory, own).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(StorageError);
    expect(bytesOf(directory)).to.deep.equal(before);
    return error as StorageError;
  }

  const entries: readonly Entry[] = [
    { term: 2, index: 8, kind: 'noop', command: '' },
    { term: 2, index: 9, kind: 'command', command: encodePut('a', 1) },
    { term: 4, index: 10, kind: 'command', command: oldRequest('1001', 1) },
    { term: 4, index: 11, kind: 'command', command: oldRequest('1001', 2) },
    { term: 4, index: 12, kind: 'command', command: encodePut('a', { sequence: 1 }) },
  ];

  const content: LevelContent = {
    ...identity,
    hardState: { term: 5, votedFor: 2 },
    before: { term: 1, index: 7 },
    entries,
    snapshot: {
      last: { term: 2, index: 9 },
      chunks: ['[["f",1,["h"]],{"s":["laptop",3,"applied",7,8]}]', '[{"s":["once",0,"refused",9,9]}]'],
    },
  };

  async function written(changes: Partial<LevelContent> = {}): Promise<string> {
    const directory = newDirectory();
    await writeLevelDirectory(directory, { ...content, ...changes });
    return directory;
  }

  it('keeps its term, vote, log and snapshot, and stays beside the new one as it was', async () => {
    const directory = await written();
    const before = bytesOf(directory);
    expect(await migrate(directory, identity)).to.equal(join(directory, 'level.26f7e91'));

    const { hardState, base, snapshot, entries: kept } = await stateIn(directory);
    expect(hardState).to.deep.equal({ term: 5, votedFor: 2 });
    expect(base).to.deep.equal({ term: 1, index: 7 });
    expect(kept.map(({ term, index, kind }) => [term, index, kind])).to.deep.equal(
      entries.map(({ term, index, kind }) => [term, index, kind]),
    );
    expect(snapshot?.last).to.deep.equal({ term: 2, index: 9 });
    expect([...(snapshot?.chunks ?? [])].flatMap((chunk) => JSON.parse(chunk) as unknown[])).to.deep.equal([
      ['f', 1, ['h']],
      { s: ['laptop', 3, 'applied', 7, 8] },
      { n: ['once', 0, 'refused', 9, 9] },
    ]);

    const after = bytesOf(join(directory, 'level.26f7e91'));
    for (const [name, bytes] of Object.entries(before))
      expect(after[name.replace('level/', '')], name).to.equal(bytes);
    expect(await migrate(directory, identity)).to.equal(null);
  });

  it('marks the requests that opened a session, those of clients named by digits included, and no others', async () => {
    const directory = await written();
    await migrate(directory, identity);
    const { entries: kept } = await stateIn(directory);
    const opening = kept.filter(({ command }) => command.includes('"opens":true'));
    expect(opening.map(({ index }) => index)).to.deep.equal([10]);
    expect(kept.map(({ command }) => command.replace(',"opens":true', ''))).to.deep.equal(
      entries.map(({ command }) => command),
    );
  });

  it('belongs to the same cluster as those of the other servers, as a voter that can found none', async () => {
    const identities = await Promise.all(
      servers.map(async (_, server) => {
        const directory = await written({ server });
        await migrate(directory, { server, servers });
        return (await stateIn(directory, server)).identity;
      }),
    );
    expect(new Set(identities.map((each) => each?.cluster)).size).to.equal(1);
    expect(identities[0]?.cluster).to.match(/./);
    expect(identities.map((each) => each?.standing)).to.deep.equal(['voter', 'voter', 'voter']);
    expect(new Set(identities.map((each) => each?.directory)).size).to.equal(3);
  });

  it('is intact, in the old or the new format, at whichever step the process ends', async () => {
    const { behind } = readingOf(OLD);
    const data = newDirectory();
    unpackData(OLD, data);
    const own = { server: behind, servers, areSame: () => true };
    const original = join(data, `server${behind}`);
    const whole = newDirectory();
    cpSync(original, whole, { recursive: true });
    await migrate(whole, own);
    const read = async (directory: string): Promise<StoredState> => {
      const storage = await WriteAheadLog.open(directory, own);
      const stored = await load(storage);
      await close(storage);
      return { ...stored, snapshot: null };
    };
    const expected = await read(whole);

    let steps = 0;
    for (let hasEnded = true; hasEnded; steps += 1) {
      const directory = newDirectory();
      cpSync(original, directory, { recursive: true });
      hasEnded = await endsAt(steps, () => migrate(directory, own));
      // Again, a little later, in what the first one has left.
      await endsAt(Math.ceil(steps / 2), () => migrate(directory, own));
      await migrate(directory, own);
      expect(await read(directory), `ended at step ${steps}`).to.deep.equal(expected);
      expect(readdirSync(directory).filter((name) => !/^(log|snapshot)-/.test(name))).to.have.members([
        ...['acknowledged', 'level.26f7e91', 'owner'],
      ]);
    }
    expect(steps).to.be.above(20);
  });

  it('is refused when it is another server’s or another cluster’s', async () => {
    const directory = await written();
    expect((await refusal(directory, { server: 2, servers })).message).to.include('belongs to server 1');
    const others = ['a:8080', 'b:8080', 'd:8080'];
    expect((await refusal(directory, { server: 1, servers: others })).message).to.include(
      'a cluster of a:8080',
    );
  });

  it('is refused when it is of the format between the releases', async () => {
    const { kind, message } = await refusal(await written({ format: 2 }));
    expect(kind).to.equal('unusable');
    expect(message).to.include('format 2, not 1').and.include('start the version that wrote it');
  });

  it('is refused beside another log, since only the owner knows which one is valid', async () => {
    const directory = await written();
    await migrate(directory, identity);
    cpSync(join(directory, 'level.26f7e91'), join(directory, 'level'), { recursive: true });
    expect((await refusal(directory)).message).to.include('move one of the two logs');
  });

  it('is refused while a server of that version runs on it', async () => {
    const directory = await written();
    const program = `new (require('classic-level').ClassicLevel)(${JSON.stringify(join(directory, 'level'))})
      .open().then(() => { console.log('open'); setInterval(() => 0, 1000); });`;
    const owner = spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      await once(owner.stdout, 'data');
      expect((await refusal(directory)).message).to.include('in use by another process');
    } finally {
      owner.kill('SIGKILL');
      await once(owner, 'exit');
    }
  });

  it('is refused with the way out where classic-level is not installed', async () => {
    const directory = await written();
    const loader = Module as unknown as { _load: (name: string, ...rest: unknown[]) => unknown };
    const real = loader._load;
    const missing = mock.method(loader, '_load', (name: string, ...rest: unknown[]) => {
      if (name === 'classic-level') throw new Error("Cannot find module 'classic-level'");
      return real.call(loader, name, ...rest);
    });
    try {
      const { kind, message } = await refusal(directory);
      expect(kind).to.equal('unusable');
      expect(message).to.include('classic-level').and.include('npm rebuild classic-level');
    } finally {
      missing.mock.restore();
    }
    expect(await migrate(directory, identity)).to.match(/level\.26f7e91$/);
  });

  it('is not taken for one because of a folder of that name', async () => {
    const directory = newDirectory();
    mkdirSync(join(directory, 'level'));
    writeFileSync(join(directory, 'level', 'castle.map'), '');
    expect((await refusal(directory)).message).to.include('other files, such as level/castle.map');
  });

  it('is migrated when nothing was ever stored in it', async () => {
    const directory = newDirectory();
    mkdirSync(join(directory, 'level'));
    await migrate(directory, identity);
    expect(await stateIn(directory)).to.deep.include({ entries: [], hardState: { term: 0, votedFor: null } });
  });
});

/** As that version wrote a request. */
function oldRequest(clientId: string, sequence: number): string {
  const text = encodeUpdateFile('f', sequence, ['h']);
  return `${text.slice(0, -1)},"request":${JSON.stringify({ clientId, sequence })}}`;
}

const steps = ['copyFile', 'link', 'mkdir', 'open', 'rename', 'rm'] as const;

/**
 * Lets the first `count` steps that change files succeed and none after them, as when the process is killed then.
 * Returns whether there were more.
 */
async function endsAt(count: number, action: () => Promise<unknown>): Promise<boolean> {
  let done = 0;
  let hasEnded = false;
  const mocks = steps.map((name) => {
    const real = files[name] as (...args: unknown[]) => Promise<unknown>;
    return mock.method(files, name, (...args: unknown[]) => {
      hasEnded ||= done === count;
      done += 1;
      return hasEnded ? Promise.reject(new Error('the process has ended')) : real(...args);
    });
  });
  syncBuiltinESMExports();
  try {
    await action().catch(() => undefined);
  } finally {
    for (const each of mocks) each.mock.restore();
    syncBuiltinESMExports();
  }
  return hasEnded;
}
