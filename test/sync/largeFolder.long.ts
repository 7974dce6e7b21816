import { expect } from 'chai';
import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import { manyFiles, twoMachines } from './machines.js';
import { kindsOf, twoFolders } from './syncedFolder.js';

const FILES = 10_000;

describe('a folder of 10,000 files', () => {
  it('is not read by the first sync after its upload or its download', async () => {
    const { root, a, b } = await twoFolders();
    try {
      for (let index = 0; index < FILES; index += 1)
        writeFileSync(join(a.path, `file${index}`), `text ${index}`);
      for (const folder of [a, b]) {
        const files = new NodeFileSystem(folder.path);
        // Durability is not the subject here, and would take most of the time.
        files.syncDirectory = () => Promise.resolve();
        files.create = async (path) => {
          const file = await NodeFileSystem.prototype.create.call(files, path);
          return { ...file, finish: () => file.abandon() };
        };
        expect((await folder.sync({ files, sleep, blockSize: 64 })).operations).to.have.length(FILES);
        const opened: string[] = [];
        files.open = (path) => {
          if (path.startsWith('file')) opened.push(path);
          return NodeFileSystem.prototype.open.call(files, path);
        };
        expect([kindsOf(await folder.sync({ files, blockSize: 64 })), opened]).to.deep.equal([[], []]);
      }
    } finally {
      await rm(root, { recursive: true });
    }
  });
});

describe('a plan with more operations than a function can take arguments', () => {
  it('is reported completely', async () => {
    const { store, a } = await twoMachines('classic', {});
    for (const name of Object.keys(manyFiles(150_000, 'f'))) store.write(name, '');
    expect((await a.sync({ isDryRun: true })).operations.length).to.equal(150_000);
  });
});
