import { expect } from 'chai';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../src/client/index.js';
import { Cluster, LONG_TIMEOUT_MS, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import {
  ask,
  expectAnswers,
  filesOn,
  plain,
  readingOf,
  releasesWithData,
  toXmlRpc,
  unpackData,
  type Reading,
} from './release.js';

// The data was written under other addresses: a cluster name replaces them.
const flags = [...quickElections, '--cluster-name', 'compat'];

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
  describe(`the data directories of ${commit}`, function () {
    this.timeout(60_000);
    const reading = readingOf(commit);
    const { behind, heldLocks = [] } = reading;
    let cluster: Cluster;

    beforeEach(async () => {
      cluster = await Cluster.prepare(3, flags, { durable: true, inProcess: true });
      unpackData(commit, join(cluster.dataDir(0), '..'));
    });
    afterEach(stopEverything);

    it('open with all that a client read, while one of them is missing and another one was left behind', async () => {
      const [missing = -1, whole = -1] = cluster.ids.filter((id) => id !== behind);
      // These servers are killed afterwards.
      cluster.inProcess = false;
      await cluster.restart(behind, whole);
      await hasAll(cluster, reading);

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
      rmSync(cluster.dataDir(emptied), { recursive: true });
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

describe('the data directories of 26f7e91, whose servers are killed while they bring them over', function () {
  this.timeout(120_000);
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
    const reading = readingOf('26f7e91');
    await hasAll(cluster, reading);
    await repliesAsBefore(cluster, reading);
    await allHave(cluster, reading);
  });
});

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
async function allHave(cluster: Cluster, { files, keys, binaryKeys = 0 }: Reading): Promise<void> {
  for (const id of cluster.ids)
    await until(`server ${id} has all`, async () => {
      const status = await cluster.status(id);
      return status['files'] === files.length && status['keys'] === keys.length + binaryKeys;
    });
}

async function standingOf(cluster: Cluster, id: number): Promise<unknown> {
  return (await cluster.status(id))['standing'];
}
