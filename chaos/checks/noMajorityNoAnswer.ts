import { counted } from '../../src/util/format.js';
import type { Attempt } from '../clients/attempts.js';
import type { CheckResult, FaultSpan } from '../../lab/kit/runRecord.js';
import { conditionsOf, type Conditions } from '../watch/conditions.js';
import type { RunFacts } from './facts.js';
import { duration } from '../format.js';

/** After a fault took effect, messages that were in flight may still arrive. */
const IN_FLIGHT_MS = 100;

/**
 * Whether no server returned a result while it could not reach a majority. That covers updates, reads and refused
 * versions, since only a majority knows that a version is wrong. Key/value calls have a deadline, and may end in an
 * error.
 */
export function noMajorityNoAnswer(facts: RunFacts): CheckResult {
  const name = 'nothing is answered without a majority';
  const periods = conditionsOf(facts.serverCount, facts.faults.flatMap(certain), facts.endedAt);
  const periodsWithMinority = periods.filter((period) =>
    period.servers.some((server) => lacksMajority(period, server)),
  );
  const asked = facts.attempts.filter((attempt) =>
    periodsWithMinority.some((period) => wasSentIn(attempt, period)),
  );
  const answered = asked.filter(
    (attempt) =>
      attempt.gaveResult &&
      periodsWithMinority.some((period) => wasSentIn(attempt, period) && hasEndedIn(attempt, period)),
  );
  if (answered.length > 0) {
    const details = answered.map(answerText);
    const summary = `${counted(answered.length, 'call')} got a result from a server without a majority: ${details[0] ?? ''}.`;
    const operations = [...new Set(answered.map(({ operation }) => operation))].slice(0, 3);
    return { name, verdict: 'fail', summary, details, operations };
  }
  if (asked.length === 0)
    return {
      name,
      verdict: 'unknown',
      exercised: false,
      summary: 'No call was sent to a server without a majority.',
      details: [],
    };
  const summary = `${counted(asked.length, 'call')} went to a server without a majority, and none got a result while the majority was missing.`;
  return { name, verdict: 'pass', summary, details: [] };
}

/** The time during which the fault certainly had its effect; nothing if that is not known. */
function certain(span: FaultSpan): FaultSpan[] {
  const { heldFrom, heldTo } = span;
  if (heldFrom === undefined) return [];
  return [{ ...span, startedAt: heldFrom + IN_FLIGHT_MS, endedAt: heldTo ?? span.endedAt }].filter(
    ({ startedAt, endedAt }) => endedAt === null || endedAt > startedAt,
  );
}

/** Whether fewer than a majority can exchange messages with this running server. */
function lacksMajority(period: Conditions, server: number): boolean {
  if (!period.isUp(server)) return false;
  const partners = period.servers.filter(
    (other) => other === server || period.hears(other, server) || period.hears(server, other),
  );
  return partners.length < period.majority;
}

function wasSentIn({ server, sentAt }: Attempt, period: Conditions): boolean {
  return sentAt >= period.from && sentAt < period.to && lacksMajority(period, server);
}

function hasEndedIn({ endedAt }: Attempt, period: Conditions): boolean {
  return endedAt !== null && endedAt <= period.to;
}

function answerText({ operation, server, sentAt, endedAt }: Attempt): string {
  const after = endedAt === null ? '' : `, ${duration(endedAt - sentAt)} after the call`;
  return `server ${server} answered operation #${operation} at ${duration(endedAt ?? sentAt)}${after}`;
}
