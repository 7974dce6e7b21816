import { setTimeout as sleep } from 'node:timers/promises';
import { seconds } from '../../format.js';
import { listed } from '../../../src/util/format.js';
import { rules } from '../history/rules.js';
import { asTruth, replyText } from '../subject/reply.js';
import { ELECTION_MS, NO_LEADER_MS, StepEnded, type RpcHarness } from './rpcHarness.js';
import { provedIf, type Step, type StepResults } from './step.js';

const REMAINS_MS = 2_000;
const POLL_INTERVAL_MS = 400;

/** The assignment's own example: five processes, started one after the other. */
export const starts: Step = {
  title: 'Five servers are started, one after the other',
  assertionIds: ['starts', 'alone', 'two-of-five', 'third-elects', 'leader-remains'],
  async perform(harness, results) {
    await harness.cluster
      .start(0)
      .catch((error: unknown) => results.failStart(error, 'No server could be started.'));
    results.pass('starts', 'Server 0 listens on its port from the config file.');
    await failIfLed(harness, results, 'alone', 1);
    await harness.cluster.start(1);
    await failIfLed(harness, results, 'two-of-five', 2);
    await harness.cluster.start(2);
    const first = await harness.leader();
    if (first === undefined) {
      results.fail(
        'third-elects',
        `Servers 0, 1 and 2 are running, but none of them became the leader within ${limitText(harness)}.`,
      );
      results.notReached(
        ['alone', 'two-of-five'],
        'There was no leader without a majority, but that counts only once a majority elects one.',
        'third-elects',
      );
    } else {
      const without = `there was no leader for ${seconds(NO_LEADER_MS)}`;
      results.pass('alone', `Only server 0 was running; ${without}.`);
      results.pass('two-of-five', `Only servers 0 and 1 were running; ${without}.`);
      await isAlone(harness, results, first.leader.id, first.ms);
    }
    await harness.cluster.start(3);
    await harness.cluster.start(4);
    if (first === undefined)
      throw new StepEnded('No leader was elected before the fourth one was started.', 'third-elects');
    await remains(harness, results, first.leader.id);
  },
};

async function failIfLed(
  harness: RpcHarness,
  results: StepResults,
  id: string,
  running: number,
): Promise<void> {
  const leader = await harness.anyLeaderWithin(harness.subjects.slice(0, running), NO_LEADER_MS);
  const who =
    running === 1
      ? 'Only server 0 is running'
      : `Only servers 0 and 1 of ${harness.subjects.length} are running`;
  const problem =
    leader === undefined
      ? undefined
      : `${who}, and server ${leader} claims to be the leader: a majority of 5 is 3.`;
  const claim = leader === undefined ? undefined : harness.subject(leader).latest('isLeader');
  // A server that does not answer is not a leader either, and must not pass for that reason.
  const says = await harness.subject(0).call('isLeader');
  if (problem === undefined && asTruth(says) === undefined)
    results.fail(
      id,
      `Server 0 does not say whether it is the leader: isLeader gave ${replyText(says)}.`,
      provedIf(says.kind !== 'silent', says),
    );
  else if (problem !== undefined) results.fail(id, problem, provedIf(true, claim));
}

/** Tried twice if necessary: starting processes may keep a busy machine from running the others. */
async function remains(harness: RpcHarness, results: StepResults, leader: number): Promise<void> {
  const once = await otherLeader(harness, leader, REMAINS_MS);
  if (once === undefined) {
    results.pass('leader-remains', `Server ${leader} is still the leader.`);
    return;
  }
  harness.leadersLost.push(
    `server ${leader} was the leader when the fourth and the fifth server started, and ${once}`,
  );
  const second = await harness.settle();
  const others = harness.followersOf(second).slice(-2);
  for (const { id } of others) await harness.cluster.kill(id);
  for (const { id } of others) await harness.cluster.start(id);
  const again = await otherLeader(harness, second.id, REMAINS_MS);
  if (again === undefined)
    results.remark(
      'leader-remains',
      `Server ${leader} was the leader when the fourth and the fifth server started, and ${once}; the second time the leader stayed.`,
    );
  results.check(
    'leader-remains',
    again === undefined
      ? undefined
      : `Server ${leader} was the leader, servers 3 and 4 were started, and ${once}. In a second attempt, server ${second.id} was the leader, servers ${listed(others.map(({ id }) => id))} were restarted, and ${again}.`,
    `Server ${second.id} remained the leader when two more servers were started.`,
    { rules: [rules.newcomer] },
  );
}

async function isAlone(harness: RpcHarness, results: StepResults, leader: number, ms: number): Promise<void> {
  await sleep(300);
  const all = await harness.leaders();
  const problem =
    all.length > 1 ? `Servers ${listed(all)} claim to be the leader at the same time.` : undefined;
  results.check(
    'third-elects',
    problem,
    `Server ${leader} became the leader ${ms} ms after server 2 was started.`,
    { cites: all.map((id) => harness.subject(id).latest('isLeader')) },
  );
}

/** A description of what happened to a leader that should have stayed; undefined: it stayed. */
export async function otherLeader(
  harness: RpcHarness,
  leader: number,
  forMs: number,
  everyMs = POLL_INTERVAL_MS,
): Promise<string | undefined> {
  const end = performance.now() + forMs;
  let missing = 0;
  for (;;) {
    const now = await harness.leaders();
    const other = now.find((id) => id !== leader);
    if (other !== undefined)
      return now.includes(leader)
        ? `then server ${other} claimed to be the leader too`
        : `then server ${other} became the leader instead`;
    // On a busy machine, a single poll may time out.
    missing = now.length === 0 ? missing + 1 : 0;
    if (missing === 2) return 'then there was no leader';
    if (performance.now() >= end && missing === 0) return undefined;
    await sleep(everyMs);
  }
}

/** A time limit as text, extended by the allowance for this machine. */
export function limitText(harness: RpcHarness, ms: number = ELECTION_MS): string {
  if (harness.allowance === 1) return seconds(ms);
  return `${seconds(ms * harness.allowance, 1)} (${seconds(ms)}, extended for a slow machine)`;
}
