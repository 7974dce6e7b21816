import { setTimeout as sleep } from 'node:timers/promises';
import { seconds } from '../../format.js';
import { rules } from '../history/rules.js';
import { entryOf, mapProblem, replyText, updateSays, type Reply } from '../subject/reply.js';
import { until, type Subject } from '../subject/subject.js';
import { ELECTION_MS, StepEnded, type RpcHarness } from './rpcHarness.js';
import { limitText } from './starts.js';
import { provedIf, unacknowledged, type Step, type StepResults } from './step.js';

/** Some servers give up waiting, usually after 15 s at most, and then report success or failure. */
const WAIT_MS = 17_000;
/** A call that has no answer after this time is taken to be waiting. */
const BLOCKED_MS = 300;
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
    const stored = harness.newFile();
    // A call that hangs in any case does not wait for a majority.
    const written = await leader.update(stored, 1, ['stored']);
    if (written.kind !== 'value') throw unacknowledged(stored, leader, written);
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
    const since = performance.now();
    const blocked = await sendCalls(harness, leader, stored);
    const hasEnded = (): boolean => blocked.calls.every(({ reply }) => reply !== undefined);
    const wasWaiting = blocked.calls[0].reply === undefined;
    if (wasWaiting) await othersServed(results, blocked, down);
    else
      skip(
        results,
        'others-served',
        [blocked.calls[0]],
        'This needs an update that waits for a majority, and it was answered at once.',
      );
    await until(since + WAIT_MS - performance.now(), () => Promise.resolve(hasEnded() || undefined));
    if (wasWaiting) await checkNotShown(harness, results, blocked);
    results.pass(
      'others-served',
      'isLeader, isCrashed and tester_getversion were answered while calls waited.',
    );
    // A delay explains a fault only if it has cost the server its leadership.
    const stillLeads = (await leader.leads()) === true;
    for (const { id, name, reply } of blocked.calls) {
      const early = reply === undefined ? undefined : earlyText(harness, leader, down, name, reply);
      results.check(
        id,
        early,
        `${name} still waited after ${seconds(WAIT_MS)} with ${harness.subjects.length - down.length} of ${harness.subjects.length} servers up.`,
        {
          isSafe: reply?.kind !== 'value',
          ...provedIf(reply?.kind === 'value' || (reply?.kind === 'fault' && stillLeads), reply),
        },
      );
    }
    // A server that gives up too early can still show that its calls end when the majority is back.
    await ending(harness, results, hasEnded() ? await sendCalls(harness, leader, stored) : blocked, down[0]);
  },
};

async function sendCalls(harness: RpcHarness, leader: Subject, stored: string): Promise<BlockedState> {
  const file = harness.newFile();
  const calls = [
    wait(
      'update-waits',
      `updatefile("${file}", 1, ["waits"])`,
      leader.update(file, 1, ['waits'], TIMEOUT_MS),
    ),
    wait('map-waits', 'getfileinfomap()', leader.map(TIMEOUT_MS)),
    wait(
      'refusal-waits',
      `updatefile("${stored}", 7, ["wrong"])`,
      leader.update(stored, 7, ['wrong'], TIMEOUT_MS),
    ),
  ] as const;
  await sleep(BLOCKED_MS);
  return { leader, calls, file, stored };
}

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
  { leader, file }: BlockedState,
  down: readonly Subject[],
): Promise<void> {
  const [crashed] = down;
  const asked: readonly (readonly [string, Promise<Reply>])[] = [
    [`isLeader at server ${leader.id}`, leader.call('isLeader')],
    [`tester_getversion at server ${leader.id}`, leader.call('tester_getversion', [file])],
    [`isCrashed at server ${leader.id}`, leader.call('isCrashed')],
    [`isCrashed at server ${crashed?.id ?? '?'}`, (crashed ?? leader).call('isCrashed')],
  ];
  const replies = await Promise.all(asked.map(async ([name, promise]) => [name, await promise] as const));
  const silent = replies.find(([, reply]) => reply.kind === 'silent');
  if (silent !== undefined)
    results.fail(
      'others-served',
      `While an update waited for a majority, ${silent[0]} gave ${replyText(silent[1])}.`,
      { cites: [silent[1]], rules: [rules.releaseLock] },
    );
}

/** Neither the leader nor its remaining follower may show the update. */
async function checkNotShown(
  harness: RpcHarness,
  results: StepResults,
  { file }: BlockedState,
): Promise<void> {
  const versions = await Promise.all(harness.subjects.map((subject) => subject.version(file)));
  const id = versions.findIndex((version) => (version ?? 0) > 0);
  if (id !== -1)
    results.fail(
      'others-served',
      `Server ${id} reports version ${versions[id] ?? 0} of "${file}", which no majority has: tester_getversion must return the committed version.`,
      provedIf(true, harness.subject(id).latest('tester_getversion')),
    );
}

/** An assertion is not reached because these calls have ended. A delay can explain a fault, but not a result. */
function skip(results: StepResults, id: string, calls: readonly BlockedCall[], summary: string): void {
  if (calls.every(({ reply }) => reply?.kind === 'value')) results.ruleOut([id], summary, 'update-waits');
  else results.notReached([id], summary, 'update-waits');
}

interface BlockedState {
  readonly leader: Subject;
  readonly calls: readonly [update: BlockedCall, ...BlockedCall[]];
  readonly file: string;
  readonly stored: string;
}

async function ending(
  harness: RpcHarness,
  results: StepResults,
  { leader, calls, file, stored }: BlockedState,
  back: Subject | undefined,
): Promise<void> {
  const waiting = calls.filter(({ reply }) => reply === undefined);
  if (waiting.length === 0) {
    skip(
      results,
      'waiting-ends',
      calls,
      'This needs a call that waits for a majority, and all were answered without one.',
    );
    return;
  }
  const restoredAt = performance.now();
  await back?.call('restore');
  const since = performance.now();
  const limitMs = ELECTION_MS * harness.allowance;
  await Promise.race([Promise.all(waiting.map(({ promise }) => promise)), sleep(limitMs)]);
  const ms = Math.round(performance.now() - since);
  const [later = leader.id] = await harness.leaders();
  const hasSameLeader = later === leader.id && !harness.wasLeaderReplaced(restoredAt);
  if (!hasSameLeader)
    results.remark(
      'waiting-ends',
      `Server ${later} became the leader meanwhile, so the waiting calls are allowed to end in a fault.`,
    );
  for (const call of waiting) {
    const problem = endProblem(harness, call, { file, stored, hasSameLeader });
    if (problem !== undefined)
      results.fail('waiting-ends', problem, provedIf(call.reply?.kind === 'value', call.reply));
  }
  results.pass('waiting-ends', `The calls that waited were answered ${ms} ms after a majority was back.`);
}

function endProblem(
  harness: RpcHarness,
  { id, name, reply }: BlockedCall,
  { file, stored, hasSameLeader }: { file: string; stored: string; hasSameLeader: boolean },
): string | undefined {
  if (reply === undefined)
    return `${name} still had no answer ${limitText(harness)} after a majority was back.`;
  if (id === 'refusal-waits' && reply.kind === 'fault') return undefined;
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
