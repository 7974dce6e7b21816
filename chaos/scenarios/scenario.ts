import type { FaultKind, ServerId } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';

/**
 * The servers that a step applies to. Servers are picked at random, by the seed, among those that are up.
 *
 * - `leader`: the leader at the time of the step, which waits for one
 * - `oldLeader`: the server that was the leader when a step last said `leader`
 * - `follower`: one server other than the leader
 * - `spareFollowers`: as many followers as the majority can do without
 * - `enoughFollowers`: one more than that, which leaves the leader without a majority
 * - `minority`, `majority`: that many servers, possibly including the leader
 */
export type Target =
  | ServerId
  | 'leader'
  | 'oldLeader'
  | 'follower'
  | 'spareFollowers'
  | 'enoughFollowers'
  | 'minority'
  | 'majority'
  | 'all';

/** A condition that the scenario waits for; the run fails when it is not met. */
export type Expectation =
  /** There is a leader within 5 s. */
  | 'leader'
  /** The leader is the same as at the last such check. */
  | 'sameLeader'
  /** Within 5 s there is a leader other than the one at the last such check. */
  | 'newLeader'
  /** There is no leader for 3 s. */
  | 'noLeader'
  /** An update that is sent to the leader has no answer after 2 s. It keeps waiting. */
  | 'blocked'
  /** All updates that were sent by `blocked` are answered within 5 s. */
  | 'answered';

/** One thing that the monkey does. */
export type Step =
  | { readonly crash: Target }
  | { readonly restore: Target }
  /** Cuts all links between the groups. A server in two groups is a bridge between them. */
  | { readonly partition: readonly (readonly ServerId[])[] }
  /** Cuts off one server from all others, both ways. */
  | { readonly isolate: Target }
  /** One direction only: `deaf` does not hear `from`, but `from` still hears `deaf`. */
  | { readonly oneWay: { readonly deaf: Target; readonly from: Target } }
  /** Two halves that have only one server in common. */
  | { readonly bridge: ServerId }
  | { readonly heal: 'links' }
  /** SIGKILL, SIGSTOP and their reversals: for servers that the run has started. */
  | { readonly kill: Target }
  | { readonly start: Target }
  | { readonly pause: Target }
  | { readonly resume: Target }
  /** Seconds. */
  | { readonly wait: number }
  | { readonly expect: Expectation }
  /** Records the status of every server, under this title, for the evaluation. */
  | { readonly show: string; readonly about: string }
  /** One update or read, whose outcome is recorded for the evaluation. */
  | { readonly put: string }
  | { readonly get: string; readonly at?: Target };

/** For example "3 servers or more", "exactly 5 servers". */
export function serversText({ serversMin, serversMax }: Scenario): string {
  const least = counted(serversMin, 'server');
  if (serversMax === undefined) return `${least} or more`;
  return serversMax === serversMin ? `exactly ${least}` : `${serversMin} to ${serversMax} servers`;
}

/** A named sequence of steps. */
export interface Scenario {
  /** As it is typed. */
  readonly name: string;
  /** The claim that it demonstrates, in one sentence. */
  readonly shows: string;
  readonly serversMin: number;
  /** Set when the scenario would not work with more servers. */
  readonly serversMax?: number;
  /** Faults that hooks cannot inject: only with `--managed`. */
  readonly needs: readonly Extract<FaultKind, 'kill' | 'pause'>[];
  /** Whether servers must keep their state on disk, because a majority of the processes is killed. */
  readonly needsDisk?: boolean;
  /** Whether it is repeated until the time is up, rather than run once. */
  readonly repeats: boolean;
  readonly steps: readonly Step[];
}
