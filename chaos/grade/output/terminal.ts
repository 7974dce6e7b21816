import { seconds } from '../../format.js';
import { coloured } from '../../../src/cli/shared/table.js';
import { wrapped } from '../../output/wrapped.js';
import { counted } from '../../../src/util/format.js';
import type { Assertion } from '../assertions/assertion.js';
import type { GradingListener } from '../gradingRun.js';
import {
  costOf,
  doubtOf,
  durationText,
  failuresByCost,
  isRepetition,
  notesOf,
  onlyFlagOf,
  pointsText,
  remarksOf,
  rulesOf,
  runsNotes,
  triedText,
  type GradeResult,
} from '../result.js';
import type { AssertionResult, Status } from '../score.js';

const signs: Readonly<Record<Status, string>> = { pass: '✓', fail: '✗', notReached: '·', notMeasured: '-' };
const colours = { pass: 'green', fail: 'red', notReached: 'yellow', notMeasured: 'gray' } as const;
const WIDTH = 96;
const LINES_MAX = 12;

/** Prints the result of each assertion on stdout as soon as it is known. */
export class Terminal implements GradingListener {
  private reason: string | undefined;

  constructor(private readonly write: (text: string) => void) {}

  onMachine(allowance: number): void {
    const text =
      allowance === 1
        ? 'This machine is fast and not busy: the time limits of the assignment apply.'
        : `This machine is slow or busy: everything may take ${allowance} times as long as in the assignment.`;
    this.line(text);
  }

  onRun(number: number, of: number): void {
    this.line(`\n${coloured('bold', of === Infinity ? `Run ${number}` : `Run ${number} of at most ${of}`)}`);
  }

  onEnclosed(folder: string): void {
    this.line(
      `\n${coloured('bold', `The whole submission is in the folder ${cut(folder)}: trying again from there`)}`,
    );
  }

  onStep(title: string): void {
    this.line(`\n${coloured('bold', title)}`);
  }

  onRepeat(stallMs: number): void {
    this.indented(
      `The machine stalled for ${seconds(stallMs, 1)}. Retrying the assertions that failed meanwhile.`,
    );
  }

  onScenario(reason: string | undefined): void {
    const status = reason === undefined ? 'pass' : 'notMeasured';
    const text = reason === undefined ? 'no new failure' : cut(`not measured: ${reason}`);
    this.line(`  ${coloured(colours[status], signs[status])} ${text}`);
  }

  onAssertion({ id, title }: Assertion, result: AssertionResult): void {
    const { status, summary } = result;
    const details = isRepetition(result) ? [] : result.details;
    this.line(
      `  ${coloured(colours[status], signs[status])} ${status === 'fail' ? 'must hold: ' : ''}${title}`,
    );
    // An assertion that was not reached often has the reason of the one before.
    if (status === 'notReached' && summary === this.reason) return;
    if (status !== 'pass') {
      this.indented(summary);
      // Each line of a proof is needed, and so are the first errors of a compiler.
      const omitted =
        result.provedBy === undefined && id !== 'starts' ? Math.max(0, details.length - LINES_MAX) : 0;
      const lines = [
        ...(omitted > 0 ? [`(${counted(omitted, 'earlier line')} in the report)`] : []),
        ...details.slice(omitted),
      ];
      for (const line of lines) this.line(coloured('gray', `      ${cut(line)}`));
    }
    this.reason = status === 'notReached' ? summary : undefined;
    // The report has the messages between the servers, or else the list of general advice.
    const rules = result.rules?.length === 1 ? rulesOf(result) : [];
    for (const remark of [...remarksOf(result), ...rules]) this.indented(remark);
    if (status === 'fail') this.indented(`To check only this assertion: ${onlyFlagOf(id, result)}`);
  }

  onResult(result: GradeResult, files: readonly string[]): void {
    const { rows, points, pointsMax } = result;
    this.line('');
    const tried = triedText(result);
    if (tried !== undefined) {
      for (const note of [...runsNotes(result), doubtOf(result), result.limitNote])
        if (note !== undefined) this.indented(note);
      this.line(`${coloured('bold', tried)}\n\n${files.join('\n')}`);
      return;
    }
    for (const { title, points: earned, pointsMax: most } of result.parts)
      this.line(`${title.padEnd(18)}${pointsText(earned).padStart(6)} of ${pointsText(most)}`);
    const failures = failuresByCost(result).map((row) => `${row.assertion.id} (${costOf(row, result)})`);
    const missed = rows.filter(({ status }) => status === 'notReached').length;
    for (const note of notesOf(result)) this.indented(note);
    if (failures.length > 0) this.indented(`What each failure costs, caps included: ${failures.join(', ')}.`);
    this.line(
      coloured('bold', `Score             ${pointsText(points).padStart(6)} of ${pointsText(pointsMax)}`) +
        `   ${failures.length} failed, ${missed} not reached, ${rows.length} in all, ${durationText(result)}`,
    );
    this.line(`\n${files.join('\n')}`);
  }

  private indented(text: string): void {
    for (const line of wrapped(text, WIDTH - 6)) this.line(`      ${line}`);
  }

  private line(text: string): void {
    this.write(`${text}\n`);
  }
}

/** Text that servers wrote must not contain terminal control sequences. */
function cut(text: string): string {
  const plain = text.replace(/\p{Cc}/gu, ' ');
  return plain.length > 160 ? `${plain.slice(0, 159)}…` : plain;
}
