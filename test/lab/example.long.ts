import { expect } from 'chai';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder, writeClusterFile } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, root } from '../../lab/cluster/program.js';
import type { RunRecord } from '../../lab/kit/runRecord.js';

function start(script: string, ...args: readonly string[]): Program {
  return new Program([process.execPath, join(root, 'dist', script), ...args]);
}

describe('the example server under the chaos monkey', () => {
  after(stopEverything);

  it('survives a crash of the leader, and then one of a majority', async () => {
    const ports = await freePorts(5);
    const config = writeClusterFile(ports);
    const servers = ports.map((_port, id) => start('lab/example.js', config, String(id)));
    await Promise.all(servers.map((server) => server.firstLine()));

    const out = join(temporaryFolder(), 'results');
    const monkey = start('chaos/main.js', config, '--duration', '8', '--seed', '9', '--out', out);
    expect(await monkey.closed, monkey.stdout + monkey.stderr).to.equal(0);

    const { checks } = JSON.parse(readFileSync(join(out, 'result.json'), 'utf8')) as RunRecord;
    const passed = checks.filter(({ verdict }) => verdict === 'pass').map(({ name }) => name);
    expect(passed, monkey.stdout).to.include.members([
      'linearizable',
      'nothing acknowledged is lost',
      'crashed servers stand still',
    ]);
  });
});
