// A sequence diagram as HTML. It needs no script: `details` elements unfold it, and its labels wrap on a phone.
import { counted } from '../../../src/util/format.js';
import { markup, type Markup } from '../../report/markup.js';
import type { Arrow, Diagram, DiagramRow, Repeats } from '../timeline/diagram.js';
import { timeText } from '../timeline/events.js';
import { WAITED_MS } from '../timeline/timeline.js';

export function diagramFigure(diagram: Diagram): Markup {
  const { clients, servers, rows } = diagram;
  const serverNames = Array.from({ length: servers }, (_, id) => markup`<b>server ${id}</b>`);
  const hasMarks = rows.some((row) => 'isMarked' in row && row.isMarked);
  return markup`<figure class="diagram" style="--lanes:${clients.length + servers};--clients:${clients.length}">
<figcaption>Time runs downwards. A call is drawn when it was sent, with its answer after the <b>→</b>, in blue between servers, and in grey if it failed. A dashed arrow is a late answer. Calls on one link with the same method and answer are folded into the first of them.${
    hasMarks ? markup` <mark>Marked calls</mark> are wrong, or contradict each other.` : undefined
  } A server is <span class="key crashed"></span>&nbsp;crashed, <span class="key paused"></span>&nbsp;paused or <span class="key not-running"></span>&nbsp;not running.</figcaption>
<div class="lanes">${clients.map((name) => markup`<span>${name}</span>`)}${serverNames}</div>
${groupRows(rows).map((group) => groupMarkup(group, diagram))}</figure>`;
}

/** Each open row on its own, and the closed rows between them together. */
function groupRows(rows: readonly DiagramRow[]): [DiagramRow, ...DiagramRow[]][] {
  const groups: [DiagramRow, ...DiagramRow[]][] = [];
  for (const row of rows) {
    const last = groups.at(-1);
    if (last === undefined || row.isOpen || last[0].isOpen) groups.push([row]);
    else last.push(row);
  }
  return groups;
}

function groupMarkup(group: readonly [DiagramRow, ...DiagramRow[]], diagram: Diagram): Markup {
  const [first] = group;
  if (first.isOpen) return rowMarkup(first, diagram);
  const count = group.reduce((sum, row) => sum + 1 + ('repeats' in row ? (row.repeats?.count ?? 0) : 0), 0);
  const untilMs = Math.max(
    ...group.map((row) => ('repeats' in row ? row.repeats?.untilMs : undefined) ?? row.ms),
  );
  const until = untilMs - first.ms > WAITED_MS ? ` until ${timeText(untilMs)}` : '';
  return markup`<details class="folded"><summary class="row">${bands(first)}<span class="label">${counted(count, 'more message')}${until}</span></summary>${group.map((row) => rowMarkup(row, diagram))}</details>
`;
}

function rowMarkup(row: DiagramRow, diagram: Diagram): Markup {
  const content =
    'caller' in row ? arrowMarkup(row, diagram) : markup`<p class="${row.type}"><span>${row.text}</span></p>`;
  return markup`<div class="row">${bands(row)}<time>${timeText(row.ms)}</time>${content}</div>
`;
}

/** The periods in which servers are down, as far as they cross this row. */
function bands({ conditions }: DiagramRow): (Markup | undefined)[] {
  return conditions.map((condition, id) =>
    condition === 'up'
      ? undefined
      : markup`<i class="${condition.replace(' ', '-')}" style="--server:${id}"></i>`,
  );
}

function arrowMarkup(arrow: Arrow, { clients }: Diagram): Markup {
  const { type, caller, callee, text, answer, hasFailed, isMarked, repeats } = arrow;
  const isPeer = typeof caller === 'number';
  const from = isPeer ? clients.length + caller : clients.indexOf(caller);
  const to = clients.length + callee;
  const classes = [
    type,
    from < to === (type === 'call') ? 'rightwards' : 'leftwards',
    isPeer ? 'peer' : 'client',
    hasFailed && 'failed',
    isMarked && 'marked',
  ].filter((name) => name !== false);
  const call = markup`<bdi>${text}</bdi>${answer === undefined ? undefined : markup` <b>→ <bdi>${answer}</bdi></b>`}`;
  const sender = markup`<span class="unseen">${isPeer ? `server ${caller}` : caller} to server ${callee}: </span>`;
  const label = markup`${sender}<code>${isMarked ? markup`<mark>${call}</mark>` : call}</code>`;
  return markup`<div class="${classes.join(' ')}" style="--left:${Math.min(from, to)};--width:${Math.abs(from - to)}"><div class="label">${label}${repeats && repeatsMarkup(repeats)}</div><hr></div>`;
}

function repeatsMarkup({ count, untilMs, changes, omittedChanges }: Repeats): Markup {
  if (changes.length === 0) return markup` <small>and ${count} more until ${timeText(untilMs)}</small>`;
  const items = changes.map(
    ({ ms, text }) => markup`<li>${timeText(ms)} <code><bdi>${text}</bdi></code></li>`,
  );
  const omitted =
    omittedChanges === 0 ? undefined : markup`<li>and ${counted(omittedChanges, 'further change')}</li>`;
  return markup` <details><summary>and ${count} more until ${timeText(untilMs)}</summary><ul>${items}${omitted}</ul></details>`;
}

export const diagramStyles = `
.diagram { --gutter: 72px; --lane: calc(100% / var(--lanes)); margin: 10px 0 14px; }
.diagram figcaption { color: var(--muted); font-size: 13px; margin-bottom: 6px; }
.diagram mark { background: var(--fail-soft); color: var(--fail); font-weight: 700; padding: 1px 3px; border-radius: 3px; }
.diagram .key { display: inline-block; width: 12px; height: 12px; vertical-align: -1px; }
.diagram .crashed { background: color-mix(in srgb, var(--crash) 35%, transparent); }
.diagram .paused { background: repeating-linear-gradient(45deg, color-mix(in srgb, var(--pause) 45%, transparent) 0 2px, transparent 2px 6px); }
.diagram .not-running { background: color-mix(in srgb, var(--kill) 45%, transparent); }
.diagram .lanes { position: sticky; top: 0; z-index: 2; display: grid; grid-template-columns: repeat(var(--lanes), 1fr);
  margin-left: var(--gutter); padding: 4px 0; background: var(--surface); border-bottom: 1px solid var(--line-strong);
  text-align: center; align-items: end; font-size: 13px; line-height: 1.2; }
.diagram .lanes > * { min-width: 0; overflow-wrap: anywhere; }
.diagram .row { position: relative; display: block; width: auto; margin-left: var(--gutter); padding: 3px 0 4px;
  background: linear-gradient(90deg, transparent calc(50% - 1px), var(--line) 0 calc(50% + 1px), transparent 0) 0 0 / var(--lane) 100%; }
.diagram .row > i { position: absolute; inset-block: 0; width: 16px; left: calc(var(--lane) * (var(--clients) + var(--server) + 0.5) - 8px); }
.diagram time { position: absolute; right: calc(100% + 8px); bottom: 0; color: var(--muted); font-size: 11px; white-space: nowrap;
  font-variant-numeric: tabular-nums; }
.diagram .label { position: relative; width: fit-content; padding: 0 4px; line-height: 1.3;
  margin-left: max(0px, min(var(--lane) * (var(--left) + 0.5) + 10px, 100% - 560px)); background: color-mix(in srgb, var(--surface) 60%, transparent); }
.diagram code { font-size: 12px; line-height: 1.3; } .diagram code b { display: inline-block; }
.diagram hr { position: relative; overflow: visible; border: 0; border-top: 2px solid; color: var(--tone); margin: 3px 0 0;
  margin-left: calc(var(--lane) * (var(--left) + 0.5)); width: calc(var(--lane) * var(--width)); }
.diagram hr::after { content: ''; position: absolute; top: -6px; border: 5px solid transparent; }
.diagram .rightwards hr::after { right: -5px; border-left: 10px solid; }
.diagram .leftwards hr::after { left: -5px; border-right: 10px solid; }
.diagram .answer hr { border-top-style: dashed; }
.diagram .client { --tone: var(--ink); } .diagram .peer { --tone: var(--link); }
.diagram .failed { --tone: var(--muted); color: var(--muted); } .diagram .marked { --tone: var(--fail); }
.diagram p { position: relative; text-align: center; font-size: 13px; }
.diagram p span { padding: 1px 8px; border-radius: 4px; background: var(--sunken); box-decoration-break: clone; -webkit-box-decoration-break: clone; }
.diagram p.fault span { background: var(--doubt-soft); font-weight: 600; }
.diagram small, .diagram details summary, .diagram li { color: var(--muted); font-size: 11px; }
.diagram details { margin: 0; } .diagram .label details:not([open]) { display: inline-block; }
.diagram ul { margin: 0; padding-left: 16px; list-style: none; }
.diagram summary.row { padding: 0; list-style: none; } .diagram summary.row .label { display: block; margin: 0; }
.diagram summary.row .label::before { content: '▸ '; } .diagram [open] > summary.row .label::before { content: '▾ '; }
.diagram .folded[open] { background: var(--sunken); }
.unseen { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); white-space: nowrap; }
@media (width < 760px) { .diagram { --gutter: 38px; margin-inline: -12px; } .diagram time { font-size: 9px; right: calc(100% - 6px); }
  .diagram code, .diagram .lanes, .diagram p { font-size: 11px; } .diagram .label { margin-left: 8px; } }
`;
