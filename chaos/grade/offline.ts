import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { killAtExit } from '../../lab/kit/processes/killAtExit.js';
import { offlineCommand } from './subject/confinement.js';

/** Set for the grader that runs without a network, so that it does not restart itself again. */
const MARK = 'SURFSTORE_GRADE_OFFLINE';

/**
 * Runs the same command again with no network but loopback: the grader needs no more, and the servers that it starts
 * get no more.
 *
 * @returns its exit code; undefined: this is that run, or the system does not allow it
 */
export async function rerunOffline(): Promise<number | undefined> {
  if (process.env[MARK] !== undefined || process.platform !== 'linux') return undefined;
  const [program, ...words] = offlineCommand() ?? [];
  if (program === undefined) return undefined;
  const args = [...words, process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const child = spawn(program, args, { stdio: 'inherit', env: { ...process.env, [MARK]: '1' } });
  const watchdog = child.pid === undefined ? undefined : killAtExit(child.pid);
  // A terminal sends Ctrl-C to the child directly; signals sent to this process alone are forwarded.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => {
      if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal);
    });
  const [code] = (await once(child, 'exit')) as [number | null];
  watchdog?.dismiss();
  return code ?? 1;
}
