import { chmodSync, closeSync, openSync, readFileSync, readSync, statSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { wordsOf } from './template.js';

const HEAD_BYTES = 1_024;
const EXECUTABLE = 0o100;
/** The first bytes of a program for Linux, and for macOS. */
const MAGIC_NUMBERS = ['7f454c46', 'cffaedfe', 'cafebabe'];

/** The defects that a zip file or Windows can introduce into a file that is meant to be run. */
interface Flaws {
  readonly isNotExecutable: boolean;
  /** Windows line ends, a byte order mark or UTF-16: no shell runs it. */
  readonly isWindowsText: boolean;
}

/** Fixes those defects in a script or program in the copy of a submission. */
export function fixScript(file: Buffer): void {
  const { isNotExecutable, isWindowsText } = flawsOf(file);
  if (isWindowsText) writeFileSync(file, plainScript(readFileSync(file)).replaceAll('\r\n', '\n'), 'latin1');
  if (isNotExecutable) chmodSync(file, statSync(file).mode | EXECUTABLE);
}

/** A sentence for each flaw that keeps a script named in the start line from running. */
export function scriptAdvice(start: string, cwd: string): string[] {
  return [...new Set(wordsOf(start))].flatMap((word) => {
    const { isNotExecutable, isWindowsText } = flawsIfAny(resolve(cwd, word));
    return [
      ...(isWindowsText && !word.endsWith('.py')
        ? [`${word} was saved for Windows: save it as UTF-8 without a byte order mark, with LF line ends.`]
        : []),
      ...(isNotExecutable && start.startsWith(word) ? [`${word} is not executable: chmod +x ${word}`] : []),
    ];
  });
}

/** Most words of a start line name no file. */
function flawsIfAny(path: string): Partial<Flaws> {
  try {
    return statSync(path).isFile() ? flawsOf(Buffer.from(path)) : {};
  } catch {
    return {};
  }
}

function flawsOf(file: Buffer): Flaws {
  const head = headOf(file);
  const text = plainScript(head);
  const isScript = text.startsWith('#!') || /\.(?:ba)?sh$/i.test(file.toString());
  const isProgram = MAGIC_NUMBERS.includes(head.toString('hex', 0, 4));
  // Only the first line decides: an archive may follow a valid script.
  const [firstLine = ''] = text.split('\n');
  const isPlain = head.toString('latin1').startsWith(/^[ -~]*/.exec(firstLine)?.[0] ?? '');
  return {
    isNotExecutable: (isScript || isProgram) && (statSync(file).mode & EXECUTABLE) === 0,
    isWindowsText: isScript && (firstLine.endsWith('\r') || !isPlain),
  };
}

/** The bytes of a script as Latin-1, without a byte order mark. UTF-16 becomes UTF-8, since it must not cost points. */
function plainScript(bytes: Buffer): string {
  const zeroAt = bytes.subarray(0, 4).indexOf(0);
  const plain =
    zeroAt < 0
      ? bytes
      : Buffer.from(new TextDecoder(zeroAt % 2 === 1 ? 'utf-16le' : 'utf-16be').decode(bytes));
  return plain.toString('latin1').replace(/^\xef\xbb\xbf/, '');
}

function headOf(file: Buffer): Buffer {
  const descriptor = openSync(file, 'r');
  try {
    const bytes = Buffer.alloc(HEAD_BYTES);
    return bytes.subarray(0, readSync(descriptor, bytes));
  } finally {
    closeSync(descriptor);
  }
}
