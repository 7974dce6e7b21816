import {
  costText,
  notesOf,
  pointsText,
  remarksOf,
  rulesOf,
  statusWords,
  type GradeResult,
} from '../result.js';
import type { Row } from '../score.js';

/** Gradescope's `results.json`: https://gradescope-autograders.readthedocs.io/en/latest/specs/ */
interface GradescopeResults {
  readonly score: number;
  /** Seconds. */
  readonly execution_time: number;
  readonly output: string;
  readonly output_format: 'text';
  readonly visibility: 'visible';
  readonly tests: readonly GradescopeTest[];
}

interface GradescopeTest {
  readonly name: string;
  readonly number: string;
  readonly score: number;
  readonly max_score: number;
  readonly status: 'passed' | 'failed';
  readonly output: string;
  readonly output_format: 'text';
  readonly visibility: 'visible';
  readonly tags: readonly string[];
}

export function gradescopeResults(result: GradeResult): GradescopeResults {
  const { points, pointsMax, durationMs, rows } = result;
  const notes = [`${pointsText(points)} of ${pointsText(pointsMax)} points.`, ...notesOf(result)];
  return {
    score: points,
    execution_time: Math.round(durationMs / 1_000),
    output: notes.join('\n'),
    output_format: 'text',
    visibility: 'visible',
    tests: rows.map((row, place) => testOf(row, place, costText(row, result))),
  };
}

function testOf(row: Row, place: number, cost: string | undefined): GradescopeTest {
  const { assertion, status, summary, details, points, pointsMax } = row;
  const evidence =
    status === 'pass' ? [] : [...details, ...rulesOf(row), '', `From the assignment: ${assertion.source}`];
  return {
    name: assertion.title,
    number: String(place + 1),
    score: points,
    max_score: pointsMax,
    status: status === 'pass' || status === 'notMeasured' ? 'passed' : 'failed',
    output: [
      `${statusWords[status]}: ${summary}`,
      ...(cost === undefined ? [] : [cost]),
      ...remarksOf(row),
      ...evidence,
    ].join('\n'),
    output_format: 'text',
    visibility: 'visible',
    tags: [assertion.part, assertion.id],
  };
}
