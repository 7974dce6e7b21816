import { execFile } from 'node:child_process';
import type { Killer } from './mutation.js';

/** How a run of tests ended. `broken`: no test has run, so nothing has been shown. */
export type Verdict =
  { readonly kind: 'passed' } | { readonly kind: 'failed' | 'broken'; readonly by: string };

/** A mutant may wait or loop for ever. Its tests then fail by these limits, which the unchanged tree must meet. */
const TEST_LIMIT_MS = 60_000;
const PROCESS_LIMIT_MS = 120_000;

/** Without `.mocharc.json`, whose options for Node.js would cost a second process. */
const MOCHA = [
  ...['--import', './test/support/loader.mjs', '--single-threaded-gc', 'node_modules/mocha/bin/mocha.js'],
  ...['--no-config', '--reporter', 'json-stream'],
  ...['--require', './test/support/engine.ts', '--require', './test/support/idleClock.ts'],
  ...['--timeout', String(TEST_LIMIT_MS), '--bail', '--exit', '--fail-zero'],
];

/** Runs the tests in a copy of the tree, until the first one fails. */
export function runKiller({ file, grep }: Killer, cwd: string): Promise<Verdict> {
  const args = [...MOCHA, ...(grep === undefined ? [] : ['--fgrep', grep]), file];
  const options = { cwd, timeout: PROCESS_LIMIT_MS, killSignal: 'SIGKILL', maxBuffer: Infinity } as const;
  return new Promise((resolve) => {
    const child = execFile(process.execPath, args, options, (error, stdout, stderr) => {
      process.off('exit', kill);
      if (error === null) resolve({ kind: 'passed' });
      else if (error.signal === 'SIGKILL' && error.killed !== true)
        resolve({ kind: 'broken', by: 'another process has killed the tests' });
      else resolve(readFailure(stdout, stderr));
    });
    const kill = (): void => void child.kill('SIGKILL');
    process.once('exit', kill);
  });
}

/** The reporter writes one JSON array per line; what the tests print is in between. */
function readFailure(stdout: string, stderr: string): Verdict {
  const failure = /^\["fail",(\{.*\})\]$/m.exec(stdout)?.[1];
  if (failure !== undefined) {
    const { title, err = '' } = JSON.parse(failure) as { title: string; err?: string };
    return { kind: 'failed', by: err.startsWith('Timeout of') ? `${title} (timed out)` : title };
  }
  const hasStarted = /^\["start",\{"total":[1-9]/m.test(stdout);
  if (hasStarted) return { kind: 'failed', by: 'the tests crashed or never ended' };
  return { kind: 'broken', by: /\w*(?:Error|Violation)\b.*/.exec(stderr)?.[0] ?? 'no test has run' };
}
