import { join } from 'node:path';
import { Program } from '../cluster/program.js';
import { SKIPPED } from '../etcd/installation.js';
import { commandOf } from './plan.js';

const MAIN = join(import.meta.dirname, 'main.ts');

/** Lists of flags of the harness, and how many of them run at the same time. */
interface Stage {
  readonly runs: IterableIterator<readonly string[]>;
  readonly jobs: number;
}

/**
 * Runs each list of flags in a process of its own, so that a failure cannot affect the next run.
 * Prints the last line of each run, and all output of a run that fails.
 *
 * @param limitMs a run that takes longer is stopped, and has failed
 * @returns the exit code
 */
export async function runBatch(stages: readonly Stage[], limitMs?: number): Promise<number> {
  const counts = { passed: 0, skipped: 0, FAILED: 0 };
  const failures: string[] = [];
  const running = new Set<Program>();
  const interrupted = new AbortController();
  const wasInterrupted = (): boolean => interrupted.signal.aborted;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => {
      interrupted.abort();
      // Each run removes its own servers and mounts.
      for (const program of running) program.signal('SIGTERM');
    });
  const work = async (runs: Stage['runs']): Promise<void> => {
    for (const args of runs) {
      if (wasInterrupted()) return;
      const startedAt = performance.now();
      const program = new Program([process.execPath, ...process.execArgv, MAIN, ...args]);
      running.add(program);
      const stop = (): void => {
        console.log(`stopping after ${limitMs} ms: ${commandOf(args)}`);
        program.signal('SIGTERM');
      };
      const timer = limitMs === undefined ? undefined : setTimeout(stop, limitMs);
      const status = await program.closed;
      clearTimeout(timer);
      running.delete(program);
      if (wasInterrupted()) return;
      const result = status === 0 ? 'passed' : status === SKIPPED ? 'skipped' : 'FAILED';
      counts[result] += 1;
      if (result === 'FAILED') failures.push(`to repeat: ${commandOf(args)}\n`);
      const output =
        result === 'FAILED' ? program.stdout + program.stderr : program.stdout.trim().split('\n').at(-1);
      const seconds = Math.round((performance.now() - startedAt) / 1_000);
      console.log(`${result} in ${seconds} s: ${commandOf(args)}\n${output?.replace(/^/gm, '    ') ?? ''}`);
    }
  };
  for (const { runs, jobs } of stages) await Promise.all(Array.from({ length: jobs }, () => work(runs)));
  console.log(
    `${failures.join('')}runs that passed: ${counts.passed}, failed: ${counts.FAILED}, were skipped: ${counts.skipped}`,
  );
  if (wasInterrupted()) return 130;
  if (counts.FAILED > 0) return 1;
  return counts.passed === 0 ? SKIPPED : 0;
}
