import type { ApplicationRecord, RunRecord } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';
import { COMMAND_LOG } from '../application/commandOutput.js';
import { commandSucceeds } from '../checks/commandSucceeds.js';
import type { TimeAxis } from './chart.js';
import { markup, type Markup } from './markup.js';
import { clock } from './words.js';

/** The output of the command of `--run` beside the faults, in time order. */
export function outputBesideFaults(
  { steps }: RunRecord,
  application: ApplicationRecord,
  axis: TimeAxis,
): Markup {
  const { faults, output, omittedLines } = application;
  const rows = [
    ...steps.map(({ at, text }) => ({ at, cells: markup`<td>${text}</td><td></td>` })),
    ...faults.map(({ at, text }) => ({ at, cells: markup`<td><b>${text}</b></td><td></td>` })),
    ...output.map(({ at, text }) => ({ at, cells: markup`<td></td><td><code>${text}</code></td>` })),
  ]
    .sort((one, other) => one.at - other.at)
    .map(({ at, cells }) => markup`<tr><td class="number">${clock(at, axis.endMs)}</td>${cells}</tr>\n`);
  const omitted =
    omittedLines === 0 ? '' : ` The table leaves out its first ${counted(omittedLines, 'line')}.`;
  return markup`<p class="explained">${commandSucceeds(application).summary}</p>
<p class="caption">Faults of the command's own connections are bold. The output is also in <a href="${COMMAND_LOG}">${COMMAND_LOG}</a>.${omitted}</p>
<div class="scroll output" tabindex="0" role="group" aria-label="Faults and output"><table><thead><tr><th scope="col" class="number">time</th><th scope="col">fault</th><th scope="col">output</th></tr></thead><tbody>${rows}</tbody></table></div>`;
}
