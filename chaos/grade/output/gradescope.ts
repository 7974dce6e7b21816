import { listed } from '../../../src/util/format.js';
import {
  costText,
  hasScore,
  isFull,
  notesOf,
  onlyFlagOf,
  pointsText,
  remarksOf,
  rulesOf,
  statusWords,
  triedText,
  type GradeResult,
} from '../result.js';
import type { Row } from '../score.js';
import { NOT_ASKED } from '../scorecard.js';
import { obstacleText } from '../script/script.js';
import { evidenceLines } from './evidenceText.js';

const HIDDEN_NOTE = 'The points and some tests are hidden until the due date.';

/** Gradescope's `results.json`: https://gradescope-autograders.readthedocs.io/en/latest/specs/ */
interface GradescopeResults {
  readonly score: number;
  /** Seconds. */
  readonly execution_time: number;
  readonly output: string;
  readonly output_format: 'text';
  readonly visibility: 'visible';
  readonly stdout_visibility?: 'hidden';
  readonly tests: readonly GradescopeTest[];
}

interface GradescopeTest {
  readonly name: string;
  readonly number: string;
  readonly score?: number;
  readonly max_score?: number;
  readonly status: 'passed' | 'failed';
  readonly output: string;
  readonly output_format: 'text';
  readonly visibility: 'visible' | 'after_due_date';
  readonly tags: readonly string[];
}

/**
 * Caps and rounding let one assertion change the points of all others. So if any is hidden, the visible tests have no
 * points, and the whole report follows as tests that are hidden. Gradescope then hides the total too.
 *
 * @param hidden the assertions that students see only after the due date; a failed build or start is always shown
 */
export function gradescopeResults(result: GradeResult, hidden: readonly string[] = []): GradescopeResults {
  const whole = wholeResults(result);
  if (hidden.length === 0) return whole;
  const rows = result.rows.filter(({ assertion: { id } }) => id === 'starts' || !hidden.includes(id));
  const visible = { ...result, rows: rows.map((row) => withoutHiddenCause(row, rows)) };
  const previews = visible.rows
    .filter((row) => row.summary !== NOT_ASKED && !isUntestedWithoutPoints(row, result))
    .map((row) => ({ ...testOf(row, visible), name: `Preview: ${row.assertion.title}` }));
  const { output, output_format } = whole;
  const status = isFull(result) ? 'passed' : 'failed';
  const notes = { name: 'Score', number: '0', status, output, output_format, tags: [] } as const;
  const later = [notes, ...whole.tests].map((test) => ({ ...test, visibility: 'after_due_date' as const }));
  return {
    ...whole,
    output: outputOf([HIDDEN_NOTE, result.endedEarly ?? '']).trim(),
    stdout_visibility: 'hidden',
    tests: [...previews, ...later],
  };
}

/** The reason why an assertion was not tested may describe the failure of another one. */
function withoutHiddenCause(row: Row, visible: readonly Row[]): Row {
  const { mayFollowFrom, ...own } = row;
  if (visible.some(({ assertion }) => assertion.id === mayFollowFrom) || row.summary === NOT_ASKED)
    return row;
  if (row.status === 'pass' || row.status === 'fail') return own;
  return { ...own, summary: 'The reason is shown after the due date.', details: [], remarks: [] };
}

/** Without a score, the result is 0 points, and it lists only the assertions that were checked. */
function wholeResults(result: GradeResult): GradescopeResults {
  const { points, pointsMax, durationMs, rows } = result;
  const isScored = hasScore(result);
  const headline = triedText(result) ?? `${pointsText(points)} of ${pointsText(pointsMax)} points.`;
  const asked = rows.filter(({ summary }) => summary !== NOT_ASKED);
  const omitted = asked.filter((row) => isUntestedWithoutPoints(row, result));
  return {
    score: isScored ? points : 0,
    execution_time: Math.round(durationMs / 1_000),
    output: outputOf([headline, ...notesOf(result), ...omissionNotes(omitted)]),
    output_format: 'text',
    visibility: 'visible',
    tests: asked
      .filter((row) => !omitted.includes(row))
      .map((row) =>
        isScored
          ? { ...testOf(row, result, costText(row, result)), score: row.points, max_score: row.pointsMax }
          : { ...testOf(row, result), score: 0, max_score: 0 },
      ),
  };
}

/** Gradescope shows every test as passed or failed, and such an assertion has done neither. */
function isUntestedWithoutPoints({ assertion, status }: Row, { parts }: GradeResult): boolean {
  const hasPoints = parts.some(({ id, pointsMax }) => id === assertion.part && pointsMax > 0);
  return !hasPoints && (status === 'notReached' || status === 'notMeasured');
}

/** One line for each reason. */
function omissionNotes(omitted: readonly Row[]): string[] {
  return [...new Set(omitted.map(({ summary }) => summary))].map((reason) => {
    const ids = omitted.filter(({ summary }) => summary === reason).map(({ assertion }) => assertion.id);
    return `Not tested, and worth no points: ${listed(ids)}. ${reason}`;
  });
}

function testOf(row: Row, result: GradeResult, cost?: string): GradescopeTest {
  const { assertion, status, summary } = row;
  const evidence =
    status === 'pass' ? [] : [...evidenceOf(row, result), '', `From the assignment: ${assertion.source}`];
  return {
    name: assertion.title,
    number: numberOf(row, result),
    status: status === 'pass' || status === 'notMeasured' ? 'passed' : 'failed',
    output: outputOf([
      `${statusWords[status]}: ${summary}`,
      ...(cost === undefined ? [] : [cost]),
      ...remarksOf(row),
      ...evidence,
    ]),
    output_format: 'text',
    visibility: 'visible',
    tags: [assertion.part, assertion.id],
  };
}

/** The same evidence is shown under one test only, to which the others refer. */
function evidenceOf(row: Row, result: GradeResult): string[] {
  const { assertion, status, summary, details, mayFollowFrom, script } = row;
  const first = result.rows.find((other) =>
    mayFollowFrom === undefined
      ? status === 'notReached' && details.length > 0 && other.summary === summary
      : other.assertion.id === mayFollowFrom,
  );
  if (first !== undefined && first !== row)
    return [`The evidence is under test ${numberOf(first, result)}, "${first.assertion.title}".`];
  const evidence = [...evidenceLines(row), ...rulesOf(row)];
  const lines = evidence.length === 0 ? [] : ['', ...evidence];
  if (script === undefined) return lines;
  const { id } = assertion;
  const repeat =
    'obstacle' in script
      ? obstacleText(script.obstacle, onlyFlagOf(id, row))
      : `On your own machine, run-tester.sh ${onlyFlagOf(id, row)} writes a diagram, and a Python script that reproduces this failure.`;
  return [...lines, '', repeat];
}

/** A database may refuse JSON with a NUL, which a server can print, or with half of a character, which shortening can leave. */
function outputOf(lines: readonly string[]): string {
  return lines
    .join('\n')
    .replaceAll('\0', '\uFFFD')
    .replace(/\p{Cs}/gu, '\uFFFD');
}

function numberOf(row: Row, { rows }: GradeResult): string {
  return String(rows.indexOf(row) + 1);
}
