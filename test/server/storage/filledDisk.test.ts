import { expect } from 'chai';
import {
  appendFileSync,
  readdirSync,
  readFileSync,
  renameSync,
  statfsSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { mountSmallDisk, unmount, whyNoMounts } from '../../../lab/cluster/mounts.js';
import { WriteAheadLog } from '../../../src/server/storage/writeAheadLog.js';
import { BatchWriter } from './batchWriter.js';
import { identity } from './dataDirectories.js';

const MIB = 1024 * 1024;
const SIZES = { first: 16 * MIB, max: 16 * MIB };
const LARGE = 'x'.repeat(MIB);
const SMALL = 'y'.repeat(4_000);
/** Fifteen large groups fit into a segment. */
const LARGE_PER_SEGMENT = 15;

describe('WriteAheadLog: a disk that another program fills after large writes', function () {
  let disk: string;
  let directory: string;
  let writer: BatchWriter;
  let count: number;

  before(function () {
    if (whyNoMounts() !== undefined) this.skip();
  });
  after(stopEverything);

  beforeEach(async () => {
    disk = temporaryFolder();
    mountSmallDisk(disk, 96);
    directory = join(disk, 'data');
    count = 0;
    await open();
  });

  afterEach(async () => {
    await writer.close();
    unmount(disk);
  });

  async function open(): Promise<void> {
    writer = new BatchWriter(await WriteAheadLog.open(directory, identity, SIZES));
    // Tells the writer where the log ends.
    if (count > 0) writer.batch({ compactTo: { term: 1, index: count } });
  }

  async function append(command: string, times: number): Promise<void> {
    for (const last = count + times; count < last; count += 1)
      await writer.persist({ appended: [{ term: 1, index: count + 1, kind: 'command', command }] });
  }

  function fillDisk(): void {
    const { bavail, bsize } = statfsSync(disk);
    appendFileSync(join(disk, 'other'), Buffer.alloc(bavail * bsize));
  }

  function segmentPaths(): string[] {
    const names = readdirSync(directory).filter((name) => name.startsWith('log-'));
    return names.sort().map((name) => join(directory, name));
  }

  async function expectAllEntriesAfterRestart(): Promise<void> {
    await writer.close();
    fillDisk();
    await open();
    const { released, entries } = await writer.load();
    expect(entries.at(-1)?.index ?? released?.terms.lastIndex).to.equal(count);
    expect(readdirSync(directory)).not.to.include('log.new');
  }

  for (const { where, largeWrites } of [
    { where: 'at the start of a segment', largeWrites: 2 * LARGE_PER_SEGMENT + 1 },
    { where: 'late in a segment', largeWrites: 2 * LARGE_PER_SEGMENT + 12 },
  ])
    it(`takes megabytes of small writes ${where}, and opens again`, async () => {
      await append(LARGE, largeWrites);
      fillDisk();
      await append(SMALL, 2_000);
      await expectAllEntriesAfterRestart();
    });

  it('takes a large write that begins a segment', async () => {
    await append(LARGE, 2 * LARGE_PER_SEGMENT);
    fillDisk();
    await append(LARGE, 1);
    await append(SMALL, 100);
    await expectAllEntriesAfterRestart();
  });

  it('keeps its space across a restart', async () => {
    await append(LARGE, LARGE_PER_SEGMENT + 1);
    await expectAllEntriesAfterRestart();
    fillDisk();
    await append(SMALL, 100);
    await expectAllEntriesAfterRestart();
  });

  it('keeps its space after a crash while the preallocated segment was set aside', async () => {
    await append(LARGE, LARGE_PER_SEGMENT + 1);
    await writer.close();
    renameSync(segmentPaths().at(-1) ?? '', join(directory, 'log.new'));
    await expectAllEntriesAfterRestart();
    fillDisk();
    await append(SMALL, 100);
    await expectAllEntriesAfterRestart();
  });

  it('opens with a torn write before a hole', async () => {
    await append(LARGE, LARGE_PER_SEGMENT + 1);
    await writer.close();
    const path = segmentPaths()[1] ?? '';
    const end = readFileSync(path).findLastIndex((byte) => byte !== 0);
    truncateSync(path, end + 100);
    appendFileSync(path, 'torn');
    truncateSync(path, SIZES.max);
    await expectAllEntriesAfterRestart();
  });

  it('still writes large groups only once', async () => {
    await append(LARGE, 2 * LARGE_PER_SEGMENT + 1);
    expect(statSync(segmentPaths()[2] ?? '').blocks * 512).to.be.within(MIB, 2 * MIB);
  });
});
