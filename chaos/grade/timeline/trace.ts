import { Excerpt, type Period } from './excerpt.js';
import { GRADER, type TimedCall, type Timeline } from './timeline.js';

const CALLS_MAX = 14;
/** If a failure cites calls, this many calls before the first of them are shown too. */
const EARLIER_CALLS = 3;

/** The part of a timeline that belongs to the check in progress, and the notes that the check has added. */
export class Trace {
  /** Observations that are not events, such as the end of a log. */
  private notes: string[] = [];
  private readonly citations = new Map<string, readonly (object | undefined)[]>();

  constructor(private readonly timeline: Timeline) {}

  /** The time of the check in progress. */
  get period(): Period {
    return { from: this.timeline.checkStarts.at(-1) ?? this.timeline.origin, to: performance.now() };
  }

  /** Begins another check, for which the events so far are no evidence. */
  restart(): void {
    this.timeline.checkStarts.push(performance.now());
    this.notes = [];
    this.citations.clear();
  }

  note(...lines: readonly string[]): void {
    this.notes.push(...lines);
  }

  /** Returns the description of a problem, and remembers the replies that show it for a failure that quotes it. */
  cite(problem: string, ...replies: readonly (object | undefined)[]): string {
    this.citations.set(problem, replies);
    return problem;
  }

  citedIn(summary: string): (object | undefined)[] {
    return [...this.citations].flatMap(([problem, replies]) => (summary.includes(problem) ? replies : []));
  }

  /** Returns the notes, and clears them. */
  takeNotes(): string[] {
    return this.notes.splice(0);
  }

  /**
   * The latest calls of this check; undefined if no server has been called yet.
   *
   * @param cited the calls that the failure rests on, which are marked
   * @param isRelevant whether a call that is not cited is shown
   */
  excerpt(
    cited: readonly TimedCall[],
    isRelevant: (call: TimedCall) => boolean = () => true,
  ): Excerpt | undefined {
    const { timeline } = this;
    const since = this.period.from;
    if (timeline.calls.length === 0) return undefined;
    // The calls that a check has made after its wrong answer add nothing.
    const ends = cited.map(({ client, answer }) =>
      client === GRADER && answer ? answer.at : performance.now(),
    );
    const to = ends.length === 0 ? performance.now() : Math.max(...ends);
    const own = timeline.calls
      .filter(isRelevant)
      .filter(
        ({ kind, client, sentAt }) => kind === 'call' && client === GRADER && sentAt >= since && sentAt <= to,
      );
    const firstCited = Math.min(...cited.map(({ id }) => id));
    const earlier = cited.length === 0 ? 0 : own.filter(({ id }) => id < firstCited).length - EARLIER_CALLS;
    const skipped = Math.max(0, own.length - CALLS_MAX, earlier);
    const calls = own.slice(skipped);
    const from = skipped === 0 ? since : (calls[0]?.sentAt ?? since);
    return new Excerpt(timeline, {
      calls: [...calls, ...cited],
      marked: cited,
      period: { from, to },
      showsPolls: true,
    });
  }
}
