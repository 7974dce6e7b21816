import type { Assertion, Cap, RubricPart } from './assertions/assertion.js';
import { apportion, hundredthsOf, shareOf } from './hundredths.js';
import type { Rubric } from './rubric.js';
import type { Script } from './script/script.js';
import type { Diagram } from './timeline/diagram.js';

/**
 * The outcome of an assertion. `notReached`: a precondition, such as a leader, was not met, so it earns nothing.
 * `notMeasured`: it cannot be checked, through no fault of the servers, and does not count.
 */
export type Status = 'pass' | 'fail' | 'notReached' | 'notMeasured';

export interface AssertionResult {
  readonly status: Status;
  /** One sentence: what was observed. */
  readonly summary: string;
  /** Further details, one line each: an excerpt of the timeline, a traceback. */
  readonly details: readonly string[];
  /** Behaviour that is tolerated, but could be better. */
  readonly remarks: readonly string[];
  /** The id of an earlier failure that comes from the same events, or that has prevented this test. */
  readonly mayFollowFrom?: string;
  /** For a failure that the audit after a step has proved: an assertion of that step. */
  readonly foundAfter?: string | undefined;
  /** For a failure: true if the server failed to answer but gave no wrong answer. Caps with `ifFails` then do not apply. */
  readonly isSafe?: boolean;
  /** For a failure that no delay can explain: whether the grader's own calls prove it, or those of the many clients. */
  readonly provedBy?: 'calls' | 'manyClients';
  /** For a failure: rules that are often broken in such a case, as general advice where no messages between the servers are shown. */
  readonly rules?: readonly string[];
  /** For a failure: its excerpt with the messages between the servers. Absent before 0.9. */
  readonly diagram?: Diagram;
  /** For a failure: the last lines that each server printed in the period of its diagram. */
  readonly output?: readonly string[];
  /** For a failure: how Python repeats it. */
  readonly script?: Script;
}

export interface Row extends AssertionResult {
  readonly assertion: Assertion;
  readonly points: number;
  readonly pointsMax: number;
  /** By part, the points that the caps triggered by this assertion take from it, apart from all other caps. */
  readonly capCosts?: Readonly<Record<string, number>>;
}

/** A part of the rubric, and its score. */
export interface ScoredPart {
  readonly id: string;
  readonly title: string;
  readonly points: number;
  readonly pointsMax: number;
}

/** A cap in points, with the assertion that caused it. */
interface AppliedCap {
  readonly unless: string;
  readonly part: string;
  readonly atMost: number;
  /** Present if the part was scaled by the ratio of `atMost` to its full points. */
  readonly isScaled?: true;
}

export interface Score {
  readonly rows: readonly Row[];
  readonly parts: readonly ScoredPart[];
  /** The caps that reduced the score. */
  readonly caps: readonly AppliedCap[];
  readonly points: number;
  readonly pointsMax: number;
}

type ResultOf = (id: string) => AssertionResult;

/** All points are whole hundredths: the rows add up to their part, and the parts to the total. */
export function computeScore(rubric: Rubric, resultOf: ResultOf): Score {
  const { assertions, parts } = rubric.assignment;
  const scored = parts.map((part) => scorePart(part, rubric, resultOf));
  const rows = scored.flatMap((each) => each.rows);
  const withCapCosts = (row: Row): Row => {
    const costs = scored.flatMap(({ part, capCosts }) => {
      const cost = capCosts.get(row.assertion.id) ?? 0;
      return cost === 0 ? [] : [[part.id, cost / 100] as const];
    });
    return costs.length === 0 ? row : { ...row, capCosts: Object.fromEntries(costs) };
  };
  const total = (pick: (part: ScoredPart) => number): number =>
    scored.reduce((sum, { part }) => sum + hundredthsOf(pick(part)), 0) / 100;
  return {
    rows: assertions.flatMap((assertion) =>
      rows.filter((row) => row.assertion === assertion).map(withCapCosts),
    ),
    parts: scored.map(({ part }) => part),
    caps: scored.flatMap(({ caps }) => caps),
    points: total(({ points }) => points),
    pointsMax: total(({ pointsMax }) => pointsMax),
  };
}

/** The assertions because of which a cap applies. */
function triggersOf(cap: Cap, resultOf: ResultOf): readonly string[] {
  if ('ifFails' in cap)
    return cap.ifFails.filter((id) => resultOf(id).status === 'fail' && resultOf(id).isSafe !== true);
  return ['pass', 'notMeasured'].includes(resultOf(cap.unless).status) ? [] : [cap.unless];
}

interface PartScore extends Pick<Score, 'rows' | 'caps'> {
  readonly part: ScoredPart;
  /** By assertion, in hundredths. */
  readonly capCosts: ReadonlyMap<string, number>;
}

function scorePart({ id, title }: RubricPart, rubric: Rubric, resultOf: ResultOf): PartScore {
  const { points, weights, assignment } = rubric;
  const checked = assignment.assertions
    .filter(({ part }) => part === id)
    .map((assertion) => ({ ...resultOf(assertion.id), assertion }));
  const weightsOf = (...statuses: readonly Status[]): number[] =>
    checked.map(({ assertion, status }) => (statuses.includes(status) ? (weights[assertion.id] ?? 0) : 0));
  const passed = weightsOf('pass');
  const missed = weightsOf('fail', 'notReached');
  const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);
  const most = sum(passed) + sum(missed) > 0 ? hundredthsOf(points[id] ?? 0) : 0;
  const share =
    most === 0 ? 0 : hundredthsOf(((points[id] ?? 0) * sum(passed)) / (sum(passed) + sum(missed)));
  // Rounding must not turn a failure into a full score.
  const uncapped = sum(missed) === 0 ? most : Math.max(0, Math.min(share, most - 1));
  const { earned, caps, capCosts } = applyCaps({ id, most, uncapped }, rubric, resultOf);
  const ofPassed = apportion(uncapped, passed);
  const ofMissed = apportion(most - uncapped, missed);
  const earnings = apportion(earned, ofPassed);
  const rows = checked.map((row, place) => ({
    ...row,
    pointsMax: ((ofPassed[place] ?? 0) + (ofMissed[place] ?? 0)) / 100,
    points: (earnings[place] ?? 0) / 100,
  }));
  return { rows, caps, capCosts, part: { id, title, points: earned / 100, pointsMax: most / 100 } };
}

/** Of several caps on a part, the strictest counts. All points are in hundredths. */
function applyCaps(
  { id, most, uncapped }: { readonly id: string; readonly most: number; readonly uncapped: number },
  rubric: Rubric,
  resultOf: ResultOf,
): Pick<PartScore, 'caps' | 'capCosts'> & { readonly earned: number } {
  const isScaled = rubric.capMode === 'scale';
  const caps: AppliedCap[] = [];
  const capCosts = new Map<string, number>();
  let earned = uncapped;
  for (const cap of rubric.caps.filter(({ part }) => part === id)) {
    const triggers = triggersOf(cap, resultOf);
    const limit = 'share' in cap ? shareOf(most, cap.share) : hundredthsOf(cap.atMost);
    const left = Math.min(uncapped, isScaled && most > 0 ? Math.floor((uncapped * limit) / most) : limit);
    for (const trigger of triggers)
      capCosts.set(trigger, Math.max(capCosts.get(trigger) ?? 0, uncapped - left));
    const [unless] = triggers;
    if (unless === undefined || earned <= left) continue;
    caps.push({ unless, part: id, atMost: limit / 100, ...(isScaled && { isScaled }) });
    earned = left;
  }
  return { earned, caps, capCosts };
}
