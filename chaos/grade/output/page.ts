import { utcText } from '../../format.js';
import { counted } from '../../../src/util/format.js';
import { colours } from '../../report/styles.js';
import { markup, trusted, type Markup } from '../../report/markup.js';
import {
  adviceOf,
  costOf,
  costText,
  durationText,
  failuresByCost,
  hasScore,
  isFull,
  isRepetition,
  notesOf,
  onlyFlagOf,
  pointsText,
  remarksOf,
  RULES_HEADING,
  statusWords,
  triedText,
  type GradeResult,
} from '../result.js';
import type { Row, ScoredPart, Status } from '../score.js';
import { obstacleText, scriptFileOf } from '../script/script.js';
import { OUTPUT_HEADING } from './evidenceText.js';
import { diagramFigure, diagramStyles } from './diagram.js';
import { gradeStyles } from './styles.js';

const signs: Readonly<Record<Status, string>> = { pass: '✓', fail: '✗', notReached: '·', notMeasured: '–' };
/** Failures come first. */
const order: Readonly<Record<Status, number>> = { fail: 0, notReached: 1, notMeasured: 2, pass: 3 };

/** The report of a submission as one HTML page that needs no network and no other file. */
export function gradePage(result: GradeResult): string {
  const { name, points, pointsMax, rows, parts, manyClients } = result;
  const failed = failuresByCost(result);
  const page = markup`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${hasScore(result) ? `${pointsText(points)} of ${pointsText(pointsMax)}` : 'No score'}: ${name}</title>
<style>${trusted(colours + gradeStyles + diagramStyles)}</style></head>
<body><main>
${head(result)}
${
  failed.length === 0
    ? undefined
    : markup`<section aria-labelledby="wrong-title"><h2 id="wrong-title">What failed, and how to reproduce it</h2>${failed.map((row) => failureCard(row, result))}</section>`
}
${notReachedSection(rows)}${logLinks(result)}
${manyClients === null ? undefined : markup`<p class="more"><a href="${manyClients}">The part with many clients</a>: every operation, fault and election on a timeline${failed.some(isOfMany) ? ', and the shortest history that shows what is wrong' : ''}.</p>`}
${parts.map((part) => partTable(part, rows))}
<footer>Written by surfstore grade. Run it again: <code>${result.command}</code></footer>
</main></body></html>
`;
  return page.markup;
}

function head(result: GradeResult): Markup {
  const { name, points, pointsMax, rows, parts, start, startedAt, allowance } = result;
  const count = (status: Status): number => rows.filter((row) => row.status === status).length;
  const machine =
    allowance === 1 ? 'time limits as in the assignment' : `slow or busy: all time limits × ${allowance}`;
  return markup`<header class="score ${isFull(result) ? 'pass' : 'fail'}">
<p class="points">${hasScore(result) ? markup`<strong>${pointsText(points)}</strong> <span>of ${pointsText(pointsMax)}</span>` : markup`<span>no score</span>`}</p>
<div><h1>${name}</h1>
<p class="bars">${hasScore(result) ? parts.filter((part) => part.pointsMax > 0).map(bar) : undefined}</p>
<p class="tally">${counted(count('pass'), 'assertion')} passed, ${count('fail')} failed, ${count('notReached')} not reached${count('notMeasured') > 0 ? `, ${count('notMeasured')} not measured` : ''}.</p>
${[...notesOf(result), triedText(result)].map((note) => (note === undefined ? undefined : markup`<p class="note">${note}</p>`))}</div>
</header>
<dl class="run"><div><dt>Start line</dt><dd><code>${start}</code></dd></div><div><dt>Started</dt><dd>${utcText(startedAt)}</dd></div><div><dt>Duration</dt><dd>${durationText(result)}</dd></div><div><dt>Machine</dt><dd>${machine}</dd></div></dl>`;
}

function bar({ title, points, pointsMax }: ScoredPart): Markup {
  return markup`<span class="part"><span>${title}</span> <meter min="0" max="${pointsMax}" value="${points}"></meter> <span><b>${pointsText(points)}</b> of ${pointsText(pointsMax)}</span></span>`;
}

/** All that a student needs for one mistake. */
function failureCard(row: Row, result: GradeResult): Markup {
  const { manyClients } = result;
  const { assertion, summary, details, diagram, output = [], mayFollowFrom } = row;
  const rules = adviceOf(row);
  const cost = costText(row, result);
  const { id, title, source } = assertion;
  const calls =
    details.length === 0
      ? undefined
      : markup`<details${isRepetition(row) ? undefined : trusted(' open')}><summary>${diagram === undefined ? 'Details' : 'Calls, answers and faults'}</summary><pre class="calls">${details.join('\n')}</pre></details>`;
  const printed =
    output.length === 0
      ? undefined
      : markup`<details open><summary>${OUTPUT_HEADING}</summary><pre class="calls">${output.join('\n')}</pre></details>`;
  return markup`<article id="${id}"><h3><span class="badge fail">✗ FAIL</span> <span class="must">must hold:</span> ${title} <small>costs ${counted(costOf(row, result), 'point')}</small></h3>
<p class="seen">${summary}</p>${cost && markup`<p class="remark">${cost}</p>`}${remarksOf(row).map((remark) => markup`<p class="remark">${remark}</p>`)}
${mayFollowFrom && markup`<p><a href="#${mayFollowFrom}">The evidence is under ${mayFollowFrom}.</a></p>`}${calls}${diagram && diagramFigure(diagram)}${printed}${rules.length === 0 ? undefined : markup`<p>${RULES_HEADING}</p><ul>${rules.map((rule) => markup`<li>${rule}</li>`)}</ul>`}${
    manyClients !== null && isOfMany(row)
      ? markup`<p><a href="${manyClients}#bad-history">A timeline of the operations that show this failure</a></p>`
      : undefined
  }
${reproduction(row)}
<p class="source">From the assignment: <q>${source}</q></p></article>
`;
}

function reproduction(row: Row): Markup {
  const { script } = row;
  const { id } = row.assertion;
  if (script !== undefined && 'obstacle' in script)
    return markup`<p>${obstacleText(script.obstacle, onlyFlagOf(id, row))}</p>`;
  const file = scriptFileOf(id);
  return markup`${script && markup`<details><summary>Reproduce it with Python</summary><p>Run <a href="${file}">${file}</a> in the folder of your server. It starts the servers, and takes these steps:</p><pre>${script.steps.join('\n')}</pre></details>`}
<p>To check only this assertion, add <code>${onlyFlagOf(id, row)}</code> to the command.</p>`;
}

/** Each reason once, however many assertions it has kept from being tried. */
function notReachedSection(rows: readonly Row[]): Markup | undefined {
  const missed = rows.filter(({ status }) => status === 'notReached');
  const cards = [...new Set(missed.map(({ summary }) => summary))].map((reason) => {
    const same = missed.filter(({ summary }) => summary === reason);
    const details = same.find((row) => row.details.length > 0)?.details.join('\n');
    const remarks = [...new Set(same.flatMap(remarksOf))];
    return markup`<article class="notReached"><h3><span class="badge notReached">· not reached</span> ${counted(same.length, 'assertion')}</h3>
<p class="seen">${reason}</p>${remarks.map((remark) => markup`<p class="remark">${remark}</p>`)}${details === undefined ? undefined : markup`<pre class="calls">${details}</pre>`}</article>
`;
  });
  if (cards.length === 0) return undefined;
  return markup`<section aria-labelledby="missed-title"><h2 id="missed-title">What could not be tested, and why</h2>${cards}</section>`;
}

function logLinks({ logs = [] }: GradeResult): Markup | undefined {
  if (logs.length === 0) return undefined;
  const links = logs.map((log) => markup` <a href="${log}">${log.replace(/^.*logs\//, '')}</a>`);
  return markup`<p class="more logs">What the submission printed:${links}</p>`;
}

/** Whether the part with many clients draws this failure. */
function isOfMany({ assertion, provedBy }: Row): boolean {
  return provedBy !== 'calls' && ['linearizable', 'no-early-answers'].includes(assertion.id);
}

function partTable({ id: part, title, points, pointsMax }: ScoredPart, rows: readonly Row[]): Markup {
  const own = rows
    .filter(({ assertion }) => assertion.part === part)
    .sort((one, other) => order[one.status] - order[other.status]);
  return markup`<section aria-labelledby="${part}-title"><h2 id="${part}-title">${title} <small>${pointsText(points)} of ${pointsText(pointsMax)}</small></h2>
<table class="rows"><thead><tr><th scope="col">result</th><th scope="col">assertion</th><th scope="col" class="number">points</th><th scope="col">what was seen</th></tr></thead><tbody>
${own.map(tableRow)}</tbody></table></section>`;
}

function tableRow({ assertion, status, summary, remarks, points, pointsMax }: Row): Markup {
  const title =
    status === 'fail'
      ? markup`<a href="#${assertion.id}">${assertion.title}</a>`
      : markup`${assertion.title}`;
  return markup`<tr class="${status}"><td><span class="badge ${status}">${signs[status]} ${statusWords[status]}</span></td><td class="title">${title}</td><td class="number">${pointsText(points)} of ${pointsText(pointsMax)}</td><td>${summary}${remarks.map((remark) => markup` <span class="remark">Remark: ${remark}</span>`)}</td></tr>
`;
}
