import { spawn, type ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';

/**
 * Runs a command when this process ends, even by SIGKILL, which no exit handler sees. A shell waits for the end of a
 * pipe that only this process holds open. It has its own session, so the signals of a terminal do not reach it.
 */
export class Watchdog {
  private readonly shell: ChildProcess;

  /** @param command a program or a builtin of the shell, and its arguments */
  constructor(command: readonly string[], stdout: 'ignore' | 'inherit' = 'ignore') {
    this.shell = spawn('/bin/sh', ['-c', 'read -r line; "$@"', 'watchdog', ...command], {
      cwd: '/',
      detached: true,
      stdio: ['pipe', stdout, 'ignore'],
    });
    // A system without a shell has only the exit handlers.
    this.shell.on('error', () => undefined);
    this.shell.unref();
    (this.shell.stdin as Socket | null)?.unref();
  }

  /** Ends the watchdog without running its command. */
  dismiss(): void {
    if (this.shell.pid !== undefined) this.shell.kill('SIGKILL');
  }
}
