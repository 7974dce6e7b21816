import { expect } from 'chai';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Server } from '../../chaos/calls/server.js';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  atEnd,
  stopEverything,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { Program, root } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { expectToEnd, withoutShell } from './support/processes.js';

function monkey(flags: readonly string[], nodeFlags: readonly string[] = []): Program {
  const main = join(root, 'dist', 'chaos', 'main.js');
  return new Program([process.execPath, ...nodeFlags, main, '--out', temporaryFolder(), ...flags]);
}

describe('chaos: the monkey and its surroundings', () => {
  afterEach(stopEverything);

  it('passes a correct cluster behind a relay that is slower than its impatient clients', async () => {
    const { cluster } = await Cluster.startWithLeader(3);
    const relays = await TcpProxy.startAll(cluster.ports, 225);
    for (const relay of relays) atEnd(() => relay.close());
    const config = writeClusterFile(relays.map(({ port }) => port));
    const run = monkey([
      config,
      '--duration',
      '8',
      '--faults',
      'crash',
      '--at-most-down',
      '0',
      '--files',
      '2',
    ]);
    expect(await run.closed, run.stdout + run.stderr).to.equal(0);
    expect(run.stdout).to.match(/PASS\W+calls are answered/);
  });

  it('deletes the files of its run, and no others', async () => {
    const { cluster, leader } = await Cluster.startWithLeader(1);
    await cluster.update(leader, 'file0-earlier', 1, ['c1-1']);
    const run = monkey([cluster.configFile, '--duration', '2', '--faults', 'crash', '--at-most-down', '0']);
    expect(await run.closed, run.stdout + run.stderr).to.equal(0);
    const server = new Server({ id: 0, label: 'metadata0', host: '127.0.0.1', port: cluster.port(0) });
    const map = await server.fileMap(LONG_TIMEOUT_MS);
    server.hangUp();
    expect(map.size).to.be.above(1);
    expect([...map].filter(([, { content }]) => content !== '["0"]')).to.deep.equal([
      ['file0-earlier', { version: 1, content: '["c1-1"]' }],
    ]);
  });

  it('does not blame the command of --run for a missing shell', async () => {
    const run = monkey(['--managed', '--servers', '1', '--run', 'true'], withoutShell);
    expect(await run.closed, run.stdout).to.equal(3);
    expect(run.stderr).to.match(/^chaos: --run needs \/bin\/sh.*WSL\n$/);
  });

  it('leaves no command of --run behind when it is killed', async () => {
    const file = join(temporaryFolder(), 'pids');
    const run = monkey(['--managed', '--servers', '1', '--run', `sleep 300 & echo $$ $! >'${file}'; wait`]);
    const pids = (): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');
    await until('the command runs', () => pids().endsWith('\n'), LONG_TIMEOUT_MS);
    run.signal('SIGKILL');
    await expectToEnd(pids().trim().split(' ').map(Number));
  });
});
