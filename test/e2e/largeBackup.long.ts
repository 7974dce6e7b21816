import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { stopEverything, writeClusterFile } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { cleanUp, newFolder, SavedServer } from '../backup/savedServer.js';

const HEAP_MIB = 48;

describe('a backup that is four times as large as the heap', function () {
  this.timeout(240_000);
  after(cleanUp);
  after(stopEverything);

  async function backup(...args: readonly string[]): Promise<string> {
    const program = surfstore(['backup', ...args], {
      env: { NODE_OPTIONS: `--max-old-space-size=${HEAP_MIB}` },
    });
    expect(await program.closed, program.stderr).to.equal(0);
    return program.stdout;
  }

  it('is saved, checked and pruned', async () => {
    const server = await SavedServer.start();
    const hash = await server.write('file', 'content');
    const value = 'v'.repeat(500);
    for (let number = 0; number < 400_000; number += 1)
      server.state.keys.put({ key: `key ${number}`, value });
    for (let number = 1; number < 50_000; number += 1) server.name(`file ${number}`, [hash]);
    const folder = newFolder();
    const content = '50000 files, 400000 keys, 1 block';
    expect(await backup('save', writeClusterFile([server.port]), folder)).to.include(content);
    const file = join(folder, readdirSync(folder).find((name) => name.endsWith('.jsonl')) ?? '');
    expect(statSync(file).size).to.be.above(4 * HEAP_MIB * 2 ** 20);
    expect(await backup('check', file)).to.include(content);
    expect(await backup('prune', folder, '--keep-last', '1')).to.include('0 blocks (0 bytes); 1 backup kept');
  });
});
