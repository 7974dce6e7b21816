// What followers with `--disks-ms` and `--links-ms` may cost. Server 0 is made the leader.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { KeyValueClient, SurfStoreClient } from '../../../src/client/index.js';
import { quantile } from '../../../src/util/format.js';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { linkRoundTripMs } from '../../cluster/unequalServers.js';
import { timed, until } from '../../cluster/waiting.js';
import type { Testbed } from '../testbed.js';
import { needsThreeMembers, type FaultContext } from './fault.js';
import { measure, timedFault } from './timed.js';

export const SLOW_FOLLOWERS = { disksMs: [0, 100, 100], linksMs: [20] };
/** The leader takes a snapshot every four seconds. */
export const FAR_FOLLOWER = { linksMs: [0, 0, 160], flags: ['--snapshot-bytes', '8000000'] };

const WRITES_PER_SECOND = 100;
const KEYS = 200;
/** Under each key it makes a state of 4 MB, and in each write a load of 2 MB/s. */
const LARGE_VALUE = 'x'.repeat(20_000);
const STEADY_MS = 5_000;
/** A write waits for the append in flight, and for its own. The rest allows for a busy machine. */
const APPENDS_PER_WRITE_MAX = 4;
/** With shorter appends, the time of a write depends on the processors. */
const APPEND_MS_MIN = 50;

/** Writes at a steady rate, none of which may fail, and whose median takes no longer than a few appends. */
export const steadyWrites = timedFault({
  planNeeds: SLOW_FOLLOWERS,
  whyNot: ({ bed }) =>
    appendMsOf(bed) < APPEND_MS_MIN ? `it needs --disks-ms or --links-ms of ${APPEND_MS_MIN} ms` : undefined,
  async inject(context) {
    const { bed, say } = context;
    const appendMs = appendMsOf(bed);
    const keys = bed.cluster.connect(KeyValueClient, bed.access.clientOptions());
    await makeFirstServerLead(context);
    await measure(context, `steady writes, with appends of ${appendMs} ms`, async () => {
      const timesMs = await writeDuring(sleep(STEADY_MS), (count) =>
        keys.put(`steady/${count % KEYS}`, count),
      );
      const medianMs = Math.round(
        quantile(
          timesMs.toSorted((a, b) => a - b),
          0.5,
        ),
      );
      say(`${timesMs.length} writes, with a median of ${medianMs} ms`);
      assert.ok(
        medianMs <= APPENDS_PER_WRITE_MAX * appendMs,
        `a write takes ${medianMs} ms, although an append takes ${appendMs} ms`,
      );
      return { 'median write': medianMs };
    });
  },
});

/** The last server is away until it needs a snapshot. That one must be enough, although the writes go on. */
export const distantRefill = timedFault({
  planNeeds: FAR_FOLLOWER,
  whyNot: needsThreeMembers,
  async inject(context) {
    const { cluster, access } = context.bed;
    const keys = cluster.connect(KeyValueClient, access.clientOptions());
    const files = cluster.connect(SurfStoreClient, access.clientOptions());
    await makeFirstServerLead(context);
    await Promise.all(Array.from({ length: KEYS }, (_, key) => keys.put(`large/${key}`, LARGE_VALUE)));
    await measure(context, 'the last server is refilled under writes', async () => {
      const refilled = refill(context);
      // The version is wrong, so the updates fill the log but not the history.
      await writeDuring(refilled, () => files.updateFile('filler', 2, [LARGE_VALUE]));
      return { 'caught up': await refilled };
    });
  },
});

/** Returns the milliseconds from the follower's return until it lags by less than a second of writes. */
async function refill({ bed: { cluster, members }, operator }: FaultContext): Promise<number> {
  const follower = Math.max(...members);
  const installs = (): Promise<number> => operator.metric(follower, 'raft_snapshots_installed_total');
  const installsBefore = await installs();
  await cluster.crash(follower);
  const missedIndex = (await operator.metric(0, 'raft_applied_index')) + KEYS;
  const isCompacted = async (): Promise<boolean> =>
    (await operator.metric(0, 'raft_first_index')) > missedIndex;
  await until('the leader has compacted its log', isCompacted, LONG_TIMEOUT_MS);
  await cluster.restore(follower);
  const applied = async (id: number): Promise<number> => Number((await cluster.status(id))['lastApplied']);
  const isDecided = async (): Promise<boolean> =>
    (await installs()) > installsBefore + 1 ||
    (await applied(0)) - (await applied(follower)) < WRITES_PER_SECOND;
  const { tookMs } = await timed(() =>
    until(`server ${follower} catches up`, isDecided, 2 * LONG_TIMEOUT_MS),
  );
  assert.equal(
    (await installs()) - installsBefore,
    1,
    `server ${follower} did not catch up with one snapshot`,
  );
  return tookMs;
}

/** The time in which an append of server 0 is durable on a majority. */
function appendMsOf(bed: Testbed): number {
  const { plan, members } = bed;
  const timesMs = bed.others(0).map((id) => linkRoundTripMs(plan, 0, id) + (plan.disksMs[id] ?? 0));
  const followersNeeded = Math.floor(members.length / 2);
  return (plan.disksMs[0] ?? 0) + (timesMs.toSorted((a, b) => a - b)[followersNeeded - 1] ?? 0);
}

async function makeFirstServerLead({ operator }: FaultContext): Promise<void> {
  const leads = async (): Promise<boolean> =>
    (await operator.leader()) === 0 || (await operator.attempt('transfer', 0)) === undefined;
  await until('server 0 leads', leads, LONG_TIMEOUT_MS);
}

/** Writes at a fixed rate until `period` ends, and returns the milliseconds that each write took. */
async function writeDuring(
  period: Promise<unknown>,
  write: (count: number) => Promise<unknown>,
): Promise<number[]> {
  const writes: Promise<number>[] = [];
  const timer = setInterval(() => {
    const outcome = timed(() => write(writes.length));
    writes.push(
      outcome.then(
        ({ tookMs }) => tookMs,
        () => Infinity,
      ),
    );
  }, 1_000 / WRITES_PER_SECOND);
  await period.finally(() => clearInterval(timer));
  const timesMs = await Promise.all(writes);
  const failed = timesMs.filter((ms) => ms === Infinity).length;
  assert.equal(failed, 0, `${failed} of ${timesMs.length} writes failed`);
  return timesMs;
}
