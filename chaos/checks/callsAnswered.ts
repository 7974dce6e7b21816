import { counted } from '../../src/util/format.js';
import { evidenceOf, wasAbandoned, type Attempt } from '../clients/attempts.js';
import type { CheckResult, RunMs, StatusSample } from '../../lab/kit/runRecord.js';
import { conditionsOf, type Conditions } from '../watch/conditions.js';
import type { RunFacts } from './facts.js';
import { isAcknowledged } from './nothingLost.js';
import { duration } from '../format.js';

/** A server that is the leader again so soon after it stopped may have refused the call in between. */
const SETTLED_MS = 1_000;
/** The number of calls to a leader that may fail for reasons that cannot be seen from outside. */
const TOLERATED_FAILURES = 2;
const TOLERATED_SHARE = 0.02;
/** The time limit of every second file client, and the deadline of a call on a key, even on a slow machine. */
export const GIVEN_UP_MS = 1_500;
/** A majority that was up for this long could have answered something. */
const ELECTED_MS = 6_000;

/**
 * Whether calls return results while there is a leader and a majority. Without this check, a server that answers
 * everything with a fault would pass. A call counts only if its server was the leader before and after it, and was
 * connected to a majority throughout.
 */
export function callsAnswered(facts: RunFacts): CheckResult {
  const name = 'calls are answered';
  const periods = conditionsOf(facts.serverCount, facts.faults, facts.endedAt);
  const ended = facts.attempts.filter(
    (attempt) => attempt.endedAt !== null && !wasAbandoned(attempt) && !wasGivenUpEarly(attempt, facts),
  );
  const eligible = ended
    .filter((attempt) => isAtSettledLeader(attempt, facts.samples, periods))
    .filter((attempt) => !isRefusedVersion(attempt, facts));
  const unanswered = eligible.filter(({ gaveResult }) => !gaveResult);
  const figures = `${counted(eligible.length, 'call')} to a leader with a majority`;
  const details = unanswered.map(attemptText);
  if (eligible.length === 0) {
    const couldServe = periods.some((period) => period.to - period.from > ELECTED_MS && period.hasMajority());
    if (ended.length === 0 || ended.some(({ gaveResult }) => gaveResult) || !couldServe)
      return { name, verdict: 'unknown', summary: undecidedText(ended), details };
    const summary = `None of ${counted(ended.length, 'call')} returned a result: ${ended[0]?.reason ?? 'no answer'}.`;
    return { name, verdict: 'fail', summary, details: ended.map(attemptText), evidence: evidenceOf(ended) };
  }
  if (unanswered.length > Math.max(TOLERATED_FAILURES, TOLERATED_SHARE * eligible.length)) {
    const summary = `${unanswered.length} of ${figures} returned no result: ${details[0] ?? ''}.`;
    return { name, verdict: 'fail', summary, details, evidence: evidenceOf(unanswered) };
  }
  const summary = `${eligible.length - unanswered.length} of ${figures} returned a result.`;
  return { name, verdict: 'pass', summary, details };
}

function undecidedText(ended: readonly Attempt[]): string {
  if (ended.length === 0) return 'No call completed.';
  const results = ended.filter(({ gaveResult }) => gaveResult).length;
  return (
    `${results} of ${counted(ended.length, 'call')} returned a result, but none can be checked: a call counts only if its server is the leader, with a majority up, ` +
    `from ${duration(SETTLED_MS)} before a call until ${duration(SETTLED_MS)} after it.`
  );
}

function isAtSettledLeader(
  { server, sentAt, endedAt }: Attempt,
  samples: readonly StatusSample[],
  periods: readonly Conditions[],
): boolean {
  if (endedAt === null) return false;
  const before = samples.findLast((sample) => sample.server === server && sample.at <= sentAt - SETTLED_MS);
  if (before === undefined || !leads(before)) return false;
  const from: RunMs = before.at;
  const to: RunMs = endedAt + SETTLED_MS;
  const lostLeadership = samples.some(
    (sample) => sample.server === server && sample.at > from && sample.at < to && !leads(sample),
  );
  if (lostLeadership) return false;
  return periods
    .filter((period) => period.from < endedAt + SETTLED_MS && period.to > sentAt - SETTLED_MS)
    .every((period) => period.hasMajority(period.servers, server));
}

/** A server of the assignment may refuse a version with a fault. It had reason to if another update took that version. */
function isRefusedVersion(
  { operation, answered, gaveResult, endedAt }: Attempt,
  { dialect, operations }: RunFacts,
): boolean {
  if (dialect === 'own' || gaveResult || !answered) return false;
  const update = operations.find(({ id }) => id === operation);
  if (update?.kind !== 'update') return false;
  return operations.some(
    (other) =>
      other !== update &&
      isAcknowledged(other) &&
      other.file === update.file &&
      other.version >= update.version &&
      other.invokedAt <= (endedAt ?? Infinity),
  );
}

/**
 * Whether the call ran into a limit of the monkey's own choosing, and a result might have come later: the machine is
 * slow, or a more patient client had to wait as long for its result at the same time. The check "blocked calls finish"
 * decides how long is too long.
 */
function wasGivenUpEarly(attempt: Attempt, { allowance, attempts }: RunFacts): boolean {
  const waitedMs = attempt.gaveUpAfterMs ?? lengthOf(attempt);
  if (attempt.gaveResult || waitedMs < GIVEN_UP_MS) return false;
  if (waitedMs < GIVEN_UP_MS * allowance) return true;
  const limitMs = attempt.gaveUpAfterMs ?? attempt.deadlineMs ?? Infinity;
  return attempts.some(
    (other) =>
      other.gaveResult &&
      other.server === attempt.server &&
      lengthOf(other) >= limitMs &&
      other.sentAt < attempt.sentAt + waitedMs &&
      other.sentAt + lengthOf(other) > attempt.sentAt,
  );
}

function lengthOf({ sentAt, endedAt }: Attempt): number {
  return (endedAt ?? sentAt) - sentAt;
}

function leads({ role, crashed }: StatusSample): boolean {
  return role === 'leader' && !crashed;
}

function attemptText({ operation, server, sentAt, endedAt, reason = 'no result' }: Attempt): string {
  const took = endedAt === null ? 'never ended' : `ended after ${duration(endedAt - sentAt)}`;
  return `the call of operation #${operation} at server ${server}, sent at ${duration(sentAt)}, ${took}: ${reason}`;
}
