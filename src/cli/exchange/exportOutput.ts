// An export that fails must not vanish from a pipe: the last line of another export would make the whole input seem
// complete, and `kv import --delete-missing` would delete the keys of the failed one.
import { once } from 'node:events';
import { fstatSync } from 'node:fs';
import { treatOutputAs } from '../../process/stdio.js';
import { printJsonLines } from '../shared/command.js';
import { END_LINE, FAILURE_LINE } from './keyFormats.js';

/** The output of the running export, until that is complete. */
let unfinished: { isLineOpen: boolean } | undefined;

/** To be called before the arguments are parsed, which may fail too. */
export function expectExport(): void {
  unfinished = process.stdout.isTTY ? undefined : { isLineOpen: false };
}

/**
 * Writes the brace of the first line in advance. From then on the output ends within a line until it is complete, so an
 * import also refuses the output of a process that was killed.
 */
export function beginExport(): void {
  if (unfinished === undefined || isMergedWithStderr()) return;
  unfinished.isLineOpen = true;
  process.stdout.write('{');
}

export async function printExport(lines: readonly object[]): Promise<void> {
  treatOutputAs('stream');
  const { stdout } = process;
  if (unfinished?.isLineOpen !== true) await printJsonLines([...lines, END_LINE]);
  else {
    for (const line of lines) if (!stdout.write(`${restOf(line)}{`)) await once(stdout, 'drain');
    stdout.write(restOf(END_LINE));
  }
  unfinished = undefined;
}

/** To be called after every command that has ended with an error, or with its help. */
export function endExport(hasFailed: boolean): void {
  if (unfinished !== undefined && hasFailed)
    process.stdout.write((unfinished.isLineOpen ? '' : '{') + restOf(FAILURE_LINE));
  unfinished = undefined;
}

function restOf(line: object): string {
  return `${JSON.stringify(line).slice(1)}\n`;
}

/** A warning would then be written into the open line. */
function isMergedWithStderr(): boolean {
  const output = fstatSync(1);
  const errors = fstatSync(2);
  return output.dev === errors.dev && output.ino === errors.ino;
}
