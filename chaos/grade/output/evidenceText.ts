import type { AssertionResult } from '../score.js';
import { shortened } from '../shortened.js';
import type { Arrow, DiagramRow } from '../timeline/diagram.js';
import { timeText } from '../timeline/events.js';
import { isEventLine } from '../timeline/excerpt.js';
import { GRADER } from '../timeline/timeline.js';

const CALL_CHARS_MAX = 260;

/** The evidence for a failure as plain text: the open rows of its diagram in place of its excerpt, and the servers' output. */
export function evidenceLines({ details, diagram, output = [] }: AssertionResult): string[] {
  const printed = output.length === 0 ? [] : ['', `${OUTPUT_HEADING}:`, ...output];
  if (diagram === undefined) return [...details, ...printed];
  const rows = diagram.rows.filter(({ isOpen }) => isOpen);
  const hasMarks = rows.some((row) => 'isMarked' in row && row.isMarked);
  return [
    ...details.filter((line) => !isEventLine(line) && !output.includes(line)),
    `The calls, the faults and the decisive messages between the servers${hasMarks ? ' (! marks the calls that are wrong, or contradict each other)' : ''}:`,
    ...rows.map(rowLine),
    ...printed,
  ];
}

export const OUTPUT_HEADING = 'The last lines that the servers printed in that time';

function rowLine(row: DiagramRow): string {
  const isArrow = 'caller' in row;
  return `${isArrow && row.isMarked ? '!' : ' '} ${timeText(row.ms)}  ${isArrow ? arrowText(row) : row.text}`;
}

function arrowText({ type, caller, callee, text, answer }: Arrow): string {
  const client = caller === GRADER ? GRADER : `client ${caller}`;
  const sender = typeof caller === 'number' ? `server ${caller}` : client;
  const ends = type === 'answer' ? `server ${callee} answers ${sender}` : `${sender} to server ${callee}`;
  const outcome = answer === undefined ? '' : ` -> ${shortened(answer, CALL_CHARS_MAX)}`;
  return `${ends}: ${shortened(text, CALL_CHARS_MAX)}${outcome}`;
}
