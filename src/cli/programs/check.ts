// Runs the command of `run --check` again and again, and says when the health of the program changes.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { timerMs } from '../../client/cluster/operation.js';
import { messageOf } from '../../util/errors.js';
import { type Ending, endingText } from '../data/child/childCommand.js';

const PAUSE_MS = 1_000;
/** A program that is starting is checked more often, because it is not registered yet. */
const STARTING_PAUSE_MS = 250;
/** Runs the check `$1`. Descriptor 3 is closed if this process dies, and a check that hangs is then killed too. */
const GUARDED_CHECK = `{ read _ <&3; kill -KILL 0; } &
/bin/sh -c "$1" 3<&-; code=$?
kill $!; wait $! 2>/dev/null; exit $code`;

export interface CheckRules {
  /** A line for the shell. */
  readonly check: string;
  /** The milliseconds that one check may take, and that a program may take to pass its first check. */
  readonly checkTimeout: number;
  /** The milliseconds for which the check must keep passing until the program is proven. */
  readonly trial: number;
}

export type Health =
  { readonly state: 'passing' | 'proven' } | { readonly state: 'failing'; readonly problem: string };

/** Reports each change in the health of a program that has just been started, until the signal is aborted. */
export async function followHealth(
  rules: CheckRules,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
  onChange: (health: Health) => void,
): Promise<void> {
  let state: Health['state'] | 'starting' = 'starting';
  let changedAt = performance.now();
  const enter = (health: Health): Health['state'] => {
    changedAt = performance.now();
    onChange(health);
    return health.state;
  };
  for (;;) {
    const problem = await runCheck(rules, env, signal);
    if (signal.aborted) return;
    const elapsedMs = performance.now() - changedAt;
    if (problem !== undefined) {
      const mayBeStarting = state === 'starting' && elapsedMs < rules.checkTimeout;
      if (!mayBeStarting && state !== 'failing') state = enter({ state: 'failing', problem });
    } else if (state === 'starting' || state === 'failing') state = enter({ state: 'passing' });
    else if (state === 'passing' && elapsedMs >= rules.trial) state = enter({ state: 'proven' });
    const usualMs = state === 'starting' ? STARTING_PAUSE_MS : PAUSE_MS;
    const pauseMs = state === 'passing' ? Math.min(usualMs, rules.trial) : usualMs;
    if (await sleep(pauseMs, false, { signal }).catch(() => true)) return;
  }
}

/** Resolves to why the check has failed, if it has. Its process group does not outlive it. */
async function runCheck(
  { check, checkTimeout }: CheckRules,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    const child = spawn('/bin/sh', ['-c', GUARDED_CHECK, 'sh', check], {
      env,
      stdio: ['ignore', 'ignore', 'inherit', 'pipe'],
      detached: true,
    });
    const limit = { isReached: false };
    const kill = (): void => killGroup(child.pid);
    const timer = setTimeout(() => {
      limit.isReached = true;
      kill();
    }, timerMs(checkTimeout));
    try {
      const [code, name] = (await once(child, 'exit', { signal })) as [number | null, NodeJS.Signals];
      const ending: Ending = code ?? name;
      if (limit.isReached) return 'the check has not ended within --check-timeout';
      return ending === 0 ? undefined : `the check has ${endingText(ending)}`;
    } finally {
      clearTimeout(timer);
      kill();
    }
  } catch (error) {
    return `the check cannot be started: ${messageOf(error)}`;
  }
}

function killGroup(leader: number | undefined): void {
  try {
    if (leader !== undefined) process.kill(-leader, 'SIGKILL');
  } catch {
    // All its processes have ended.
  }
}
