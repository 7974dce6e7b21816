import { assignments } from '../assertions/assignments.js';
import { doubtOf, hasScore, pointsText, statusWords, triedText } from '../result.js';
import { assertionsIn, partsIn, pointsOf, statusOf } from './overview.js';
import type { CourseResult } from './students.js';

const MONTH =
  '(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)(?:uary|ruary|ch|il|e|y|ust|t|tember|ober|ember)?';
/**
 * Spreadsheets turn these into numbers, dates, times or booleans: 007, 3.10, 1e5, 1-2, (1), $5, 5%, march1, 3 pm, true.
 */
const CONVERTED = new RegExp(
  `^(?:(?=.*\\d)(?:[\\d\\s.,:/()%+\\p{Sc}-]|(?<=\\d)e(?=[-+]?\\d)|(?<=\\d )[ap]m?$|[ap]m$|${MONTH})+|true|false)$`,
  'iu',
);
/** A student number survives unchanged, unless it is long enough to be shown with an exponent. */
const UNCHANGED = /^[1-9]\d{0,10}$/;

/** The overview for programs: names stay as they are, unless a spreadsheet would run them as formulas. */
export function overviewCsv(results: readonly CourseResult[]): string {
  return csvOf(results, withoutFormulas);
}

/** The overview for Excel, which recognizes UTF-8 only by the byte order mark. An apostrophe prevents a conversion. */
export function spreadsheetCsv(results: readonly CourseResult[]): string {
  const guard = (text: string): string =>
    CONVERTED.test(text) && !UNCHANGED.test(text) ? `'${text}` : withoutFormulas(text);
  return `\uFEFF${csvOf(results, guard)}`;
}

/** One column per assertion, and one line per submission, or per student if they are known, as a grade book needs it. */
function csvOf(results: readonly CourseResult[], guard: (text: string) => string): string {
  const assertions = assertionsIn(results);
  const parts = partsIn(results).filter(({ id }) => results.some((result) => hasPoints(result, id)));
  const hasStudents = results.some(({ students }) => students !== undefined);
  const head = [
    'submission',
    ...(hasStudents ? ['student', 'student_id', 'email'] : []),
    ...['points', 'max', ...parts.map(({ id }) => id), 'seconds'],
    ...assertions.map(({ id }) => id),
    'doubt',
  ];
  const textCell = (text: string): string => quoted(guard(text));
  const lines = results.flatMap((result) => {
    const { name, points, pointsMax, students = [] } = result;
    const isScored = hasScore(result);
    const doubts = [doubtOf(result), isScored ? undefined : triedText(result)];
    const cells = [
      ...[points, pointsMax, ...parts.map((part) => pointsOf(result, part))].map((each) =>
        isScored ? pointsText(each) : '',
      ),
      String(Math.round(result.durationMs / 1_000)),
      ...assertions.map((assertion) => statusWords[statusOf(result, assertion)]),
      textCell(doubts.filter((doubt) => doubt !== undefined).join(' ')),
    ];
    const people = students.map((student) => [student.name, student.id, student.email]);
    if (people.length === 0) people.push(hasStudents ? ['', '', ''] : []);
    return people.map((person) => [...[name, ...person].map(textCell), ...cells]);
  });
  return [head, ...lines].map((cells) => `${cells.join(',')}\n`).join('');
}

/** A part that has points by default keeps its column in a run that has not checked it. */
function hasPoints({ assignment, parts }: CourseResult, partId: string): boolean {
  return (
    assignments[assignment].parts.some(({ id, points }) => id === partId && points > 0) ||
    parts.some(({ id, pointsMax }) => id === partId && pointsMax > 0)
  );
}

/** Where the separator is a semicolon, a new cell begins after each one. */
function withoutFormulas(text: string): string {
  return text.replace(/(?<=^|[;\t\r\n])(?=[\s"]*[=+\-@＝＋－＠])/g, "'");
}

function quoted(text: string): string {
  return /[",;\t\n\r]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
