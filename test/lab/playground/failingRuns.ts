import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan, type RunResult } from '../../../lab/sim/run.js';
import { pinnedPlan } from '../sim/pinnedPlan.js';

const root = join(import.meta.dirname, '..', '..', '..');
const SEEDS = 40;

/** The run of the first seed that shows a bug. */
export async function failingRun(bug: string): Promise<RunResult> {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const plan = pinnedPlan(seed, { servers: 5, chaosMs: 8_000 });
    const result = await runPlan(plan, { checkHistory: checkClientHistory, bug });
    if (result.violation !== null) return result;
  }
  throw new Error(`no seed of ${SEEDS} shows ${bug}`);
}

/** The output of `npm run sim` for servers with a bug, and the link to the run that it prints. */
export function simulateBug(
  bug: string,
  ...flags: readonly string[]
): Promise<{ code: number; stdout: string; link: string }> {
  const args = [join(root, 'dist', 'lab', 'sim', 'main.js'), '--bug', bug, '--servers', '5', ...flags];
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: root }, (error, stdout) =>
      resolve({
        code: typeof error?.code === 'number' ? error.code : 0,
        stdout,
        link: /file:\S+(#s1\.\S+)/.exec(stdout)?.[1] ?? '',
      }),
    );
  });
}
