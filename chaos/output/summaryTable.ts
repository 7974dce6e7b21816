import { coloured, table } from '../../src/cli/shared/table.js';
import { wrapped } from './wrapped.js';
import { statusOf, statusWords, type CheckResult, type RunRecord } from '../../lab/kit/runRecord.js';

const DETAILS_MAX = 12;
const STYLES = { pass: 'green', fail: 'red', unknown: 'yellow', skipped: 'dim' } as const;
const FIGURES_WIDTH = 76;

/** The check results in a table, and the evidence for each failure. */
export function summaryTable({ checks }: RunRecord): string {
  const rows = checks.map((check) => [
    coloured(STYLES[statusOf(check)], statusWords[statusOf(check)]),
    check.name,
    wrapped(check.summary, FIGURES_WIDTH).join('\n'),
  ]);
  const failures = checks.filter(({ verdict }) => verdict === 'fail').map(failureText);
  return [table(['RESULT', 'CHECK', 'SUMMARY'], rows), ...failures].join('\n');
}

function failureText({ name, details }: CheckResult): string {
  const lines = details.slice(0, DETAILS_MAX).map((line) => `  ${line}`);
  const more = details.length > DETAILS_MAX ? [`  and ${details.length - DETAILS_MAX} more`] : [];
  return [`FAIL: ${name}`, ...lines, ...more].join('\n');
}
