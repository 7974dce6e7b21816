import { doubtOf, pointsText, statusWords, type GradeResult } from '../result.js';
import { assertionsIn, statusOf } from './overview.js';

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
export function overviewCsv(results: readonly GradeResult[]): string {
  return csvOf(results, withoutFormulas);
}

/** The overview for Excel, which recognizes UTF-8 only by the byte order mark. An apostrophe prevents a conversion. */
export function spreadsheetCsv(results: readonly GradeResult[]): string {
  const guard = (text: string): string =>
    CONVERTED.test(text) && !UNCHANGED.test(text) ? `'${text}` : withoutFormulas(text);
  return `\uFEFF${csvOf(results, guard)}`;
}

/** One line per submission, one column per assertion. */
function csvOf(results: readonly GradeResult[], guard: (text: string) => string): string {
  const assertions = assertionsIn(results);
  const parts = results[0]?.parts ?? [];
  const head = [
    ...['submission', 'points', 'max', ...parts.map(({ id }) => id), 'seconds'],
    ...assertions.map(({ id }) => id),
    'doubt',
  ];
  const lines = results.map((result) => [
    quoted(guard(result.name)),
    pointsText(result.points),
    pointsText(result.pointsMax),
    ...result.parts.map(({ points }) => pointsText(points)),
    String(Math.round(result.durationMs / 1_000)),
    ...assertions.map((assertion) => statusWords[statusOf(result, assertion)]),
    quoted(guard(doubtOf(result) ?? '')),
  ]);
  return [head, ...lines].map((cells) => `${cells.join(',')}\n`).join('');
}

/** Where the separator is a semicolon, a new cell begins after each one. */
function withoutFormulas(text: string): string {
  return text.replace(/(?<=^|[;\t\r\n])(?=[\s"]*[=+\-@＝＋－＠])/g, "'");
}

function quoted(text: string): string {
  return /[",;\t\n\r]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
