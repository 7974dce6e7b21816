import { counted } from '../../src/util/format.js';
import { evidenceOf, wasAbandoned, type Attempt } from '../clients/attempts.js';
import type { CheckResult, RunMs } from '../../lab/kit/runRecord.js';
import { conditionsOf, type Conditions } from '../watch/conditions.js';
import type { RunFacts } from './facts.js';
import { duration } from '../format.js';

/** How long a call may still wait after a majority is back. */
const ANSWER_MS = 5_000;
/** The time that the answer and its measurement may take on a busy machine. */
const SLACK_MS = 500;
/** A call that waited longer than this without a majority was blocked. */
const BLOCKED_MS = 500;
/** A call that was to be answered within a deadline may be this much late. */
const LATE_MS = 2_000;

interface CallWait {
  readonly attempt: Attempt;
  /** How long it waited while its server had no majority. */
  readonly blockedMs: number;
  /** The longest uninterrupted wait while its server was part of a connected majority. */
  readonly servedMs: number;
  /** The last such wait: how long after the majority was back the wait ended. */
  readonly afterMs: number;
}

/**
 * Whether every call that waited was answered within 5 s of a majority being back, provided that its server stayed up
 * and was part of that majority. Any answer counts, including a fault: only a call that is never answered fails the
 * check. A call with a deadline must be answered by then, with or without a majority, unless the process is paused or
 * killed.
 */
export function blockedCalls(facts: RunFacts): CheckResult {
  const name = 'blocked calls finish';
  const periods = conditionsOf(facts.serverCount, facts.faults, facts.endedAt);
  const inMajority = new Map(periods.map((period) => [period, membersOf(period)] as const));
  const unlimited = facts.attempts.filter(({ deadlineMs }) => deadlineMs === undefined);
  const waited = unlimited.map((attempt) => waitedBy(attempt, inMajority, facts.endedAt));
  const forgotten = waited.filter(({ servedMs }) => servedMs > ANSWER_MS * facts.allowance + SLACK_MS);
  const late = facts.attempts.filter((attempt) => isLate(attempt, facts));
  const blocked = waited.filter(({ blockedMs }) => blockedMs > BLOCKED_MS);
  const details = [...forgotten.map(waitText), ...late.map((attempt) => lateText(attempt, facts))];
  if (details.length > 0) {
    const summary = `${counted(details.length, 'call')} got no answer in time: ${details[0] ?? ''}.`;
    const evidence = evidenceOf([...forgotten.map(({ attempt }) => attempt), ...late]);
    return { name, verdict: 'fail', summary, details, evidence };
  }
  if (blocked.length === 0)
    return {
      name,
      verdict: 'unknown',
      exercised: false,
      summary: 'No call had to wait for a majority.',
      details: [],
    };
  const answered = blocked.filter(({ attempt }) => attempt.answered);
  const longestMs = Math.max(0, ...answered.map(({ afterMs }) => afterMs));
  const longestWaitMs = Math.max(...blocked.map(({ blockedMs }) => blockedMs));
  const summary =
    `${counted(blocked.length, 'call')} waited for a majority, up to ${duration(longestWaitMs)}; ` +
    `${answered.length} of them got an answer, at most ${duration(longestMs)} after the majority was back. In any other case the client gave up or the connection broke.`;
  return { name, verdict: 'pass', summary, details: [] };
}

function membersOf(period: Conditions): ReadonlySet<number> {
  return new Set(period.servers.filter((server) => period.hasMajority(period.servers, server)));
}

function waitedBy(
  attempt: Attempt,
  inMajority: ReadonlyMap<Conditions, ReadonlySet<number>>,
  end: RunMs,
): CallWait {
  let blockedMs = 0;
  let servedMs = 0;
  let afterMs = 0;
  for (const [period, members] of inMajority) {
    const ms = Math.min(period.to, attempt.endedAt ?? end) - Math.max(period.from, attempt.sentAt);
    if (ms <= 0) continue;
    if (members.has(attempt.server)) {
      afterMs += ms;
      servedMs = Math.max(servedMs, afterMs);
    } else {
      blockedMs += ms;
      afterMs = 0;
    }
  }
  return { attempt, blockedMs, servedMs, afterMs };
}

/** Whether a call missed its deadline. A server that was paused or killed in the meantime is exempt. */
function isLate(attempt: Attempt, { faults, endedAt, allowance }: RunFacts): boolean {
  const { server, sentAt, deadlineMs } = attempt;
  const until = attempt.endedAt ?? endedAt;
  if (deadlineMs === undefined || wasAbandoned(attempt)) return false;
  if (until - sentAt <= deadlineMs + LATE_MS * allowance) return false;
  return !faults.some(
    (fault) =>
      fault.server === server &&
      (fault.kind === 'pause' || fault.kind === 'kill') &&
      fault.startedAt < until &&
      (fault.endedAt ?? endedAt) > sentAt,
  );
}

function lateText({ operation, server, sentAt, endedAt, deadlineMs = 0 }: Attempt, facts: RunFacts): string {
  const waitedMs = (endedAt ?? facts.endedAt) - sentAt;
  return `the call of operation #${operation} at server ${server}, sent at ${duration(sentAt)}, waited ${duration(waitedMs)} though it had a deadline of ${duration(deadlineMs)}`;
}

function waitText({ attempt, blockedMs, servedMs }: CallWait): string {
  const blocked = blockedMs > 0 ? ` after ${duration(blockedMs)} without a majority` : '';
  return (
    `the call of operation #${attempt.operation} at server ${attempt.server}, sent at ${duration(attempt.sentAt)}, ` +
    `waited ${duration(servedMs)} with a majority up${blocked}`
  );
}
