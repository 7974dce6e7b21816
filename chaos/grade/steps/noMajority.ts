import { setTimeout as sleep } from 'node:timers/promises';
import { seconds } from '../../format.js';
import { entryOf, mapProblem, replyText, updateSays, type Reply } from '../subject/reply.js';
import type { Subject } from '../subject/subject.js';
import { ELECTION_MS, StepEnded, type RpcHarness } from './rpcHarness.js';
import { limitText } from './starts.js';
import { unacknowledgedText, type Step, type StepResults } from './step.js';

/** Some servers give up waiting after a few seconds and report success. */
const WAIT_MS = 5_500;
const TIMEOUT_MS = 60_000;

/** A call that must block. */
interface BlockedCall {
  readonly id: string;
  /** For example `updatefile("a", 1, ...)`. */
  readonly name: string;
  readonly promise: Promise<Reply>;
  reply: Reply | undefined;
}

/** The leader is left without a majority, and is called. */
export const noMajority: Step = {
  title: 'The leader has no majority',
  assertionIds: ['update-waits', 'map-waits', 'refusal-waits', 'others-served', 'waiting-ends'],
  async perform(harness, results) {
    const leader = await harness.settle();
    const [file, stored] = [harness.newFile(), harness.newFile()];
    // A call that hangs in any case does not wait for a majority.
    const written = await leader.update(stored, 1, ['stored']);
    if (written.kind === 'silent') throw new StepEnded(unacknowledgedText(stored, leader, written));
    if ((await leader.map()).kind === 'silent')
      results.notReached(
        ['map-waits'],
        'This needs a leader that answers getfileinfomap while all servers are up.',
      );
    const down = harness.followersOf(leader).slice(0, harness.subjects.length - harness.majority + 1);
    for (const follower of down) {
      const crash = await follower.call('crash');
      if (crash.kind !== 'value')
        throw new StepEnded(`Server ${follower.id} could not be crashed: ${crash.text}.`);
    }
    await sleep(100);
    const update = wait(
      'update-waits',
      `updatefile("${file}", 1, ["waits"])`,
      leader.update(file, 1, ['waits'], TIMEOUT_MS),
    );
    const calls = [
      update,
      wait('map-waits', 'getfileinfomap()', leader.map(TIMEOUT_MS)),
      wait(
        'refusal-waits',
        `updatefile("${stored}", 7, ["wrong"])`,
        leader.update(stored, 7, ['wrong'], TIMEOUT_MS),
      ),
    ];
    await othersServed(results, { leader, down, file, update });
    await sleep(WAIT_MS / 2);
    for (const { id, name, reply } of calls) {
      const early = reply === undefined ? undefined : earlyText(harness, leader, down, name, reply);
      results.check(
        id,
        early,
        `${name} still waited after ${seconds(WAIT_MS)} with ${harness.subjects.length - down.length} of ${harness.subjects.length} servers up.`,
        { isSafe: reply?.kind !== 'value' },
      );
    }
    await ending(harness, results, { leader, back: down[0], calls, file, stored });
  },
};

function wait(id: string, name: string, promise: Promise<Reply>): BlockedCall {
  const waiting: BlockedCall = { id, name, promise, reply: undefined };
  void promise.then((reply) => (waiting.reply = reply));
  return waiting;
}

function earlyText(
  harness: RpcHarness,
  leader: Subject,
  down: readonly Subject[],
  name: string,
  reply: Reply,
): string {
  const up = harness.subjects.length - down.length;
  return `${name} at the leader, server ${leader.id}, gave ${replyText(reply)} after ${seconds(reply.ms, 1)}, with ${up} of ${harness.subjects.length} servers up: it has to wait for a majority.`;
}

async function othersServed(
  results: StepResults,
  {
    leader,
    down,
    file,
    update,
  }: { leader: Subject; down: readonly Subject[]; file: string; update: BlockedCall },
): Promise<void> {
  await sleep(300);
  const wasWaiting = update.reply === undefined;
  const [crashed] = down;
  const asked: readonly (readonly [string, Promise<Reply>])[] = [
    [`isLeader at server ${leader.id}`, leader.call('isLeader')],
    [`tester_getversion at server ${leader.id}`, leader.call('tester_getversion', [file])],
    [`isCrashed at server ${leader.id}`, leader.call('isCrashed')],
    [`isCrashed at server ${crashed?.id ?? '?'}`, (crashed ?? leader).call('isCrashed')],
  ];
  const since = performance.now();
  const replies = await Promise.all(asked.map(async ([name, promise]) => [name, await promise] as const));
  const silent = replies.find(([, reply]) => reply.kind === 'silent');
  await sleep(Math.max(0, WAIT_MS / 2 - (performance.now() - since)));
  if (!wasWaiting) {
    results.notReached(
      ['others-served'],
      'This needs an update that waits for a majority, and it was answered at once.',
    );
    return;
  }
  const early = await leader.version(file);
  const problem =
    silent !== undefined
      ? `While an update waited for a majority, ${silent[0]} gave ${replyText(silent[1])}: a waiting call must not hold a lock that other calls need.`
      : (early ?? 0) > 0
        ? `Server ${leader.id} reports version ${early ?? 0} of "${file}", which no majority has: tester_getversion must return the committed version.`
        : undefined;
  results.check(
    'others-served',
    problem,
    `isLeader, isCrashed and tester_getversion were answered while calls waited.`,
  );
}

interface BlockedState {
  readonly leader: Subject;
  readonly back: Subject | undefined;
  readonly calls: readonly BlockedCall[];
  readonly file: string;
  readonly stored: string;
}

async function ending(
  harness: RpcHarness,
  results: StepResults,
  { leader, back, calls, file, stored }: BlockedState,
): Promise<void> {
  const waiting = calls.filter(({ reply }) => reply === undefined);
  if (waiting.length === 0) {
    results.notReached(
      ['waiting-ends'],
      'This needs a call that waits for a majority, and all were answered without one.',
    );
    return;
  }
  await back?.call('restore');
  const since = performance.now();
  const limitMs = ELECTION_MS * harness.allowance;
  await Promise.race([Promise.all(waiting.map(({ promise }) => promise)), sleep(limitMs)]);
  const ms = Math.round(performance.now() - since);
  const [later = leader.id] = await harness.leaders();
  const problem = waiting
    .map((call) => endProblem(harness, call, { file, stored, hasSameLeader: later === leader.id }))
    .find((each) => each !== undefined);
  if (later !== leader.id)
    results.remark(
      'waiting-ends',
      `Server ${later} became the leader meanwhile, so the waiting calls are allowed to end in a fault.`,
    );
  results.check(
    'waiting-ends',
    problem,
    `The calls that waited were answered ${ms} ms after a majority was back.`,
  );
}

function endProblem(
  harness: RpcHarness,
  { id, name, reply }: BlockedCall,
  { file, stored, hasSameLeader }: { file: string; stored: string; hasSameLeader: boolean },
): string | undefined {
  if (reply === undefined)
    return `${name} still had no answer ${limitText(harness)} after a majority was back.`;
  if (reply.kind !== 'value') return hasSameLeader ? `${name} ended in ${replyText(reply)}.` : undefined;
  // An answer that is neither True nor False, or is not a map, is left to the assertions on the form of answers.
  if (id === 'update-waits' && updateSays(reply) === 'refused')
    return `${name} waited and gave ${replyText(reply)}: "${file}" was never written before.`;
  if (id === 'refusal-waits' && updateSays(reply) === 'applied')
    return `${name} waited and gave ${replyText(reply)}: "${stored}" has version 1.`;
  if (id === 'map-waits' && mapProblem(reply.value) === undefined && entryOf(reply, stored) === undefined)
    return `${name} waited and gave a map without "${stored}", which was acknowledged before.`;
  return undefined;
}
