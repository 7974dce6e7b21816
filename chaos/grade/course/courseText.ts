import stringWidth from 'string-width';
import { seconds } from '../../format.js';
import { table } from '../../../src/cli/shared/table.js';
import { wrapped } from '../../output/wrapped.js';
import { escaped } from '../../../src/config/savedText.js';
import { counted } from '../../../src/util/format.js';
import {
  doubtOf,
  hasScore,
  pointsText,
  release,
  startFailureOf,
  wasGraded,
  type GradeResult,
} from '../result.js';

const NAME_WIDTH = 28;
const FAILED_MAX = 4;
const REASON_WIDTH = 64;

/** The beginning of a submission's line on the terminal. */
export function nameText(place: string, name: string): string {
  const text = visible(name);
  return `${place}  ${text}${' '.repeat(Math.max(0, NAME_WIDTH - stringWidth(text)))} `;
}

/** The rest of its line. */
export function scoreText(result: GradeResult): string {
  const { points, pointsMax, rows, durationMs } = result;
  const doubt = doubtOf(result);
  if (!wasGraded(result)) return `? ${visible(doubt ?? '')}`;
  const failed = rows.filter(({ status }) => status === 'fail').map(({ assertion }) => assertion.id);
  const more = failed.length > FAILED_MAX ? ` and ${failed.length - FAILED_MAX} more` : '';
  return [
    hasScore(result) ? `${pointsText(points).padStart(5)} of ${pointsText(pointsMax)}` : 'no score (--only)',
    seconds(durationMs, 0).padStart(6),
    ...(failed.length === 0 ? [] : [`${failed.slice(0, FAILED_MAX).join(', ')}${more}`]),
    ...(doubt === undefined ? [] : [`? ${doubt}`]),
  ].join('  ');
}

/** A table of the submissions that never started, and what to do about them; empty if all did. */
export function neverStartedText(results: readonly GradeResult[]): string {
  const rows = results.flatMap((result) => {
    const reason = startFailureOf(result)?.flatMap((line) => wrapped(line, REASON_WIDTH));
    return reason === undefined ? [] : [[visible(result.name), visible(result.start), reason.join('\n')]];
  });
  if (rows.length === 0) return '';
  return (
    `\n${counted(rows.length, 'submission')} never started. If a submission needs another start line, write NAME: LINE into a file, ` +
    `and add --start-lines FILE to this command.\n${table(['submission', 'start line', 'what was seen'], rows)}\n`
  );
}

/** The last lines: everything to know before marks are taken from the overview; empty if there is nothing. */
export function warningsText(
  results: readonly GradeResult[],
  submissions: number,
  archives: readonly string[],
): string {
  const doubted = results.filter((result) => doubtOf(result) !== undefined).map(({ name }) => name);
  const foreign = results.filter((result) => result.release !== release).length;
  return [
    foreign > 0 &&
      `${foreign} of ${counted(results.length, 'result')} came from another release of the grader, whose checks and default weights may differ: add --again to regrade everything.`,
    archives.length > 0 && `Not graded, because they are not unpacked: ${archives.join(', ')}.`,
    results.length < submissions &&
      `${submissions - results.length} of ${submissions} are not graded yet: run the same command again to continue.`,
    doubted.length > 0 &&
      `${doubted.length} of ${counted(results.length, 'row')} cannot be trusted: ${doubted.join(', ')}. The overview says why. Run the same command again to retry.`,
  ]
    .flatMap((line) => (line === false ? [] : [`${visible(line)}\n`]))
    .join('');
}

/** A name must not contain terminal control sequences. */
function visible(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, escaped);
}
