// `makeRelease.ts` has made most archives. Real servers have made the following ones in `4ed513a`, with the writes of its `Story`:
//
// notRisen        Release 0.5 created the cluster at level 3, with history budgets above the default. Release 0.9 then
//                 wrote a snapshot and more entries, before the level was due to rise.
// uncommitted     Release 0.9 ran at level 0 on the directories of 0.2, and wrote with one follower down. The other
//                 follower was then frozen, the leader stored one more write, and both were killed.
// twoDirectories  Server 0 ran in memory from the bootstrap on, so the cluster has no member list and no history.
// admitted        Server 0 ran in memory at the bootstrap, and later got a directory. All servers were killed as soon as
//                 it was a voter, before the leader appended a member list; the other two then took a few more writes.
import { expect } from 'chai';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../src/client/index.js';
import { LEVEL_MIN } from '../../src/protocol/levels.js';
import { forEachOf } from '../../src/util/concurrency.js';
import { Cluster, LONG_TIMEOUT_MS, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import {
  ask,
  expectAnswers,
  filesOn,
  plain,
  post,
  readingOf,
  releasesWithData,
  toXmlRpc,
  unpackData,
  type Json,
  type Reading,
} from './release.js';

// The data was written under other addresses: a cluster name replaces them.
const flags = [...quickElections, '--cluster-name', 'compat'];

/** These clusters were created with the default history, and were packed before a client read its settings. */
const WITH_DEFAULT_HISTORY = ['28ad4da', '7bee055', '310bcdb', 'ab915b8', '4ed513a', '42bda97'];
const DEFAULT_HISTORY_BYTES = 16 * 1024 * 1024;

/** A server completes a checksum of its results after this many entries. */
const ENTRIES_PER_CHECKSUM = 1_000;

const endAtStep = new URL('endAtStep.mjs', import.meta.url).href;
/**
 * How many steps each server has done when it is killed, start by start. After eleven the new files are whole; the twelfth
 * gives the old ones another name, and the next start has only the rest to do.
 */
const killedAt = [
  [1, 5, 9, 11],
  [3, 8, 12],
  [10, 14, 1],
];

for (const commit of releasesWithData())
  describe(`the data directories of ${commit}`, () => {
    const reading = readingWithBudgets(commit);
    const { behind, heldLocks = [], tail, inMemory } = reading;
    let cluster: Cluster;

    beforeEach(async () => {
      cluster = await Cluster.prepare(3, flags, { durable: true, inProcess: true });
      unpackData(commit, join(cluster.dataDir(0), '..'));
      // The story has used tokens, and these servers have none.
      for (const id of cluster.ids) rmSync(join(cluster.dataDir(id), 'needs-tokens'), { force: true });
    });
    afterEach(stopEverything);

    it('open with all that a client read, while one of them is missing and another one was left behind', async () => {
      const [missing = -1, whole = -1] = cluster.ids.filter((id) => id !== behind);
      // These servers are killed afterwards.
      cluster.inProcess = false;
      await cluster.restart(behind, whole);
      await hasAll(cluster, reading);
      await repliesAsBefore(cluster, reading);

      // Once more, now all of them.
      await cluster.kill(behind, whole);
      cluster.inProcess = true;
      await cluster.restart(behind, whole, missing);
      await hasAll(cluster, reading);
      await repliesAsBefore(cluster, reading);
      await hasAll(cluster, reading);
      await allHave(cluster, reading);
    });

    it('form no cluster without the one that has everything, when another one was emptied', async () => {
      const [emptied = -1, whole = -1] = cluster.ids.filter((id) => id !== behind);
      rmSync(cluster.dataDir(emptied), { recursive: true, force: emptied === inMemory });
      await cluster.restart(behind, emptied);
      await until(
        'the emptied server is a learner',
        async () => (await standingOf(cluster, emptied)) === 'learner',
      );
      await cluster.restart(whole);
      expect(await cluster.leader()).to.equal(whole);
      await repliesAsBefore(cluster, reading);
      await hasAll(cluster, reading);
      await allHave(cluster, reading);
      await until('it is a voter', async () => (await standingOf(cluster, emptied)) === 'voter');
    });

    if (tail !== undefined)
      for (const late of [0, 1, 2])
        it(`agree on the uncommitted tail when server ${late} starts last`, async () => {
          await cluster.restart(...cluster.ids.filter((id) => id !== late));
          await hasAll(cluster, reading);
          await cluster.restart(late);
          await allHave(cluster, reading);

          // At level 0, the last write gets no revision of its own: it shares one with all earlier writes.
          const [[earlierKey] = ['']] = reading.keys;
          const { keys } = (await post(cluster, late, '/records', { keys: [tail.key, earlierKey] })) as {
            keys: { value: Json; revision: number }[];
          };
          expect(keys[0]).to.deep.include({
            value: late === tail.server ? tail.before : tail.after,
            revision: keys[1]?.revision,
          });
          await allAgree(cluster, {
            keys: [tail.key, ...reading.keys.map(([key]) => key)],
            files: reading.files.map(([name]) => name),
          });
        });

    if (inMemory !== undefined)
      it('go on with the third server in memory', async () => {
        const mixed = await Cluster.prepare(3, flags, { inProcess: true });
        await Promise.all(
          mixed.ids.map((id) =>
            mixed.startServer(id, id === inMemory ? flags : [...flags, '--data-dir', cluster.dataDir(id)]),
          ),
        );
        await repliesAsBefore(mixed, reading);
        await hasAll(mixed, reading);
        await allHave(mixed, reading);
      });

    if (heldLocks.length > 0)
      it('keep a contender waiting for the holder of a fair lock', async () => {
        await cluster.restart(...cluster.ids);
        const client = connect(cluster.addresses, { deadlineMs: LONG_TIMEOUT_MS });
        try {
          for (const name of heldLocks) {
            const first = await new Promise((onWait, reject) => {
              client.lock(name, { onWait }).then(() => reject(new Error(`${name} was free`)), reject);
            });
            expect(first).to.include({ value: 'the holder' });
          }
        } finally {
          client.close();
        }
      });
  });

describe('the data directories of 26f7e91, whose servers are killed while they bring them over', () => {
  after(stopEverything);

  it('open with all that a client read', async () => {
    const cluster = await Cluster.prepare(3, flags, { durable: true });
    unpackData('26f7e91', join(cluster.dataDir(0), '..'));
    for (const [id, steps] of killedAt.entries())
      for (const step of steps) {
        const environment = { NODE_OPTIONS: `--import=${endAtStep}`, END_AT_STEP: String(step) };
        expect(await cluster.launch(id, flags, environment).closed, `step ${step}`).to.equal('SIGKILL');
      }
    cluster.inProcess = true;
    await cluster.restart(...cluster.ids);
    const reading = readingWithBudgets('26f7e91');
    await hasAll(cluster, reading);
    await repliesAsBefore(cluster, reading);
    await allHave(cluster, reading);
  });
});

/** The reading of an archive, always with the budgets of the histories, which the upgrade must not change. */
function readingWithBudgets(commit: string): Reading {
  const reading = readingOf(commit);
  const { present = [] } = reading;
  if (present.some(({ path }) => path === '/history')) return reading;
  const budget = { bytes_max: WITH_DEFAULT_HISTORY.includes(commit) ? DEFAULT_HISTORY_BYTES : 0 };
  return {
    ...reading,
    present: [...present, { path: '/history', members: {}, answer: { files: budget, keys: budget } }],
  };
}

/** A client reads the same from the leader as before. */
async function hasAll(cluster: Cluster, reading: Reading): Promise<void> {
  const { files, keys, missingKeys, blocks, present, past } = reading;
  const leader = await cluster.leader(20_000);
  expect(await filesOn(cluster, leader)).to.deep.equal(files);
  const get = (key: string) => ask(cluster, leader, { type: 'get', payload: { key } });
  expect(await Promise.all(keys.map(([key]) => get(key)))).to.deep.equal(
    keys.map(([key, value]) => ({ code: 'success', payload: { key, value } })),
  );
  for (const key of missingKeys) expect(await get(key), key).to.have.property('code', 'fail');
  for (const [hash, text] of Object.entries(blocks))
    expect(await cluster.call(leader, 'getblock', [hash]), hash).to.deep.equal(Buffer.from(text));
  await expectAnswers(cluster, leader, present);
  await expectAnswers(cluster, leader, past);
  expect(await cluster.status(leader)).to.include({ clusterLevel: LEVEL_MIN });
}

/** Requests that are repeated get their first answers, whatever those were. */
async function repliesAsBefore(cluster: Cluster, { messages, updates }: Reading): Promise<void> {
  const leader = await cluster.leader(20_000);
  for (const { sent, answer } of messages)
    expect(await ask(cluster, leader, sent), JSON.stringify(sent)).to.deep.equal(answer);
  for (const { params, answer } of updates)
    expect(
      plain(await cluster.call(leader, 'updatefile', params.map(toXmlRpc))),
      JSON.stringify(params),
    ).to.equal(answer);
}

/** Every server ends up with the same data, including the one that was behind. */
async function allHave(cluster: Cluster, { files, keys, binaryKeys = 0, tail }: Reading): Promise<void> {
  const keyCount = keys.length + binaryKeys + (tail === undefined ? 0 : 1);
  for (const id of cluster.ids)
    await until(`server ${id} has all`, async () => {
      const status = await cluster.status(id);
      return (
        status['files'] === files.length &&
        status['keys'] === keyCount &&
        status['clusterLevel'] === LEVEL_MIN
      );
    });
}

/** Every server has the same records of these names, and the same checksum over the results of its log. */
async function allAgree(cluster: Cluster, names: Json): Promise<void> {
  const leader = await cluster.leader(20_000);
  const client = connect(cluster.addresses, { deadlineMs: LONG_TIMEOUT_MS });
  try {
    // The servers share this event loop. With all writes at once, a slow machine would spend its time on retries.
    await forEachOf(Array(ENTRIES_PER_CHECKSUM).keys(), 16, async () => {
      await client.keys.set('filler', '');
    });
  } finally {
    client.close();
  }
  const records = await post(cluster, leader, '/records', names);
  const { resultSums } = await cluster.status(leader);
  expect(resultSums).not.to.be.empty;
  for (const id of cluster.others(leader)) {
    expect(await post(cluster, id, '/records', names), `server ${id}`).to.deep.equal(records);
    expect((await cluster.status(id))['resultSums'], `server ${id}`).to.deep.equal(resultSums);
  }
}

async function standingOf(cluster: Cluster, id: number): Promise<unknown> {
  return (await cluster.status(id))['standing'];
}
