import { expect } from 'chai';
import { LEVEL } from '../../../src/protocol/levels.js';
import { levelIn } from '../../../src/server/stateMachine/entry/head.js';
import { readOwner } from '../../../src/server/storage/directory.js';
import { WriteAheadLog } from '../../../src/server/storage/writeAheadLog.js';
import { messageOf } from '../../../src/util/errors.js';
import { BatchWriter } from '../storage/batchWriter.js';
import { identity, temporaryDirectories } from '../storage/dataDirectories.js';

describe('the format of a data directory', () => {
  const newDirectory = temporaryDirectories();
  const owner = { ...identity, level: LEVEL, levelIn };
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
    ['the entry that raises the level to 2', entry('{"type":"raiseLevel","level":2,"atLeast":7}'), 5],
    ['a snapshot of level 2', snapshot('[{"level":2}]'), 5],
    ['the entry that raises the level to 3', entry('{"type":"raiseLevel","level":3,"historyBytes":7}'), 6],
    ['a snapshot of level 3', snapshot('[{"level":3}]'), 6],
    ['the entry that raises the level to 5', entry('{"type":"raiseLevel","level":5}'), 8],
    ['a snapshot of level 5', snapshot('[{"level":5}]'), 8],
    ['a snapshot of level 6', snapshot('[{"level":6}]'), 9],
  ] as const)
    it(`is ${format} once it holds ${what}`, async () => {
      const directory = newDirectory();
      const writer = new BatchWriter(await WriteAheadLog.open(directory, owner));
      await write(writer);
      const stored = await readOwner(directory);
      await writer.close();
      expect(stored).to.deep.include({ ...identity, format });
      await new BatchWriter(await WriteAheadLog.open(directory, owner)).close();
      if (format === 3) return;
      const refusal = await WriteAheadLog.open(directory, { ...owner, level: format - 4 }).catch(messageOf);
      expect(refusal).to.include(`a newer version wrote it, in format ${format}`);
    });
});
