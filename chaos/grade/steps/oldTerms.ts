import { setTimeout as sleep } from 'node:timers/promises';
import { listed } from '../../../src/util/format.js';
import { divergenceRules } from '../history/rules.js';
import { replyText, updateSays, type Reply } from '../subject/reply.js';
import type { Subject } from '../subject/subject.js';
import { RuledOut, StepEnded, type RpcHarness } from './rpcHarness.js';
import { limitText } from './starts.js';
import { unacknowledged, type Step, type StepResults } from './step.js';

/** The time for an uncommittable entry to reach the servers that it can: two heartbeats of half a second. */
const SPREAD_MS = 1_100;
const SETTLE_MS = 1_500;
const TIMEOUT_MS = 20_000;

/**
 * Figure 8 of the paper, brought about by six crashes. In the log of each server, `a` of term 1 and `b` of term 2:
 *
 *     server      after 1.   after 2.   after 3.    after 4.
 *     first       [a]        [a]        [a] leads   crashed
 *     second      [a]        [a]        [a]         crashed
 *     third       []         [b]        crashed     [b] leads
 *     fourth      []         []         [a]         [b]
 *     fifth       []         []         crashed     [b]
 *
 * After 3. `a` is on a majority, and a server that merely counts replicas commits it; after 4. it is gone. `a` and `b`
 * are updates of different files, so that the version of the one file shows it.
 */
export const oldTerms: Step = {
  title: 'Figure 8 of the paper',
  assertionIds: ['old-terms'],
  async perform(harness, results) {
    const first = await harness.settle();
    const [second, ...others] = harness.followersOf(first);
    if (second === undefined || others.length !== 3) throw new StepEnded('Figure 8 needs five servers.');
    const fileA = harness.newFile();
    const fileB = harness.newFile();

    // 1. The first leader reaches one other server only.
    await crash(others);
    await leaveUncommitted(harness, first, fileA);
    await crash([first, second]);

    // 2. One of the others becomes the leader, and its entry reaches no other server.
    await restore(others);
    const third = (await harness.leader((id) => others.some((other) => other.id === id)))?.leader;
    if (third === undefined) throw noneLed(harness, others);
    const [fourth, fifth] = others.filter(({ id }) => id !== third.id);
    if (fourth === undefined || fifth === undefined) throw new StepEnded('Figure 8 needs five servers.');
    await sleep(300);
    await crash([fourth, fifth]);
    void third.update(fileB, 1, ['b'], TIMEOUT_MS);
    await sleep(300);
    await crash([third]);

    // 3. A server with the entry of the first leader becomes the leader, and the entry reaches a majority.
    await restore([first, second, fourth]);
    const again = await harness.leader((id) => [first.id, second.id, fourth.id].includes(id));
    if (again === undefined) throw noneLed(harness, [first, second, fourth]);
    await sleep(SETTLE_MS);
    const holders = await withVersion(harness, fileA);
    if (holders.length === 0) return checkHeldBack(harness, results, again.leader, fileA);
    const shown = holders.map((id) => harness.subject(id).latest('tester_getversion'));

    // 4. The servers with that entry are crashed, and the server with the later term becomes the leader.
    await crash([first, second, fourth]);
    await restore([third, fourth, fifth]);
    const last = await harness.leader((id) => [third.id, fourth.id, fifth.id].includes(id));
    if (last === undefined) throw noneLed(harness, [third, fourth, fifth]);
    const { leader } = await harness.writeAndLook(last.leader, 'c');
    await sleep(SETTLE_MS);
    const version = await leader.version(fileA);
    results.recordProofs();
    results.check(
      'old-terms',
      version === 1
        ? undefined
        : `${holders.length === 1 ? 'Server' : 'Servers'} ${listed(holders)} reported version 1 of "${fileA}", so it was committed; the next leader, server ${leader.id}, has ${leader.latestVersionText}.`,
      'An entry of an earlier term was committed, and survived the next change of leader.',
      { rules: divergenceRules, cites: [...shown, leader.latest('tester_getversion')] },
    );
  },
};

/** @throws RuledOut when the update takes effect although the leader has no majority */
async function leaveUncommitted(harness: RpcHarness, leader: Subject, file: string): Promise<void> {
  const replies: Reply[] = [];
  // The answer is not awaited: the call ends when its server is crashed.
  void leader.update(file, 1, ['a'], TIMEOUT_MS).then((reply) => replies.push(reply));
  await sleep(SPREAD_MS);
  if (replies.some((reply) => updateSays(reply) === 'applied') || (await leader.version(file)) === 1)
    throw new RuledOut(
      `This needs an uncommitted entry, and server ${leader.id} acknowledged or applied "${file}" with 2 of ${harness.subjects.length} servers up.`,
    );
}

/** No server shows the old entry. That proves something only if the leader holds it, which its next commit reveals. */
async function checkHeldBack(
  harness: RpcHarness,
  results: StepResults,
  elected: Subject,
  file: string,
): Promise<void> {
  const { leader, file: other, reply } = await harness.writeAndLook(elected, 'c');
  if (reply.kind !== 'value') throw unacknowledged(other, leader, reply);
  if ((await leader.version(file)) === 1)
    results.pass(
      'old-terms',
      'An entry of an earlier term was committed only with an entry of the current term.',
    );
  else
    results.notMeasured(
      'old-terms',
      'Figure 8 did not arise, so this does not count: the entry was discarded before any server showed it. That is usual if each new leader appends an empty entry.',
    );
}

function noneLed(harness: RpcHarness, restored: readonly Subject[]): StepEnded {
  const ids = restored.map(({ id }) => id).sort();
  return new StepEnded(
    `Servers ${listed(ids)} were restored while the other two stayed crashed, and none of them became the leader within ${limitText(harness)}.`,
  );
}

/** @throws StepEnded if a server does not answer, and so may still be up */
async function crash(subjects: readonly Subject[]): Promise<void> {
  for (const subject of subjects) {
    const reply = await subject.call('crash');
    if (reply.kind === 'silent')
      throw new StepEnded(`Server ${subject.id} could not be crashed: crash gave ${replyText(reply)}.`);
  }
}

async function restore(subjects: readonly Subject[]): Promise<void> {
  for (const subject of subjects) await subject.call('restore');
}

async function withVersion(harness: RpcHarness, file: string): Promise<number[]> {
  const versions = await Promise.all(harness.subjects.map((subject) => subject.version(file)));
  return versions.flatMap((version, id) => (version === 1 ? [id] : []));
}
