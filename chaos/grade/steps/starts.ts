import { setTimeout as sleep } from 'node:timers/promises';
import { seconds } from '../../format.js';
import { listed } from '../../../src/util/format.js';
import { ClusterError } from '../../cluster/cluster.js';
import { asTruth, replyText } from '../subject/reply.js';
import { ELECTION_MS, NO_LEADER_MS, StepEnded, type Lab } from './lab.js';
import type { Step, Verdicts } from './step.js';

const REMAINS_MS = 2_000;
const LOOK_EVERY_MS = 400;

/** The assignment's own example: five processes, started one after the other. */
export const starts: Step = {
  title: 'Five servers are started, one after the other',
  judges: ['starts', 'alone', 'two-of-five', 'third-elects', 'leader-remains'],
  async perform(lab, verdicts) {
    try {
      await lab.cluster.start(0);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      for (const line of error.message.split('\n').slice(1)) lab.say(line);
      const summary = error.message.split('\n')[0] ?? '';
      verdicts.fail('starts', `${summary}.`);
      throw new StepEnded('No server could be started.');
    }
    verdicts.pass('starts', 'Server 0 listens on its port from the config file.');
    await staysWithout(lab, verdicts, 'alone', 1);
    await lab.cluster.start(1);
    await staysWithout(lab, verdicts, 'two-of-five', 2);
    await lab.cluster.start(2);
    const first = await lab.leader();
    if (first === undefined)
      verdicts.fail(
        'third-elects',
        `Servers 0, 1 and 2 are running, but none of them became the leader within ${limitText(lab)}.`,
      );
    else await isAlone(lab, verdicts, first.leader.id, first.ms);
    await lab.cluster.start(3);
    await lab.cluster.start(4);
    if (first === undefined) throw new StepEnded('No leader was elected before the fourth one was started.');
    await remains(lab, verdicts, first.leader.id);
  },
};

async function staysWithout(lab: Lab, verdicts: Verdicts, id: string, running: number): Promise<void> {
  const leader = await lab.anyLeaderWithin(lab.subjects.slice(0, running), NO_LEADER_MS);
  const who =
    running === 1 ? 'Only server 0 is running' : `Only servers 0 and 1 of ${lab.subjects.length} are running`;
  const problem =
    leader === undefined
      ? undefined
      : `${who}, and server ${leader} claims to be the leader: a majority of 5 is 3.`;
  // A server that does not answer is not a leader either, and must not pass for that reason.
  const says = await lab.subject(0).call('isLeader');
  if (problem === undefined && asTruth(says) === undefined)
    verdicts.fail(id, `Server 0 does not say whether it is the leader: isLeader gave ${replyText(says)}.`);
  else verdicts.hold(id, problem, `${who}; there was no leader for ${seconds(NO_LEADER_MS)}.`);
}

/** Tried twice if necessary: starting processes may keep a busy machine from running the others. */
async function remains(lab: Lab, verdicts: Verdicts, leader: number): Promise<void> {
  const once = await otherLeader(lab, leader, REMAINS_MS);
  if (once === undefined) {
    verdicts.pass('leader-remains', `Server ${leader} is still the leader.`);
    return;
  }
  lab.noteLoss(`server ${leader} was the leader when the fourth and the fifth server started, and ${once}`);
  const second = await lab.settle();
  const others = lab.followersOf(second).slice(-2);
  for (const { id } of others) await lab.cluster.kill(id);
  for (const { id } of others) await lab.cluster.start(id);
  const again = await otherLeader(lab, second.id, REMAINS_MS);
  if (again === undefined)
    verdicts.remark(
      'leader-remains',
      `Server ${leader} was the leader when the fourth and the fifth server started, and ${once}; the second time the leader stayed.`,
    );
  verdicts.hold(
    'leader-remains',
    again === undefined
      ? undefined
      : `Server ${leader} was the leader, servers 3 and 4 were started, and ${once}. In a second attempt, server ${second.id} was the leader, servers ${listed(others.map(({ id }) => id))} were restarted, and ${again}. A server that starts must wait a whole election timeout for a heartbeat, and the leader must keep calling servers that did not answer.`,
    `Server ${second.id} remained the leader when two more servers were started.`,
  );
}

async function isAlone(lab: Lab, verdicts: Verdicts, leader: number, ms: number): Promise<void> {
  await sleep(300);
  const all = await lab.leaders();
  const problem =
    all.length > 1 ? `Servers ${listed(all)} claim to be the leader at the same time.` : undefined;
  verdicts.hold(
    'third-elects',
    problem,
    `Server ${leader} became the leader ${ms} ms after server 2 was started.`,
  );
}

/** A description of what happened to a leader that should have stayed; undefined: it stayed. */
export async function otherLeader(
  lab: Lab,
  leader: number,
  forMs: number,
  everyMs = LOOK_EVERY_MS,
): Promise<string | undefined> {
  const end = performance.now() + forMs;
  let missing = 0;
  for (;;) {
    const now = await lab.leaders();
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
export function limitText(lab: Lab, ms: number = ELECTION_MS): string {
  if (lab.allowance === 1) return seconds(ms);
  return `${seconds(ms * lab.allowance, 1)} (${seconds(ms)}, extended for a slow machine)`;
}
