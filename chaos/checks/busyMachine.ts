import type { CheckResult, RunMs } from '../../lab/kit/runRecord.js';
import type { Attempt } from '../clients/attempts.js';
import { duration } from '../format.js';
import { asExpected } from './asExpected.js';
import { blockedCalls } from './blockedCalls.js';
import { callsAnswered, GIVEN_UP_MS } from './callsAnswered.js';
import type { Check, RunFacts } from './facts.js';
import { leaderInTime, oneLeaderAtATime } from './leaders.js';

/** No expectation waits longer than this on an idle machine. */
const EXPECTATION_MS = 6_500;
/** A shorter stall costs no leader its followers, and so does not change the course of a scenario. */
const DISRUPTION_MS = 500;

/** The machine on which the monkey runs. */
interface Machine {
  /** For how long it ran none of our processes between these moments. */
  stalledMs(from: RunMs, to: RunMs): number;
  measureAllowance(): Promise<number>;
}

/** A check that a delay can fail. */
interface TimedCheck {
  readonly check: Check;
  /** The facts of the check, corrected for the stalls of the machine. */
  readonly withoutStalls: (facts: RunFacts, machine: Machine) => Partial<RunFacts>;
}

const timedChecks: readonly TimedCheck[] = [
  {
    check: leaderInTime,
    withoutStalls: ({ gaps }, machine) => ({
      gaps: gaps.map((gap) => ({
        ...gap,
        endedAt: gap.endedAt - machine.stalledMs(gap.neededAt, gap.endedAt),
      })),
    }),
  },
  { check: callsAnswered, withoutStalls: attemptsWithoutStalls },
  { check: blockedCalls, withoutStalls: attemptsWithoutStalls },
  {
    check: oneLeaderAtATime,
    withoutStalls: ({ pollGapMs, endedAt }, machine) => ({
      pollGapMs: pollGapMs + machine.stalledMs(0, endedAt),
    }),
  },
  {
    check: asExpected,
    withoutStalls: ({ expectations, allowance }, machine) => ({
      expectations: expectations.filter(
        ({ at }) => machine.stalledMs(at - EXPECTATION_MS * allowance, at) < DISRUPTION_MS,
      ),
    }),
  },
];

/**
 * Names a stalled or busy machine beside each failed check that has a time limit. If the machine explains the whole
 * failure, the run has shown nothing about the servers, and the verdict is unknown. A wrong answer is never excused.
 */
export async function withBusyMachine(
  checks: readonly CheckResult[],
  facts: RunFacts,
  machine: Machine,
): Promise<readonly CheckResult[]> {
  if (checks.every(({ verdict }) => verdict !== 'fail')) return checks;
  const stalledMs = machine.stalledMs(0, facts.endedAt);
  const allowance = await machine.measureAllowance();
  if (stalledMs === 0 && allowance === 1) return checks;
  const cause =
    stalledMs > 0 ? `stalled for ${duration(stalledMs)}` : `is busy, and takes ${allowance} times as long`;
  const slow = { ...facts, allowance };
  const corrected = timedChecks.map(({ check, withoutStalls }) =>
    check({ ...slow, ...withoutStalls(slow, machine) }),
  );
  return checks.map((check) => {
    const verdict = corrected.find(({ name }) => name === check.name)?.verdict;
    if (check.verdict !== 'fail' || verdict === undefined) return check;
    return {
      ...check,
      verdict: verdict === 'fail' ? 'fail' : 'unknown',
      summary: `${check.summary} The machine ${cause}: run again when it has less to do.`,
    };
  });
}

/** Shortens each call by the stalls in it, and leaves out a failed call if too little of its time remains. */
function attemptsWithoutStalls(facts: RunFacts, machine: Machine): Partial<RunFacts> {
  const attempts = facts.attempts.flatMap((attempt): Attempt[] => {
    const { sentAt, endedAt, gaveResult } = attempt;
    const lostMs = machine.stalledMs(sentAt, endedAt ?? facts.endedAt);
    if (lostMs === 0 || endedAt === null) return [attempt];
    const hadTime = endedAt - lostMs - sentAt >= GIVEN_UP_MS;
    return gaveResult || hadTime ? [{ ...attempt, endedAt: endedAt - lostMs }] : [];
  });
  return { attempts };
}
