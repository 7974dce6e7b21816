import { withSingleStops } from '../format.js';
import type { Assertion, Cap, RubricPart } from './assertions/assertion.js';
import { consequences } from './assertions/causes.js';
import { apportion, hundredthsOf, shareOf } from './hundredths.js';
import type { Rubric } from './rubric.js';

// A resumed course recognizes the following texts in stored results, also in those of earlier releases.

/** The summary of an assertion that `--only` leaves out. */
export const NOT_ASKED = 'Not asked for.';
/** The remark on a failure that a stall of the machine may have caused. */
export const STALL_REMARK = 'The machine stalled for a while: grade again when it is less busy.';
/** The same remark as earlier releases wrote it. */
const OLD_STALL_REMARK = 'The machine let nobody run for a while: grade again when it has less to do.';
/** The summary of assertions whose step was not started. */
export const NO_TIME_LEFT = 'Too little of the budget was left for the part with many clients.';

export function isStallRemark(remark: string): boolean {
  return remark === STALL_REMARK || remark === OLD_STALL_REMARK;
}

/**
 * The outcome of an assertion. `notReached`: a precondition, such as a leader, was not met, so it earns nothing.
 * `notMeasured`: it cannot be checked, through no fault of the servers, and does not count.
 */
export type Status = 'pass' | 'fail' | 'notReached' | 'notMeasured';

export interface AssertionResult {
  readonly status: Status;
  /** One sentence: what was observed. */
  readonly summary: string;
  /** Further details, one line each: calls and their answers, a traceback. */
  readonly details: readonly string[];
  /** Behaviour that is tolerated, but could be better. */
  readonly remarks: readonly string[];
  /** For a failure: the id of the first assertion that failed before it, and that can be its cause. */
  readonly mayFollowFrom?: string;
  /** For a failure: true if the server failed to answer but gave no wrong answer. Caps with `ifFails` then do not apply. */
  readonly isSafe?: boolean;
  /** For a failure that no delay can explain: whether the grader's own calls prove it, or those of the many clients. */
  readonly provedBy?: 'calls' | 'manyClients';
  /** For a failure: the rules whose breach could explain it. */
  readonly rules?: readonly string[];
}

/** An assertion's result without its remarks. */
export type Finding = Omit<AssertionResult, 'remarks'>;

/** A failure that no delay can explain, and the assertion that it belongs to. */
export type Proof = readonly [id: string, finding: Finding];

export interface Row extends AssertionResult {
  readonly assertion: Assertion;
  readonly points: number;
  readonly pointsMax: number;
}

/** A part of the rubric, and its score. */
export interface ScoredPart {
  readonly id: string;
  readonly title: string;
  readonly points: number;
  readonly pointsMax: number;
}

/** A cap in points, with the assertion that caused it. */
interface AppliedCap {
  readonly unless: string;
  readonly part: string;
  readonly atMost: number;
}

export interface Score {
  readonly rows: readonly Row[];
  readonly parts: readonly ScoredPart[];
  /** The caps that reduced the score. */
  readonly caps: readonly AppliedCap[];
  readonly points: number;
  readonly pointsMax: number;
}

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
  private readonly failures: string[] = [];
  private isClosed = false;

  constructor(
    readonly rubric: Rubric,
    private readonly onAssertion: (assertion: Assertion, result: AssertionResult) => void,
  ) {}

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

  /** Accepts no more results; the remaining assertions earn nothing, for this reason. */
  close(reason: string): void {
    for (const { id } of this.rubric.assignment.assertions)
      if (!this.hasResult(id))
        this.record(id, { status: 'notReached', summary: reason, details: [], remarks: [] });
    this.isClosed = true;
  }

  record(id: string, result: AssertionResult): void {
    const assertion = this.rubric.assignment.assertions.find((known) => known.id === id);
    if (assertion === undefined) throw new Error(`there is no assertion ${id}`);
    if (this.isClosed) return;
    const before = this.results.get(id);
    if (before !== undefined && !replaces(result, before)) return;
    const cause = result.status === 'fail' ? this.findEarlierCause(id, result) : undefined;
    const entered = {
      ...result,
      summary: withSingleStops(result.summary),
      remarks: result.remarks.map(withSingleStops),
      ...(cause === undefined ? {} : { mayFollowFrom: cause }),
    };
    if (result.status === 'fail') this.failures.push(id);
    this.results.set(id, entered);
    if (isAsked(result)) this.onAssertion(assertion, entered);
  }

  /** Records the failures that a history proves, and returns whether any of them is new. */
  recordProofs(proofs: readonly Proof[]): boolean {
    const before = this.failures.length;
    for (const [id, finding] of proofs) this.record(id, { ...finding, remarks: [] });
    return this.failures.length > before;
  }

  /**
   * The points as they stand, all in whole hundredths: the rows add up to their part, and the parts to the total. An
   * assertion that was not checked earns nothing.
   */
  score(): Score {
    const { assertions, parts } = this.rubric.assignment;
    const scored = parts.map((part) => this.scoreOf(part));
    const rows = scored.flatMap((each) => each.rows);
    const total = (pick: (part: ScoredPart) => number): number =>
      scored.reduce((sum, { part }) => sum + hundredthsOf(pick(part)), 0) / 100;
    return {
      rows: assertions.flatMap((assertion) => rows.filter((row) => row.assertion === assertion)),
      parts: scored.map(({ part }) => part),
      caps: scored.flatMap(({ caps }) => caps),
      points: total(({ points }) => points),
      pointsMax: total(({ pointsMax }) => pointsMax),
    };
  }

  private findEarlierCause(id: string, { isSafe, provedBy }: AssertionResult): string | undefined {
    const isWrongAnswer = isSafe === false || provedBy !== undefined;
    const causes = consequences[this.rubric.assignment.name]
      .filter(({ are, isDelay }) => are.includes(id) && !(isDelay === true && isWrongAnswer))
      .flatMap(({ of }) => of);
    return this.failures.find((earlier) => causes.includes(earlier));
  }

  /** The assertion because of which a cap applies; undefined: it does not. */
  private causeOf(cap: Cap): string | undefined {
    if ('ifFails' in cap)
      return cap.ifFails.find((id) => this.statusOf(id) === 'fail' && this.results.get(id)?.isSafe !== true);
    const status = this.statusOf(cap.unless);
    return status === 'pass' || status === 'notMeasured' ? undefined : cap.unless;
  }

  private scoreOf({ id, title }: RubricPart): Pick<Score, 'rows' | 'caps'> & { readonly part: ScoredPart } {
    const { points, weights, assignment } = this.rubric;
    const checked = assignment.assertions
      .filter(({ part }) => part === id)
      .map((assertion) => ({ ...(this.results.get(assertion.id) ?? NOT_YET), assertion }));
    const weightsOf = (...statuses: readonly Status[]): number[] =>
      checked.map(({ assertion, status }) => (statuses.includes(status) ? (weights[assertion.id] ?? 0) : 0));
    const [passed, missed] = [weightsOf('pass'), weightsOf('fail', 'notReached')];
    const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);
    const most = sum(passed) + sum(missed) > 0 ? hundredthsOf(points[id] ?? 0) : 0;
    const share =
      most === 0 ? 0 : hundredthsOf(((points[id] ?? 0) * sum(passed)) / (sum(passed) + sum(missed)));
    // Rounding must not turn a failure into a full score.
    const uncapped = sum(missed) === 0 ? most : Math.max(0, Math.min(share, most - 1));
    const caps: AppliedCap[] = [];
    let earned = uncapped;
    for (const cap of this.rubric.caps.filter(({ part }) => part === id)) {
      const unless = this.causeOf(cap);
      const limit = 'share' in cap ? shareOf(most, cap.share) : hundredthsOf(cap.atMost);
      if (unless === undefined || earned <= limit) continue;
      caps.push({ unless, part: id, atMost: limit / 100 });
      earned = limit;
    }
    const [ofPassed, ofMissed] = [apportion(uncapped, passed), apportion(most - uncapped, missed)];
    const earnings = apportion(earned, ofPassed);
    const rows = checked.map((row, place) => ({
      ...row,
      pointsMax: ((ofPassed[place] ?? 0) + (ofMissed[place] ?? 0)) / 100,
      points: (earnings[place] ?? 0) / 100,
    }));
    return { rows, caps, part: { id, title, points: earned / 100, pointsMax: most / 100 } };
  }
}
