import { gzipSync } from 'node:zlib';

type Corruption = (intact: Buffer) => Buffer | string;

function ofLines(change: (lines: string[]) => readonly (string | undefined)[]): Corruption {
  return (intact) => `${change(intact.toString().trimEnd().split('\n')).join('\n')}\n`;
}

function replaced(pattern: RegExp, by: string): Corruption {
  return (intact) => intact.toString().replace(pattern, by);
}

function inTheMiddle(change: (copy: Buffer, at: number) => unknown): Corruption {
  return (intact) => {
    const copy = Buffer.from(intact);
    change(copy, intact.length >> 1);
    return copy;
  };
}

/**
 * Ways in which disks, networks and people corrupt a backup that has files, keys, and at least two lines of records.
 */
export const corruptions: Readonly<Record<string, Corruption>> = {
  'is empty': () => '',
  'is all zeros': (intact) => Buffer.alloc(intact.length),
  'is compressed': (intact) => gzipSync(intact),
  'is cut off in its first line': (intact) => intact.subarray(0, 40),
  'is cut off in the middle': (intact) => intact.subarray(0, intact.length >> 1),
  'is cut off in its last line': (intact) => intact.subarray(0, -10),
  'has only its first line': ofLines((lines) => lines.slice(0, 1)),
  'lacks its first line': ofLines((lines) => lines.slice(1)),
  'lacks its last line': ofLines((lines) => lines.slice(0, -1)),
  'lacks its last records': ofLines((lines) => lines.toSpliced(-2, 1)),
  'has a line twice': ofLines((lines) => lines.toSpliced(1, 0, lines[1] ?? '')),
  'has two lines swapped': ofLines(([first, a, b, ...rest]) => [first, b, a, ...rest]),
  'is followed by another one': (intact) => Buffer.concat([intact, intact]),
  'has a flipped bit': inTheMiddle((copy, at) => copy.writeUInt8(copy.readUInt8(at) ^ 1, at)),
  'has a sector of zeros': inTheMiddle((copy, at) => copy.fill(0, at, at + 512)),
  'has another index': replaced(/"index":/, '"index":1'),
  'has another version of the format': replaced(/"version":1/, '"version":3'),
  'has another version of a file': replaced(/",1,\[/, '",2,['),
  'has a record of no known kind': replaced(/\{"k":/, '{"j":'),
  'has another checksum': replaced(/"sha256":"./, '"sha256":"x'),
};
