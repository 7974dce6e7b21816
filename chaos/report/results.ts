import { counted } from '../../src/util/format.js';
import { count, type Quantiles, rounded, scaledDuration, utcText } from '../format.js';
import {
  statusOf,
  statusWords,
  type CheckResult,
  type CheckStatus,
  type RunRecord,
} from '../../lab/kit/runRecord.js';
import { electionLimitMs } from './tables.js';
import { type Period, overallResult, type Summary } from './summary.js';
import { injectedFaults, purposeOf } from './injected.js';
import { markup, type Markup } from './markup.js';
import { clock } from './words.js';
import type { TimeAxis } from './chart.js';

const resultSigns: Readonly<Record<CheckStatus, string>> = {
  pass: '✓',
  fail: '✗',
  unknown: '?',
  skipped: '–',
};

/** The head of the page: the result of the run. */
export function resultHeader(record: RunRecord): Markup {
  const verdict = overallResult(record.checks);
  const [word = '', ...others] = resultWord(record).split(' ');
  const rest = others.join(' ');
  return markup`<header class="verdict ${verdict}">
<p class="word"><span class="sign" aria-hidden="true">${resultSigns[verdict]}</span> <strong>${word}</strong>${rest === '' ? undefined : markup` <small>${rest}</small>`}</p>
<div class="what"><h1>${record.scenario}</h1>
<p class="shows">${purposeOf(record)} ${injectedFaults(record)}</p>
<p class="tally">${tally(record)}</p></div>
</header>`;
}

/**
 * Which run it was, and how to run it again.
 *
 * @param logs the names of the servers' log files beside the report
 */
export function runDetails(record: RunRecord, logs: readonly string[]): Markup {
  const { servers, managed, durable } = record;
  const cluster = `${counted(servers.length, 'server')}${managed ? ' started by the run' : ''}, ${durable ? 'state on disk' : 'state in memory'}, ${clientsText(record)}`;
  const links = logs.map((log) => markup`<a href="${log}">${log}</a> `);
  const logList =
    logs.length === 0 ? undefined : markup`<div><dt>Server logs</dt><dd class="logs">${links}</dd></div>`;
  return markup`<dl class="run"><div><dt>Seed</dt><dd><code>${record.seed}</code></dd></div><div><dt>Started</dt><dd>${utcText(record.startedAt)}</dd></div><div><dt>Duration</dt><dd>${scaledDuration(record.durationMs)}</dd></div><div><dt>Cluster</dt><dd>${cluster}</dd></div>${logList}<div class="command"><dt>Run it again</dt><dd><code id="command" tabindex="0">${commandWords(record.command)}</code><button type="button" class="scripted" id="copy">Copy</button></dd></div></dl>`;
}

function clientsText({ clients, kvClients, application }: RunRecord): string {
  if (application !== undefined && clients + kvClients === 0) return 'your command as the only client';
  if (kvClients === 0) return counted(clients, 'client');
  return `${counted(clients, 'file client')} and ${counted(kvClients, 'key client')}`;
}

/** Lines break between the words of a command only, not at the hyphens of an option. */
function commandWords(command: string): Markup {
  const parts = command
    .split(/(?<= )/)
    .map((part) =>
      part.length > 40
        ? markup`${part}`
        : markup`<span class="word">${part.trimEnd()}</span>${part.endsWith(' ') ? ' ' : ''}`,
    );
  return markup`${parts}`;
}

/** In one word or two, as in the title of the page. */
export function resultWord({ checks }: RunRecord): string {
  const verdict = overallResult(checks);
  if (verdict !== 'unknown') return verdict.toUpperCase();
  return countOf(checks, 'pass') > 0
    ? `PASS with ${counted(countOf(checks, 'unknown'), 'unknown')}`
    : 'UNKNOWN';
}

function countOf(checks: readonly CheckResult[], status: CheckStatus): number {
  return checks.filter((check) => statusOf(check) === status).length;
}

function tally({ checks }: RunRecord): string {
  if (checks.length === 0) return 'Nothing was checked.';
  const of = (status: CheckStatus): number => countOf(checks, status);
  const failed = checks.filter(({ verdict }) => verdict === 'fail').map(({ name }) => `“${name}”`);
  const parts = [
    `${of('pass')} of ${counted(checks.length, 'check')} passed`,
    failed.length > 0 ? `${failed.length} failed (${failed.join(', ')})` : '',
    of('unknown') > 0 ? `${of('unknown')} could not be decided` : '',
    of('skipped') > 0 ? `${of('skipped')} not exercised by this run` : '',
  ];
  return `${parts.filter((part) => part !== '').join(', ')}.`;
}

/** Numbers at a glance. */
export function figures(
  record: RunRecord,
  axis: TimeAxis,
  summary: Summary,
  noMajority: readonly Period[],
): Markup {
  const { counts, updatesPerSecond, withoutService, latencies, elections } = summary;
  const late = elections !== undefined && elections.max > electionLimitMs;
  const total = counts.ok + counts.refused + counts.fault + counts.unknown;
  return markup`<section aria-labelledby="figures-title"><h2 id="figures-title" class="unseen">Numbers at a glance</h2><ul class="tiles">
${tile('operations', count(total), markup`<span><i class="key ok"></i>${count(counts.ok)} ok</span> <span><i class="key refused"></i>${count(counts.refused)} refused</span> <span><i class="key fault"></i>${count(counts.fault)} fault</span> <span><i class="key unknown"></i>${count(counts.unknown)} unknown</span>`)}
${tile('updates per second', rounded(updatesPerSecond), markup`acknowledged, over the whole run`)}
${tile('longest write outage', withoutService === undefined ? '–' : scaledDuration(withoutService.to - withoutService.from), outageNote(withoutService, axis, noMajority))}
${tile('latency, median', latencies === undefined ? '–' : scaledDuration(latencies.p50), quantileNote(latencies))}
${tile('elections', count(record.elections.length), elections === undefined ? markup`none was seen` : markup`p50 ${scaledDuration(elections.p50)} · p95 ${scaledDuration(elections.p95)} · <span${late ? markup` class="bad"` : undefined}>max ${scaledDuration(elections.max)}</span> <span>(limit 5 s)</span>`)}
</ul></section>`;
}

function tile(name: string, value: string, note: Markup): Markup {
  return markup`<li><span class="name">${name}</span><b>${value}</b><span class="note">${note}</span></li>`;
}

function quantileNote(latencies: Quantiles | undefined): Markup {
  if (latencies === undefined) return markup`nothing was answered`;
  return markup`p95 ${scaledDuration(latencies.p95)} · max ${scaledDuration(latencies.max)}`;
}

function outageNote(outage: Period | undefined, axis: TimeAxis, noMajority: readonly Period[]): Markup {
  if (outage === undefined) return markup`no update was sent`;
  const excused = noMajority.reduce(
    (sum, { from, to }) => sum + Math.max(0, Math.min(to, outage.to) - Math.max(from, outage.from)),
    0,
  );
  const when = `no update acknowledged from ${clock(outage.from, axis.endMs)} to ${clock(outage.to, axis.endMs)}`;
  return markup`${when}${excused > 0 ? `; no majority for ${scaledDuration(excused)} of it` : ''}`;
}

const resultOrder: Readonly<Record<CheckStatus, number>> = { fail: 0, unknown: 1, pass: 2, skipped: 3 };

/** A failure with more details than this has them folded, or it would push all else out of sight. */
const openDetailsMax = 5;

/** A row for each check, what went wrong first. */
export function checkList({ checks }: RunRecord): Markup {
  if (checks.length === 0) return markup`<p class="empty">Nothing was checked.</p>`;
  const rows = [...checks].sort((one, other) => resultOrder[statusOf(one)] - resultOrder[statusOf(other)]);
  return markup`<ul class="checks">${rows.map(checkRow)}</ul>`;
}

function checkRow(check: CheckResult): Markup {
  const { name, verdict, summary, details, operations = [] } = check;
  const history =
    verdict !== 'pass' && operations.length > 0
      ? markup` <a href="#bad-history">See the ${counted(operations.length, 'operation')} that show it</a>`
      : undefined;
  // The operations at the top of the page already show these details.
  const isOpen = verdict === 'fail' && history === undefined && details.length <= openDetailsMax;
  const list =
    details.length === 0
      ? undefined
      : markup`<details${isOpen ? markup` open` : undefined}><summary>${counted(details.length, 'detail')}</summary><ul>${details.map((line) => markup`<li>${line}</li>`)}</ul></details>`;
  const status = statusOf(check);
  return markup`<li class="${status}"><span class="badge ${status}"><span aria-hidden="true">${resultSigns[status]}</span> ${statusWords[status]}</span><div><h3>${name}</h3><p>${summary}${history}</p>${list}</div></li>
`;
}
