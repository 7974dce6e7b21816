import { appendFileSync, writeFileSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';
import { stripVTControlCharacters } from 'node:util';
import type { RunMs, Step } from '../../lab/kit/runRecord.js';

export const COMMAND_LOG = 'command.log';

const LOG_MIB_MAX = 64;
const LINES_MAX = 1_000;
const LINE_CHARS_MAX = 500;

/** Keeps a bounded part of a command's output: its beginning in a file, and its last lines, with their times. */
export class CommandOutput {
  private kept: Step[] = [];
  private unfinished: Step = { at: 0, text: '' };
  private finishedLines = 0;
  private logBytesLeft = LOG_MIB_MAX * 2 ** 20;
  private readonly decoder = new StringDecoder();

  constructor(
    private readonly logFile: string,
    private readonly now: () => RunMs,
  ) {
    writeFileSync(logFile, '');
  }

  /** As plain text, which is safe to print on a terminal. */
  get lines(): Step[] {
    const all = this.unfinished.text === '' ? this.kept : [...this.kept, this.unfinished];
    return all.map(({ at, text }) => ({
      at,
      text: stripVTControlCharacters(text)
        .replace(/(?!\t)\p{Cc}/gu, ' ')
        .trimEnd(),
    }));
  }

  get omittedLines(): number {
    return this.finishedLines - this.kept.length;
  }

  add(chunk: Buffer): void {
    this.log(chunk);
    const at = this.now();
    const texts = (this.unfinished.text + this.decoder.write(chunk)).split('\n');
    this.unfinished = { at, text: shortened(texts.pop() ?? '') };
    this.finishedLines += texts.length;
    const added = texts.slice(-LINES_MAX).map((text) => ({ at, text: shortened(text) }));
    this.kept = [...this.kept, ...added].slice(-LINES_MAX);
  }

  private log(chunk: Buffer): void {
    if (this.logBytesLeft < 0) return;
    appendFileSync(this.logFile, chunk.subarray(0, this.logBytesLeft));
    this.logBytesLeft -= chunk.length;
    if (this.logBytesLeft < 0)
      appendFileSync(this.logFile, `\nchaos: this log ends after ${LOG_MIB_MAX} MiB\n`);
  }
}

function shortened(text: string): string {
  return text.length > LINE_CHARS_MAX ? `${text.slice(0, LINE_CHARS_MAX)}…` : text;
}
