import { expect } from 'chai';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { migrate } from '../../../../src/server/upgrade/leveldb/migrate.js';
import { Prng } from '../../../../lab/kit/prng.js';
import { WriteAheadLog } from '../../../../src/server/storage/writeAheadLog.js';
import { StorageError } from '../../../../src/server/storage/storage.js';
import type { StoredState } from '../../../../src/driver/storage.js';
import { unpackData } from '../../../compat/release.js';
import { close, load } from '../../storage/batchWriter.js';
import { bytesOf, corruptOneFile } from '../../storage/corruption.js';
import { identity, inMemory, temporaryDirectories } from '../../storage/dataDirectories.js';

const SEED = 7;
const CORRUPTIONS = 120;

describe('a corrupt data directory of release 0.1', () => {
  const newDirectory = temporaryDirectories(inMemory);

  /** The state with which the server then starts. */
  async function migrated(directory: string, server: number): Promise<StoredState> {
    const own = { server, servers: identity.servers, areSame: () => true };
    await migrate(directory, own);
    const storage = await WriteAheadLog.open(directory, own);
    const stored = await load(storage);
    const chunks = [...(stored.snapshot?.chunks ?? [])];
    await close(storage);
    return { ...stored, snapshot: stored.snapshot && { last: stored.snapshot.last, chunks } };
  }

  it('is refused with an explanation and left as it was found, or migrated completely, whatever file is corrupt', async () => {
    const data = newDirectory();
    unpackData('26f7e91', data);
    const whole = newDirectory();
    cpSync(data, whole, { recursive: true });
    const states = [0, 1, 2].map((server) => migrated(join(whole, `server${server}`), server));
    const expected = await Promise.all(states);
    const random = new Prng(SEED);
    let refused = 0;
    for (let damage = 1; damage <= CORRUPTIONS; damage += 1) {
      const server = damage % 3;
      const directory = newDirectory();
      cpSync(join(data, `server${server}`), directory, { recursive: true });
      const what = `damage ${damage}: ${corruptOneFile(directory, random.fork(damage))}`;
      const before = bytesOf(directory);
      try {
        expect(await migrated(directory, server), what).to.deep.equal(expected[server]);
      } catch (error) {
        if (!(error instanceof StorageError)) throw error;
        expect(error.kind, `${what}: ${error.message}`).to.equal('damaged');
        expect(bytesOf(directory), what).to.deep.equal(before);
        refused += 1;
      }
      rmSync(directory, { recursive: true });
    }
    expect(refused)
      .to.be.above(CORRUPTIONS / 3)
      .and.below(CORRUPTIONS);
  });
});
