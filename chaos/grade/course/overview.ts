import { counted } from '../../../src/util/format.js';
import { colours } from '../../report/styles.js';
import { markup, trusted, type Markup } from '../../report/markup.js';
import type { Assertion } from '../assertions/assertion.js';
import { gradeStyles } from '../output/styles.js';
import {
  doubtOf,
  hasScore,
  isFull,
  pointsText,
  startFailureOf,
  statusWords,
  wasGraded,
  type GradeResult,
} from '../result.js';
import type { ScoredPart, Status } from '../score.js';
import { titleOf, type CourseResult } from './students.js';

const signs: Readonly<Record<Status, string>> = { pass: '', fail: '✗', notReached: '·', notMeasured: '–' };

/**
 * All submissions of a course on one page: rows are folders, columns the assertions that failed for some submission.
 */
export function overviewPage(results: readonly CourseResult[]): string {
  const parts = partsIn(results);
  const columns = assertionsIn(results)
    .map((assertion) => ({
      assertion,
      failed: results.filter((result) => statusOf(result, assertion) === 'fail').length,
    }))
    .filter(({ failed }) => failed > 0)
    .sort((one, other) => other.failed - one.failed);
  const hasSteering = results.some(({ steered }) => steered !== undefined);
  const page = markup`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${counted(results.length, 'submission')}</title>
<style>${trusted(colours + gradeStyles + overviewStyles)}</style></head>
<body><main>
<h1>${counted(results.length, 'submission')}</h1>
${figures(results.filter(wasGraded).filter(hasScore))}${warning(results)}
<section aria-labelledby="all-title"><h2 id="all-title">Submissions</h2>
<div class="scroll"><table class="overview"><thead><tr><th scope="col">submission</th><th scope="col" class="number">score</th>${parts.map(({ title }) => markup`<th scope="col" class="number part">${title}</th>`)}${hasSteering ? markup`<th scope="col" class="number part">steered scenarios</th>` : undefined}${columns.map(({ assertion }) => markup`<th scope="col" class="turned" title="${assertion.title}"><span>${assertion.id}</span></th>`)}</tr></thead><tbody>
${results.map((result) =>
  row(
    result,
    parts,
    columns.map(({ assertion }) => assertion),
    hasSteering,
  ),
)}</tbody></table></div>
<p class="legend">✗ failed (click it for the reason); · not reached; ? this row cannot be trusted.</p></section>
${reasons('doubts', 'Rows that cannot be trusted', results, (result) => doubtOf(result))}
${reasons('limits', 'Limits of the grader', results, ({ limitNote }) => limitNote)}
${reasons('never-started', 'Never started', results, (result) => startFailureOf(result)?.join('\n'))}
${columns.length === 0 ? undefined : mistakes(columns, results.length)}
<footer>Written by surfstore grade.</footer>
</main></body></html>
`;
  return page.markup;
}

function figures(results: readonly GradeResult[]): Markup | undefined {
  const scores = results.map(({ points }) => points).sort((one, other) => one - other);
  const most = results[0]?.pointsMax;
  if (most === undefined) return undefined;
  const mean = scores.reduce((sum, points) => sum + points, 0) / Math.max(1, scores.length);
  const middle = (scores.length - 1) / 2;
  const median = ((scores[Math.floor(middle)] ?? 0) + (scores[Math.ceil(middle)] ?? 0)) / 2;
  const full = results.filter(isFull).length;
  return markup`<p class="tally">Of ${pointsText(most)} points: mean ${pointsText(mean)}, median ${pointsText(median)}, lowest ${pointsText(scores[0] ?? 0)}, highest ${pointsText(scores.at(-1) ?? 0)}; full score ${full} of ${results.length}.</p>`;
}

function warning(results: readonly GradeResult[]): Markup | undefined {
  const doubted = results.filter((result) => doubtOf(result) !== undefined).length;
  if (doubted === 0) return undefined;
  return markup`<p class="note"><a href="#doubts">${doubted} of ${counted(results.length, 'row')} cannot be trusted</a>: do not use the scores that have a question mark.</p>`;
}

/** A table of the submissions that have such a reason; nothing if none has. */
function reasons(
  id: string,
  title: string,
  results: readonly GradeResult[],
  reasonOf: (result: GradeResult) => string | undefined,
): Markup | undefined {
  const rows = results.flatMap((result) => {
    const reason = reasonOf(result);
    return reason === undefined
      ? []
      : markup`<tr><td>${nameOf(result)}</td><td class="reason">${reason}</td></tr>`;
  });
  if (rows.length === 0) return undefined;
  return markup`<section aria-labelledby="${id}"><h2 id="${id}">${title}</h2>
<table class="reasons"><thead><tr><th scope="col">submission</th><th scope="col">why</th></tr></thead><tbody>
${rows}</tbody></table></section>`;
}

function reportOf({ name }: GradeResult): string {
  return `${encodeURIComponent(name)}/report.html`;
}

/** A submission that was not graded may have no report, or an outdated one. */
function nameOf(result: CourseResult): Markup {
  const title = titleOf(result);
  const folder = title === result.name ? undefined : markup` <small>${result.name}</small>`;
  return wasGraded(result)
    ? markup`<a href="${reportOf(result)}">${title}</a>${folder}`
    : markup`${title}${folder}`;
}

function row(
  result: GradeResult,
  parts: readonly ScoredPart[],
  columns: readonly Assertion[],
  hasSteering: boolean,
): Markup {
  const { points, pointsMax } = result;
  const report = reportOf(result);
  const doubt = doubtOf(result);
  const sign =
    doubt === undefined
      ? undefined
      : markup`<a class="badge notReached" href="#doubts" title="${doubt}" aria-label="cannot be trusted: ${doubt}">?</a> `;
  const isScored = hasScore(result);
  const share = pointsMax === 0 || !isScored ? 0 : points / pointsMax;
  const score = isScored ? pointsText(points) : 'no score';
  return markup`<tr><th scope="row">${nameOf(result)}</th><td class="number">${sign}<span class="bar" style="--share: ${Math.round(100 * share)}%">${wasGraded(result) ? score : 'not graded'}</span></td>${parts.map((part) => markup`<td class="number part">${isScored ? pointsText(pointsOf(result, part)) : signs.notMeasured}</td>`)}${hasSteering ? markup`<td class="number part">${steeredText(result)}</td>` : undefined}${columns.map((assertion) => cell(result, assertion, report))}</tr>
`;
}

function steeredText({ steered }: GradeResult): string {
  if (steered === undefined) return signs.notMeasured;
  const { played, total, outOfTime } = steered;
  return `${played} of ${total}${outOfTime === 0 ? '' : ` (no time for ${outOfTime})`}`;
}

function cell(result: GradeResult, assertion: Assertion, report: string): Markup {
  const status = statusOf(result, assertion);
  const label = `${assertion.title}: ${statusWords[status]}`;
  const sign =
    status === 'fail'
      ? markup`<a href="${report}#${assertion.id}" title="${label}" aria-label="${label}">${signs.fail}</a>`
      : markup`<span title="${label}">${signs[status]}</span>`;
  return markup`<td class="sign ${status}">${sign}</td>`;
}

function mistakes(
  columns: readonly { readonly assertion: Assertion; readonly failed: number }[],
  submissions: number,
): Markup {
  return markup`<section aria-labelledby="mistakes-title"><h2 id="mistakes-title">Most frequent failures</h2>
<table><thead><tr><th scope="col">assertion</th><th scope="col">what must hold</th><th scope="col" class="number">submissions</th></tr></thead><tbody>
${columns.map(({ assertion, failed }) => markup`<tr><td><code>${assertion.id}</code></td><td>${assertion.title}</td><td class="number">${failed} of ${submissions}</td></tr>`)}</tbody></table></section>`;
}

export function statusOf({ rows }: GradeResult, { id }: Assertion): Status {
  return rows.find((row) => row.assertion.id === id)?.status ?? 'notReached';
}

/** The results of different releases may have different assertions. */
export function assertionsIn(results: readonly GradeResult[]): readonly Assertion[] {
  const rows = results.flatMap((result) => result.rows);
  return [...new Map(rows.map(({ assertion }) => [assertion.id, assertion])).values()];
}

/** They may also have different parts. */
export function partsIn(results: readonly GradeResult[]): readonly ScoredPart[] {
  return [...new Map(results.flatMap(({ parts }) => parts).map((part) => [part.id, part])).values()];
}

/** A part that a result lacks has counted nothing in it. */
export function pointsOf({ parts }: GradeResult, { id }: ScoredPart): number {
  return parts.find((part) => part.id === id)?.points ?? 0;
}

const overviewStyles = `
main { max-width: none; }
section > table { max-width: 1000px; }
table.overview { width: auto; min-width: 50%; }
.overview th[scope='row'] { font-size: 14px; font-weight: 600; padding-right: 24px; white-space: nowrap;
  position: sticky; left: 0; background: var(--surface); }
.overview th small, .reasons small { color: var(--muted); font-weight: 400; }
.overview tbody th, .overview tbody td { border-top: 1px solid var(--line); border-bottom: none; }
.overview th.turned { height: 170px; padding: 0 2px 8px; vertical-align: bottom; width: 34px; min-width: 34px; }
.turned span { writing-mode: vertical-rl; transform: rotate(180deg); font-weight: 500; white-space: nowrap; }
.overview thead th { vertical-align: bottom; }
.sign { text-align: center; padding: 6px 2px; border-left: 1px solid var(--line); }
.sign a { display: block; color: var(--fail); text-decoration: none; font-weight: 700; }
.sign.fail { background: var(--fail-soft); }
.sign.notReached { color: var(--doubt); font-weight: 700; }
.bar { display: inline-block; min-width: 84px; padding: 1px 8px; border-radius: 4px; font-weight: 700;
  background: linear-gradient(90deg, var(--pass-soft) var(--share), var(--sunken) var(--share)); border: 1px solid var(--line); }
.reasons td:first-child { width: 25%; overflow-wrap: break-word; }
.reason { white-space: pre-wrap; }
a.badge { text-decoration: none; }
.legend { color: var(--muted); font-size: 13px; margin-top: 8px; }
@media (width < 760px) { .overview .part { display: none; } .overview th[scope='row'] { padding-right: 8px; } .bar { min-width: 56px; } }
`;
