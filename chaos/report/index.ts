import { counted } from '../../src/util/format.js';
import type { RunRecord } from '../../lab/kit/runRecord.js';
import { outputBesideFaults } from './application.js';
import { badHistories } from './badHistory.js';
import { callTables, electionTable, faultTable } from './tables.js';
import { patterns, styles } from './styles.js';
import { checkList, figures, runDetails, resultHeader, resultWord } from './results.js';
import { lanes, lanesLegend } from './lanes.js';
import { withoutMajority, summarize } from './summary.js';
import { markup, trusted, type Markup } from './markup.js';
import { clock } from './words.js';
import { operationsPlot } from './operationsPlot.js';
import { pageScript } from './pageScript.js';
import { throughput } from './throughput.js';
import { wholeRun, type TimeAxis } from './chart.js';

/**
 * The report of a run as one HTML page that needs nothing else: no network, no other files, and no scripts to be read.
 * Equal records make equal pages.
 *
 * @param replay the file beside it in which the run can be watched, if there is one
 * @param logs the servers' log files beside it
 */
export function renderReport(record: RunRecord, replay?: string, logs: readonly string[] = []): string {
  const axis = wholeRun(record);
  const noMajority = withoutMajority(record, axis.endMs);
  const summary = summarize(record, axis.endMs);
  const { application, clients, kvClients } = record;
  // The calls of the user's command are not in the history.
  const ifHistory = (content: Markup): Markup | undefined =>
    application === undefined || clients + kvClients > 0 ? content : undefined;
  const timeline = markup`<section id="timeline" aria-labelledby="timeline-title"><h2 id="timeline-title">What happened</h2>
${replay === undefined ? undefined : markup`<p><a href="${replay}">Watch the run</a> on the Raft page. The time of each step below links to that moment.</p>`}
${zoomTools}
${titled('Servers', markup`${lanesLegend(record)}${lanes(record, axis, noMajority)}`)}
${ifHistory(titled('Operations', operationsPlot(record, axis, noMajority, summary)))}
${ifHistory(titled('Throughput', throughput(record, axis, noMajority)))}
</section>`;
  const page = markup`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'">
<title>${resultWord(record)}: ${record.scenario}, seed ${record.seed}</title>
<style>${trusted(styles())}</style></head>
<body>${patterns}<main>
${resultHeader(record)}
${badHistories(record, axis)}
${runDetails(record, logs)}
${application && section('application', 'Your command', outputBesideFaults(record, application, axis))}
${ifHistory(figures(record, axis, summary, noMajority))}
${section('checks', 'Checks', checkList(record))}
${timeline}
${section('steps', 'Steps', stepList(record, axis, replay))}
${section('elections', 'Elections', electionTable(record, axis, summary.elections))}
${section('words', 'Faults and operations in detail', markup`${faultTable(record, axis)}${ifHistory(callTables(record, axis))}`)}
<footer>Written by ${record.program} from the record of the run. All times are relative to the start of the run.</footer>
</main><script>${trusted(pageScript)}</script></body></html>
`;
  return page.markup;
}

const zoomTools = markup`<div class="tools scripted">Zoom ${[1, 2, 4, 8].map(
  (zoom) =>
    markup`<button type="button" data-zoom="${zoom}" aria-pressed="${String(zoom === 1)}">${zoom}×</button>`,
)} <span>When zoomed in, the charts scroll together.</span></div>`;

function titled(title: string, content: Markup): Markup {
  return markup`<div class="chart"><h3>${title}</h3>${content}</div>`;
}

function section(id: string, title: string, content: Markup): Markup {
  return markup`<section aria-labelledby="${id}-title"><h2 id="${id}-title">${title}</h2>${content}</section>`;
}

/** More than these are folded away below them. */
const stepsShown = 60;

/** The monkey's steps, in time order, with the numbers that are shown above the lanes. */
function stepList({ steps }: RunRecord, axis: TimeAxis, replay: string | undefined): Markup {
  if (steps.length === 0) return markup`<p class="empty">No steps were performed.</p>`;
  const when = (at: number): string | Markup => {
    const time = clock(at, axis.endMs);
    return replay === undefined ? time : markup`<a href="${replay}#at=${(at / 1000).toFixed(2)}">${time}</a>`;
  };
  const lines = steps.map(
    ({ at, text }, index) =>
      markup`<li id="step-${index + 1}"><a class="step-number" href="#lanes" aria-label="Step ${index + 1}: show it in the chart">${index + 1}</a><span class="when">${when(at)}</span><span>${text}</span></li>
`,
  );
  const rest = lines.slice(stepsShown);
  return markup`<ol class="step-list">${lines.slice(0, stepsShown)}</ol>${
    rest.length === 0
      ? undefined
      : markup`<details><summary>${counted(rest.length, 'more step')}</summary><ol class="step-list" start="${stepsShown + 1}">${rest}</ol></details>`
  }`;
}
