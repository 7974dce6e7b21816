import { createRequire } from 'node:module';
import { seconds } from '../format.js';
import { counted, listed } from '../../src/util/format.js';
import type { ScenarioCounts } from './gradingRun.js';
import type { GradingOutcome } from './runGrading.js';
import type { AssignmentName } from './assertions/assertion.js';
import { NO_TIME_FOR_NETWORK, NO_TIME_LEFT, NOT_ASKED, STALL_REMARK, isStallRemark } from './scorecard.js';
import type { AssertionResult, Row, Score } from './score.js';
import { FLUSH_HINT, isErrorLine } from './subject/serverLog.js';

const { version } = createRequire(import.meta.url)('surfstore/package.json') as { version: string };

/** The release of this grader. */
export const release = version;

/** Everything that is kept of a graded submission: every output is made from this alone. */
export interface GradeResult {
  readonly format: 2;
  /** The release that graded it; absent before 0.7. */
  readonly release?: string;
  readonly assignment: AssignmentName;
  /** The name of its folder, or of what was started. */
  readonly name: string;
  readonly command: string;
  readonly start: string;
  /** ISO 8601. */
  readonly startedAt: string;
  readonly durationMs: number;
  /** The duration of the part with one client; null: there is no such part, or it did not end. */
  readonly oneClientMs: number | null;
  /** The seed of the run that counts. */
  readonly seed: number;
  /** The seeds of all runs, in order: more than one with --best-of, none if it could not be graded. */
  readonly seeds: readonly {
    readonly seed: number;
    readonly points: number;
    /** If the run proved the loss of an acknowledged update: a sentence, and the calls that show it. */
    readonly loss?: readonly string[];
  }[];
  readonly allowance: number;
  readonly endedEarly: string | null;
  readonly points: number;
  readonly pointsMax: number;
  readonly parts: Score['parts'];
  readonly caps: Score['caps'];
  readonly rows: readonly Row[];
  /** The report of the part with many clients, beside the result; null: it did not take place. */
  readonly manyClients: string | null;
  /** The steered scenarios that were not measured, each with its reason. */
  readonly unmeasured?: readonly string[];
  /** How many steered scenarios were played; absent if the steered part did not take place, and before 0.8. */
  readonly steered?: ScenarioCounts;
  /** Says that the servers probably ran into a limit of their confinement. */
  readonly limitNote?: string;
  /** The files into which the servers printed something, beside the result. */
  readonly logs?: readonly string[];
  /** A digest of the names and contents in its folder, if it was graded in a copy. */
  readonly digest?: string;
}

export function resultOf(
  {
    score,
    allowance,
    durationMs,
    oneClientMs,
    endedEarly,
    concurrent,
    steering,
  }: Omit<GradingOutcome, 'extraMs' | 'logs'>,
  about: Pick<
    GradeResult,
    | 'name'
    | 'assignment'
    | 'command'
    | 'start'
    | 'startedAt'
    | 'seed'
    | 'seeds'
    | 'logs'
    | 'limitNote'
    | 'digest'
  >,
): GradeResult {
  return {
    format: 2,
    release,
    ...about,
    durationMs: Math.round(durationMs),
    oneClientMs: oneClientMs === undefined ? null : Math.round(oneClientMs),
    allowance,
    endedEarly: endedEarly ?? null,
    points: score.points,
    pointsMax: score.pointsMax,
    parts: score.parts,
    caps: score.caps,
    rows: score.rows,
    manyClients: concurrent === undefined ? null : manyClientsIn(about),
    ...(steering && { unmeasured: steering.unmeasured, steered: steering.counts }),
  };
}

/** The first run's report is beside the result, those of the others in folders of their own. */
function manyClientsIn({ seed, seeds }: Pick<GradeResult, 'seed' | 'seeds'>): string {
  const run = seeds.findIndex((each) => each.seed === seed);
  return `${run > 0 ? `run${run + 1}/` : ''}many-clients/report.html`;
}

/** Whether its servers were run at all. */
export function wasGraded({ seeds }: GradeResult): boolean {
  return seeds.length > 0;
}

/** Why the points may be fewer than the servers deserve; undefined: they can be trusted. */
export function doubtOf({ endedEarly, rows }: GradeResult): string | undefined {
  const reasons = [
    endedEarly ?? undefined,
    ...[NO_TIME_LEFT, NO_TIME_FOR_NETWORK].filter((text) => rows.some(({ summary }) => summary === text)),
    rows.some(({ remarks }) => remarks.some(isStallRemark)) ? STALL_REMARK : undefined,
  ].filter((reason) => reason !== undefined);
  return reasons.length === 0 ? undefined : reasons.join(' ');
}

/** Everything worth knowing about the points as a whole, a sentence or two each. */
export function notesOf(result: GradeResult): string[] {
  const caps = result.caps.map((cap) => capText(cap, result));
  const hasFailed =
    result.rows.some(({ status }) => status === 'fail') && startFailureOf(result) === undefined;
  const silence =
    hasFailed && result.logs?.length === 0 ? `The servers printed nothing. ${FLUSH_HINT}` : undefined;
  const { unmeasured = [] } = result;
  const skipped = unmeasured.length === 0 ? undefined : `${unmeasured.join(' ')} This costs no points.`;
  return [...caps, ...runsNotes(result), doubtOf(result), result.limitNote, silence, skipped].filter(
    (note) => note !== undefined,
  );
}

/** The failures, the most costly first. */
export function failuresByCost(result: GradeResult): Row[] {
  return result.rows
    .filter(({ status }) => status === 'fail')
    .sort((one, other) => costOf(other, result) - costOf(one, result));
}

/** The points of a failure, of the assertions that it has kept from being tested, and of the caps that it triggers. */
export function costOf(row: Row, result: GradeResult): number {
  const costs = [row, ...preventedBy(row, result)].map(({ pointsMax }) => pointsMax);
  return Number(
    pointsText(
      [...costs, ...result.parts.map(({ id }) => capCostOf(row, id, result))].reduce(
        (sum, cost) => sum + cost,
      ),
    ),
  );
}

/** What a failure costs, if that is more than its own points. */
export function costText(row: Row, result: GradeResult): string | undefined {
  const cost = costOf(row, result);
  if (row.status !== 'fail' || cost === row.pointsMax) return undefined;
  const prevented = preventedBy(row, result).filter(({ pointsMax }) => pointsMax > 0);
  const untested = pointsText(prevented.reduce((sum, { pointsMax }) => sum + pointsMax, 0));
  const capped = result.parts.flatMap(({ id, title }) => {
    const points = capCostOf(row, id, result);
    if (points === 0) return [];
    const others = result.rows.filter(
      (other) => other !== row && other.status === 'fail' && other.capCosts?.[id] !== undefined,
    );
    const also =
      others.length === 0 ? '' : ` (also capped by ${listed(others.map(({ assertion }) => assertion.id))})`;
    return [`${pointsText(points)} through the cap on ${title}${also}`];
  });
  return `This failure costs ${counted(cost, 'point')}: ${listed([
    `${pointsText(row.pointsMax)} of its own`,
    ...(prevented.length === 0
      ? []
      : [`${untested} of ${counted(prevented.length, 'assertion')} that it kept from being tested`]),
    ...capped,
  ])}.`;
}

/** An assertion that was not reached can trigger a cap too. */
function capCostOf(row: Row, part: string, result: GradeResult): number {
  return Math.max(...[row, ...preventedBy(row, result)].map(({ capCosts }) => capCosts?.[part] ?? 0));
}

function preventedBy({ assertion }: Row, { rows }: GradeResult): Row[] {
  return rows.filter(
    ({ status, mayFollowFrom }) => status === 'notReached' && mayFollowFrom === assertion.id,
  );
}

/** Why no server started, and the most telling line of its log; undefined: one did, or none was tried. */
export function startFailureOf({ rows }: Pick<GradeResult, 'rows'>): string[] | undefined {
  const row = rows.find(({ assertion, status }) => assertion.id === 'starts' && status === 'fail');
  if (row === undefined) return undefined;
  return [row.summary, row.details.findLast(isErrorLine) ?? row.details.at(-1)].filter(
    (line) => line !== undefined,
  );
}

/** The remarks on an assertion, and a note on the earlier failure that it depends on. */
export function remarksOf({ status, remarks, mayFollowFrom }: AssertionResult): string[] {
  const lines = remarks.map((remark) => `Remark: ${remark}`);
  if (mayFollowFrom === undefined) return lines;
  const link = status === 'fail' ? 'shows the same events' : 'has prevented this test';
  return [...lines, `The failure of ${mayFollowFrom} ${link}: fix that first.`];
}

export const RULES_HEADING =
  'General advice, not a diagnosis: the broken rule may be another one. The numbers refer to the Raft paper.';

/** Whether an earlier failure comes from the same events, and so has the evidence for both. */
export function isRepetition({ status, mayFollowFrom }: AssertionResult): boolean {
  return status === 'fail' && mayFollowFrom !== undefined;
}

/** The flag that repeats a failure. It may arise only in the step of another assertion. */
export function onlyFlagOf(id: string, { mayFollowFrom, foundAfter }: AssertionResult): string {
  return `--only ${[...new Set([mayFollowFrom ?? foundAfter ?? id, id])].join(',')}`;
}

/** The general advice on a failure. A single rule is always given, and a list only if no message between servers can be read. */
export function adviceOf(result: AssertionResult): readonly string[] {
  const { rules = [], diagram } = result;
  const isShown = diagram?.rows.some(
    (row) => 'caller' in row && typeof row.caller === 'number' && row.text.endsWith(')'),
  );
  return isRepetition(result) || (isShown === true && rules.length > 1) ? [] : rules;
}

/** The same as the lines of a list. */
export function rulesOf(result: AssertionResult): string[] {
  const rules = adviceOf(result);
  return rules.length === 0 ? [] : [RULES_HEADING, ...rules.map((rule) => `- ${rule}`)];
}

/** Whether the points mean something. They do not if `--only` has left out some of the assertions of a part. */
export function hasScore({ rows }: Pick<Score, 'rows'>): boolean {
  const leftOut = rows.filter(({ summary }) => summary === NOT_ASKED);
  return rows.every(
    (row) => leftOut.includes(row) || leftOut.every(({ assertion }) => assertion.part !== row.assertion.part),
  );
}

/** Whether the servers have earned all points. Where there are none to earn, every assertion that was asked for must hold. */
export function isFull(score: Pick<Score, 'rows' | 'points' | 'pointsMax'>): boolean {
  const { rows, points, pointsMax } = score;
  if (hasScore(score) && pointsMax > 0) return points >= pointsMax;
  return rows.every(({ status }) => status === 'pass' || status === 'notMeasured');
}

/** Says that the points are not a score, if only some assertions were tried; undefined otherwise. */
export function triedText({ rows, parts }: GradeResult): string | undefined {
  const tried = rows.filter(({ summary }) => summary !== NOT_ASKED);
  if (tried.length === rows.length) return undefined;
  const part = parts.find(({ id }) =>
    rows.every((row) => (row.assertion.part === id) === tried.includes(row)),
  );
  if (part !== undefined)
    return `${part.title}: ${pointsText(part.points)} of ${pointsText(part.pointsMax)} points; ${counted(tried.length, 'assertion')}: ${tallyOf(tried)}. The other parts were not checked.`;
  return `${tried.length} of ${rows.length} assertions checked: ${tallyOf(tried)}. For a score, run the grader without --only.`;
}

/** For example `3 passed, 1 not measured`. */
function tallyOf(rows: readonly Row[]): string {
  const words = { pass: 'passed', fail: 'failed', notReached: 'not reached', notMeasured: 'not measured' };
  return Object.entries(words)
    .flatMap(([status, word]) => {
      const { length } = rows.filter((row) => row.status === status);
      return length === 0 ? [] : [`${length} ${word}`];
    })
    .join(', ');
}

/** The points of all runs, if there were several, and the losses that were proved in those that do not count. */
export function runsNotes({ seeds, seed: counting, points: best }: GradeResult): string[] {
  if (seeds.length < 2) return [];
  const losses = seeds.flatMap(({ seed, loss: [summary, ...calls] = [] }, run) =>
    summary === undefined || seed === counting
      ? []
      : `Run ${run + 1} does not count, but it proved that an acknowledged update was lost. ${summary} The calls: ${calls.join('; ')}`,
  );
  return [
    `The best of ${seeds.length} runs counts: ${seeds.map(({ points }) => pointsText(points)).join(', ')} points.`,
    ...(seeds.some(({ points }) => points > best)
      ? [
          'A run with more points does not count, because it skipped the steered scenario in which another run failed.',
        ]
      : []),
    ...losses,
  ];
}

export const statusWords = {
  pass: 'pass',
  fail: 'FAIL',
  notReached: 'not reached',
  notMeasured: 'not measured',
} as const;

/** For example `7.5`, `0.38`. */
export function pointsText(points: number): string {
  return String(Math.round(points * 100) / 100);
}

/** For example "84 s (with one client 55 s)". */
export function durationText({ durationMs, oneClientMs }: GradeResult): string {
  const whole = seconds(durationMs, 0);
  return oneClientMs === null ? whole : `${whole} (with one client ${seconds(oneClientMs, 0)})`;
}

/** A cap in words. */
function capText(
  { unless, part, atMost, isScaled }: Score['caps'][number],
  { rows, parts }: Pick<GradeResult, 'rows' | 'parts'>,
): string {
  const title = rows.find(({ assertion }) => assertion.id === unless)?.assertion.title ?? unless;
  const { title: name = part, pointsMax = 0 } = parts.find(({ id }) => id === part) ?? {};
  const worth = isScaled
    ? `is scaled from ${pointsText(pointsMax)} to ${pointsText(atMost)} points`
    : `is worth at most ${pointsText(atMost)}`;
  return `${name} ${worth} as long as this does not hold: ${title}.`;
}
