import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { MetadataClient } from '../../src/client/index.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { liveRecord } from '../../src/protocol/records.js';

/** The changes before each sync. Every letter is a block, and null deletes a file. */
const ROUNDS: readonly Readonly<Record<string, string | null>>[] = [
  { kept: 'ab', edited: 'cd', deleted: 'ae', recreated: 'f', changedBack: 'g', moved: 'h' },
  { edited: 'ci', deleted: null, recreated: null, changedBack: 'j' },
  { edited: 'ck', recreated: 'l', changedBack: 'g', moved: null, target: 'h' },
];
const BLOCKS = 'abcdefghijkl';

async function run(...args: readonly string[]): Promise<void> {
  const program = surfstore(args);
  expect(await program.closed, program.stderr).to.equal(0);
}

async function clusterAfterRounds(): Promise<Cluster> {
  const cluster = await Cluster.start(3, {
    durable: true,
    flags: slowElections,
  });
  await cluster.leader(LONG_TIMEOUT_MS);
  await cluster.waitForVoters();
  const folder = temporaryFolder();
  for (const round of ROUNDS) {
    for (const [name, content] of Object.entries(round))
      if (content === null) rmSync(join(folder, name));
      else writeFileSync(join(folder, name), content);
    await run('sync', cluster.configFile, folder, '1');
  }
  return cluster;
}

/** The blocks that no server has. */
async function absentBlocks(cluster: Cluster): Promise<string> {
  let absent = '';
  for (const block of BLOCKS) {
    const url = `http://127.0.0.1:${cluster.port(0)}/blocks/${keyOf(Buffer.from(block))}`;
    const { status } = await fetch(url, { method: 'HEAD' });
    expect(status).to.be.oneOf([200, 404]);
    if (status === 404) absent += block;
  }
  return absent;
}

async function freedBlocks(cluster: Cluster): Promise<string> {
  expect(await absentBlocks(cluster)).to.equal('');
  await run('history', 'keep', cluster.configFile, '--files-for', '0s');
  await run('blocks', 'gc', cluster.configFile, '--grace', '0s', '--discard-versions');
  return absentBlocks(cluster);
}

/** Downloads every listed version of every file, except the deletions. */
async function listedContents(cluster: Cluster): Promise<string[]> {
  const client = new MetadataClient(cluster.addresses);
  const contents: string[] = [];
  try {
    for (const name of new Set(ROUNDS.flatMap((round) => Object.keys(round)))) {
      const { versions } = await client.getVersions({ of: 'files', name });
      for (const { revision } of versions.filter((version) => liveRecord(version) !== undefined)) {
        const response = await fetch(`http://127.0.0.1:${cluster.port(0)}/files/${name}?at=${revision}`);
        expect(response.status, `${name} at ${revision}`).to.equal(200);
        contents.push(await response.text());
      }
    }
  } finally {
    client.close();
  }
  return contents;
}

describe('blocks gc without a retention time', function () {
  this.timeout(180_000);
  after(stopEverything);

  it('frees the blocks of old versions, and leaves every listed version readable', async () => {
    const current = await clusterAfterRounds();
    const written = ROUNDS.flatMap((round) => Object.values(round)).filter((content) => content !== null);
    expect(await listedContents(current)).to.have.members(written);

    expect(await freedBlocks(current)).to.equal('defij');
    expect(await listedContents(current)).to.deep.equal(['ab', 'ck', 'l', 'g', 'h']);
  });
});
