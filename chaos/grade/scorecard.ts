import { withSingleStops } from '../format.js';
import type { Assertion } from './assertions/assertion.js';
import type { Rubric } from './rubric.js';
import { computeScore, type AssertionResult, type Score, type Status } from './score.js';
import { scriptOf } from './script/script.js';
import { shortened } from './shortened.js';
import { beginningOf, drawDiagram } from './timeline/diagram.js';
import { exceptionText } from './timeline/exceptions.js';
import type { Excerpt } from './timeline/excerpt.js';

// A resumed course recognizes the following texts in stored results, also in those of earlier releases.

/** The summary of an assertion that `--only` leaves out. */
export const NOT_ASKED = 'Not asked for.';
/** The remark on a failure that a stall of the machine may have caused. */
export const STALL_REMARK = 'The machine stalled for a while: grade again when it is less busy.';
/** The same remark as earlier releases wrote it. */
const OLD_STALL_REMARK = 'The machine let nobody run for a while: grade again when it has less to do.';
/** The summary of assertions whose step was not started. */
export const NO_TIME_LEFT = 'Too little of the budget was left for the part with many clients.';
/** The summary of the network scenarios if they count, and none of them has fitted. */
export const NO_TIME_FOR_NETWORK =
  'No time was left for the network faults: grade again with a larger --budget.';

/** A line may quote a server, whose text can have any length. */
const LINE_CHARS_MAX = 2_000;

export function isStallRemark(remark: string): boolean {
  return remark === STALL_REMARK || remark === OLD_STALL_REMARK;
}

/** An assertion's result as a step finds it. */
export interface Finding extends Omit<AssertionResult, 'remarks' | 'diagram' | 'output' | 'script'> {
  /** The part of the timeline that `details` show. */
  readonly excerpt?: Excerpt | undefined;
}

/** A failure that no delay can explain, and the assertion that it belongs to. */
export type Proof = readonly [id: string, finding: Finding];

const NOT_YET: AssertionResult = {
  status: 'notReached',
  summary: 'The run ended before this was checked.',
  details: [],
  remarks: [],
};

function isAsked({ summary }: AssertionResult): boolean {
  return !summary.startsWith('Not asked for');
}

function replaces({ status, provedBy }: AssertionResult, before: AssertionResult): boolean {
  if (status !== 'fail' || before.status === 'fail') return false;
  return before.status === 'pass' || (provedBy !== undefined && isAsked(before));
}

/**
 * Collects the results of assertions. The first result of an assertion is final, except that a failure replaces a pass,
 * and a proven failure replaces every result but a failure.
 */
export class Scorecard {
  private readonly results = new Map<string, AssertionResult>();
  /** In the order in which they were found. */
  private readonly failures = new Map<string, Excerpt | undefined>();
  /** By assertion, the one that has prevented its test. That failure may be recorded later, or not be asked for. */
  private readonly preventers = new Map<string, string>();
  private readonly diagrams = new Map<string, Promise<void>>();
  private isClosed = false;

  constructor(
    readonly rubric: Rubric,
    private readonly onAssertion: (assertion: Assertion, result: AssertionResult) => void,
  ) {}

  /** @param only the assertions of `--only`; undefined: all */
  leaveOutAllBut(only: readonly string[] | undefined): void {
    for (const { id } of this.rubric.assignment.assertions)
      if (only?.includes(id) === false)
        this.record(id, { status: 'notMeasured', summary: NOT_ASKED, details: [], remarks: [] });
  }

  hasResult(id: string): boolean {
    return this.results.has(id);
  }

  statusOf(id: string): Status | undefined {
    return this.results.get(id)?.status;
  }

  /** Whether a proof would change the result of this assertion. */
  canFail(id: string): boolean {
    const result = this.results.get(id);
    return result === undefined || (result.status !== 'fail' && isAsked(result));
  }

  /**
   * Accepts no more results; the remaining assertions earn nothing, for this reason.
   *
   * @param mayFollowFrom the assertion whose failure is the reason, if there is one
   */
  close(reason: string, mayFollowFrom?: string): void {
    const result = { ...NOT_YET, summary: reason, ...(mayFollowFrom !== undefined && { mayFollowFrom }) };
    for (const { id } of this.rubric.assignment.assertions) if (!this.hasResult(id)) this.record(id, result);
    this.isClosed = true;
  }

  record(id: string, { excerpt, mayFollowFrom, ...result }: AssertionResult & Finding): void {
    const assertion = this.rubric.assignment.assertions.find((known) => known.id === id);
    if (assertion === undefined) throw new Error(`there is no assertion ${id}`);
    if (this.isClosed) return;
    const before = this.results.get(id);
    if (before !== undefined && !replaces(result, before)) return;
    const cause = [...this.failures].find(
      ([earlier, its]) =>
        earlier === mayFollowFrom || (its !== undefined && excerpt?.sharesEvidenceWith(its) === true),
    )?.[0];
    const isNewFailure = result.status === 'fail' && cause === undefined;
    const exception = isNewFailure && excerpt !== undefined ? exceptionText(excerpt) : undefined;
    const cut = (line: string): string => shortened(line, LINE_CHARS_MAX);
    const entered = {
      ...result,
      summary: withSingleStops(
        cut(exception === undefined ? result.summary : `${exception} ${result.summary}`),
      ),
      remarks: result.remarks.map(cut).map(withSingleStops),
      details: result.details.map(cut),
      ...(cause === undefined ? {} : { mayFollowFrom: cause }),
    };
    if (result.status === 'fail') this.failures.set(id, excerpt);
    if (mayFollowFrom === undefined) this.preventers.delete(id);
    else this.preventers.set(id, mayFollowFrom);
    this.results.set(id, entered);
    if (isAsked(result)) this.onAssertion(assertion, entered);
  }

  /**
   * Records the failures that a history proves, and returns whether any of them is new. Those that come to light together,
   * and overlap in time, are one race.
   */
  recordProofs(proofs: readonly Proof[]): boolean {
    const before = this.failures.size;
    for (const [id, finding] of proofs) {
      const [race] =
        [...this.failures].slice(before).find(([, its]) => its && finding.excerpt?.overlaps(its)) ?? [];
      this.record(id, { ...finding, remarks: [], ...(race !== undefined && { mayFollowFrom: race }) });
    }
    return this.failures.size > before;
  }

  /** Gives each new failure its evidence, unless an earlier one shows it. Call this between steps, before the servers' messages are dropped. */
  async drawDiagrams(): Promise<void> {
    const draw = async (id: string, excerpt: Excerpt): Promise<void> => {
      const result = this.results.get(id);
      if (result === undefined || result.mayFollowFrom !== undefined) return;
      const output = excerpt.timeline.output.lastLinesIn({ from: beginningOf(excerpt), to: excerpt.to });
      const script = scriptOf(excerpt);
      this.results.set(id, {
        ...result,
        diagram: await drawDiagram(excerpt),
        output,
        ...(script && { script }),
      });
    };
    for (const [id, excerpt] of this.failures) {
      if (excerpt !== undefined && !this.diagrams.has(id)) this.diagrams.set(id, draw(id, excerpt));
      await this.diagrams.get(id);
    }
  }

  /** The points as they stand. An assertion that was not checked earns nothing. */
  score(): Score {
    return computeScore(this.rubric, (id) => {
      const mayFollowFrom = this.findPreventer(id);
      return {
        ...(this.results.get(id) ?? NOT_YET),
        ...(mayFollowFrom !== undefined && { mayFollowFrom }),
      };
    });
  }

  /** The failure that has prevented the test of this assertion, directly or by preventing another test. */
  private findPreventer(id: string): string | undefined {
    const preventer = this.preventers.get(id);
    if (preventer === undefined || this.failures.has(preventer)) return preventer;
    return preventer === id ? undefined : this.findPreventer(preventer);
  }
}
