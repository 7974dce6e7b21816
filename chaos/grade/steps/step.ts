import { availableParallelism } from 'node:os';
import { ClusterError } from '../../cluster/cluster.js';
import { electionAssertions } from '../assertions/election.js';
import { replyText, updateSays, type Reply } from '../subject/reply.js';
import type { AssertionResult } from '../score.js';
import { STALL_REMARK, type Finding, type Proof, type Scorecard } from '../scorecard.js';
import { RuledOut, StepEnded, type RpcHarness } from './rpcHarness.js';
import type { Subject } from '../subject/subject.js';
import { isFromLog, type SubjectCluster } from '../subject/subjectCluster.js';
import type { TimedCall } from '../timeline/timeline.js';

const ERRORS_MAX = 6;
const ATTEMPTS_MAX = 3;
/** Servers that use this share of the processors leave too little for the grader. */
const BUSY_SHARE = 0.75;
const ELECTION_REMARK = 'An election replaced the leader during this step.';

/** A cluster, with the operations that steps perform on it. */
export interface Harness {
  readonly cluster: SubjectCluster;
  /** Kills all servers; a step that is performed after this starts those that it needs. @default `cluster.killAll` */
  reset?(): Promise<void>;
  /** The failures that the calls so far prove, by assertion, if the harness keeps a history of them. */
  findProofs?(): readonly Proof[];
  /** Adds the calls to its history that prove any loss of an acknowledged update. Returns whether a leader still takes updates. */
  audit?(): Promise<boolean>;
  /** Whether a call has failed since this moment because an election had replaced the leader. */
  wasLeaderReplaced?(since: number): boolean;
}

/** Checks some assertions with one cluster. */
export interface Step<W extends Harness = RpcHarness> {
  /** For example "A follower crashes". */
  readonly title: string;
  readonly assertionIds: readonly string[];
  /** Assertions of other steps that this step can fail, because it asks the same of a server in another role. */
  readonly alsoChecks?: readonly string[];
  perform(harness: W, results: StepResults): Promise<void>;
}

/** Tells whether a stall of the machine may have caused a failure, and whether a retry is possible. */
export interface RetryPolicy {
  /** The longest stall of the machine since this moment, in milliseconds; 0: there was none. */
  stalledSince(moment: number): number;
  /** Whether there is time to perform a step again. */
  hasTime(): boolean;
  /** The attempt that took `lostMs` is followed by another one. */
  onRepeat(stallMs: number, lostMs: number): void;
}

interface FailureKind extends Pick<Finding, 'isSafe' | 'rules' | 'provedBy'> {
  /** The replies that are wrong, or that contradict each other. Their calls are marked in the excerpt. */
  readonly cites?: readonly (object | undefined)[];
}

/** Marks a failure as final if it rests on an answer that is wrong however long anything was delayed. */
export function provedIf(isProved: boolean, ...cites: readonly (object | undefined)[]): FailureKind {
  return { cites, ...(isProved && { provedBy: 'calls' }) };
}

/** The assertion results of one attempt at a step. */
export class StepResults {
  /** Failures that count only if they recur, and the results that were recorded together with them. */
  readonly provisional = new Map<string, Finding & Pick<AssertionResult, 'remarks'>>();
  /** The assertion that failed last in this attempt. */
  lastFailedId: string | undefined;
  private readonly remarks = new Map<string, string[]>();
  private readonly since = performance.now();

  constructor(
    private readonly card: Scorecard,
    private readonly harness: Harness,
    /** Returns the remark on a failure if the machine has stalled during this attempt. */
    private readonly stallRemark: () => string | undefined,
    /** The assertions whose results were provisional in the previous attempt: only these are checked again. */
    private readonly open: ReadonlyMap<string, AssertionResult> | undefined,
  ) {}

  /** Whether this attempt has met a legal election. Servers that are known to lose their leader for no reason have no such excuse. */
  get hasMetElection(): boolean {
    return this.harness.wasLeaderReplaced?.(this.since) === true && this.card.statusOf('stable') !== 'fail';
  }

  pass(id: string, summary: string): void {
    this.record(id, { status: 'pass', summary, details: [] });
  }

  /** The latest calls of the trace serve as evidence. */
  fail(id: string, summary: string, { cites = [], ...kind }: FailureKind = {}): void {
    this.record(id, {
      status: 'fail',
      summary,
      ...this.evidence([...cites, ...this.harness.cluster.trace.citedIn(summary)]),
      ...kind,
    });
  }

  /** Fails `starts`, and ends the step for this reason. @throws the error itself, unless a server has caused it */
  failStart(error: unknown, reason = 'Not all servers could be started.'): never {
    if (!(error instanceof ClusterError)) throw error;
    const [summary = '', ...tail] = error.message.split('\n');
    this.harness.cluster.trace.note(...tail);
    this.fail('starts', `${summary}.`);
    throw new StepEnded(reason, 'starts');
  }

  /** Passes unless there is a problem. */
  check(id: string, problem: string | undefined, summary: string, kind: FailureKind = {}): void {
    if (problem === undefined) this.pass(id, summary);
    else this.fail(id, problem, kind);
  }

  notMeasured(id: string, summary: string): void {
    this.record(id, { status: 'notMeasured', summary, details: [] });
  }

  /** Call this before recording the result that the remark belongs to. */
  remark(id: string, text: string): void {
    this.remarks.set(id, [...(this.remarks.get(id) ?? []), text]);
  }

  /** Marks all assertions without a result as not reached, for this reason. */
  notReached(ids: readonly string[], summary: string, failedId?: string): void {
    const left = ids.filter((id) => !this.card.hasResult(id));
    if (left.length === 0) return;
    const finding = this.unreached(summary, failedId);
    for (const id of left) this.record(id, finding);
  }

  /** A wrong answer keeps these assertions from being reached, so a stall is no reason for another attempt. */
  ruleOut(ids: readonly string[], summary: string, failedId?: string): void {
    const finding = this.unreached(summary, failedId);
    for (const id of ids) if (!this.provisional.has(id)) this.enter(id, finding, false);
  }

  record(id: string, finding: Finding): void {
    if (finding.status === 'fail') this.lastFailedId = id;
    if (!isProof(finding) && (this.provisional.has(id) || this.open?.has(id) === false)) return;
    this.enter(id, finding, this.isProvisional(id, finding));
  }

  /** Results that share a report belong to one attempt: if one of them is provisional, all are checked again. */
  recordTogether(findings: ReadonlyMap<string, Finding>): void {
    const isProvisional = [...findings].some(([id, finding]) => this.isProvisional(id, finding));
    for (const [id, finding] of findings) this.enter(id, finding, isProvisional && !isProof(finding));
  }

  /** Fails the assertions that the history of the calls disproves, whichever step they belong to. A final failure is not retried. */
  recordProofs(foundAfter?: string): void {
    const proofs = this.harness.findProofs?.() ?? [];
    this.card.recordProofs(proofs.map(([id, finding]) => [id, { ...finding, foundAfter }]));
    for (const id of this.provisional.keys())
      if (this.card.statusOf(id) === 'fail') this.provisional.delete(id);
  }

  /** An assertion that does not count, has failed for good, or is prevented by a final failure, is not worth another attempt. */
  private isProvisional(id: string, finding: Finding): boolean {
    const isOpen = !['notMeasured', 'fail'].includes(this.card.statusOf(id) ?? '');
    const isPrevented = ['notReached', 'fail'].includes(
      this.card.statusOf(finding.mayFollowFrom ?? '') ?? '',
    );
    if (!isFailure(finding) || isProof(finding) || !isOpen || isPrevented) return false;
    const judgesElections = finding.status === 'fail' && electionAssertions.some((each) => each.id === id);
    return this.stallRemark() !== undefined || (this.hasMetElection && !judgesElections);
  }

  private enter(id: string, finding: Finding, isProvisional: boolean): void {
    const remarks = [...(this.remarks.get(id) ?? [])];
    const before = this.open?.get(id);
    if (isFailure(finding)) {
      if (isProvisional) remarks.push(this.stallRemark() ?? ELECTION_REMARK);
    } else if (before !== undefined && isFailure(before))
      remarks.push(
        `In an earlier attempt, during which the machine stalled or the leader changed: ${before.summary}`,
      );
    if (isProvisional) this.provisional.set(id, { ...finding, remarks });
    else this.card.record(id, { ...finding, remarks });
  }

  private unreached(summary: string, failedId: string | undefined): Finding {
    const cause = failedId === undefined ? {} : { mayFollowFrom: failedId };
    return { status: 'notReached', summary, details: this.evidence().details, ...cause };
  }

  private evidence(cites: FailureKind['cites'] = []): Pick<Finding, 'details' | 'excerpt'> {
    const { cluster } = this.harness;
    const isOnlyElection = this.card.rubric.assignment.assertions.every(
      ({ id, part }) => part === 'election' || this.card.statusOf(id) === 'notMeasured',
    );
    const excerpt = cluster.trace.excerpt(
      cites.flatMap((reply) => (reply && cluster.timeline.callOf(reply)) ?? []),
      (call) => !(isOnlyElection && isRefusedFileCall(call)),
    );
    const notes = cluster.trace.takeNotes();
    const logged = cluster.timeline.output.lastErrorsIn(excerpt ?? cluster.trace.period);
    // If no server started or became leader, the notes already have the end of a server's log.
    const errors = notes.some(isFromLog) ? [] : logged.slice(-ERRORS_MAX);
    return {
      details: [...(excerpt?.lines() ?? []), ...notes, ...cluster.currentDeaths(), ...errors],
      excerpt,
    };
  }
}

/** Such a fault says nothing about elections, since a server need not have files yet. A call that hangs may block them. */
function isRefusedFileCall({ request, answer }: TimedCall): boolean {
  return ['updatefile', 'getfileinfomap'].includes(request?.method ?? '') && answer?.reply?.kind === 'fault';
}

function isFailure({ status }: Finding): boolean {
  return status === 'fail' || status === 'notReached';
}

function isProof({ provedBy }: Finding): boolean {
  return provedBy !== undefined;
}

/**
 * Performs a step; whatever happens, each of its assertions gets a result. Servers that were starved of CPU lose their
 * leader, or answer late, through no fault of their own, so a failure after a stall of the machine is retried with new
 * processes. So is a failure after a legal election; if the last attempt meets one too, and its winner takes updates, the
 * assertion is not measured. Neither excuses a proved failure. Each attempt ends with the audit of all acknowledged updates.
 */
export async function performStep<W extends Harness>(
  step: Step<W>,
  harness: W,
  card: Scorecard,
  retryPolicy: RetryPolicy,
): Promise<void> {
  let provisional: StepResults['provisional'] | undefined;
  let isInconclusive = false;
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    const since = performance.now();
    const usedMs = harness.cluster.processorMs();
    const stallRemark = (): string | undefined => {
      if (retryPolicy.stalledSince(since) === 0) return undefined;
      const processors = (harness.cluster.processorMs() - usedMs) / (performance.now() - since);
      return stallRemarkOf(processors, card.statusOf('little-cpu') === 'fail');
    };
    const results = new StepResults(card, harness, stallRemark, provisional);
    harness.cluster.trace.restart();
    await perform(step, harness, results);
    const { hasMetElection } = results;
    const takesUpdates =
      (hasMetElection || card.canFail('nothing-lost')) && (await harness.audit?.()) === true;
    isInconclusive = hasMetElection && takesUpdates;
    results.recordProofs(step.assertionIds[0]);
    ({ provisional } = results);
    if (provisional.size === 0) return;
    if (attempt === ATTEMPTS_MAX || !retryPolicy.hasTime()) break;
    retryPolicy.onRepeat(retryPolicy.stalledSince(since), performance.now() - since);
    await (harness.reset?.() ?? harness.cluster.killAll());
  }
  for (const [id, result] of provisional ?? []) {
    const summary = `${ELECTION_REMARK} So this does not count: ${result.summary}`;
    card.record(id, isInconclusive ? { status: 'notMeasured', summary, details: [], remarks: [] } : result);
  }
}

/**
 * Servers that keep the machine busy themselves would stall it in another attempt too.
 *
 * @param processors how many processors the servers have used on average
 * @param spinsWhenIdle whether they are known to have busy loops. A container may have fewer processors than it shows.
 */
function stallRemarkOf(processors: number, spinsWhenIdle: boolean): string {
  if (processors < BUSY_SHARE * (spinsWhenIdle ? 1 : availableParallelism())) return STALL_REMARK;
  return `The machine stalled while the servers themselves kept ${processors.toFixed(1)} processors busy.`;
}

async function perform<W extends Harness>(step: Step<W>, harness: W, results: StepResults): Promise<void> {
  try {
    await step.perform(harness, results);
    results.notReached(
      step.assertionIds,
      'The step ended before this could be tested.',
      results.lastFailedId,
    );
  } catch (error) {
    if (!(error instanceof StepEnded) && !(error instanceof ClusterError)) throw error;
    const [reason = '', ...more] = error.message.split('\n');
    harness.cluster.trace.note(...more);
    if (error instanceof RuledOut) results.ruleOut(step.assertionIds, reason, error.failedId);
    else if (error instanceof StepEnded) results.notReached(step.assertionIds, reason, error.failedId);
    else results.notReached(step.assertionIds, `${reason}.`);
  }
}

/** Why a step cannot continue when the first version of a file was not answered with True. */
export function unacknowledged(file: string, leader: Subject, reply: Reply): StepEnded {
  return new StepEnded(
    `This needs an acknowledged update, and version 1 of "${file}" at the leader, server ${leader.id}, gave ${replyText(reply)}.`,
    assertionOnUpdate(reply),
  );
}

/** The assertion that has failed if all updates get such a reply. */
export function assertionOnUpdate(reply: Reply): string {
  return reply.kind === 'value' && updateSays(reply) === 'unclear' ? 'update-form' : 'first-update';
}

/**
 * Whether a new leader's version of an acknowledged file counts as a loss. Until the leader has answered an update of its
 * own, it may hold the entry without having applied it. This is no proof, because the leader may answer before it applies.
 */
export function showsLoss(version: number | undefined, ownUpdate: Reply): boolean {
  return version === 0 && ownUpdate.kind === 'value';
}
