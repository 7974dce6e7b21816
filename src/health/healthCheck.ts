import { summarize, type Sample } from './clusterSummary.js';
import { mergedElections } from './electionLog.js';
import type { HealthStatus, ServerSample, ServerView } from '../protocol/sample.js';
import { CommitHistory } from './commitHistory.js';
import { healthOfCluster, healthOfServer, type Evidence } from './healthStatus.js';

/** A server's sample, or why there is none. */
export type SampleAnswer = { readonly id: number; readonly address: string } & (
  | { readonly sample: ServerSample }
  | { readonly failure: string; readonly isDenied?: boolean; readonly isOfOtherCluster?: boolean }
);

/**
 * The cluster health check. It evaluates a cluster from outside, using rounds of samples taken at the same time.
 *
 * A single round cannot distinguish a follower that is a few entries behind from one that is stuck. So `healthy` is
 * reported only once the followers have stored and applied every entry that the leader had in the first healthy round.
 * A stuck follower never gets there, and is soon reported as lagging.
 */
export class HealthCheck {
  private readonly history = new CommitHistory();
  /** The term of the leader whose log the history describes. */
  private term: number | undefined;
  private goal: number | undefined;
  private leaderlessSince: number | undefined;

  /**
   * @param only restricts the health check to this server
   * @param allowsFull whether a full store or heap is no problem
   */
  constructor(
    private readonly only?: number,
    private readonly allowsFull = false,
  ) {}

  /**
   * @param nowMs the time on a monotonic clock
   * @returns undefined if another round is needed
   */
  evaluate(answers: readonly SampleAnswer[], nowMs: number): HealthStatus | undefined {
    const misdirected = healthOfOtherCluster(answers);
    if (misdirected !== undefined) return misdirected;
    const { only } = this;
    const views = answers.map(viewOf).map((view) => (this.allowsFull ? withRoom(view) : view));
    const { leader, up } = summarize(views);
    const evidence: Evidence = {
      servers: this.withLags(views, leader, nowMs),
      elections: mergedElections(answers.flatMap((answer) => ('sample' in answer ? answer.sample : []))),
      leaderlessMs: this.leaderlessMs(leader, nowMs),
    };
    const status = only === undefined ? healthOfCluster(evidence) : healthOfServer(evidence, only);
    if (status.level !== 'healthy' || leader === undefined) {
      this.goal = undefined;
      return status;
    }
    // A new leader may have a shorter log.
    const goal = Math.min(this.goal ?? Infinity, leader.lastIndex);
    this.goal = goal;
    const followers = up.filter(({ id }) => id !== leader.id && (only === undefined || id === only));
    return followers.every((follower) => progressOf(follower, leader) >= goal) ? status : undefined;
  }

  private withLags(views: ServerView[], leader: Sample | undefined, nowMs: number): ServerView[] {
    if (leader === undefined) return views;
    if (leader.term !== this.term) this.history.clear();
    this.term = leader.term;
    this.history.note(nowMs, leader.lastIndex);
    return views.map((view) =>
      view.sample === null
        ? view
        : { ...view, lag: this.history.lagOf(progressOf(view.sample, leader), nowMs) },
    );
  }

  /** Null in the first round without a leader, because the duration is not known yet. */
  private leaderlessMs(leader: Sample | undefined, nowMs: number): number | null {
    const since = this.leaderlessSince;
    this.leaderlessSince = leader === undefined ? (since ?? nowMs) : undefined;
    return leader === undefined && since !== undefined && since < nowMs ? nowMs - since : null;
  }
}

function withRoom(view: ServerView): ServerView {
  const { sample } = view;
  if (sample === null) return view;
  const memory = { ...sample.memory, isFull: false };
  return { ...view, sample: { ...sample, stateBytesMax: Infinity, memory } };
}

/** The status to report if the only cluster that answers has another size; otherwise undefined. */
function healthOfOtherCluster(answers: readonly SampleAnswer[]): HealthStatus | undefined {
  const [other] = answers.flatMap((answer) =>
    'failure' in answer && answer.isOfOtherCluster === true ? answer : [],
  );
  const samples = answers.flatMap((answer) => ('sample' in answer ? answer.sample : []));
  const areWaiting = samples.every((one) => one.isJoining || one.whyNoBootstrap !== undefined);
  if (other === undefined || !areWaiting) return undefined;
  return {
    level: 'unknown',
    headline: `not judged: ${other.address} answers: ${other.failure}`,
    next:
      samples.length > 0
        ? 'keep the servers of that cluster in their old lines of the cluster file, and add the new ones with surfstore member add'
        : "use the cluster file with the servers' own addresses, not the address of a load balancer",
    notes: [],
    warnings: [],
  };
}

/** The last entry that a follower has applied and that the leader also knows it has stored. */
function progressOf({ id, lastApplied }: Sample, leader: Sample): number {
  return Math.min(lastApplied, leader.peers.find((peer) => peer.id === id)?.matchIndex ?? lastApplied);
}

function viewOf(answer: SampleAnswer): ServerView {
  return { sample: null, failure: null, ageMs: 0, rates: null, lag: null, contactMs: null, ...answer };
}
