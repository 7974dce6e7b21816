import { setTimeout as sleep } from 'node:timers/promises';
import { replyText, updateSays } from '../subject/reply.js';
import { NO_LEADER_MS } from './rpcHarness.js';
import { limitText } from './starts.js';
import type { Step } from './step.js';

const WAIT_MS = 1_500;

/** Four processes: two are not a majority. */
export const fourServers: Step = {
  title: 'Four servers',
  assertionIds: ['even-number'],
  async perform(harness, results) {
    await harness.cluster.start(0);
    await harness.cluster.start(1);
    const wrong = await harness.anyLeaderWithin(harness.subjects.slice(0, 2), NO_LEADER_MS);
    if (wrong !== undefined) {
      results.fail(
        'even-number',
        `Servers 0 and 1 of four are running, and server ${wrong} claims to be the leader: a majority of 4 is 3.`,
      );
      return;
    }
    await harness.cluster.start(2);
    const first = await harness.leader();
    if (first === undefined) {
      results.fail(
        'even-number',
        `Servers 0, 1 and 2 of four are running, but none became the leader within ${limitText(harness)}.`,
      );
      return;
    }
    await harness.cluster.start(3);
    const leader = await harness.settle();
    for (const follower of harness.followersOf(leader).slice(0, 2)) await follower.call('crash');
    await sleep(100);
    const reply = await leader.update(harness.newFile(), 1, ['two of four'], WAIT_MS);
    results.check(
      'even-number',
      updateSays(reply) === 'applied'
        ? `With two of four servers crashed, an update gave ${replyText(reply)}: a majority of 4 is 3.`
        : undefined,
      'Two of four servers elected no leader and applied nothing; three of four elected a leader.',
    );
  },
};

/** One process: it is its own majority. */
export const oneServer: Step = {
  title: 'A single server',
  assertionIds: ['one-of-one'],
  async perform(harness, results) {
    await harness.cluster.start(0);
    const first = await harness.leader();
    if (first === undefined) {
      results.fail('one-of-one', `A single server did not become the leader within ${limitText(harness)}.`);
      return;
    }
    const file = harness.newFile();
    const reply = await first.leader.update(file, 1, ['alone']);
    await first.leader.call('crash');
    await first.leader.call('restore');
    const again = await harness.leader();
    const version = await first.leader.version(file);
    const problem =
      reply.kind !== 'value' || updateSays(reply) === 'refused'
        ? `An update at a single server gave ${replyText(reply)}.`
        : again === undefined
          ? `A single server was crashed and restored, and did not become the leader within ${limitText(harness)}.`
          : version !== 1
            ? `A single server was crashed and restored, and has version ${version ?? '?'} instead of 1.`
            : undefined;
    results.check(
      'one-of-one',
      problem,
      `The server became the leader after ${first.ms} ms, and again ${again?.ms ?? 0} ms after it was restored.`,
    );
  },
};
