import { setTimeout as sleep } from 'node:timers/promises';
import { asTruth, replyText, updateSays } from '../subject/reply.js';
import { OWN_CALL_MS, type Subject } from '../subject/subject.js';
import { StepEnded, type RpcHarness } from './rpcHarness.js';
import { otherLeader, limitText } from './starts.js';
import { notAFault, showsLoss, unacknowledgedText, type Step, type StepResults } from './step.js';

const CATCH_UP_MS = 2_000;
const SLOW_MS = 1_000;
/** Long enough for an election timeout to pass in a server that keeps running while crashed. */
const CRASHED_MS = 1_500;
const QUIET_MS = 1_500;
const QUIET_TRIES = 3;
/** How long one server of five is watched on its own, when it cannot be elected. */
const ALONE_MS = 700;
/** The old leader may be re-elected, so only frequent polling reveals a gap without a leader. */
const QUIET_POLL_MS = 120;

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
    const leader = await harness.settle();
    const [follower] = harness.followersOf(leader);
    if (follower === undefined) throw new StepEnded('There is no follower.');
    const file = harness.newFile();
    const first = await leader.update(file, 1, ['before']);
    await follower.awaitVersion(file, 1, CATCH_UP_MS * harness.allowance);
    const before = await follower.version(file);
    await crashed(results, follower);
    await refuses(results, follower, file);
    const written = await leader.update(file, 2, ['meanwhile']);
    await sleep(CRASHED_MS);
    const during = await follower.version(file);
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
          : `Server ${follower.id} was crashed with version ${before ?? '?'} of "${file}", and has ${during ?? 'none'} while it is crashed.`,
        `Server ${follower.id} kept version ${before ?? '?'} while the others went on to 2.`,
      );
    else
      results.notReached(
        ['stands-still'],
        `This needs an update while server ${follower.id} is crashed, and updatefile("${file}", 2, ["meanwhile"]) at the leader, server ${leader.id}, gave ${replyText(written)}; version 1 before it gave ${replyText(first)}.`,
      );
    await restored(results, follower);
    if (during === 2)
      results.notReached(
        ['catches-up'],
        `This needs a server that missed an update, and server ${follower.id} had version 2 while it was crashed.`,
      );
    else await catchesUp(harness, results, follower, file);
    await isQuiet(harness, results);
  },
};

async function crashed(results: StepResults, follower: Subject): Promise<void> {
  const form: string[] = [];
  for (const method of ['isLeader', 'isCrashed']) {
    const reply = await follower.call(method);
    if (reply.kind !== 'value' || asTruth(reply) === undefined)
      form.push(`${method} gave ${replyText(reply)}, neither True nor False`);
    else if (typeof reply.value !== 'boolean')
      results.remark('hooks-form', `${method} gave ${replyText(reply)}; it should return True or False.`);
  }
  const crash = await follower.call('crash');
  if (crash.kind !== 'value') form.push(`crash gave ${replyText(crash)}`);
  const problems: string[] = [];
  const says = async (method: string, expected: boolean): Promise<void> => {
    const reply = await follower.call(method);
    if (asTruth(reply) !== expected)
      problems.push(`Server ${follower.id} was crashed, and ${method} gave ${replyText(reply)}.`);
  };
  await says('isCrashed', true);
  await says('isLeader', false);
  await follower.call('crash');
  await says('isCrashed', true);
  results.check(
    'crash-state',
    problems[0],
    'isCrashed was True and isLeader False, and a second crash changed nothing.',
  );
  results.check(
    'hooks-form',
    form[0] === undefined ? undefined : `${form[0]}.`,
    'isLeader and isCrashed gave True or False, crash and restore answered.',
  );
  if (problems.length > 0) throw new StepEnded(problems[0] ?? '');
}

async function refuses(results: StepResults, follower: Subject, file: string): Promise<void> {
  const name = `at server ${follower.id}, which is crashed,`;
  const problem =
    notAFault(await follower.update(file, 2, ['no'], OWN_CALL_MS), `updatefile ${name}`) ??
    notAFault(await follower.map(OWN_CALL_MS), `getfileinfomap ${name}`);
  const version = await follower.call('tester_getversion', [file]);
  const versionProblem =
    version.kind === 'value' ? undefined : `tester_getversion ${name} gave ${replyText(version)}`;
  const wrong = problem ?? versionProblem;
  results.check(
    'crashed-refuses',
    wrong === undefined ? undefined : `${wrong}.`,
    'Updates and reads ended in a fault, and tester_getversion was answered.',
  );
}

async function restored(results: StepResults, follower: Subject): Promise<void> {
  const restore = await follower.call('restore');
  const first = await follower.call('isCrashed');
  const problem =
    restore.kind !== 'value'
      ? `restore gave ${replyText(restore)}.`
      : asTruth(first) === false
        ? undefined
        : `Server ${follower.id} was restored, and the first call after it, isCrashed, gave ${replyText(first)}.`;
  results.check('restored-answers', problem, 'restore answered, and isCrashed was False at once.');
}

async function catchesUp(
  harness: RpcHarness,
  results: StepResults,
  follower: Subject,
  file: string,
): Promise<void> {
  const since = performance.now();
  const caught = await follower.awaitVersion(file, 2, CATCH_UP_MS * harness.allowance);
  const ms = Math.round(performance.now() - since);
  if (caught && ms > SLOW_MS * harness.allowance)
    results.remark('catches-up', 'Some other test programs wait for only one second.');
  const version = caught ? 2 : await follower.version(file);
  results.check(
    'catches-up',
    caught
      ? undefined
      : `Server ${follower.id} was restored ${limitText(harness, CATCH_UP_MS)} ago and has version ${version ?? '?'} of "${file}"; the others have 2.`,
    `The restored server had the latest version after ${ms} ms.`,
  );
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
    `Each of ${QUIET_TRIES} times that a follower was crashed and restored, the leader was replaced: its term grew or its election timer ran while it was crashed (${changes.join('; ')}).`,
  );
}

/** The leader is crashed by its hook; the next one takes over what was acknowledged. */
export const leaderCrash: Step = {
  title: 'The leader is crashed and restored',
  // The election of a successor is checked later, when leader after leader is crashed; here only if there is none.
  assertionIds: ['survives-leader', 'restored-follows'],
  async perform(harness, results) {
    const old = await harness.settle();
    const file = harness.newFile();
    const written = await old.update(file, 1, ['acknowledged']);
    await old.call('crash');
    const next = await harness.leader((id) => id !== old.id);
    if (next === undefined) {
      results.fail(
        'next-leader',
        `The leader, server ${old.id}, was crashed; no other server became the leader within ${limitText(harness)}.`,
      );
      await old.call('restore');
      throw new StepEnded('No new leader was elected after the leader was crashed.');
    }
    if (updateSays(written) === 'applied') await survives(harness, results, next.leader, file);
    else results.notReached(['survives-leader'], unacknowledgedText(file, old, written));
    // A restored leader that wrongly carries on stops once it hears of its successor, so the others are crashed first.
    const others = harness.followersOf(old);
    for (const other of others) await other.call('crash');
    await old.call('restore');
    const led = await harness.anyLeaderWithin([old], ALONE_MS);
    const says = await old.call('isLeader');
    results.check(
      'restored-follows',
      led === undefined
        ? undefined
        : `The leader, server ${old.id}, was crashed, and server ${next.leader.id} took over. Server ${old.id} was then restored while all others were crashed, and claimed to be the leader: isLeader gave ${replyText(says)}.`,
      `The leader, server ${old.id}, was crashed, and was no longer the leader when it came back.`,
    );
    for (const other of others) await other.call('restore');
  },
};

async function survives(
  harness: RpcHarness,
  results: StepResults,
  next: Subject,
  file: string,
): Promise<void> {
  // An entry of the old term may only be committed with the first one of the new term.
  const { reply: other } = await harness.writeAndLook(next, 'first of the new leader');
  const version = await next.version(file);
  const reply = await next.update(file, 2, ['after the crash']);
  const problem =
    version !== 1
      ? `Version 1 of "${file}" was answered True; the next leader, server ${next.id}, has version ${version ?? '?'}.`
      : updateSays(reply) !== 'applied'
        ? `Version 2 of "${file}" at the next leader, server ${next.id}, gave ${replyText(reply)}.`
        : other.kind !== 'value'
          ? `The first update at the next leader, server ${next.id}, gave ${replyText(other)}.`
          : undefined;
  results.check(
    'survives-leader',
    problem,
    `The next leader, server ${next.id}, had version 1 and accepted version 2.`,
    { isSafe: !showsLoss(version, other) },
  );
}
