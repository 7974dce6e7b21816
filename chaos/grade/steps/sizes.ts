import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '../../cluster/cluster.js';
import { isTaken, replyText, updateSays } from '../subject/reply.js';
import { ELECTION_MS, NO_LEADER_MS, StepEnded, type RpcHarness } from './rpcHarness.js';
import { limitText } from './starts.js';
import { provedIf, unacknowledged, type Step, type StepResults } from './step.js';

const WAIT_MS = 1_500;
/** The time in which a leader calls each follower, according to the assignment. */
const HEARTBEAT_MS = 500;

/** Four processes: two are not a majority. */
export const fourServers: Step = {
  title: 'Four servers',
  assertionIds: ['even-number', 'even-update-waits'],
  async perform(harness, results) {
    await harness.cluster.start(0);
    await harness.cluster.start(1);
    const wrong = await harness.anyLeaderWithin(harness.subjects.slice(0, 2), NO_LEADER_MS);
    await harness.cluster.start(2);
    if (wrong !== undefined)
      results.fail(
        'even-number',
        `Servers 0 and 1 of four are running, and server ${wrong} claims to be the leader: a majority of 4 is 3.`,
        provedIf(true, harness.subject(wrong).latest('isLeader')),
      );
    else if ((await harness.leader()) === undefined) {
      results.fail(
        'even-number',
        `Servers 0, 1 and 2 of four are running, but none became the leader within ${limitText(harness)}.`,
      );
      return;
    } else results.pass('even-number', 'Two of four servers elected no leader, and three of four did.');
    await harness.cluster.start(3);
    await halfCrashed(harness, results);
  },
};

async function halfCrashed(harness: RpcHarness, results: StepResults): Promise<void> {
  const leader = await harness.settle();
  const file = harness.newFile();
  const first = await leader.update(file, 1, ['four of four']);
  if (updateSays(first) !== 'applied') throw unacknowledged(file, leader, first);
  const crashes = await Promise.all(
    harness
      .followersOf(leader)
      .slice(0, 2)
      .map((follower) => follower.call('crash')),
  );
  await sleep(100);
  const reply = await leader.update(harness.newFile(), 1, ['two of four'], WAIT_MS);
  results.check(
    'even-update-waits',
    updateSays(reply) === 'applied'
      ? `With two of four servers crashed, an update gave ${replyText(reply)}: a majority of 4 is 3.`
      : undefined,
    'With two of four servers crashed, an update was not acknowledged.',
    provedIf(
      crashes.every(({ kind }) => kind !== 'silent'),
      reply,
    ),
  );
}

/** A crashed server answers with a fault, but a killed one refuses the connection. */
export const killedFollower: Step = {
  title: 'A follower is killed',
  assertionIds: ['killed-follower'],
  async perform(harness, results) {
    const { leader, file, reply: first } = await harness.writeAndLook(await harness.settle(), 'before');
    if (!isTaken(first)) throw unacknowledged(file, leader, first);
    const [follower = leader] = harness.followersOf(leader);
    await harness.cluster.kill(follower.id);
    await sleep(HEARTBEAT_MS);
    const { reply } = await harness.writeAndLook(leader, 'after');
    const seen = `The process of server ${follower.id}, a follower, was killed, and an update at the leader gave ${replyText(reply)}.`;
    results.check('killed-follower', isTaken(reply) ? undefined : seen, seen, { cites: [reply] });
  },
};

/** Servers with an unusual config file must start, elect a leader, and bring an update to all of them. */
export function unusualCluster(id: string, title: string): Step {
  return {
    title,
    assertionIds: [id],
    async perform(harness, results) {
      const problem = await findReplicationProblem(harness).catch((error: unknown) => {
        if (error instanceof StepEnded || error instanceof ClusterError) return error.message;
        throw error;
      });
      const [summary, ...more] = problem?.split('\n') ?? [];
      // There is no excerpt, because its script would not use this config file.
      const details = [...more, ...harness.cluster.currentDeaths(), ...harness.trace.takeNotes()];
      if (summary === undefined) results.pass(id, 'The servers elected a leader, and each got an update.');
      else results.record(id, { status: 'fail', summary: `${title}: ${summary}.`, details });
    },
  };
}

async function findReplicationProblem(harness: RpcHarness): Promise<string | undefined> {
  const { leader, file, reply } = await harness.writeAndLook(await harness.settle(), 'for all');
  if (!isTaken(reply)) return `an update at the leader, server ${leader.id}, gave ${replyText(reply)}`;
  const withinMs = ELECTION_MS * harness.allowance;
  const shown = await Promise.all(harness.subjects.map((subject) => subject.awaitVersion(file, 1, withinMs)));
  const behind = shown.indexOf(false);
  return behind === -1 ? undefined : `server ${behind} did not get an update within ${limitText(harness)}`;
}

/** One process: it is its own majority. */
export const oneServer: Step = {
  title: 'A single server',
  assertionIds: ['one-of-one', 'one-of-one-updates'],
  async perform(harness, results) {
    await harness.cluster.start(0);
    const first = await harness.leader();
    if (first === undefined) {
      results.fail('one-of-one', `A single server did not become the leader within ${limitText(harness)}.`);
      return;
    }
    // The election comes first, since an update that hangs may block the hooks.
    const again = await reelected(harness);
    results.check(
      'one-of-one',
      again === undefined
        ? `A single server was crashed and restored, and did not become the leader within ${limitText(harness)}.`
        : undefined,
      `The server became the leader after ${first.ms} ms, and again ${again ?? 0} ms after it was restored.`,
    );
    if (again === undefined) return;
    const file = harness.newFile();
    const reply = await first.leader.update(file, 1, ['alone']);
    if (!isTaken(reply)) {
      results.fail('one-of-one-updates', `An update at a single server gave ${replyText(reply)}.`, {
        cites: [reply],
      });
      return;
    }
    await reelected(harness);
    // A server may apply its log again after a crash.
    await first.leader.awaitVersion(file, 1, WAIT_MS * harness.allowance);
    const version = await first.leader.version(file);
    results.check(
      'one-of-one-updates',
      version === 1
        ? undefined
        : `A single server was crashed and restored, and has ${first.leader.latestVersionText} instead of version 1.`,
      'The server took an update, and still had it after it was crashed and restored.',
      { cites: [reply, first.leader.latest('tester_getversion')] },
    );
  },
};

/** Crashes and restores the only server. Returns the milliseconds until it leads again; undefined: it does not. */
async function reelected(harness: RpcHarness): Promise<number | undefined> {
  await harness.subject(0).call('crash');
  await harness.subject(0).call('restore');
  return (await harness.leader())?.ms;
}
