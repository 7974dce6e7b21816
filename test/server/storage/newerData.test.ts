import { expect } from 'chai';
import type { DirectoryOwner } from '../../../src/server/storage/directory.js';
import { WriteAheadLog } from '../../../src/server/storage/writeAheadLog.js';
import { StorageError } from '../../../src/server/storage/storage.js';
import { isNewerCommand } from '../../../src/server/stateMachine/entry/head.js';
import { bytesOf } from './corruption.js';
import { identity, temporaryDirectories } from './dataDirectories.js';
import { novelties, writeNewer } from './newerDirectory.js';

describe('a data directory that a newer version wrote to', () => {
  const newDirectory = temporaryDirectories();
  const owner: DirectoryOwner = { ...identity, isKnown: ({ command }) => !isNewerCommand(command) };

  for (const novelty of novelties)
    it(`is refused with an explanation, and left as it is: ${novelty.name}`, async () => {
      const directory = newDirectory();
      await writeNewer(directory, identity, novelty);
      const before = bytesOf(directory);
      for (let start = 1; start <= 2; start += 1) {
        const refusal: unknown = await WriteAheadLog.open(directory, owner).catch((error: unknown) => error);
        expect(refusal)
          .to.be.instanceOf(StorageError)
          .with.property('kind', novelty.exitCode === 2 ? 'unusable' : 'newer');
        expect((refusal as StorageError).message)
          .to.include(novelty.words)
          .and.include('start the newer version, and keep this directory')
          .and.not.include('damaged')
          .and.not.include('remove');
        expect(bytesOf(directory)).to.deep.equal(before);
      }
    });
});
