import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { LEVEL } from '../../../src/protocol/levels.js';
import { segmentPathOf } from '../../../src/server/storage/logFiles.js';
import { WriteAheadLog } from '../../../src/server/storage/writeAheadLog.js';
import { GroupEncoder, seedOf } from '../../../src/server/storage/records.js';
import { readLog } from '../../../src/server/storage/recovery.js';
import type { DirectoryOwner } from '../../../src/server/storage/directory.js';
import { entriesOf } from '../../support/coreMessages.js';
import { BatchWriter } from './batchWriter.js';

/** Writes to a directory as an invented later version might; `exitCode` is that of a server which finds it. */
interface Novelty {
  readonly name: string;
  readonly exitCode: 1 | 2;
  /** How the refusal names it. */
  readonly words: string;
  readonly write: (directory: string) => Promise<void> | void;
}

/** The private parts that a later version would have other uses for. */
function partsOf(encoder: GroupEncoder): {
  json: (kind: number, content: unknown) => void;
  readonly bytes: Buffer;
  readonly end: number;
} {
  return encoder as unknown as ReturnType<typeof partsOf>;
}

/** The format of the level after this program's. */
const laterFormat = 3 + LEVEL + 1;

const command = '{"type":"kvSwap","keys":["a","b"]}';

export const novelties: readonly Novelty[] = [
  {
    name: 'a later format, with files of its own',
    exitCode: 2,
    words: `a newer version wrote it, in format ${laterFormat}`,
    write: (directory) => {
      const json = JSON.stringify({ ...ownerIn(directory), format: laterFormat, shape: 'other' });
      const checksum = crc32(json).toString(16).padStart(8, '0');
      writeFileSync(join(directory, 'owner'), `${checksum} ${json}\n`);
      writeFileSync(join(directory, 'index-1'), 'new');
    },
  },
  {
    name: 'a record of an unknown kind',
    exitCode: 1,
    words: 'a newer version wrote to it: a record is of kind 99',
    write: (directory) => appendGroup(directory, (encoder) => partsOf(encoder).json(99, { any: 'thing' })),
  },
  {
    name: 'an entry of an unknown kind',
    exitCode: 1,
    words: 'a newer version wrote to it: entry 3 is of a kind',
    write: (directory) =>
      appendGroup(directory, (encoder) => {
        encoder.entry({ term: 1, index: 3, kind: 'noop', command: '' });
        // Before the text, which takes five bytes.
        const { bytes, end } = partsOf(encoder);
        bytes.writeUInt8(99, end - 6);
      }),
  },
  {
    name: 'an unknown command',
    exitCode: 1,
    words: 'a newer version wrote to it: entry 3 holds a command',
    write: (directory) =>
      appendGroup(directory, (encoder) => encoder.entry({ term: 1, index: 3, kind: 'command', command })),
  },
];

/** A directory with two entries in it, of which `novelty` is not one that this version can read. */
export async function writeNewer(
  directory: string,
  owner: DirectoryOwner,
  { write }: Pick<Novelty, 'write'>,
): Promise<void> {
  const writer = new BatchWriter(await WriteAheadLog.open(directory, owner));
  await writer.persist({ hardState: { term: 1, votedFor: null }, appended: entriesOf([1, 1]) });
  await writer.close();
  await write(directory);
}

/** Appends an intact group. */
async function appendGroup(directory: string, fill: (encoder: GroupEncoder) => void): Promise<void> {
  const { log } = ownerIn(directory);
  const { groups, end } = await readLog(directory, log, 0);
  const encoder = new GroupEncoder();
  encoder.begin();
  fill(encoder);
  const path = segmentPathOf(directory, end.segment);
  const bytes = readFileSync(path);
  encoder.finish(groups + 1, seedOf(log, end.segment)).copy(bytes, end.position);
  writeFileSync(path, bytes);
}

function ownerIn(directory: string): { readonly log: string } {
  return JSON.parse(readFileSync(join(directory, 'owner'), 'utf8').slice(9)) as { log: string };
}
