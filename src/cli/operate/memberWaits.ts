// What the `member` commands wait for after a change has been committed.
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, type ClusterMembers, type ServerStatus, type Cluster } from '../../client/index.js';
import { memberIn } from '../../client/api/memberChanges.js';
import { SLOW_LEARNER_FIX } from '../../driver/peerProblems.js';
import { LOST_MS, serverNames } from '../../health/clusterSummary.js';
import { CommandError, warn } from '../shared/command.js';

export const STEP_MS = 200;
/** The minimum time before the first line of progress, and between two lines. */
const LINE_MS = 2_000;
/** How long a single server may take to answer. */
const ANSWER_MS = 5_000;

const CATCHING_UP = `Run this command again to wait longer. If a server does not catch up, ${SLOW_LEARNER_FIX}`;

type Client = Pick<Cluster, 'members' | 'status'>;

/** Reports progress on stderr, whenever the text has changed. */
export class ProgressLines {
  private last = '';
  private shownAt = performance.now();

  show(line: string): void {
    if (line === this.last || performance.now() - this.shownAt < LINE_MS) return;
    this.last = line;
    this.shownAt = performance.now();
    warn(line);
  }
}

/**
 * Waits until the leader counts all these servers as voters.
 *
 * @param advice what to do about the servers that the leader does not hear from
 * @throws CommandError with what the leader has seen
 */
export async function waitForVoters(
  client: Client,
  ids: readonly number[],
  waitMs: number,
  advice: (late: readonly number[]) => string,
): Promise<ClusterMembers> {
  const endsAt = performance.now() + waitMs;
  const progress = new ProgressLines();
  for (;;) {
    const view = await client.members();
    const removed = ids.filter((id) => memberIn(view, id) === undefined);
    if (removed.length > 0) throw new CommandError(`another command has removed ${serverNames(removed)}`);
    const leader = await client.status(view.server, { deadlineMs: ANSWER_MS }).catch(noAnswer);
    const late = ids.filter((id) => whyNotVoting(id, view, leader) !== undefined);
    if (late.length === 0) return view;
    const seen = late.map((id) => `server ${id} does not vote yet: ${whyNotVoting(id, view, leader) ?? ''}`);
    if (performance.now() >= endsAt) {
      const silent = late.filter((id) => !isHeard(id, leader));
      throw new CommandError(`${seen.join('; ')}. ${silent.length > 0 ? advice(silent) : CATCHING_UP}`);
    }
    progress.show(seen.join('; '));
    await sleep(STEP_MS);
  }
}

/**
 * Undefined if the server votes. Its state does not show that: after a move, the voter slot names the old directory
 * until a new one has caught up.
 */
function whyNotVoting(
  id: number,
  view: ClusterMembers,
  leader: ServerStatus | undefined,
): string | undefined {
  const { state, problem = '' } = memberIn(view, id) ?? {};
  if (id === view.leader) return undefined;
  const { matchIndex = 0 } = leader?.peers.find((peer) => peer.id === id) ?? {};
  const counts = state === 'voter' && view.isCommitted && leader?.learners?.includes(id) !== true;
  // Some requests to a voter with a slow disk time out, which is no reason to wait.
  if (counts && matchIndex >= view.index && isHeard(id, leader)) return undefined;
  if (problem !== '') return `the leader reports: ${problem}`;
  if (leader?.role !== 'leader') return 'the leader is changing';
  if (!isHeard(id, leader)) return 'it does not answer the leader';
  return `it has ${matchIndex} of ${leader.lastIndex} log entries`;
}

function isHeard(id: number, leader: ServerStatus | undefined): boolean {
  const { lastContactMs = -1 } = leader?.peers.find((peer) => peer.id === id) ?? {};
  return lastContactMs >= 0 && lastContactMs < LOST_MS;
}

/** Waits until the voters that answer have fetched their blocks under this configuration, or a newer one. */
export async function waitForBlocks(
  client: Client,
  { index, members }: ClusterMembers,
  waitMs: number,
): Promise<{ readonly fetching: readonly number[]; readonly silent: readonly number[] }> {
  const endsAt = performance.now() + waitMs;
  const progress = new ProgressLines();
  const voters = members.filter(({ state }) => state !== 'learner').map(({ id }) => id);
  for (;;) {
    const views = await Promise.all(
      voters.map((server) => client.members({ server, deadlineMs: ANSWER_MS }).catch(noAnswer)),
    );
    const silent = voters.filter((_id, at) => views[at] === undefined);
    const fetching = views.flatMap((view) =>
      view === undefined || (view.index >= index && view.hasAllBlocks) ? [] : view.server,
    );
    if (fetching.length === 0 || performance.now() >= endsAt) return { fetching, silent };
    progress.show(`waiting: blocks are being copied to ${serverNames(fetching)}`);
    await sleep(STEP_MS);
  }
}

function noAnswer(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error;
  return undefined;
}
