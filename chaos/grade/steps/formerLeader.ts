import { setTimeout as sleep } from 'node:timers/promises';
import { updateSays } from '../subject/reply.js';
import type { Subject } from '../subject/subject.js';
import { RoleChecks } from './roles.js';
import { ELECTION_MS, type RpcHarness } from './rpcHarness.js';
import type { StepResults } from './step.js';

/** A new leader has to find where the logs agree, and may go back by only one entry per heartbeat. */
const CATCH_UP_MS = 7_000;
/** The time for an update to reach the leader's log. */
const APPEND_MS = 150;
const WAITING_MS = 30_000;

/** Writes a file that a former leader must receive, and returns whether it did. */
export async function checkCatchUp(
  harness: RpcHarness,
  former: RoleChecks,
  leader: Subject,
  role: string,
): Promise<boolean> {
  const { file, reply } = await harness.writeAndLook(leader, 'for a former leader');
  return updateSays(reply) === 'applied' && former.catchesUp(role, file, 1, CATCH_UP_MS);
}

/**
 * Replaces a leader without crashing it, while an update waits there; the history judges the answer to that update. The
 * assignment knows no pauses, so it costs nothing here if the others elect no leader meanwhile.
 */
export async function deposeLeader(harness: RpcHarness, results: StepResults, old: Subject): Promise<void> {
  const { cluster, allowance } = harness;
  const others = harness.followersOf(old);
  await Promise.all(others.map((other) => other.call('crash')));
  void old.update(harness.newFile(), 1, ['waits'], WAITING_MS);
  await sleep(APPEND_MS * allowance);
  await cluster.pause(old.id);
  await Promise.all(others.map((other) => other.call('restore')));
  const id = await harness.anyLeaderWithin(others, ELECTION_MS * allowance);
  await cluster.resume(old.id);
  if (id === undefined) return;
  const checks = new RoleChecks(harness, results, old);
  await checkCatchUp(harness, checks, harness.subject(id), 'a deposed leader');
  if ((await old.leads()) === false) await checks.refuses('a deposed leader');
}
