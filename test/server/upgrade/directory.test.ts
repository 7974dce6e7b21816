import { expect } from 'chai';
import { levelIn } from '../../../src/protocol/command.js';
import { readOwner } from '../../../src/server/storage/directory.js';
import { WriteAheadLog } from '../../../src/server/storage/writeAheadLog.js';
import { BatchWriter } from '../storage/batchWriter.js';
import { identity, refusalOf, temporaryDirectories } from '../storage/dataDirectories.js';

describe('the format of a data directory', () => {
  const newDirectory = temporaryDirectories();
  const owner = { ...identity, level: 1, levelIn };
  const last = { term: 1, index: 1 };
  const entry = (command: string) => (writer: BatchWriter) =>
    writer.persist({
      hardState: { term: 1, votedFor: null },
      appended: [{ ...last, kind: 'command', command }],
    });
  const snapshot = (chunk: string) => (writer: BatchWriter) => writer.stage({ last, chunks: [chunk] });

  for (const [what, write, format] of [
    ['an entry of level 0', entry('{"type":"raiseEpoch","epoch":1}'), 3],
    ['a snapshot of level 0', snapshot('[{"epoch":1}]'), 3],
    ['the entry that raises the level, committed or not', entry('{"type":"raiseLevel","level":1}'), 4],
    ['a snapshot of level 1', snapshot('[{"level":1}]'), 4],
  ] as const)
    it(`is ${format} once it holds ${what}`, async () => {
      const directory = newDirectory();
      const writer = new BatchWriter(await WriteAheadLog.open(directory, owner));
      await write(writer);
      const stored = await readOwner(directory);
      await writer.close();
      expect(stored).to.deep.include({ ...identity, format });
      await new BatchWriter(await WriteAheadLog.open(directory, owner)).close();
      if (format === 4) expect((await refusalOf(directory, 'unusable')).message).to.include('in format 4');
    });
});
