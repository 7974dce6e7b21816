import { fork, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { atEnd } from '../../cluster/cluster.js';
import type { Job, Measurement } from './generator.js';

const program = fileURLToPath(new URL('generator.ts', import.meta.url));

/** The parent's handle on the load generator. */
export class LoadProcess {
  private constructor(private readonly child: ChildProcess) {}

  static start(): LoadProcess {
    // V8 would discard optimized code in an idle process, and all systems would be measured by a slow client.
    const execArgv = ['--no-memory-reducer', '--import', 'tsx'];
    const child = fork(program, { execArgv, detached: true });
    atEnd(() => child.kill());
    return new LoadProcess(child);
  }

  /** @throws Error when a connection fails, or the generator ends */
  measure(job: Job): Promise<Measurement> {
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error('the load generator has ended'));
      this.child.once('exit', onExit);
      this.child.once('message', (answer: Measurement | { error: string }) => {
        this.child.off('exit', onExit);
        if ('error' in answer) reject(new Error(answer.error));
        else resolve(answer);
      });
      this.child.send(job);
    });
  }
}
