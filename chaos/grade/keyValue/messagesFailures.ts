import { majorityOf } from '../../../src/raft/config.js';
import { seconds } from '../../format.js';
import { StepEnded } from '../steps/rpcHarness.js';
import { provedIf, type Step, type StepResults } from '../steps/step.js';
import { CALL_MS, valueOf, type MessagesHarness } from './messagesHarness.js';
import { messageText } from './messagesServer.js';
import { stored } from './messagesService.js';

const KEYS = 30;
const PUTS = 10;
const MINORITY_MS = 4_000;

/** Servers are killed one after the other, and do not come back. */
export const messagesFailures: Step<MessagesHarness> = {
  title: 'Servers are killed, and do not come back',
  assertionIds: ['follower-ended', 'new-leader', 'kept', 'newest-kept', 'minority-no-success'],
  async perform(harness, results) {
    await harness.ready();
    const keys = Array.from({ length: KEYS }, () => harness.newKey());
    const written: string[] = [];
    for (const key of keys) if ((await harness.put(key, key)).reply.kind === 'success') written.push(key);
    const often = harness.newKey();
    let newest = -1;
    for (let value = 0; value < PUTS; value += 1)
      if ((await harness.put(often, String(value))).reply.kind === 'success') newest = value;
    harness.trace.restart();
    await killFollower(harness, results);
    const first = await killLeader(harness);
    const put = await harness.put(harness.newKey(), 'after the leader');
    const waited = seconds(Math.min(put.ms, 2 * CALL_MS), 1);
    results.check(
      'new-leader',
      put.reply.kind === 'success'
        ? undefined
        : `Server ${first}, the presumed leader, was killed; ${waited} later PUT gave ${messageText(put.reply)}.`,
      `Server ${put.server} accepted a PUT ${waited} after server ${first} was killed.`,
      { cites: [put.reply] },
    );
    if (put.reply.kind !== 'success')
      throw new StepEnded('No server accepted calls after the leader was killed.', 'new-leader');
    await kept(harness, results, written, often, newest);
    await minority(harness, results);
  },
};

async function killFollower(harness: MessagesHarness, results: StepResults): Promise<void> {
  const follower = harness.up.find(({ id }) => id !== harness.leader);
  if (follower === undefined) throw new StepEnded('Only one server is running.');
  await harness.cluster.kill(follower.id);
  const key = harness.newKey();
  const put = await harness.put(key, 'without a follower');
  const wrong =
    put.reply.kind === 'success'
      ? await stored(harness, key, 'without a follower')
      : `PUT gave ${messageText(put.reply)}`;
  results.check(
    'follower-ended',
    wrong === undefined ? undefined : `Server ${follower.id} was killed, and ${wrong}.`,
    `Server ${follower.id} was killed, and calls still succeeded.`,
  );
}

/** Kills the server at which calls succeed. */
async function killLeader(harness: MessagesHarness): Promise<number> {
  const id = harness.leader;
  await harness.cluster.kill(id);
  return id;
}

async function kept(
  harness: MessagesHarness,
  results: StepResults,
  written: readonly string[],
  often: string,
  newest: number,
): Promise<void> {
  const missing = await missingOf(harness, written);
  if (written.length === 0) results.notReached(['kept'], 'No PUT was acknowledged.');
  else
    results.check(
      'kept',
      missing === undefined
        ? undefined
        : `${written.length} keys were acknowledged, the leader was killed, and ${missing}.`,
      `All ${written.length} keys are there.`,
    );
  if (newest < 0) {
    results.notReached(['newest-kept'], 'No PUT was acknowledged.');
    return;
  }
  harness.trace.restart();
  const wrong = await stored(harness, often, String(newest));
  results.check(
    'newest-kept',
    wrong === undefined ? undefined : `"${newest}" was put last, the leader was killed, and ${wrong}.`,
    `The key that was put ${PUTS} times has its last value.`,
  );
}

async function missingOf(harness: MessagesHarness, written: readonly string[]): Promise<string | undefined> {
  for (const key of written) {
    const { reply } = await harness.get(key);
    if (valueOf(reply) !== key)
      return harness.citeRead(`GET of "${key}" gave ${messageText(reply)} instead of "${key}"`, key, reply);
  }
  return undefined;
}

/** Three of five are left; then two. */
async function minority(harness: MessagesHarness, results: StepResults): Promise<void> {
  harness.trace.restart();
  await killLeader(harness);
  await checkNoSuccess(harness, results);
}

/** No PUT may succeed at the servers that are left. */
export async function checkNoSuccess(harness: MessagesHarness, results: StepResults): Promise<void> {
  const servers = harness.servers.length;
  const left = `with ${harness.up.length} of ${servers} servers left`;
  if (harness.up.length >= majorityOf(servers))
    throw new StepEnded('A majority is still running, although it should have been killed.');
  const put = await harness.call(
    { type: 'put', payload: { key: harness.newKey(), value: 'minority' } },
    { withinMs: MINORITY_MS },
  );
  results.check(
    'minority-no-success',
    put.reply.kind === 'success'
      ? `PUT gave success at server ${put.server} ${left}, although no majority can have stored it.`
      : undefined,
    `PUT gave ${messageText(put.reply)} ${left}.`,
    provedIf(true, put.reply),
  );
}
