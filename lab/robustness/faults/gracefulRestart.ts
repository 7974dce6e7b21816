import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { timed } from '../../cluster/waiting.js';
import type { Testbed } from '../testbed.js';
import { needsDisks, needsThreeMembers, type Fault } from './fault.js';
import { measure, timedFault } from './timed.js';

/** The clients are watched for this long after a server has ended; it is started only then. */
const AFTER_STOP_MS = 200;

export const leaderRestart = gracefulRestart('the leader', 1);
export const followerRestart = gracefulRestart('a follower', 0);

/** SIGTERM must cause exactly this many new terms, and leave no write with an unknown outcome. */
function gracefulRestart(role: 'the leader' | 'a follower', newTerms: number): Fault {
  return timedFault({
    prepare: needsDisks,
    whyNot: needsThreeMembers,
    async inject(context) {
      const { bed, prng } = context;
      let id = 0;
      const stop = async (leader: number): Promise<Record<string, number>> => {
        id = role === 'the leader' ? leader : prng.pick(bed.others(leader));
        const lastAnswer = writeUntilRefused(bed, id);
        const { tookMs } = await timed(() => bed.stop(id));
        assert.doesNotMatch(await lastAnswer, /may (have been|still)/);
        await sleep(AFTER_STOP_MS);
        return { stop: tookMs };
      };
      const terms = await measure(context, `${role} is restarted`, stop, () => bed.start(id));
      assert.equal(terms, newTerms, `a restart of ${role} took ${terms} new terms`);
    },
  });
}

/**
 * The library hides an unknown outcome by asking again. So one client without retries writes a key through this server
 * until the server refuses or is gone. Returns the last answer.
 */
async function writeUntilRefused({ access }: Testbed, id: number): Promise<string> {
  for (;;) {
    const { status, body } = await access.request(id, '/keys/plain', { body: { type: 'PUT', value: [] } });
    if (status !== 204) return body.toString();
  }
}
