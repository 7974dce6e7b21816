import { summarize, type Sample } from './clusterSummary.js';
import { mergedElections } from './electionLog.js';
import { CommitHistory } from '../dashboard/knownServer.js';
import type { HealthStatus, ServerSample, ServerView } from './sample.js';
import { verdictOf, healthOfServer, type Evidence } from './healthStatus.js';

/** A server's sample, or why there is none. */
export type SampleAnswer = { readonly id: number; readonly address: string } & (
  | { readonly sample: ServerSample }
  | { readonly failure: string; readonly isDenied?: boolean; readonly isOfOtherCluster?: boolean }
);

/**
 * Judges a cluster from outside, from rounds of samples that were taken at the same time.
 *
 * One round cannot tell a follower that is a few entries behind from one that is stuck. So a healthy verdict is held back
 * until the followers have stored and applied all that the leader had in the first healthy round. A stuck one never does,
 * and the verdict soon finds it behind.
 */
export class HealthCheck {
  private readonly history = new CommitHistory();
  /** The term of the leader whose log the history describes. */
  private term: number | undefined;
  private goal: number | undefined;
  private leaderlessSince: number | undefined;

  /** @param only the one server to judge */
  constructor(private readonly only?: number) {}

  /**
   * @param nowMs by a clock that only goes forward
   * @returns undefined when it takes another round
   */
  judge(answers: readonly SampleAnswer[], nowMs: number): HealthStatus | undefined {
    const misdirected = healthOfOtherCluster(answers);
    if (misdirected !== undefined) return misdirected;
    const { only } = this;
    const views = answers.map(viewOf);
    const { leader, up } = summarize(views);
    const evidence: Evidence = {
      servers: this.withLags(views, leader, nowMs),
      elections: mergedElections(answers.flatMap((answer) => ('sample' in answer ? answer.sample : []))),
      leaderlessMs: this.leaderlessMs(leader, nowMs),
    };
    const verdict = only === undefined ? verdictOf(evidence) : healthOfServer(evidence, only);
    if (verdict.level !== 'healthy' || leader === undefined) {
      this.goal = undefined;
      return verdict;
    }
    // A new leader may have a shorter log.
    const goal = Math.min(this.goal ?? Infinity, leader.lastIndex);
    this.goal = goal;
    const followers = up.filter(({ id }) => id !== leader.id && (only === undefined || id === only));
    return followers.every((follower) => progressOf(follower, leader) >= goal) ? verdict : undefined;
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

  /** Null in the first round without a leader: how long that has lasted is not known. */
  private leaderlessMs(leader: Sample | undefined, nowMs: number): number | null {
    const since = this.leaderlessSince;
    this.leaderlessSince = leader === undefined ? (since ?? nowMs) : undefined;
    return leader === undefined && since !== undefined && since < nowMs ? nowMs - since : null;
  }
}

/** The verdict when the only servers that answer belong to a cluster of another size; otherwise undefined. */
function healthOfOtherCluster(answers: readonly SampleAnswer[]): HealthStatus | undefined {
  const [other] = answers.flatMap((answer) =>
    'failure' in answer && answer.isOfOtherCluster === true ? answer : [],
  );
  if (other === undefined || answers.some((answer) => 'sample' in answer)) return undefined;
  return {
    level: 'unknown',
    headline: `not judged: ${other.address} answers: ${other.failure}`,
    next: "use the cluster file with the servers' own addresses, not the address of a load balancer",
    notes: [],
    warnings: [],
  };
}

/** The last entry that a follower has both applied and, as the leader knows, stored. */
function progressOf({ id, lastApplied }: Sample, leader: Sample): number {
  return Math.min(lastApplied, leader.peers.find((peer) => peer.id === id)?.matchIndex ?? lastApplied);
}

function viewOf(answer: SampleAnswer): ServerView {
  return { sample: null, failure: null, ageMs: 0, rates: null, lag: null, contactMs: null, ...answer };
}
