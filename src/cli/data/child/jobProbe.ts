import { spawn } from 'node:child_process';

/**
 * Tells a signal to this process from a signal to its whole process group, such as Ctrl-C, which must not be forwarded
 * a second time. Node does not reveal the difference, so an idle child in the same group shows it by dying.
 */
export class JobProbe {
  private end = startProbe();

  /** Whether the signal that this process has just received went to the whole group. */
  async hasReceived(signal: NodeJS.Signals): Promise<boolean> {
    const ended = this.end();
    this.end = startProbe();
    return (await ended) === signal;
  }

  close(): void {
    void this.end();
  }
}

/** Returns a function that ends the child, and resolves to the signal that had killed it, if any. */
function startProbe(): () => Promise<NodeJS.Signals | null> {
  const child = spawn('/bin/sh', ['-c', 'ulimit -c 0; read line'], { stdio: ['pipe', 'ignore', 'ignore'] });
  const ended = new Promise<NodeJS.Signals | null>((resolve) => {
    child.once('error', () => resolve(null)).once('exit', (_code, signal) => resolve(signal));
  });
  return () => {
    child.stdin.destroy();
    return ended;
  };
}
