import { isUtf8 } from 'node:buffer';

/** One non-blank line of UTF-8, or the reason why it is invalid. */
export type Line = { readonly bytes: Buffer } | { readonly fault: 'too long' | 'not UTF-8' };

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const PADDING: ReadonlySet<number> = new Set(Buffer.from('\0 \t\r'));
const FIRST_BYTES = 1_024;
const EMPTY = Buffer.alloc(0);

/**
 * Splits a byte stream into lines. It takes linear time however the input is fragmented, and holds at most about twice
 * the pending bytes in memory.
 */
export class LineBuffer {
  /** The bytes from `start` to `end` are pending; those before `searched` contain no line feed. */
  private bytes: Buffer = EMPTY;
  private start = 0;
  private searched = 0;
  private end = 0;

  /** @param lineBytesMax a line may be this long without its line feed; a carriage return counts */
  constructor(private readonly lineBytesMax: number) {}

  /** The number of pending bytes, including an incomplete last line. */
  get length(): number {
    return this.end - this.start;
  }

  /** The memory held for the waiting bytes, in bytes. */
  get capacity(): number {
    return this.bytes.length;
  }

  /** Appends input. If nothing is pending the chunk is not copied, so the caller must not modify it. */
  push(chunk: Buffer): void {
    if (this.length === 0) {
      this.bytes = chunk;
      this.start = this.searched = 0;
      this.end = chunk.length;
      return;
    }
    this.makeRoom(chunk.length);
    this.end += chunk.copy(this.bytes, this.end);
  }

  /** Signals the end of input. Pending bytes become a line, unless they are only zero padding after the last line. */
  pushEnd(): void {
    const last = this.bytes.subarray(this.start, this.end).findLast((byte) => byte !== 0);
    if (last !== undefined && last !== LINE_FEED) this.push(Buffer.of(LINE_FEED));
  }

  /** Removes and returns the next line; undefined if none is complete. A line that is too long clears the buffer. */
  next(): Line | undefined {
    for (;;) {
      const lineFeed = this.bytes.subarray(0, this.end).indexOf(LINE_FEED, this.searched);
      this.searched = lineFeed < 0 ? this.end : lineFeed;
      if (this.searched - this.start > this.lineBytesMax) {
        this.clear();
        return { fault: 'too long' };
      }
      if (lineFeed < 0) return undefined;
      const line = read(this.bytes.subarray(this.start, lineFeed));
      this.start = this.searched = lineFeed + 1;
      if (this.length === 0) this.clear();
      if (line !== undefined) return line;
    }
  }

  /**
   * Whether the pending partial line has closed every bracket that it opened. If so, it is either a complete message or
   * can never become one.
   */
  looksComplete(): boolean {
    let depth = 0;
    let hasClosed = false;
    let isInString = false;
    for (let at = this.start; at < this.end; at += 1) {
      const char = String.fromCharCode(this.bytes[at] ?? 0);
      if (char === '"') isInString = !isInString;
      else if (isInString) at += char === '\\' ? 1 : 0;
      else if (char === '{' || char === '[') depth += 1;
      else if (char === '}' || char === ']') {
        depth -= 1;
        hasClosed = true;
      }
    }
    return hasClosed && depth <= 0;
  }

  clear(): void {
    this.bytes = EMPTY;
    this.start = this.searched = this.end = 0;
  }

  /** Grows into a new buffer if needed. A pushed chunk is always full, so it is never written to. */
  private makeRoom(length: number): void {
    if (this.end + length <= this.bytes.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(FIRST_BYTES, 2 * (this.length + length)));
    this.bytes.copy(grown, 0, this.start, this.end);
    this.searched -= this.start;
    this.end -= this.start;
    this.start = 0;
    this.bytes = grown;
  }
}

/** Undefined when the line is blank. */
function read(bytes: Buffer): Line | undefined {
  if (!isUtf8(bytes)) return { fault: 'not UTF-8' };
  const line = withoutZeros(bytes);
  if (line.every((byte) => byte !== 0 && PADDING.has(byte))) return undefined;
  return { bytes: line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line };
}

/** Strips zero bytes around a message: C programs often send a string's terminator, or a whole buffer. */
function withoutZeros(bytes: Buffer): Buffer {
  if (!bytes.includes(0)) return bytes;
  const isContent = (byte: number): boolean => !PADDING.has(byte);
  const from = bytes.findIndex(isContent);
  return from < 0 ? bytes : bytes.subarray(from, bytes.findLastIndex(isContent) + 1);
}
