import type { CheckResult, RunMs, ServerId } from '../../lab/kit/runRecord.js';
import { counted, listed } from '../../src/util/format.js';
import { type Conditions, conditionsOf } from '../watch/conditions.js';
import type { LeaderGap } from '../watch/leaderGaps.js';
import type { RunFacts } from './facts.js';
import { duration, quantiles } from '../format.js';

/** Whether at most one server was ever seen to lead each term (election safety, paper 5.2). */
export function oneLeaderPerTerm({ samples }: RunFacts): CheckResult {
  const name = 'one leader per term';
  const leaders = new Map<number, Set<ServerId>>();
  for (const { role, term, server } of samples) {
    if (role === 'leader') leaders.set(term, (leaders.get(term) ?? new Set<ServerId>()).add(server));
  }
  const terms = [...leaders]
    .sort(([a], [b]) => a - b)
    // Sorted, so that the order of the polls does not matter.
    .map(([term, servers]) => ({ term, servers: [...servers].sort((a, b) => a - b) }));
  const details = terms.map(({ term, servers }) => `term ${term}: server ${servers.join(' and server ')}`);
  const doubled = terms.find(({ servers }) => servers.length > 1);
  if (doubled !== undefined) {
    const { term, servers } = doubled;
    const summary = `Term ${term} had ${servers.length} leaders: servers ${listed(servers)}.`;
    return { name, verdict: 'fail', summary, details };
  }
  if (terms.length === 0) return { name, verdict: 'unknown', summary: 'No leader was observed.', details };
  return { name, verdict: 'pass', summary: `${counted(terms.length, 'term')} had one leader each.`, details };
}

/** How long an old leader may need to hear of its successor: a heartbeat or two, plus the time to poll both. */
const TOGETHER_MS = 2_000;

interface LeaderPeriod {
  readonly leader: ServerId;
  readonly from: RunMs;
  readonly to: RunMs;
}

/**
 * Whether no two servers were leaders, each heard by a majority, for longer than a leader needs to learn of another
 * one. Nothing stricter can be checked for servers that do not report their terms.
 */
export function oneLeaderAtATime(facts: RunFacts): CheckResult {
  const name = 'one leader at a time';
  const leaderPeriods = leaderPeriodsOf(facts);
  const details = leaderPeriods.map(leaderPeriodText);
  if (leaderPeriods.length === 0)
    return { name, verdict: 'unknown', summary: 'No leader was observed.', details };
  const periods = conditionsOf(facts.serverCount, facts.faults, facts.endedAt);
  const limitMs = TOGETHER_MS + facts.pollGapMs;
  for (const [place, one] of leaderPeriods.entries()) {
    for (const other of leaderPeriods.slice(place + 1)) {
      if (one.leader === other.leader) continue;
      const together = longestTogether(one, other, periods);
      if (together <= limitMs) continue;
      const summary = `Servers ${one.leader} and ${other.leader} were both leaders for ${duration(together)}: ${leaderPeriodText(one)}; ${leaderPeriodText(other)}.`;
      const period = { from: other.from, to: Math.min(one.to, other.to) };
      return { name, verdict: 'fail', summary, details, evidence: { period } };
    }
  }
  return {
    name,
    verdict: 'pass',
    summary: `${counted(leaderPeriods.length, 'period')} of leadership, and no lasting overlap while a majority could hear both leaders.`,
    details,
  };
}

function leaderPeriodsOf({ samples, endedAt }: RunFacts): LeaderPeriod[] {
  const leaderPeriods: LeaderPeriod[] = [];
  const since = new Map<ServerId, RunMs>();
  const end = (leader: ServerId, to: RunMs): void => {
    const from = since.get(leader);
    if (from !== undefined) leaderPeriods.push({ leader, from, to });
    since.delete(leader);
  };
  for (const { server, at, role, crashed } of samples.toSorted((a, b) => a.at - b.at)) {
    if (role !== 'leader' || crashed) end(server, at);
    else if (!since.has(server)) since.set(server, at);
  }
  for (const leader of [...since.keys()]) end(leader, endedAt);
  return leaderPeriods.sort((a, b) => a.from - b.from);
}

/** The longest uninterrupted time during which each of the two leaders was heard by a majority. */
function longestTogether(one: LeaderPeriod, other: LeaderPeriod, periods: readonly Conditions[]): number {
  let longestMs = 0;
  let ms = 0;
  for (const period of periods) {
    const from = Math.max(one.from, other.from, period.from);
    const to = Math.min(one.to, other.to, period.to);
    if (to <= from) continue;
    const areHeard = [one, other].every(({ leader }) => period.listenersOf(leader).length >= period.majority);
    ms = areHeard ? ms + to - from : 0;
    longestMs = Math.max(longestMs, ms);
  }
  return longestMs;
}

function leaderPeriodText({ leader, from, to }: LeaderPeriod): string {
  return `server ${leader} was the leader from ${duration(from)} to ${duration(to)}`;
}

/** The assignment's limit. */
const ELECTION_MS = 5_000;

/** Whether there was a leader within 5 s, whenever a majority was up and its members heard one another. */
export function leaderInTime({ gaps, pollGapMs, allowance }: RunFacts): CheckResult {
  const name = 'a leader within 5 s';
  const late = gaps.filter((gap) => lengthOf(gap) > ELECTION_MS * allowance + pollGapMs);
  const details = gaps.map(gapText);
  const [first] = late;
  if (first !== undefined) {
    const summary = `${counted(late.length, 'election')} took too long: ${late.map(gapText).join('; ')}.`;
    const period = { from: first.neededAt, to: first.endedAt };
    return { name, verdict: 'fail', summary, details, evidence: { period } };
  }
  const elections = gaps.filter(({ elected }) => elected !== null);
  const lengths = quantiles(elections.map(lengthOf));
  if (lengths === undefined)
    return { name, verdict: 'unknown', exercised: false, summary: 'No election was needed.', details };
  const { p50, p95, max } = lengths;
  const summary =
    `${counted(elections.length, 'election')}: p50 ${duration(p50)}, p95 ${duration(p95)}, longest ${duration(max)}` +
    ` (measured by polls up to ${duration(pollGapMs)} apart).`;
  return { name, verdict: 'pass', summary, details };
}

function lengthOf({ neededAt, endedAt }: LeaderGap): number {
  return endedAt - neededAt;
}

function gapText(gap: LeaderGap): string {
  const after = `leader needed at ${duration(gap.neededAt)}`;
  const took = duration(lengthOf(gap));
  if (gap.elected === null)
    return `${after}: none for ${took}, until an election was no longer possible or the run ended`;
  const { leader, term } = gap.elected;
  // Servers of the assignment report no terms.
  return `${after}: server ${leader}${term === 0 ? '' : ` in term ${term}`} elected after ${took}`;
}
