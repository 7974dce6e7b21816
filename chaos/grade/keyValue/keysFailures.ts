import { setTimeout as sleep } from 'node:timers/promises';
import { seconds } from '../../format.js';
import { StepEnded } from '../steps/rpcHarness.js';
import { provedIf, type Step, type StepResults } from '../steps/step.js';
import { until } from '../subject/subject.js';
import { ELECTION_MS, type KeysHarness } from './keysHarness.js';
import { answerText, type KeysServer } from './keysServer.js';

const QUIET_MS = 3_000;
/** PySyncObj tries every five seconds to reach a server that was down. */
const CATCH_UP_MS = 10_000;
const MINORITY_MS = 4_000;
const WRITE_MS = 3_000;
const SERVES_MS = 15_000;

/** The leader is shut down, and comes back. */
export const keysLeaderDown: Step<KeysHarness> = {
  title: 'The leader is shut down, and started again',
  assertionIds: ['next-leader', 'keeps-acknowledged', 'two-serve', 'returns-quietly', 'catches-up'],
  async perform(harness, results) {
    const old = await harness.settled();
    const key = harness.newKey();
    const written = await old.put(key, ['before']);
    await harness.readMismatch(harness.otherThan(old), key, ['before']);
    const termBefore = (await old.status())?.term;
    await harness.cluster.kill(old.id);
    const next = await harness.leader();
    if (next === undefined) {
      results.fail(
        'next-leader',
        `The leader, server ${old.id}, was shut down; ${seconds(ELECTION_MS * harness.allowance, 0)} later there is no new leader.`,
      );
      throw new StepEnded('No new leader was elected after the leader was shut down.', 'next-leader');
    }
    const term = (await next.leader.status())?.term;
    results.check(
      'next-leader',
      termBefore !== undefined && term !== undefined && term <= termBefore
        ? `Server ${old.id} was the leader in term ${termBefore}; its successor, server ${next.leader.id}, is in term ${term}, which is not a later one.`
        : undefined,
      `Server ${next.leader.id} became the leader after ${next.ms} ms, in term ${term ?? '?'}.`,
    );
    await kept(harness, results, key, written.kind === 'value');
    await twoServe(harness, results, next.leader);
    const meanwhile = harness.newKey();
    const put = await next.leader.put(meanwhile, ['meanwhile']);
    await comesBack(harness, results, old, next.leader);
    if (put.kind !== 'value') {
      results.notReached(
        ['catches-up'],
        `The PUT that was sent while the old leader was down gave ${answerText(put)}.`,
      );
      return;
    }
    const behind = await until(CATCH_UP_MS * harness.allowance, async () =>
      (await harness.readMismatch(old, meanwhile, ['meanwhile'], 0)) === undefined ? true : undefined,
    );
    results.check(
      'catches-up',
      behind === true
        ? undefined
        : `Server ${old.id} was started again, and ${await harness.readMismatch(old, meanwhile, ['meanwhile'], 0)}.`,
      `Server ${old.id} has what was put while it was down.`,
    );
  },
};

async function kept(
  harness: KeysHarness,
  results: StepResults,
  key: string,
  isWritten: boolean,
): Promise<void> {
  if (!isWritten) {
    results.notReached(['keeps-acknowledged'], 'The PUT before the shutdown was not acknowledged.');
    return;
  }
  let problem: string | undefined;
  for (const server of harness.up) problem ??= await harness.readMismatch(server, key, ['before']);
  results.check(
    'keeps-acknowledged',
    problem === undefined ? undefined : `A PUT was acknowledged, the leader was shut down, and ${problem}.`,
    'Both remaining servers have the acknowledged value.',
  );
}

async function twoServe(harness: KeysHarness, results: StepResults, leader: KeysServer): Promise<void> {
  const key = harness.newKey();
  const replies = [await leader.put(key, ['cat']), await leader.append(key, 'dog', harness.appendForm)];
  const refused = replies.find(({ kind }) => kind !== 'value');
  let problem = refused === undefined ? undefined : `a write gave ${answerText(refused)}`;
  for (const server of harness.up) problem ??= await harness.readMismatch(server, key, ['cat', 'dog']);
  results.check(
    'two-serve',
    problem === undefined ? undefined : `With two of three servers, ${problem}.`,
    'PUT, APPEND and GET were served by two of three servers.',
  );
}

/** Tried twice if necessary: starting a process may keep a busy machine from running the others. */
async function comesBack(
  harness: KeysHarness,
  results: StepResults,
  old: KeysServer,
  leader: KeysServer,
): Promise<void> {
  const problems: string[] = [];
  for (const server of [old, harness.otherThan(leader)]) {
    if (problems.length > 0) await harness.cluster.kill(server.id);
    const now = (await harness.leader())?.leader ?? leader;
    const before = (await now.status())?.term;
    await harness.cluster.start(server.id);
    await sleep(QUIET_MS);
    const after = await now.status();
    if (after?.role === 'leader' && after.term === before) {
      if (problems.length > 0)
        results.remark(
          'returns-quietly',
          `In the first attempt, ${problems[0] ?? ''}. The second attempt passed.`,
        );
      results.pass('returns-quietly', `Server ${now.id} remained the leader in term ${before ?? '?'}.`);
      return;
    }
    problems.push(
      `server ${server.id} came back, and server ${now.id}, the leader in term ${before ?? '?'}, is ${after?.role ?? 'not answering'} in term ${after?.term ?? '?'}`,
    );
  }
  results.fail('returns-quietly', `Twice a server came back and the leader changed: ${problems.join('; ')}.`);
}

/** Two of three servers are shut down, the leader last, and started again. Then the leader is left alone. */
export const keysMinority: Step<KeysHarness> = {
  title: 'Two of three servers are shut down',
  assertionIds: ['minority-no-leader', 'minority-no-writes', 'minority-no-reads', 'serves-again'],
  async perform(harness, results) {
    const leader = await harness.settled();
    const other = harness.otherThan(leader);
    const key = harness.newKey();
    await leader.put(key, ['stored']);
    for (const { id } of [other, leader]) {
      await harness.cluster.kill(id);
    }
    const [left] = harness.up;
    if (left === undefined) throw new StepEnded('The third server has exited too.');
    const wrong = await harness.anyLeaderWithin(MINORITY_MS);
    results.check(
      'minority-no-leader',
      wrong === undefined
        ? undefined
        : `Server ${wrong} is the only running server of three, and claims to be the leader.`,
      `Server ${left.id} was alone for ${seconds(MINORITY_MS)} and did not become the leader.`,
    );
    await checkAlone(harness, results, left, key);
    await again(harness, results);
    const last = await harness.settled();
    await last.put(key, ['stored']);
    for (const { id } of harness.up) if (id !== last.id) await harness.cluster.kill(id);
    await checkAlone(harness, results, last, key);
  },
};

async function checkAlone(
  harness: KeysHarness,
  results: StepResults,
  left: KeysServer,
  key: string,
): Promise<void> {
  const put = await left.put(harness.newKey(), ['alone'], WRITE_MS);
  const append = await left.append(harness.newKey(), 'alone', harness.appendForm, WRITE_MS);
  const isTaken = [put, append].some(({ kind }) => kind === 'value');
  results.check(
    'minority-no-writes',
    isTaken
      ? `Server ${left.id} is the only running server of three; PUT gave ${answerText(put)}, APPEND ${answerText(append)}. A write must not be acknowledged before a majority has it. (Status 202 would mean that it is not done yet.)`
      : undefined,
    `PUT gave ${answerText(put)}, APPEND ${answerText(append)}.`,
    provedIf(true, ...[put, append].filter(({ kind }) => kind === 'value')),
  );
  if (harness.consistency === 'linearizable') {
    const read = await left.get(key, WRITE_MS);
    results.check(
      'minority-no-reads',
      read.kind === 'value'
        ? `Server ${left.id} is the only running server of three, and GET gave ${answerText(read)}.`
        : undefined,
      `GET gave ${answerText(read)}.`,
      provedIf(true, read),
    );
  }
}

async function again(harness: KeysHarness, results: StepResults): Promise<void> {
  const leader = await harness.settled();
  const key = harness.newKey();
  let seen = '';
  const served = await until(
    SERVES_MS * harness.allowance,
    async () => {
      const reply = await leader.put(key, ['again']);
      seen = answerText(reply);
      return reply.kind === 'value' ? true : undefined;
    },
    500,
  );
  let problem = served === true ? undefined : `PUT at server ${leader.id} gave ${seen}`;
  for (const server of harness.up)
    problem ??= await harness.readMismatch(server, key, ['again'], CATCH_UP_MS);
  results.check(
    'serves-again',
    problem === undefined ? undefined : `All three servers are running again, and ${problem}.`,
    `Server ${leader.id} is the leader, and all servers return the value that was put.`,
  );
}
