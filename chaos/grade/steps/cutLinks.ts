import { randomBytes } from 'node:crypto';
import { listed } from '../../../src/util/format.js';
import { MachineError } from '../../prerequisites.js';
import { replyText, updateSays } from '../subject/reply.js';
import { until, type Subject } from '../subject/subject.js';
import { StepEnded, type RpcHarness } from './rpcHarness.js';
import { provedIf, unacknowledged, type Step } from './step.js';

/** The time in which `replicated` expects an update at every server. */
const WATCH_MS = 2_000;
const FIRST_VERSION_MS = 5_000;
const HASHES = 1_024;
const HASH_BYTES = 32;
/** No compression makes random hashes shorter than this, and heartbeats take several seconds to add up to it. */
const ENTROPY_BYTES = HASHES * HASH_BYTES;
const SMALL_UPDATES = 3;
const RESENDING_REMARK =
  'The leader sends old entries again and again. Send a follower only those from its nextIndex on.';

const UNSEEN_REPLICATION =
  'the servers elected a leader and replicated an update, but none of them called another one at its address in the config file, ' +
  'so the grader cannot test their Raft. They may share a file or a database, or use other addresses, such as fixed ports. ' +
  'An instructor has to read this submission';

/**
 * Replication must travel in messages. Both updates are sent after the cut, so no delay can explain a failure. The step needs
 * servers of its own, because a server that was cut off returns with a later term, and deposes the leader.
 *
 * @throws MachineError if the servers replicate without ever using the network that the grader controls
 */
export const cutLinks: Step = {
  title: 'The links between the servers are cut',
  assertionIds: ['cut-stands-still', 'cut-update-waits'],
  async perform(harness, results) {
    const { network } = harness.cluster;
    const leader = await harness.settle();
    const [follower] = harness.followersOf(leader);
    if (follower === undefined) throw new StepEnded('There is no follower.');
    await requireReplication(harness, leader, follower);
    if (!network.wasUsed) throw new MachineError(UNSEEN_REPLICATION);
    const { file, version } = await nextVersion(harness, follower);
    network.isolate(follower);
    await leader.update(file, version, ['follower is cut off']);
    network.isolate(leader);
    const [reply, hasArrived] = await Promise.all([
      leader.update(harness.newFile(), 1, ['leader is cut off'], WATCH_MS),
      shows(follower, file, version, WATCH_MS),
    ]);
    results.check(
      'cut-stands-still',
      hasArrived
        ? `All links of server ${follower.id} were cut before version ${version} of "${file}" was written, and yet it showed ${follower.latestVersionText}: an update must reach it in a call between the servers.`
        : undefined,
      `Server ${follower.id} did not show an update that was written while its links were cut.`,
      provedIf(true, follower.latest('tester_getversion')),
    );
    results.check(
      'cut-update-waits',
      updateSays(reply) === 'applied'
        ? `All links of the leader, server ${leader.id}, were cut, and an update gave ${replyText(reply)}: a majority must confirm it in calls between the servers.`
        : undefined,
      `Server ${leader.id} did not acknowledge an update while its links were cut.`,
      provedIf(true, reply),
    );
  },
};

/** A cut shows that the servers need their calls, but not that the calls carry the update. */
export const largeUpdate: Step = {
  title: 'An update has a large hash list',
  assertionIds: ['update-travels'],
  async perform(harness, results) {
    const leader = await harness.settle();
    const file = harness.newFile();
    const hashes = Array.from({ length: HASHES }, () => randomBytes(HASH_BYTES).toString('hex'));
    const { network } = harness.cluster;
    const followers = harness.followersOf(leader);
    const countBytes = network.countBytesTo(followers);
    const reply = await leader.update(file, 1, hashes);
    const received = countBytes();
    if (updateSays(reply) !== 'applied') throw unacknowledged(file, leader, reply);
    const shown = await Promise.all(followers.map((follower) => follower.awaitVersion(file, 1, WATCH_MS)));
    if (shown.includes(true) && !network.wasUsed) throw new MachineError(UNSEEN_REPLICATION);
    const countLaterBytes = network.countBytesTo(followers);
    for (let count = 0; count < SMALL_UPDATES; count += 1) await harness.writeAndLook(leader, 'small');
    if (Math.max(...countLaterBytes()) >= SMALL_UPDATES * ENTROPY_BYTES)
      results.remark('update-travels', RESENDING_REMARK);
    const holders = 1 + received.filter((bytes) => bytes >= ENTROPY_BYTES).length;
    const seen = `Server ${leader.id} acknowledged an update with ${ENTROPY_BYTES} bytes of random hashes when the others had received ${listed(received)} bytes`;
    const problem = `${seen}: it must reach a majority in calls between the servers.`;
    if (holders >= harness.majority) results.pass('update-travels', `${seen}.`);
    else results.fail('update-travels', problem, provedIf(true));
  },
};

/** Servers that replicate nothing would pass for the wrong reason. */
async function requireReplication(harness: RpcHarness, leader: Subject, follower: Subject): Promise<void> {
  const { file, version } = await nextVersion(harness, follower);
  const reply = await leader.update(file, version, ['before the cut']);
  if (await shows(follower, file, version, FIRST_VERSION_MS * harness.allowance)) return;
  throw new StepEnded(
    `This needs a follower that receives updates, and server ${follower.id} did not get "${file}", whose update at the leader gave ${replyText(reply)}.`,
    'replicated',
  );
}

/** A server that stores its files may have the new file from an earlier run. */
async function nextVersion(harness: RpcHarness, server: Subject): Promise<{ file: string; version: number }> {
  const file = harness.newFile();
  return { file, version: ((await server.version(file)) ?? 0) + 1 };
}

async function shows(server: Subject, file: string, version: number, withinMs: number): Promise<boolean> {
  return (
    (await until(withinMs, async () => ((await server.version(file)) ?? 0) >= version || undefined)) ?? false
  );
}
