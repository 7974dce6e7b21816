import { spawnSync } from 'node:child_process';
import { until } from '../../../lab/cluster/waiting.js';

const HIDE_SHELL = `
import processes from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';
for (const name of ['spawn', 'spawnSync']) {
  const original = processes[name];
  processes[name] = (file, ...rest) => original(file === '/bin/sh' ? '/no/such/sh' : file, ...rest);
}
syncBuiltinESMExports();`;

/** Flags for Node.js with which a program finds no `/bin/sh`. */
export const withoutShell: readonly string[] = [
  '--import',
  `data:text/javascript,${encodeURIComponent(HIDE_SHELL)}`,
];

/** Waits until these processes have ended. Those that do not end are killed, and the test fails. */
export async function expectToEnd(pids: readonly number[]): Promise<void> {
  try {
    await until(`processes ${pids.join(', ')} have ended`, () => !pids.some(isRunning), 10_000);
  } finally {
    for (const pid of pids.filter(isRunning)) process.kill(pid, 'SIGKILL');
  }
}

/** An orphan stays a zombie in a container whose first process reaps none. */
function isRunning(pid: number): boolean {
  const { stdout } = spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' });
  return /^[^Z]/.test(stdout.trim());
}
