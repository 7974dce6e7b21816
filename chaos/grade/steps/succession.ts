import { setTimeout as sleep } from 'node:timers/promises';
import { listed } from '../../../src/util/format.js';
import { seconds } from '../../format.js';
import { replyText, updateSays } from '../subject/reply.js';
import type { Subject } from '../subject/subject.js';
import { failWithoutSuccessor, RoleChecks, roleIds } from './roles.js';
import { NO_LEADER_MS, StepEnded, type RpcHarness } from './rpcHarness.js';
import { limitText } from './starts.js';
import { showsLoss, unacknowledged, type Step } from './step.js';

const LATE_MS = 2_000;

/** Leader after leader is crashed until the majority is gone; then all are crashed, and restored. */
export const succession: Step = {
  title: 'Leader after leader is crashed, and all come back',
  assertionIds: ['next-leader', 'no-majority-no-leader', 'keeps-all'],
  async perform(harness, results) {
    const first = await harness.settle();
    const file = harness.newFile();
    const written = await first.update(file, 1, ['kept']);
    // Wait until all servers have it, so that any of them can become the leader later.
    await Promise.all(
      harness.subjects.map((subject) => subject.awaitVersion(file, 1, LATE_MS * harness.allowance)),
    );
    const crashed = await crashLeaders(harness, first);
    const left = harness.subjects.filter(({ id }) => !crashed.includes(id));
    if (left.length >= harness.majority) {
      const last = crashed.at(-1) ?? first.id;
      const up = `${left.length} of ${harness.subjects.length} servers were up`;
      failWithoutSuccessor(
        harness,
        results,
        `The leader, server ${last}, was crashed; ${up}, and none of them became the leader within ${limitText(harness)}.`,
      );
      results.notReached(
        ['no-majority-no-leader'],
        `This needs leader after leader to be crashed until the majority is gone, and server ${last} had no successor while ${up}.`,
        'next-leader',
      );
    } else {
      results.pass(
        'next-leader',
        `Each of ${crashed.length - 1} crashed leaders had a successor within ${limitText(harness)}.`,
      );
      const leader = await harness.anyLeaderWithin(left, NO_LEADER_MS);
      const up = `${left.length} of ${harness.subjects.length} servers are up`;
      results.check(
        'no-majority-no-leader',
        leader === undefined ? undefined : `${up}, and server ${leader} claims to be the leader.`,
        `${up}; there was no leader for ${seconds(NO_LEADER_MS)}.`,
        { cites: leader === undefined ? [] : [harness.subject(leader).latest('isLeader')] },
      );
    }
    for (const subject of harness.subjects) await subject.call('crash');
    for (const subject of harness.subjects) await subject.call('restore');
    const next = await harness.leader();
    if (next === undefined)
      throw new StepEnded(
        `All servers were crashed and restored, and none became the leader within ${limitText(harness)}.`,
      );
    if (updateSays(written) !== 'applied') throw unacknowledged(file, first, written);
    await sleep(300);
    const { leader, reply: again } = await harness.writeAndLook(next.leader, 'after all');
    const version = await leader.version(file);
    const problem =
      version === 1
        ? updateSays(again) === 'unclear' && again.kind !== 'value'
          ? `All servers were crashed and restored; an update at the leader, server ${leader.id}, then gave ${replyText(again)}.`
          : undefined
        : `"${file}" was acknowledged with version 1. All servers were crashed and restored, and the leader, server ${leader.id}, has ${leader.latestVersionText}.`;
    results.check(
      'keeps-all',
      problem,
      'All servers were crashed and restored, and the leader has what was acknowledged.',
      {
        isSafe: !showsLoss(version, again),
        cites: version === 1 ? [again] : [written, leader.latest('tester_getversion')],
      },
    );
  },
};

/** Crashes leaders until the majority is gone, or one of them has no successor, and returns them. */
async function crashLeaders(harness: RpcHarness, first: Subject): Promise<number[]> {
  const crashed: number[] = [];
  let leader = first;
  for (;;) {
    await leader.call('crash');
    crashed.push(leader.id);
    if (crashed.length > harness.subjects.length - harness.majority) return crashed;
    const next = await harness.leader((id) => !crashed.includes(id));
    if (next === undefined) return crashed;
    leader = next.leader;
  }
}

/** The same with SIGKILL: a process that is gone answers nothing, not even that it is crashed. */
export const killedLeaders: Step = {
  title: 'Leaders are killed',
  assertionIds: ['killed-leaders'],
  alsoChecks: roleIds,
  async perform(harness, results) {
    let leader = await harness.settle();
    const killed: number[] = [];
    const times: number[] = [];
    while (killed.length < harness.subjects.length - harness.majority) {
      await harness.cluster.kill(leader.id);
      killed.push(leader.id);
      const next = await harness.leader((id) => !killed.includes(id));
      if (next === undefined) {
        results.fail(
          'killed-leaders',
          `The process of the leader, server ${leader.id}, was killed; no other server became the leader within ${limitText(harness)}.`,
        );
        return;
      }
      times.push(next.ms);
      leader = next.leader;
    }
    // No audit is possible once the majority is gone.
    await harness.audit();
    leader = (await harness.leader((id) => !killed.includes(id)))?.leader ?? leader;
    await harness.cluster.kill(leader.id);
    killed.push(leader.id);
    const left = harness.subjects.filter(({ id }) => !killed.includes(id));
    const wrong = await harness.anyLeaderWithin(left, NO_LEADER_MS);
    const up = `${left.length} of ${harness.subjects.length} processes are running`;
    results.check(
      'killed-leaders',
      wrong === undefined ? undefined : `${up}, and server ${wrong} claims to be the leader.`,
      `Successors were elected after ${listed(times)} ms; with ${left.length} processes left, there was no leader.`,
      { cites: wrong === undefined ? [] : [harness.subject(wrong).latest('isLeader')] },
    );
    if (wrong !== undefined) return;
    // These servers campaign in vain. They are asked last, because a call that hangs may block a server for good.
    await Promise.all(
      left.map(async (candidate) => {
        const checks = new RoleChecks(harness, results, candidate);
        await checks.refuses('which cannot win an election');
        const role = 'crashed while there was no leader';
        if ((await candidate.isCrashed()) === undefined) return;
        if ((await checks.crashes(role)) !== undefined) return;
        await checks.refusesWhileCrashed(role);
        await checks.restores(role);
      }),
    );
  },
};
