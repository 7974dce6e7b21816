import { ClusterError } from '../../cluster/cluster.js';
import { replyText, type Reply } from '../subject/reply.js';
import { STOOD_STILL, type Judgement, type Scorecard } from '../scorecard.js';
import { StepEnded, type Lab } from './lab.js';
import type { Subject } from '../subject/subject.js';
import { isFromLog, type SubjectCluster } from '../subject/subjectCluster.js';

const ERRORS_MAX = 6;
const ATTEMPTS_MAX = 3;

/** Provides the calls that were made, and what the servers wrote. */
export interface Witness {
  readonly cluster: SubjectCluster;
  /** Returns the latest calls with their answers, and clears them. */
  takeTrace(): string[];
  /** Kills all servers; a step that is performed after this starts those that it needs. */
  startAnew(): Promise<void>;
}

/** Checks some assertions with one cluster. */
export interface Step<W extends Witness = Lab> {
  /** For example "A follower crashes". */
  readonly title: string;
  readonly judges: readonly string[];
  perform(lab: W, verdicts: Verdicts): Promise<void>;
}

/** Tells whether a stall of the machine may have caused a failure, and whether a retry is possible. */
export interface Circumstances {
  /** The longest stall of the machine since this moment, in milliseconds; 0: there was none. */
  stalledSince(moment: number): number;
  /** Whether there is time to perform a step again. */
  hasTime(): boolean;
  /** The attempt that took `lostMs` is followed by another one. */
  onRepeat(stallMs: number, lostMs: number): void;
}

/** An assertion's result without its remarks. */
export type Finding = Omit<Judgement, 'remarks'>;

/** The assertion results of one attempt at a step. */
export class Verdicts {
  /** Failures that count only if they recur, and the results that were recorded together with them. */
  readonly doubted = new Map<string, Judgement>();
  private readonly remarks = new Map<string, string[]>();

  constructor(
    private readonly card: Scorecard,
    private readonly witness: Witness,
    private readonly isDoubtful: () => boolean,
    /** The assertions whose results were provisional in the previous attempt: only these are checked again. */
    private readonly open: ReadonlyMap<string, Judgement> | undefined,
  ) {}

  pass(id: string, summary: string): void {
    this.judge(id, { status: 'pass', summary, details: [] });
  }

  /** The calls since the last result serve as evidence. */
  fail(id: string, summary: string): void {
    this.judge(id, { status: 'fail', summary, details: this.evidence() });
  }

  /** Passes unless there is a problem. */
  hold(id: string, problem: string | undefined, summary: string): void {
    if (problem === undefined) this.pass(id, summary);
    else this.fail(id, problem);
  }

  notMeasured(id: string, summary: string): void {
    this.judge(id, { status: 'notMeasured', summary, details: [] });
  }

  /** Call this before recording the result that the remark belongs to. */
  remark(id: string, text: string): void {
    this.remarks.set(id, [...(this.remarks.get(id) ?? []), text]);
  }

  /** Marks all assertions without a result as not reached, for this reason. */
  rest(ids: readonly string[], summary: string, more: readonly string[] = []): void {
    const left = ids.filter((id) => !this.card.isJudged(id));
    if (left.length === 0) return;
    const details = [...this.evidence(), ...more];
    for (const id of left) this.judge(id, { status: 'notReached', summary, details });
  }

  judge(id: string, finding: Finding): void {
    if (this.doubted.has(id) || this.open?.has(id) === false) return;
    this.enter(id, finding, this.isDoubted(id, finding));
  }

  /** Results that share a report belong to one attempt: if one of them is provisional, all are checked again. */
  judgeTogether(findings: ReadonlyMap<string, Finding>): void {
    const isDoubted = [...findings].some(([id, finding]) => this.isDoubted(id, finding));
    for (const [id, finding] of findings) this.enter(id, finding, isDoubted);
  }

  /** An assertion that does not count is not worth another attempt. */
  private isDoubted(id: string, finding: Finding): boolean {
    return isFailure(finding) && this.card.statusOf(id) !== 'notMeasured' && this.isDoubtful();
  }

  private enter(id: string, finding: Finding, isDoubted: boolean): void {
    const remarks = [...(this.remarks.get(id) ?? [])];
    const before = this.open?.get(id);
    if (isFailure(finding)) {
      if (isDoubted) remarks.push(STOOD_STILL);
    } else if (before !== undefined && isFailure(before))
      remarks.push(`In an earlier attempt, during which the machine stalled: ${before.summary}`);
    if (isDoubted) this.doubted.set(id, { ...finding, remarks });
    else this.card.judge(id, { ...finding, remarks });
  }

  private evidence(): string[] {
    const { cluster } = this.witness;
    const trace = this.witness.takeTrace();
    // If no server started or became leader, the trace already has the end of a server's log.
    const hasWords = trace.some(isFromLog);
    return [...trace, ...cluster.deaths(), ...(hasWords ? [] : cluster.lastErrors().slice(-ERRORS_MAX))];
  }
}

function isFailure({ status }: Finding): boolean {
  return status === 'fail' || status === 'notReached';
}

/**
 * Performs a step; whatever happens, each of its assertions gets a result. Servers that were starved of CPU lose their
 * leader, or answer late, through no fault of their own, so a failure after a stall of the machine is retried with new
 * processes.
 */
export async function performStep<W extends Witness>(
  step: Step<W>,
  lab: W,
  card: Scorecard,
  circumstances: Circumstances,
): Promise<void> {
  let doubted: Verdicts['doubted'] | undefined;
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    const since = performance.now();
    const verdicts = new Verdicts(card, lab, () => circumstances.stalledSince(since) > 0, doubted);
    await perform(step, lab, verdicts);
    ({ doubted } = verdicts);
    if (doubted.size === 0) return;
    if (attempt === ATTEMPTS_MAX || !circumstances.hasTime()) break;
    circumstances.onRepeat(circumstances.stalledSince(since), performance.now() - since);
    await lab.startAnew();
  }
  for (const [id, judgement] of doubted ?? []) card.judge(id, judgement);
}

async function perform<W extends Witness>(step: Step<W>, lab: W, verdicts: Verdicts): Promise<void> {
  try {
    await step.perform(lab, verdicts);
    verdicts.rest(step.judges, 'The step ended before this could be tested: see the failure before it.');
  } catch (error) {
    if (!(error instanceof StepEnded) && !(error instanceof ClusterError)) throw error;
    const [reason = '', ...more] = error.message.split('\n');
    verdicts.rest(step.judges, error instanceof StepEnded ? reason : `${reason}.`, more);
  }
}

/** Why a step cannot continue when the first version of a file was not answered with True. */
export function unacknowledgedText(file: string, leader: Subject, reply: Reply): string {
  return `This needs an acknowledged update, and version 1 of "${file}" at the leader, server ${leader.id}, gave ${replyText(reply)}.`;
}

/** What is wrong with an answer that should have been an immediate fault. */
export function notAFault(reply: Reply, what: string): string | undefined {
  if (reply.kind === 'fault') return undefined;
  return reply.kind === 'value'
    ? `${what} gave ${replyText(reply)} instead of a fault`
    : `${what} got no answer: ${reply.text}`;
}
