import { spawnSync } from 'node:child_process';

/** The machine lacks something that a run needs, or the servers evade its observation, so the run says nothing about what it was to test. */
export class MachineError extends Error {
  override readonly name = 'MachineError';
}

/**
 * @param user what needs them, for the message
 * @param programs those that it needs besides the shell
 * @throws MachineError if there is no POSIX shell, or one of the programs is missing
 */
export function requireShell(user: string, ...programs: readonly string[]): void {
  const run = (line: string): ReturnType<typeof spawnSync> =>
    spawnSync('/bin/sh', ['-c', line], { stdio: 'ignore' });
  const { error } = run(':');
  if (error !== undefined)
    throw new MachineError(
      `${user} needs /bin/sh, which cannot be run here (${error.message}): on Windows, use WSL`,
    );
  const missing = programs.find((program) => run(`command -v ${program}`).status !== 0);
  if (missing !== undefined) throw new MachineError(`${user} needs ${missing}: install it, or correct PATH`);
}
