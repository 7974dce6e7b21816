import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { Prng } from '../../../lab/kit/prng.js';
import { SnapshotAbandoned } from '../../../src/driver/storage.js';
import type { Entry } from '../../../src/raft/types.js';
import { HELD_BYTES_MAX } from '../../../src/server/storage/recovery.js';
import { WriteAheadLog } from '../../../src/server/storage/writeAheadLog.js';
import { BatchWriter, close, load, snapshotUpTo } from './batchWriter.js';
import { identity, inMemory, temporaryDirectories } from './dataDirectories.js';

const SIZES = { first: 256 * 1024, max: 2 * 1024 * 1024 };

function entry(term: number, index: number, chars: number): Entry {
  return { term, index, kind: 'command', command: `${term}.${index}€`.padEnd(chars, 'x') };
}

async function readBack(storage: WriteAheadLog, from: number, to: number): Promise<Entry[]> {
  const entries: Entry[] = [];
  while (from + entries.length <= to)
    entries.push(...(await promisify(storage.reader.read)(from + entries.length)));
  return entries.slice(0, to - from + 1);
}

describe('entries that the write-ahead log reads back', () => {
  const newDirectory = temporaryDirectories(inMemory);

  /** Groups of several batches, some of which truncate the log. */
  async function writeRandomLog(writer: BatchWriter, random: Prng): Promise<Entry[]> {
    let log: Entry[] = [];
    for (let group = 0, term = 1; group < 150; group += 1) {
      const batches = Array.from({ length: random.between(1, 3) }, () => {
        const dropped = random.chance(0.1) ? Math.min(log.length, random.between(1, 30)) : 0;
        if (dropped > 0) {
          log = log.slice(0, -dropped);
          term = term + 1;
        }
        const next = log.length + 1;
        const appended = Array.from({ length: random.between(0, 20) }, (_, at) =>
          entry(term, next + at, random.pick([10, 100, 1_000, 40_000])),
        );
        log.push(...appended);
        return writer.persist({ appended, truncateFrom: dropped > 0 ? next : null });
      });
      await Promise.all(batches);
    }
    return log;
  }

  for (const seed of [1, 2, 3])
    it(`are those of the log, before and after a restart, which holds only its end (seed ${seed})`, async () => {
      const directory = newDirectory();
      const first = await WriteAheadLog.open(directory, identity, SIZES);
      const writer = new BatchWriter(first);
      const log = await writeRandomLog(writer, new Prng(seed));
      const { term, index } = log[300] ?? expect.fail();
      await writer.adopt(snapshotUpTo(term, index), { compactTo: { term, index } });
      const kept = log.slice(index);
      expect(await readBack(first, index + 1, log.length)).to.deep.equal(kept);
      await writer.close();

      const second = await WriteAheadLog.open(directory, identity, SIZES);
      const { released, entries } = await load(second);
      const { terms } = released ?? expect.fail();
      expect(entries.reduce((sum, { command }) => sum + command.length, 0)).to.be.below(1.1 * HELD_BYTES_MAX);
      expect([...(await readBack(second, index + 1, terms.lastIndex)), ...entries]).to.deep.equal(kept);
      for (const each of kept.slice(0, -entries.length)) expect(terms.termAt(each.index)).to.equal(each.term);
      expect(await promisify(second.reader.read)(1), 'a compacted entry').to.deep.equal([]);
      await close(second);
    });

  it('come in pages that fill an append, also if they were written one at a time', async () => {
    const storage = await WriteAheadLog.open(newDirectory(), identity, SIZES);
    const writer = new BatchWriter(storage);
    for (let index = 1; index <= 30; index += 1)
      await writer.persist({ appended: [entry(1, index, 100_000)] });
    const page = await promisify(storage.reader.read)(3);
    await writer.close();
    expect(page).to.have.length(11);
  });

  it('fail the storage if they were damaged on the disk', async () => {
    const directory = newDirectory();
    const storage = await WriteAheadLog.open(directory, identity, SIZES);
    await new BatchWriter(storage).persist({ appended: [entry(1, 1, 1_000)] });
    const path = join(
      directory,
      readdirSync(directory).find((name) => name.startsWith('log-')) ?? expect.fail(),
    );
    writeFileSync(path, readFileSync(path).fill('y', 500, 501));
    expect(await readBack(storage, 1, 1).catch(String)).to.include('is damaged: byte 0 of the file log-');
    await close(storage);
  });

  it('an abandoned snapshot leaves no file, and the storage continues', async () => {
    const directory = newDirectory();
    const storage = await WriteAheadLog.open(directory, identity, SIZES);
    const writer = new BatchWriter(storage);
    function* chunks(): Generator<string> {
      yield* ['a', 'b'];
      throw new SnapshotAbandoned();
    }
    let isReported = false;
    storage.stageStream({ last: { term: 1, index: 9 }, chunks: chunks() }, () => (isReported = true));
    await writer.persist({ appended: [entry(1, 1, 10)] });
    await writer.adopt(snapshotUpTo(1, 1));
    expect(readdirSync(directory).filter((name) => name.startsWith('snapshot'))).to.have.length(1);
    expect(isReported).to.equal(false);
    await writer.close();
  });
});
