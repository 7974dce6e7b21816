import type { CheckResult, RunMs } from '../../lab/kit/runRecord.js';
import { duration } from '../format.js';
import type { RunFacts } from './facts.js';
import { leaderInTime } from './leaders.js';

/** The machine on which the monkey runs. */
interface Machine {
  /** For how long it ran none of our processes between these moments. */
  stalledMs(from: RunMs, to: RunMs): number;
  measureAllowance(): Promise<number>;
}

/**
 * Names a stalled or busy machine beside a late election. If the machine explains the whole delay, the run has shown
 * nothing about the servers, and the verdict is unknown.
 */
export async function withBusyMachine(
  checks: readonly CheckResult[],
  facts: RunFacts,
  machine: Machine,
): Promise<readonly CheckResult[]> {
  const { name, verdict } = leaderInTime(facts);
  if (verdict !== 'fail') return checks;
  let stalledMs = 0;
  const gaps = facts.gaps.map((gap) => {
    const lostMs = machine.stalledMs(gap.neededAt, gap.endedAt);
    stalledMs += lostMs;
    return { ...gap, endedAt: gap.endedAt - lostMs };
  });
  const allowance = await machine.measureAllowance();
  if (stalledMs === 0 && allowance === 1) return checks;
  const cause =
    stalledMs > 0 ? `stalled for ${duration(stalledMs)}` : `is busy, and takes ${allowance} times as long`;
  const isExplained = leaderInTime({ ...facts, gaps, allowance }).verdict !== 'fail';
  return checks.map((check) =>
    check.name === name
      ? {
          ...check,
          verdict: isExplained ? 'unknown' : 'fail',
          summary: `${check.summary} The machine ${cause}: run again when it has less to do.`,
        }
      : check,
  );
}
