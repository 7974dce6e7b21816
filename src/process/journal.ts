import { fstatSync } from 'node:fs';
import { terminalLines } from '../config/savedText.js';

/** The syslog priority for a level of the log: 30 is info, 40 a warning, 50 an error. */
const PRIORITIES: Readonly<Record<number, number>> = { 10: 7, 20: 7, 30: 6, 40: 4, 50: 3, 60: 2 };

/** systemd names the journal's stream by device and inode, because children inherit the variable when they redirect. */
function isStderrJournal(): boolean {
  const stream = process.env['JOURNAL_STREAM'];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(2, { bigint: true });
  return stream === `${dev}:${ino}`;
}

const isJournal = isStderrJournal();

/** Prefixes each line with its priority if stderr is the journal of systemd, which removes the prefix again. */
export function withPriority(level: number, lines: string): string {
  return isJournal ? lines.replaceAll(/(?<=^|\n)(?=[^\n])/g, `<${PRIORITIES[level] ?? 6}>`) : lines;
}

/** Writes the error that ends a command to stderr. */
export function printError(text: string): void {
  process.stderr.write(withPriority(50, `${process.stderr.isTTY ? terminalLines(text) : text}\n`));
}
