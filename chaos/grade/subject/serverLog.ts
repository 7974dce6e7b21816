import { appendFileSync, closeSync, fstatSync, openSync, readSync, statSync, writeFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';

const MIB = 1_048_576;
/** A server is polled many times a second, so its traceback may be far above the last access line. */
const TAIL_BYTES = MIB;
const LINE_LENGTH_MAX = 300;
const LAST_WORDS = 5;
/** A course has hundreds of logs, and they share one disk. */
export const KEPT_BYTES_MAX = 16 * MIB;
const NEWLINE = 10;
const RESTART_LINE = '[surfstore grade: a new process begins here]';

/** The line that web servers write for each request: `127.0.0.1 - - [...] "POST /RPC2 HTTP/1.1" 200 -`. */
const ACCESS_LINE = /"[A-Z]+ \S+ HTTP\/[\d.]+" \d{3}\b/;

/** A server that is killed loses what it has buffered. A start line does not reveal its language. */
export const FLUSH_HINT =
  'If output is missing from the log, flush it after each line (see docs/course/students.md).';

/** The file with a server's stdout and stderr. It may have any size, and is never read as a whole. */
export class ServerLog {
  constructor(readonly file: string) {}

  get size(): number {
    return statSync(this.file, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** The number of lines that end between two offsets in the file. */
  linesBetween(from: number, to: number): number {
    let lines = 0;
    for (let start = from; start < to; start += MIB) {
      const bytes = this.read(start, Math.min(MIB, to - start));
      for (let at = bytes.indexOf(NEWLINE); at !== -1; at = bytes.indexOf(NEWLINE, at + 1)) lines += 1;
    }
    return lines;
  }

  /** The first text in the log that matches. */
  find(pattern: RegExp): string | undefined {
    const { size } = this;
    for (let start = 0; start < size; start += MIB) {
      const found = pattern.exec(this.read(start, MIB + LINE_LENGTH_MAX).toString('utf8'));
      if (found !== null) return found[0];
    }
    return undefined;
  }

  /** The lines of the first MiB, fit to be shown. */
  head(): string[] {
    return this.linesFrom(0).map(plain);
  }

  /** The last lines, fit to be shown. */
  tail(count: number): string[] {
    return this.lastLines().slice(-count).map(plain);
  }

  /**
   * The last lines that may explain something: no access lines, no duplicates, and the last error even if chatter
   * followed it.
   *
   * @param from the offset in the file from which lines count, up to `to`
   */
  lastWords(from = 0, to = this.size): string[] {
    const newestFirst = [...new Set(this.lastLines(from, to).reverse())].filter(isOwnLine);
    const words = newestFirst.slice(0, LAST_WORDS);
    const error = newestFirst.find(isErrorLine);
    if (error !== undefined && !words.includes(error)) words.push(error);
    return words.reverse().map(plain);
  }

  /** The errors among the last lines between two offsets that are not access lines. */
  lastErrors(from = 0, to = this.size): string[] {
    return this.lastLines(from, to).filter(isOwnLine).slice(-LAST_WORDS).filter(isErrorLine).map(plain);
  }

  /** Separates the output of the next process from that of earlier ones. The marker is never quoted as a server's line. */
  markStart(): void {
    if (this.size > 0) appendFileSync(this.file, `\n${RESTART_LINE}\n`);
  }

  /** Keeps only the beginning and the end of a log that is too large. No process may still be writing to it. */
  shorten(): void {
    const { size } = this;
    if (size <= KEPT_BYTES_MAX) return;
    const gap = Buffer.from(`\n[surfstore grade: ${size - 2 * MIB} bytes are left out here]\n`);
    writeFileSync(this.file, Buffer.concat([this.read(0, MIB), gap, this.read(size - MIB, MIB)]));
  }

  private lastLines(from = 0, to = this.size): string[] {
    const start = Math.max(from, to - TAIL_BYTES);
    return this.linesFrom(start, Math.max(0, to - start));
  }

  private linesFrom(position: number, length = TAIL_BYTES): string[] {
    const text = this.read(position, length).toString('utf8');
    return text
      .split('\n')
      .map((line) => line.slice(0, LINE_LENGTH_MAX).trimEnd())
      .filter((line) => line !== '' && line !== RESTART_LINE);
  }

  private read(position: number, length: number): Buffer {
    if (this.size === 0) return Buffer.alloc(0);
    const descriptor = openSync(this.file, 'r');
    try {
      const bytes = Buffer.allocUnsafe(Math.min(length, fstatSync(descriptor).size));
      return bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, position));
    } finally {
      closeSync(descriptor);
    }
  }
}

function isOwnLine(line: string): boolean {
  return !ACCESS_LINE.test(line);
}

export function isErrorLine(line: string): boolean {
  return /error|exception|traceback|panic/i.test(line);
}

/** Without colours, and with carriage returns made visible: they are the typical mistake in scripts from Windows. */
function plain(line: string): string {
  return stripVTControlCharacters(line).replaceAll('\r', '\\r');
}
