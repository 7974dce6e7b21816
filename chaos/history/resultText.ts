import type { CheckResult } from '../../lab/kit/runRecord.js';
import { coloured } from '../../src/cli/shared/table.js';
import { escaped } from '../../src/config/savedText.js';
import { shortened } from '../report/words.js';

const HEADINGS = {
  pass: ['green', 'LINEARIZABLE'],
  fail: ['red', 'NOT LINEARIZABLE'],
  unknown: ['yellow', 'UNDECIDED'],
} as const;
const DETAILS_MAX = 20;
const LINE_CHARS_MAX = 500;

/** The result for a terminal: one word, the reason, and the operations that show a violation. */
export function resultText({ verdict, summary, details }: CheckResult): string {
  const [colour, heading] = HEADINGS[verdict];
  const more = details.length - DETAILS_MAX;
  return [
    coloured(colour, heading),
    printable(summary),
    ...details.slice(0, DETAILS_MAX).map((line) => `  ${printable(line)}`),
    ...(more > 0 ? [`  and ${more} more, which --json lists`] : []),
  ].join('\n');
}

/** Names and values from a history may be long, or contain control characters. */
export function printable(text: string): string {
  return shortened(text, LINE_CHARS_MAX).replaceAll(/\p{Cc}/gu, escaped);
}
