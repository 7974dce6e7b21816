// Standard input and output that report every failure. Node.js ignores a short write to a file, reads a directory or a
// block device as empty, and discards what is written to those.
import { createReadStream, fstatSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Readable } from 'node:stream';

/**
 * What a process does when its output cannot be written:
 * - `result`: it fails, unless the reader has only closed the pipe. Then it finishes its work, so that the exit code still
 *   tells the outcome.
 * - `comparison`: as `result`, but it fails with exit code 2, because 1 means a difference.
 * - `stream`: printing is its work, so it ends successfully with its reader, as in `surfstore watch | head`.
 * - `optional`: it continues, as servers do.
 */
type OutputRole = 'result' | 'comparison' | 'stream' | 'optional';

let role: OutputRole = 'result';

export function treatOutputAs(newRole: OutputRole): void {
  role = newRole;
}

/** To be called before anything is printed. @param failure the exit code if the output cannot be written */
export function watchOutput(failure = 1): void {
  const stdout: NodeJS.WritableStream = process.stdout;
  if (!(stdout instanceof Socket))
    process.stdout._write = (chunk: Buffer, _encoding, done) => {
      try {
        writeFileSync(1, chunk);
      } catch (error) {
        onError(error as Error);
      }
      done();
    };
  stdout.on('error', onError);
  // This error cannot be reported anywhere.
  process.stderr.on('error', () => undefined);

  function onError({ code, message }: NodeJS.ErrnoException): void {
    if (code === 'EPIPE' && role === 'stream') process.exit(0);
    if (code === 'EPIPE' || role === 'optional') return;
    process.stderr.write(`surfstore: cannot write the answer to stdout: ${message}\n`);
    process.exit(role === 'comparison' ? 2 : failure);
  }
}

export function standardInput(): Readable {
  const status = fstatSync(0);
  return status.isDirectory() || status.isBlockDevice() ? createReadStream('', { fd: 0 }) : process.stdin;
}
