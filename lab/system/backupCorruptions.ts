import { gzipSync } from 'node:zlib';

type Damage = (whole: Buffer) => Buffer | string;

function ofLines(change: (lines: string[]) => readonly (string | undefined)[]): Damage {
  return (whole) => `${change(whole.toString().trimEnd().split('\n')).join('\n')}\n`;
}

function replaced(pattern: RegExp, by: string): Damage {
  return (whole) => whole.toString().replace(pattern, by);
}

function inTheMiddle(change: (copy: Buffer, at: number) => unknown): Damage {
  return (whole) => {
    const copy = Buffer.from(whole);
    change(copy, whole.length >> 1);
    return copy;
  };
}

/** Damage by disks, networks and people to a backup that has files, keys, and at least two lines of records. */
export const damages: Readonly<Record<string, Damage>> = {
  'is empty': () => '',
  'is all zeros': (whole) => Buffer.alloc(whole.length),
  'is compressed': (whole) => gzipSync(whole),
  'is cut off in its first line': (whole) => whole.subarray(0, 40),
  'is cut off in the middle': (whole) => whole.subarray(0, whole.length >> 1),
  'is cut off in its last line': (whole) => whole.subarray(0, -10),
  'has only its first line': ofLines((lines) => lines.slice(0, 1)),
  'lacks its first line': ofLines((lines) => lines.slice(1)),
  'lacks its last line': ofLines((lines) => lines.slice(0, -1)),
  'lacks its last records': ofLines((lines) => lines.toSpliced(-2, 1)),
  'has a line twice': ofLines((lines) => lines.toSpliced(1, 0, lines[1] ?? '')),
  'has two lines swapped': ofLines(([first, a, b, ...rest]) => [first, b, a, ...rest]),
  'is followed by another one': (whole) => Buffer.concat([whole, whole]),
  'has a flipped bit': inTheMiddle((copy, at) => copy.writeUInt8(copy.readUInt8(at) ^ 1, at)),
  'has a sector of zeros': inTheMiddle((copy, at) => copy.fill(0, at, at + 512)),
  'has another index': replaced(/"index":/, '"index":1'),
  'has another version of the format': replaced(/"version":1/, '"version":3'),
  'has another version of a file': replaced(/",1,\[/, '",2,['),
  'has a record of no known kind': replaced(/\{"k":/, '{"j":'),
  'has another checksum': replaced(/"sha256":"./, '"sha256":"x'),
};
