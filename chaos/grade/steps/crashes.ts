import { setTimeout as sleep } from 'node:timers/promises';
import { rules } from '../history/rules.js';
import { asTruth, asVersion, replyText, updateSays, type Reply } from '../subject/reply.js';
import type { Subject } from '../subject/subject.js';
import { checkCatchUp, deposeLeader } from './formerLeader.js';
import { failWithoutSuccessor, RoleChecks, roleIds } from './roles.js';
import { RuledOut, StepEnded, type RpcHarness } from './rpcHarness.js';
import { otherLeader, limitText } from './starts.js';
import {
  assertionOnUpdate,
  provedIf,
  showsLoss,
  unacknowledged,
  type Step,
  type StepResults,
} from './step.js';

const CATCH_UP_MS = 2_000;
const SLOW_MS = 1_000;
/** Long enough for an election timeout to pass in a server that keeps running while crashed. */
const CRASHED_MS = 1_500;
const QUIET_MS = 1_500;
const QUIET_TRIES = 3;
/** How long one server of five is watched on its own, when it cannot be elected. */
const ALONE_MS = 700;
/** The time for the last messages of a crashed server to arrive. */
const IN_FLIGHT_MS = 200;
/** The old leader may be re-elected, so only frequent polling reveals a gap without a leader. */
const QUIET_POLL_MS = 120;
const CRASHED_FOLLOWER = 'a crashed follower';
const CRASHED_LEADER = 'a crashed leader';

/** A follower is crashed by its hook, and restored. */
export const followerCrash: Step = {
  title: 'A follower is crashed and restored',
  assertionIds: [
    'hooks-form',
    'crash-state',
    'crashed-refuses',
    'stands-still',
    'restored-answers',
    'catches-up',
    'restored-is-quiet',
  ],
  async perform(harness, results) {
    const leader = await harness.settle().catch(async (error: unknown) => {
      if (error instanceof StepEnded) await checkHooksWithoutLeader(harness, results);
      throw error;
    });
    const [follower] = harness.followersOf(leader);
    if (follower === undefined) throw new StepEnded('There is no follower.');
    const file = harness.newFile();
    const first = await leader.update(file, 1, ['before']);
    await follower.awaitVersion(file, 1, CATCH_UP_MS * harness.allowance);
    const before = await follower.version(file);
    const checks = new RoleChecks(harness, results, follower);
    await crashed(results, follower, checks);
    await checks.refusesWhileCrashed(CRASHED_FOLLOWER, (before ?? 0) > 0 ? file : undefined);
    results.pass(
      'crashed-refuses',
      'Updates and reads ended in a fault, and tester_getversion was answered.',
    );
    const written = await leader.update(file, 2, ['meanwhile']);
    await sleep(CRASHED_MS);
    const shown = await follower.call('tester_getversion', [file]);
    const during = asVersion(shown);
    if (during === before && (before ?? 0) === 0)
      results.notReached(
        ['stands-still'],
        `This needs a follower that receives updates, and server ${follower.id} did not get "${file}" before it was crashed.`,
      );
    else if (updateSays(written) === 'applied')
      results.check(
        'stands-still',
        during === before
          ? undefined
          : `Server ${follower.id} was crashed with version ${before ?? '?'} of "${file}", and tester_getversion gave ${replyText(shown)} while it was crashed.`,
        `Server ${follower.id} kept version ${before ?? '?'} while the leader acknowledged version 2.`,
        provedIf(during === 2 || (before === 1 && during !== undefined), shown),
      );
    else
      results.notReached(
        ['stands-still'],
        `This needs an update while server ${follower.id} is crashed, and updatefile("${file}", 2, ["meanwhile"]) at the leader, server ${leader.id}, gave ${replyText(written)}; version 1 before it gave ${replyText(first)}.`,
        assertionOnUpdate(written),
      );
    await restored(results, checks);
    if (during === 2)
      results.ruleOut(
        ['catches-up'],
        `This needs a server that missed an update, and server ${follower.id} had version 2 while it was crashed.`,
        'stands-still',
      );
    else await catchesUp(harness, results, checks, file);
    await isQuiet(harness, results);
  },
};

/** The hooks need no leader, so a server that has no elections yet can earn their points. */
async function checkHooksWithoutLeader(harness: RpcHarness, results: StepResults): Promise<void> {
  const server = harness.subject(0);
  const checks = new RoleChecks(harness, results, server);
  await crashed(results, server, checks);
  await restored(results, checks);
}

async function restored(results: StepResults, checks: RoleChecks): Promise<void> {
  await checks.restores(CRASHED_FOLLOWER);
  results.pass('restored-answers', 'restore answered, and isCrashed was False at once.');
}

async function crashed(results: StepResults, follower: Subject, checks: RoleChecks): Promise<void> {
  for (const method of ['isLeader', 'isCrashed']) {
    const reply = await follower.call(method);
    if (reply.kind !== 'value' || asTruth(reply) === undefined)
      results.fail(
        'hooks-form',
        `${method} gave ${replyText(reply)}, neither True nor False.`,
        provedIf(reply.kind !== 'silent', reply),
      );
    else if (typeof reply.value !== 'boolean')
      results.remark('hooks-form', `${method} gave ${replyText(reply)}; it should return True or False.`);
  }
  const wrong = await checks.crashes(CRASHED_FOLLOWER);
  results.pass('hooks-form', 'isLeader and isCrashed gave truth values, and crash answered.');
  if (wrong !== undefined)
    throw wrong.isProved ? new RuledOut(wrong.text, 'crash-state') : new StepEnded(wrong.text, 'crash-state');
  results.pass('crash-state', 'isCrashed was True and isLeader False, and a second crash changed nothing.');
}

async function catchesUp(
  harness: RpcHarness,
  results: StepResults,
  checks: RoleChecks,
  file: string,
): Promise<void> {
  const since = performance.now();
  if (!(await checks.catchesUp('a restored follower', file, 2, CATCH_UP_MS))) {
    results.notReached(
      ['catches-up'],
      `This needs an update that the restored server has missed, and no other server showed version 2 of "${file}".`,
    );
    return;
  }
  const ms = Math.round(performance.now() - since);
  if (ms > SLOW_MS * harness.allowance)
    results.remark('catches-up', 'Some other test programs wait for only one second.');
  results.pass('catches-up', `The restored server had the latest version after ${ms} ms.`);
}

/** Up to three times, as an election may be a coincidence. */
async function isQuiet(harness: RpcHarness, results: StepResults): Promise<void> {
  const changes: string[] = [];
  for (let tries = 0; tries < QUIET_TRIES; tries += 1) {
    const leader = await harness.settle();
    const follower = harness.followersOf(leader).at(-1);
    if (follower === undefined) return;
    await follower.call('crash');
    await sleep(CRASHED_MS);
    await follower.call('restore');
    const change = await otherLeader(harness, leader.id, QUIET_MS, QUIET_POLL_MS);
    if (change === undefined) {
      results.pass(
        'restored-is-quiet',
        `Server ${leader.id} remained the leader when server ${follower.id} came back.`,
      );
      return;
    }
    changes.push(`server ${leader.id} was the leader, server ${follower.id} came back, and ${change}`);
  }
  results.fail(
    'restored-is-quiet',
    `Each of ${QUIET_TRIES} times that a follower was crashed and restored, the leader was lost: ${changes.join('; ')}.`,
    { rules: [rules.crashedTimer] },
  );
}

/** The leader is crashed by its hook; the next one takes over what was acknowledged. */
export const leaderCrash: Step = {
  title: 'The leader is crashed and restored, and another one is paused',
  // The election of a successor is checked later, when leader after leader is crashed; here only if there is none.
  assertionIds: ['survives-leader', 'restored-follows'],
  alsoChecks: [...roleIds, 'stands-still', 'catches-up'],
  async perform(harness, results) {
    const old = await harness.settle();
    const file = harness.newFile();
    const written = await old.update(file, 1, ['acknowledged']);
    const before = await old.version(file);
    const checks = new RoleChecks(harness, results, old);
    // A server that fails here may hang, and further questions would only use up the budget.
    const isCrashed = (await checks.crashes(CRASHED_LEADER)) === undefined;
    const next = await harness.leader((id) => id !== old.id);
    if (next === undefined) {
      failWithoutSuccessor(
        harness,
        results,
        `The leader, server ${old.id}, was crashed; no other server became the leader within ${limitText(harness)}.`,
      );
      await old.call('restore');
      throw new StepEnded(
        `No other server became the leader after server ${old.id} was crashed.`,
        'next-leader',
      );
    }
    if (updateSays(written) === 'applied') await survives(harness, results, next.leader, file, written);
    else
      results.notReached(
        ['survives-leader'],
        unacknowledged(file, old, written).message,
        assertionOnUpdate(written),
      );
    if (isCrashed) {
      await checks.refusesWhileCrashed(CRASHED_LEADER, (before ?? 0) > 0 ? file : undefined);
      const shown = await old.call('tester_getversion', [file]);
      if (before === 1 && shown.kind === 'value' && asVersion(shown) !== before)
        results.fail(
          'stands-still',
          `The leader, server ${old.id}, was crashed with version 1 of "${file}", and tester_getversion gave ${replyText(shown)} while it was crashed.`,
          provedIf(true, shown),
        );
    }
    // A restored leader that wrongly carries on stops once it hears of its successor, so the others are crashed first.
    const others = harness.followersOf(old);
    const crashes = await Promise.all(others.map((other) => other.call('crash')));
    await sleep(IN_FLIGHT_MS * harness.allowance);
    await (isCrashed ? checks.restores(CRASHED_LEADER) : old.call('restore'));
    const led = await harness.anyLeaderWithin([old], ALONE_MS);
    results.check(
      'restored-follows',
      led === undefined
        ? undefined
        : `The leader, server ${old.id}, was crashed, and server ${next.leader.id} took over. Server ${old.id} was then restored while all others were crashed, and claimed to be the leader.`,
      `The leader, server ${old.id}, was crashed, and was no longer the leader when it came back.`,
      provedIf(
        crashes.every(({ kind }) => kind !== 'silent'),
        old.latest('isLeader'),
      ),
    );
    if (isCrashed && led === undefined) await checks.refuses('a restored former leader');
    for (const other of others) await other.call('restore');
    if (!isCrashed) return;
    const third = await harness.leader((id) => id !== old.id);
    if (third === undefined) return;
    if (await checkCatchUp(harness, checks, third.leader, 'a restored former leader'))
      await deposeLeader(harness, results, third.leader);
  },
};

async function survives(
  harness: RpcHarness,
  results: StepResults,
  elected: Subject,
  file: string,
  written: Reply,
): Promise<void> {
  // An entry of the old term may only be committed with the first one of the new term.
  const { leader: next, reply: other } = await harness.writeAndLook(elected, 'first of the new leader');
  const version = await next.version(file);
  const reply = await next.update(file, 2, ['after the crash']);
  const problem =
    version !== 1
      ? `Version 1 of "${file}" was answered True; the next leader, server ${next.id}, has ${next.latestVersionText}.`
      : updateSays(reply) !== 'applied'
        ? `Version 2 of "${file}" at the next leader, server ${next.id}, gave ${replyText(reply)}.`
        : other.kind !== 'value'
          ? `The first update at the next leader, server ${next.id}, gave ${replyText(other)}.`
          : undefined;
  const failed = updateSays(reply) === 'applied' ? other : reply;
  const cites = version === 1 ? [failed] : [written, next.latest('tester_getversion')];
  results.check(
    'survives-leader',
    problem,
    `The next leader, server ${next.id}, had version 1 and accepted version 2.`,
    { isSafe: !showsLoss(version, other), cites },
  );
}
