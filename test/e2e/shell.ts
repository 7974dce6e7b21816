import { join } from 'node:path';
import { Program, surfstoreCommand, type ProgramOptions } from '../../lab/cluster/program.js';

/** Runs a shell script in which `surfstore`, or `"${main[@]}"`, is the product; `onTerminal` gives it a terminal. */
export async function runScript(script: string, options: ProgramOptions, onTerminal = false) {
  const terminal = ['python3', '-B', join(import.meta.dirname, 'python', 'terminal.py')];
  const shell = ['bash', '-c', `main=("$@"); surfstore() { "\${main[@]}" "$@"; }; ${script}`, 'bash'];
  const program = new Program([...(onTerminal ? terminal : []), ...shell, ...surfstoreCommand], options);
  return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
}
